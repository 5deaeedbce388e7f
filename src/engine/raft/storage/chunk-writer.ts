import { createHash, type Hash } from 'node:crypto';
import {
  type ContentKey,
  contentOverhead,
  chunkOffset,
  ChunkBuffer,
  encodeSnapshotEnd,
  encodeSnapshotHeader,
  checkSnapshotHeader,
  decodeChunk,
  SNAPSHOT_HEADER_BYTES,
} from '../native/snapshot-layout.ts';
import { CHUNK_BYTES, MAX_MANIFEST_BYTES, underKey, chunkBytes } from '../native/snapshot-manifest.ts';
import type { DiskFile } from '../ports/disk.ts';
import type { SnapshotManifest, SnapshotReceiver } from '../ports/snapshot-files.ts';
import { frameLength } from '../native/record-frame.ts';
import { StorageDamagedError, StorageMisuseError } from '../ports/damage.ts';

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
  readonly #held = new ChunkBuffer();
  #heldBytes = 0;
  #chunks: number;

  private constructor(file: DiskFile, key: ContentKey | null, progress: ChunkProgress) {
    this.#file = file;
    this.#key = key;
    this.#hash = progress.hash.update(progress.rest);
    this.#chunks = progress.wholeChunks;
    this.#held.content.set(progress.rest);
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
      const part = bytes.subarray(offset, offset + taken);
      this.#held.content.set(part, this.#heldBytes);
      this.#hash.update(part);
      this.#heldBytes += taken;
      offset += taken;
      if (this.#heldBytes === CHUNK_BYTES) await this.#flush();
    }
  }

  /** Writes what is held as a short chunk, so that a later attempt finds it. */
  async flushRest(): Promise<void> {
    if (this.#heldBytes > 0) await this.#write();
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
    await this.#write();
    this.#chunks++;
    this.#heldBytes = 0;
  }

  #write(): Promise<void> {
    return this.#file.write(
      chunkOffset(this.#chunks, this.#key?.id),
      this.#held.encode(this.#chunks, this.#heldBytes, this.#key),
    );
  }
}

const FRAME_HEADER_BYTES = 8;

/** The ways in which a receiver can finish with its file. */
interface PartFile {
  readonly file: DiskFile;
  readonly path: string;
  /** Renames the closed file to its final name, durably. */
  publish(): Promise<void>;
  remove(): Promise<void>;
  /** The part no longer belongs to a transfer. */
  release(): void;
}

/** A snapshot that is being received. After a crash, the chunks written so far are found by their checksums. */
export class PartReceiver implements SnapshotReceiver {
  #isOver = false;

  private constructor(
    readonly manifest: SnapshotManifest,
    private readonly part: PartFile,
    private readonly writer: ChunkWriter,
  ) {}

  static async over(part: PartFile, manifest: SnapshotManifest, key: ContentKey | null): Promise<PartReceiver> {
    const header = await part.file.read(0, SNAPSHOT_HEADER_BYTES);
    const isOurs = checkSnapshotHeader(header).ok;
    const writer = isOurs
      ? await ChunkWriter.resume(part.file, key, await findProgress(part.file, manifest, key))
      : await ChunkWriter.begin(part.file, key);
    return new PartReceiver(manifest, part, writer);
  }

  get offset(): number {
    return this.writer.bytes;
  }

  async add(bytes: Uint8Array): Promise<void> {
    this.#mustBeOpen();
    if (this.offset + bytes.length > this.manifest.bytes) {
      await this.#discard();
      throw new StorageDamagedError(
        'snapshot-content',
        this.part.path,
        `more than the ${this.manifest.bytes} bytes of its manifest arrived`,
      );
    }
    await this.writer.add(bytes);
  }

  async finish(): Promise<SnapshotManifest> {
    this.#mustBeOpen();
    const { manifest } = this;
    try {
      await this.writer.end(({ bytes, sha256 }) => {
        if (bytes === manifest.bytes && sha256 === manifest.sha256) return manifest;
        throw new StorageDamagedError(
          'snapshot-content',
          this.part.path,
          `${bytes} bytes with sha256 ${sha256} arrived, the manifest says ${manifest.bytes} and ${manifest.sha256}`,
        );
      });
    } catch (error) {
      if (error instanceof StorageDamagedError) await this.#discard();
      throw error;
    }
    this.#isOver = true;
    await this.part.file.close();
    await this.part.publish();
    this.part.release();
    return manifest;
  }

  async abandon(): Promise<void> {
    if (this.#isOver) return;
    this.#isOver = true;
    try {
      await this.writer.flushRest();
    } finally {
      this.part.release();
      await this.part.file.close();
    }
  }

  async #discard(): Promise<void> {
    this.#isOver = true;
    this.part.release();
    await this.part.file.close();
    await this.part.remove();
  }

  #mustBeOpen(): void {
    if (this.#isOver) throw new StorageMisuseError('receiver-over', `${this.part.path} was finished or abandoned`);
  }
}

/** Finds how far an earlier attempt got: whole chunks in order, and possibly a short one after them. */
async function findProgress(
  file: DiskFile,
  manifest: SnapshotManifest,
  key: ContentKey | null,
): Promise<ChunkProgress> {
  const hash = createHash('sha256');
  let wholeChunks = 0;
  for (; wholeChunks < manifest.chunks; wholeChunks++) {
    const content = await readChunk(file, wholeChunks, key);
    const wanted = chunkBytes(manifest, wholeChunks);
    if (content === null || content.length > wanted) break;
    // A short or last chunk is kept in memory, to be written again.
    if (content.length < wanted || wholeChunks === manifest.chunks - 1) return { wholeChunks, rest: content, hash };
    hash.update(content);
  }
  return { wholeChunks, rest: new Uint8Array(0), hash };
}

async function readChunk(file: DiskFile, number: number, key: ContentKey | null): Promise<Uint8Array | null> {
  const stride = contentOverhead(key?.id) + CHUNK_BYTES;
  const record = await file.read(chunkOffset(number, key?.id), stride);
  const length = frameLength(record.subarray(0, FRAME_HEADER_BYTES), stride);
  if (length === null || length > record.length) return null;
  const content = decodeChunk(record.subarray(0, length), number, key);
  return content.ok ? content.value : null;
}
