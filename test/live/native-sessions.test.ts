import assert from 'node:assert/strict';
import { openNativeCluster } from '../../src/engine/products/embedded/live/native-cluster.ts';
import { KvClient } from '../../src/engine/raft/client/kv-client.ts';
import { RaftClient } from '../../src/engine/raft/client/raft-client.ts';
import { BIN, ensureBuilt } from '../helpers/cli.ts';
import { until } from '../helpers/lab.ts';
import { NativeTrio } from '../helpers/native-trio.ts';

const CLIENTS = 8;
const KILLS = 4;
const KEY = Buffer.from('effects');
const CALL = { timeoutMs: 60_000 };

describe('live: client sessions', function () {
  this.timeout(300_000);
  let trio: NativeTrio;

  before(async () => {
    ensureBuilt();
    trio = await NativeTrio.start(BIN);
  });
  after(() => trio?.end());

  it('do every command once, while leaders are killed in the middle of them', async () => {
    const cluster = await openNativeCluster({ endpoints: trio.endpoints, clusterId: null, tls: trio.tls });
    const clients = Array.from(
      { length: CLIENTS },
      () => new RaftClient({ endpoints: trio.endpoints, tls: trio.tls, exactlyOnce: true }),
    );
    const sent: string[] = [];
    let isOver = false;
    const work = clients.map(async (client, at) => {
      const kv = new KvClient(client);
      for (let number = 0; !isOver; number++) {
        const mark = `${at}.${number}`;
        sent.push(mark);
        await kv.append(KEY, Buffer.from(`${mark} `), CALL);
      }
    });
    for (let kill = 0; kill < KILLS; kill++) {
      const written = sent.length;
      await until('writes go on', () => sent.length > written + 100);
      const leader = await until('a leader', async () => (await cluster.leader({ timeoutMs: 5000 })).leader);
      await trio.server(leader)?.kill();
      await trio.run(leader, BIN);
    }
    isOver = true;
    await Promise.all(work);
    const [client] = clients;
    assert.ok(client);
    const { found } = await new KvClient(client).get(KEY, { ...CALL, level: { kind: 'linearizable' } });
    const done = Buffer.from(found?.value ?? [])
      .toString()
      .trim()
      .split(' ');
    assert.deepEqual(done.toSorted(), sent.toSorted());
    console.log(`    ${sent.length} commands, each done once`);
    for (const each of clients) each.close();
    await cluster.close();
  });
});
