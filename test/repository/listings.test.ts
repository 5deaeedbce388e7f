import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import { z } from 'zod';
import { readCatalog } from '../../src/engine/workflows/repository/catalog.ts';
import { readDamage, recordDamage } from '../../src/engine/workflows/repository/damage.ts';
import { setFormatMark } from '../../src/engine/workflows/repository/format-mark.ts';
import { Lease, readLease } from '../../src/engine/workflows/repository/lease.ts';
import { prune } from '../../src/engine/workflows/repository/prune.ts';
import { nameByTime, writeJson } from '../../src/engine/workflows/repository/record.ts';
import { readReplaceable, Versions, writeReplaceable } from '../../src/engine/workflows/repository/replaceable.ts';
import { MemoryStore } from './model/memory-store.ts';

const COUNT = { name: 'tasks/count.json', schema: z.object({ n: z.number() }) };

describe('an object that changes, in a stand-in for a bucket', () => {
  const open = (store: MemoryStore) => new Versions(store, 'lease', COUNT.schema);

  async function addVersions(store: MemoryStore, count: number, removes: boolean): Promise<void> {
    const writer = open(store);
    for (let n = 1; n <= count; n++) {
      await writer.read();
      await writer.add({ n });
      if (removes) await writer.removeDue();
    }
  }

  it('is read without passing any of its deleted versions', async () => {
    const store = new MemoryStore('bucket');
    await addVersions(store, 2500, true);
    assert.ok(store.markers.size > 2000 && store.objects.size < 300);
    assert.deepEqual([await open(store).read(), store.passedMarkers], [{ value: { n: 2500 } }, 0]);
  });

  it('loses its old versions to other credentials, if its writer may not delete', async () => {
    const store = new MemoryStore('protected bucket');
    await addVersions(store, 2500, false);
    await store.asOwner(() => open(store).removeOld());
    assert.deepEqual([await open(store).read(), store.objects.size], [{ value: { n: 2500 } }, 17]);
  });

  it('shows a reader every change, however many it has missed', async () => {
    const store = new MemoryStore('bucket');
    const reader = open(store);
    for (const n of [1, 1, 2, 3, 40]) {
      await addVersions(store, n, false);
      assert.deepEqual(await reader.read(), { value: { n } });
    }
  });

  for (const [kind, objects] of [
    ['bucket', 1],
    ['protected bucket', 3],
  ] as const)
    it(`takes ${objects} names for three contents in a ${kind}`, async () => {
      const store = new MemoryStore(kind);
      for (const n of [1, 2, 3]) await writeReplaceable(store, COUNT, { n });
      assert.deepEqual([await readReplaceable(store, COUNT), store.objects.size], [{ n: 3 }, objects]);
    });
});

describe('the lease of an earlier format', () => {
  for (const kind of ['directory', 'bucket'] as const)
    it(`keeps a shipper away from a ${kind}, passes its progress on, and is never written`, async () => {
      const store = new MemoryStore(kind);
      const shipped = { history: 'h', index: 7, completeAtMs: 1 };
      const holder = { id: 'old', host: 'h', pid: 1, pidSpace: null, shipped };
      const renew = (forMs: number) => writeJson(store, 'shipper.json', { ...holder, expiresAtMs: Date.now() + forMs });
      await renew(20_000);
      await assert.rejects(new Lease(store, 1000).write(null), { rule: 'shipper-running' });
      await renew(-1);
      const earlier = store.objects.get('shipper.json');
      await new Lease(store, 1000).write(null, { isReleased: true });
      const { format, shipped: passed } = (await readLease(store))!;
      assert.deepEqual([format, passed, store.objects.get('shipper.json') === earlier], [3, shipped, true]);

      await renew(20_000);
      assert.equal((await readLease(store))!.id, 'old');
      await setFormatMark(store);
      assert.equal((await readLease(store))!.format, 3);
    });
});

describe('a prune in a stand-in for a protected bucket', () => {
  it('hides no backup if it may not delete, and works with credentials that may', async () => {
    const store = new MemoryStore('protected bucket');
    for (const index of [1, 2]) {
      const stem = `snapshots/${nameByTime(index * 1000)}`;
      const cluster = { product: 'etcd', clusterId: null, members: [], addresses: [], index, term: 1, revision: 1 };
      const stored = { format: 2, object: `${stem}.snap`, bytes: 0, sha256: crypto.hash('sha256', ''), recipients: [] };
      await store.put(stored.object, []);
      await writeJson(store, `${stem}.json`, {
        ...stored,
        ...cluster,
        takenAt: new Date(index * 1000),
        history: null,
        timeline: 1,
      });
    }
    const keepOne = () => prune(store, { keep: 1, keepWithinMs: undefined, act: true });
    await assert.rejects(keepOne(), /is retained/);
    assert.equal((await readCatalog(store)).backups.length, 2);
    await store.asOwner(keepOne);
    const { backups, findings, contents } = await readCatalog(store);
    assert.deepEqual([backups.length, findings, contents.expired.snapshots], [1, [], []]);
  });
});

describe('the record of damage', () => {
  it('keeps the last word on each object, and stores nothing twice', async () => {
    const store = new MemoryStore('protected bucket');
    const damaged = ['a', 'b'].map((object) => ({ object, problem: 'is cut' }));
    for (const found of [{ damaged }, { damaged }, { damaged: [], intact: ['a', 'c'] }])
      await recordDamage(store, found);
    assert.deepEqual([[...(await readDamage(store))], store.objects.size], [[['b', 'is cut']], 2]);
    await recordDamage(store, { damaged });
    assert.equal((await readDamage(store)).size, 2);
    assert.deepEqual((await readCatalog(store)).findings, [], 'damage of an object that is gone does not count');
  });
});
