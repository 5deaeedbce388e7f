import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { Decision } from '../../src/engine/disk/recovery-target.ts';
import { etcdReader } from '../../src/engine/products/etcd/disk/reader.ts';
import { freePorts } from '../../src/engine/system/free-ports.ts';
import { failures, stage } from '../engine/products/etcd/recover/staged.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { base64, hashKv, LoneEtcd } from '../helpers/etcd-server.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const FAST = ['--heartbeat-interval', '10', '--election-timeout', '100'];
const BUMP = 1_000_000;
const NO_BUMP = { isBumpOff: true, mayLoseWrites: true, known: [] };
const KEYS = ['a', 'b', 'c', 'd', 'e'].map((name) => base64(`/registry/configmaps/default/${name}`));

interface Stored {
  key: string;
  value: string;
  version: string;
  create_revision: string;
  mod_revision: string;
}

async function contentOf(server: LoneEtcd): Promise<{ revision: number; kvs: Stored[] }> {
  const { header, kvs = [] } = await server.call('kv/range', { key: 'AA==', range_end: 'AA==' });
  return { revision: Number(header.revision), kvs };
}

/** The content as it has to be after a bump: revisions above `from` are higher by `BUMP`, and nothing else differs. */
function shifted({ revision, kvs }: Awaited<ReturnType<typeof contentOf>>, from: number) {
  const shift = (text: string): string => String(Number(text) + (Number(text) > from ? BUMP : 0));
  return {
    revision: revision + BUMP,
    kvs: kvs.map((kv) => ({ ...kv, create_revision: shift(kv.create_revision), mod_revision: shift(kv.mod_revision) })),
  };
}

/**
 * Sends transactions that compare revisions in every way, read at old revisions and nest, with compactions between them.
 * Each records the branch that it took in a key of its own, so one other result changes the content for good.
 */
async function sendTransactions(server: LoneEtcd, count: number, seed: number): Promise<void> {
  let state = seed;
  const below = (limit: number): number => (state = (state * 48_271) % 2_147_483_647) % limit;
  for (let at = 0; at < count; at++) {
    const { revision, kvs } = await contentOf(server);
    const key = KEYS[below(KEYS.length)];
    const stored = kvs.find((kv) => kv.key === key);
    const compare = (): object[] => {
      const [target, field] =
        below(3) === 0 ? (['CREATE', 'create_revision'] as const) : (['MOD', 'mod_revision'] as const);
      const operand = Math.max(0, Number(stored?.[field] ?? 0) + ([0, 0, 0, -1, 1][below(5)] ?? 0));
      return [{ key, target, result: ['EQUAL', 'EQUAL', 'GREATER', 'LESS', 'NOT_EQUAL'][below(5)], [field]: operand }];
    };
    const note = (branch: string) => ({ request_put: { key: base64(`took/${seed}/${at}`), value: base64(branch) } });
    const write = below(4) === 0 ? { request_delete_range: { key } } : { request_put: { key, value: base64(`${at}`) } };
    const read = { request_range: { key, revision: Math.max(1, revision + 1 - below(12)) } };
    const nested = {
      request_txn: { compare: compare(), success: [note('inner then')], failure: [note('inner else')] },
    };
    const success = [write, below(3) === 0 ? nested : note('then'), ...(at < 4 || below(3) === 0 ? [read] : [])];
    const [method, body] =
      below(12) === 0
        ? ['kv/compaction', { revision: Math.max(1, revision - below(8)) }]
        : ['kv/txn', { compare: compare(), success, failure: [note('else')] }];
    // A request that names a compacted or future revision is in the log too.
    await server.call(method, body).catch((error: Error) => assert.match(error.message, /compacted|future revision/));
  }
}

