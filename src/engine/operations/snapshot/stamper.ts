// A download is written and verified as the server sent it, and is stamped only then, so a stamp never hides damage.
import crypto from 'node:crypto';
import fs from 'node:fs';
import type { SnapshotReader, Stamp, StampedHead } from '../../disk/snapshots/reader.ts';

const HASH_BYTES = 32;

/** Computes the digests of the stamped file from its unstamped bytes, in one pass. */
export class Stamper {
  private readonly hash = crypto.createHash('sha256');
  private head: StampedHead | null = null;
  private bytes = 0;
  /** The last bytes so far, which are not hashed yet. */
  private end = Buffer.alloc(0);

  constructor(
    private readonly readers: readonly SnapshotReader[],
    private readonly stamp: Stamp,
  ) {}

  /** The time that the stamp records, if the format has none of its own. */
  get takenAt(): string | null {
    return this.head?.holdsTime === true ? this.stamp.takenAt.toISOString() : null;
  }

  /** The first block has to hold the whole header of the file. */
  update(block: Buffer): void {
    if (this.bytes === 0)
      [this.head = null] = this.readers.flatMap(({ stampHead }) => stampHead?.(block, this.stamp) ?? []);
    const head = this.bytes === 0 ? this.head?.bytes : undefined;
    if (head !== undefined) this.add(head);
    this.add(block.subarray(head?.length ?? 0));
    this.bytes += block.length;
  }

  /** Stamps the file, which must have been verified, and returns its SHA-256. The caller syncs it. */
  async write(file: string): Promise<string> {
    if (this.head === null) return this.hash.update(this.end).digest('hex');
    const end = this.head.endsInSha256 ? this.hash.copy().digest() : this.end;
    await using handle = await fs.promises.open(file, 'r+');
    await handle.write(this.head.bytes, 0, this.head.bytes.length, 0);
    await handle.write(end, 0, end.length, this.bytes - end.length);
    return this.hash.update(end).digest('hex');
  }

  private add(bytes: Buffer): void {
    const isShort = bytes.length < HASH_BYTES;
    const all = isShort ? Buffer.concat([this.end, bytes]) : bytes;
    if (!isShort) this.hash.update(this.end);
    const endAt = Math.max(0, all.length - HASH_BYTES);
    this.hash.update(all.subarray(0, endAt));
    this.end = Buffer.from(all.subarray(endAt));
  }
}
