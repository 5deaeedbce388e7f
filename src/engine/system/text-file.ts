import fs from 'node:fs';
import { EXIT, UnreachableError, UnreadableError } from '../errors.ts';
import { STRICT_UTF8 } from '../model/json-fields.ts';
import { HIDDEN, looksLikeSecret } from '../model/secrets.ts';
import { orElse } from './or-else.ts';
import { isDenied, permissionError } from './permission.ts';
import { isTimeUp } from './time-limit.ts';
import { waitUntilSync } from './wait.ts';

/** How long to wait for data from a pipe. */
const SILENCE_MS = 10_000;
const CHUNK_BYTES = 64 * 1024;

/** It quotes nothing of the file, which may be a secret. */
export class NotTextError extends UnreadableError {
  override readonly exitCode = EXIT.usage;

  constructor(file: string, hint = 'Check that it is the right file, and save it as UTF-8') {
    super(file, 'is not UTF-8 text', hint);
  }
}

/**
 * Reads one of the tool's own files, such as a profile, a certificate or a plan, without its byte order mark.
 * @throws {UnreadableError} As `readSmallFile` does, and if the file is not UTF-8 text.
 */
export function readTextFile(file: string, maxBytes: number, shown = file): string {
  const bytes = readSmallFile(file, maxBytes, shown);
  const text = orElse(() => STRICT_UTF8.decode(bytes), null);
  if (text === null || text.includes('\0')) throw new NotTextError(shown);
  return text;
}

const piped = new Map<string, string>();

/** For a token or a key, which is read again whenever it may have been renewed. A pipe gives its content only once. */
export function readCredentialFile(file: string, maxBytes: number): string {
  const text = piped.get(file) ?? readTextFile(file, maxBytes);
  if (fs.statSync(file, { throwIfNoEntry: false })?.isFIFO() === true) piped.set(file, text);
  return text;
}

/** `readCredentialFile` for a token. @throws {UnreadableError} Without the name, if that may be the token itself. */
export function readTokenText(file: string, maxBytes: number): string {
  if (mayBeToken(file)) throw misplacedSecret();
  return readCredentialFile(file, maxBytes);
}

/** A token can have any form, so this holds for every word that names no file and is not plainly a path. */
export function mayBeToken(word: string): boolean {
  if (fs.existsSync(word)) return false;
  return looksLikeSecret(word) || !/^(?:[/~]|\.)|\.[a-z]{2,5}$|^[a-z][a-z\d_.-]*\/[\w./-]+$/.test(word);
}

/** It has no cause, because the message of that would hold the name. */
function misplacedSecret(): UnreadableError {
  return new UnreadableError(
    HIDDEN,
    'no such file. The name is not shown, because it may be the key or the token itself',
    'Put the key or the token into a file, and name that file',
  );
}

/**
 * Holds at most `maxBytes` in memory, whatever size the file reports. A pipe (`<(...)`, `/dev/stdin`) is read like a file.
 * @throws {UnreadableError} If the file is missing, not permitted, a device, or too large.
 */
export function readSmallFile(file: string, maxBytes: number, shown = file): Buffer {
  let fd: number;
  try {
    // Without O_NONBLOCK, opening a FIFO that has no writer would hang.
    fd = fs.openSync(file, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
  } catch (cause) {
    if (isDenied(cause)) throw permissionError(file, cause);
    if (file === HIDDEN || looksLikeSecret(file)) throw misplacedSecret();
    throw new UnreadableError(shown, openProblem(cause), undefined, { cause });
  }
  try {
    const stat = fs.fstatSync(fd);
    if (stat.isDirectory()) throw new UnreadableError(shown, 'is a directory, a file was expected', 'Name the file');
    if (!stat.isFile() && !stat.isFIFO())
      throw new UnreadableError(shown, 'is a device or socket, not a file', 'Name a file');
    if (stat.size > maxBytes) throw tooLong(shown, maxBytes, `has ${stat.size} bytes`);
    return readAll(fd, maxBytes, shown);
  } finally {
    fs.closeSync(fd);
  }
}

/** Reads to the end instead of to the reported size, which is 0 for pipes and for files in /proc. */
function readAll(fd: number, maxBytes: number, shown: string): Buffer {
  const held: Buffer[] = [];
  let bytes = 0;
  for (;;) {
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
    const read = readSome(fd, chunk, shown);
    if (read === 0) return Buffer.concat(held);
    held.push(chunk.subarray(0, read));
    bytes += read;
    if (bytes > maxBytes) throw tooLong(shown, maxBytes, 'has more bytes');
  }
}

function readSome(fd: number, chunk: Buffer, shown: string): number {
  const tryRead = (): number | null => {
    try {
      return fs.readSync(fd, chunk);
    } catch (cause) {
      const { code } = cause as NodeJS.ErrnoException;
      if (code === 'EOF') return 0;
      if (code !== 'EAGAIN') throw new UnreadableError(shown, openProblem(cause), undefined, { cause });
      if (!isTimeUp()) return null;
      throw new UnreachableError(`${shown} is a pipe that did not end within the time limit`, 'Name a file', { cause });
    }
  };
  const bytes = waitUntilSync(tryRead, { timeoutMs: SILENCE_MS, intervalMs: 5 });
  if (bytes !== null) return bytes;
  throw new UnreadableError(shown, `is a pipe that was silent for ${SILENCE_MS / 1000} s`, 'Name a file');
}

function tooLong(shown: string, maxBytes: number, fact: string): UnreadableError {
  return new UnreadableError(shown, `${fact}, limit ${maxBytes}`, 'This is probably the wrong file');
}

const PROBLEMS: Readonly<Record<string, string>> = {
  ENOENT: 'no such file',
  EACCES: 'permission denied',
  EPERM: 'permission denied',
  ELOOP: 'a loop of symbolic links',
  ENOTDIR: 'part of its path is not a directory',
  ENXIO: 'is a socket or a device without a driver, not a file',
  EIO: 'input/output error',
};

/** Describes why a file cannot be opened. */
export function openProblem(cause: unknown): string {
  const code = (cause as NodeJS.ErrnoException).code ?? 'unknown error';
  return PROBLEMS[code] ?? code;
}
