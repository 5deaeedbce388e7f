// How the release runs other programs, and how it fails.
import { spawnSync } from 'node:child_process';

/** A failure whose message tells the reader all that is known, so no stack trace is shown. */
export class ReleaseError extends Error {}

/** Runs a program, whatever its exit code. One that cannot be started has the code null. */
export function attempt(program, words, options = {}) {
  const ran = spawnSync(program, words, { encoding: 'utf8', input: '', maxBuffer: 2 ** 28, ...options });
  return { code: ran.status, stdout: ran.stdout ?? '', stderr: ran.error?.message ?? ran.stderr };
}

/** Returns the output of a program that has to succeed. */
export function run(program, words, options = {}) {
  const { code, stdout, stderr } = attempt(program, words, options);
  if (code !== 0) throw new ReleaseError(`This command failed: ${[program, ...words].join(' ')}\n${stdout}${stderr}`);
  return stdout;
}
