import { createHash, type Hash } from 'node:crypto';
import {
  type ContentKey,
  contentOverhead,
  chunkOffset,
  encodeChunk,
  encodeSnapshotEnd,
  encodeSnapshotHeader,
} from '../native/snapshot-layout.ts';
import { CHUNK_BYTES, MAX_MANIFEST_BYTES, underKey } from '../native/snapshot-manifest.ts';
import type { DiskFile } from '../ports/disk.ts';
import type { SnapshotManifest } from '../ports/snapshot-files.ts';

/** The verified part of what an earlier attempt wrote. */
export interface ChunkProgress {
  readonly wholeChunks: number;
  /** The content after the last whole chunk. */
  readonly rest: Uint8Array;
  /** Over all whole chunks. */
  readonly hash: Hash;
}

/** Cuts content into chunks and writes them one after another; at most one chunk is held in memory. */
export class ChunkWriter {
  readonly #file: DiskFile;
  readonly #key: ContentKey | null;
  readonly #hash: Hash;
  readonly #held = Buffer.allocUnsafe(CHUNK_BYTES);
  #heldBytes = 0;
  #chunks: number;

  private constructor(file: DiskFile, key: ContentKey | null, progress: ChunkProgress) {
    this.#file = file;
    this.#key = key;
    this.#hash = progress.hash;
    this.#chunks = progress.wholeChunks;
    this.#held.set(progress.rest);
    this.#heldBytes = progress.rest.length;
  }

  static async begin(file: DiskFile, key: ContentKey | null): Promise<ChunkWriter> {
    await file.truncate(0);
    await file.write(0, encodeSnapshotHeader());
    return new ChunkWriter(file, key, { wholeChunks: 0, rest: new Uint8Array(0), hash: createHash('sha256') });
  }

  /** Continues after the verified part, and discards the rest of the file. */
  static async resume(file: DiskFile, key: ContentKey | null, progress: ChunkProgress): Promise<ChunkWriter> {
    await file.truncate(chunkOffset(progress.wholeChunks, key?.id));
    return new ChunkWriter(file, key, progress);
  }

  /** Bytes of content so far. */
  get bytes(): number {
    return this.#chunks * CHUNK_BYTES + this.#heldBytes;
  }

  async add(bytes: Uint8Array): Promise<void> {
    let offset = 0;
    while (offset < bytes.length) {
      const taken = Math.min(bytes.length - offset, CHUNK_BYTES - this.#heldBytes);
      this.#held.set(bytes.subarray(offset, offset + taken), this.#heldBytes);
      this.#heldBytes += taken;
      offset += taken;
      if (this.#heldBytes === CHUNK_BYTES) await this.#flush();
    }
  }

  /** Writes what is held as a short chunk, so that a later attempt finds it. */
  async flushRest(): Promise<void> {
    if (this.#heldBytes > 0) await this.#write(this.#held.subarray(0, this.#heldBytes));
  }

  /** Writes the last chunk, and then the manifest that is made from the digest, and syncs the file. */
  async end(
    manifestOf: (content: { readonly bytes: number; readonly sha256: string }) => SnapshotManifest,
  ): Promise<SnapshotManifest> {
    const bytes = this.bytes;
    const keyId = this.#key?.id;
    const restBytes = this.#heldBytes === 0 ? 0 : contentOverhead(keyId) + this.#heldBytes;
    const offset = chunkOffset(this.#chunks, keyId) + restBytes;
    if (this.#heldBytes > 0) await this.#flush();
    const manifest = underKey(manifestOf({ bytes, sha256: this.#hash.digest('hex') }), keyId);
    const end = encodeSnapshotEnd(manifest, offset);
    if (end.length > MAX_MANIFEST_BYTES) throw new RangeError(`manifest of ${end.length} bytes`);
    await this.#file.write(offset, end);
    await this.#file.sync();
    return manifest;
  }

  async #flush(): Promise<void> {
    const content = this.#held.subarray(0, this.#heldBytes);
    this.#hash.update(content);
    await this.#write(content);
    this.#chunks++;
    this.#heldBytes = 0;
  }

  #write(content: Uint8Array): Promise<void> {
    return this.#file.write(chunkOffset(this.#chunks, this.#key?.id), encodeChunk(this.#chunks, content, this.#key));
  }
}
