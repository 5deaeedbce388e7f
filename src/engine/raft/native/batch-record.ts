import { readCounter, writeCounter } from './counter.ts';
import { decoded, undecodable, type Decoded } from './decoded.ts';
import {
  decodeEntry,
  encodeEntry,
  ENTRY_OVERHEAD_BYTES,
  type PlacedEntry,
  storedBytes,
  type StoredEntry,
} from './entry-record.ts';
import { type Keyring, NO_KEYS } from './keyring.ts';
import { BODY_OFFSET, emptyFrame, sealFrame, unframeRecord } from './record-frame.ts';

/** First index and count. */
const BATCH_HEADER_BYTES = 12;
/** Most entries of one batch; a segment holds as many. */
const MAX_BATCH_ENTRIES = 65_536;
/** A batch is closed at this many bytes of entries; it always holds at least one. */
export const BATCH_BYTES = 1024 * 1024;

/** A batch that is ready to be written, and the chain hashes of its entries in order. */
interface EncodedBatch {
  readonly record: Buffer;
  readonly chain: readonly Uint8Array[];
}

/** Body of a batch, without the checks of the frame. */
export interface Batch {
  readonly first: number;
  /** Their offsets count from the start of the body. */
  readonly entries: readonly PlacedEntry[];
}

/**
 * A run of neighbouring entries: one value of a segment, under the index of its first entry.
 *
 * ```text
 *  0             8         12                              body of a record frame, type 8
 *  | first index | count c | c entries, one after another |
 *  |     u64     |   u32   | see entry-record.ts          |
 * ```
 */
export function encodeBatch(entries: readonly StoredEntry[], previousChain: Uint8Array, keys = NO_KEYS): EncodedBatch {
  const first = entries[0];
  if (first === undefined || entries.length > MAX_BATCH_ENTRIES)
    throw new RangeError(`a batch of ${entries.length} entries`);
  const record = emptyFrame(entries.reduce((sum, entry) => sum + storedBytes(entry, keys), BATCH_HEADER_BYTES));
  writeCounter(record, BODY_OFFSET, first.index, 'index');
  record.writeUInt32BE(entries.length, BODY_OFFSET + 8);
  const chain: Uint8Array[] = [];
  let [offset, previous, expected] = [BODY_OFFSET + BATCH_HEADER_BYTES, previousChain, first.index];
  for (const entry of entries) {
    if (entry.index !== expected++) throw new RangeError(`entry ${entry.index} follows ${expected - 2} in a batch`);
    const hash = encodeEntry(record, offset, entry, previous, keys);
    chain.push(hash);
    previous = hash;
    offset += storedBytes(entry, keys);
  }
  return { record: sealFrame('batch', record), chain };
}

/** The entries of a batch; payloads and hashes are views of `bytes`. Indexes are checked, the chain is not. */
export function decodeBatch(bytes: Uint8Array, keys = NO_KEYS): Decoded<Batch> {
  const body = unframeRecord('batch', bytes);
  return body.ok ? decodeBatchBody(body.value, keys) : body;
}

function decodeBatchBody(body: Buffer, keys: Keyring): Decoded<Batch> {
  if (body.length < BATCH_HEADER_BYTES)
    return undecodable('record-invalid', `a batch of ${body.length} bytes is shorter than its header`);
  const first = readCounter(body, 0);
  const count = body.readUInt32BE(8);
  if (first === null || first === 0) return undecodable('record-invalid', 'a batch has an impossible first index');
  if (count === 0 || count > MAX_BATCH_ENTRIES || count * ENTRY_OVERHEAD_BYTES > body.length)
    return undecodable('record-invalid', `a batch of ${body.length} bytes says ${count} entries`);
  const entries: PlacedEntry[] = [];
  let offset = BATCH_HEADER_BYTES;
  for (let n = 0; n < count; n++) {
    const decoded = decodeEntry(body, offset, keys);
    if (!decoded.ok) return undecodable(decoded.rule, `batch ${first}: ${decoded.problem}`);
    if (decoded.value.entry.index !== first + n)
      return undecodable(
        'record-invalid',
        `batch ${first}: entry ${decoded.value.entry.index} is stored where ${first + n} belongs`,
      );
    entries.push(decoded.value);
    offset = decoded.value.end;
  }
  if (offset !== body.length)
    return undecodable('record-invalid', `batch ${first} has ${body.length - offset} bytes behind its last entry`);
  return decoded({ first, entries });
}

/**
 * Reads the intact entries of a damaged batch for the offline reader, ignoring the frame's checksum. It stops at the
 * first entry that fails its own check.
 */
export function salvageBatch(bytes: Uint8Array, keys = NO_KEYS): readonly PlacedEntry[] {
  const body = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).subarray(BODY_OFFSET);
  const entries: PlacedEntry[] = [];
  let offset = BATCH_HEADER_BYTES;
  while (entries.length < MAX_BATCH_ENTRIES && offset < body.length) {
    const decoded = decodeEntry(body, offset, keys);
    const before = entries.at(-1)?.entry.index;
    if (!decoded.ok || (before !== undefined && decoded.value.entry.index !== before + 1)) break;
    entries.push(decoded.value);
    offset = decoded.value.end;
  }
  return entries;
}
