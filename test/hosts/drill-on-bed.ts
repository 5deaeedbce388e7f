import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { DrillRecord } from '../../src/engine/model/drill-record.ts';
import type { HostDrillPlan } from '../../src/engine/workflows/drill/staging/drill-plan.ts';
import type { Envelope } from '../helpers/cli.ts';
import type { Bed, Result } from './bed/bed.ts';

/** The times are not judged, because the machine may be busy. */
export const LENIENT =
  'load: {warmupMs: 500, clients: 2, rate: 4, minRate: 1, timeoutMs: 5000}\nobjectives: {rtoMs: 900000, electionMs: 900000}\n';

export function envelopeOf<Data = DrillRecord>({ stdout, stderr }: Result): Envelope<Data> {
  assert.notEqual(stdout, '', stderr);
  return JSON.parse(stdout) as Envelope<Data>;
}

/** Writes a drill file, previews it, and returns the plan and the words that run it. */
export async function previewDrill(bed: Bed, scenario: string, more: readonly string[] = [], text = '') {
  fs.writeFileSync(bed.laptopPath('drill.yaml'), `scenario: ${scenario}\n${LENIENT}${text}`, { mode: 0o644 });
  const preview = ['drill', 'run', 'drill.yaml', ...bed.hostFlags(), ...more, '--seed', '1', '--json'];
  const { data: plan, exit, error } = envelopeOf<HostDrillPlan>(await bed.cli(preview));
  assert.equal(exit.code, 0, error?.message);
  return { plan, preview, execute: [...preview, '--execute', '--confirm', plan.clusterId] };
}

/** Checks that every host serves the operator's key, and that the drill has nothing left to do. */
export async function assertAtFullStrength(bed: Bed, key: string): Promise<void> {
  await bed.waitHealthy();
  for (const n of bed.members) assert.equal((await bed.readAll(n))[key], 'kept');
  assert.ok(!fs.existsSync(bed.laptopPath('drills/history/hosts.run')), 'the journal is gone');
}

export function assertPassed({ data, exit, error }: Envelope<DrillRecord>): void {
  assert.deepEqual([exit.code, data?.verdict, data?.problem ?? error?.message], [0, 'pass', undefined]);
}

/** Runs etcdctl on the laptop against the first host. */
export function etcdctl(bed: Bed, ...words: string[]): Promise<string> {
  return bed.client(['etcdctl', '--endpoints', bed.endpoint(1), '--command-timeout', '30s', ...words]);
}

export async function etcdMemberIds(bed: Bed): Promise<string[]> {
  const lines = (await etcdctl(bed, 'member', 'list')).trim().split('\n');
  return lines.map((line) => line.split(',')[0] ?? '').sort();
}

export async function assertNoDrillKeys(bed: Bed): Promise<void> {
  assert.equal((await etcdctl(bed, 'get', 'raft-inspector/', '--prefix', '--keys-only')).trim(), '');
}
