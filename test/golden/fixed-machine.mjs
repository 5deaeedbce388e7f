// The built tool on a machine that never changes; test/helpers/cli-host.mjs runs it. The clock, random numbers, user, host, disk, environment and version are
// fixed here instead of being masked in the output. A mask would depend on the wording of a screen, and could not restore its column widths.
import crypto from 'node:crypto';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';

const NOW = Date.parse('2030-01-02T12:00:00Z');
const VERSION = '0.0.0';
const BLOCK_BYTES = 4096;
const FREE_BLOCKS = 25_000_000;

function fixClock() {
  globalThis.Date = new Proxy(Date, {
    construct: (target, values, subclass) => Reflect.construct(target, values.length === 0 ? [NOW] : values, subclass),
  });
  Date.now = () => NOW;
  performance.now = () => 0;
}

/** Counts from zero for each command line, so that an id does not depend on which commands ran before. */
let draws = 0;

function fixRandomness() {
  crypto.randomBytes = (outputLength) => crypto.createHash('shake256', { outputLength }).update(`${draws++}`).digest();
  crypto.randomUUID = () =>
    crypto
      .randomBytes(15)
      .toString('hex')
      .replace(/^(.{8})(.{4})(.{3})(.{3})(.{12})$/, '$1-$2-4$3-8$4-$5');
}

function fixHost() {
  const { readdirSync } = fs;
  os.hostname = () => 'host';
  os.userInfo = () => ({ username: 'operator', uid: 1000, gid: 1000, shell: null, homedir: '/home/operator' });
  // There are no other processes. How many of them a user may not look into differs from run to run.
  fs.readdirSync = (directory, ...more) => (directory === '/proc' ? ['self'] : readdirSync(directory, ...more));
}

function fixDisk() {
  const { lstatSync, statfsSync } = fs;
  fs.statfsSync = (file) => ({ ...statfsSync(file), bsize: BLOCK_BYTES, bavail: FREE_BLOCKS });
  // File systems differ in the holes that they keep and in what they compress. Here a file takes as much space as it is long.
  fs.lstatSync = (...values) => {
    const stats = lstatSync(...values);
    if (stats === undefined) return stats;
    const blocks = Math.ceil(Number(stats.size) / 512);
    stats.blocks = typeof stats.blocks === 'bigint' ? BigInt(blocks) : blocks;
    return stats;
  };
}

/** The caller's profiles, keys and cluster addresses must not reach the tool. */
function fixEnvironment() {
  for (const name of Object.keys(process.env)) if (name !== 'PATH' && name !== 'TMPDIR') delete process.env[name];
  Object.assign(process.env, { HOME: '/home/operator', TZ: 'UTC', LC_ALL: 'C', COLUMNS: '100' });
}

fixClock();
fixRandomness();
fixHost();
fixDisk();
syncBuiltinESMExports();
const tool = await import('../../dist/cli/main.js');

export function main(words, root) {
  draws = 0;
  fixEnvironment();
  return tool.main(words, root, { version: VERSION });
}
