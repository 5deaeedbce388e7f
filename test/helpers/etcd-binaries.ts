import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';

/** `sid`: what Debian will ship next, a later patch level of 3.5. No package has 3.6 or 3.7: see `unpackagedEtcd`. */
export type EtcdMinor = '3.3' | '3.4' | '3.5' | '3.6' | '3.7' | 'sid';

const CACHE = process.env['RAFT_INSPECTOR_ETCD_CACHE'] ?? path.join(os.tmpdir(), 'raft-inspector-etcd');
const SCRIPT = path.resolve(import.meta.dirname, '../../scripts/etcd-binaries.sh');

let fetched: { reason: string | null } | undefined;

const VARIABLES = { '3.6': 'RAFT_INSPECTOR_ETCD_36', '3.7': 'RAFT_INSPECTOR_ETCD_37' };

/** Directory of the binaries of one minor, as its variable names it or `scripts/etcd-binaries.sh` unpacks it. */
export function etcdBinaries(minor: EtcdMinor): string {
  const named = isUnpackaged(minor) ? process.env[VARIABLES[minor]] : undefined;
  return named ? path.resolve(named) : path.join(CACHE, minor, 'usr/bin');
}

/**
 * Fetches Debian's etcd 3.3, 3.4 and 3.5 where they are not there yet. Returns why they cannot be had, for a test to skip with; null
 * when all are there. Continuous integration must have them: there it throws.
 */
export function etcdBinariesMissing(): string | null {
  const isThere = (minor: EtcdMinor): boolean => fs.existsSync(path.join(etcdBinaries(minor), 'etcd'));
  fetched ??= (['3.3', '3.4', '3.5'] as const).every(isThere) ? { reason: null } : fetch();
  if (fetched.reason !== null && process.env['CI'] !== undefined)
    throw new Error(`the etcd binaries are needed here: ${fetched.reason}`);
  return fetched.reason;
}

function fetch(): { reason: string | null } {
  try {
    execFileSync('sh', [SCRIPT], {
      stdio: ['ignore', 'ignore', 'pipe'],
      timeout: 180_000,
      env: { ...process.env, RAFT_INSPECTOR_ETCD_CACHE: CACHE },
    });
    return { reason: null };
  } catch (error) {
    const stderr = String((error as { stderr?: Buffer }).stderr ?? error).trim();
    return { reason: `Debian's etcd packages cannot be fetched: ${stderr.slice(-300)}` };
  }
}

/** Whether no package has this minor version. */
export const isUnpackaged = (minor: string): minor is '3.6' | '3.7' => minor === '3.6' || minor === '3.7';

/** The version of an etcd that no package has, or why no test can use one. */
export function unpackagedEtcd(minor: '3.6' | '3.7'): { version: string } | { missing: string } {
  const binaries = etcdBinaries(minor);
  return fs.existsSync(path.join(binaries, 'etcd'))
    ? { version: versionIn(binaries) }
    : { missing: `no package has etcd ${minor}, and ${VARIABLES[minor]} names no directory with it` };
}

function versionIn(binaries: string): string {
  const words = execFileSync(path.join(binaries, 'etcd'), ['--version'], { encoding: 'utf8' });
  return /etcd Version: (\S+)/.exec(words)?.[1] ?? '';
}

/** Version of Debian sid's etcd, or why there is none to upgrade to from another patch level of 3.5. */
export function laterPatch(): { version: string } | { missing: string } {
  const binary = path.join(etcdBinaries('sid'), 'etcd');
  if (!fs.existsSync(binary)) fetch();
  if (!fs.existsSync(binary)) return { missing: 'etcd of Debian sid cannot be had (scripts/etcd-binaries.sh)' };
  const version = versionIn(path.dirname(binary));
  return version.startsWith('3.5.') ? { version } : { missing: `Debian sid has etcd ${version} now, not 3.5` };
}
