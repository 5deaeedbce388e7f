import crypto from 'node:crypto';
import type { RecordSink } from '../../disk/snapshots/reader.ts';
import { type KeptValue, ValueStore } from '../../sites/paths/value-store.ts';

export type Difference = 'added' | 'changed' | 'removed' | 'same';

const PAGE_RECORDS = 1 << 14;
/** A record has three words of the hash of its name, and the number of its type. */
const WORDS = 4;
const TYPE = 3;
const NAMES_AT_ONCE_CHARACTERS = 1 << 17;
/** In the place of a digest. */
const ABSENT = 0;

interface Page {
  readonly words: Int32Array;
  /** For each record, those of its values in the older and in the newer snapshot. */
  readonly digests: Float64Array;
}

/**
 * The records of two snapshots, in about 45 bytes of memory each. A name counts by 96 bits of a salted hash, and a
 * value by 48 bits. The names themselves go to a `ValueStore`, and are read again only if they differ.
 */
export class RecordTable {
  private count = 0;
  private readonly pages: Page[] = [];
  /** A hash table of the numbers of the records, counted from 1. It is at most half full. */
  private slots = new Uint32Array(1024);
  private readonly types = new Map<string, number>();
  private readonly salt = crypto.randomBytes(8).toString('hex');
  private readonly store = new ValueStore();
  /** The keys in the order of the records: those in the store, and then those that wait for it. */
  private readonly stored: { count: number; keys: KeptValue }[] = [];
  private waiting: string[] = [];
  private waitingCharacters = 0;

  sinkFor(side: 'older' | 'newer'): RecordSink {
    const set = (type: string, key: string, digest: number): void => {
      const number = this.findOrAdd(type, key);
      this.pageOf(number).digests[2 * (number % PAGE_RECORDS) + (side === 'older' ? 0 : 1)] = digest;
    };
    return {
      put: (type, key, value) => set(type, key, digestOf(value)),
      delete: (type, key) => set(type, key, ABSENT),
    };
  }

  /** Visits each record that one of the snapshots has. `readKey` works only during the call. */
  compare(visit: (type: string, difference: Difference, readKey: () => string) => void): void {
    this.storeKeys();
    const types = [...this.types.keys()];
    let number = 0;
    for (const { count, keys } of this.stored) {
      const first = number;
      let read: string[] | undefined;
      const readKey = (): string => (read ??= JSON.parse(keys.read().toString()) as string[])[number - first] as string;
      for (; number < first + count; number++) {
        const { words, digests } = this.pageOf(number);
        const at = number % PAGE_RECORDS;
        const [older, newer] = [digests[2 * at], digests[2 * at + 1]];
        if (older === ABSENT && newer === ABSENT) continue;
        const difference =
          older === newer ? 'same' : older === ABSENT ? 'added' : newer === ABSENT ? 'removed' : 'changed';
        visit(types[words[WORDS * at + TYPE] as number] as string, difference, readKey);
      }
    }
  }

  private findOrAdd(type: string, key: string): number {
    const typeNumber = this.types.get(type) ?? this.types.set(type, this.types.size).size - 1;
    const hash = crypto.hash('sha256', `${this.salt}${typeNumber} ${key}`, 'binary');
    const [a, b, c] = [wordOf(hash, 0), wordOf(hash, 4), wordOf(hash, 8)];
    const mask = this.slots.length - 1;
    let slot = a & mask;
    for (; this.slots[slot] !== 0; slot = (slot + 1) & mask) {
      const number = (this.slots[slot] as number) - 1;
      const [{ words }, at] = [this.pageOf(number), WORDS * (number % PAGE_RECORDS)];
      if (words[at] === a && words[at + 1] === b && words[at + 2] === c) return number;
    }
    const number = this.count++;
    if (number % PAGE_RECORDS === 0)
      this.pages.push({ words: new Int32Array(WORDS * PAGE_RECORDS), digests: new Float64Array(2 * PAGE_RECORDS) });
    this.pageOf(number).words.set([a, b, c, typeNumber], WORDS * (number % PAGE_RECORDS));
    this.slots[slot] = number + 1;
    if (2 * this.count > this.slots.length) this.grow();
    this.waiting.push(key);
    if ((this.waitingCharacters += key.length + 1) > NAMES_AT_ONCE_CHARACTERS) this.storeKeys();
    return number;
  }

  private grow(): void {
    const slots = (this.slots = new Uint32Array(2 * this.slots.length));
    const mask = slots.length - 1;
    for (let number = 0; number < this.count; number++) {
      let slot = (this.pageOf(number).words[WORDS * (number % PAGE_RECORDS)] as number) & mask;
      while (slots[slot] !== 0) slot = (slot + 1) & mask;
      slots[slot] = number + 1;
    }
  }

  private storeKeys(): void {
    this.stored.push({ count: this.waiting.length, keys: this.store.keep(Buffer.from(JSON.stringify(this.waiting))) });
    [this.waiting, this.waitingCharacters] = [[], 0];
  }

  private pageOf(number: number): Page {
    return this.pages[Math.floor(number / PAGE_RECORDS)] as Page;
  }
}

/** Never `ABSENT`. A hash as text costs half as much as one in a buffer. */
function digestOf(value: Uint8Array): number {
  const hash = crypto.hash('sha256', value, 'binary');
  return 1 + (wordOf(hash, 0) >>> 0) * 0x1_0000 + (wordOf(hash, 4) >>> 16);
}

function wordOf(hash: string, at: number): number {
  return (
    (hash.charCodeAt(at) << 24) |
    (hash.charCodeAt(at + 1) << 16) |
    (hash.charCodeAt(at + 2) << 8) |
    hash.charCodeAt(at + 3)
  );
}
