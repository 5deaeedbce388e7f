import fs from 'node:fs';
import path from 'node:path';
import os from 'node:os';
import { CorruptDataError, UnreadableError } from '../../errors.ts';
import { type ArchiveEntry, DISCARD, type EntrySink } from '../../formats/archives/entry.ts';
import { type CheckSize, refuseBomb } from '../../formats/archives/gzip.ts';
import type { MakeRoom, UnpackDirectory } from '../../formats/archives/unpack.ts';
import type { FileSource } from '../../system/file-source.ts';
import { removeIfKilled } from '../../system/remove-at-end.ts';
import { findFullDisk, noteScratchParent } from '../../system/full-disk.ts';
import { Room } from '../../system/room.ts';

const MAX_ENTRIES = 20_000;
/** The limit on the bytes that an archive stores, which does not count the holes of sparse files. */
export const MAX_UNPACKED_BYTES = 64 * 1024 ** 3;
/** The limit on the sizes of all files, including their holes. */
const MAX_DECLARED_BYTES = 4 * 1024 ** 4;
/** Left free on the temporary disk for other programs. */
const SPARE_BYTES = 64 * 1024 ** 2;
/** A data directory has preallocated files, so up to this size its zeros may have any compression ratio. */
const FREE_ZERO_BYTES = 2 * 1024 ** 3;
const ZEROS = Buffer.alloc(1 << 20);

/** For packed snapshots. It keeps only files, refuses a name that occurs twice, and limits the compression ratio. */
export const scratchRoom: MakeRoom = (source) => new ScratchRoom(source, 'snapshots');

/** For a packed data directory. As with tar, links, directories and times are kept, and a later entry wins. */
export const dataDirectoryRoom: MakeRoom = (source) => new ScratchRoom(source, 'data-directory');

/** An entry that is not safe to unpack. The archive itself may be intact. */
export class RefusedEntryError extends CorruptDataError {}

/** A private temporary directory. Nothing is written outside it, and owners and modes in the archive are ignored. */
class ScratchRoom implements UnpackDirectory {
  readonly files: string[] = [];
  readonly directory = scratchDirectory();
  readonly checkSize?: CheckSize;
  bytes = 0;
  private entries = 0;
  private declaredBytes = 0;
  private fd: number | null = null;
  /** Without the zeros, which become holes. */
  private writtenBytes = 0;
  private readonly room: Room;

  constructor(
    private readonly source: FileSource,
    private readonly content: 'snapshots' | 'data-directory',
  ) {
    this.room = new Room(this.directory, `the content of ${source.name}`, undefined, SPARE_BYTES);
    let furthest = 0;
    if (content === 'data-directory')
      this.checkSize = (bytes, position) =>
        this.checkGrowth(Math.max(bytes, this.bytes), (furthest = Math.max(furthest, position)));
  }

  readonly open = (entry: ArchiveEntry): EntrySink => {
    if (this.content === 'snapshots' && entry.kind !== 'file') return DISCARD;
    const shown = JSON.stringify(entry.name.slice(0, 120));
    const name = path.normalize(entry.name);
    this.declaredBytes += entry.size;
    if (++this.entries > MAX_ENTRIES) this.refuse(`holds more than ${MAX_ENTRIES} files`);
    if (this.declaredBytes > MAX_DECLARED_BYTES)
      this.refuse(`declares ${this.declaredBytes} bytes, more than ${MAX_DECLARED_BYTES}`);
    if (entry.kind === 'special') this.refuse(`holds ${shown}, which is neither file nor directory`);
    if (leadsOutside(entry.name) || (entry.kind !== 'directory' && name === '.'))
      this.refuse(`holds ${shown}, a path that leads outside`);
    if ((entry.kind === 'symlink' || entry.kind === 'hardlink') && leadsOutside(entry.link ?? ''))
      this.refuse(`holds ${shown}, a link that leads outside (${entry.link?.slice(0, 120)})`);
    try {
      return this.create(entry, name);
    } catch (cause) {
      const { code = '' } = cause as NodeJS.ErrnoException;
      if (['EEXIST', 'ENOTDIR', 'ENAMETOOLONG', 'ERR_FS_EISDIR', 'ELOOP'].includes(code))
        this.refuse(`holds ${shown} twice, or under a name that is not valid`);
      if (['ENOENT', 'EPERM'].includes(code)) this.refuse(`holds ${shown}, which depends on a broken link`);
      throw this.writeError(cause);
    }
  };

