import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import zlib from 'node:zlib';
import { RefusedError } from '../../src/engine/errors.ts';
import { readCatalog } from '../../src/engine/workflows/repository/catalog.ts';
import { UNCHANGED } from '../../src/engine/workflows/repository/encryption.ts';
import { joinSegments } from '../../src/engine/workflows/repository/join.ts';
import { prune } from '../../src/engine/workflows/repository/prune.ts';
import { readLog } from '../../src/engine/workflows/repository/read-log.ts';
import {
  nameByTime,
  nameHistory,
  tagCluster,
  timeInName,
  writeJson,
} from '../../src/engine/workflows/repository/record.ts';
import {
  decodeEntries,
  encodeEntry,
  nameSegment,
  toRecentName,
  toTip,
} from '../../src/engine/workflows/repository/segment.ts';
import { MemoryStore } from './model/memory-store.ts';

const START_MS = Date.parse('2026-03-14T00:00:00Z');
const HISTORY = nameHistory(nameByTime(START_MS), 1, tagCluster({ clusterId: null, recipients: [] }));

async function storeSnapshot(store: MemoryStore, name: string, index: number, history: string | null): Promise<void> {
  const cluster = { product: 'etcd', clusterId: null, members: [], addresses: [], index, term: 1, revision: 1 };
  const object = `snapshots/${name}.snap`;
  const stored = { format: 2, object, bytes: 0, sha256: '', recipients: [], timeline: 1 };
  await store.put(object, []);
  await writeJson(store, `snapshots/${name}.json`, {
    ...stored,
    ...cluster,
    takenAt: new Date(timeInName(name)),
    history,
  });
}

/** One segment a second, each with one entry, after a snapshot at entry 0. */
async function buildRepository(seconds: number, kind: MemoryStore['kind'] = 'directory'): Promise<MemoryStore> {
  const store = new MemoryStore(kind);
  await storeSnapshot(store, HISTORY.split('-t1-')[0]!, 0, HISTORY);
  for (let index = 1; index <= seconds; index++) {
    const entry = { index, term: 1, kind: 'command', data: Buffer.from(`write ${index}`) };
    const content = zlib.gzipSync(encodeEntry(entry));
    const name = nameSegment(
      { history: HISTORY, first: index, tip: toTip(entry), atMs: START_MS + index * 1000 },
      content,
    );
    await store.put(`${store.isBucket && index > 1 ? toRecentName(name) : name}.gz`, [content]);
  }
  return store;
}

/** Requires that the log has no gap and keeps its times, and returns its last entry. */
async function readToEnd(store: MemoryStore, afterFirst?: () => Promise<unknown>): Promise<number> {
  const [backup] = (await readCatalog(store)).backups;
  let last = 0;
  for await (const { segment, content } of readLog(store, backup!, UNCHANGED, {})) {
    const [entry] = decodeEntries(content);
    assert.deepEqual([entry?.index, segment.atMs], [++last, START_MS + last * 1000]);
    if (last === 1) await afterFirst?.();
  }
  return last;
}

describe('joined segments, in a repository that the test builds', function () {
  this.timeout(240_000);
  const listNames = (store: MemoryStore, suffix: string) =>
    [...store.objects.keys()].filter((name) => name.endsWith(suffix));

  for (const seconds of [3600, 86_400])
    it(`let ${seconds} s of log be restored with one request for each 256 segments`, async () => {
      const store = await buildRepository(seconds);
      await joinSegments(store, HISTORY);
      await joinSegments(store, HISTORY);
      store.requests = 0;
      assert.equal(await readToEnd(store), seconds);
      console.log(`      ${store.requests} requests`);
      assert.ok(store.requests <= Math.floor(seconds / 256) + (seconds % 256) + 15);
    });

  it('can be unpacked with tar', async () => {
    const store = await buildRepository(10);
    await joinSegments(store, HISTORY, { groupSize: 10 });
    const input = store.objects.get(listNames(store, '.tgz')[0]!)!;
    const content = zlib.gunzipSync(execFileSync('tar', ['xzO'], { input }));
    assert.equal([...decodeEntries(content)].length, 10);
  });

  it('are found by a restore whose segments are removed while it reads them', async () => {
    const store = await buildRepository(100);
    const joinTwice = () =>
      joinSegments(store, HISTORY, { groupSize: 30 }).then(() => joinSegments(store, HISTORY, { groupSize: 30 }));
    assert.equal(await readToEnd(store, joinTwice), 100);
    assert.equal(listNames(store, '.gz').length, 10);
  });

  it('are still made if no segment may be removed', async () => {
    const store = await buildRepository(35);
    store.remove = () => Promise.reject(new RefusedError('not-authorized', 'denied', ''));
    await joinSegments(store, HISTORY, { groupSize: 10, isWanted: () => listNames(store, '.tgz').length < 2 });
    assert.equal(listNames(store, '.tgz').length, 2);
    assert.match((await joinSegments(store, HISTORY, { groupSize: 10 })).removalFailure!.message, /denied/);
    assert.deepEqual([listNames(store, '.tgz').length, await readToEnd(store)], [3, 35]);
  });

  it('lose nothing wherever the joining is interrupted', async () => {
    for (let changes = 0; changes < 25; changes++) {
      const store = await buildRepository(25);
      store.changesLeft = changes;
      for (const _ of [1, 2]) await joinSegments(store, HISTORY, { groupSize: 10 }).catch(() => null);
      assert.equal(await readToEnd(store), 25);
      store.changesLeft = Infinity;
      for (const _ of [1, 2]) await joinSegments(store, HISTORY, { groupSize: 10 });
      assert.deepEqual(
        [await readToEnd(store), listNames(store, '.tgz').length, listNames(store, '.gz').length],
        [25, 2, 5],
      );
    }
  });

  it('leave the log of a kept snapshot findable, if its group stayed among the recent segments', async () => {
    const store = await buildRepository(35, 'bucket');
    store.objects.set(listNames(store, '.gz')[11]!, Buffer.from('damaged'));
    for (const _ of [1, 2]) await joinSegments(store, HISTORY, { groupSize: 10 });
    await storeSnapshot(store, nameByTime(START_MS + 15_500), 15, null);
    await prune(store, { keep: 1, keepWithinMs: undefined, act: true });
    const { backups, findings } = await readCatalog(store);
    assert.deepEqual([backups.map(({ record, lastIndex }) => [record.index, lastIndex]), findings], [[[15, 35]], []]);
  });

  it('do not replace their segments if they are damaged, and do not hide a damaged or missing one', async () => {
    const store = await buildRepository(10);
    await joinSegments(store, HISTORY, { groupSize: 10 });
    store.objects.set(listNames(store, '.tgz')[0]!, Buffer.from('damaged'));
    await joinSegments(store, HISTORY, { groupSize: 10 });
    assert.equal(await readToEnd(store), 10);

    for (const damage of ['set', 'delete'] as const) {
      const other = await buildRepository(12);
      other.objects[damage](listNames(other, '.gz')[4]!, Buffer.from('damaged'));
      const { count, damaged } = await joinSegments(other, HISTORY, { groupSize: 10 });
      assert.deepEqual([count, damaged.length], [0, damage === 'set' ? 1 : 0]);
    }
  });
});
