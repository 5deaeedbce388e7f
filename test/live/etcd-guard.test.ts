import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import { withoutNamespace } from '../../src/engine/live/servers/isolation.ts';
import { startEtcd } from '../../src/engine/products/etcd/server.ts';
import { run } from '../../src/engine/system/process.ts';
import { BIN, ensureBuilt, ROOT } from '../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { IS_ROOT } from '../helpers/ordinary-user.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { STRANGER } from '../helpers/stranger.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { inOwnNetwork, isolationMissing } from '../helpers/without-network.ts';

describe('live: an etcd without a network namespace', function () {
  this.timeout(120_000);
  let root = '';
  before(function () {
    skipWithout(
      this,
      etcdBinariesMissing() ?? isolationMissing() ?? (IS_ROOT ? null : 'only root can be another user'),
    );
    ensureBuilt();
  });
  beforeEach(() => (root = temporaryDirectory('raft-inspector-guard-')));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  for (const minor of ['3.3', '3.4', '3.5'] as const)
    it(`${minor}: serves etcdctl, and no other user at any of its ports`, async () => {
      const { guard, launch } = await withoutNamespace(root, 'this is a test');
      const [binary = '', client = ''] = ['etcd', 'etcdctl'].map((name) => path.join(etcdBinaries(minor), name));
      const server = await startEtcd({ binary, dataDir: path.join(root, 'data'), name: 'a', guard, launch });
      try {
        const put = await run(client, ['--endpoints', server.clientUrl, 'put', 'a', 'b'], {
          env: { ETCDCTL_API: '3' },
        });
        assert.equal(put.stdout, 'OK\n', put.stderr);
        const [program = '', ...words] = [
          ...STRANGER,
          ...[...Object.values(server.ports), ...(guard?.ports ?? [])].map(String),
        ];
        const tried = await run(program, words);
        assert.deepEqual([tried.code, tried.stdout], [0, '']);
      } finally {
        await server.kill();
      }
    });

  it('is tried by a user who does reach an unguarded port', async () => {
    const open = http.createServer((_, response) => response.end()).listen(0, '127.0.0.1');
    try {
      await once(open, 'listening');
      const [program, ...words] = [...STRANGER, String(open.address().port)];
      assert.match((await run(program, words)).stdout, /200 OK/);
    } finally {
      open.close();
    }
  });

  it('replays a log', () => {
    execFileSync('tar', ['xzf', path.join(ROOT, 'fixtures/repository/format-1-etcd.tar.gz')], { cwd: root });
    fs.writeFileSync(path.join(root, 'unshare'), '#!/bin/sh\nexit 1\n', { mode: 0o755 });
    const restore = [BIN, 'snapshot', 'restore', '--repo', 'lagging', '--into', 'new', '--execute', '--json'];
    const command = inOwnNetwork('env', [`PATH=${root}:${process.env['PATH']}`, process.execPath, ...restore]);
    const { status, stdout } = spawnSync(...command, { cwd: root, encoding: 'utf8' });
    assert.equal(status, 0, stdout);
    assert.ok((JSON.parse(stdout) as { data: { replay: { state: object | null } } }).data.replay.state);
  });
});
