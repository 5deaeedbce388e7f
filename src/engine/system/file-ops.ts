import fs from 'node:fs';
import { runSync } from './process.ts';
import { orElse } from './or-else.ts';
import { isDiskFull } from './full-disk.ts';

/** The metadata of a file, as from `lstat`: links are not followed. */
export interface FileFacts {
  readonly kind: 'file' | 'directory' | 'link' | 'other';
  readonly bytes: number;
  /** The space that it takes on disk, which excludes holes. */
  readonly allocatedBytes: number;
  /** Permission bits, without the kind. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly mtimeNs: bigint;
  /** When its content, names, owner or mode last changed, if that is known. */
  readonly ctimeNs?: bigint;
  readonly device: number;
  readonly inode: number;
}

/**
 * The file operations of a recovery, one system call each. Tests run the same code on a simulated file system that can
 * crash or lose power between any two calls. Errors are the system's, with their `code`. A name is durable after
 * `fsync` of its directory, and content after `fsync` of its file.
 */
export interface FileOps {
  /** Without this cache, a file is read again every time it is hashed. */
  readonly digests?: KnownDigests;
  /** `create` fails if the file exists, and `append` creates it if it does not. Directories are opened with `read`. */
  open(file: string, how: 'read' | 'create' | 'append', mode?: number): number;
  close(fd: number): void;
  /** Returns the number of bytes read, which is less than requested only at the end of the file. */
  read(fd: number, into: Uint8Array, position: number): number;
  /** Writes all of `bytes`, at the end of the file if `position` is null. */
  write(fd: number, bytes: Uint8Array, position: number | null): void;
  truncate(fd: number, bytes: number): void;
  fsync(fd: number): void;
  /** Returns null if the file does not exist. */
  facts(file: string): FileFacts | null;
  /** Returns the names in sorted order. */
  list(directory: string): string[];
  makeDirectory(directory: string, mode: number): void;
  removeDirectory(directory: string): void;
  rename(from: string, to: string): void;
  link(from: string, to: string): void;
  unlink(file: string): void;
  setMode(file: string, mode: number): void;
  setOwner(file: string, uid: number, gid: number): void;
  setModified(file: string, mtimeNs: bigint): void;
  /**
   * Copies a file by sharing its blocks, and never overwrites. If the file system cannot do that, it returns false and
   * `to` does not exist.
   */
  clone(from: string, to: string): boolean;
  /** Returns the space that is available to an ordinary user, or null if it is unknown. */
  freeBytes(directory: string): number | null;
}

const OPEN_FLAGS = {
  read: fs.constants.O_RDONLY | fs.constants.O_NONBLOCK,
  create: fs.constants.O_WRONLY | fs.constants.O_CREAT | fs.constants.O_EXCL,
  append: fs.constants.O_WRONLY | fs.constants.O_CREAT | fs.constants.O_APPEND,
} as const;

const SYSTEM: FileOps = {
  open: (file, how, mode = 0o600) => fs.openSync(file, OPEN_FLAGS[how], mode),
  close: (fd) => fs.closeSync(fd),
  read(fd, into, position) {
    let done = 0;
    while (done < into.length) {
      const read = fs.readSync(fd, into, done, into.length - done, position + done);
      if (read === 0) break;
      done += read;
    }
    return done;
  },
  write(fd, bytes, position) {
    // A write is short when the disk becomes full, and the next call then throws.
    for (let done = 0; done < bytes.length;)
      done += fs.writeSync(fd, bytes, done, bytes.length - done, position === null ? null : position + done);
  },
  truncate: (fd, bytes) => fs.ftruncateSync(fd, bytes),
  fsync: (fd) => fs.fsyncSync(fd),
  facts(file) {
    const stat = fs.lstatSync(file, { bigint: true, throwIfNoEntry: false });
    if (stat === undefined) return null;
    return {
      kind: stat.isFile() ? 'file' : stat.isDirectory() ? 'directory' : stat.isSymbolicLink() ? 'link' : 'other',
      bytes: Number(stat.size),
      allocatedBytes: Number(stat.blocks) * 512,
      mode: Number(stat.mode) & 0o7777,
      uid: Number(stat.uid),
      gid: Number(stat.gid),
      mtimeNs: stat.mtimeNs,
      ctimeNs: stat.ctimeNs,
      device: Number(stat.dev),
      inode: Number(stat.ino),
    };
  },
  list: (directory) => fs.readdirSync(directory).sort(),
  makeDirectory: (directory, mode) => {
    fs.mkdirSync(directory, { mode });
  },
  removeDirectory: (directory) => fs.rmdirSync(directory),
  rename: (from, to) => fs.renameSync(from, to),
  link: (from, to) => fs.linkSync(from, to),
  unlink: (file) => fs.unlinkSync(file),
  setMode: (file, mode) => fs.chmodSync(file, mode),
  setOwner: (file, uid, gid) => fs.chownSync(file, uid, gid),
  setModified(file, mtimeNs) {
    const seconds = Number(mtimeNs / 1_000_000_000n) + Number(mtimeNs % 1_000_000_000n) / 1e9;
    fs.utimesSync(file, seconds, seconds);
    // Node passes times as doubles, which are accurate to a quarter of a microsecond at best. `touch` is exact.
    if (fs.statSync(file, { bigint: true }).mtimeNs === mtimeNs) return;
    const sign = mtimeNs < 0n ? '-' : '';
    const digits = String(mtimeNs < 0n ? -mtimeNs : mtimeNs).padStart(10, '0');
    runSync('touch', ['-m', '-d', `@${sign}${digits.slice(0, -9)}.${digits.slice(-9)}`, '--', file]);
  },
  clone(from, to) {
    try {
      fs.copyFileSync(from, to, fs.constants.COPYFILE_EXCL | fs.constants.COPYFILE_FICLONE_FORCE);
      return true;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'EEXIST' || code === 'ENOENT' || code === 'EACCES' || isDiskFull(error)) throw error;
      fs.rmSync(to, { force: true });
      return false;
    }
  },
  freeBytes(directory) {
    const disk = orElse(() => fs.statfsSync(directory), null);
    return disk === null ? null : disk.bavail * disk.bsize;
  },
};

