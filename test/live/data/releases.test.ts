// The directories that each release has written, and the etcd whose backups they are. See fixtures/repository/README.md.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { ensureBuilt, ROOT } from '../../helpers/cli.ts';
import { etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { until } from '../../helpers/lab.ts';
import { pause } from '../../helpers/pause.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { listLogFiles, RunningShipper } from './shipper.ts';
import { etcdStore, type Store, tool } from './stores.ts';

describe('live: a directory that an earlier release has filled', function () {
  this.timeout(300_000);
  const shippers: RunningShipper[] = [];
  let store: Store;
  let written: number;
  let hasShipped: boolean;
  const at = (name: string): string => path.join(store.root, name);
  const withKey = (name: string): string[] => ['--repo', at(name), '--identity', at('test-key.txt')];

  before(function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
  });
  beforeEach(async () => {
    const trio = await EtcdTrio.make([], ['n1']);
    [store, written, hasShipped] = [etcdStore(trio), 507, false];
    execFileSync('tar', ['xzf', path.join(ROOT, 'fixtures/repository/releases.tar.gz'), '--no-same-owner'], {
      cwd: trio.root,
    });
    await trio.run('n1', '3.5');
  });
  afterEach(async () => {
    await Promise.all(shippers.splice(0).map((shipper) => shipper.end()));
    await store.end();
  });

  /** Continues the stored logs without a new snapshot, by this many segments each. */
  async function ship(names: string[], segments: number, isDone = () => true): Promise<void> {
    shippers.push(...names.map((name) => new RunningShipper(store, at(name), { interval: '50ms' })));
    const count = (shipper: RunningShipper, event: string): number => shipper.stdout.split(`"${event}"`).length - 1;
    for (const shipper of shippers) {
      assert.equal((await shipper.event('snapshot', 'resumed')).event, 'resumed');
    }
    // The first segment of the first run holds the entries of the server's start.
    for (let shipped = 0; shipped < segments; shipped++) {
      if (shipped > 0 || hasShipped) await store.put(`app/${written}`, `secret-${written++}`);
      for (const shipper of shippers)
        while (count(shipper, 'shipped') <= shipped)
          await pause(5).then(() => assert.equal(shipper.child.exitCode, null));
    }
    await until('the joining', isDone, 60_000);
    for (const shipper of shippers) {
      await shipper.catchUp();
      assert.deepEqual([await shipper.interrupt(), count(shipper, 'snapshot')], [0, 0]);
    }
    [shippers.length, hasShipped] = [0, true];
  }

  async function assertRestored(name: string): Promise<void> {
    const expected = Array.from({ length: written }, (_, n) => [`app/${n}`, `secret-${n}`]);
    assert.deepEqual(await store.readRestored(withKey(name)), Object.fromEntries(expected));
  }

  it('is continued from 0.5.0, plain and encrypted, and restored across the change of format', async () => {
    const names = ['0.5.0', '0.5.0-encrypted'];
    const listJoined = (name: string) => listLogFiles(at(name)).flatMap((file) => /\.tgz.*/.exec(file) ?? []);
    // With the 250 segments that 0.5.0 has left, these fill a group. The next shipper joins it, and then its own.
    await ship(names, 6);
    await ship(names, 256, () => names.every((name) => listJoined(name).length === 3));
    assert.deepEqual(names.map(listJoined), [
      ['.tgz', '.tgz', '.tgz'],
      ['.tgz', '.tgz', '.tgz.age'],
    ]);
    for (const name of names) {
      await assertRestored(name);
      assert.deepEqual(tool(['snapshot', 'verify', ...withKey(name)]).findings, []);
    }
  });

  it('is continued from every release, and pruned without a loss', async () => {
    const names = ['0.2.0', '0.3.0', '0.4.0', '0.5.0'];
    await ship(names, 3);
    for (const name of names) {
      await assertRestored(name);
      tool(['snapshot', 'save', '--repo', at(name), ...store.words]);
    }
    await ship(names, 3);
    for (const name of names) {
      const { snapshots } = tool(['snapshot', 'prune', '--repo', at(name), '--keep', '1', '--execute']).data;
      assert.deepEqual(
        snapshots.map(({ keptFor }: any) => keptFor),
        ['count', null],
        name,
      );
      assert.deepEqual(tool(['snapshot', 'verify', ...withKey(name)]).findings, []);
      await assertRestored(name);
    }
  });
});
