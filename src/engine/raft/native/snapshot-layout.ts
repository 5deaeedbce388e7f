import { asBuffer, readCounter, writeCounter } from '../../model/bytes.ts';
import { crc32c } from '../../system/crc32c.ts';
import { decoded, undecodable, type Decoded } from '../../model/decoded.ts';
import { FRAME_BYTES, frameRecord, unframeRecord, BODY_OFFSET, emptyFrame, sealFrame } from './record-frame.ts';
import { CHUNK_BYTES, encodeManifest, MAX_MANIFEST_BYTES, parseManifest, chunkBytes } from './snapshot-manifest.ts';
import type { SnapshotManifest } from '../ports/snapshot-files.ts';
import { ENVELOPE_BYTES, keyIdOf, type Keyring, NO_KEYS } from '../../model/keyring.ts';
import { ByteBuilder, ByteCursor } from './byte-cursor.ts';

/**
 * A snapshot file, `<id>.snap`. Content first, manifest behind it: whoever writes knows the digest only at the end.
 *
 * ```text
 *  0          8          16
 *  | RISNAP01 | reserved | chunk 0 | chunk 1 | ... | manifest | trailer |
 *  | 8 bytes  |   8 x 0  | frames of type 9        | type 10  | 32 bytes|
 *
 *  chunk, body of its frame:          trailer, the last 32 bytes of the file:
 *  0           4                      0                 8                 16     20         24         32
 *  | number    | content    |         | manifest offset | manifest length | zero | crc32c   | RISNAPND |
 *  | u32, at 0 | up to 1 MiB|         | u64             | u64             | u32  | of 0..20 | 8 bytes  |
 * ```
 *
 * Every chunk but the last is whole, so that any offset of the content is found without an index.
 */
export const SNAPSHOT_HEADER_BYTES = 16;
export const TRAILER_BYTES = 32;
/** The suffixes of a finished file, and of one that is being written. */
export const SNAPSHOT_SUFFIX = '.snap';
export const PART_SUFFIX = '.part';

const MAGIC = 'RISNAP01';
const END_MAGIC = 'RISNAPND';
/** The header of a saved snapshot that no majority has confirmed. A member never writes it. */
export const UNCONFIRMED_HEADER = Buffer.from(`${MAGIC}UNCONFRM`, 'ascii');

/** The position of the manifest. */
interface SnapshotTrailer {
  readonly manifestOffset: number;
  readonly manifestBytes: number;
}

export function encodeSnapshotHeader(): Buffer {
  const header = Buffer.alloc(SNAPSHOT_HEADER_BYTES);
  header.write(MAGIC, 0, 'ascii');
  return header;
}

export function checkSnapshotHeader(bytes: Uint8Array): Decoded<null> {
  return encodeSnapshotHeader().equals(bytes) || UNCONFIRMED_HEADER.equals(bytes)
    ? decoded(null)
    : undecodable('record-damaged', 'the file does not begin as a snapshot does');
}

/** Place of a chunk in the file, in bytes. */
export function chunkOffset(number: number, keyId?: string): number {
  return SNAPSHOT_HEADER_BYTES + number * (contentOverhead(keyId) + CHUNK_BYTES);
}

/** Where the chunks of a file end, or the patches of an increment: its manifest begins there. */
export function contentEnd({ base, chunks, bytes, keyId }: SnapshotManifest): number {
  const stored = base?.patches.reduce((sum, patch) => sum + patch, 0) ?? chunks * contentOverhead(keyId) + bytes;
  return SNAPSHOT_HEADER_BYTES + stored;
}

export function encodeChunk(number: number, content: Uint8Array, key: ContentKey | null = null): Buffer {
  if (content.length === 0 || content.length > CHUNK_BYTES) throw new RangeError(`chunk of ${content.length} bytes`);
  return frameContent('chunk', number, content, key);
}

/** The memory for one chunk after another. Content that is not encrypted gets its frame without being copied. */
export class ChunkBuffer {
  readonly #frame = emptyFrame(NUMBER_BYTES + CHUNK_BYTES);
  readonly content = this.#frame.subarray(BODY_OFFSET + NUMBER_BYTES);

