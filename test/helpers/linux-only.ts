import fs from 'node:fs';
import type { Context } from 'mocha';
import { skipSaying } from './skip-without.ts';

/** It goes by /proc, so that hiding /proc shows which tests would run on a Mac. */
export const IS_LINUX = fs.existsSync('/proc/self/stat');

/**
 * Skips a test, or a suite from its `before`, on any other system than Linux.
 * @param need What only Linux has, such as `/proc`.
 */
export function skipUnlessLinux(test: Context, need: string): void {
  if (IS_LINUX) return;
  if (process.env['CI'] === 'true' && process.platform === 'linux') throw new Error('/proc is not mounted');
  skipSaying(test, `it needs Linux, for ${need}`);
}

/** Skips the whole suite in whose `describe` it is called, on any other system than Linux. */
export function onlyOnLinux(need: string): void {
  before(function () {
    skipUnlessLinux(this, need);
  });
}

/** The need of a test that runs the scripts for hosts on this machine. */
export const HOST_SCRIPTS = 'the scripts that run on hosts';

/** The need of a test that makes certificates with `openssl`. */
export const OPENSSL = 'OpenSSL, in whose place macOS has LibreSSL';
