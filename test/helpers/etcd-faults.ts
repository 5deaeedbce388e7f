import fs from 'node:fs';
import path from 'node:path';
import { BoltFile } from '../../src/engine/formats/bbolt/file.ts';
import { BRANCH_FLAG, FREELIST_FLAG } from '../../src/engine/formats/bbolt/page.ts';
import { etcdReader } from '../../src/engine/products/etcd/disk/reader.ts';
import { FileSource } from '../../src/engine/system/file-source.ts';
import { resealMeta } from './bbolt-writer.ts';

/** A db in memory, to be damaged at a chosen place. */
class Pages {
  readonly pageSize: number;
  readonly highWater: number;
  readonly root: number;
  /** With room for one page more. */
  readonly bytes: Buffer;

  constructor(private readonly file: string) {
    using source = FileSource.open(file, 'db');
    const bolt = BoltFile.open(source);
    [this.pageSize, this.highWater, this.root] = [bolt.pageSize, bolt.highWater, bolt.current.rootPage];
    const bytes = fs.readFileSync(file);
    this.bytes = Buffer.alloc(Math.max(bytes.length, this.at(this.highWater + 1)));
    bytes.copy(this.bytes);
  }

  at(page: number): number {
    return page * this.pageSize;
  }

  /** Root page of the bucket `key`, which is a branch in every db of some size. */
  get keys(): number {
    const root = this.at(this.root);
    for (let i = 0; i < this.bytes.readUInt16LE(root + 10); i++) {
      const at = root + 16 + i * 16;
      const start = at + this.bytes.readUInt32LE(at + 4);
      const end = start + this.bytes.readUInt32LE(at + 8);
      if (this.bytes.toString('latin1', start, end) === 'key') return Number(this.bytes.readBigUInt64LE(end));
    }
    throw new Error('the db has no bucket key');
  }

  /** Where the branch page `page` names its child `child`. */
  childAt(page: number, child: number): number {
    return this.at(page) + 16 + child * 16 + 8;
  }

  /** A leaf below the bucket `key`. */
  get leaf(): number {
    let page = this.keys;
    while (this.bytes.readUInt16LE(this.at(page) + 8) === BRANCH_FLAG)
      page = Number(this.bytes.readBigUInt64LE(this.childAt(page, 1)));
    return page;
  }

  /** Writes the list of free pages into the file, as bbolt does by default and etcd does not. */
  addFreelist(ids: readonly number[]): number {
    const page = this.highWater;
    const { bytes } = this;
    const at = this.at(page);
    bytes.fill(0, at, at + this.pageSize);
    bytes.writeBigUInt64LE(BigInt(page), at);
    bytes.writeUInt16LE(FREELIST_FLAG, at + 8);
    bytes.writeUInt16LE(ids.length, at + 10);
    ids.forEach((id, i) => bytes.writeBigUInt64LE(BigInt(id), at + 16 + i * 8));
    for (const meta of [0, 1]) {
      const head = bytes.subarray(this.at(meta), this.at(meta + 1));
      head.writeBigUInt64LE(BigInt(page), 16 + 32);
      head.writeBigUInt64LE(BigInt(page + 1), 16 + 40);
      resealMeta(head);
    }
    return at;
  }

  save(): void {
    fs.writeFileSync(this.file, this.bytes);
  }
}

function inDb(change: (pages: Pages) => void): (directory: string) => void {
  return (directory) => {
    const pages = new Pages(path.join(directory, 'member/snap/db'));
    change(pages);
    pages.save();
  };
}

/** Changes one record of the newest segment; whole ones follow it. */
function inLog(change: (frame: Buffer) => void): (directory: string) => void {
  return (directory) => {
    const { report, records } = etcdReader.read(directory, { depth: 'log' });
    const at = Math.min(3000, report.log.lastIndex - 100);
    const [entry] = records({ from: at, to: at });
    if (entry?.type !== 'entry') throw new Error(`the log has no entry ${at}`);
    const file = path.join(directory, entry.file);
    const bytes = fs.readFileSync(file);
    change(bytes.subarray(entry.byteOffset));
    fs.writeFileSync(file, bytes);
  };
}

function snapsOf(directory: string): string[] {
  const snap = path.join(directory, 'member/snap');
  const names = fs.readdirSync(snap).filter((name) => name.endsWith('.snap'));
  return names.sort().map((name) => path.join(snap, name));
}

function flipByte(file: string, at: number): void {
  const bytes = fs.readFileSync(file);
  bytes[at] = (bytes[at] as number) ^ 0xff;
  fs.writeFileSync(file, bytes);
}

/** What can be wrong with a member's db and snapshots, by name; each takes the directory of a sound member with several snapshots. */
export const FAULTS: Readonly<Record<string, (directory: string) => void>> = {
  'a pointer far outside the db': inDb((db) => db.bytes.writeBigUInt64LE(0x7fffffffffn, db.childAt(db.keys, 1))),
  'a pointer just past the db': inDb((db) =>
    db.bytes.writeBigUInt64LE(BigInt(db.highWater + 3), db.childAt(db.keys, 1)),
  ),
  'a page used twice': inDb((db) =>
    db.bytes.writeBigUInt64LE(db.bytes.readBigUInt64LE(db.childAt(db.keys, 0)), db.childAt(db.keys, 1)),
  ),
  'a leaf of zeros': inDb((db) => db.bytes.fill(0, db.at(db.leaf), db.at(db.leaf + 1))),
  'a leaf of another kind': inDb((db) => db.bytes.writeUInt16LE(0x40, db.at(db.leaf) + 8)),
  'an element outside its leaf': inDb((db) => db.bytes.writeUInt32LE(0x7fffffff, db.at(db.leaf) + 16 + 4)),
  'a byte of a value': inDb((db) => {
    const last = db.at(db.leaf + 1) - 100;
    db.bytes[last] = (db.bytes[last] as number) ^ 0x01;
  }),
  'a free list': inDb((db) => void db.addFreelist([])),
  'a free list of another kind': inDb((db) => void db.bytes.writeUInt16LE(2, db.addFreelist([]) + 8)),
  'a free list of zeros': inDb((db) => {
    const at = db.addFreelist([]);
    db.bytes.fill(0, at, at + db.pageSize);
  }),
  'a free list longer than its page': inDb((db) => void db.bytes.writeUInt16LE(60_000, db.addFreelist([]) + 10)),
  'both meta pages': inDb((db) => [0, 1].forEach((meta) => db.bytes.fill(0xff, db.at(meta) + 60, db.at(meta) + 70))),
  'a db of no bytes': (directory) => fs.truncateSync(path.join(directory, 'member/snap/db')),
  'no db': (directory) => fs.rmSync(path.join(directory, 'member/snap/db')),
  'no db and no snapshots': (directory) =>
    [...snapsOf(directory), path.join(directory, 'member/snap/db')].forEach((file) => fs.rmSync(file)),
  'a byte of an entry': inLog((frame) => frame.writeUInt8(frame.readUInt8(60) ^ 0xff, 60)),
  'a length in the log beyond 10 MiB': inLog((frame) => frame.writeUInt8(0x7f, 3)),
  'a length in the log that is a little too large': inLog((frame) => frame.writeUInt8(frame.readUInt8(0) + 8, 0)),
  'the newest snapshot': (directory) => flipByte(snapsOf(directory).at(-1) as string, 200),
  'all snapshots but the oldest': (directory) =>
    snapsOf(directory)
      .slice(1)
      .forEach((file) => flipByte(file, 200)),
  'an empty newest snapshot': (directory) => fs.truncateSync(snapsOf(directory).at(-1) as string),
};
