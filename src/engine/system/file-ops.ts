import fs from 'node:fs';
import { runSync } from './process.ts';

/**
 * A write after this long has another time than the one before it: the clock of the kernel ticks at least every 10 ms.
 */
const TICK_MS = 50;
/** Some file systems keep whole seconds, or two. */
const COARSE_TICK_MS = 3000;
/** Reading this much takes longer than a tick. */
const WORTH_BYTES = 16 * 1024 ** 2;

interface Known {
  readonly key: string;
  readonly sha256: string;
}

/**
 * Digests of files that were read whole in this process, each good until its file shows a change: another length, time
 * of change or time of status. A recovery looks at the same files in its preview, before it begins and after each step,
 * and they may be large.
 */
class KnownDigests {
  private readonly byInode = new Map<string, Known>();

  /** The digest, if the file is as it was when it was read. */
  find(facts: FileFacts): string | null {
    const known = this.byInode.get(inodeOf(facts));
    return known !== undefined && known.key === stateOf(facts) ? known.sha256 : null;
  }

  /** `before` and `after`: the file around the reading, which began at `startedAtMs` of the wall clock. */
  learn(before: FileFacts, after: FileFacts | null, startedAtMs: number, sha256: string): void {
    const key = stateOf(before);
    if (key === null || after === null || stateOf(after) !== key || inodeOf(after) !== inodeOf(before)) return;
    // A write in the very tick of the last one would leave the same times: such a file is read again.
    if (youngMs(before, startedAtMs) > 0) return;
    this.byInode.set(inodeOf(before), { key, sha256 });
  }

  /** Runs a call of our own that changes names, owner, mode or times and no content: what was known stays known. */
  keeping(ops: { facts(file: string): FileFacts | null }, file: string, call: () => void, after = file): void {
    const facts = this.byInode.size === 0 ? null : ops.facts(file);
    const sha256 = facts === null ? null : this.find(facts);
    call();
    const now = sha256 === null ? null : ops.facts(after);
    const key = now === null ? null : stateOf(now);
    if (now === null || key === null || sha256 === null || facts === null) return;
    if (inodeOf(now) === inodeOf(facts) && now.bytes === facts.bytes) this.byInode.set(inodeOf(now), { key, sha256 });
  }
}

/** How long to wait before a large file is read, so that its digest can be kept; 0 where that is not worth it. */
export function waitBeforeMs(facts: FileFacts, nowMs: number): number {
  const leftMs = youngMs(facts, nowMs);
  return facts.bytes >= WORTH_BYTES && leftMs <= TICK_MS ? Math.max(0, leftMs) : 0;
}

/** How long the file's last change still lies within one tick of its clock; negative when it is past. */
function youngMs({ mtimeNs, ctimeNs = 0n }: FileFacts, nowMs: number): number {
  const newest = mtimeNs > ctimeNs ? mtimeNs : ctimeNs;
  const tickMs = newest % 1_000_000_000n === 0n ? COARSE_TICK_MS : TICK_MS;
  return tickMs - (nowMs - Number(newest / 1_000_000n));
}

function inodeOf({ device, inode }: FileFacts): string {
  return `${device}:${inode}`;
}

/** Null where the system does not tell when a file was changed last. */
function stateOf({ kind, bytes, mtimeNs, ctimeNs }: FileFacts): string | null {
  return kind !== 'file' || ctimeNs === undefined ? null : `${bytes} ${mtimeNs} ${ctimeNs}`;
}

/**
 * The calls that recovery makes on files, one each: a test runs the same code over a file system that it can stop, or
 * pull the plug of, between any two. Errors are those of the system, with their `code`. A name is durable after `fsync`
 * of its directory, content after `fsync` of the file.
 */
export interface FileOps {
  /** What is known of files that were read whole; left out: they are always read again. */
  readonly digests?: KnownDigests;
  /**
   * `create` fails when the name is taken; `append` makes the file when there is none. A directory is opened with
   * `read`.
   */
  open(file: string, how: 'read' | 'create' | 'append', mode?: number): number;
  close(fd: number): void;
  /** Bytes read, fewer only at the end. */
  read(fd: number, into: Uint8Array, position: number): number;
  /** Writes all of `bytes`; `position` null: at the end. */
  write(fd: number, bytes: Uint8Array, position: number | null): void;
  truncate(fd: number, bytes: number): void;
  fsync(fd: number): void;
  /** Null when there is nothing of that name. */
  facts(file: string): FileFacts | null;
  /** Names, sorted. */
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
   * Copies by sharing blocks, where the file system can; false where it cannot, and then there is no `to`. Never over
   * another file.
   */
  clone(from: string, to: string): boolean;
  /** Bytes that an ordinary user may still write; null where the system does not tell. */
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
    // A short write is how a full disk begins: the next call says so.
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
    // Node hands times over as doubles, which hold a quarter of a microsecond at best; touch takes every digit.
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
      if (code === 'EEXIST' || code === 'ENOENT' || code === 'EACCES' || code === 'ENOSPC') throw error;
      fs.rmSync(to, { force: true });
      return false;
    }
  },
  freeBytes(directory) {
    try {
      const { bavail, bsize } = fs.statfsSync(directory);
      return bavail * bsize;
    } catch {
      return null;
    }
  },
};

const digests = new KnownDigests();

/** The real ones. */
export const REAL_FILES: FileOps = {
  ...SYSTEM,
  digests,
  rename: (from, to) => digests.keeping(SYSTEM, from, () => SYSTEM.rename(from, to), to),
  link: (from, to) => digests.keeping(SYSTEM, from, () => SYSTEM.link(from, to)),
  setMode: (file, mode) => digests.keeping(SYSTEM, file, () => SYSTEM.setMode(file, mode)),
  setOwner: (file, uid, gid) => digests.keeping(SYSTEM, file, () => SYSTEM.setOwner(file, uid, gid)),
  setModified: (file, mtimeNs) => digests.keeping(SYSTEM, file, () => SYSTEM.setModified(file, mtimeNs)),
};

/** What a name stands for; links are not followed. */
export interface FileFacts {
  readonly kind: 'file' | 'directory' | 'link' | 'other';
  readonly bytes: number;
  /** What lies on the disk, holes left out. */
  readonly allocatedBytes: number;
  /** Permission bits, without the kind. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly mtimeNs: bigint;
  /** When content, names, owner or mode changed last; left out where that is not known. */
  readonly ctimeNs?: bigint;
  readonly device: number;
  readonly inode: number;
}
