import assert from 'node:assert/strict';
import { once } from 'node:events';
import net from 'node:net';
import { pipeline } from 'node:stream';
import type { LiveCluster } from '../../src/engine/live/cluster.ts';
import type { KvExpectation, KvSwapped } from '../../src/engine/model/kv.ts';
import { openEtcdCluster } from '../../src/engine/products/etcd/live/etcd-cluster.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { etcdctl } from '../helpers/etcd-server.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { skipWithout } from '../helpers/skip-without.ts';

const KEY = Buffer.from('app/greeting');

describe('live: keys of etcd', function () {
  this.timeout(60_000);
  let trio: EtcdTrio;

  before(async function () {
    skipWithout(this, etcdBinariesMissing());
    trio = await EtcdTrio.start('3.5');
  });
  after(() => trio?.end());

  const open = (endpoints: readonly string[], name?: string): Promise<LiveCluster> =>
    openEtcdCluster({
      clusterId: null,
      endpoints,
      tls: null,
      user: name === undefined ? null : { name, password: 'pw' },
    });

  it('reads at one member go on while the leadership moves', async () => {
    const [one, mover] = [await open(trio.endpoints.slice(0, 1)), await open(trio.endpoints)];
    let isMoving = true;
    const moving = (async (): Promise<void> => {
      for (let moves = 0; moves < 12; moves += 1) await mover.transferLeadership(null, { timeoutMs: 5000 });
      isMoving = false;
    })();
    let calls = 0;
    for (; isMoving || calls === 0; calls += 1) {
      const { found } = await one.kv().get(KEY, { level: { kind: 'linearizable' }, timeoutMs: 5000 });
      assert.equal(found, null);
    }
    await moving;
    assert.ok(calls > 12, `${calls} calls`);
    await Promise.all([one.close(), mover.close()]);
  });

  it('a read takes the answer of an endpoint that needs more than its share of the time', async () => {
    const sockets: net.Socket[] = [];
    const silent = net.createServer((socket) => sockets.push(socket));
    const isPassedOver = once(silent, 'connection');
    const slow = net.createServer((socket) => {
      sockets.push(socket);
      const port = Number(trio.endpoints[0]?.split(':').at(-1));
      void isPassedOver.then(() => pipeline(socket, net.connect(port, '127.0.0.1'), socket, () => undefined));
    });
    const listen = async (server: net.Server): Promise<string> => {
      await once(server.listen(0, '127.0.0.1'), 'listening');
      return `http://127.0.0.1:${(server.address() as net.AddressInfo).port}`;
    };
    const cluster = await open([await listen(slow), await listen(silent)]);
    try {
      const { found } = await cluster.kv().get(KEY, { level: { kind: 'linearizable' }, timeoutMs: 5000 });
      assert.equal(found, null);
    } finally {
      await cluster.close();
      for (const socket of sockets) socket.destroy();
      for (const server of [slow, silent]) server.close();
    }
  });

  it('a swap takes place only where the key is as expected', async () => {
    const cluster = await open(trio.endpoints);
    const [key, time] = [Buffer.from('swap'), { timeoutMs: 5000 }];
    const swap = (expected: KvExpectation, value: string): Promise<KvSwapped> =>
      cluster.kv().cas(key, expected, Buffer.from(value), time);
    assert.deepEqual(await swap({ kind: 'value', value: Buffer.alloc(0) }, 'a'), { swapped: false, found: null });
    const first = await swap({ kind: 'absent' }, 'a');
    assert.ok(first.swapped);
    const second = await swap({ kind: 'absent' }, 'b');
    assert.ok(!second.swapped);
    assert.equal(second.found?.revision, first.revision);
    const third = await swap({ kind: 'value', value: Buffer.from('a') }, '');
    assert.ok(third.swapped);
    assert.equal((await swap({ kind: 'revision', revision: first.revision }, 'c')).swapped, false);
    assert.equal((await swap({ kind: 'revision', revision: third.revision }, 'c')).swapped, true);
    await cluster.close();
  });

  it('a user who may write and not read writes, and is not told what was there', async () => {
    const ctl = (...words: string[]): unknown => etcdctl(trio.endpoints, words, etcdBinaries('3.5'));
    ctl('user', 'add', 'root:pw');
    ctl('user', 'grant-role', 'root', 'root');
    ctl('user', 'add', 'writer:pw');
    ctl('role', 'add', 'writer');
    ctl('role', 'grant-permission', 'writer', '--prefix=true', 'write', 'app/');
    ctl('user', 'grant-role', 'writer', 'writer');
    ctl('auth', 'enable');
    const [writer, root] = [await open(trio.endpoints, 'writer'), await open(trio.endpoints, 'root')];
    const written = await writer.kv().put(KEY, Buffer.from('hello'), { timeoutMs: 5000 });
    assert.equal(written.existed, null);
    const { found } = await root.kv().get(KEY, { level: { kind: 'linearizable' }, timeoutMs: 5000 });
    assert.deepEqual([String(Buffer.from(found?.value ?? [])), found?.revision], ['hello', written.revision]);
    await assert.rejects(writer.kv().put(Buffer.from('other'), KEY, { timeoutMs: 5000 }), /permission denied/);
    await Promise.all([writer.close(), root.close()]);
  });
});
