import type { SnapshotManifest } from '../ports/snapshot-files.ts';
import { decoded, undecodable, type Decoded } from './decoded.ts';
import {
  type ContentKey,
  contentOverhead,
  keyOfFile,
  frameContent,
  unframeContent,
  chunkOffset,
  decodeChunk,
  SNAPSHOT_HEADER_BYTES,
} from './snapshot-layout.ts';
import { NO_KEYS } from './keyring.ts';
import { CHUNK_BYTES, chunkBytes } from './snapshot-manifest.ts';
import { ByteBuilder, ByteCursor } from './byte-cursor.ts';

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
