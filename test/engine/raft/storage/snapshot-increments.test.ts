import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import fc from 'fast-check';
import { FileSource } from '../../../../src/engine/system/file-source.ts';
import { checkSnapshotFile } from '../../../../src/engine/products/embedded/disk/snapshot-check.ts';
import { NodeDisk } from '../../../../src/engine/raft/adapters/node-disk.ts';
import { encodeRecord } from '../../../../src/engine/raft/native/kv-record.ts';
import { frameOf, streamHead } from '../../../../src/engine/raft/native/kv-stream.ts';
import { decodePatch, encodePatch } from '../../../../src/engine/raft/native/snapshot-layout.ts';
import { StorageDamagedError } from '../../../../src/engine/raft/ports/damage.ts';
import type { SnapshotHead, SnapshotManifest } from '../../../../src/engine/raft/ports/snapshot-files.ts';
import { SnapshotFileStore } from '../../../../src/engine/raft/storage/snapshot-files.ts';
import { restoreNativeSnapshot } from '../../../../src/engine/products/embedded/recover/restore.ts';
import { CONFIGURATION } from './storage-fixtures.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

const LINEAGE = { clusterId: 'c-1', generation: 1 };

function headAt(index: number): SnapshotHead {
  const hashes = { chainHash: 'ab'.repeat(16), stateHash: 'cd'.repeat(32) };
  const configuration = { index: 1, configuration: CONFIGURATION };
  return { ...LINEAGE, ...hashes, configuration, machine: 'kv', index, term: 2, featureLevel: 3, takenAtMs: 5 };
}

async function gather(stream: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  for await (const part of stream) parts.push(part);
  return Buffer.concat(parts);
}

