import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { crc32c } from '../../../../../../src/engine/system/crc32c.ts';
import { readEtcdDb, readSnapshotStatus } from '../../../../../../src/engine/products/etcd/disk/db/index.ts';
import { FileSource } from '../../../../../../src/engine/system/file-source.ts';
import { rowOf, writeBackend, type Change } from './backend.ts';
import { temporaryDirectory } from '../../../../../helpers/temporary-directory.ts';

let directory: string;
before(() => (directory = temporaryDirectory('raft-inspector-mvcc-')));
after(() => fs.rmSync(directory, { recursive: true }));

/** A small generator, so a failure names the seed that replays it. */
function random(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (Math.imul(state, 1103515245) + 12345) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}

function history(seed: number): { changes: Change[]; compact: number; at: number } {
  const draw = random(seed);
  const changes: Change[] = [];
  let main = 1;
  for (let i = 0; i < 60; i++) {
    const sub = draw(4) === 0 && main > 1 ? (changes.at(-1)?.sub ?? 0) + 1 : 0;
    if (sub === 0) main += 1;
    changes.push({ key: `key-${draw(12)}`, main, sub, isTombstone: draw(4) === 0 });
  }
  const compact = draw(3) === 0 ? -1 : draw(main);
  return { changes, compact, at: draw(2) === 0 ? main : compact + draw(main - compact) + 1 };
}

/** HashKV written the plain way, generation by generation (etcd mvcc/key_index.go, hash.go), holding everything in memory. */
function plainHash(changes: Change[], compact: number, at: number): number {
  const spell = ({ main, sub }: Change) => `${main}.${sub}`;
  const generations = new Map<string, Change[][]>();
  for (const change of changes) {
    const all = generations.get(change.key) ?? [];
    if (all.length === 0) generations.set(change.key, all).get(change.key)?.push([]);
    const last = all.at(-1) as Change[];
    if (change.isTombstone && last.length === 0 && all.length > 1) continue;
    last.push(change);
    if (change.isTombstone) all.push([]);
  }
  const keep = new Set<string>();
  for (const all of generations.values()) {
    const chosen = all.find((value) => (value.at(-1)?.main ?? -1) >= at) ?? (all.at(-1) as Change[]);
    const found = chosen.filter(({ main }) => main <= at).at(-1);
    if (found && (found !== chosen.at(-1) || chosen === all.at(-1))) keep.add(spell(found));
  }
  let hash = crc32c(Buffer.from('key'));
  for (const change of changes) {
    if (change.main > at) continue;
    if (change.main <= compact && keep.size > 0 && !keep.has(spell(change))) continue;
    if (change.main === compact && change.isTombstone) continue;
    const [key, value] = rowOf(change);
    hash = crc32c(value, crc32c(key, hash));
  }
  return hash;
}

describe('HashKV', () => {
  it('equals the plain computation over drawn histories, compactions and revisions', () => {
    const file = path.join(directory, 'db');
    for (let seed = 1; seed <= 400; seed++) {
      const { changes, compact, at } = history(seed);
      writeBackend(file, changes, compact);
      using source = FileSource.open(file);
      const db = readEtcdDb(source, { depth: 'full', hashAt: at });
      assert.deepEqual(db.findings, [], `seed ${seed}`);
      assert.equal(db.hash, plainHash(changes, compact, at), `seed ${seed}`);
      const live = new Map(changes.filter(({ main }) => main <= at).map(({ key, isTombstone }) => [key, !isTombstone]));
      assert.equal(db.liveKeys, [...live.values()].filter(Boolean).length, `seed ${seed}`);
    }
  });

  it('is the same from one pass over the pages as row by row', () => {
    const file = path.join(directory, 'db');
    for (let seed = 1; seed <= 400; seed++) {
      const { changes, compact } = history(seed);
      writeBackend(file, changes, compact);
      using source = FileSource.open(file);
      const { scan, bolt, ...db } = readEtcdDb(source, { depth: 'full' });
      assert.notEqual(scan, null, `seed ${seed}`);
      const rows = readEtcdDb(source, { depth: 'full', hashAt: db.revision ?? 0 });
      assert.deepEqual(
        [db.hash, db.liveKeys, db.revision, db.compactRevision],
        [rows.hash, rows.liveKeys, rows.revision, rows.compactRevision],
        `seed ${seed}`,
      );
      const { hash, totalRows } = readSnapshotStatus(bolt);
      assert.deepEqual([scan?.statusHash, scan?.totalRows], [hash, totalRows], `seed ${seed}`);
    }
  });

  it('equals the plain computation for built files in which only some stretches lose rows', () => {
    const file = path.join(directory, 'db');
    for (const [seed, compact] of [-1, 0, 9000, 15_000, 19_999, 20_001].entries()) {
      const draw = random(seed);
      const changes = Array.from({ length: 20_000 }, (_, i): Change => {
        const isAgain = draw(4000) === 0 || i + 2 === compact;
        return { key: `key-${isAgain ? draw(i) : i}`, main: i + 2, sub: 0, isTombstone: isAgain && draw(2) === 0 };
      });
      writeBackend(file, changes, compact, { pageSize: seed % 2 === 0 ? 4096 : 65_536 });
      using source = FileSource.open(file);
      const { scan, bolt } = readEtcdDb(source, { depth: 'full' });
      assert.equal(scan?.mvcc.hash, plainHash(changes, compact, 20_001), `compacted at ${compact}`);
      assert.equal(scan.statusHash, readSnapshotStatus(bolt).hash);
    }
  });

  it('reads a built file only once if its compaction has left nothing out', () => {
    const file = path.join(directory, 'db');
    const changes = Array.from({ length: 80_000 }, (_, i) => ({
      key: `key-${i}`,
      main: i + 2,
      sub: 0,
      isTombstone: false,
    }));
    writeBackend(file, changes, 70_000);
    using source = FileSource.open(file);
    const readInto = source.readInto.bind(source);
    let readBytes = 0;
    source.readInto = (into, offset) => {
      readBytes += into.length;
      return readInto(into, offset);
    };
    assert.equal(readEtcdDb(source, { depth: 'full' }).liveKeys, changes.length);
    assert.ok(readBytes < 1.5 * source.size, `${readBytes} of ${source.size} bytes`);
  });

  it('says when revisions are missing', () => {
    const file = path.join(directory, 'db');
    writeBackend(
      file,
      [2, 3, 7].map((main) => ({ key: 'a', main, sub: 0, isTombstone: false })),
    );
    const { findings } = readEtcdDb(FileSource.open(file), { depth: 'full' });
    assert.deepEqual(
      findings.map(({ rule, message }) => [rule, message]),
      [['db-revision-gap', 'revisions 4 to 6 are missing before revision 7']],
    );
  });

  it('takes less than 100 bytes a key', function () {
    const file = path.join(directory, 'many.db');
    const keys = 300_000;
    const changes = function* () {
      for (let i = 0; i < keys; i++)
        yield { key: `/registry/pods/default/pod-${i}`, main: i + 2, sub: 0, isTombstone: false };
    };
    writeBackend(file, changes());
    const before = process.memoryUsage().arrayBuffers;
    let peak = 0;
    const progress = () => (peak = Math.max(peak, process.memoryUsage().arrayBuffers));
    const { liveKeys } = readEtcdDb(FileSource.open(file), { depth: 'full', progress });
    assert.equal(liveKeys, keys);
    // Typed arrays and file buffers together; the file's pages are dropped by the collector in its own time.
    assert.ok(peak > 0 && peak - before < keys * 100 + 64 * 2 ** 20, `${peak - before} bytes`);
  });
});
