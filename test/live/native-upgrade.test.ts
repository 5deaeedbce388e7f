import assert from 'node:assert/strict';
import path from 'node:path';
import type { LiveCluster } from '../../src/engine/live/cluster.ts';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import { openNativeCluster } from '../../src/engine/products/embedded/live/native-cluster.ts';
import { KvClient } from '../../src/engine/raft/client/kv-client.ts';
import { RaftClient } from '../../src/engine/raft/client/raft-client.ts';
import type { UpgradeReport } from '../../src/engine/workflows/upgrade/upgrade-report.ts';
import { BIN, ensureBuilt } from '../helpers/cli.ts';
import { cli, until } from '../helpers/lab.ts';
import { NativeTrio } from '../helpers/native-trio.ts';
import { EARLY_RELEASES, RELEASES, releasedBuild } from '../helpers/released-build.ts';
import { RestartAgent } from '../helpers/restart-agent.ts';
import { RetryingWriter } from '../helpers/retrying-writer.ts';
import { skipSaying } from '../helpers/skip-without.ts';

/** Each version has to read the snapshots and the trimmed log of the other. */
const FREQUENT_SNAPSHOTS = { snapshot: { entries: 200 }, limits: { compactionMargin: 0 } };

for (const release of RELEASES)
  describe(`live: members of release ${release} and of today in one cluster`, function () {
    this.timeout(300_000);
    let trio: NativeTrio;
    let agent: RestartAgent;
    let cluster: LiveCluster;
    /** The version that the released members report. */
    let old: string;
    const hasSessions = release !== 'f47823b';

    before(async function () {
      const released = releasedBuild(release);
      if ('missing' in released) return skipSaying(this, released.missing);
      ensureBuilt();
      trio = await NativeTrio.start(released.bin, { settings: () => FREQUENT_SNAPSHOTS });
      const open = (): Promise<LiveCluster> =>
        openNativeCluster({ endpoints: trio.endpoints, clusterId: null, tls: trio.tls });
      cluster = await open();
      old = await until('a version', async () => (await cluster.memberList({ timeoutMs: 5000 })).members[0]?.version);
      agent = await RestartAgent.start((id, to) => trio.restart(id, to === old ? released.bin : BIN));
    });
    after(async () => {
      agent?.end();
      await cluster?.close();
      await trio?.end();
    });

    it('are upgraded one by one under load, half-way back, and on; their states stay equal', async () => {
      const { build } = (await cli<{ build: string }>('version', '--json')).envelope.data;
      const upgrade = async (...words: string[]): Promise<UpgradeReport> => {
        const { envelope, code } = await cli<UpgradeReport>('upgrade', ...words, '--json');
        assert.equal(code, 0, JSON.stringify(envelope));
        return envelope.data;
      };
      const plan = async (to: string, name: string): Promise<string> => {
        const file = path.join(trio.root, name);
        const quick = ['--soak', '0s', '--override', 'no-snapshot'];
        await upgrade('plan', '--to', to, ...quick, ...trio.words, '--hook-restart', agent.hook(to), '-o', file);
        return file;
      };
      const writer = new RetryingWriter(
        await openNativeCluster({ endpoints: trio.endpoints, clusterId: null, tls: trio.tls }),
      );
      const up = await plan(build, 'up.json');
      const half = await upgrade('run', up, '--execute', '--step');
      assert.deepEqual(
        half.members.map(({ version }) => version),
        [build, old, old],
      );
      if (hasSessions) {
        // Whichever version leads, the other one applies its session entries to the same state.
        const client = new RaftClient({ endpoints: trio.endpoints, tls: trio.tls, exactlyOnce: true });
        for (const id of trio.names) {
          await until(`${id} leads`, async () => {
            await client.transfer(id, { timeoutMs: 3000 }).catch(() => null);
            return (await client.status({ timeoutMs: 5000 })).leader === id;
          });
          await new KvClient(client).put(Buffer.from('mixed'), Buffer.from(id), { timeoutMs: 30_000 });
        }
        client.close();
      }
      await upgrade('abort', up, '--execute');
      const back = await upgrade('run', await plan(old, 'back.json'), '--execute');
      assert.ok(back.members.every(({ version }) => version === old));

      const done = await upgrade('run', await plan(build, 'again.json'), '--execute');
      assert.equal(done.state, 'done');
      console.log(`    longest gap ${done.longestGapMs} ms`);
      assert.ok(done.members.every(({ version, gapMs }) => version === build && gapMs !== null));
      assert.equal(agent.restarts.length, 5);
      await writer.end();
      await until('equal states', async () => {
        const hashes = (await cluster.stateHashes?.(null, { timeoutMs: 5000 })) ?? [];
        return hashes.length === 3 && new Set(hashes.map(({ hash, index }) => `${hash} ${index}`)).size === 1;
      });
      const list = await cli<MemberList>('member', 'list', ...trio.words, '--json');
      assert.equal(list.code, 0);
    });

    // Later releases have the newest feature level already.
    if (!EARLY_RELEASES.some((early) => early === release)) return;

    it('have the new features once they are switched on, last, and a member of the old version then ends', async () => {
      const enable = (...words: string[]) =>
        cli<{ state: string; featureLevel: number }>('upgrade', 'enable', ...trio.words, ...words, '--json');
      const client = new RaftClient({ endpoints: trio.endpoints, tls: trio.tls, exactlyOnce: true });
      const kv = new KvClient(client);
      const put = (): Promise<unknown> => kv.append(Buffer.from('once'), Buffer.from('x'), { timeoutMs: 10_000 });
      if (hasSessions) await put();
      else await assert.rejects(put(), { rule: 'no-sessions', outcome: 'failed' });

      const preview = await enable();
      assert.deepEqual([preview.code, preview.envelope.data.state], [0, 'preview']);
      const unconfirmed = await enable('--execute');
      assert.equal(unconfirmed.code, 2);
      const { clusterId } = (await cli<MemberList>('member', 'list', ...trio.words, '--json')).envelope.data;
      const done = await enable('--execute', '--confirm', clusterId);
      assert.equal(done.code, 0, JSON.stringify(done.envelope));
      assert.deepEqual([done.envelope.data.state, done.envelope.data.featureLevel], ['done', 5]);
      assert.equal((await enable('--execute')).envelope.data.state, 'already');
      await put();

      const released = releasedBuild(release);
      assert.ok('bin' in released);
      await assert.rejects(trio.restart('n1', released.bin));
      await put();
      await trio.run('n1', BIN);
      const { found } = await kv.get(Buffer.from('once'), { level: { kind: 'linearizable' }, timeoutMs: 10_000 });
      assert.equal(Buffer.from(found?.value ?? []).toString(), hasSessions ? 'xxx' : 'xx');
      client.close();
    });
  });
