// A copy that fills a disk of this machine can end a server that shares it, even if the copy is removed at once.
import fs from 'node:fs';
import { showSize } from '../model/measure-words.ts';
import { findExisting, locate, NoRoomError } from './full-disk.ts';
import { orElse } from './or-else.ts';

const MAX_RESERVE_BYTES = 16 * 1024 * 1024;
const RESERVED_SHARE = 0.02;

/** The room for one copy. A little of the disk always stays free. */
export class Room {
  private taken = 0;
  private granted = 0;

  /**
   * @param directory It need not exist yet.
   * @param what Begins the sentence "… needs".
   * @param hint A temporary directory has its own.
   * @param reserveBytes What stays free, if that is not to depend on the size of the disk.
   */
  constructor(
    private readonly directory: string,
    private readonly what: string,
    private readonly hint = 'Free some space there, or choose another disk',
    private readonly reserveBytes?: number,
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
    const disk = orElse(() => fs.statfsSync(findExisting(this.directory)), null);
    // Some network file systems report no size. A write then fails by itself.
    if (disk === null || disk.blocks === 0) return { freeBytes: Infinity, reserve: 0 };
    const reserve =
      this.reserveBytes ?? Math.min(MAX_RESERVE_BYTES, Math.ceil(disk.blocks * disk.bsize * RESERVED_SHARE));
    return { freeBytes: disk.bavail * disk.bsize, reserve };
  }

  private refusal(freeBytes: number, needed: string): NoRoomError {
    const { directory, hint = this.hint } = locate(this.directory);
    return new NoRoomError(`${showSize(freeBytes)} are free in ${directory}, and ${this.what} needs ${needed}`, hint);
  }
}
