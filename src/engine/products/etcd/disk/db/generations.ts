import crypto from 'node:crypto';

// The state of a user key in the index is 1 + the ordinal of its kept revision, or one of these constants.
const UNKNOWN = 0;
/** The key is deleted, so its last generation is empty. */
const DEAD = 0xfffffffc;
/** The key is kept by a revision after the compaction. Those are always hashed, so they need no bit. */
const KEPT_AFTER = 0xfffffffd;
/** A tombstone at exactly `at` ended the generation that counts. Anything that follows at `at` is not kept. */
const ENDED_LIVE = 0xfffffffe;
const ENDED_DEAD = 0xffffffff;
export const MAX_ORDINAL = DEAD - 2;

const TOMBSTONE = 1;
/** Marks a revision after the compaction, or a tombstone at exactly `at`. */
const AFTER_OR_AT = 2;

/**
 * Follows every user key through etcd's generations (mvcc/key_index.go) to find the live keys, and the old revisions
 * that a compaction at `at` would keep. It needs at most 28 bytes per distinct key and one bit per compacted revision.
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

const LANES = 4; // three hash words and the state
const PARTS = 256;
const PART_BITS = 8;
/** The number of values that the first hash word can have within one part. */
const PART_HASHES = 1 << (32 - PART_BITS);
/** The number of look-ups that are collected for one part before they are made. */
const HELD = 1024;
const FIRST_SLOTS = 64;
const MAX_FILL = 0.8;
const GROWTH = 1.4;
/** In each of 256 parts: some 100 million distinct keys, in 2 GiB. */
const MAX_SLOTS = 2 ** 19;
/** The lowest bits of the third hash word hold the note. */
const NOTE_MASK = 3;

/**
 * Computes the next state of a key when it is seen. A new key has the state 0. `note` (two bits) and `word` (32 bits)
 * are the values that were passed to `meet`.
 */
export type NextState = (before: number, note: number, word: number) => number;

/**
 * Keeps one u32 of state for each distinct user key, without keeping the keys. They are hashed to 94 bits with a random
 * seed, so a collision among 50 million keys has a chance below 10^-12 and cannot be prepared. A slot has 16 bytes and
 * the table is 57 to 80 % full, which makes 20 to 28 bytes per key. The index is split into parts that fit a
 * processor's cache, and look-ups are batched per part, because a look-up in a huge table costs more than all other
 * work on a key. The updates of each key stay in order.
 */
export class KeyIndex {
  isFull = false;
  private readonly parts = Array.from({ length: PARTS }, () => ({
    slots: FIRST_SLOTS,
    size: 0,
    table: new Uint32Array(LANES * FIRST_SLOTS),
  }));
  private readonly held = new Uint32Array(PARTS * HELD * LANES);
  private readonly counts = new Uint32Array(PARTS);
  private readonly seeds = new Uint32Array(3);

  constructor(private readonly next: NextState) {
    crypto.getRandomValues(this.seeds);
  }

  /**
   * Queues an update for the key `key[from, to)`. The hash has three lanes that feed each other after each word, and is
   * finished as in MurmurHash3. The first lane is never 0, which marks a free slot.
   */
  meet(key: Uint8Array, from: number, to: number, note: number, word: number): void {
    let a = this.seeds[0] as number;
    let b = this.seeds[1] as number;
    let c = this.seeds[2] as number;
    for (let i = from; i < to; i += 4) {
      const four =
        i + 4 <= to
          ? (key[i] as number) |
            ((key[i + 1] as number) << 8) |
            ((key[i + 2] as number) << 16) |
            ((key[i + 3] as number) << 24)
          : lastWord(key, i, to);
      a = Math.imul(a ^ Math.imul(four, 0xcc9e2d51), 0x1b873593);
      b = Math.imul(b ^ Math.imul(four, 0x85ebca6b), 0xc2b2ae35);
      c = Math.imul(c ^ Math.imul(four, 0x9e3779b1), 0x27d4eb2f);
      a = (((a << 15) | (a >>> 17)) + b) | 0;
      b = (((b << 13) | (b >>> 19)) + c) | 0;
      c = (((c << 17) | (c >>> 15)) + a) | 0;
    }
    a = mix((a ^ (to - from)) + b);
    b = mix(b + c);
    c = mix(c + a);
    if (a === 0) a = 1;
    const part = a >>> (32 - PART_BITS);
    const { held, counts } = this;
    const count = counts[part] as number;
    const at = (part * HELD + count) * LANES;
    held[at] = a;
    held[at + 1] = b;
    held[at + 2] = (c & ~NOTE_MASK) | note;
    held[at + 3] = word;
    counts[part] = count + 1;
    if (count + 1 === HELD) this.settle(part);
  }

  /** Makes the look-ups that are still queued. */
  finish(): void {
    for (let part = 0; part < PARTS; part++) this.settle(part);
  }

  private settle(number: number): void {
    const part = this.parts[number];
    const count = this.counts[number] as number;
    if (part === undefined || this.isFull) return;
    while (part.size + count > part.slots * MAX_FILL) {
      if (part.slots === MAX_SLOTS) {
        this.isFull = true;
        return;
      }
      part.slots = Math.min(MAX_SLOTS, Math.ceil(part.slots * GROWTH));
      part.table = grown(part.table, part.slots);
    }
    const { held, next } = this;
    const { table, slots } = part;
    const from = number * HELD * LANES;
    let size = part.size;
    for (let record = from; record < from + count * LANES; record += LANES) {
      const a = held[record] as number;
      const b = held[record + 1] as number;
      const noted = held[record + 2] as number;
      const c = (noted & ~NOTE_MASK) >>> 0;
      let at = slotIndex(a, slots) * LANES;
      while (table[at] !== 0 && (table[at] !== a || table[at + 1] !== b || table[at + 2] !== c))
        at = at + LANES === table.length ? 0 : at + LANES;
      if (table[at] === 0) {
        table[at] = a;
        table[at + 1] = b;
        table[at + 2] = c;
        size += 1;
      }
      table[at + 3] = next(table[at + 3] as number, noted & NOTE_MASK, held[record + 3] as number);
    }
    part.size = size;
    this.counts[number] = 0;
  }
}

/** Uses the bits after those that chose the part, so a larger table keeps its keys in the same order. */
function slotIndex(a: number, slots: number): number {
  return (((a & (PART_HASHES - 1)) * slots) / PART_HASHES) | 0;
}

function grown(old: Uint32Array, slots: number): Uint32Array<ArrayBuffer> {
  const table = new Uint32Array(LANES * slots);
  for (let from = 0; from < old.length; from += LANES) {
    const a = old[from] as number;
    if (a === 0) continue;
    let at = slotIndex(a, slots) * LANES;
    while (table[at] !== 0) at = at + LANES === table.length ? 0 : at + LANES;
    for (let lane = 0; lane < LANES; lane++) table[at + lane] = old[from + lane] as number;
  }
  return table;
}

/** Pads the last one to three bytes with zeros, which is safe because the length is part of the digest. */
function lastWord(key: Uint8Array, from: number, to: number): number {
  let word = 0;
  for (let i = to - 1; i >= from; i--) word = (word << 8) | (key[i] as number);
  return word;
}

function mix(h: number): number {
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return h ^ (h >>> 16);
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
