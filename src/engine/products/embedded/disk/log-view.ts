import path from 'node:path';
import { InspectorError } from '../../../errors.ts';
import { META_DATABASE, META_KEY, WAL_FILE } from '../../../raft/native/layout.ts';
import { decodeFormat } from '../../../raft/native/named-records.ts';
import type { PageDamage } from '../../../raft/native/pages/byte-source.ts';
import type { LmdbView } from '../../../raft/native/pages/lmdb-file.ts';
import type { Lost, Pair } from '../../../raft/native/pages/tree-walk.ts';
import { decodeWal, type WalContent, type WalMark } from '../../../raft/native/wal-commits.ts';
import { WAL_BYTES } from '../../../raft/native/wal-sectors.ts';
import { FileSource, isFile } from '../../../system/file-source.ts';
import type { Entry } from '../../../raft/core/entry.ts';
import type { StoredEntry } from '../../../raft/native/entry-record.ts';
import { decodeSessionCall } from '../../../raft/native/session-call.ts';

/** Both files of the log share one range of offsets: those of the write-ahead file begin here. See `placeIn`. */
const WAL_OFFSET = 2 ** 50;

/** A value of the write-ahead file does not lie in one piece: `offsetOf` says where a byte of it is. */
export type LogPair = Pair & { readonly offsetOf?: (inValue: number) => number };

export function isInWal(offset: number): boolean {
  return offset >= WAL_OFFSET;
}

/** The file and the byte in it that an offset of a `LogView` of `log` stands for. */
export function placeIn(log: string, offset: number): { file: string; byteOffset: number } {
  return offset < WAL_OFFSET
    ? { file: log, byteOffset: offset }
    : { file: walBeside(log), byteOffset: offset - WAL_OFFSET };
}

/** The environment `raft` as a start finds it: one view of `data.mdb`, and over it the commits of the write-ahead file. */
export class LogView {
  private readonly puts = new Map<string, Map<string, LogPair>>();
  readonly walDamage: readonly PageDamage[];
  /** The damage behind which commits of the write-ahead file are missing, or may be. */
  readonly walCut: PageDamage | null;
  /** Whether such a file lies there or is named. */
  readonly isWalThere: boolean;
  readonly walMtimeMs: number;

  /** @param log Path of `data.mdb` below `root`. */
  constructor(
    readonly stored: LmdbView,
    root: string,
    log: string,
  ) {
    const wal = readWal(stored, root, walBeside(log));
    const moved = ({ byteOffset, problem }: PageDamage): PageDamage => ({
      byteOffset: WAL_OFFSET + byteOffset,
      problem,
    });
    this.isWalThere = wal !== null || isFile(path.join(root, walBeside(log)));
    this.walMtimeMs = wal?.mtimeMs ?? 0;
    this.walDamage = wal?.damage.map(moved) ?? [];
    this.walCut = wal?.cut ? moved(wal.cut) : null;
    for (const { database, key, value, offsetOf: inFile } of wal?.puts ?? []) {
      const offsetOf = (inValue: number): number => WAL_OFFSET + inFile(inValue);
      const pairs = this.puts.get(database) ?? new Map<string, LogPair>();
      pairs.set(key.toString('latin1'), { kind: 'pair', key, value, byteOffset: offsetOf(0), offsetOf });
      this.puts.set(database, pairs);
    }
  }

  /** Where each database begins, by name. */
  databases(): ReadonlyMap<string, { readonly byteOffset: number }> {
    const added = [...this.puts.keys()].map((name) => [name, { byteOffset: WAL_OFFSET }] as const);
    return new Map<string, { readonly byteOffset: number }>([...added, ...this.stored.databases()]);
  }

  get(database: string, key: Buffer): ReturnType<LmdbView['get']> {
    return this.puts.get(database)?.get(key.toString('latin1')) ?? this.stored.get(database, key);
  }

  /** Pairs and losses of one database in key order. */
  *items(database: string): Generator<LogPair | Lost, void, void> {
    const puts = this.puts.get(database) ?? new Map<string, LogPair>();
    const waiting = [...puts.values()].sort((a, b) => b.key.compare(a.key));
    for (const item of this.stored.items(database)) {
      const key = item.kind === 'pair' ? item.key : item.from;
      for (let next = waiting.at(-1); next && key !== null && next.key.compare(key) <= 0; next = waiting.at(-1)) {
        waiting.pop();
        yield next;
      }
      if (item.kind === 'lost' || puts.size === 0 || !puts.has(item.key.toString('latin1'))) yield item;
    }
    yield* waiting.reverse();
  }
}

function walBeside(log: string): string {
  return path.posix.join(path.posix.dirname(log), WAL_FILE);
}

type ReadWal = WalContent & { readonly mtimeMs: number };

/** Null when the store names no such file: one that lies there all the same is a leftover. */
function readWal(stored: LmdbView, root: string, name: string): ReadWal | null {
  const found = stored.get(META_DATABASE, Buffer.from(META_KEY.format));
  const format = found !== undefined && 'value' in found ? decodeFormat(found.value) : null;
  if (format?.ok !== true)
    return isFile(path.join(root, name)) ? unread('the record that says how to read it is lost') : null;
  if (format.value.wal === undefined) return null;
  try {
    return readSettled(path.join(root, name), format.value.wal);
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
    const why = isFile(path.join(root, name)) ? `cannot be read (${error.message})` : 'is missing';
    return unread(`it ${why}, and held the newest commits. A copy needs it beside data.mdb`);
  }
}

/** A member that writes meanwhile makes holes in what is read: they are no damage where a second look finds new commits. */
function readSettled(file: string, mark: WalMark): ReadWal {
  using source = FileSource.open(file);
  const look = (): ReadWal => ({ ...decodeWal(source.read(0, WAL_BYTES), mark), mtimeMs: source.mtimeMs });
  const first = look();
  if (first.damage.length === 0) return first;
  const second = look();
  if (second.newest <= first.newest) return second;
  return { ...second, puts: second.puts.slice(0, second.soundPuts), damage: [], cut: null };
}

function unread(problem: string): ReadWal {
  const cut = { byteOffset: 0, problem };
  return { puts: [], soundPuts: 0, damage: [cut], cut, newest: 0, mtimeMs: 0 };
}

/** An entry as readers show it: a command is one, whether it came in a client session or not. */
export function shownEntry({ kind, payload, lockedChain }: StoredEntry): {
  readonly kind: Entry['kind'];
  readonly data: Uint8Array;
} {
  if (lockedChain !== undefined) return { kind: 'command', data: payload };
  if (kind !== 'session') return { kind, data: payload };
  try {
    const { call, command } = decodeSessionCall(payload);
    // Index 0 opens a session: there is no command.
    return call.index === 0 ? { kind, data: payload } : { kind: 'command', data: command };
  } catch (error) {
    if (error instanceof RangeError) return { kind, data: payload };
    throw error;
  }
}
