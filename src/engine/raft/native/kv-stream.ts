import { StorageDamagedError } from '../ports/damage.ts';
import { ByteBuilder, ByteCursor } from './byte-cursor.ts';
import { KV_MAX_KEY_BYTES, KV_MAX_VALUE_BYTES } from './kv-messages.ts';

const MAGIC: Uint8Array = Uint8Array.of(0x52, 0x49, 0x4b, 0x56);
const HEAD_BYTES = MAGIC.length + 1;
/** An empty frame that follows the sessions, if there are any. */
export const END_OF_SESSIONS: Uint8Array = new Uint8Array(4);

/** First bytes of the kv content of a snapshot: `RIKV` and its version, 2 where client sessions come before the keys. */
export function streamHead(hasSessions: boolean): Uint8Array {
  return Uint8Array.of(...MAGIC, hasSessions ? 2 : 1);
}

/** A stored record: a pair of the state machine, or an answer kept for a client session. */
export interface KvFrame {
  readonly of: 'pairs' | 'sessions';
  readonly record: Uint8Array;
  /** The offset of the frame's length field in the content. */
  readonly offset: number;
  readonly length: number;
}

const LENGTH_BYTES = 4;
const MAX_RECORD_BYTES = KV_MAX_KEY_BYTES + KV_MAX_VALUE_BYTES + 64;

/**
 * A stored record with its length before it: the content of a snapshot is the head, then one frame per key in order of
 * places.
 */
export function frameOf(record: Uint8Array): Uint8Array {
  return new ByteBuilder(LENGTH_BYTES + record.length).bytes(record).build();
}

/**
 * The stored records of a kv snapshot's content, holding about one record and one chunk in memory.
 * @throws {RangeError} At a wrong head, a record above the limit, or an early end.
 */
export async function* readKvStream(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<KvFrame> {
  let held: Uint8Array[] = [];
  let heldBytes = 0;
  let wantedBytes = HEAD_BYTES;
  let offset = HEAD_BYTES;
  let of: KvFrame['of'] | null = null;
  for await (const chunk of chunks) {
    if (chunk.length === 0) continue;
    held.push(chunk);
    heldBytes += chunk.length;
    if (heldBytes < wantedBytes) continue; // joins once per record, not once per chunk
    let bytes = held.length === 1 ? chunk : held.reduce((out, part) => out.raw(part), new ByteBuilder()).build();
    if (of === null) {
      const version = bytes[MAGIC.length];
      if (MAGIC.some((byte, at) => bytes[at] !== byte) || (version !== 1 && version !== 2))
        throw new RangeError('content does not begin with RIKV, version 1 or 2');
      bytes = bytes.subarray(HEAD_BYTES);
      of = version === 2 ? 'sessions' : 'pairs';
    }
    while (bytes.length >= (wantedBytes = frameBytes(bytes))) {
      if (wantedBytes > LENGTH_BYTES)
        yield { of, record: bytes.subarray(LENGTH_BYTES, wantedBytes), offset, length: wantedBytes };
      else if (of === 'sessions') of = 'pairs';
      else throw new RangeError('an empty record');
      bytes = bytes.subarray(wantedBytes);
      offset += wantedBytes;
    }
    [held, heldBytes] = bytes.length === 0 ? [[], 0] : [[bytes], bytes.length];
  }
  if (of !== 'pairs' || heldBytes > 0) throw new RangeError(`content ends ${wantedBytes - heldBytes} bytes early`);
}

/** The same for a member's own snapshot. @throws {StorageDamagedError} When the content breaks the format. */
export async function* readStoredKvStream(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<KvFrame> {
  try {
    yield* readKvStream(chunks);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw new StorageDamagedError('snapshot-content', 'snapshot', error.message, { cause: error });
  }
}

function frameBytes(bytes: Uint8Array): number {
  if (bytes.length < LENGTH_BYTES) return LENGTH_BYTES;
  const length = new ByteCursor(bytes).u32();
  if (length > MAX_RECORD_BYTES) throw new RangeError(`record of ${length} bytes, limit ${MAX_RECORD_BYTES}`);
  return LENGTH_BYTES + length;
}
