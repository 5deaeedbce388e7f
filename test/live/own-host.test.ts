import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { BIN, ensureBuilt } from '../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { inOwnNetwork, isolationMissing } from '../helpers/without-network.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

/** In a network of its own, so that the usual port is that of the test's server and of nobody else's. */
describe('live: the server of this host, where no cluster is named', function () {
  this.timeout(60_000);
  const root = temporaryDirectory('raft-inspector-host-');
  before(function () {
    skipWithout(this, etcdBinariesMissing() ?? isolationMissing());
    ensureBuilt();
  });
  after(() => fs.rmSync(root, { recursive: true, force: true }));

  it('is looked at, and never changed', () => {
    const tool = `"${process.execPath}" "${BIN}"`;
    const script = [
      `"${etcdBinaries('3.5')}/etcd" --data-dir "${root}/data" >"${root}/log" 2>&1 & server=$!`,
      `for i in $(seq 100); do ${tool} leader show >/dev/null 2>&1 && break; sleep 0.1; done`,
      `${tool} member list --json >"${root}/list"; ${tool} kv put a b >"${root}/put" 2>&1; echo "$?" >>"${root}/put"`,
      'kill "$server"; wait "$server"',
    ].join('\n');
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(?:ETCD|RAFT_INSP)/.test(name)));
    spawnSync(...inOwnNetwork('sh', ['-c', script]), { env, timeout: 50_000 });
    const { data } = JSON.parse(fs.readFileSync(path.join(root, 'list'), 'utf8')) as { data: { members: unknown[] } };
    assert.equal(data.members.length, 1);
    assert.match(fs.readFileSync(path.join(root, 'put'), 'utf8'), /no cluster given[^]*\n2\n$/);
  });
});
