import type { SnapshotManifest } from '../ports/snapshot-files.ts';
import { decoded, undecodable, type Decoded } from './decoded.ts';
import { type ContentKey, contentOverhead, keyOfFile } from './content-frame.ts';
import { NO_KEYS } from './keyring.ts';
import { chunkOffset, decodeChunk, SNAPSHOT_HEADER_BYTES } from './snapshot-layout.ts';
import { CHUNK_BYTES, chunkBytes } from './snapshot-manifest.ts';
import { decodePatch } from './snapshot-patch.ts';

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
