import { asBuffer, readCounter, writeCounter } from './counter.ts';
import { crc32c } from './crc32c.ts';
import { decoded, undecodable, type Decoded } from './decoded.ts';
import { FRAME_BYTES, frameRecord, unframeRecord, BODY_OFFSET, emptyFrame, sealFrame } from './record-frame.ts';
import { CHUNK_BYTES, encodeManifest, MAX_MANIFEST_BYTES, parseManifest } from './snapshot-manifest.ts';
import type { SnapshotManifest } from '../ports/snapshot-files.ts';
import { ENVELOPE_BYTES, keyIdOf, type Keyring } from './keyring.ts';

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
  return encodeSnapshotHeader().equals(bytes)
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
export function keyOfFile({ keyId, term, index }: SnapshotManifest, keys: Keyring): ContentKey | null {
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
export function frameContent(
  type: 'chunk' | 'patch',
  number: number,
  content: Uint8Array,
  key: ContentKey | null,
): Buffer {
  const stored = key?.keys.encrypt(content, associatedData(type, number, key)) ?? content;
  const record = emptyFrame(NUMBER_BYTES + stored.length);
  record.writeUInt32BE(number, BODY_OFFSET);
  record.set(stored, BODY_OFFSET + NUMBER_BYTES);
  return sealFrame(type, record);
}

/** Returns the content of a frame that is exactly `bytes`. `record-encrypted` means that only its key is missing. */
export function unframeContent(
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
