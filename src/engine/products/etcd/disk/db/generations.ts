import { KeyIndex } from './key-index.ts';

// The state of a user key in the index is 1 + the ordinal of its kept revision, or one of these constants. It is
// a signed 32-bit integer, which V8 passes without allocating, so the upper half of the ordinals is negative.
const enum State {
  UNKNOWN = 0,
  /** The key is deleted, so its last generation is empty. */
  DEAD = -4,
  /** The key is kept by a revision after the compaction. Those are always hashed, so they need no bit. */
  KEPT_AFTER = -3,
  /** A tombstone at exactly `at` ended the generation that counts. Anything that follows at `at` is not kept. */
  ENDED_LIVE = -2,
  ENDED_DEAD = -1,
}

export const MAX_ORDINAL = 2 ** 32 + State.DEAD - 2;

const enum Note {
  TOMBSTONE = 1,
  /** Marks a revision after the compaction, or a tombstone at exactly `at`. */
  AFTER_OR_AT = 2,
}

/**
 * Follows every user key through etcd's generations (mvcc/key_index.go) to find the live keys, and the old revisions
 * that a compaction at `at` would keep. It needs at most 24 bytes per distinct key and one bit per compacted revision.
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
  add(bytes: DataView, from: number, to: number, main: number, isTombstone: boolean, ordinal: number): void {
    const note = isTombstone
      ? Note.TOMBSTONE + (main === this.at ? Note.AFTER_OR_AT : 0)
      : main > this.compact
        ? Note.AFTER_OR_AT
        : 0;
    if (from === to) this.hasNameless = !isTombstone;
    this.index.meet(bytes, from, to, note, ordinal);
  }

  /** Call after the last revision. Returns false if there were too many keys to follow. */
  finish(): boolean {
    this.index.finish();
    return !this.index.isFull;
  }

  /** True as soon as it is known that there are too many keys. */
  get isFull(): boolean {
    return this.index.isFull;
  }

  /** The number of keys that exist at `at`. Valid after `finish`. */
  get liveKeys(): number {
    return this.live - (this.hasNameless ? 1 : 0);
  }

  /**
   * Whether HashKV covers a revision. It skips what a compaction would remove, and tombstones at the compaction itself.
   */
  isHashed(main: number, isTombstone: boolean, ordinal: number): boolean {
    if (main > this.compact) return true;
    if (this.keptKeys > 0 && !this.kept.has(ordinal)) return false;
    return main !== this.compact || !isTombstone;
  }

  /** Whether HashKV covers all revisions with the ordinals `[from, to)`, which must lie before the compaction. */
  areHashed(from: number, to: number): boolean {
    if (this.keptKeys === 0) return true;
    for (let ordinal = from; ordinal < to; ordinal++) if (!this.kept.has(ordinal)) return false;
    return true;
  }

  private next(before: number, note: number, ordinal: number): number {
    const after = nextState(before, note, ordinal);
    if (isOrdinal(before)) this.kept.clear(before - 1);
    if (isOrdinal(after)) this.kept.set(after - 1);
    if (isKept(after) !== isKept(before)) this.keptKeys += isKept(after) ? 1 : -1;
    if (isLive(after) !== isLive(before)) this.live += isLive(after) ? 1 : -1;
    return after;
  }
}

function nextState(before: number, note: number, ordinal: number): number {
  const hasEnded = before === State.ENDED_LIVE || before === State.ENDED_DEAD;
  if ((note & Note.TOMBSTONE) !== 0) {
    if ((note & Note.AFTER_OR_AT) !== 0 && before !== State.DEAD) return State.ENDED_DEAD;
    return hasEnded ? State.ENDED_DEAD : State.DEAD;
  }
  if (hasEnded) return State.ENDED_LIVE;
  return (note & Note.AFTER_OR_AT) !== 0 ? State.KEPT_AFTER : (ordinal + 1) | 0;
}

function isOrdinal(state: number): boolean {
  return state > State.UNKNOWN || state < State.DEAD;
}

function isKept(state: number): boolean {
  return state === State.KEPT_AFTER || isOrdinal(state);
}

function isLive(state: number): boolean {
  return isKept(state) || state === State.ENDED_LIVE;
}

/** A bit set that grows as needed, up to its highest set bit. */
class GrowingBits {
  private bytes = new Uint8Array(1 << 12);

  has(bit: number): boolean {
    return ((this.bytes[bit >>> 3] ?? 0) & (1 << (bit & 7))) !== 0;
  }

  set(bit: number): void {
    const at = bit >>> 3;
    if (at >= this.bytes.length) {
      const larger = new Uint8Array(Math.max(this.bytes.length * 2, at + 1));
      larger.set(this.bytes);
      this.bytes = larger;
    }
    this.bytes[at] = (this.bytes[at] as number) | (1 << (bit & 7));
  }

  clear(bit: number): void {
    const at = bit >>> 3;
    this.bytes[at] = (this.bytes[at] as number) & ~(1 << (bit & 7));
  }
}
