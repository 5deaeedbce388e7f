import path from 'node:path';
import { CorruptDataError } from '../../errors.ts';
import { tryParseJson } from '../../model/is-record.ts';
import { readSmallFile, replaceDurably, syncPath } from '../../system/durable.ts';
import { type FileOps, REAL_FILES } from '../../system/file-ops.ts';
import { orElse } from '../../system/or-else.ts';

const MAX_BYTES = 256 * 1024 ** 2;
const NEWLINE = 0x0a;

/** What sets one kind of journal apart from the others. */
export interface JournalRules<Line> {
  /** Returns the line, or null if it does not belong to this journal. `value` is undefined if the line is not JSON. */
  readonly parse: (value: unknown, byteOffset: number) => Line | null;
  /** Whether a line that does not belong is skipped, or the words with which the file is refused. */
  readonly otherLines: 'skip' | { readonly problem: string; readonly hint: string };
  /** Tells the operator what to do about a failed write. Without it, the caller gets the system's error. */
  readonly unwritable?: (cause: unknown) => Error;
}

/** A line before the recorder has given it its time. */
export type Unstamped<Line> = Line extends { readonly at: string } ? Omit<Line, 'at'> : never;

/**
 * Records the steps of a run in a journal file, with one JSON document per line. What the lines mean, and whether a run
 * resumes from them, is up to its owner.
 *
 * Each line is durable before the run continues, so a last line without its newline was never acted on. It is ignored
 * when the file is read, and cut off before the next line is written.
 */
export class StepRecorder<Line> {
  private isClosed = false;

  private constructor(
    readonly file: string,
    private readonly rules: JournalRules<Line>,
    private readonly ops: FileOps,
    readonly lines: Line[],
    /** The text of the lines that were skipped. */
    private readonly others: readonly string[],
    /** The offset of an unfinished last line, if there may be one. */
    private tornAt: number | null,
  ) {}

  /**
   * Reads the file if it exists. It is created only with its first line.
   * @throws {CorruptDataError} If the rules refuse a line, or the file is too large or not a regular file.
   */
  static open<Line>(file: string, rules: JournalRules<Line>, ops: FileOps = REAL_FILES): StepRecorder<Line> {
    const { parse, otherLines } = rules;
    const bytes = readContent(ops, file);
    const lines: Line[] = [];
    const others: string[] = [];
    let from = 0;
    for (let end = bytes.indexOf(NEWLINE); end >= 0; end = bytes.indexOf(NEWLINE, from)) {
      const text = bytes.toString('utf8', from, end);
      const line = parse(tryParseJson(text), from);
      if (line !== null) lines.push(line);
      else if (otherLines === 'skip') others.push(text);
      else throw new CorruptDataError(file, from, otherLines.problem, otherLines.hint);
      from = end + 1;
    }
    return new StepRecorder(file, rules, ops, lines, others, from < bytes.length ? from : null);
  }

  /** Appends an entry with its time, and returns the line. */
  record(entry: Unstamped<Line>, at = new Date()): Line {
    const line = { at: at.toISOString(), ...entry } as Line;
    this.append(line);
    return line;
  }

  /**
   * Records that a step has failed, if that can still be written. A full disk must not hide the step's own error, and
   * without the line the step counts as interrupted.
   */
  recordFailure(entry: Unstamped<Line>): void {
    orElse(() => this.record(entry), undefined);
  }

  /** Appends a line as it is. */
  append(line: Line): void {
    const bytes = Buffer.from(`${JSON.stringify(line)}\n`);
    try {
      this.write(bytes);
    } catch (cause) {
      throw this.rules.unwritable?.(cause) ?? cause;
    }
    this.lines.push(line);
  }

  /** Puts other lines in place of `lines`, unless they are that list itself. Those that were skipped stay in the file. */
  replace(lines: readonly Line[]): void {
    if (lines === this.lines) return;
    const text = [...this.others, ...lines.map((line) => JSON.stringify(line))].map((line) => `${line}\n`).join('');
    try {
      replaceDurably(this.ops, this.file, text, 0o600);
    } catch (cause) {
      throw this.rules.unwritable?.(cause) ?? cause;
    }
    this.lines.splice(0, Infinity, ...lines);
    this.tornAt = null;
  }

  /** Makes further writes fail, so that a task that outlives its run cannot take another step. */
  close(): void {
    this.isClosed = true;
  }

  private write(bytes: Buffer): void {
    const { ops, file } = this;
    if (this.isClosed) throw Object.assign(new Error(`${file} is closed`), { code: 'EBADF' });
    const before = ops.facts(file);
    const fd = ops.open(file, 'append', 0o600);
    try {
      // If the write fails, for example on a full disk, the next one removes what it left.
      this.tornAt ??= before?.bytes ?? 0;
      if (before !== null && before.bytes > this.tornAt) ops.truncate(fd, this.tornAt);
      ops.write(fd, bytes, null);
      ops.fsync(fd);
    } finally {
      ops.close(fd);
    }
    if (before === null) syncPath(ops, path.dirname(file));
    this.tornAt = null;
  }
}

function readContent(ops: FileOps, file: string): Buffer {
  try {
    return readSmallFile(ops, file, MAX_BYTES) ?? Buffer.alloc(0);
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    const hint = 'Another file is where the journal belongs. Find out what it is before you continue';
    throw new CorruptDataError(file, 0, cause.message, hint, { cause });
  }
}
