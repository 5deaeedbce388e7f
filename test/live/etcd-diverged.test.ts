import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import { BIN, ensureBuilt, runCli, runJson } from '../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { etcdctl } from '../helpers/etcd-server.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { until } from '../helpers/lab.ts';
import { skipWithout } from '../helpers/skip-without.ts';

describe('live: members of etcd that were restored from different snapshots', function () {
  this.timeout(120_000);
  let trio: EtcdTrio;

  before(function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
  });
  after(() => trio?.end());

  const run = (...words: string[]) => runCli(words, { members: 'own', cwd: trio.root });
  const list = () => runJson<MemberList>(['member', 'list', ...trio.words], { members: 'own' });
  const ask = (at: number, ...words: string[]) => etcdctl(trio.endpoints.slice(at, at + 1), words, etcdBinaries('3.5'));

  async function restoreUnequally(): Promise<void> {
    trio = await EtcdTrio.start('3.5');
    for (const value of ['older', 'newer']) {
      ask(0, 'put', 'key', value);
      ask(0, 'snapshot', 'save', path.join(trio.root, value));
    }
    const cluster = trio.names.map((name) => `${name}=${trio.peerUrl(name)}`).join(',');
    for (const name of trio.names) {
      await trio.kill(name, { wipe: true });
      const words = ['snapshot', 'restore', name === 'n3' ? 'older' : 'newer', '--name', name, '--data-dir', name];
      words.push('--initial-cluster', cluster, '--initial-advertise-peer-urls', trio.peerUrl(name));
      execFileSync(path.join(etcdBinaries('3.5'), 'etcdutl'), words, { cwd: trio.root, stdio: 'pipe' });
    }
    await Promise.all(trio.names.map((name) => trio.run(name, '3.5')));
  }

  it('are reported, and agree again after the advice of doctor', async () => {
    await restoreUnequally();
    await until('the report', () => run('member', 'list', ...trio.words).stdout.includes('DIVERGED'));
    const { code, envelope } = list();
    assert.equal(code, 3);
    assert.match(run('doctor', ...trio.words).stdout, /Save a snapshot of each member/);

    const revisions = trio.endpoints.map((endpoint, at) => {
      const file = path.join(trio.root, `saved-${at}.db`);
      assert.equal(run('snapshot', 'save', '-o', file, '--endpoint', endpoint).code, 0);
      return JSON.parse(ask(at, 'snapshot', 'status', file, '-w', 'json')).revision;
    });
    assert.deepEqual(revisions, [3, 3, 2]);

    await trio.kill('n3', { wipe: true });
    await until('a leader', () => ask(0, 'put', 'other', 'value'));
    const words = ['member', 'replace', 'n3', 'n3', trio.peerUrl('n3'), '--endpoint', trio.endpoints[0] ?? ''];
    words.push('--execute', '--confirm', envelope.data.clusterId, '--case', trio.root);
    await Promise.all([
      promisify(execFile)(process.execPath, [BIN, ...words]),
      until('a learner', () => ask(0, 'member', 'list').includes('unstarted')).then(() =>
        trio.run('n3', '3.5', { state: 'existing', awaitLeader: false }),
      ),
    ]);
    await until('a healthy cluster', () => list().code === 0);
    assert.match(ask(2, 'get', 'key'), /newer/);
  });
});
