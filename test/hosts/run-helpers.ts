import assert from 'node:assert/strict';
import type { RunReport } from '../../src/engine/model/run-report.ts';
import { type Bed, waitFor } from './bed/bed.ts';
import { readOrEmpty } from './bed/processes.ts';

export interface RunResult {
  readonly code: number | null;
  readonly data: RunReport;
  readonly error: { message: string; rule?: string } | null;
  readonly next: string[];
  /** Everything that the command printed, for the message of an assertion. */
  readonly said: string;
}

/** Runs `recover run` on the laptop. `hosts` are the members of the first cluster by default. */
export async function recoverRun(
  bed: Bed,
  args: readonly string[] = [],
  hosts?: readonly number[],
): Promise<RunResult> {
  const { code, stdout, stderr } = await bed.cli(['recover', 'run', ...bed.hostFlags(hosts), ...args, '--json']);
  const envelope = JSON.parse(stdout) as Pick<RunResult, 'data' | 'error' | 'next'>;
  return { ...envelope, code, said: `${stderr}\n${stdout}` };
}

/** Kills a `recover run` with `--case` as soon as its journal matches, or a check holds. Returns false if it has succeeded before. */
export async function killRun(
  bed: Bed,
  args: readonly string[],
  when: RegExp | (() => Promise<boolean>),
): Promise<boolean> {
  const journal = bed.laptopPath(`${args[args.indexOf('--case') + 1]}/run.ndjson`);
  const running = bed.spawnCli(['recover', 'run', ...bed.hostFlags(), ...args, '--json']);
  const isDue = async (): Promise<boolean> => (when instanceof RegExp ? when.test(readOrEmpty(journal)) : when());
  await waitFor('the moment of the kill', () => running.hasEnded || isDue(), 300_000, when instanceof RegExp ? 5 : 50);
  const { hasEnded } = running;
  if (hasEnded) assert.equal((await running.ended).code, 0, running.stdout);
  else await running.kill();
  return !hasEnded;
}

/** Attests that the old voters which do not answer are off. */
export const ATTESTED = ['--override', 'nodes-unreachable'];

/** Previews a run, checks its situation, and executes it with the word that the preview gives. A silent majority is attested. */
export async function previewAndExecute(
  bed: Bed,
  situation: RunReport['situation'],
  args: readonly string[] = [],
  hosts?: readonly number[],
): Promise<RunResult> {
  const preview = await recoverRun(bed, args, hosts);
  const isAsked = preview.error?.rule === 'nodes-unreachable';
  assert.equal(preview.code, isAsked ? 4 : 0, preview.said);
  assert.equal(preview.data.situation, situation, preview.said);
  return recoverRun(
    bed,
    [...args, ...(isAsked ? ATTESTED : []), '--execute', '--confirm', preview.data.confirm],
    hosts,
  );
}

/** Writes a few keys through one host, which therefore holds them, and returns them. */
export async function writeKeys(bed: Bed, prefix: string, via: number): Promise<Record<string, string>> {
  const keys = Object.fromEntries([1, 2, 3].map((number) => [`${prefix}-${number}`, `value ${number}`]));
  for (const [key, value] of Object.entries(keys)) await bed.put(key, value, via);
  return keys;
}

export async function assertFullStrength(
  bed: Bed,
  result: RunResult,
  keys: Record<string, string>,
  hosts: readonly number[] = bed.members,
): Promise<void> {
  assert.equal(result.code, 0, result.said);
  assert.deepEqual(result.data.voters, { healthy: hosts.length, wanted: hosts.length });
  await bed.waitHealthy(hosts);
  for (const n of hosts) assert.deepEqual(await bed.readAll(n), keys, bed.name(n));
}

/** Restarts every member with the settings that the run has left. */
export async function assertSurvivesRestart(
  bed: Bed,
  keys: Record<string, string>,
  hosts: readonly number[] = bed.members,
): Promise<void> {
  await Promise.all(hosts.map((n) => bed.stopService(n)));
  await Promise.all(hosts.map((n) => bed.startService(n)));
  await bed.waitHealthy(hosts);
  for (const n of hosts) assert.deepEqual(await bed.readAll(n), keys, bed.name(n));
}

export function actions({ data }: RunResult): string[] {
  return data.hosts.map(({ action }) => action);
}
