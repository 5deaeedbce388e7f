import crypto from 'node:crypto';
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

/** Of the batches that wait for their proof, so much stays in memory. The others are read again. */
const HELD_BYTES = 64 << 20;

/** What a read of one member's log works with. */
export interface LogRead {
  readonly tail: LogTail;
  readonly rules: ReplayRules;
  /**
   * An index that any member has reported as applied, and its term at that time. It must have been read before the log.
   * An entry of that term up to that index is committed, and so is everything before it in the same log. An entry of an
   * earlier term may be one that this member has yet to replace.
   */
  readonly commit: LogPosition;
}

/** Reads the next committed entries from a member's log. */
export async function readBatch(
  tail: LogTail,
  cursor: Cursor,
  commit: LogPosition,
  rules: ReplayRules,
): Promise<Batch | NoBatch> {
  await using reader = new BatchReader({ tail, rules, commit }, 0);
  return await reader.read(cursor);
}

/** Reads batch after batch, and goes on with what it has read ahead and proven for the earlier ones. */
export class BatchReader {
  private batches: AsyncGenerator<Batch, NoBatch> | null = null;
  private tip: Tip | null = null;

  constructor(
    private readonly log: LogRead,
    private readonly heldBytes = HELD_BYTES,
  ) {}

  async read(cursor: Cursor): Promise<Batch | NoBatch> {
    const continues = cursor.index === this.tip?.index && cursor.digest === this.tip.digest;
    let next = continues ? await this.batches?.next() : undefined;
    if (next === undefined || next.done === true) {
      await this[Symbol.asyncDispose]();
      this.batches = readProven(this.log, cursor, this.heldBytes);
      next = await this.batches.next();
    }
    this.tip = next.done === true ? null : next.value.tip;
    return next.value;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.batches?.return('waiting');
  }
}

/** A batch that was read in the pass that found the proof. If it is not kept, it is known by the digest of its content. */
interface Held {
  readonly tip: Tip;
  readonly batch: Batch | null;
  readonly digest: string | null;
}

/** Every batch has, byte for byte, the content that an unbroken pass has read on its way to an entry of `commit.term`. */
async function* readProven(log: LogRead, cursor: Cursor, heldBytes: number): AsyncGenerator<Batch, NoBatch> {
  const pass = scan(log, cursor);
  let held: Held[] | NoBatch;
  try {
    held = await holdUntilProven(pass, heldBytes, log.tail.isUnchecked);
    if (typeof held === 'string') return held;
    if (held.every(({ digest }) => digest === null)) {
      yield* takeKept(held);
      for await (const { batch } of pass) if (batch !== null) yield batch;
      return 'waiting';
    }
  } finally {
    await pass.return('waiting');
  }
  if (log.tail.isUnchecked) held = await confirm(log, cursor, held);
  let from = cursor;
  for (const batch of takeKept(held)) {
    from = batch.tip;
    yield batch;
  }
  if (held.length === 0) return 'waiting';
  for await (const { batch } of scan(log, from, held.at(-1)?.tip.index)) {
    if (batch === null || digestOf(batch) !== held.shift()?.digest) break;
    yield batch;
    if (held.length === 0) break;
  }
  return 'waiting';
}

/** Removes the batches that are in memory, which are the first ones. */
function* takeKept(held: Held[]): Generator<Batch> {
  for (let batch = held[0]?.batch; batch != null; batch = held[0]?.batch) {
    held.shift();
    yield batch;
  }
}

/** Leaves the pass open after the batch with which the proof has come. The first batch is always kept. */
async function holdUntilProven(pass: Pass, heldBytes: number, needsDigests: boolean): Promise<Held[] | NoBatch> {
  const held: Held[] = [];
  let bytes = 0;
  for (;;) {
    const next = await pass.next();
    if (next.done === true) return next.value;
    const { batch, isProven } = next.value;
    if (batch !== null) {
      bytes += batch.content.length;
      const isKept = held.length === 0 || bytes <= heldBytes;
      held.push({
        tip: batch.tip,
        batch: isKept ? batch : null,
        digest: needsDigests || !isKept ? digestOf(batch) : null,
      });
    }
    if (isProven) return held.length === 0 ? 'waiting' : held;
  }
}

