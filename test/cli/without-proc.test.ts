import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { BIN, ensureBuilt } from '../helpers/cli.ts';
import { unpackMember } from '../helpers/corpus.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

/** Each command runs in mount and network namespaces of its own, in which /proc is empty. */
const HIDDEN = ['--mount', '--net', 'sh', '-c', 'ip link set lo up && mount -t tmpfs none /proc && exec "$@"', 'sh'];

describe('on a system without /proc', () => {
  let cwd = '';
  before(function () {
    skipWithout(
      this,
      spawnSync('unshare', [...HIDDEN, 'true']).status === 0 ? null : 'a mount namespace cannot be made here',
    );
    ensureBuilt();
    cwd = temporaryDirectory('raft-inspector-no-proc-');
    fs.cpSync(unpackMember('etcd/quorum-loss-3516', 'n1'), path.join(cwd, 'n1'), { recursive: true });
  });
  after(() => cwd === '' || fs.rmSync(cwd, { recursive: true, force: true }));

  function cli(line: string, ...codes: number[]): string {
    const words = [...HIDDEN, process.execPath, BIN, ...line.split(' ')];
    const { status, stdout, stderr } = spawnSync('unshare', words, { cwd, encoding: 'utf8' });
    assert.ok(codes.includes(status ?? -1), `${line}: exit ${status}\n${stdout}${stderr}`);
    return (stdout + stderr).replaceAll(/\s+/g, ' ');
  }

  it('a recovery works, and says that it cannot see a running server', () => {
    const planned = cli('recover plan n1', 0);
    assert.match(planned, /no \/proc, so it is not checked whether a server is running/);
    const applied = cli('recover apply --execute --confirm 397f06f3', 0);
    assert.match(applied, /not checked whether a process uses the directory/);
    assert.doesNotMatch(applied, /no process uses/);
  });

  it('doctor host lists what it cannot know', () => {
    const said = cli('doctor host n1 --no-write', 0, 3);
    for (const name of ['server', 'memory', 'swap', 'open-files', 'ports'])
      assert.ok(said.includes(`- ${name} not known`), said);
  });
});
