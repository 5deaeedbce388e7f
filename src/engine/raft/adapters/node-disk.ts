import { constants, write } from 'node:fs';
import { lstat, mkdir, open, readdir, realpath, rename, unlink, type FileHandle } from 'node:fs/promises';
import path from 'node:path';
import { RefusedError } from '../../errors.ts';
import type { Disk, DiskFile, OpenMode } from '../ports/disk.ts';

/**
 * On Linux a write with O_DSYNC is as durable as a write and an fsync. On macOS it does not flush the drive's cache.
 */
const WRITES_THROUGH = process.platform === 'linux';

/** A large file is flushed while it grows, because one long fsync at its end would hold up those of the log. */
const FLUSH_BYTES = 1024 * 1024;

const MODES = {
  read: constants.O_RDONLY,
  create: constants.O_RDWR | constants.O_CREAT | constants.O_TRUNC,
  update: constants.O_RDWR | constants.O_CREAT,
  // This takes one call and one wait for the disk, and does not wait for the file's timestamps.
  'in-place': constants.O_RDWR | (WRITES_THROUGH ? constants.O_DSYNC : 0),
} as const;

/** The real file system below one directory. Symbolic links are never followed, in any part of a path. */
export class NodeDisk implements Disk {
  readonly #root: string;

  /** @param root An existing directory. Its own path may contain links. */
  constructor(root: string) {
    this.#root = root;
  }

  async open(file: string, mode: OpenMode): Promise<DiskFile> {
    const full = await this.#inside(file);
    // A FIFO put in the file's place must not hold us forever: O_NONBLOCK changes nothing for files.
    const handle = await open(full, MODES[mode] | constants.O_NOFOLLOW | constants.O_NONBLOCK, 0o600);
    try {
      if (!(await handle.stat()).isFile())
        throw new RefusedError('not-a-file', `${full} is not a regular file`, 'Remove what was put in its place');
    } catch (error) {
      await handle.close();
      throw error;
    }
    return new NodeDiskFile(handle, mode);
  }

  async rename(from: string, to: string): Promise<void> {
    await rename(await this.#inside(from), await this.#inside(to));
  }

  async remove(file: string): Promise<void> {
    await unlink(await this.#inside(file));
  }

  async list(directory: string): Promise<string[]> {
    try {
      return (await readdir(await this.#inside(directory))).sort();
    } catch (error) {
      if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return [];
      throw error;
    }
  }

  /** Creates the directory, and fsyncs its parents so that the new names are durable. */
  async makeDirectory(directory: string): Promise<void> {
    const full = await this.#inside(directory);
    const firstMade = await mkdir(full, { recursive: true, mode: 0o700 });
    if (firstMade === undefined) return;
    for (let directory = full; directory.length >= firstMade.length; directory = path.dirname(directory))
      await syncDirectory(path.dirname(directory));
  }

  async syncDirectory(directory: string): Promise<void> {
    await syncDirectory(await this.#inside(directory));
  }

  /** Returns the full path, after checking that none of its directories is a link. */
  async #inside(relative: string): Promise<string> {
    const parts = relative === '' ? [] : relative.split('/');
    if (
      path.isAbsolute(relative) ||
      parts.some((part) => part === '' || part === '.' || part === '..' || part.includes('\0'))
    ) {
      throw new RefusedError(
        'path-outside',
        `"${relative}" does not stay below ${this.#root}`,
        'This is a bug: please report it',
      );
    }
    let full = await realpath(this.#root);
    for (const part of parts) {
      full = path.join(full, part);
      if (await isLink(full))
        throw new RefusedError(
          'symlink',
          `${full} is a symbolic link`,
          'Put the files themselves there: links below a data directory are not followed',
        );
    }
    return full;
  }
}

class NodeDiskFile implements DiskFile {
  private unflushedBytes = 0;
  /** A failed flush stays here for `sync` to report, because the operating system reports it only once. */
  private flushing: Promise<void> | null = null;
  private writesRunning = 0;
  private readonly afterWrites: (() => void)[] = [];

  constructor(
    private readonly handle: FileHandle,
    private readonly mode: OpenMode,
  ) {}

  async read(position: number, length: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(length);
    let done = 0;
    while (done < length) {
      const { bytesRead } = await this.handle.read(bytes, done, length - done, position + done);
      if (bytesRead === 0) break;
      done += bytesRead;
    }
    return bytes.subarray(0, done);
  }

  /** Continues after a short write. If an error caused it, the next call reports that error. */
  async write(position: number, bytes: Uint8Array): Promise<void> {
    let done = 0;
    while (done < bytes.length) done += await this.writeSome(position + done, bytes, done);
    this.unflushedBytes += done;
    if (this.mode === 'in-place' || this.unflushedBytes < FLUSH_BYTES || this.flushing !== null) return;
    this.unflushedBytes = 0;
    this.flushing = this.handle.datasync().then(() => void (this.flushing = null));
    this.flushing.catch(() => undefined);
  }

  async truncate(bytes: number): Promise<void> {
    await this.handle.truncate(bytes);
  }

  async sync(): Promise<void> {
    await this.flushing;
    if (this.mode !== 'in-place' || !WRITES_THROUGH) await this.handle.sync();
  }

  async size(): Promise<number> {
    return (await this.handle.stat()).size;
  }

  async close(): Promise<void> {
    await this.flushing?.catch(() => undefined);
    // The handle does not know of these writes. Its descriptor must not go to another file while one is queued.
    while (this.writesRunning > 0) await new Promise<void>((resolve) => void this.afterWrites.push(resolve));
    await this.handle.close();
  }

  /** Returns the number of bytes written. The handle's own `write` allocates two arrays of statistics for each call. */
  private writeSome(position: number, bytes: Uint8Array, from: number): Promise<number> {
    return new Promise((resolve, reject) => {
      const { fd } = this.handle;
      if (fd < 0) return reject(Object.assign(new Error('file closed'), { code: 'EBADF' }));
      write(fd, bytes, from, bytes.length - from, position, (error, written) => {
        this.writesRunning -= 1;
        if (error === null) resolve(written);
        else reject(error);
        if (this.writesRunning === 0) while (this.afterWrites.length > 0) this.afterWrites.pop()?.();
      });
      this.writesRunning += 1;
    });
  }
}

async function isLink(full: string): Promise<boolean> {
  try {
    return (await lstat(full)).isSymbolicLink();
  } catch (error) {
    if (error instanceof Error && 'code' in error && (error.code === 'ENOENT' || error.code === 'ENOTDIR'))
      return false;
    throw error;
  }
}

async function syncDirectory(full: string): Promise<void> {
  const handle = await open(full, constants.O_RDONLY | constants.O_DIRECTORY);
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
