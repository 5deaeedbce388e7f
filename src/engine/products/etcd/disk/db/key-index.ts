import crypto from 'node:crypto';

// The bundler inlines the members of an enum, whereas a constant becomes a variable that V8 loads on every use.
const enum Layout {
  /** A record has three hash words, and then the word of an update or the state of a key. */
  LANES = 4,
  PART_BITS = 8,
  PARTS = 1 << PART_BITS,
  BLOCK_RECORDS = 256,
  BLOCK_LANES = BLOCK_RECORDS * LANES,
  /** The lowest bits of the third hash word hold the note. */
  NOTE_MASK = 3,
}

/** A part is settled when it has this many records for each distinct key. */
const RECORDS_PER_KEY = 1.5;
/** In each of 256 parts: some 100 million distinct keys, in 2 GiB. */
const MAX_RECORDS = 2 ** 19;
const MAX_KEYS = 0.8 * MAX_RECORDS;

/**
 * Computes the next state of a key when it is seen. A new key has the state 0. `note` (two bits) and `word` are the
 * values that were passed to `meet`. States and words are signed 32-bit integers.
 */
export type NextState = (before: number, note: number, word: number) => number;

/** The records of the keys whose hashes begin alike: first one for each settled key, then the updates in order. */
interface Part {
  /** The full blocks. The records after them are in `KeyIndex.tails`. */
  blocks: Int32Array[];
  keys: number;
}

/**
 * Keeps 32 bits of state for each distinct user key, without keeping the keys. They are hashed to 94 bits with a random
 * seed, so a collision among 50 million keys has a chance below 10^-12 and cannot be prepared.
 *
 * A look-up in a huge table would cost more than all other work on a key. Updates are therefore only appended to one of
 * 256 parts, and a part is later settled as a whole, in a table that fits a processor's cache. That takes 16 to 24 bytes
 * per key. The updates of each key stay in order.
 */
export class KeyIndex {
  isFull = false;
  private readonly parts = Array.from({ length: Layout.PARTS }, (): Part => ({ blocks: [], keys: 0 }));
  /** The unfinished block of every part. */
  private readonly tails = new Int32Array(Layout.PARTS * Layout.BLOCK_LANES);
  private readonly tailLanes = new Int32Array(Layout.PARTS);
  private readonly spareBlocks: Int32Array[] = [];
  private readonly seeds = crypto.getRandomValues(new Int32Array(3));
  /**
   * All parts have about the same number of distinct keys, so settling one raises the limit for all. While most keys
   * are new, most parts are settled only once, at the end.
   */
  private limitRecords = 2 * Layout.BLOCK_RECORDS;
  /** The records of the part that is being settled, and a hash table of their positions. */
  private records = new Int32Array(0);
  private table = new Int32Array(0);

  constructor(private readonly next: NextState) {}

  /**
   * Queues an update for the key `key[from, to)`. The hash has three lanes that feed each other after each word, and is
   * finished as in MurmurHash3.
   */
  meet(key: DataView, from: number, to: number, note: number, word: number): void {
    let a = this.seeds[0] as number;
    let b = this.seeds[1] as number;
    let c = this.seeds[2] as number;
    for (let i = from; i < to; i += 4) {
      const four = i + 4 <= to ? key.getInt32(i, true) : lastWord(key, i, to);
      a = Math.imul(a ^ Math.imul(four, 0xcc9e2d51), 0x1b873593);
      b = Math.imul(b ^ Math.imul(four, 0x85ebca6b), 0xc2b2ae35);
      c = Math.imul(c ^ Math.imul(four, 0x9e3779b1), 0x27d4eb2f);
      a = (((a << 15) | (a >>> 17)) + b) | 0;
      b = (((b << 13) | (b >>> 19)) + c) | 0;
      c = (((c << 17) | (c >>> 15)) + a) | 0;
    }
    a = mix(((a ^ (to - from)) + b) | 0);
    b = mix((b + c) | 0);
    c = mix((c + a) | 0);
    const part = a >>> (32 - Layout.PART_BITS);
    const { tails, tailLanes } = this;
    const lanes = tailLanes[part] as number;
    const at = part * Layout.BLOCK_LANES + lanes;
    tails[at] = a;
    tails[at + 1] = b;
    tails[at + 2] = (c & ~Layout.NOTE_MASK) | note;
    tails[at + 3] = word;
    tailLanes[part] = lanes + Layout.LANES;
    if (lanes + Layout.LANES === Layout.BLOCK_LANES) this.closeTail(part);
  }