/** For a store without checksums: the batches that a second pass, with a proof of its own, finds the same. */
async function confirm(log: LogRead, cursor: Cursor, held: Held[]): Promise<Held[]> {
  const pass = scan(log, cursor, held.at(-1)?.tip.index);
  const again = await holdUntilProven(pass, 0, true).finally(() => pass.return('waiting'));
  const differing = held.findIndex(({ digest }, at) => typeof again === 'string' || again[at]?.digest !== digest);
  return differing < 0 ? held : held.slice(0, differing);
}

function digestOf({ content }: Batch): string {
  return crypto.hash('sha256', content);
}

/** `isProven` covers this batch and all before it. The last step may have no batch, and bring only the proof. */
type Pass = AsyncGenerator<{ batch: Batch | null; isProven: boolean }, NoBatch>;

/** One unbroken pass over the log. @param to The last entry for a batch. Later ones are read only for the proof. */
async function* scan({ tail, rules, commit }: LogRead, cursor: Cursor, to = Infinity): Pass {
  const open = new OpenBatch(rules);
  let [next, isProven, isDiverged, isClosed] = [cursor.index, false, false, false];
  for await (const entry of tail.entries(cursor.index, commit.index)) {
    // A log may begin directly after a snapshot.
    if (next === cursor.index && cursor.isSnapshot === true && entry.index === next + 1) next++;
    if (entry.index !== next && (!isProven || open.isEmpty)) return 'gap';
    if (entry.index !== next || isBeyond(entry, commit, isProven)) break;
    next++;
    isProven ||= entry.term === commit.term;
    if (entry.index === cursor.index) isClosed = isDiverged = !isAtCursor(entry, cursor);
    else if (!isClosed) {
      open.add(entry);
      isClosed = open.endsHistory || entry.index >= to;
      if (open.isFull) yield { batch: open.take(), isProven };
    }
    if (isClosed && isProven) break;
  }
  if (!isProven) return 'waiting';
  if (isDiverged) return 'diverged';
  yield { batch: open.take(), isProven };
  return 'waiting';
}

/** Terms never fall within a log, so an earlier one after the proof shows that the log has been replaced. */
function isBeyond({ index, term }: ReplicatedEntry, commit: LogPosition, isProven: boolean): boolean {
  return index > commit.index || term > commit.term || (isProven && term < commit.term);
}

class OpenBatch {
  endsHistory = false;
  private encoded: Buffer[] = [];
  private bytes = 0;
  private undecodable: LogIndex | null = null;
  private omitted: OmittedWrite | null = null;

  constructor(private readonly rules: ReplayRules) {}

  get isEmpty(): boolean {
    return this.encoded.length === 0;
  }

  get isFull(): boolean {
    return this.bytes >= SEGMENT_BYTES;
  }

  add(entry: ReplicatedEntry): void {
    this.encoded.push(encodeEntry(entry));
    this.bytes += entry.data.length;
    this.endsHistory = this.rules.needsSnapshot(entry);
    if (this.rules.isUndecodable(entry)) this.undecodable = entry.index;
    this.omitted = addOmitted(this.omitted, this.rules.findOmittedWrite?.(entry));
  }

  /** Empties it. Null if it was empty. */
  take(): Batch | null {
    const { encoded, endsHistory: needsSnapshot, undecodable, omitted } = this;
    [this.encoded, this.bytes, this.undecodable, this.omitted] = [[], 0, null, null];
    const [last] = decodeEntries(encoded.at(-1) ?? Buffer.alloc(0));
    if (last === undefined) return null;
    const content = Buffer.concat(encoded);
    return { content, tip: toTip(last), needsSnapshot, undecodable, omitted, appendedAtMs: readAppendTime(last) };
  }
}

/** A hidden write counts most, because nothing else shows it. */
export function addOmitted(seen: OmittedWrite | null, next: OmittedWrite | null | undefined): OmittedWrite | null {
  return seen === 'hidden' ? seen : (next ?? seen);
}

export function isAtCursor(entry: ReplicatedEntry, { term, digest }: Cursor): boolean {
  return entry.term === (term ?? entry.term) && (digest === null || toTip(entry).digest === digest);
}
