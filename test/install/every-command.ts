import assert from 'node:assert/strict';
import { findUnloadedCommands } from '../../scripts/release/every-command.mjs';
import { type Ran, ROOT } from '../helpers/cli.ts';

/** Asserts that a program can load the code of every command, with the check that a release makes. */
export function assertLoadsEveryCommand(run: (words: readonly string[]) => Ran): void {
  assert.deepEqual(findUnloadedCommands(ROOT, run), []);
}
