import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { RunReport } from '../../src/engine/model/run-report.ts';
import type { Bed } from './bed/bed.ts';
import { UNSEAL_KEY_FILE } from './bed/products/vault.ts';

const UNSEAL = ['--unseal-command', `vault operator unseal "$(cat ${UNSEAL_KEY_FILE})"`];

/** The flags that a product needs besides the hosts. */
export function ownFlags(bed: Bed): string[] {
  if (bed.installer.name === 'vault') return UNSEAL;
  if (bed.installer.name !== 'native') return [];
  const { privateKeyPem } = JSON.parse(bed.secret('authority')) as { privateKeyPem: string };
  fs.writeFileSync(bed.laptopPath('ca.key'), privateKeyPem);
  return ['--ca-key', 'ca.key'];
}

export async function run(bed: Bed, ...flags: string[]): Promise<RunReport> {
  const { code, stdout, stderr } = await bed.cli(['recover', 'run', ...bed.hostFlags(), '--json', ...flags]);
  assert.equal(code, 0, stdout + stderr);
  return (JSON.parse(stdout) as { data: RunReport }).data;
}

/** Previews and runs `recover run`, which must find this situation and end with three healthy voters. */
export async function recover(bed: Bed, situation: RunReport['situation'], ...flags: string[]): Promise<RunReport> {
  const preview = await run(bed, ...ownFlags(bed), ...flags);
  assert.equal(preview.situation, situation, preview.summary);
  const report = await run(bed, ...ownFlags(bed), ...flags, '--execute', '--confirm', preview.confirm);
  assert.deepEqual([report.state, report.voters], ['done', { healthy: 3, wanted: 3 }]);
  return report;
}
