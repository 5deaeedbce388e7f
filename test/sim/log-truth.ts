import { META_DATABASE, META_KEY } from '../../src/engine/raft/native/layout.ts';
import { decodeFormat } from '../../src/engine/raft/native/named-records.ts';
import { byteOffsetOf, SECTOR_BYTES, sectorsFor } from '../../src/engine/raft/native/wal.ts';
import type { KvOperation, KvPut, KvReader } from '../../src/engine/raft/ports/kv-store.ts';
import { keyText } from './kv-table.ts';

const SECTOR_HEAD_BYTES = 16;

interface Commit {
  readonly first: number;
  readonly sectors: number;
  readonly puts: readonly KvPut[];
}

function nameOf({ database, key }: Pick<KvPut, 'database' | 'key'>): string {
  return `${database}/${keyText(key)}`;
}

const FORMAT = nameOf({ database: META_DATABASE, key: META_KEY.format });

/** Reads the commit that begins at a sector, if all of it is there. Written apart from the decoder that it judges. */
function readCommit(file: Buffer, first: number): Commit | null {
  const isOwn = (at: number): boolean => at + SECTOR_BYTES <= file.length && file.readUIntBE(at + 6, 6) === first;
  if (!isOwn(byteOffsetOf(first))) return null;
  const bytes = file.readUInt32BE(byteOffsetOf(first) + 12);
  const [content, sectors] = [Buffer.allocUnsafe(bytes), sectorsFor(bytes)];
  for (let n = 0, filled = 0; n < sectors; n += 1) {
    const at = byteOffsetOf(first + n);
    if (!isOwn(at)) return null;
    if (filled < bytes) filled += file.copy(content, filled, at + SECTOR_HEAD_BYTES, at + SECTOR_BYTES);
  }
  const puts: KvPut[] = [];
  for (let at = 0; at < bytes;) {
    const keyAt = at + 7 + content.readUInt8(at);
    const checksumAt = keyAt + content.readUInt16BE(at + 1);
    const end = checksumAt + 4 + content.readUInt32BE(at + 3);
    const [key, value] = [content.subarray(keyAt, checksumAt), content.subarray(checksumAt + 4, end)];
    puts.push({ kind: 'put', database: content.toString('latin1', at + 7, keyAt), key, value });
    at = end;
  }
  return { first, sectors, puts };
}

/**
 * The rows that a power cut would leave: those of the store, and over them the whole commits of the write-ahead file
 * from the store's mark on. It knows what was written, and nothing of later damage.
 */
export class LogTruth {
  private readonly stored = new Map<string, KvPut>();
  private commits: Commit[] = [];
  /** The file that the store names, and the sector at which its next commit begins. */
  private cursor: { readonly id: number; next: number } | null = null;

  static read(store: KvReader, file: Buffer): LogTruth {
    const truth = new LogTruth();
    for (const database of store.databases())
      for (const [key, value] of store.range(database)) truth.carryOut({ kind: 'put', database, key, value });
    truth.followMark();
    truth.takeFile(file);
    return truth;
  }

  /** The file holds commits that the store lacks. */
  get isAhead(): boolean {
    return this.commits.length > 0;
  }

  get nextSector(): number {
    return this.cursor?.next ?? 0;
  }

  rows(): Map<string, KvPut> {
    const rows = new Map(this.stored);
    for (const { puts } of this.commits) for (const put of puts) rows.set(nameOf(put), put);
    return rows;
  }

  /** Takes a commit of the store, and returns how the rows changed. A correct checkpoint changes only the mark. */
  takeStored(operations: readonly KvOperation[]): readonly KvOperation[] {
    const [before, format] = [this.isAhead ? this.rows() : null, this.stored.get(FORMAT)];
    for (const operation of operations) this.carryOut(operation);
    if (format !== this.stored.get(FORMAT)) this.followMark();
    if (before === null) return operations;
    const changes: KvOperation[] = [];
    for (const [name, row] of this.rows()) {
      const old = before.get(name);
      if (old === undefined || (old !== row && Buffer.compare(old.value, row.value) !== 0)) changes.push(row);
      before.delete(name);
    }
    for (const { database, key } of before.values()) changes.push({ kind: 'remove', database, key });
    return changes;
  }

  /** Takes the durable bytes of the file, and returns the commits that are new in them. */
  takeFile(file: Buffer): readonly Commit[] {
    const { cursor, commits } = this;
    if (cursor === null) return [];
    const known = commits.length;
    for (let commit = readCommit(file, cursor.next); commit !== null; commit = readCommit(file, cursor.next)) {
      commits.push(commit);
      cursor.next += commit.sectors;
    }
    return commits.slice(known);
  }

  private carryOut(operation: KvOperation): void {
    if (operation.kind === 'put') this.stored.set(nameOf(operation), operation);
    else if (operation.kind === 'remove') this.stored.delete(nameOf(operation));
    else for (const [name, { database }] of this.stored) if (database === operation.database) this.stored.delete(name);
  }

  private followMark(): void {
    const row = this.stored.get(FORMAT);
    const format = row && decodeFormat(row.value);
    const mark = format?.ok === true ? format.value.wal : undefined;
    if (mark !== undefined && mark.id === this.cursor?.id) {
      this.commits = this.commits.filter(({ first }) => first >= mark.from);
      this.cursor.next = Math.max(this.cursor.next, mark.from);
    } else [this.commits, this.cursor] = [[], mark === undefined ? null : { id: mark.id, next: mark.from }];
  }
}
