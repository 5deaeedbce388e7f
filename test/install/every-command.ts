import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { type Ran, ROOT } from '../helpers/cli.ts';

/**
 * Asserts that a program can load the code of every command. Help would not show that, because it is made from the
 * manifest. An unknown flag is rejected only by the parser of the loaded command, before the command does anything.
 */
export function assertLoadsEveryCommand(run: (words: readonly string[]) => Ran): void {
  const manifest = JSON.parse(fs.readFileSync(path.join(ROOT, 'oclif.manifest.json'), 'utf8')) as { commands: object };
  const commands = Object.keys(manifest.commands).map((id) => id.replaceAll(':', ' '));
  assert.ok(commands.includes('doctor'));
  const failures = commands.flatMap((command) => {
    const { code, stderr } = run([...command.split(' '), '--no-such-flag']);
    const isLoaded = code === 2 && stderr.includes(`${command} has no flag --no-such-flag`);
    return isLoaded ? [] : [`${command} exits with ${code}: ${stderr}`];
  });
  assert.deepEqual(failures, []);
}
