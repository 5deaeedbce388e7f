import fs from 'node:fs';
import path from 'node:path';
import { UnreadableError } from '../errors.ts';
import { isNotData } from './not-data.ts';
import { openProblem } from './text-file.ts';
import { noteDenied } from './permission.ts';

/**
 * A regular file opened read-only, read at offsets. Opening never blocks (a FIFO is refused, not waited for), takes no
 * lock and creates nothing. Sizes come from the open descriptor, so a file that grows under us is read as of its
 * opening.
 */
export class FileSource {
  private constructor(
    readonly path: string,
    /** How the file is named to people: a path below the member's directory. */
    readonly name: string,
    readonly size: number,
    readonly mtimeMs: number,
    readonly inode: { major: number; minor: number; number: number },
    private readonly fd: number,
  ) {}

  /** @throws {UnreadableError} When it is missing, not a regular file, or not permitted. */
  static open(file: string, name = path.basename(file)): FileSource {
    let fd: number;
    try {
      fd = fs.openSync(file, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
    } catch (cause) {
      noteDenied(file, cause);
      throw new UnreadableError(name, openProblem(cause), undefined, { cause });
    }
    const stat = fs.fstatSync(fd);
    if (!stat.isFile()) {
      fs.closeSync(fd);
      throw new UnreadableError(
        name,
        stat.isDirectory() ? 'is a directory, a file was expected' : 'is not a regular file',
      );
    }
    return new FileSource(file, name, stat.size, stat.mtimeMs, inodeOf(stat), fd);
  }

  /**
   * Fills `into` from `offset`; returns the bytes read, fewer only at the end of the file.
   * @throws {UnreadableError} On an I/O error.
   */
  readInto(into: Uint8Array, offset: number): number {
    let done = 0;
    while (done < into.length) {
      let read: number;
      try {
        read = fs.readSync(this.fd, into, done, into.length - done, offset + done);
      } catch (cause) {
        throw new UnreadableError(
          this.name,
          `read error at byte ${offset + done}`,
          'The disk may be failing: copy it with ddrescue first',
          { cause },
        );
      }
      if (read === 0) break;
      done += read;
    }
    return done;
  }

  /**
   * A new buffer of `length` bytes from `offset`, shorter only at the end of the file. Bound `length` before calling.
   */
  read(offset: number, length: number): Buffer {
    const wanted = Math.max(0, Math.min(length, this.size - offset));
    const buffer = Buffer.allocUnsafe(wanted);
    return buffer.subarray(0, this.readInto(buffer, offset));
  }

  /** Consecutive chunks of at most `chunkBytes`; the buffer is reused, so copy what must outlive the step. */
  *chunks(from = 0, to = this.size, chunkBytes = 1 << 20): Generator<Buffer> {
    const buffer = Buffer.allocUnsafe(Math.max(1, Math.min(chunkBytes, to - from)));
    for (let offset = from; offset < to;) {
      const read = this.readInto(buffer.subarray(0, Math.min(buffer.length, to - offset)), offset);
      if (read === 0) return;
      yield buffer.subarray(0, read);
      offset += read;
    }
  }

  close(): void {
    fs.closeSync(this.fd);
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/** A file as /proc/locks names it. */
export function inodeOf({ dev, ino }: Pick<fs.Stats, 'dev' | 'ino'>): FileSource['inode'] {
  return { major: (dev >> 8) & 0xfff, minor: (dev & 0xff) | ((dev >> 12) & 0xfff00), number: ino };
}

/** Far more than any member has: a file system of its own may go on forever. */
const MAX_NAMES = 1_000_000;

/**
 * Names in a directory, sorted, without `lost+found` and the work directory of a recovery; an empty list when it is
 * missing or not a directory.
 * @throws {UnreadableError} When there are more than a million.
 */
export function listDirectory(directory: string, maxNames = MAX_NAMES): string[] {
  const names: string[] = [];
  try {
    const entries = fs.opendirSync(directory, { bufferSize: 1024 });
    try {
      for (let entry = entries.readSync(); entry !== null && names.length <= maxNames; entry = entries.readSync())
        names.push(entry.name);
    } finally {
      entries.closeSync();
    }
  } catch (cause) {
    noteDenied(directory, cause);
    return [];
  }
  if (names.length > maxNames)
    throw new UnreadableError(directory, `holds more than ${maxNames} files`, 'Name the data directory itself');
  return names.filter((name) => !isNotData(name)).sort();
}

/** Whether `file` is a regular file (links followed). Never throws. */
export function isFile(file: string): boolean {
  try {
    return fs.statSync(file).isFile();
  } catch (cause) {
    noteDenied(file, cause);
    return false;
  }
}

/** Whether `directory` is a directory (links followed). Never throws. */
export function isDirectory(directory: string): boolean {
  try {
    return fs.statSync(directory).isDirectory();
  } catch (cause) {
    noteDenied(directory, cause);
    return false;
  }
}
