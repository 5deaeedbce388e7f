import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { mock } from 'node:test';
import zlib from 'node:zlib';
import { RefusedError } from '../../src/engine/errors.ts';
import { readCatalog } from '../../src/engine/workflows/repository/catalog.ts';
import { DirectoryStore } from '../../src/engine/workflows/repository/directory-store.ts';
import { UNCHANGED } from '../../src/engine/workflows/repository/encryption.ts';
import { joinSegments } from '../../src/engine/workflows/repository/join.ts';
import type { ObjectStore } from '../../src/engine/workflows/repository/object-store.ts';
import { PinnedStore } from '../../src/engine/workflows/repository/pinned-store.ts';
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
import { skipSaying } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { MemoryStore } from './model/memory-store.ts';

const START_MS = Date.parse('2026-03-14T00:00:00Z');
const HISTORY = nameHistory(nameByTime(START_MS), 1, tagCluster({ clusterId: null, recipients: [] }));

async function storeSnapshot(store: ObjectStore, name: string, index: number, history: string | null): Promise<void> {
  const cluster = { product: 'etcd', clusterId: null, members: [], addresses: [], index, term: 1, revision: 1 };
  const object = `snapshots/${name}.snap`;
  const stored = { format: 2, object, bytes: 0, sha256: crypto.hash('sha256', ''), recipients: [], timeline: 1 };
  await store.put(object, []);
  await writeJson(store, `snapshots/${name}.json`, {
    ...stored,
    ...cluster,
    takenAt: new Date(timeInName(name)),
    history,
  });
}

/** One segment a second, each with one entry, after a snapshot at entry 0. */
async function buildRepository(seconds: number, store = new MemoryStore()) {
  await storeSnapshot(store, HISTORY.split('-t1-')[0]!, 0, HISTORY);
  for (let index = 1; index <= seconds; index++) {
    const entry = { index, term: 1, kind: 'command', data: Buffer.from(`write ${index}`) };
    const content = zlib.gzipSync(encodeEntry(entry));
    const name = nameSegment(
      { history: HISTORY, first: index, tip: toTip(entry), atMs: START_MS + index * 1000 },
      content,
    );
    await store.put(`${index > 1 ? toRecentName(name) : name}.gz`, [content]);
  }
  return store;
}

/** Requires that the log has no gap and keeps its times, and returns its last entry. */
async function readToEnd(store: ObjectStore, afterFirst?: () => Promise<unknown>): Promise<number> {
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
      assert.ok(store.requests <= Math.floor(seconds / 256) + (seconds % 256) + 16);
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

  for (const kind of ['directory', 'bucket'] as const)
    it(`leave the log of a kept snapshot findable in a ${kind}, if its group stayed among the recent segments`, async () => {
      const store = await buildRepository(35, new MemoryStore(kind));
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

describe('joined segments, in a directory', function () {
  this.timeout(60_000);
  let store: DirectoryStore;
  const join = (objects: ObjectStore = store) => joinSegments(objects, HISTORY, { groupSize: 8 });
  beforeEach(async () => {
    store = await buildRepository(35, new DirectoryStore(fs.realpathSync(temporaryDirectory('raft-inspector-join-'))));
  });
  afterEach(() => {
    mock.restoreAll();
    fs.rmSync(store.location, { recursive: true });
  });

  it('are synced before their parts go, because the process that wrote them may have been killed', async () => {
    await join();
    const [opened, synced] = [mock.method(fs, 'openSync'), new Set<unknown>()];
    mock.method(fs, 'fsyncSync', (fd: number) =>
      synced.add(opened.mock.calls.findLast(({ result }) => result === fd)!.arguments[0]),
    );
    const folders = ['', 'log', `log/${HISTORY}`, `log/${HISTORY}/00000000000`];
    let unsynced: string[] | undefined;
    mock.method(fs.promises, 'unlink', async () => {
      unsynced ??= folders.filter((folder) => !synced.has(path.resolve(store.location, folder)));
    });
    await store.put('identity/a', []).then(() => synced.clear());
    await join(new PinnedStore(store));
    assert.deepEqual(unsynced, []);
  });

  it("stay with the shipper's user if root prunes, as the tool advises to any other user", async function () {
    if (process.getuid?.() !== 0) return skipSaying(this, 'only root can give files away');
    await storeSnapshot(store, nameByTime(START_MS + 20_500), 20, null);
    execFileSync('chown', ['-R', '54321:54321', store.location]);
    await prune(store, { keep: 1, keepWithinMs: undefined, act: true });
    await store.put('history/damage/new.json', []);
    assert.equal(execFileSync('find', [store.location, '!', '-uid', '54321'], { encoding: 'utf8' }), '');
  });

  it('lose nothing if they are made and their parts go at any step of a restore or a prune', async () => {
    const keepOne = (objects: ObjectStore) => prune(objects, { keep: 1, keepWithinMs: undefined, act: true });
    const original = await buildRepository(35);
    for (const work of [async (objects: ObjectStore) => assert.equal(await readToEnd(objects), 35), keepOne])
      for (let step = 0, left = -1; left < 0; step++) {
        const shared = new MemoryStore();
        for (const [name, content] of original.objects) shared.objects.set(name, content);
        left = step;
        const pass = async () => left-- === 0 && join(shared).then(() => join(shared));
        await work({
          location: shared.location,
          get: (name) => pass().then(() => shared.get(name)),
          put: (name, content) => pass().then(() => shared.put(name, content)),
          remove: (names) => pass().then(() => shared.remove(names)),
          async *list(folder, after) {
            await pass();
            for await (const object of shared.list(folder, after)) yield await pass().then(() => object);
          },
        });
        assert.deepEqual([await readToEnd(shared), (await readCatalog(shared)).findings], [35, []], `step ${step}`);
      }
  });

  it('are not needed to find a log, whose only lasting segment a prune of 0.5.0 removes', async () => {
    await storeSnapshot(store, nameByTime(START_MS + 15_500), 15, null);
    const first = `snapshots/${HISTORY.split('-t1-')[0]}`;
    for (const name of ['log', `${first}.json`, `${first}.snap`])
      fs.rmSync(path.join(store.location, name), { recursive: true });
    assert.equal((await readCatalog(store)).backups[0]!.lastIndex, 35);
  });
});