  /** Encodes the first `bytes` of `content`. The result is valid until `content` changes. */
  encode(number: number, bytes: number, key: ContentKey | null): Buffer {
    if (key !== null) return encodeChunk(number, this.content.subarray(0, bytes), key);
    this.#frame.writeUInt32BE(number, BODY_OFFSET);
    return sealFrame('chunk', this.#frame.subarray(0, contentOverhead(undefined) + bytes));
  }
}

/** Returns the content of a chunk that is exactly `bytes`, as a view if it is not encrypted. */
export function decodeChunk(bytes: Uint8Array, number: number, key: ContentKey | null = null): Decoded<Buffer> {
  const content = unframeContent('chunk', number, bytes, key);
  if (!content.ok || content.value.length <= CHUNK_BYTES) return content;
  return undecodable('record-invalid', `chunk of ${content.value.length} bytes`);
}

/** Encodes the manifest and the trailer of a file whose chunks end at `offset`. */
export function encodeSnapshotEnd(manifest: SnapshotManifest, offset: number): Buffer {
  const record = frameRecord('manifest', encodeManifest(manifest));
  const trailer = Buffer.alloc(TRAILER_BYTES);
  writeCounter(trailer, 0, offset, 'manifest offset');
  writeCounter(trailer, 8, record.length, 'manifest length');
  trailer.writeUInt32BE(crc32c(trailer.subarray(0, 20)), 20);
  trailer.write(END_MAGIC, 24, 'ascii');
  return Buffer.concat([record, trailer]);
}

/** Reads the last 32 bytes of a file of `fileBytes`. */
export function decodeTrailer(bytes: Uint8Array, fileBytes: number): Decoded<SnapshotTrailer> {
  const trailer = asBuffer(bytes);
  if (trailer.length !== TRAILER_BYTES || trailer.toString('latin1', 24) !== END_MAGIC)
    return undecodable('record-damaged', 'the file does not end as a snapshot does');
  if (trailer.readUInt32BE(20) !== crc32c(trailer.subarray(0, 20)))
    return undecodable('record-damaged', 'the checksum of the trailer does not hold');
  const manifestOffset = readCounter(trailer, 0);
  const manifestBytes = readCounter(trailer, 8);
  if (
    manifestOffset === null ||
    manifestBytes === null ||
    manifestBytes > MAX_MANIFEST_BYTES + FRAME_BYTES ||
    manifestOffset + manifestBytes + TRAILER_BYTES !== fileBytes
  ) {
    return undecodable('record-invalid', `the trailer does not fit a file of ${fileBytes} bytes`);
  }
  return decoded({ manifestOffset, manifestBytes });
}

/** Reads the manifest's frame and checks that the chunks it counts end where it begins. */
export function decodeManifestRecord(bytes: Uint8Array, manifestOffset: number): Decoded<SnapshotManifest> {
  const body = unframeRecord('manifest', bytes);
  if (!body.ok) return body;
  try {
    const manifest = parseManifest(body.value);
    const end = contentEnd(manifest);
    return end === manifestOffset
      ? decoded(manifest)
      : undecodable('record-invalid', `the chunks end at byte ${end}, the manifest begins at ${manifestOffset}`);
  } catch (error) {
    if (error instanceof RangeError) return undecodable('record-invalid', error.message);
    throw error;
  }
}

const NUMBER_BYTES = 4;

/** The key of an encrypted snapshot file, and the entry that its content is bound to. */
export interface ContentKey {
  readonly keys: Keyring;
  readonly id: string;
  readonly term: number;
  readonly index: number;
}

type Position = Pick<SnapshotManifest, 'term' | 'index'>;

/** The key of an existing file, or null if it is not encrypted. */
function keyOfFile({ keyId, term, index }: SnapshotManifest, keys: Keyring): ContentKey | null {
  return keyId === undefined ? null : { keys, id: keyId, term, index };
}

/** The key for a new file. */
export function keyForFile({ term, index }: Position, keys: Keyring): ContentKey | null {
  return keys.currentId === null ? null : { keys, id: keys.currentId, term, index };
}

/** What a chunk or patch takes in its file beside its content. */
export function contentOverhead(keyId: string | undefined): number {
  return FRAME_BYTES + NUMBER_BYTES + (keyId === undefined ? 0 : ENVELOPE_BYTES);
}

/** A chunk or a patch: a record frame around `u32 number, content`. With a key the content is an envelope. */
function frameContent(type: 'chunk' | 'patch', number: number, content: Uint8Array, key: ContentKey | null): Buffer {
  const stored = key?.keys.encrypt(content, associatedData(type, number, key)) ?? content;
  const record = emptyFrame(NUMBER_BYTES + stored.length);
  record.writeUInt32BE(number, BODY_OFFSET);
  record.set(stored, BODY_OFFSET + NUMBER_BYTES);
  return sealFrame(type, record);
}

/** Returns the content of a frame that is exactly `bytes`. `record-encrypted` means that only its key is missing. */
function unframeContent(
  type: 'chunk' | 'patch',
  number: number,
  bytes: Uint8Array,
  key: ContentKey | null,
): Decoded<Buffer> {
  const body = unframeRecord(type, bytes);
  if (!body.ok) return body;
  if (body.value.length <= NUMBER_BYTES) return undecodable('record-invalid', `${type} of ${body.value.length} bytes`);
  const found = body.value.readUInt32BE(0);
  if (found !== number)
    return undecodable('record-invalid', `${type} ${found} is stored where ${type} ${number} belongs`);
  const stored = body.value.subarray(NUMBER_BYTES);
  if (key === null) return decoded(stored);
  if (keyIdOf(stored) !== key.id)
    return undecodable('record-invalid', `${type} ${number} is not encrypted with key ${key.id}`);
  const content = key.keys.decrypt(stored, associatedData(type, number, key));
  return content.ok ? content : undecodable(content.rule, `${type} ${number} ${content.problem}`);
}

function associatedData(type: string, number: number, { term, index }: Position): Buffer {
  return Buffer.from(`${type} ${term} ${index} ${number}`);
}

/** A stretch of content: new bytes, or a place in the content of the base. */
export type Piece = Uint8Array | { readonly baseOffset: number; readonly length: number };

const NEW = 0;
const OF_BASE = 1;

/**
 * An increment holds a patch where a full snapshot holds a chunk. Its pieces, one after another, give that chunk.
 *
 * ```text
 *  patch, body of its frame:    new bytes:                     bytes of the base, in rising order:
 *  | number | pieces |          | 0  | length n | n bytes |    | 1  | length | offset |
 *  |  u32   |        |          | u8 |   u32    |         |    | u8 |  u32   |  u64   |
 * ```
 */
export function encodePatch(number: number, pieces: readonly Piece[], key: ContentKey | null = null): Buffer {
  const out = new ByteBuilder();
  for (const piece of pieces) {
    if (piece instanceof Uint8Array) out.u8(NEW).bytes(piece);
    else out.u8(OF_BASE).u32(piece.length).u64(piece.baseOffset);
  }
  return frameContent('patch', number, out.build(), key);
}

/** The pieces of a patch that is exactly `bytes`. They fill its chunk, and none reaches beyond the base. */
export function decodePatch(
  bytes: Uint8Array,
  expected: { readonly number: number; readonly chunkBytes: number; readonly baseBytes: number },
  key: ContentKey | null = null,
): Decoded<Piece[]> {
  const body = unframeContent('patch', expected.number, bytes, key);
  if (!body.ok) return body;
  const from = new ByteCursor(body.value);
  const pieces: Piece[] = [];
  let [filled, baseEnd] = [0, 0];
  try {
    while (from.remaining > 0) {
      const kind = from.u8();
      if (kind !== NEW && kind !== OF_BASE) throw new RangeError(`a piece of kind ${kind}`);
      const piece = kind === NEW ? from.bytes() : { length: from.u32(), baseOffset: from.u64() };
      pieces.push(piece);
      filled += piece.length;
      if (piece instanceof Uint8Array) continue;
      if (piece.baseOffset < baseEnd) throw new RangeError('its pieces are out of order');
      baseEnd = piece.baseOffset + piece.length;
    }
    if (baseEnd > expected.baseBytes)
      throw new RangeError(`it needs ${baseEnd} bytes of a base of ${expected.baseBytes}`);
    if (filled !== expected.chunkBytes) throw new RangeError(`it gives ${filled} bytes, not ${expected.chunkBytes}`);
    return decoded(pieces);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return undecodable('record-invalid', `patch ${expected.number}: ${error.message}`);
  }
}

/** Yields the reads it needs and takes their bytes, so the engine can await them and the offline reader need not. */
type Reading<File> = Generator<
  { readonly file: File; readonly offset: number; readonly length: number },
  Decoded<Uint8Array>,
  Uint8Array
>;

/** The content of a snapshot file; that of an increment is put together from its chain. Holds one chunk for each file. */
export class SnapshotContent<File> {
  readonly #patchOffsets = [SNAPSHOT_HEADER_BYTES];
  readonly #key: ContentKey | null;
  #held: { readonly number: number; readonly content: Uint8Array } | null = null;