describe('snapshot increments', () => {
  let root: string;
  let store: SnapshotFileStore;
  let index: number;
  const rows = new Map<number, Uint8Array>();

  const put = (key: number, bytes: number): unknown =>
    rows.set(
      key,
      frameOf(
        encodeRecord({
          key: Buffer.from(`${1000 + key}`),
          value: Buffer.alloc(bytes, `${key}.${index}`),
          revision: index,
        }),
      ),
    );
  async function* content(): AsyncGenerator<Uint8Array> {
    yield streamHead(false);
    for (const [, frame] of [...rows].sort(([a], [b]) => a - b)) yield frame;
  }
  const full = () => store.write(headAt(++index), content());
  const increment = ({ id }: SnapshotManifest) =>
    store.writeIncrement(headAt(++index), content(), { id, maxIncrements: 8 });
  const fileOf = ({ id }: SnapshotManifest): string => path.join(root, 'snapshots', `${id}.snap`);
  const files = (): string[] => fs.readdirSync(path.join(root, 'snapshots'));
  const offline = (manifest: SnapshotManifest): string[] => {
    using source = FileSource.open(fileOf(manifest));
    return checkSnapshotFile(source).problems.map(({ problem }) => problem);
  };
  const read = async ({ id }: SnapshotManifest, from = store): Promise<Buffer> => {
    const reader = await from.open(id);
    return await gather(reader.chunks()).finally(() => reader.close());
  };
  const flip = (manifest: SnapshotManifest, at: number): void => {
    const bytes = fs.readFileSync(fileOf(manifest));
    fs.writeFileSync(fileOf(manifest), bytes.with(at, (bytes.at(at) ?? 0) ^ 1));
  };
  const pair = async () => {
    const base = await full();
    put(7, 10);
    return [base, (await increment(base)) ?? assert.fail()] as const;
  };

  beforeEach(() => {
    root = temporaryDirectory('raft-inspector-increments-');
    store = new SnapshotFileStore(new NodeDisk(root));
    index = 10;
    rows.clear();
    for (let key = 0; key < 250; key++) put(key, 10_000);
  });
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  it('hold only what changed, and end after eight', async () => {
    let last = await full();
    for (let count = 0; count < 8; count++) {
      put(30 * count, 100);
      rows.delete(30 * count + 5);
      last = (await increment(last)) ?? assert.fail(`increment ${count + 1}`);
      assert.ok(fs.statSync(fileOf(last)).size < 2000);
    }
    assert.ok((await read(last)).equals(await gather(content())));
    assert.deepEqual(offline(last), []);
    assert.equal(await increment(last), null);
  });

  it('end early where nearly everything changes', async () => {
    const base = await full();
    for (const key of rows.keys()) put(key, 9000);
    assert.equal(await increment((await increment(base)) ?? assert.fail()), null);
  });

  it('give the whole content back after any changes, to the engine and to the offline reader', async () => {
    const change = fc.tuple(fc.nat(11), fc.constantFrom(null, 0, 50, 300_000, 1024 * 1024));
    rows.clear();
    let last = await full();
    const property = fc.asyncProperty(fc.array(change, { maxLength: 4 }), async (changes) => {
      for (const [key, bytes] of changes) void (bytes === null ? rows.delete(key) : put(key, bytes));
      last = (await increment(last)) ?? (await full());
      await store.keepOnly([last.id]);
      assert.ok((await read(last)).equals(await gather(content())));
      assert.deepEqual(offline(last), []);
    });
    await fc.assert(property, { numRuns: 60, endOnFailure: true });
  });

  it('are saved as the very file that a full snapshot would be', async () => {
    const [, last] = await pair();
    const saved = await gather(store.raw(last.id, LINEAGE));
    assert.ok(saved.equals(fs.readFileSync(fileOf(await store.write(headAt(index), content())))));
  });

  it('are restored together with their bases', async () => {
    const [, last] = await pair();
    const { dataDir } = await restoreNativeSnapshot(fileOf(last), path.join(root, 'new'));
    assert.ok((await read(last, new SnapshotFileStore(new NodeDisk(dataDir)))).equals(await gather(content())));
  });

  it('are never written on a damaged base, even where nothing of the damaged part is needed', async () => {
    const base = await full();
    flip(base, 2_400_000);
    for (let key = 10; key < 250; key++) rows.delete(key);
    await assert.rejects(increment(base), StorageDamagedError);
    assert.deepEqual(files(), [`${base.id}.snap`]);
  });

  it('name the base that is damaged or missing', async () => {
    const [base, last] = await pair();
    flip(base, 5000);
    await assert.rejects(read(last), new RegExp(`its base ${base.id}, byte 16`));
    assert.match(offline(last).join(), new RegExp(`its base ${base.id}, byte 16`));
    fs.rmSync(fileOf(base));
    await assert.rejects(read(last), { rule: 'snapshot-missing' });
    assert.match(offline(last).join(), new RegExp(`needs ${base.id}.snap beside it`));
  });

  it('keep their bases through a clean-up, also when damage hides which those are', async () => {
    const [, last] = await pair();
    const chain = files();
    await full();
    await store.keepOnly([last.id]);
    assert.deepEqual(files(), chain);
    flip(last, -100);
    await store.keepOnly([last.id]);
    assert.deepEqual(files(), chain);
  });

  it('refuse patches that do not fit their chunk or base', () => {
    for (const [number, pieces, says] of [
      [1, [new Uint8Array(10)], /patch 1 is stored where patch 0 belongs/],
      [0, [new Uint8Array(11)], /gives 11 bytes/],
      [0, [{ baseOffset: 95, length: 10 }], /needs 105 bytes/],
      [
        0,
        [
          { baseOffset: 50, length: 5 },
          { baseOffset: 0, length: 5 },
        ],
        /out of order/,
      ],
    ] as const) {
      const patch = decodePatch(encodePatch(number, pieces), { number: 0, chunkBytes: 10, baseBytes: 100 });
      assert.match(patch.ok ? '' : patch.problem, says);
    }
  });
});
