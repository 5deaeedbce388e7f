import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { Context } from 'mocha';

/** Skips a test where something it needs is missing, and says what. In CI nothing may be missing: there it fails. */
export function skipWithout(test: Context, missing: string | null): void {
  if (missing === null) return;
  if (process.env['CI'] === 'true') throw new Error(`${missing}: CI must not skip this`);
  skip(test, missing, true);
}

/**
 * Skips a test for a reason that is accepted in CI too: no package has that version of a server, the checkout has no
 * history, or the machine lacks a right or a device. For a program that .ci/run installs, use `skipWithout`.
 */
export function skipSaying(test: Context, reason: string): void {
  skip(test, reason, false);
}

/** Mocha keeps no reason for a skip, so the runner reads it from a file. */
function skip(context: Context, reason: string, lacksProgram: boolean): void {
  console.error(`    skipped: ${reason}`);
  const skips = process.env['RAFT_INSPECTOR_TEST_SKIPS'];
  const skipped = context.test?.parent?.tests.find((test) => test === context.test) ?? context.test?.parent;
  if (skips !== undefined && skipped !== undefined) {
    const file = path.relative(path.resolve(import.meta.dirname, '../..'), skipped.file ?? '');
    fs.appendFileSync(skips, `${JSON.stringify({ file, title: skipped.fullTitle(), reason, lacksProgram })}\n`);
  }
  context.skip();
}

/** Why a program cannot be run; null when it can. */
export function programMissing(program: string, ...words: string[]): string | null {
  return spawnSync(program, words).status === 0 ? null : `${program} is not installed`;
}
