import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { KvClient } from '../../src/engine/raft/client/kv-client.ts';
import { RaftClient } from '../../src/engine/raft/client/raft-client.ts';
import { BIN, ensureBuilt } from '../helpers/cli.ts';
import { until } from '../helpers/lab.ts';
import { NativeTrio } from '../helpers/native-trio.ts';
import { pause } from '../helpers/pause.ts';
import { TcpProxy } from '../helpers/tcp-proxy.ts';

const CALL = { timeoutMs: 30_000 };
const VALUE = randomBytes(4000);
const MISSED_WRITES = 1200;

describe('live: a follower behind a link of 500 kB/s, with the default timing', function () {
  this.timeout(300_000);
  let trio: NativeTrio;
  let link: TcpProxy;
  let client: RaftClient;

  beforeEach(async () => {
    ensureBuilt();
    let port = 0;
    link = await TcpProxy.open(() => port);
    link.bytesPerSecond = 500_000;
    trio = await NativeTrio.start(BIN, {
      asSeen(members) {
        port = Number(members[2]?.address.split(':')[1]);
        return members.map((member) => (member.id === 'n3' ? { ...member, address: link.address } : member));
      },
      settings: (at) => ({
        timing: undefined,
        limits: { compactionMargin: 0 },
        ...(at === 2 && { advertise: link.address }),
      }),
    });
    await trio.server('n3')?.stop();
    client = new RaftClient({ endpoints: trio.endpoints.slice(0, 2), tls: trio.tls, exactlyOnce: true });
  });
  afterEach(async () => {
    client?.close();
    await trio?.end();
    await link?.close();
  });

  for (const way of ['log', 'snapshot'])
    it(`catches up by ${way} while writes go on, and is not sent the data twice`, async () => {
      const kv = new KvClient(client);
      let written = 0;
      const put = (): Promise<unknown> => kv.put(Buffer.from(`key/${written++}`), VALUE, CALL);
      for (let n = 0; n < MISSED_WRITES; n += 20) await Promise.all(Array.from({ length: 20 }, put));
      for (const member of way === 'snapshot' ? ['n1', 'n2'] : [])
        await until(`${member} has trimmed its log`, async () => {
          await put();
          await client.takeSnapshot({ member, ...CALL });
          return (await client.compact({ member, ...CALL })).firstIndex > MISSED_WRITES;
        });

      const { term } = await client.status(CALL);
      await trio.run('n3', BIN);
      const caughtUp = new AbortController();
      // These writes take up to a fifth of the link.
      const write = async (): Promise<void> => {
        while (!caughtUp.signal.aborted) await Promise.all([put(), pause(40)]);
      };
      const isCurrent = async (): Promise<boolean> => {
        await pause(200);
        const { commitIndex, members } = await client.status(CALL);
        return commitIndex - (members.find(({ id }) => id === 'n3')?.matchIndex ?? 0) < 10;
      };
      await Promise.all([write(), until('n3 has caught up', isCurrent, 120_000).finally(() => caughtUp.abort())]);

      const statuses = await until('equal states', async () => {
        const all = (await client.statuses(CALL)).flatMap(({ status }) => status ?? []);
        return all.length === 3 && new Set(all.map(({ stateHash }) => stateHash)).size === 1 && all;
      });
      const follower = statuses.find(({ memberId }) => memberId === 'n3') ?? assert.fail();
      assert.equal(follower.snapshotIndex > 0, way === 'snapshot');
      const copies = link.throttledBytes / (written * VALUE.length);
      console.log(`    the link carried the data ${copies.toFixed(2)} times`);
      // A busy machine can cause an election, after which the new leader sends again what was in flight.
      if (follower.term === term) assert.ok(copies < 1.5);
    });
});