  constructor(
    readonly file: File,
    readonly manifest: SnapshotManifest,
    readonly base: SnapshotContent<File> | null,
    keys = NO_KEYS,
  ) {
    this.#key = keyOfFile(manifest, keys);
    let offset = SNAPSHOT_HEADER_BYTES;
    for (const bytes of manifest.base?.patches ?? []) this.#patchOffsets.push((offset += bytes));
  }

  /** This one, its base, and so on down to the full snapshot. */
  get chain(): SnapshotContent<File>[] {
    return [this, ...(this.base?.chain ?? [])];
  }

  /** Where a chunk, or its patch, lies in this file. */
  offsetOf(number: number): number {
    return this.base === null ? chunkOffset(number, this.#key?.id) : (this.#patchOffsets[number] ?? 0);
  }

  *chunk(number: number): Reading<File> {
    if (this.#held?.number === number) return decoded(this.#held.content);
    const chunk = yield* this.base === null ? this.#stored(number) : this.#patched(number, this.base);
    if (chunk.ok) this.#held = { number, content: chunk.value };
    return chunk;
  }

  *#stored(number: number): Reading<File> {
    const bytes = chunkBytes(this.manifest, number);
    const record = yield {
      file: this.file,
      offset: this.offsetOf(number),
      length: bytes + contentOverhead(this.#key?.id),
    };
    const chunk = decodeChunk(record, number, this.#key);
    if (!chunk.ok || chunk.value.length === bytes) return chunk;
    return undecodable('record-invalid', `it holds ${chunk.value.length} bytes instead of ${bytes}`);
  }

  *#patched(number: number, base: SnapshotContent<File>): Reading<File> {
    const offset = this.offsetOf(number);
    const record = yield { file: this.file, offset, length: this.offsetOf(number + 1) - offset };
    const content = new Uint8Array(chunkBytes(this.manifest, number));
    const expected = { number, chunkBytes: content.length, baseBytes: base.manifest.bytes };
    const pieces = decodePatch(record, expected, this.#key);
    if (!pieces.ok) return pieces;
    let at = 0;
    for (const piece of pieces.value) {
      if (piece instanceof Uint8Array) content.set(piece, at);
      else {
        const copied = yield* base.#copy(piece.baseOffset, content.subarray(at, at + piece.length));
        if (!copied.ok) return copied;
      }
      at += piece.length;
    }
    return decoded(content);
  }

  *#copy(offset: number, into: Uint8Array): Reading<File> {
    for (let done = 0; done < into.length;) {
      const [number, from] = [Math.floor((offset + done) / CHUNK_BYTES), (offset + done) % CHUNK_BYTES];
      const chunk = yield* this.chunk(number);
      if (!chunk.ok)
        return undecodable(chunk.rule, `its base ${this.manifest.id}, byte ${this.offsetOf(number)}: ${chunk.problem}`);
      const part = chunk.value.subarray(from, from + into.length - done);
      into.set(part, done);
      done += part.length;
    }
    return decoded(into);
  }
}
