import fs from 'node:fs';
import { isUtf8 } from 'node:buffer';
import { UnreachableError, UnreadableError } from '../errors.ts';
import { HIDDEN, looksLikeSecret } from '../model/secrets.ts';
import { isDenied, permissionError } from './permission.ts';
import { isTimeUp } from './time-limit.ts';
import { waitUntilSync } from './wait.ts';

/** How long to wait for data from a pipe. */
const SILENCE_MS = 10_000;
const CHUNK_BYTES = 64 * 1024;

/** The message of this error quotes a byte of the file, so do not show it if the file is a secret. */
export class NotTextError extends UnreadableError {
  /** Whether the file begins like a binary certificate or key. */
  isDer = false;
}

/**
 * Reads a text file that a person wrote or saved, such as a configuration, a certificate or a plan. It holds at most
 * `maxBytes` in memory, whatever size the file reports, and removes a byte order mark. Any encoding other than UTF-8 is
 * refused instead of being misread. A pipe (`<(...)`, `/dev/stdin`) is read like a file.
 * @throws {UnreadableError} If the file is missing, not permitted, a device, too large, or not UTF-8.
 */
export function readTextFile(file: string, maxBytes: number, shown = file): string {
  return decodeText(readBounded(file, maxBytes, shown), shown);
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

/** The same as `readTextFile`, but a byte order mark is kept, for a file whose program does not skip it. */
export function readTextFileWithMark(file: string, maxBytes: number): string {
  const bytes = readBounded(file, maxBytes, file);
  return (bytes.toString('utf8', 0, 3) === '\ufeff' ? '\ufeff' : '') + decodeText(bytes, file);
}

/** @throws {UnreadableError} If the bytes are not UTF-8. The message names the likely encoding. */
function decodeText(bytes: Buffer, shown: string): string {
  const [first, second] = bytes;
  if ((first === 0xff && second === 0xfe) || (first === 0xfe && second === 0xff) || hasUtf16Zeros(bytes))
    throw new UnreadableError(
      shown,
      'is UTF-16 text, as Windows PowerShell writes it, not UTF-8',
      'Save it as UTF-8, or convert it: iconv -f UTF-16 -t UTF-8',
    );
  if (!isUtf8(bytes)) throw notUtf8(bytes, shown);
  const text = bytes.toString('utf8');
  return text.startsWith('\ufeff') ? text.slice(1) : text;
}

/**
 * Decodes the first bytes of a file to detect its type, and never throws. It also decodes UTF-16, so that such a file
 * is recognised and then refused for its encoding.
 */
export function headText(bytes: Buffer): string {
  const isUtf16 = bytes[0] === 0xff && bytes[1] === 0xfe;
  return bytes.toString(isUtf16 ? 'utf16le' : 'utf8').replace(/^\ufeff/, '');
}

/** Detects UTF-16 without a byte order mark, where every other byte of ASCII text is zero. */
function hasUtf16Zeros(bytes: Buffer): boolean {
  return bytes.length >= 4 && ((bytes[0] === 0 && bytes[2] === 0) || (bytes[1] === 0 && bytes[3] === 0));
}

function notUtf8(bytes: Buffer, shown: string): UnreadableError {
  const at = firstInvalid(bytes);
  const line = bytes.subarray(0, at).filter((byte) => byte === 0x0a).length + 1;
  const byte = bytes[at] ?? 0;
  // Text in another encoding has no zero bytes.
  const isBinary = bytes.subarray(0, CHUNK_BYTES).includes(0);
  const likely = !isBinary && byte >= 0xa0 ? ` (in Windows-1252 it is ${String.fromCharCode(byte)})` : '';
  const error = new NotTextError(
    shown,
    `line ${line}, byte ${at}: 0x${byte.toString(16).padStart(2, '0')} is not UTF-8${likely}`,
    isBinary
      ? 'This is a binary file, and a text file was expected: check that it is the right one'
      : 'Save it as UTF-8; if it was written on Windows: iconv -f WINDOWS-1252 -t UTF-8',
  );
  error.isDer = bytes[0] === 0x30;
  return error;
}

/** Returns the offset of the first byte that is not part of a UTF-8 character. */
function firstInvalid(bytes: Buffer): number {
  for (let at = 0; at < bytes.length;) {
    const byte = bytes[at] ?? 0;
    const length = byte < 0x80 ? 1 : byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : 4;
    if (length > 1 && !isUtf8(bytes.subarray(at, at + length))) return at;
    at += length;
  }
  return 0;
}

function readBounded(file: string, maxBytes: number, shown: string): Buffer {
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
