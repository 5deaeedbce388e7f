import zlib from 'node:zlib';
import { type Key, keyToBytes } from '../../../disk/keys.ts';
import { ProtobufReader } from '../../../formats/protobuf.ts';
import type { LogIndex } from '../../../model/raft.ts';
import type { LogEntry, LogRecord } from '../../../model/reading.ts';
import { decodeRequests, type EtcdRequest, findField } from '../data/requests.ts';
import { type DbState, mayEndRejections } from './lost-write.ts';
import { makesRevision } from './member-writes.ts';

/** The field of a put in InternalRaftRequest (etcd v3.6.14, raft_internal.proto). */
const PUT = 4;

/** A put or a row as numbers. Each includes both lengths, which damage usually leaves as they are. */
export interface PairDigest {
  readonly whole: number;
  readonly key: number;
  readonly value: number;
}

export function digestPair(key: Uint8Array, value: Uint8Array): PairDigest {
  const sizes = (Math.imul(key.length, 0x9e37_79b1) + value.length) & 0xf_ffff;
  const [ofKey, ofValue] = [zlib.crc32(key), zlib.crc32(value)];
  const join = (high: number, low: number): number => (high & 0xf_ffff) * 2 ** 32 + (low >>> 0);
  return {
    whole: join((ofKey >>> 12) ^ sizes, Math.imul(ofKey, 0x85eb_ca6b) ^ ofValue),
    key: join(sizes, ofKey),
    value: join(sizes, ofValue),
  };
}

export interface LoggedPut {
  readonly index: LogIndex;
  readonly key: Key;
  /** Valid until the next put is read. */
  readonly value: Uint8Array;
  readonly digest: PairDigest;
  /** Nothing can have kept it from taking effect. */
  readonly isCertain: boolean;
  /** The revision that its key had to be at, if that was its only condition. 0 stands for an absent key. */
  readonly expected: number | null;
  /** Clients repeat such a put although the key has its value, as with "create it unless it exists". */
  readonly mayBeRepeat: boolean;
}

/** Reads the puts of the applied entries. The log does not show which of them took effect. */
export class PutReader {
  /** The most and the fewest revisions that the entries which were read can have created. */
  readonly revisions = { most: 0, fewest: 0 };
  /** The keys of puts that keep the previous value, which is not in their entry. */
  readonly keptKeys = new Set<Key>();
  private readonly decode: (entry: LogEntry) => EtcdRequest | null;

  constructor(private readonly db: DbState) {
    this.decode = decodeRequests(db.authEnabled || db.alarms.length > 0);
  }

  *read(records: Iterable<LogRecord>): Generator<LoggedPut> {
    for (const record of records) if (record.type === 'entry') yield* this.putsOf(record);
  }

  putsOf(entry: LogEntry): LoggedPut[] {
    const { kind, data, index } = entry;
    if (kind !== 'command') return [];
    const request = this.decode(entry);
    if (!makesRevision(data, 0, data.length)) {
      if (mayEndRejections(entry)) this.revisions.fewest = 0;
      return [];
    }
    if (index > (this.db.consistentIndex ?? 0)) return [];
    this.revisions.most += 1;
    if (request === null) return [];
    const { conditions, onSuccess, onFailure, mayFail } = request;
    const isCertain = !mayFail && findField(new ProtobufReader(data), PUT) !== null;
    if (isCertain) this.revisions.fewest += 1;
    const [only] = conditions.length === 1 ? conditions : [];
    const puts: LoggedPut[] = [];
    for (const [at, operation] of [...onSuccess, ...onFailure].entries()) {
      if (operation.kind !== 'put') continue;
      const { key, value } = operation;
      if (value === undefined) {
        this.keptKeys.add(key);
        continue;
      }
      const expected = at < onSuccess.length && only?.key === key && 'revision' in only ? only.revision : null;
      const mayBeRepeat = conditions.length > 0 && (expected ?? 0) === 0;
      puts.push({ index, key, value, digest: digestPair(keyToBytes(key), value), isCertain, expected, mayBeRepeat });
    }
    return puts;
  }
}

/** The digests of puts, in eight bytes each. All are added before the first is looked up. */
export class PutSet {
  private items = new Float64Array(1024);
  private isSorted = false;
  size = 0;

  add({ digest, mayBeRepeat }: LoggedPut): void {
    if (this.size === this.items.length) {
      const larger = new Float64Array(2 * this.size);
      larger.set(this.items);
      this.items = larger;
    }
    this.items[this.size++] = 2 * digest.whole + (mayBeRepeat ? 0 : 1);
  }

  /** Equal puts share a slot. It is -1 if there is no such put. */
  slotOf(whole: number): number {
    const at = this.countBelow(2 * whole);
    return at < this.size && this.digestAt(at) === whole ? at : -1;
  }

  digestAt(slot: number): number {
    return Math.floor((this.items[slot] as number) / 2);
  }

  countAt(slot: number): number {
    return this.countBelow(2 * this.digestAt(slot) + 2) - slot;
  }

  /** Whether that holds for all puts of a slot. */
  mayBeRepeat(slot: number): boolean {
    return (this.items[slot + this.countAt(slot) - 1] as number) % 2 === 0;
  }

  private countBelow(item: number): number {
    if (!this.isSorted) this.items.subarray(0, this.size).sort();
    this.isSorted = true;
    let [low, high] = [0, this.size];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.items[middle] as number) < item) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
