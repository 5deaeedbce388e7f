// Lets an earlier release begin `recover run`, and kills it at a chosen point.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { readOrEmpty, type Running, waitFor } from '../hosts/bed/processes.ts';
import { CASE_RELEASE, releasedBuild } from './released-build.ts';
import { skipWithout } from './skip-without.ts';

export interface KillPoint {
  readonly title: string;
  readonly step: string;
  /** On how many hosts the step has begun. */
  readonly count: number;
}

export const KILL_POINTS: readonly KillPoint[] = [
  { title: 'while it replaces the files of the survivor', step: 'apply', count: 1 },
  { title: 'when the survivor serves alone', step: 'verify', count: 1 },
  { title: 'before the last member joins', step: 'join', count: 2 },
];

/** Gives the tests of the enclosing `describe` the directory of the build, and skips them if there can be none. */
export function useEarlierRelease(commit: Parameters<typeof releasedBuild>[0] = CASE_RELEASE): () => string {
  let directory = '';
  before(function () {
    const built = releasedBuild(commit);
    if ('missing' in built) return skipWithout(this, built.missing);
    directory = path.resolve(built.bin, '../..');
    // The laptop's user must be able to enter the build.
    fs.chmodSync(directory, 0o755);
  });
  return () => directory;
}

/**
 * In the step `apply`, the kill waits until a new WAL file has reached the survivor.
 * @param survivor The data directory of the survivor, which also holds its work area.
 */
export async function killAt(
  running: Running,
  { step, count }: KillPoint,
  caseDir: string,
  survivor: string,
): Promise<void> {
  const readJournal = (): string => readOrEmpty(path.join(caseDir, 'run.ndjson'));
  const countBegun = (): number => readJournal().split(`"event":"step","step":"${step}"`).length - 1;
  await waitFor(`the step ${step}`, () => running.hasEnded || countBegun() >= count, 400_000, 5);
  if (step === 'apply') {
    const before = countWalFiles(survivor);
    await waitFor('the new files', () => running.hasEnded || countWalFiles(survivor) > before, 200_000, 5);
  }
  assert.ok(!running.hasEnded, `the earlier release ended by itself\n${running.stderr}${running.stdout}`);
  await running.kill();
}

function countWalFiles(directory: string): number {
  return fs.readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.wal'))
    .length;
}
