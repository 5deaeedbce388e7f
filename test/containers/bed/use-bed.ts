import assert from 'node:assert/strict';
import type { Context } from 'mocha';
import type { RunReport } from '../../../src/engine/model/run-report.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import type { Result } from '../../hosts/bed/processes.ts';
import { ContainerBed, containersMissing, type EngineName, type Machine } from './bed.ts';

/** Gives the tests of the enclosing `describe` one bed, and skips them if there can be none. */
export function useContainers(...engines: EngineName[]): () => ContainerBed {
  let bed: ContainerBed | undefined;
  before(async function (this: Context) {
    skipWithout(this, containersMissing());
    bed = await ContainerBed.start(...engines);
  });
  after(() => bed?.stop());
  return () => bed!;
}

export function assertExit({ code, stdout, stderr }: Result, expected: number): void {
  assert.equal(code, expected, `exit ${code}\n${stdout}\n${stderr}`);
}

/** Runs a command that must succeed, and returns its JSON. */
export async function answerOf<T = RunReport>(
  bed: ContainerBed,
  words: readonly string[],
  on?: Machine,
): Promise<{ data: T; next: string[] }> {
  const result = await bed.spawnCli([...words, '--json'], on).ended;
  assertExit(result, 0);
  return JSON.parse(result.stdout) as { data: T; next: string[] };
}

/** Previews a recovery, carries it out, and returns the preview. */
export async function recover(bed: ContainerBed, flags: readonly string[], on?: Machine) {
  const preview = await answerOf(bed, ['recover', 'run', ...flags], on);
  const { data } = await answerOf(
    bed,
    ['recover', 'run', ...flags, '--execute', '--confirm', preview.data.confirm],
    on,
  );
  assert.equal(data.state, 'done');
  return preview;
}

export async function undo(bed: ContainerBed, caseDir: string, on?: Machine): Promise<void> {
  const words = ['recover', 'undo', '--case', caseDir, '--override', 'data-moved-on'];
  const { data } = await answerOf<{ confirm: string }>(bed, words, on);
  await answerOf(bed, [...words, '--execute', '--confirm', data.confirm], on);
}

/** Runs doctor, checks its diagnosis and its first command, and types that command where doctor ran. */
export async function repair(bed: ContainerBed, flags: string[], cause: string, command: RegExp, on?: Machine) {
  const { stdout } = await bed.spawnCli(['doctor', ...flags, '--json'], on).ended;
  const { data, next } = JSON.parse(stdout) as { data: { diagnosis: { cause: string } | null }; next: string[] };
  assert.equal(data.diagnosis?.cause, cause, stdout);
  assert.match(next[0] ?? '', command);
  assertExit(await bed.spawnShell(next[0]!, on).ended, 0);
}
