import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { BIN, ensureBuilt } from '../helpers/cli.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { skipUnlessLinux } from '../helpers/linux-only.ts';

describe('a user who is not in /etc/passwd, as in many pods', function () {
  this.timeout(60_000);
  const run = (...words: string[]) =>
    spawnSync('unshare', ['--map-user=123456', '--map-group=123456', ...words], {
      env: { PATH: process.env['PATH'] },
      encoding: 'utf8',
    });
  before(function () {
    skipUnlessLinux(this, 'user namespaces');
    skipWithout(this, run('true').status === 0 ? null : 'user namespaces cannot be made here');
    ensureBuilt();
  });

  for (const [line, code] of [
    ['version', 0],
    ['doctor --repo absent', 3],
    ['snapshot list --repo absent', 3],
    ['member list --profile absent', 2],
  ] as const)
    it(`can run ${line} without HOME and SHELL`, () => {
      const { status, stderr } = run(process.execPath, BIN, ...line.split(' '));
      assert.equal(status, code, stderr);
    });
});
