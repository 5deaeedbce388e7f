import { createHash } from 'node:crypto';
import type { Decoded } from '../native/decoded.ts';
import {
  checkSnapshotHeader,
  decodeManifestRecord,
  decodeTrailer,
  SNAPSHOT_HEADER_BYTES,
  TRAILER_BYTES,
} from '../native/snapshot-layout.ts';
import type { SnapshotContent } from '../native/snapshot-content.ts';
import { CHUNK_BYTES } from '../native/snapshot-manifest.ts';
import { StorageDamagedError } from '../ports/damage.ts';
import type { DiskFile } from '../ports/disk.ts';
import type { SnapshotManifest, SnapshotReader } from '../ports/snapshot-files.ts';

/** A finished snapshot, with the files of its chain open. Chunks are checked as they are read. */
export class ChunkedSnapshotReader implements SnapshotReader {
  readonly manifest: SnapshotManifest;
  readonly #content: SnapshotContent<DiskFile>;
  readonly #path: string;

  constructor(content: SnapshotContent<DiskFile>, path: string) {
    this.#content = content;
    this.#path = path;
    this.manifest = content.manifest;
  }

  async read(offset: number, maxBytes: number): Promise<Uint8Array> {
    const end = Math.min(offset + maxBytes, this.manifest.bytes);
    const pieces: Uint8Array[] = [];
    for (let at = offset; at < end;) {
      const number = Math.floor(at / CHUNK_BYTES);
      const content = await this.#chunk(number);
      const from = at - number * CHUNK_BYTES;
      const piece = content.subarray(from, from + end - at);
      pieces.push(piece);
      at += piece.length;
    }
    return pieces.length === 1 && pieces[0] !== undefined ? pieces[0].slice() : Uint8Array.from(Buffer.concat(pieces));
  }

  async *chunks(): AsyncGenerator<Uint8Array> {
    const hash = createHash('sha256');
    for (let number = 0; number < this.manifest.chunks; number++) {
      const content = await this.#chunk(number);
      hash.update(content);
      yield content;
    }
    if (hash.digest('hex') !== this.manifest.sha256)
      throw new StorageDamagedError(
        'snapshot-content',
        this.#path,
        'the digest of the content is not the one in the manifest',
      );
  }

  async close(): Promise<void> {
    for (const { file } of this.#content.chain) await file.close();
  }

  async #chunk(number: number): Promise<Uint8Array> {
    const reading = this.#content.chunk(number);
    let step = reading.next();
    while (!step.done) step = reading.next(await step.value.file.read(step.value.offset, step.value.length));
    return check(`${this.#path}, chunk ${number}`, step.value);
  }
}

/**
 * The manifest of a finished file, and where it lies. Header, trailer and size are checked.
 * @throws {StorageDamagedError}
 */
export async function readSnapshotEnd(
  file: DiskFile,
  path: string,
  size: number,
): Promise<{ readonly manifest: SnapshotManifest; readonly manifestOffset: number }> {
  if (size < SNAPSHOT_HEADER_BYTES + TRAILER_BYTES)
    throw new StorageDamagedError('record-damaged', path, `a snapshot file of ${size} bytes`);
  check(path, checkSnapshotHeader(await file.read(0, SNAPSHOT_HEADER_BYTES)));
  const { manifestOffset, manifestBytes } = check(
    path,
    decodeTrailer(await file.read(size - TRAILER_BYTES, TRAILER_BYTES), size),
  );
  return {
    manifest: check(path, decodeManifestRecord(await file.read(manifestOffset, manifestBytes), manifestOffset)),
    manifestOffset,
  };
}

function check<T>(path: string, result: Decoded<T>): T {
  if (result.ok) return result.value;
  throw new StorageDamagedError(result.rule, path, result.problem);
}
