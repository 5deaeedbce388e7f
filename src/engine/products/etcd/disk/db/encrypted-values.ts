import { viewOf } from '../../../../formats/bbolt/bytes.ts';
import type { BoltFile } from '../../../../formats/bbolt/file.ts';
import { counted } from '../../../../model/measure-words.ts';
import type { SnapshotNeed } from '../../../../model/snapshot-file.ts';
import { KeyIndex } from './key-index.ts';
import { findKeyAndValue, type KeySpan } from './key-value.ts';

const PREFIX = 'k8s:enc:';
/** What follows the prefix: `aescbc:v1:key1:`, or `kms:v2:<name of the provider>:`. */
const HEADER = /^([a-z\d]{1,32}):v\d{1,3}:([\x20-\x39\x3b-\x7e]{1,253}):/;
const MAX_HEADER_BYTES = 300;
const MAX_KEYS = 1000;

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
  /** Most values have the same header as the one before. */
  private last: { header: string; number: number } | null = null;

  /** Takes a `KeyValue` that ends at `end`, with the positions from `findKeyAndValue`. A tombstone has no value. */
  add(bytes: DataView, span: KeySpan, valueAt: number, end: number): void {
    const number = startsWith(bytes, valueAt, end, PREFIX) ? this.numberOfKey(bytes, valueAt + PREFIX.length, end) : 0;
    if (number !== 0) this.index ??= new KeyIndex(this.replace.bind(this));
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

  private replace(before: number, _note: number, now: number): number {
    const old = before === 0 ? undefined : this.keys[before - 1];
    const current = now === 0 ? undefined : this.keys[now - 1];
    if (old !== undefined) old.values--;
    if (current !== undefined) current.values++;
    return now;
  }

  private numberOfKey(bytes: DataView, from: number, end: number): number {
    if (this.last !== null && startsWith(bytes, from, end, this.last.header)) return this.last.number;
    const header = Buffer.from(bytes.buffer, bytes.byteOffset + from, Math.min(end - from, MAX_HEADER_BYTES));
    const match = HEADER.exec(header.toString('latin1'));
    if (match === null) return 0;
    const [, provider = '', name = ''] = match;
    const label = `${provider}:${name}`;
    if (!this.numbers.has(label) && this.keys.length < MAX_KEYS)
      this.numbers.set(label, this.keys.push({ provider, name, values: 0 }));
    this.last = { header: match[0], number: this.numbers.get(label) ?? 0 };
    return this.last.number;
  }
}

function startsWith(bytes: DataView, at: number, end: number, text: string): boolean {
  if (at + text.length > end) return false;
  for (let i = 0; i < text.length; i++) if (bytes.getUint8(at + i) !== text.charCodeAt(i)) return false;
  return true;
}

/** For a database that could not be scanned in one pass. Damaged pages are skipped. */
export function readEncryptionKeys(bolt: BoltFile): SnapshotNeed[] {
  const values = new EncryptedValues();
  const span = { from: 0, to: 0 };
  for (const { page, cell } of bolt.bucket('key')?.cells({ onDamage: () => {} }) ?? []) {
    const valueAt = findKeyAndValue(page.bytes, cell.valueStart, cell.end, span);
    if (valueAt >= 0) values.add(viewOf(page.bytes), span, valueAt, cell.end);
  }
  return values.needs();
}
