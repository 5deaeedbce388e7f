import { GrowingBits, KeyIndex } from './key-index.ts';

// What the index remembers of a user key: 1 + the ordinal of its kept revision, or one of these.
const UNKNOWN = 0;
/** Its last generation is empty: deleted. */
const DEAD = 0xfffffffc;
/** Kept, by a revision after the compaction: those need no bit, they are hashed anyway. */
const KEPT_AFTER = 0xfffffffd;
/** A tombstone at exactly `at` ended the generation that counts; whatever follows at `at` is not kept. */
const ENDED_LIVE = 0xfffffffe;
const ENDED_DEAD = 0xffffffff;
export const MAX_ORDINAL = DEAD - 2;

const TOMBSTONE = 1;
/** A revision behind the compaction; a tombstone at exactly `at`, which is the only revision of which that matters. */
const AFTER_OR_AT = 2;

/**
 * Follows every user key through etcd's generations (mvcc/key_index.go), from its first revision to its last: which are
 * live, and which of the revisions up to the compaction a compaction at `at` would keep. At most 46 bytes a distinct
 * key (see `KeyIndex`) and one bit a compacted revision.
 */
export class Generations {
  private readonly index = new KeyIndex((before, note, ordinal) => this.next(before, note, ordinal));
  private readonly kept = new GrowingBits();
  private keptKeys = 0;
  private live = 0;
  /** Raising the revision in a restored db leaves a row without a key, which no client can ask for. */
  private hasNameless = false;

  constructor(
    private readonly compact: number,
    private readonly at: number,
  ) {}

  /**
   * Takes the next revision; its user key is `bytes[from, to)`.
   * @param ordinal Its number among all revisions of the file, from 0.
   */
  add(bytes: Uint8Array, from: number, to: number, main: number, isTombstone: boolean, ordinal: number): void {
    const note = isTombstone ? TOMBSTONE + (main === this.at ? AFTER_OR_AT : 0) : main > this.compact ? AFTER_OR_AT : 0;
    if (from === to) this.hasNameless = !isTombstone;
    this.index.meet(bytes, from, to, note, ordinal);
  }

  /** To be called behind the last revision. False when there were more keys than can be followed. */
  finish(): boolean {
    this.index.finish();
    return !this.index.isFull;
  }

  /** True as soon as it is known that there are too many keys. */
  get isFull(): boolean {
    return this.index.isFull;
  }

  /** Keys that are there at `at`; after `finish`. */
  get liveKeys(): number {
    return this.live - (this.hasNameless ? 1 : 0);
  }

  /**
   * Whether HashKV covers a revision: without what a compaction would have removed, and without tombstones at the
   * compaction itself.
   */
  isHashed(main: number, isTombstone: boolean, ordinal: number): boolean {
    if (main > this.compact) return true;
    if (this.keptKeys > 0 && !this.kept.has(ordinal)) return false;
    return main !== this.compact || !isTombstone;
  }

  private next(before: number, note: number, ordinal: number): number {
    const after = nextState(before, note, ordinal);
    if (before !== UNKNOWN && before < DEAD) this.kept.clear(before - 1);
    if (after !== UNKNOWN && after < DEAD) this.kept.set(after - 1);
    if (isKept(after) !== isKept(before)) this.keptKeys += isKept(after) ? 1 : -1;
    if (isLive(after) !== isLive(before)) this.live += isLive(after) ? 1 : -1;
    return after;
  }
}

function nextState(before: number, note: number, ordinal: number): number {
  const hasEnded = before === ENDED_LIVE || before === ENDED_DEAD;
  if ((note & TOMBSTONE) !== 0) {
    if ((note & AFTER_OR_AT) !== 0 && before !== DEAD) return ENDED_DEAD;
    return hasEnded ? ENDED_DEAD : DEAD;
  }
  if (hasEnded) return ENDED_LIVE;
  return (note & AFTER_OR_AT) !== 0 ? KEPT_AFTER : ordinal + 1;
}

function isKept(state: number): boolean {
  return state === KEPT_AFTER || (state !== UNKNOWN && state < DEAD);
}

function isLive(state: number): boolean {
  return isKept(state) || state === ENDED_LIVE;
}