  /** Applies the updates that are still queued, and forgets all keys. */
  finish(): void {
    for (let part = 0; part < Layout.PARTS && !this.isFull; part++) this.settle(part);
  }

  private closeTail(number: number): void {
    this.tailLanes[number] = 0;
    if (this.isFull) return;
    const part = this.parts[number] as Part;
    this.addBlock(part, this.tails, number * Layout.BLOCK_LANES);
    if (part.blocks.length * Layout.BLOCK_RECORDS < this.limitRecords) return;
    part.keys = this.settle(number);
    this.limitRecords = Math.min(MAX_RECORDS, Math.max(this.limitRecords, Math.ceil(part.keys * RECORDS_PER_KEY)));
    const end = part.keys * Layout.LANES;
    let at = 0;
    for (; at + Layout.BLOCK_LANES <= end; at += Layout.BLOCK_LANES) this.addBlock(part, this.records, at);
    this.tails.set(this.records.subarray(at, end), number * Layout.BLOCK_LANES);
    this.tailLanes[number] = end - at;
  }

  private addBlock(part: Part, source: Int32Array, from: number): void {
    const block = this.spareBlocks.pop() ?? this.allocateBlocks();
    block.set(source.subarray(from, from + Layout.BLOCK_LANES));
    part.blocks.push(block);
  }

  /** Allocates a block for every part at once, and returns the first. */
  private allocateBlocks(): Int32Array {
    const all = new Int32Array(Layout.PARTS * Layout.BLOCK_LANES);
    for (let end = all.length; end > Layout.BLOCK_LANES; end -= Layout.BLOCK_LANES)
      this.spareBlocks.push(all.subarray(end - Layout.BLOCK_LANES, end));
    return all.subarray(0, Layout.BLOCK_LANES);
  }

  /** Empties a part, and leaves one record for each of its keys in `records`. Returns their number. */
  private settle(number: number): number {
    const part = this.parts[number] as Part;
    const from = number * Layout.BLOCK_LANES;
    const tail = this.tails.subarray(from, from + (this.tailLanes[number] as number));
    const count = part.blocks.length * Layout.BLOCK_RECORDS + tail.length / Layout.LANES;
    if (count === 0) return 0;
    const capacity = 1 << (32 - Math.clz32(count));
    if (this.records.length < capacity * Layout.LANES) {
      this.records = new Int32Array(capacity * Layout.LANES);
      this.table = new Int32Array(capacity * 2);
    } else this.table.fill(0);
    for (const [i, block] of [...part.blocks, tail].entries()) this.records.set(block, i * Layout.BLOCK_LANES);
    const keys = this.applyUpdates(part.keys * Layout.LANES, count * Layout.LANES) / Layout.LANES;
    if (keys > MAX_KEYS) this.isFull = true;
    this.spareBlocks.push(...part.blocks.splice(0));
    part.keys = this.tailLanes[number] = 0;
    return keys;
  }

  /**
   * Merges the updates `records[from, to)` into the keys before them, and returns where the keys now end. A slot of the
   * table holds the position of a key's state, which is never 0.
   */
  private applyUpdates(from: number, to: number): number {
    const { records, table, next } = this;
    const mask = table.length - 1;
    for (let at = 0; at < from; at += Layout.LANES) {
      let slot = (records[at] as number) & mask;
      while (table[slot] !== 0) slot = (slot + 1) & mask;
      table[slot] = at + 3;
    }
    let end = from;
    for (let at = from; at < to; at += Layout.LANES) {
      const a = records[at] as number;
      const b = records[at + 1] as number;
      const noted = records[at + 2] as number;
      const word = records[at + 3] as number;
      const c = noted & ~Layout.NOTE_MASK;
      let slot = a & mask;
      let state = table[slot] as number;
      while (state !== 0 && (records[state - 3] !== a || records[state - 2] !== b || records[state - 1] !== c)) {
        slot = (slot + 1) & mask;
        state = table[slot] as number;
      }
      if (state === 0) {
        table[slot] = state = end + 3;
        records[end] = a;
        records[end + 1] = b;
        records[end + 2] = c;
        records[state] = 0;
        end += Layout.LANES;
      }
      records[state] = next(records[state] as number, noted & Layout.NOTE_MASK, word);
    }
    return end;
  }
}

/** Pads the last one to three bytes with zeros, which is safe because the length is part of the digest. */
function lastWord(key: DataView, from: number, to: number): number {
  let word = 0;
  for (let i = to - 1; i >= from; i--) word = (word << 8) | key.getUint8(i);
  return word;
}

function mix(h: number): number {
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return h ^ (h >>> 16);
}
