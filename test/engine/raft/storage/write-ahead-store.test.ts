import assert from 'node:assert/strict';
import { decodeFormat, encodeFormat } from '../../../../src/engine/raft/native/named-records.ts';
import { byteOffsetOf, SECTOR_BYTES, WAL_BYTES } from '../../../../src/engine/raft/native/wal.ts';
import type { KvOperation, KvRange, KvReader } from '../../../../src/engine/raft/ports/kv-store.ts';
import { putMeta, readMeta } from '../../../../src/engine/raft/storage/meta.ts';
import { WriteAheadStore } from '../../../../src/engine/raft/storage/write-ahead-store.ts';
import { MemoryDisk, systemError } from '../../../helpers/memory-disk.ts';
import { MemoryKvStore } from '../../../helpers/memory-kv-store.ts';
import { HostClock, VirtualTime } from '../../../helpers/virtual-time.ts';
import { beginWriteAhead, markOf, NO_TIMERS } from '../../../helpers/write-ahead.ts';

const put = (key: string, value: string | Uint8Array = key): KvOperation => ({
  kind: 'put',
  database: 'd',
  key: Buffer.from(key),
  value: Buffer.from(value),
});
const keysOf = (store: KvReader): string[] => [...store.range('d')].map(([key]) => Buffer.from(key).toString());

async function opened(keys: string[] = []) {
  const [inner, disk] = [new MemoryKvStore(), new MemoryDisk()];
  await inner.transact([putMeta('format', encodeFormat(keys))]);
  const store = await WriteAheadStore.open(inner, disk);
  return { inner, disk, store, afterKill: () => WriteAheadStore.open(inner.reopen(), disk.crash('none')) };
}

/** Three commits of two blocks each, that the store does not hold; `at` is where the file has them. */
async function killed() {
  const { inner, disk, store } = await opened();
  await beginWriteAhead(store);
  const files = [disk.content('wal')];
  for (const key of ['a', 'b', 'c']) {
    await store.transact([put(key, key.repeat(7800))]);
    files.push(disk.content('wal'));
  }
  const openWith = (file: Buffer | null): Promise<WriteAheadStore> => {
    const other = new MemoryDisk();
    if (file !== null) other.plant('wal', file);
    return WriteAheadStore.open(inner.reopen(), other);
  };
  const at = (commit: number): number => byteOffsetOf(markOf(inner)!.from) + commit * 8192;
  return { file: files[3]!, files, at, openWith };
}

