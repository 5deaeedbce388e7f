// A restore copies the state of a snapshot while it verifies it, so that the bytes are read and unpacked once.
import fs from 'node:fs';
import path from 'node:path';
import { asBuffer } from '../model/bytes.ts';
import { writeSparse } from './copy.ts';
import { REAL_FILES } from './file-ops.ts';
import { orElse } from './or-else.ts';
import { Room } from './room.ts';

/**
 * The bytes that a reader has hashed, in a file beside the directory that is being built. Whatever goes wrong only
 * drops it: the restore then reads the snapshot again, and meets that error in its usual place.
 */
export class StateCopy implements Disposable {
  /** What the reader has computed of the bytes for the program that will use them. */
  checksum: string | null = null;
  private state: 'unused' | 'open' | 'whole' | 'gone' = 'unused';
  private fd = -1;
  private bytes = 0;

  constructor(readonly file: string) {}

  get isOpen(): boolean {
    return this.state === 'open';
  }

  get isWhole(): boolean {
    return this.state === 'whole';
  }

  /**
   * @param original A file that has these bytes as they are. None are copied if the file system can share them.
   * @returns Whether the bytes are wanted. They are not if they do not fit, or if this is the second state.
   */
  begin(bytes: number, original?: string): boolean {
    if (this.state !== 'unused') this.drop();
    else
      this.attempt(() => {
        new Room(path.dirname(this.file), 'the state').require(bytes);
        if (original !== undefined && REAL_FILES.clone(original, this.file)) return this.drop();
        this.fd = fs.openSync(this.file, 'wx', 0o600);
        this.state = 'open';
      });
    return this.isOpen;
  }

  append(chunk: Uint8Array): void {
    if (this.isOpen) this.attempt(() => writeSparse(REAL_FILES, this.fd, asBuffer(chunk), this.bytes));
    this.bytes += chunk.length;
  }

  /** @param bytes The size, if another thread has written the file. */
  end(bytes = this.bytes): void {
    if (!this.isOpen) return;
    this.attempt(() => {
      fs.ftruncateSync(this.fd, bytes);
      // This descriptor is older than all writes, so it learns of each one that has failed.
      fs.fsyncSync(this.fd);
      this.state = 'whole';
    });
  }

  /** Call it only after the snapshot has passed its checks. @returns False if there is no whole copy. */
  moveTo(file: string): boolean {
    if (!this.isWhole) return false;
    fs.renameSync(this.file, file);
    this.drop();
    return true;
  }

  drop(): void {
    this.state = 'gone';
    const { fd } = this;
    this.fd = -1;
    if (fd >= 0) orElse(() => fs.closeSync(fd), undefined);
    fs.rmSync(this.file, { force: true });
  }

  [Symbol.dispose](): void {
    this.drop();
  }

  private attempt(work: () => void): void {
    try {
      work();
    } catch {
      this.drop();
    }
  }
}
