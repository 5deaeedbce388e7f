// A copy that fills a disk of this machine can end a server that shares it, even if the copy is removed at once.
import fs from 'node:fs';
import path from 'node:path';
import { RefusedError } from '../errors.ts';
import { showSize } from '../model/measure-words.ts';
import { orElse } from './or-else.ts';

const MAX_RESERVE_BYTES = 16 * 1024 * 1024;
const RESERVED_SHARE = 0.02;

export const OTHER_SCRATCH = 'Free some space there, or name a directory with more room with --scratch or TMPDIR';

/** The room for one copy. A little of the disk always stays free. */
export class Room {
  private taken = 0;
  private granted = 0;

  /**
   * @param directory It need not exist yet.
   * @param what Begins the sentence "… needs".
   */
  constructor(
    private readonly directory: string,
    private readonly what: string,
    private readonly hint: string,
  ) {}

  /** For a copy whose size is known. @throws {RefusedError} `no-space`. */
  require(bytes: number): void {
    const { freeBytes, reserve } = this.measure();
    if (bytes + reserve > freeBytes) throw this.refusal(freeBytes, `about ${showSize(bytes + reserve)}`);
  }

  /** Call it before each write of a copy whose size is not known. @throws {RefusedError} `no-space`. */
  take(bytes: number): void {
    if (this.taken + bytes > this.granted) {
      const { freeBytes, reserve } = this.measure();
      if (bytes + reserve > freeBytes)
        throw this.refusal(freeBytes + this.taken, `more than ${showSize(this.taken + bytes + reserve)}`);
      // Others write to the disk too, so it is measured again after a while.
      this.granted = this.taken + Math.min(freeBytes - reserve, MAX_RESERVE_BYTES);
    }
    this.taken += bytes;
  }

  private measure(): { freeBytes: number; reserve: number } {
    let existing = path.resolve(this.directory);
    while (!fs.existsSync(existing) && existing !== path.dirname(existing)) existing = path.dirname(existing);
    const disk = orElse(() => fs.statfsSync(existing), null);
    // Some network file systems report no size. A write then fails by itself.
    if (disk === null || disk.blocks === 0) return { freeBytes: Infinity, reserve: 0 };
    const reserve = Math.min(MAX_RESERVE_BYTES, Math.ceil(disk.blocks * disk.bsize * RESERVED_SHARE));
    return { freeBytes: disk.bavail * disk.bsize, reserve };
  }

  private refusal(freeBytes: number, needed: string): RefusedError {
    const problem = `${showSize(freeBytes)} are free in ${this.directory}, and ${this.what} needs ${needed}`;
    return new RefusedError('no-space', problem, this.hint);
  }
}
