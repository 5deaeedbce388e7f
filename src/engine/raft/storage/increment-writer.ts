import { createHash } from 'node:crypto';
import { compareBytes, decodeRecord, placeOf } from '../native/kv-record.ts';
import { type KvFrame, readKvStream, readStoredKvStream } from '../native/kv-stream.ts';
import { encodeSnapshotEnd, encodeSnapshotHeader, SNAPSHOT_HEADER_BYTES } from '../native/snapshot-layout.ts';
import type { ContentKey } from '../native/content-frame.ts';
import { CHUNK_BYTES, manifestOf, underKey } from '../native/snapshot-manifest.ts';
import { encodePatch, type Piece } from '../native/snapshot-patch.ts';
import type { DiskFile } from '../ports/disk.ts';
import type { SnapshotHead, SnapshotManifest, SnapshotReader } from '../ports/snapshot-files.ts';

/** A stretch of the content that the base holds as well. */
interface Match {
  readonly offset: number;
  readonly baseOffset: number;
  length: number;
}

/**
 * Writes and syncs an increment. Both contents are in key order, so one pass over each finds the records that stayed.
 * @throws {StorageDamagedError} When the base does not verify.
 */
export async function writeIncrement(
  file: DiskFile,
  head: SnapshotHead,
  content: AsyncIterable<Uint8Array>,
  base: SnapshotReader,
  key: ContentKey | null,
): Promise<SnapshotManifest> {
  await file.write(0, encodeSnapshotHeader());
  const writer = new PatchWriter(file, key);
  const older = readStoredKvStream(base.chunks());
  let old = await older.next();
  for await (const frame of readKvStream(writer.taking(content))) {
    while (!old.done && !isSame(old.value, frame) && isBefore(old.value, frame)) old = await older.next();
    if (!old.done && isSame(old.value, frame)) {
      writer.match({ offset: frame.offset, baseOffset: old.value.offset, length: frame.length });
      old = await older.next();
    }
    while (writer.nextChunkEnd <= frame.offset) await writer.flush();
  }
  while (!old.done) old = await older.next(); // its digest is checked at its end
  return await writer.end(head, base.manifest.id);
}

function isSame(a: KvFrame, b: KvFrame): boolean {
  return Buffer.compare(a.record, b.record) === 0;
}

function isBefore(a: KvFrame, b: KvFrame): boolean {
  const place = ({ record }: KvFrame): Uint8Array => placeOf(decodeRecord('snapshot', new Uint8Array(0), record).key);
  return a.of === b.of ? compareBytes(place(a), place(b)) < 0 : a.of === 'sessions';
}

/** Holds content until it is known which parts of a chunk the base has, then writes the patch of that chunk. */
class PatchWriter {
  readonly #hash = createHash('sha256');
  readonly #patches: number[] = [];
  #held: Uint8Array[] = [];
  #matches: Match[] = [];
  #contentBytes = 0;
  #fileBytes = SNAPSHOT_HEADER_BYTES;

  constructor(
    private readonly file: DiskFile,
    private readonly key: ContentKey | null,
  ) {}

  get nextChunkEnd(): number {
    return (this.#patches.length + 1) * CHUNK_BYTES;
  }

  async *taking(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const bytes of content) {
      this.#hash.update(bytes);
      this.#held.push(bytes);
      this.#contentBytes += bytes.length;
      yield bytes;
    }
  }

  match(match: Match): void {
    const last = this.#matches.at(-1);
    if (last && last.offset + last.length === match.offset && last.baseOffset + last.length === match.baseOffset)
      last.length += match.length;
    else this.#matches.push(match);
  }

  async flush(): Promise<void> {
    const held = Buffer.concat(this.#held);
    const start = this.#patches.length * CHUNK_BYTES;
    const end = Math.min(this.nextChunkEnd, this.#contentBytes);
    const pieces: Piece[] = [];
    let at = start;
    for (const { offset, baseOffset, length } of this.#matches.filter((match) => match.offset < end)) {
      if (offset > at) pieces.push(held.subarray(at - start, offset - start));
      const from = Math.max(offset, start);
      at = Math.min(offset + length, end);
      pieces.push({ baseOffset: baseOffset + from - offset, length: at - from });
    }
    if (at < end) pieces.push(held.subarray(at - start, end - start));
    const patch = encodePatch(this.#patches.length, pieces, this.key);
    await this.file.write(this.#fileBytes, patch);
    this.#fileBytes += patch.length;
    this.#patches.push(patch.length);
    this.#held = [held.subarray(end - start)];
    this.#matches = this.#matches.filter(({ offset, length }) => offset + length > end);
  }

  async end(head: SnapshotHead, baseId: string): Promise<SnapshotManifest> {
    const full = manifestOf(head, { bytes: this.#contentBytes, sha256: this.#hash.digest('hex') });
    while (this.#patches.length < full.chunks) await this.flush();
    const manifest = underKey({ ...full, version: 2, base: { id: baseId, patches: this.#patches } }, this.key?.id);
    await this.file.write(this.#fileBytes, encodeSnapshotEnd(manifest, this.#fileBytes));
    await this.file.sync();
    return manifest;
  }
}
