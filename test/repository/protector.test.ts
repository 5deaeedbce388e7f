// The tasks beside a shipper, on a stand-in for the cluster and a repository in memory.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { generateHybridIdentity, generateX25519Identity, identityToRecipient } from 'age-encryption';
import { readCatalog } from '../../src/engine/workflows/repository/catalog.ts';
import { Lease } from '../../src/engine/workflows/repository/lease.ts';
import { PinnedStore } from '../../src/engine/workflows/repository/pinned-store.ts';
import { isOwnBackup } from '../../src/engine/workflows/repository/protection/owner.ts';
import {
  type ProtectEvent,
  type ProtectOptions,
  Protector,
} from '../../src/engine/workflows/repository/protection/protector.ts';
import { readProtection } from '../../src/engine/workflows/repository/protection/status.ts';
import { readTask, writeTask } from '../../src/engine/workflows/repository/protection/tasks.ts';
import { nameByTime, nameHistory, writeJson } from '../../src/engine/workflows/repository/record.ts';
import { saveToRepository } from '../../src/engine/workflows/repository/save.ts';
import { ClusterLink } from '../../src/engine/workflows/repository/shipping/cluster-link.ts';
import { until } from '../helpers/lab.ts';
import { pause } from '../helpers/pause.ts';
import { MemoryStore } from './model/memory-store.ts';
import { makeCluster } from './stand-in-cluster.ts';

const HOUR_MS = 3_600_000;
const KEEP_ONE = { keep: 1, keepWithinMs: undefined };

