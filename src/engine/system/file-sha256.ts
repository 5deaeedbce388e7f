import crypto from 'node:crypto';
import type fs from 'node:fs';
import os from 'node:os';
import { Worker } from 'node:worker_threads';
import type { FileSource } from './file-source.ts';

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
}

/**
 * The SHA-256 of the first `bytes` of a file, which a second thread can compute while the caller does other work. If
 * there is no such thread, or it fails in any way, `digest` reads the file itself. Dispose of it before closing the file.
 */
export class FileSha256 {
  private job: Job | null = null;

  constructor(
    private readonly source: FileSource,
    private readonly bytes: number,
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
    if (this.job !== null && waitForThread(this.job, onProgress)) return Buffer.from(this.job.digest);
    this[Symbol.dispose]();
    const hash = crypto.createHash('sha256');
    let doneBytes = 0;
    for (const chunk of this.source.chunks(0, this.bytes, CHUNK_BYTES)) {
      hash.update(chunk);
      onProgress((doneBytes += chunk.length));
    }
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
 * but its parameters and globals.
 */
function hashInThread(job: Job, { readSync }: typeof fs, { createHash }: typeof crypto): void {
  const { state, states } = job;
  try {
    const hash = createHash('sha256');
    const chunk = new Uint8Array(job.chunkBytes);
    for (let at = 0; at < job.bytes; Atomics.add(job.doneChunks, 0, 1)) {
      if (Atomics.load(state, 0) !== states.working) return;
      const read = readSync(job.fd, chunk, 0, Math.min(chunk.length, job.bytes - at), at);
      if (read === 0) return;
      hash.update(chunk.subarray(0, read));
      at += read;
    }
    job.digest.set(hash.digest());
    Atomics.store(state, 0, states.done);
  } finally {
    Atomics.compareExchange(state, 0, states.working, states.abandoned);
    Atomics.notify(state, 0);
  }
}
