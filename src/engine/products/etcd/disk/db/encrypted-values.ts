import type { BoltFile } from '../../../../formats/bbolt/file.ts';
import { counted } from '../../../../model/measure-words.ts';
import type { SnapshotNeed } from '../../../../model/snapshot-file.ts';
import { KeyIndex } from './generations.ts';
import { findUserKey, type KeySpan } from './key-value.ts';

const PREFIX = Buffer.from('k8s:enc:');
/** What follows the prefix: `aescbc:v1:key1:`, or `kms:v2:<name of the provider>:`. */
const HEADER = /^([a-z\d]{1,32}):v\d{1,3}:([\x20-\x39\x3b-\x7e]{1,253}):/;
const MAX_HEADER_BYTES = 300;
const MAX_KEYS = 1000;
const VALUE_TAG = 0x2a;

/**
 * Counts the live values that a Kubernetes API server has encrypted at rest, by the key that opens them. Each such value
 * begins with the provider and the name of its key. The revisions must be added in order.
 */
export class EncryptedValues {
  private readonly keys: { provider: string; name: string; values: number }[] = [];
  /** By the header of a value: 1 + the position in `keys`. */
  private readonly numbers = new Map<string, number>();
  /** Holds that number for each user key, or 0. It is created for the first encrypted value. */
  private index: KeyIndex | null = null;

  /** Takes a `KeyValue` that ends at `end`, and whose user key is at `span`. A tombstone has no value. */
  add(bytes: Buffer, span: KeySpan, end: number): void {
    const number = this.numberOfKey(bytes, findValue(bytes, span.to, end), end);
    if (number !== 0) this.index ??= new KeyIndex((before, _note, now) => this.replace(before, now));
    this.index?.meet(bytes, span.from, span.to, 0, number);
  }

  needs(): SnapshotNeed[] {
    this.index?.finish();
    return this.keys
      .filter(({ values }) => values > 0)
      .map(({ provider, name, values }) => {
        const key =
          provider === 'kms' ? `the KMS provider "${name}" and its key service` : `the ${provider} key "${name}"`;
        const detail = `${key} in the encryption configuration of the API servers, for ${counted(values, 'value')}. The key is not in the snapshot`;
        return { kind: 'encryption-key', provider, name, values, detail };
      });
  }

  private replace(before: number, now: number): number {
    const [old, current] = [this.keys[before - 1], this.keys[now - 1]];
    if (old !== undefined) old.values--;
    if (current !== undefined) current.values++;
    return now;
  }

  private numberOfKey(bytes: Buffer, from: number, end: number): number {
    const after = from + PREFIX.length;
    // Unencrypted objects begin with "k8s\0", so the colon decides quickly.
    if (after > end || bytes[from + 3] !== PREFIX[3] || PREFIX.compare(bytes, from, after) !== 0) return 0;
    const match = HEADER.exec(bytes.toString('latin1', after, Math.min(end, after + MAX_HEADER_BYTES)));
    if (match === null) return 0;
    const [, provider = '', name = ''] = match;
    const label = `${provider}:${name}`;
    if (!this.numbers.has(label) && this.keys.length < MAX_KEYS)
      this.numbers.set(label, this.keys.push({ provider, name, values: 0 }));
    return this.numbers.get(label) ?? 0;
  }
}

/** Steps over the numbers between the key and the value, and over the value's length. Returns `end` without a value. */
function findValue(bytes: Buffer, at: number, end: number): number {
  while (at < end) {
    const tag = bytes[at++] as number;
    while (at < end && (bytes[at++] as number) >= 0x80);
    if (tag === VALUE_TAG) return at;
    if ((tag & 7) !== 0) break;
  }
  return end;
}

/** For a database that could not be scanned in one pass. Damaged pages are skipped. */
export function readEncryptionKeys(bolt: BoltFile): SnapshotNeed[] {
  const values = new EncryptedValues();
  const span = { from: 0, to: 0 };
  for (const { page, cell } of bolt.bucket('key')?.cells({ onDamage: () => {} }) ?? [])
    if (findUserKey(page.bytes, cell.valueStart, cell.end, span)) values.add(page.bytes, span, cell.end);
  return values.needs();
}
