// Follows raft.db and vault.db on another machine. bbolt has no checksums, so the log is read twice.
import type { RemoteFiles } from '../../../disk/live-files.ts';
import type { ReplicatedEntry } from '../../../model/reading.ts';
import type { LogIndex, LogPosition } from '../../../model/raft.ts';
import { orElse } from '../../../system/or-else.ts';
import { decodeMsgpackLog } from '../disk/msgpack-log.ts';
import { toLogEntry } from '../disk/raft-log.ts';
import { decodeVaultPosition } from '../disk/vault-state.ts';
import { BoltEdge, decodeKey, listElements } from './bolt-edge.ts';

/** With the unused ends of their pages, they still fit into one pass of `BoltEdge`. */
const PART_BYTES = 3 << 20;
const PART_ENTRIES = { first: 256, least: 4, most: 8192 };
const ATTEMPTS = 3;

interface StoredEntry {
  readonly entry: ReplicatedEntry;
  readonly stored: Buffer;
}

/** How many entries are asked for at once. A page shows its size only when it is read, so this goes by the last ones. */
export class PartSize {
  entries: number = PART_ENTRIES.first;

  note(part: readonly StoredEntry[]): void {
    if (part.length === 0) return;
    const fitting = Math.floor((PART_BYTES * part.length) / part.reduce((sum, { stored }) => sum + stored.length, 0));
    // A few small entries say little about the next ones.
    const trusted = Math.max(this.entries, 8 * part.length);
    this.entries = Math.max(PART_ENTRIES.least, Math.min(fitting, trusted, PART_ENTRIES.most));
  }
}

export async function* readBoltTail(
  files: RemoteFiles,
  file: string,
  from: LogIndex,
  to: LogIndex,
  size: PartSize,
): AsyncGenerator<ReplicatedEntry> {
  let last: StoredEntry | undefined;
  for (let failures = 0; failures < ATTEMPTS;) {
    const start = last?.entry.index ?? from;
    const end = Math.max(start, Math.min(to, start + size.entries));
    const part = await readTwice(new BoltEdge(files, file, 'logs'), start, end);
    size.note(part);
    // The parts overlap by one entry, which shows if a new leader has replaced the log in between.
    if (last !== undefined && part.shift()?.stored.equals(last.stored) === false) return;
    for (const { entry } of part) yield entry;
    if (part.length === 0) failures += 1;
    last = part.at(-1) ?? last;
    if (last !== undefined && last.entry.index >= to) return;
  }
}

/** Returns the entries on which two passes agree. */
async function readTwice(edge: BoltEdge, from: LogIndex, to: LogIndex): Promise<StoredEntry[]> {
  const first = await readOnce(edge, from, to);
  const last = first.at(-1)?.entry;
  if (last === undefined) return [];
  // A page that both passes find in the same place has not changed, unless a new leader has rewritten the log.
  if (first.some(({ entry }) => entry.term !== last.term)) edge.forget();
  const second = await readOnce(edge, from, last.index);
  const differing = first.findIndex(({ stored }, at) => second[at]?.stored.equals(stored) !== true);
  return differing < 0 ? first : first.slice(0, differing);
}

async function readOnce(edge: BoltEdge, from: LogIndex, to: LogIndex): Promise<StoredEntry[]> {
  const found: StoredEntry[] = [];
  let next = from;
  for (const leaf of await edge.readLeaves({ from, to })) {
    const elements = listElements(leaf);
    if (elements === null) return found;
    for (const { key, value } of elements) {
      const index = decodeKey(key);
      if (index < next) continue;
      const log = decodeMsgpackLog(value, 0, value.length);
      if (typeof log === 'string' || log.index !== index) return found;
      found.push({ entry: toLogEntry(log, leaf.file, leaf.byteOffset, true), stored: value });
      if (index >= to) return found;
      next = index + 1;
    }
  }
  return found;
}

/** The last entry that was applied to a vault.db, or null if it could not be read. */
export async function readVaultApplied(files: RemoteFiles, file: string): Promise<LogPosition | null> {
  for (let attempt = 1; attempt <= ATTEMPTS; attempt += 1) {
    const { pages } = await new BoltEdge(files, file, 'config').sample();
    const found = pages
      .flatMap((page) => listElements(page) ?? [])
      .find(({ key }) => key.toString() === 'latest_indexes');
    const position = found && orElse(() => decodeVaultPosition(found.value), undefined);
    if (position !== undefined && position.index > 0) return position;
  }
  return null;
}
