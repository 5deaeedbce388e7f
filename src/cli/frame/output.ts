import fs from 'node:fs';
import tty from 'node:tty';

/** The reader of a pipe went away (`| head`): the command stops, and that is not an error. */
export class ClosedPipe extends Error {}

const CHUNK_CHARS = 64 * 1024;
const pause = new Int32Array(new SharedArrayBuffer(4));

let stage: Int32Array | undefined;

/** Shares a flag with the supervising thread, which is set when the first output is written. */
export function shareStage(shared: Int32Array): void {
  stage = shared;
}

/**
 * Writes to a file descriptor synchronously. A slow reader then slows us down instead of filling memory, and
 * nothing is lost when the process ends. Retries while a non-blocking pipe is full.
 */
export function writeAll(fd: number, text: string | Uint8Array): void {
  let bytes = Buffer.from(text);
  if (fd === 1 && stage !== undefined) Atomics.store(stage, 0, 1);
  while (bytes.length > 0) {
    try {
      bytes = bytes.subarray(fs.writeSync(fd, bytes));
    } catch (error) {
      const code = (error as NodeJS.ErrnoException).code;
      if (code === 'EPIPE') throw new ClosedPipe('the reader closed the pipe', { cause: error });
      if (code !== 'EAGAIN') throw error;
      Atomics.wait(pause, 0, 0, 1);
    }
  }
}

/** Writes progress, hints and errors. A closed stderr is ignored. */
export function writeError(text: string): void {
  try {
    writeAll(2, text);
  } catch {
    // There is nowhere left to report this.
  }
}

/** Collects pieces and writes them to stdout in chunks. */
export class Output {
  private held = '';

  write(text: string): void {
    this.held += text;
    if (this.held.length >= CHUNK_CHARS) this.flush();
  }

  flush(): void {
    const text = this.held;
    this.held = '';
    if (text !== '') writeAll(1, text);
  }
}

export function isTerminal(fd: 0 | 1 | 2): boolean {
  return tty.isatty(fd);
}

/** Columns of the terminal behind stdout or stderr; `COLUMNS` where that is set; 80 when unknown. */
export function terminalWidth(): number {
  const set = Number(process.env['COLUMNS']);
  if (Number.isInteger(set) && set >= 20) return set;
  const columns = isTerminal(1) ? process.stdout.columns : isTerminal(2) ? process.stderr.columns : undefined;
  return columns !== undefined && columns >= 20 ? columns : 80;
}
