import { KV_MAX_KEY_BYTES, KV_MAX_VALUE_BYTES } from '../../native/kv-command.ts';
import type { KvEvent } from '../../native/kv-query.ts';
import {
  afterPrefix,
  compareBytes,
  type KvRecord,
  MAX_PLACE_BYTES,
  PLAIN_KEY_BYTES,
  startsWith,
} from '../../native/kv-record.ts';
import type { KvStateHash } from '../../native/kv-state-hash.ts';
import { pooledCopy } from '../../native/pooled-bytes.ts';
import type { LayeredState } from './layered-state.ts';
import type { Table } from './program.ts';

type Change = Exclude<KvEvent, { kind: 'lost' }>;

/** The table as a program sees it while its command at `index` is applied: keeps the digest, and what was changed. */
export class OpenTable implements Table {
  private index = 0;
  private changes: Change[] = [];
  /** What was looked up last: a command that reads a key mostly writes it next. */
  private found: { readonly key: Uint8Array; readonly record: KvRecord | null } | null = null;

  constructor(
    private readonly state: LayeredState,
    private readonly hash: KvStateHash,
  ) {}

  /** Runs one command; gives its result and what it changed. */
  at<T>(index: number, run: () => T): { readonly result: T; readonly changes: readonly Change[] } {
    this.index = index;
    this.changes = [];
    this.found = null;
    const result = run();
    return { result, changes: this.changes };
  }

  get(key: Uint8Array): KvRecord | null {
    if (this.found?.key !== key) this.found = { key, record: this.state.get(key) };
    return this.found.record;
  }

  *range(prefix: Uint8Array, from: Uint8Array | null = null): Generator<readonly [Uint8Array, KvRecord]> {
    const start = prefix.subarray(0, PLAIN_KEY_BYTES);
    // LMDB throws on a bound that is longer than its keys. One byte beyond the longest place selects the same rows.
    const begin = from !== null && compareBytes(from, start) > 0 ? from.subarray(0, MAX_PLACE_BYTES + 1) : start;
    for (const found of this.state.range(begin, afterPrefix(start))) if (startsWith(found[1].key, prefix)) yield found; // a long prefix ends beyond what places tell apart
  }

  put(key: Uint8Array, value: Uint8Array): void {
    if (key.length === 0 || key.length > KV_MAX_KEY_BYTES || value.length > KV_MAX_VALUE_BYTES)
      throw new Error(
        `a row of ${key.length} and ${value.length} bytes cannot be read again: the program has to refuse it`,
      );
    const before = this.get(key);
    if (before !== null) this.hash.remove(before.key, before.value, before.revision);
    // Copies: what was decoded are views into an entry, which must not be kept alive by one small value.
    const record = { key: pooledCopy(key), value: pooledCopy(value), revision: this.index };
    this.hash.add(record.key, record.value, record.revision);
    this.state.set(record);
    this.found = null;
    this.changes.push({ kind: 'put', key: record.key, value: record.value, revision: record.revision });
  }

  delete(key: Uint8Array): void {
    const before = this.get(key);
    if (before === null) return;
    this.hash.remove(before.key, before.value, before.revision);
    this.state.delete(before.key);
    this.found = null;
    this.changes.push({ kind: 'delete', key: before.key, revision: this.index });
  }
}
