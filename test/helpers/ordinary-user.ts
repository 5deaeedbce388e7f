import { spawnSync } from 'node:child_process';
import os from 'node:os';
import type { Host } from '../../src/engine/sites/host.ts';
import { BUILT_PROGRAM, type Ran } from './cli.ts';
import { withoutNetwork } from './without-network.ts';

export const IS_ROOT = process.geteuid?.() === 0;
export const NOBODY = 65_534;

/** The words before a command that must run without root's rights. Only root needs any. */
export const AS_ORDINARY_USER: readonly string[] = IS_ROOT
  ? ['setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups']
  : [];

/** Runs the scripts of a host on this machine without root's rights. */
export function withoutRoot(host: Host): Host['run'] {
  return (script, args = []) => host.run('exec "$@"', [...AS_ORDINARY_USER, 'sh', '-c', script, 'sh', ...args]);
}

/** Runs the built tool without root's rights. */
export function runAsUser(words: readonly string[], { cwd = '/', env = {} } = {}): Ran {
  const [program = '', ...rest] = [...AS_ORDINARY_USER, ...BUILT_PROGRAM, ...words];
  const { status, stdout, stderr } = spawnSync(...withoutNetwork(program, rest), {
    encoding: 'utf8',
    cwd,
    env: { ...process.env, HOME: os.tmpdir(), ...env },
    timeout: 120_000,
  });
  return { code: status, stdout, stderr };
}
