import fs from 'node:fs';
import path from 'node:path';
import { UnreadableError } from '../errors.ts';
import { isNotData } from './not-data.ts';
import { openProblem } from './text-file.ts';
import { type PartialFile, partialOf } from './partial-file.ts';
import { noteDenied } from './permission.ts';
import { orElse } from './or-else.ts';

/**
 * A regular file that is open for reading at any offset. Opening it takes no lock, creates nothing, and never blocks: a
 * FIFO is refused. The size is read when the file is opened, so anything that is appended later is ignored.
 */
export class FileSource {
  private constructor(
    readonly path: string,
    /** The name in messages, which is a path relative to the member's directory. */
    readonly name: string,
    readonly size: number,
    readonly mtimeMs: number,
    readonly inode: { major: number; minor: number; number: number },
    /** Open only for reading. Another thread can read the same file through it. */
    readonly fd: number,
    /** Set if only parts of the file have been fetched from its host. */
    readonly partial: PartialFile | null,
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
    return new FileSource(file, name, stat.size, stat.mtimeMs, toInode(stat), fd, partialOf(stat));
  }

  /** Shortens a read that goes beyond `needed` only to be faster, so that it asks for nothing that is absent. */
  readAhead(offset: number, needed: number, wished: number): number {
    return this.partial === null ? wished : Math.min(wished, Math.max(needed, this.partial.presentFrom(offset)));
  }

  /**
   * Fills `into` from `offset`. Returns the number of bytes read, which is less only at the end of the file.
   * @throws {UnreadableError} On an I/O error.
   * @throws {AbsentBytesError} If the file is partial, and lacks a part of the range.
   */
  readInto(into: Uint8Array, offset: number): number {
    this.partial?.require(this.name, offset, offset + into.length);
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
   * Returns a new buffer, which is shorter than `length` only at the end of the file. The caller must bound `length`.
   */
  read(offset: number, length: number): Buffer {
    const wanted = Math.max(0, Math.min(length, this.size - offset));
    const buffer = Buffer.allocUnsafe(wanted);
    return buffer.subarray(0, this.readInto(buffer, offset));
  }

  /** Yields consecutive chunks in one reused buffer. Copy a chunk to keep it. */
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

/** What a reader of records needs of a file. */
export type ByteSource = Pick<FileSource, 'size' | 'partial' | 'read' | 'readInto' | 'readAhead'>;

export function toByteSource(bytes: Buffer): ByteSource {
  return {
    size: bytes.length,
    partial: null,
    read: (offset, length) => bytes.subarray(offset, offset + length),
    readInto: (into, offset) => bytes.subarray(offset).copy(into),
    readAhead: (_offset, _needed, wished) => wished,
  };
}

/** Identifies a file in the way that /proc/locks does. */
export function toInode({ dev, ino }: Pick<fs.Stats, 'dev' | 'ino'>): FileSource['inode'] {
  return { major: (dev >> 8) & 0xfff, minor: (dev & 0xff) | ((dev >> 12) & 0xfff00), number: ino };
}

/** Far more than any member has. A virtual file system may list names without end. */
const MAX_NAMES = 1_000_000;

/**
 * Lists a directory in sorted order, without `lost+found` and the work directory of a recovery. The list is empty if
 * the path is missing or not a directory.
 * @throws {UnreadableError} If there are more than `maxNames`.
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
  return tryStat(file)?.isFile() === true;
}

/** Whether `directory` is a directory (links followed). Never throws. */
export function isDirectory(directory: string): boolean {
  return tryStat(directory)?.isDirectory() === true;
}

function tryStat(file: string): fs.Stats | null {
  try {
    return fs.statSync(file);
  } catch (cause) {
    noteDenied(file, cause);
    return null;
  }
}

/** Returns the first bytes of a regular file as text, to detect its type. It is empty if the file cannot be read. */
export function readHead(file: string, bytes: number): string {
  return orElse(() => new TextDecoder().decode(readFileStart(file, bytes)), '');
}

/** Reads at most `maxBytes` from the start of a file. @param name The file's name in errors. */
export function readFileStart(file: string, maxBytes: number, name?: string): Buffer {
  using source = FileSource.open(file, name);
  return source.read(0, maxBytes);
}