  private create({ kind, link = '', modifiedMs }: ArchiveEntry, name: string): EntrySink {
    const file = path.join(this.directory, name);
    fs.mkdirSync(kind === 'directory' ? file : path.dirname(file), { recursive: true, mode: 0o700 });
    // tar stores a file that was named twice as a hard link to itself.
    if (kind === 'directory' || (kind === 'hardlink' && path.normalize(link) === name)) return DISCARD;
    if (this.content === 'data-directory') fs.rmSync(file, { force: true });
    if (kind === 'symlink') fs.symlinkSync(link, file);
    else if (kind === 'hardlink') fs.linkSync(path.join(this.directory, link), file);
    else {
      this.files.push(name);
      // A snapshot gets the time of its archive, because a copy that is made now is as old as its original.
      return this.createFile(file, (this.content === 'snapshots' ? null : modifiedMs) ?? this.source.mtimeMs);
    }
    return DISCARD;
  }

  private createFile(file: string, modifiedMs: number): EntrySink {
    const fd = (this.fd = fs.openSync(file, 'wx', 0o600));
    let size = 0;
    const grow = (bytes: number, isHole: boolean): void => {
      size += bytes;
      // A snapshot is read to its end, so its holes count towards the limits as well.
      if (!isHole || this.content === 'snapshots') this.bytes += bytes;
      this.checkGrowth(this.bytes, this.source.size);
    };
    return {
      skip: (bytes) => grow(bytes, true),
      write: (chunk) => {
        grow(chunk.length, false);
        // Zip has no sparse files, so the zeros of a preallocated log become a hole again here.
        if (chunk.equals(ZEROS.subarray(0, chunk.length))) return;
        this.writtenBytes += chunk.length;
        this.room.take(chunk.length);
        this.writing(() => {
          for (let left = chunk.length; left > 0;)
            left -= fs.writeSync(fd, chunk, chunk.length - left, left, size - left);
        });
      },
      end: () => {
        this.writing(() => fs.ftruncateSync(fd, size));
        fs.futimesSync(fd, modifiedMs / 1000, modifiedMs / 1000);
        this.closeFile();
      },
    };
  }

  private checkGrowth(plainBytes: number, packedBytes: number): void {
    refuseBomb(this.source, this.writtenBytes, packedBytes);
    refuseBomb(this.source, plainBytes, packedBytes, this.content === 'snapshots' ? undefined : FREE_ZERO_BYTES);
    if (plainBytes > MAX_UNPACKED_BYTES) throw this.cannotUnpack(`unpacks to more than ${MAX_UNPACKED_BYTES} bytes`);
  }

  private writing(change: () => void): void {
    try {
      change();
    } catch (cause) {
      throw this.writeError(cause);
    }
  }

  private writeError(cause: unknown): Error {
    const { code } = cause as NodeJS.ErrnoException;
    return findFullDisk(cause) ?? this.cannotUnpack(`cannot be unpacked to the temporary directory: ${code}`);
  }

  private cannotUnpack(problem: string): UnreadableError {
    const hint = `Unpack it yourself, and name the ${this.content === 'snapshots' ? 'file' : 'directory'}`;
    return new UnreadableError(this.source.name, problem, hint);
  }

  private refuse(problem: string): never {
    throw new RefusedEntryError(this.source.name, 0, problem);
  }

  private closeFile(): void {
    if (this.fd !== null) fs.closeSync(this.fd);
    this.fd = null;
  }

  [Symbol.dispose](): void {
    this.closeFile();
    removeScratch(this.directory);
  }
}

/**
 * Any `..` counts, even one that seems to stay inside: a link that goes through another link could lead outside,
 * although each of the two looks harmless.
 */
function leadsOutside(name: string): boolean {
  return name === '' || /^\/|^[A-Za-z]:[\\/]|\0/.test(name) || name.split('/').includes('..');
}

const SIGNALS = ['SIGTERM', 'SIGHUP'] as const;
const scratch = new Set<string>();
let isWatching = false;
let chosenParent: string | undefined;

/** While `work` runs, every scratch directory for which no parent is named is made below this one. */
export async function useScratchParent<T>(parent: string, work: () => Promise<T>): Promise<T> {
  chosenParent = parent;
  try {
    return await work();
  } finally {
    chosenParent = undefined;
  }
}

/** Creates a private directory (mode 0700) that is removed when the process ends, even by a signal. */
export function scratchDirectory(parent = chosenParent ?? os.tmpdir()): string {
  noteScratchParent(parent);
  const directory = fs.mkdtempSync(path.resolve(parent, 'raft-inspector-'));
  fs.chmodSync(directory, 0o700);
  scratch.add(directory);
  removeIfKilled(directory);
  watch();
  return directory;
}

function removeScratch(directory: string): void {
  scratch.delete(directory);
  fs.rmSync(directory, { recursive: true, force: true, maxRetries: 2 });
}

function removeAll(): void {
  for (const directory of scratch) removeScratch(directory);
}

function watch(): void {
  if (isWatching) return;
  isWatching = true;
  process.on('exit', removeAll);
  for (const signal of SIGNALS) {
    // Clean up, then raise the signal again, so that the process ends as if it had not been caught.
    process.once(signal, () => {
      removeAll();
      process.kill(process.pid, signal);
    });
  }
}
