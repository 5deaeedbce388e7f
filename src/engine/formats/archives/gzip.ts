import { Readable, pipeline } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import zlib from 'node:zlib';
import { CorruptDataError, UnreadableError } from '../../errors.ts';
import type { FileSource } from '../../system/file-source.ts';
import { TruncatedArchiveError } from './entry.ts';

const CHUNK_BYTES = 64 * 1024;
/** Each chunk is a trip to the thread pool, so a large file takes larger ones. Errors are then located less exactly. */
const LARGE_CHUNK_BYTES = 1 << 20;
const LARGE_FILE_BYTES = 16 << 20;
/** Up to this size, a high ratio only means that the state is repetitive. No larger snapshot shrinks 200 to 1. */
const BOMB_FREE_BYTES = 256 << 20;
const BOMB_RATIO = 200;
/** More than any of the supported systems can hold in memory. */
const MAX_PLAIN_BYTES = 2 ** 40;

/** @param position How far the file has been read. */
export type CheckSize = (plainBytes: number, position: number) => void;

export interface PlainStream {
  /** The uncompressed bytes. @throws {CorruptDataError} If the stream is damaged, truncated, or a bomb. */
  chunks: AsyncGenerator<Buffer>;
  /** Returns how many bytes of the file have been read. */
  position: () => number;
}

/**
 * Decompresses a gzip file (RFC 1952, including concatenated members) as a stream, with flat memory.
 * @param checkSize Replaces the checks that suit a snapshot, namely the limit on the compression ratio and that nothing
 * follows the stream. A data directory has large files of zeros, and some versions of tar pad their output.
 */
export function readGzip(source: FileSource, checkSize?: CheckSize): PlainStream {
  const gunzip = zlib.createGunzip({ chunkSize: chunkBytes(source) });
  return { chunks: decompress(source, gunzip, 0, source.size, checkSize), position: () => gunzip.bytesWritten };
}

/** Like `readGzip`, for a zlib stream (RFC 1950). */
export function readZlib(source: FileSource): AsyncGenerator<Buffer> {
  return decompress(source, zlib.createInflate({ chunkSize: chunkBytes(source) }), 0, source.size);
}

/** Like `readGzip`, for an entry of a zip archive, which is stored in `[from, to)` without a header. */
export function readDeflated(
  source: FileSource,
  from: number,
  to: number,
  checkSize?: CheckSize,
): AsyncGenerator<Buffer> {
  return decompress(source, zlib.createInflateRaw({ chunkSize: chunkBytes(source) }), from, to, checkSize);
}

/** Reads bytes that are not compressed through the same interface. */
export function readUncompressed(source: FileSource, from = 0, to = source.size): PlainStream {
  let position = from;
  async function* chunks(): AsyncGenerator<Buffer> {
    for (const chunk of source.chunks(from, to)) {
      position += chunk.length;
      yield chunk;
      await setImmediate(); // Lets timers and signal handlers run.
    }
  }
  return { chunks: chunks(), position: () => position };
}

async function* decompress(
  source: FileSource,
  stream: zlib.Gunzip,
  from: number,
  to: number,
  checkSize?: CheckSize,
): AsyncGenerator<Buffer> {
  let plainBytes = 0;
  try {
    pipeline(Readable.from(ownChunks(source, from, to), { highWaterMark: 2 }), stream, () => {});
    for await (const chunk of stream as AsyncIterable<Buffer>) {
      plainBytes += chunk.length;
      if (checkSize === undefined) refuseBomb(source, plainBytes, stream.bytesWritten);
      else checkSize(plainBytes, from + stream.bytesWritten);
      yield chunk;
    }
  } catch (cause) {
    if (cause instanceof CorruptDataError || cause instanceof UnreadableError) throw cause;
    throw zlibError(source, from + stream.bytesWritten, cause);
  }
  const end = from + stream.bytesWritten;
  if (end < to && checkSize === undefined)
    throw new CorruptDataError(source.name, end, `${to - end} bytes follow the end of the gzip stream`);
}

function chunkBytes({ size }: FileSource): number {
  return size < LARGE_FILE_BYTES ? CHUNK_BYTES : LARGE_CHUNK_BYTES;
}

/** `FileSource.chunks` reuses its buffer, but a stream keeps the chunks that it is given. */
function* ownChunks(source: FileSource, from: number, to: number): Generator<Buffer> {
  for (let at = from; at < to;) {
    const chunk = source.read(at, Math.min(chunkBytes(source), to - at));
    if (chunk.length === 0) return;
    at += chunk.length;
    yield chunk;
  }
}

/** The archive may be intact, but is not read further. */
export class BombError extends CorruptDataError {}

/**
 * @param freeBytes Up to this size, any ratio is accepted.
 * @throws {BombError} If the compression ratio is higher than that of any real data.
 */
export function refuseBomb(
  source: FileSource,
  plainBytes: number,
  packedBytes: number,
  freeBytes = BOMB_FREE_BYTES,
): void {
  const isBomb = plainBytes > freeBytes && plainBytes > packedBytes * BOMB_RATIO;
  if (!isBomb && plainBytes <= MAX_PLAIN_BYTES) return;
  throw new BombError(
    source.name,
    packedBytes,
    `${packedBytes} bytes unpack to more than ${plainBytes}, and the limit is ${BOMB_RATIO} times: a decompression bomb, not read further`,
  );
}

function zlibError({ name, size }: FileSource, at: number, cause: unknown): CorruptDataError {
  const { code, message } = cause as NodeJS.ErrnoException;
  if (code === 'Z_BUF_ERROR') {
    const problem = `the gzip stream is cut short: the file ends after ${size} bytes`;
    return new TruncatedArchiveError(name, at, problem, undefined, { cause });
  }
  const problem = code === 'Z_DATA_ERROR' ? 'the gzip stream is broken' : 'cannot be unpacked';
  return new CorruptDataError(name, at, `${problem} (${message})`, undefined, { cause });
}
