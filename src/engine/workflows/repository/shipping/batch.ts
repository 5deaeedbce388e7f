import { type LogTail, type OmittedWrite, readAppendTime, type ReplayRules } from '../../../disk/replay.ts';
import type { ReplicatedEntry } from '../../../model/reading.ts';
import type { LogIndex, LogPosition, Term } from '../../../model/raft.ts';
import { decodeEntries, encodeEntry, SEGMENT_BYTES, type Tip, toTip } from '../segment.ts';

/** The end of what a repository holds. A snapshot may have no term, and has a digest only if a log showed its entry. */
export interface Cursor {
  readonly index: LogIndex;
  readonly term: Term | null;
  readonly digest: string | null;
  readonly isSnapshot?: true;
}

export interface Batch {
  readonly content: Buffer;
  readonly tip: Tip;
  /** Whether its last entry ends the history. */
  readonly needsSnapshot: boolean;
  /** The last of its entries that cannot be decoded. */
  readonly undecodable: LogIndex | null;
  /** When the leader appended its last entry, if the log shows that. */
  readonly appendedAtMs: number | null;
  /** Set if an entry writes what no restore brings back. */
  readonly omitted?: OmittedWrite | null;
}

/**
 * - `waiting`: the member has no further committed entry yet.
 * - `gap`: it no longer has the entry at the cursor, or the one after it.
 * - `diverged`: it has committed another entry at the cursor.
 */
export type NoBatch = 'waiting' | 'gap' | 'diverged';

/**
 * Reads the next committed entries from a member's log.
 * @param commit An index that any member has reported as applied, and its term at that time. It must have been read
 * before the log. An entry of that term up to that index is committed, and so is everything before it in the same log.
 * An entry of an earlier term may be one that this member has yet to replace.
 */
export async function readBatch(
  tail: LogTail,
  cursor: Cursor,
  commit: LogPosition,
  rules: ReplayRules,
): Promise<Batch | NoBatch> {
  const batch = await readOnce(tail, cursor, commit, rules);
  if (typeof batch === 'string' || !tail.isUnchecked) return batch;
  const again = await readOnce(tail, cursor, commit, rules);
  return typeof again !== 'string' && again.content.subarray(0, batch.content.length).equals(batch.content)
    ? batch
    : 'waiting';
}

async function readOnce(
  tail: LogTail,
  cursor: Cursor,
  commit: LogPosition,
  rules: ReplayRules,
): Promise<Batch | NoBatch> {
  const encoded: Buffer[] = [];
  let [bytes, next, isProven, isDiverged, needsSnapshot] = [0, cursor.index, false, false, false];
  let undecodable: LogIndex | null = null;
  let omitted: OmittedWrite | null = null;
  for await (const entry of tail.entries(cursor.index, commit.index)) {
    // A log may begin directly after a snapshot.
    if (next === cursor.index && cursor.isSnapshot === true && entry.index === next + 1) next++;
    if (entry.index !== next && (!isProven || encoded.length === 0)) return 'gap';
    const isFull = needsSnapshot || bytes >= SEGMENT_BYTES;
    if (entry.index !== next || entry.index > commit.index || entry.term > commit.term || (isFull && isProven)) break;
    next++;
    isProven ||= entry.term === commit.term;
    if (entry.index === cursor.index) isDiverged = !isAtCursor(entry, cursor);
    else if (!isFull) {
      encoded.push(encodeEntry(entry));
      bytes += entry.data.length;
      needsSnapshot = rules.needsSnapshot(entry);
      if (rules.isUndecodable(entry)) undecodable = entry.index;
      omitted = addOmitted(omitted, findOmitted(rules, entry));
    }
  }
  if (!isProven) return 'waiting';
  return isDiverged ? 'diverged' : toBatch(encoded, { needsSnapshot, undecodable, omitted });
}

function findOmitted(rules: ReplayRules, entry: ReplicatedEntry): OmittedWrite | null {
  return rules.findOmittedWrite?.(entry) ?? null;
}

/** A hidden write counts most, because nothing else shows it. */
export function addOmitted(seen: OmittedWrite | null, next: OmittedWrite | null | undefined): OmittedWrite | null {
  return seen === 'hidden' ? seen : (next ?? seen);
}

function toBatch(
  encoded: readonly Buffer[],
  facts: Pick<Batch, 'needsSnapshot' | 'undecodable' | 'omitted'>,
): Batch | 'waiting' {
  const [last] = decodeEntries(encoded.at(-1) ?? Buffer.alloc(0));
  if (last === undefined) return 'waiting';
  return {
    content: Buffer.concat(encoded),
    tip: toTip(last),
    ...facts,
    appendedAtMs: readAppendTime(last),
  };
}

export function isAtCursor(entry: ReplicatedEntry, { term, digest }: Cursor): boolean {
  return entry.term === (term ?? entry.term) && (digest === null || toTip(entry).digest === digest);
}
