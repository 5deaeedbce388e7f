import fs from 'node:fs';
import { UsageError } from '../../../errors.ts';
import { openProblem } from '../../../system/text-file.ts';
import { ArraySplitter } from './array-splitter.ts';

/** The rest of a longer line is skipped. */
export const MAX_LINE_BYTES = 32_768;
const NEWLINE = 0x0a;
const RETURN = 0x0d;
const PACKED = /^(?:1f8b|28b52ffd|fd377a58|504b0304|4c504b53)/;

/** The ends of the lines that were too long to be read whole. */
export interface SkippedText {
  readonly lines: number;
  readonly bytes: number;
  /** The number of the first of these lines. */
  readonly firstLine: number;
}

/**
 * Passes on each line of a log of any size, from a file or with `-` from stdin. Bytes that are not text are replaced,
 * because a crash can leave some in any log.
 * @returns Null if all of the text was passed on.
 * @throws {UsageError} Also if it cannot be read, because exit 3 means that a fault was recognised.
 */
export async function readLogLines(file: string, onLine: (line: string) => void): Promise<SkippedText | null> {
  const array = new ArraySplitter();
  const lines = new LineSplitter(onLine);
  let isFirst = true;
  try {
    for await (const chunk of open(file)) {
      if (isFirst) refusePacked(chunk, file);
      isFirst = false;
      lines.add(array.split(chunk));
    }
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).syscall === undefined) throw cause;
    throw new UsageError(`${file}: ${openProblem(cause)}`, 'Name the log of a server, or - for stdin', { cause });
  }
  lines.end();
  return lines.skipped;
}

/** Decodes each line by itself, because a slice of a longer string would keep all of that in memory. */
class LineSplitter {
  skipped: SkippedText | null = null;
  private lines = 0;
  /** The start of a line that has not ended yet, and how long that line is so far. */
  private rest: Buffer = Buffer.alloc(0);
  private restBytes = 0;
  private isAfterReturn = false;

  constructor(private readonly onLine: (line: string) => void) {}

  add(chunk: Buffer): void {
    const bytes = this.withoutReturns(chunk);
    let from = 0;
    for (let to = bytes.indexOf(NEWLINE); to >= 0; to = bytes.indexOf(NEWLINE, from)) {
      if (this.restBytes === 0) this.pass(bytes.toString('utf8', from, Math.min(to, from + MAX_LINE_BYTES)), to - from);
      else {
        this.keep(bytes.subarray(from, to));
        this.end();
      }
      from = to + 1;
    }
    this.keep(bytes.subarray(from));
  }

  end(): void {
    if (this.restBytes > 0) this.pass(this.rest.toString(), this.restBytes);
    this.rest = Buffer.alloc(0);
    this.restBytes = 0;
  }

  private pass(line: string, wholeBytes: number): void {
    this.lines += 1;
    if (wholeBytes > MAX_LINE_BYTES) {
      const { lines, bytes, firstLine } = this.skipped ?? { lines: 0, bytes: 0, firstLine: this.lines };
      this.skipped = { lines: lines + 1, bytes: bytes + wholeBytes - MAX_LINE_BYTES, firstLine };
    }
    this.onLine(line);
  }

  private keep(bytes: Buffer): void {
    const room = MAX_LINE_BYTES - this.rest.length;
    if (room > 0) this.rest = Buffer.concat([this.rest, bytes.subarray(0, room)]);
    this.restBytes += bytes.length;
  }

  /** Carriage returns end one line, together with a line feed after them, which may be in the next chunk. */
  private withoutReturns(chunk: Buffer): Buffer {
    if (chunk.length === 0 || (!this.isAfterReturn && !chunk.includes(RETURN))) return chunk;
    const whole = chunk.toString('latin1');
    const text = this.isAfterReturn ? whole.replace(/^\r*\n?/, '') : whole;
    this.isAfterReturn = whole.endsWith('\r');
    return Buffer.from(text.replaceAll(/\r+\n?/g, '\n'), 'latin1');
  }
}

function open(file: string): AsyncIterable<Buffer> {
  if (file === '-' || file === '/dev/stdin') return process.stdin;
  const stats = fs.statSync(file);
  if (stats.isFile() || stats.isFIFO()) return fs.createReadStream(file);
  throw new UsageError(`${file} is not a file`, 'Name the log of a server, or - for stdin');
}

function refusePacked(first: Buffer, file: string): void {
  if (PACKED.test(first.toString('hex', 0, 4)))
    throw new UsageError(
      `${file === '-' ? 'the input' : file} is compressed or a binary journal`,
      'Pipe its text into --log -, for example with zcat or journalctl --file',
    );
}