/** The kernel's clock ticks at least every 10 ms, so two writes this far apart get different times. */
const TICK_MS = 50;
/** Some file systems store times in units of one or two seconds. */
const COARSE_TICK_MS = 3000;
/** Reading this much takes longer than a tick. */
const WORTH_BYTES = 16 * 1024 ** 2;

interface Known {
  readonly key: string;
  readonly sha256: string;
}

/**
 * Caches the digests of files, each until its length, mtime or ctime changes. A recovery hashes the same files in its
 * preview, before it begins and after each step, and they may be large.
 */
class KnownDigests {
  private readonly byInode = new Map<string, Known>();

  /** Returns the digest if the file has not changed since it was read. */
  find(facts: FileFacts): string | null {
    const known = this.byInode.get(inodeKey(facts));
    return known !== undefined && known.key === changeKey(facts) ? known.sha256 : null;
  }

  /**
   * Stores a digest, unless the file changed while it was read. `startedAtMs` is the wall clock time when reading
   * began.
   */
  learn(before: FileFacts, after: FileFacts | null, startedAtMs: number, sha256: string): void {
    const key = changeKey(before);
    if (key === null || after === null || changeKey(after) !== key || inodeKey(after) !== inodeKey(before)) return;
    // Another write within the same tick would leave the times unchanged, so such a file is not cached.
    if (restOfTickMs(before, startedAtMs) > 0) return;
    this.byInode.set(inodeKey(before), { key, sha256 });
  }

  /** Runs a call that changes a file's name, owner, mode or times but not its content, and keeps its digest valid. */
  keeping(ops: { facts(file: string): FileFacts | null }, file: string, call: () => void, after = file): void {
    const facts = this.byInode.size === 0 ? null : ops.facts(file);
    const sha256 = facts === null ? null : this.find(facts);
    call();
    const now = sha256 === null ? null : ops.facts(after);
    const key = now === null ? null : changeKey(now);
    if (now === null || key === null || sha256 === null || facts === null) return;
    if (inodeKey(now) === inodeKey(facts) && now.bytes === facts.bytes)
      this.byInode.set(inodeKey(now), { key, sha256 });
  }
}

/**
 * Returns how long to wait before reading a large file so that its digest can be cached, or 0 if that is not
 * worthwhile.
 */
export function waitBeforeMs(facts: FileFacts, nowMs: number): number {
  const leftMs = restOfTickMs(facts, nowMs);
  return facts.bytes >= WORTH_BYTES && leftMs <= TICK_MS ? Math.max(0, leftMs) : 0;
}

/** Returns the time until one tick has passed since the file's last change. It is negative after that. */
function restOfTickMs({ mtimeNs, ctimeNs = 0n }: FileFacts, nowMs: number): number {
  const newest = mtimeNs > ctimeNs ? mtimeNs : ctimeNs;
  const tickMs = newest % 1_000_000_000n === 0n ? COARSE_TICK_MS : TICK_MS;
  return tickMs - (nowMs - Number(newest / 1_000_000n));
}

function inodeKey({ device, inode }: FileFacts): string {
  return `${device}:${inode}`;
}

/** Returns null if the system does not report a ctime. */
function changeKey({ kind, bytes, mtimeNs, ctimeNs }: FileFacts): string | null {
  return kind !== 'file' || ctimeNs === undefined ? null : `${bytes} ${mtimeNs} ${ctimeNs}`;
}

const digests = new KnownDigests();

/** The operations of the real file system. */
export const REAL_FILES: FileOps = {
  ...SYSTEM,
  digests,
  rename: (from, to) => digests.keeping(SYSTEM, from, () => SYSTEM.rename(from, to), to),
  link: (from, to) => digests.keeping(SYSTEM, from, () => SYSTEM.link(from, to)),
  setMode: (file, mode) => digests.keeping(SYSTEM, file, () => SYSTEM.setMode(file, mode)),
  setOwner: (file, uid, gid) => digests.keeping(SYSTEM, file, () => SYSTEM.setOwner(file, uid, gid)),
  setModified: (file, mtimeNs) => digests.keeping(SYSTEM, file, () => SYSTEM.setModified(file, mtimeNs)),
};
