import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { startEtcd } from '../../../src/engine/products/etcd/server.ts';
import { ensureBuilt, runJson } from '../../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { EtcdApi } from './etcd-api.ts';
import { EtcdWorkload, readEtcdState } from './etcd-workload.ts';

const [FIRST = 1, LAST = FIRST] = (process.env['RAFT_INSPECTOR_REPLAY_SEEDS'] ?? '1-2').split('-').map(Number);
const FLAGS = ['--bcrypt-cost=4', '--strict-reconfig-check=false', '--snapshot-count=40'];

describe('live: a replay of random workloads on etcd', function () {
  this.timeout(240_000);
  before(function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
  });

  for (let seed = FIRST; seed <= LAST; seed++) {
    const minor = seed % 3 === 0 ? '3.4' : '3.5';
    it(`seed ${seed}, etcd ${minor}: has the original's keys, revisions and hash at a random entry`, async () => {
      const trio = await EtcdTrio.start(minor, FLAGS);
      try {
        const workload = new EtcdWorkload(trio, minor, seed);
        const steps = workload.draw(120);
        const savedAt = workload.below(40);
        const observedAt = 40 + workload.below(steps.length - 40);
        let [snapshot, truth] = ['', await workload.observe()];
        await workload.api.put('/first', 'write');
        for (const [at, step] of steps.entries()) {
          await step();
          if (at === savedAt) snapshot = workload.saveSnapshot();
          if (at === observedAt) truth = await workload.observe();
        }
        await Promise.all(trio.names.map((name) => trio.kill(name)));
        const disks = trio.names.slice(0, 1 + workload.below(3)).map((name) => path.join(trio.root, name));
        if (seed % 2 === 0) for (const disk of disks) fs.truncateSync(path.join(disk, 'member/snap/db'), 5000);

        const [binary, dataDir] = [path.join(etcdBinaries(minor), 'etcd'), path.join(trio.root, 'restored')];
        const ran = runJson([
          ...[
            'snapshot',
            'restore',
            snapshot,
            '--replay',
            ...disks,
            '--until',
            String(truth.index),
            '--binary',
            binary,
          ],
          ...['--into', dataDir, '--name', 'n1', '--address', trio.peerUrl('n1'), '--bump-revision', '0', '--execute'],
        ]);
        assert.equal(ran.code, 0, ran.stdout);
        const server = await startEtcd({ binary, dataDir, name: 'n1', ports: trio.ports[0] });
        try {
          const api = new EtcdApi(server.clientUrl);
          if (truth.hasAuth) await api.logIn('root');
          assert.deepEqual(await readEtcdState(api, minor, truth.hasAuth), truth.state);
        } finally {
          await server.kill();
        }
      } finally {
        await trio.end();
      }
    });
  }
});
