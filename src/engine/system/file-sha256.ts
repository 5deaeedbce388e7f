import crypto from 'node:crypto';
import type fs from 'node:fs';
import os from 'node:os';
import { Worker } from 'node:worker_threads';
import type { FileSource } from './file-source.ts';
import type { StateCopy } from './state-copy.ts';

/** Below this size, a thread costs more time and memory than it is worth. */
const WORTH_A_THREAD_BYTES = 128 * 1024 * 1024;
const CHUNK_BYTES = 256 * 1024;
const POLL_MS = 50;
/** A thread that dies cannot say so to one that is blocked, so it is given up after so many polls without progress. */
const MAX_IDLE_POLLS = 40;
const STATES = { working: 0, done: 1, abandoned: 2 } as const;

/** The arrays are shared between the threads. */
interface Job {
  fd: number;
  bytes: number;
  chunkBytes: number;
  states: typeof STATES;
  state: Int32Array;
  doneChunks: Int32Array;
  digest: Uint8Array;
  /** The file that gets the same bytes, and whether all of them were written. */
  copy: { file: string; isWhole: Int32Array } | null;
}

/**
 * The SHA-256 of the first `bytes` of a file, which a second thread can compute while the caller does other work. If
 * there is no such thread, or it fails in any way, `digest` reads the file itself. Dispose of it before closing the file.
 */
export class FileSha256 {
  private job: Job | null = null;

  /** @param copy It has been begun, and gets the bytes that are hashed. */
  constructor(
    private readonly source: FileSource,
    private readonly bytes: number,
    private readonly copy?: StateCopy,
  ) {}

  get isWorthAThread(): boolean {
    return this.bytes >= WORTH_A_THREAD_BYTES && os.availableParallelism() > 1;
  }

  startThread(): void {
    try {
      const job: Job = {
        fd: this.source.fd,
        bytes: this.bytes,
        chunkBytes: CHUNK_BYTES,
        states: STATES,
        state: new Int32Array(new SharedArrayBuffer(4)),
        doneChunks: new Int32Array(new SharedArrayBuffer(4)),
        digest: new Uint8Array(new SharedArrayBuffer(32)),
        copy:
          this.copy === undefined ? null : { file: this.copy.file, isWhole: new Int32Array(new SharedArrayBuffer(4)) },
      };
      const script = `(${hashInThread.toString()})(require('node:worker_threads').workerData, require('node:fs'), require('node:crypto'))`;
      // The thread needs neither the preloaded modules of this process nor its output streams.
      new Worker(script, { eval: true, workerData: job, execArgv: [], env: {}, stdout: true, stderr: true })
        .on('error', () => {})
        .unref();
      this.job = job;
    } catch {
      // This process may not start threads.
    }
  }

  /** @throws {UnreadableError} On an I/O error. */
  digest(onProgress: (doneBytes: number) => void = () => {}): Buffer {
    const { job, copy } = this;
    if (job !== null) {
      const isDone = waitForThread(job, onProgress);
      // A thread that was given up may still write to the copy.
      if (isDone && job.copy !== null && Atomics.load(job.copy.isWhole, 0) === 1) copy?.end(this.bytes);
      else copy?.drop();
      if (isDone) return Buffer.from(job.digest);
    }
    this[Symbol.dispose]();
    const hash = crypto.createHash('sha256');
    let doneBytes = 0;
    for (const chunk of this.source.chunks(0, this.bytes, CHUNK_BYTES)) {
      hash.update(chunk);
      copy?.append(chunk);
      onProgress((doneBytes += chunk.length));
    }
    copy?.end();
    return hash.digest();
  }

  [Symbol.dispose](): void {
    if (this.job !== null) Atomics.store(this.job.state, 0, STATES.abandoned);
    this.job = null;
  }
}

/** Returns whether the thread has delivered the digest. */
function waitForThread({ state, doneChunks, bytes }: Job, onProgress: (doneBytes: number) => void): boolean {
  let [seen, idlePolls] = [0, 0];
  while (idlePolls < MAX_IDLE_POLLS && Atomics.wait(state, 0, STATES.working, POLL_MS) === 'timed-out') {
    const chunks = Atomics.load(doneChunks, 0);
    idlePolls = chunks === seen ? idlePolls + 1 : 0;
    seen = chunks;
    onProgress(Math.min(bytes, chunks * CHUNK_BYTES));
  }
  return Atomics.load(state, 0) === STATES.done;
}

/**
 * The thread runs the text of this function, so that no bundle has to carry a file for it. It must therefore use nothing
 * but its parameters and globals, and define no function, for whose name a compiler would add a helper.
 */
function hashInThread(job: Job, files: typeof fs, { createHash }: typeof crypto): void {
  const { state, states, copy } = job;
  let target = -1;
  let isCopying = copy !== null;
  try {
    try {
      if (copy !== null) target = files.openSync(copy.file, 'r+');
    } catch {
      isCopying = false;
    }
    const hash = createHash('sha256');
    const [chunk, zeros] = [Buffer.alloc(job.chunkBytes), Buffer.alloc(job.chunkBytes)];
    for (let at = 0; at < job.bytes; Atomics.add(job.doneChunks, 0, 1)) {
      if (Atomics.load(state, 0) !== states.working) return;
      const read = files.readSync(job.fd, chunk, 0, Math.min(chunk.length, job.bytes - at), at);
      if (read === 0) return;
      hash.update(chunk.subarray(0, read));
      try {
        for (let done = isCopying && !chunk.equals(zeros) ? 0 : read; done < read;)
          done += files.writeSync(target, chunk, done, read - done, at + done);
      } catch {
        isCopying = false;
      }
      at += read;
    }
    job.digest.set(hash.digest());
    if (copy !== null && isCopying) Atomics.store(copy.isWhole, 0, 1);
    Atomics.store(state, 0, states.done);
    Atomics.notify(state, 0);
    // The disk works while the caller is still busy. The caller syncs the copy too, and so learns of a failure.
    if (isCopying) files.fdatasyncSync(target);
  } finally {
    Atomics.compareExchange(state, 0, states.working, states.abandoned);
    Atomics.notify(state, 0);
    if (target >= 0) files.closeSync(target);
  }
}