describe('the tasks beside a shipper, on a stand-in for the cluster', () => {
  const cleanups: (() => unknown)[] = [];
  let store: MemoryStore;
  beforeEach(() => void (store = new MemoryStore()));
  afterEach(async () => {
    for (const cleanUp of cleanups.splice(0).toReversed()) await cleanUp();
  });

  function start(cluster: any, mode: 'ships' | 'snapshots', options: Partial<ProtectOptions> = {}) {
    const member = { place: 'here', rules: {}, tail: { entries: () => [] }, async check() {} };
    const members: any = {
      findObstacle: async () => (mode === 'ships' ? null : 'there is no log'),
      choose: async () => member,
      avoid() {},
    };
    const protector = new Protector(new PinnedStore(store), ClusterLink.fixed(cluster), members, {
      recipients: undefined,
      overrides: [],
      snapshotEveryMs: undefined,
      retention: undefined,
      rehearsal: undefined,
      logsIn: false,
      ...options,
    });
    const stopping = new AbortController();
    const events: ProtectEvent[] = [];
    const ended = (async () => {
      for await (const event of protector.run(stopping.signal)) events.push(event);
    })().then(() => 'stopped', String);
    const stop = () => (stopping.abort(), ended);
    cleanups.push(stop);
    const said = (): string => JSON.stringify(events);
    const untilSaid = async (pattern: RegExp): Promise<void> => {
      await until('an event', async () => pattern.test(said()), 15_000).catch(() => null);
      assert.match(said(), pattern);
    };
    return { protector, ended, stop, said, untilSaid };
  }

  async function saveTwice(cluster: any): Promise<void> {
    for (const _ of [1, 2]) await saveToRepository(store, cluster, { recipients: undefined, overrides: [] });
  }

  const listChanged = (): string[] => [...store.objects.keys()].filter((name) => /^(?:snapshots|tasks)\//.test(name));
  const judge = async () => readProtection(store, await readCatalog(store));

  it("does not take another cluster's recent snapshot for its own, and prunes nothing there", async () => {
    await saveTwice(makeCluster('other'));
    const before = listChanged();
    const { protector, ended } = start(makeCluster('own'), 'snapshots', { retention: KEEP_ONE });
    assert.match(await Promise.race([ended, pause(5000).then(() => 'it runs')]), /other-cluster/);
    assert.deepEqual([protector.hasWorked, protector.progress.completeAtMs], [false, 0]);
    assert.deepEqual(listChanged(), before);
  });

  for (const mode of ['ships', 'snapshots'] as const)
    it(`writes nothing into a new bucket without a decision about encryption: ${mode}`, async () => {
      store = new MemoryStore('bucket');
      assert.match(await start(makeCluster('own'), mode, { isStandby: true }).ended, /unencrypted-bucket/);
      assert.deepEqual([...store.objects.keys()], []);
    });

  for (const mode of ['ships', 'snapshots'] as const)
    it(`ends at its start if age refuses the keys that the repository names: ${mode}`, async () => {
      const identities = [await generateX25519Identity(), await generateHybridIdentity()];
      const recipients = await Promise.all(identities.map(identityToRecipient));
      const options = { recipients: recipients.slice(0, 1), overrides: [] };
      const { record } = await saveToRepository(store, makeCluster('own'), options);
      const name = record.object.replace(/\.snap\.age$/, '.json');
      await writeJson(store, name, { ...JSON.parse(String(store.objects.get(name))), recipients });
      await new Lease(store, 1000).write(null);
      const { ended } = start(makeCluster('own'), mode, { isStandby: true });
      assert.match(await Promise.race([ended, pause(5000).then(() => 'it runs')]), /mix post-quantum keys/);
    });

  it('takes the shorter period only where it has no log', async () => {
    const { untilSaid } = start(makeCluster('own'), 'snapshots', {
      snapshotEveryMs: 24 * HOUR_MS,
      snapshotsOnlyEveryMs: HOUR_MS,
    });
    await untilSaid(/would lose the writes of up to 1 h 0 min/);
  });

  it('takes no snapshot at its start if its own cluster has a recent one', async () => {
    await saveTwice(makeCluster('own'));
    const { protector, said, untilSaid } = start(makeCluster('own'), 'snapshots', { retention: KEEP_ONE });
    await untilSaid(/pruned/);
    assert.doesNotMatch(said(), /scheduled/);
    assert.ok(protector.hasWorked);
  });

  for (const owner of ['own', 'other'])
    it(`is ready, and runs tasks, as a standby only for its own cluster: ${owner}`, async () => {
      await saveTwice(makeCluster(owner));
      await new Lease(store, 1000).write(null);
      const before = listChanged();
      const options = { isStandby: true, snapshotEveryMs: 1000, retention: KEEP_ONE };
      const { protector, untilSaid } = start(makeCluster('own'), 'ships', options);
      await untilSaid(owner === 'own' ? /pruned/ : /holds the backups of another cluster/);
      assert.equal(protector.hasWorked, owner === 'own');
      if (owner === 'own') return;
      await pause(2500);
      assert.deepEqual(listChanged(), before);
    });

  for (const [shown, facts, isOwn] of [
    ['another id at the same addresses', { clusterId: 'dc2' }, false],
    ['only the name of its datacenter', { memberId: null }, null],
    ['its own members', {}, true],
    ['nothing', { memberId: null, clusterId: null }, null],
  ] as const)
    it(`judges the backups of a cluster that shows ${shown}`, async () => {
      await saveTwice(makeCluster('own'));
      const cluster = { ...makeCluster('own', facts), ...('memberId' in facts && { readMembers: async () => [] }) };
      assert.equal(await isOwnBackup(cluster, await readCatalog(store)), isOwn);
    });

  it('goes on shipping when a task fails in an unexpected way, and records that', async () => {
    const cluster = makeCluster('own');
    const { stop, untilSaid } = start(cluster, 'ships', { snapshotEveryMs: 1000 });
    await untilSaid(/"first"/);
    cluster.failure = new Error('EMFILE: too many open files');
    await untilSaid(/the snapshot has failed: .*EMFILE/);
    assert.equal((await readTask(store, 'snapshot'))?.outcome, 'failed');
    assert.equal(await stop(), 'stopped');
  });

  it('takes its snapshots during a long rehearsal, and prunes nothing that this may be reading', async () => {
    const scratch = fs.mkdtempSync(path.join(os.tmpdir(), 'protector-'));
    cleanups.push(() => fs.rmSync(scratch, { recursive: true, force: true }));
    const [script, begun] = [path.join(scratch, 'slow.cjs'), path.join(scratch, 'begun')];
    fs.writeFileSync(script, `require('fs').writeFileSync(${JSON.stringify(begun)}, ''); setTimeout(() => {}, 60000);`);
    const binary = path.join(scratch, 'etcd');
    fs.writeFileSync(binary, '#!/bin/sh\necho etcd Version: 3.5.16\n', { mode: 0o755 });
    const program = [process.execPath, script] as const;
    const rehearsal = { everyMs: HOUR_MS, program, tool: '1', scratch, flags: { binary } };
    const cluster = { ...makeCluster('own'), kind: 'etcd' };
    const { said } = start(cluster, 'snapshots', { snapshotEveryMs: 1000, retention: KEEP_ONE, rehearsal });
    await until('a rehearsal', async () => fs.existsSync(begun), 15_000);
    const count = (word: string): number => said().split(word).length;
    const [snapshots, prunes] = [count('scheduled'), count('pruned')];
    await until('two more snapshots', async () => count('scheduled') >= snapshots + 2, 15_000);
    assert.equal(count('pruned'), prunes);
  });

  it('has failed if it is stopped before its first snapshot is stored', async () => {
    const cluster = { ...makeCluster('own'), withSnapshot: () => new Promise(() => undefined) };
    const { protector, stop, untilSaid } = start(cluster, 'snapshots');
    await untilSaid(/snapshots-only/);
    await stop();
    assert.match(String(protector.startFailure), /no snapshot was stored/);
  });

  it('says that the log cannot be pruned without further snapshots', async () => {
    await start(makeCluster('own'), 'ships', { retention: KEEP_ONE }).untilSaid(/--snapshot-every/);
  });

  for (const spoiled of [1, 2])
    it(`takes a snapshot once a prune has found ${spoiled} of 2 equal ones damaged`, async () => {
      await saveTwice(makeCluster('own'));
      for (const { record } of (await readCatalog(store)).backups.slice(0, spoiled))
        store.objects.set(record.object, Buffer.of(2));
      const first = start(makeCluster('own'), 'snapshots', { retention: KEEP_ONE });
      await first.untilSaid(spoiled === 1 ? /pruned/ : /the prune has failed/);
      await first.stop();
      assert.equal((await judge()).checks[0]!.ok, spoiled === 1);
      await start(makeCluster('own'), 'snapshots').untilSaid(/scheduled/);
      assert.equal((await judge()).checks[0]!.ok, true);
    });

  describe('the verdict on a shipper', () => {
    const takenMs = Date.now() - 600_000;

    async function storeShipped(lease: object): Promise<void> {
      const name = nameByTime(takenMs);
      const history = nameHistory(name, 1, '00000000');
      const cluster = { product: 'etcd', clusterId: null, members: [], addresses: [], index: 5, term: 1, revision: 1 };
      const stored = { format: 2, object: `snapshots/${name}.snap`, bytes: 0, sha256: '', recipients: [], timeline: 1 };
      await store.put(stored.object, []);
      await writeJson(store, `snapshots/${name}.json`, { ...stored, ...cluster, takenAt: new Date(takenMs), history });
      const shipped = { history, index: 5, completeAtMs: Date.now() - 1000 };
      const holder = { id: 'a', host: 'h', pid: 1, pidSpace: null, expiresAtMs: Date.now() + 20_000 };
      await writeJson(store, 'shipper.json', { ...holder, shipped, ...lease });
    }

    it('does not count the word of an older version, which no leader has confirmed', async () => {
      await storeShipped({});
      const { checks, completeAt } = await judge();
      assert.deepEqual([checks[0]!.ok, completeAt], [false, new Date(takenMs).toISOString()]);
      await storeShipped({ format: 2, isReleased: false });
      assert.equal((await judge()).checks[0]!.ok, true);
    });

    it('misses one that has ended, also if only snapshots were stored before it', async () => {
      const endedAt = new Date(takenMs - 1000).toISOString();
      const result = { outcome: 'done', detail: '', endedAt, succeededAt: endedAt } as const;
      await writeTask(store, 'snapshot', { ...result, everyMs: 24 * HOUR_MS, isOnlyBackup: true });
      await storeShipped({ format: 2, isReleased: true });
      assert.equal((await judge()).checks[0]!.ok, false);
    });
  });
});
