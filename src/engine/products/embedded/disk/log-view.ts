import path from 'node:path';
import { InspectorError } from '../../../errors.ts';
import { META_DATABASE, META_KEY, WAL_FILE } from '../../../raft/native/layout.ts';
import { decodeFormat } from '../../../raft/native/named-records.ts';
import type { PageDamage } from '../../../raft/native/pages/page.ts';
import type { LmdbView } from '../../../raft/native/pages/lmdb-file.ts';
import type { Lost, Pair } from '../../../raft/native/pages/tree-walk.ts';
import { decodeWal, type WalContent, type WalMark, WAL_BYTES } from '../../../raft/native/wal.ts';
import { FileSource, isFile } from '../../../system/file-source.ts';
import type { Entry } from '../../../raft/core/entry.ts';
import type { StoredEntry } from '../../../raft/native/entry-record.ts';
import { decodeSessionCall } from '../../../raft/native/session-call.ts';
import { unlessThrown } from '../../../system/or-else.ts';

/** Both files of the log share one range of offsets: those of the write-ahead file begin here. See `placeIn`. */
const WAL_OFFSET = 2 ** 50;

/** A value in the write-ahead file is not contiguous. `offsetOf` gives the file offset of one of its bytes. */
export type LogPair = Pair & { readonly offsetOf?: (inValue: number) => number };

export function isInWal(offset: number): boolean {
  return offset >= WAL_OFFSET;
}

/** Converts an offset in a `LogView` of `log` to a file and a byte in it. */
export function placeIn(log: string, offset: number): { file: string; byteOffset: number } {
  return offset < WAL_OFFSET
    ? { file: log, byteOffset: offset }
    : { file: walBeside(log), byteOffset: offset - WAL_OFFSET };
}

/** The `raft` environment as the engine sees it at its start: a view of `data.mdb` plus the write-ahead file. */
export class LogView {
  private readonly puts = new Map<string, Map<string, LogPair>>();
  readonly walDamage: readonly PageDamage[];
  /** The damage after which commits of the write-ahead file may be missing. */
  readonly walCut: PageDamage | null;
  /** Whether a write-ahead file exists, or the store names one. */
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

  /** Yields the pairs and the lost ranges of one database in key order. */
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

/** Returns null if the store names no write-ahead file. A file that exists anyway is a leftover. */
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

/** A running member causes apparent gaps. They are not damage if a second read finds new commits. */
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

/** An entry as it is shown. A command is shown the same way whether or not it came in a client session. */
export function shownEntry({ kind, payload, lockedChain }: StoredEntry): {
  readonly kind: Entry['kind'];
  readonly data: Uint8Array;
  /** The generation and index of the session, and the number of the call in it. */
  readonly requestId?: string;
} {
  if (lockedChain !== undefined) return { kind: 'command', data: payload };
  if (kind !== 'session') return { kind, data: payload };
  const session = unlessThrown(RangeError, () => decodeSessionCall(payload), null);
  // Index 0 opens a session: there is no command.
  if (session === null || session.call.index === 0) return { kind, data: payload };
  const { call, command } = session;
  return { kind: 'command', data: command, requestId: `${call.generation}.${call.index}.${call.sequence}` };
}