describe('write-ahead file', () => {
  it('takes a commit in one write, and the store follows half a second later', async () => {
    const { inner, disk, store, afterKill } = await opened();
    const time = new VirtualTime();
    await beginWriteAhead(store, new HostClock(time));
    disk.journal.length = 0;
    await store.transact([put('a'), put('b')]);
    assert.deepEqual(disk.journal, ['write wal', 'sync wal']);
    assert.deepEqual([keysOf(inner), keysOf(store), keysOf(await afterKill())], [[], ['a', 'b'], ['a', 'b']]);
    await time.run(500);
    assert.deepEqual(keysOf(inner), ['a', 'b']);
  });

  it('reads show the store with what waits over it, in ranges both ways and in a view', async () => {
    const { store } = await opened();
    await store.transact([put('b', 'old'), put('d', 'old'), put('f', 'old')]);
    await beginWriteAhead(store);
    await store.transact([put('a'), put('d'), put('e'), put('g')]);
    const view = store.view();
    await store.transact([put('c')]);
    const rows = (range: KvRange, reader: KvReader = store): string =>
      [...reader.range('d', range)]
        .map(([key, value]) => `${Buffer.from(key).toString()}=${Buffer.from(value).toString()}`)
        .join(' ');
    assert.equal(rows({}, view), 'a=a b=old d=d e=e f=old g=g');
    assert.equal(rows({ from: Buffer.from('b'), until: Buffer.from('e') }), 'b=old c=c d=d');
    assert.equal(rows({ until: Buffer.from('g'), reverse: true, limit: 4 }), 'f=old e=e d=d c=c');
  });

  it('is not written before it is allowed', async () => {
    const { inner, disk, store } = await opened();
    store.writeAhead({
      clock: NO_TIMERS,
      rng: { nextU32: () => 1 },
      isAllowed: () => false,
      unavailable: () => assert.fail(),
      failed: assert.fail,
    });
    for (const key of ['a', 'b', 'c']) await store.transact([put(key)]);
    await store.close();
    assert.deepEqual([disk.journal, keysOf(inner)], [[], ['a', 'b', 'c']]);
  });

  for (const [keys, version] of [
    [[], 1],
    [['0a0b0c0d'], 2],
  ] as const)
    it(`closing leaves format version ${version} and no file`, async () => {
      const { inner, disk, store } = await opened([...keys]);
      const before = readMeta(inner, 'format', decodeFormat);
      await beginWriteAhead(store);
      await store.transact([put('a')]);
      assert.deepEqual(readMeta(inner, 'format', decodeFormat), { ...before, version: 3, wal: markOf(inner) });
      await store.close();
      assert.deepEqual([readMeta(inner, 'format', decodeFormat), disk.files(), keysOf(inner)], [before, [], ['a']]);
      assert.equal(before.version, version);
    });

  it('after a kill, reading changes nothing, and the first commit takes the file in', async () => {
    const { inner, disk, store } = await opened();
    await beginWriteAhead(store);
    await store.transact([put('a')]);
    const [again, left] = [inner.reopen(), disk.crash('none')];
    await (await WriteAheadStore.open(again, left)).close();
    assert.deepEqual([again.transactions, left.journal], [[], []]);
    const written = inner.reopen();
    await (await WriteAheadStore.open(written, left)).transact([put('b')]);
    assert.deepEqual([keysOf(written), markOf(written), left.files()], [['a', 'b'], undefined, []]);
  });

  it('a removal, and a commit too large for the file, go to the store behind what waits', async () => {
    const { inner, store, afterKill } = await opened();
    await beginWriteAhead(store);
    await store.transact([put('a'), put('b')]);
    await store.transact([{ kind: 'remove', database: 'd', key: Buffer.from('a') }]);
    await store.transact([put('c')]);
    await store.transact([put('large', new Uint8Array(2 << 20))]);
    for (const reader of [inner, store, await afterKill()]) assert.deepEqual(keysOf(reader), ['b', 'c', 'large']);
  });

  it('goes on without the file when there is no room for it', async () => {
    const { inner, disk, store } = await opened();
    disk.failOnce(systemError('ENOSPC', 'wal'), 1);
    await assert.rejects(beginWriteAhead(store), { code: 'ENOSPC' });
    await store.transact([put('a')]);
    await store.close();
    assert.deepEqual([keysOf(inner), markOf(inner), disk.files()], [['a'], undefined, []]);
  });

  it('a checkpoint that fails ends the store, and loses nothing', async () => {
    const { inner, store, afterKill } = await opened();
    const time = new VirtualTime();
    const told: Error[] = [];
    await beginWriteAhead(store, new HostClock(time), (error) => told.push(error));
    await store.transact([put('a')]);
    inner.failNext(systemError('ENOSPC', 'data.mdb'), false);
    await time.run(500);
    assert.equal(told.length, 1);
    await assert.rejects(store.transact([put('b')]), { code: 'STORAGE_FAILED', reason: 'full' });
    await store.close();
    assert.deepEqual(keysOf(await afterKill()), ['a']);
  });

  it('a last commit that lacks any one sector was never finished, and is left out', async () => {
    const { file, files, at, openWith } = await killed();
    for (let offset = at(2); offset < at(3); offset += SECTOR_BYTES) {
      const torn = Buffer.from(file);
      files[2]!.copy(torn, offset, offset, offset + SECTOR_BYTES);
      assert.deepEqual(keysOf(await openWith(torn)), ['a', 'b']);
    }
  });

  it('a flipped bit in any sector of a commit is damage, also in the last one', async () => {
    const { file, at, openWith } = await killed();
    for (let offset = at(0); offset < at(3); offset += SECTOR_BYTES + 11) {
      const flipped = Buffer.from(file);
      flipped[offset]! ^= 4;
      const where = `raft/wal, byte ${offset - (offset % SECTOR_BYTES)}`;
      await assert.rejects(openWith(flipped), { rule: 'wal-damaged', where });
    }
  });

  it('a flipped bit behind the last commit does no harm', async () => {
    const { file, at, openWith } = await killed();
    file[at(3) + 5]! ^= 1;
    file[WAL_BYTES - 1]! ^= 1;
    assert.deepEqual(keysOf(await openWith(file)), ['a', 'b', 'c']);
  });

  it('nor does one in a sector that only fills up a block', async () => {
    const { inner, disk, store } = await opened();
    await beginWriteAhead(store);
    await store.transact([put('a')]);
    disk.plant('wal', disk.content('wal').fill(0, SECTOR_BYTES, 8 * SECTOR_BYTES));
    assert.deepEqual(keysOf(await WriteAheadStore.open(inner.reopen(), disk)), ['a']);
  });

  it('refuses a file that was copied before the store', async () => {
    const { inner, disk, store } = await opened();
    await beginWriteAhead(store);
    const early = disk.crash('none');
    await store.transact([put('a')]);
    await store.transact([{ kind: 'drop', database: 'other' }]);
    await assert.rejects(WriteAheadStore.open(inner.reopen(), early), /of another moment than data.mdb/);
  });

  it('refuses a file that is missing, short, of another store, zeroed, or that lacks a commit in the middle', async () => {
    const { file, files, at, openWith } = await killed();
    const lacking = Buffer.from(file);
    files[0]!.copy(lacking, at(1), at(1), at(2));
    const zeroed = Buffer.from(file).fill(0, at(2), at(3));
    for (const bad of [null, Buffer.alloc(0), file.subarray(0, at(2)), (await killed()).file, zeroed, lacking])
      await assert.rejects(openWith(bad), { rule: 'wal-damaged' });
  });
});
