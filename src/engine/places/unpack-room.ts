import fs from 'node:fs';
import path from 'node:path';
import { CorruptDataError, UnreadableError } from '../errors.ts';
import type { FileSource } from '../system/file-source.ts';
import { refuseBomb } from '../formats/archives/gzip.ts';
import type { MakeRoom, UnpackRoom } from '../formats/archives/unpack.ts';
import { removeScratch, scratchDirectory } from './scratch.ts';

const MAX_FILES = 20_000;
const MAX_BYTES = 64 * 1024 ** 3;
/** Left free on the temporary disk, for others who write there. */
const SPARE_BYTES = 64 * 1024 ** 2;

/** Give it to whoever verifies snapshots that may be packed. */
export const scratchRoom: MakeRoom = (source) => new ScratchRoom(source);

/**
 * A private temporary directory for what a packed snapshot holds. Bounded by the room on that disk and by how far
 * anything real shrinks; names decide nothing but the place below that directory.
 */
class ScratchRoom implements UnpackRoom {
  readonly files: string[] = [];
  readonly directory = scratchDirectory();
  bytes = 0;
  private fd: number | null = null;
  private readonly room: number;

  constructor(private readonly source: FileSource) {
    const disk = fs.statfsSync(this.directory);
    this.room = Math.min(MAX_BYTES, Math.max(0, disk.bavail * disk.bsize - SPARE_BYTES));
  }

  begin(name: string): void {
    const parts = name.split('/').filter((part) => part !== '' && part !== '.');
    const shown = JSON.stringify(name.slice(0, 120));
    if (name.startsWith('/') || name.includes('\0') || parts.includes('..') || parts.length === 0)
      throw new CorruptDataError(this.source.name, 0, `holds ${shown}, a path that leads outside`);
    if (this.files.length === MAX_FILES)
      throw new CorruptDataError(this.source.name, 0, `holds more than ${MAX_FILES} files`);
    const file = path.join(this.directory, ...parts);
    try {
      fs.mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
      this.fd = fs.openSync(file, 'wx', 0o600);
    } catch (cause) {
      const code = (cause as NodeJS.ErrnoException).code ?? '';
      if (!['EEXIST', 'ENOTDIR', 'ENAMETOOLONG'].includes(code)) throw cause;
      throw new CorruptDataError(this.source.name, 0, `holds ${shown} twice, or under a name no file can have`);
    }
    this.files.push(parts.join('/'));
  }

  write(chunk: Buffer): void {
    this.bytes += chunk.length;
    refuseBomb(this.source, this.bytes, this.source.size);
    if (this.bytes > this.room)
      throw new UnreadableError(
        this.source.name,
        `unpacks to more than ${this.room} bytes, too much for the temporary directory`,
        'Set TMPDIR to a larger disk, or unpack it yourself and name the file',
      );
    if (this.fd !== null) fs.writeSync(this.fd, chunk);
  }

  /** Gives the file the archive's time: a copy taken now is as old as what it was taken from. */
  end(): void {
    if (this.fd === null) return;
    fs.futimesSync(this.fd, this.source.mtimeMs / 1000, this.source.mtimeMs / 1000);
    fs.closeSync(this.fd);
    this.fd = null;
  }

  [Symbol.dispose](): void {
    if (this.fd !== null) fs.closeSync(this.fd);
    this.fd = null;
    removeScratch(this.directory);
  }
}
