import path from 'node:path';
import { CorruptDataError } from '../errors.ts';
import { tryParseJson } from '../model/is-record.ts';
import { readSmallFile, syncPath } from './durable.ts';
import type { FileOps } from './file-ops.ts';

const MAX_BYTES = 256 * 1024 ** 2;
const NEWLINE = 0x0a;

/**
 * A journal file with one JSON document per line. Each line is durable before `append` returns, so a last line without
 * its newline was never acted on: it is ignored when the file is read, and cut off before the next append.
 */
export class AppendLog<Line> {
  private isClosed = false;

  private constructor(
    private readonly ops: FileOps,
    readonly file: string,
    readonly lines: Line[],
    /** The offset of an unfinished last line, if there may be one. */
    private tornAt: number | null,
  ) {}

  /**
   * Reads the file if it exists. It is created only by the first `append`.
   * @param accept Receives each complete line, parsed, or undefined if it is not JSON. It returns the line to keep or
   * null to skip it, or throws to refuse the file.
   * @throws {CorruptDataError} If the file is too large to be a journal, or is not a regular file.
   */
  static read<Line>(
    ops: FileOps,
    file: string,
    accept: (value: unknown, byteOffset: number) => Line | null,
  ): AppendLog<Line> {
    const bytes = readContent(ops, file);
    const lines: Line[] = [];
    let from = 0;
    for (let end = bytes.indexOf(NEWLINE); end >= 0; end = bytes.indexOf(NEWLINE, from)) {
      const line = accept(tryParseJson(bytes.toString('utf8', from, end)), from);
      if (line !== null) lines.push(line);
      from = end + 1;
    }
    return new AppendLog(ops, file, lines, from < bytes.length ? from : null);
  }

  append(line: Line): void {
    const { ops, file } = this;
    if (this.isClosed) throw Object.assign(new Error(`${file} is closed`), { code: 'EBADF' });
    const before = ops.facts(file);
    const fd = ops.open(file, 'append', 0o600);
    try {
      // If the write fails, for example on a full disk, the next append removes what it left.
      this.tornAt ??= before?.bytes ?? 0;
      if (before !== null && before.bytes > this.tornAt) ops.truncate(fd, this.tornAt);
      ops.write(fd, Buffer.from(`${JSON.stringify(line)}\n`), null);
      ops.fsync(fd);
    } finally {
      ops.close(fd);
    }
    if (before === null) syncPath(ops, path.dirname(file));
    this.tornAt = null;
    this.lines.push(line);
  }

  /** Makes further appends fail, so that a task that outlives its run cannot take another step. */
  close(): void {
    this.isClosed = true;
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