for (const minor of ['3.5', '3.4'] as const)
  describe(`live: a revision bump under transactions that the db has not applied, judged by etcd ${minor}`, function () {
    this.timeout(180_000);
    const made: string[] = [];
    const servers: LoneEtcd[] = [];
    let directory: string;

    async function start(place: string, flags: string[] = [], name = 'n1', peerUrl?: string): Promise<LoneEtcd> {
      const options = { name, binaries: etcdBinaries(minor), flags: [...FAST, ...flags], readyMs: 60_000 };
      servers.push(await LoneEtcd.start(place, { ...options, ...(peerUrl === undefined ? {} : { peerUrl }) }));
      return servers.at(-1) as LoneEtcd;
    }

    async function recover(source: string, decision: Partial<Decision> = {}): Promise<string> {
      const staged = await stage(source, { bumpRevision: BUMP, ...decision });
      made.push(staged.parent);
      assert.deepEqual(failures(staged.checks), []);
      return staged.directory;
    }

    /**
     * What etcd makes of a copy without a bump. The run that first took the requests is not the judge: some releases
     * skip the reads of a transaction, and their errors, when no client waits for it.
     */
    async function replayed(place: string) {
      const copy = await recover(place, { bumpRevision: null, revisions: NO_BUMP, newClusterId: 'new' });
      const server = await start(copy);
      const content = await contentOf(server);
      await server.stop();
      return content;
    }

    /** Runs transactions, then puts back the db from before them: all of them wait in the log. */
    async function fallBehind(place: string, seed: number) {
      const db = path.join(place, 'member/snap/db');
      const before = fs.readFileSync(db);
      const server = await start(place);
      await sendTransactions(server, 80, seed);
      await server.stop();
      fs.writeFileSync(db, before);
      return shifted(await replayed(place), etcdReader.read(place, {}).report.state?.revision ?? Number.NaN);
    }

    beforeEach(async function () {
      skipWithout(this, etcdBinariesMissing());
      made.push(temporaryDirectory('raft-inspector-bump-'));
      directory = path.join(made.at(-1) as string, 'n1');
      const server = await start(directory);
      await sendTransactions(server, 25, 7);
      await server.call('maintenance/defragment'); // commits the db
      await server.stop();
    });

    afterEach(async () => {
      await Promise.all(servers.splice(0).map((server) => server.stop()));
      for (const place of made.splice(0)) fs.rmSync(place, { recursive: true, force: true });
    });

    it('gives every transaction its old result, also in a second recovery', async () => {
      const expected = await fallBehind(directory, 11);
      const first = await recover(directory);
      const server = await start(first);
      assert.deepEqual(await contentOf(server), expected);
      await assert.rejects(server.call('kv/range', { key: KEYS[0], revision: 500 }), /compacted/);
      await server.call('maintenance/defragment');
      await server.stop();

      const again = await fallBehind(first, 13);
      assert.deepEqual(await contentOf(await start(await recover(first))), again);
      assert.ok(again.revision > 2 * BUMP);
    });

    it('plans the hash that the server reports, also for a second bump and without any key', async () => {
      for (const round of [1, 2, 3]) {
        const staged = await stage(directory, { bumpRevision: BUMP, newClusterId: 'new' });
        made.push(staged.parent);
        const server = await start((directory = staged.directory));
        const { stateHash: hash, compactRevision } = staged.draft.outcome;
        assert.deepEqual([{ hash, compactRevision }], hashKv([server.clientUrl], 0, etcdBinaries(minor)));
        await sendTransactions(server, 25, 19);
        if (round === 2) await server.call('kv/deleterange', { key: 'AA==', range_end: 'AA==' });
        await server.call('maintenance/defragment');
        await server.stop();
      }
    });

    it('does so when the db is gone and the log replaces it', async () => {
      const server = await start(directory);
      await sendTransactions(server, 40, 17);
      await server.stop();
      fs.rmSync(path.join(directory, 'member/snap/db'));
      const expected = shifted(await replayed(directory), 1);
      const recovered = await recover(directory);
      assert.deepEqual(await contentOf(await start(recovered)), expected);
      await servers.at(-1)?.stop();

      // The bump is in no entry, so the log must not be taken for a replacement of the db a second time.
      fs.rmSync(path.join(recovered, 'member/snap/db'));
      await assert.rejects(stage(recovered), { rule: 'db-unusable' });
    });

    it('gives a member that joins the raised revision too', async () => {
      const [own, other] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`) as [string, string];
      const recovered = await recover(directory, { selfAddress: own });
      const leader = await start(recovered, [], 'n1', own);
      await leader.call('cluster/member/add', { peerURLs: [other] });
      const join = ['--initial-cluster', `n1=${own},n2=${other}`, '--initial-cluster-state', 'existing'];
      const joined = await start(`${recovered}-n2`, [...join, '--initial-advertise-peer-urls', other], 'n2', other);
      const content = await contentOf(joined);
      assert.ok(content.revision > BUMP);
      assert.deepEqual(content, await contentOf(leader));
    });
  });
