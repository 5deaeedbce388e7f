import fs from 'node:fs';
import path from 'node:path';
import { RefusedError } from '../errors.ts';
import { encodeLockRecord, type LockRecord, MAX_LOCK_BYTES, parseLockRecord, LOCK_FILE } from './lock-record.ts';
import { processStanding } from './process-end.ts';
import { type HostFacts, thisHost } from './this-host.ts';

/** An exclusive lock on a data directory. LMDB itself would let two processes write to it at once. */
export class DataLock {
  private constructor(
    private readonly file: string,
    private readonly text: string,
  ) {}

  /**
   * Takes the lock by hard-linking a complete file, which is atomic and succeeds for only one process. A lock whose
   * process has certainly ended is moved aside first. If that turns out to be a fresh lock, it is put back.
   * @throws {RefusedError} `directory-in-use`, naming the process and how to stop it.
   */
  static take(dataDir: string, facts: HostFacts = thisHost, pid = process.pid): DataLock {
    const file = path.join(dataDir, LOCK_FILE);
    const own = `${file}.${pid}`;
    const record: LockRecord = {
      pid,
      startTicks: facts.startTicksOf(pid) ?? 0,
      host: facts.host,
      bootId: facts.bootId,
      since: new Date().toISOString(),
    };
    const text = encodeLockRecord(record);
    try {
      fs.writeFileSync(own, text, { mode: 0o644, flush: true });
      for (let attempt = 0; attempt < 3; attempt += 1) {
        if (link(own, file)) return new DataLock(file, text);
        const holder = readLock(file);
        if (holder === null) continue; // gone meanwhile
        const standing = holder.record === null ? 'ended' : processStanding(holder.record, facts);
        if (standing !== 'ended') throw inUse(dataDir, file, holder.record, standing);
        setAside(file, holder.text, dataDir);
      }
      throw inUse(dataDir, file, null, 'running');
    } finally {
      fs.rmSync(own, { force: true });
    }
  }

  /** Whether the file is still the one that was taken. */
  isHeld(): boolean {
    return readLock(this.file)?.text === this.text;
  }

  release(): void {
    if (this.isHeld()) fs.rmSync(this.file, { force: true });
  }
}

function setAside(file: string, text: string, dataDir: string): void {
  const aside = `${file}.stale.${process.pid}`;
  try {
    fs.renameSync(file, aside);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return;
    throw error;
  }
  if (readLock(aside)?.text !== text) {
    link(aside, file);
    fs.rmSync(aside);
    throw inUse(dataDir, file, readLock(file)?.record ?? null, 'running');
  }
  fs.rmSync(aside);
}

/** Returns false if the target already exists. */
function link(from: string, to: string): boolean {
  try {
    fs.linkSync(from, to);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}

/** `record` is null if the file is not a lock record, which only a crash of the host can cause. */
function readLock(file: string): { text: string; record: LockRecord | null } | null {
  try {
    const bytes = readStart(file, MAX_LOCK_BYTES + 1);
    return { text: bytes.toString('latin1'), record: parseOrNull(bytes) };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}

/** Reads the beginning of a file, without waiting if it is a FIFO. */
export function readStart(file: string, maxBytes: number): Buffer {
  const fd = fs.openSync(file, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
  try {
    const bytes = Buffer.alloc(maxBytes);
    return bytes.subarray(0, fs.readSync(fd, bytes, 0, bytes.length, 0));
  } finally {
    fs.closeSync(fd);
  }
}

function parseOrNull(bytes: Uint8Array): LockRecord | null {
  try {
    return parseLockRecord(bytes);
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}

function inUse(
  dataDir: string,
  file: string,
  record: LockRecord | null,
  standing: 'running' | 'elsewhere',
): RefusedError {
  const who = record === null ? 'another process' : `process ${record.pid} on ${record.host} since ${record.since}`;
  const hint =
    standing === 'elsewhere'
      ? `If that host no longer runs the member and cannot write here any more, remove ${file}`
      : `Stop it first${record === null ? '' : `: kill ${record.pid}`}. Two processes on one directory destroy it`;
  return new RefusedError('directory-in-use', `${dataDir} is in use by ${who}`, hint);
}
