import { Readable, pipeline } from 'node:stream';
import zlib from 'node:zlib';
import { CorruptDataError, UnreadableError } from '../../errors.ts';
import type { FileSource } from '../../system/file-source.ts';

const CHUNK_BYTES = 64 * 1024;
/** Below this a high ratio is only a repetitive state; above it, no real snapshot shrinks 200 to 1. */
const BOMB_FREE_BYTES = 256 << 20;
const BOMB_RATIO = 200;
/** More plain bytes than any of these systems can hold in memory. */
const MAX_PLAIN_BYTES = 2 ** 40;

export interface GzipReading {
  /** Plain bytes, in pieces. @throws {CorruptDataError} When the stream is broken, cut short, or a bomb. */
  chunks: AsyncGenerator<Buffer>;
  /** Compressed bytes used so far. */
  position: () => number;
}

/**
 * Unpacks a gzip file as a stream: memory stays flat, whatever the file claims (RFC 1952; members may follow each
 * other).
 */
export function readGzip(source: FileSource): GzipReading {
  return readDeflated(source, zlib.createGunzip({ chunkSize: CHUNK_BYTES }), 0, source.size);
}

/** The same for a member of a zip archive, whose packed bytes are `[from, to)` and carry no header of their own. */
export function readInflated(source: FileSource, from: number, to: number): AsyncGenerator<Buffer> {
  return readDeflated(source, zlib.createInflateRaw({ chunkSize: CHUNK_BYTES }), from, to).chunks;
}

/** A tar that was never compressed, in the shape of a gzip reading. */
export function readAsItIs(source: FileSource): GzipReading {
  let position = 0;
  async function* chunks(): AsyncGenerator<Buffer> {
    for (const chunk of source.chunks()) {
      position += chunk.length;
      yield chunk;
    }
  }
  return { chunks: chunks(), position: () => position };
}

function readDeflated(source: FileSource, gunzip: zlib.Gunzip, from: number, to: number): GzipReading {
  return { chunks: plainChunks(source, gunzip, from, to), position: () => from + gunzip.bytesWritten };
}

async function* plainChunks(source: FileSource, gunzip: zlib.Gunzip, from: number, to: number): AsyncGenerator<Buffer> {
  let plainBytes = 0;
  try {
    pipeline(Readable.from(ownedChunks(source, from, to)), gunzip, () => {});
    for await (const chunk of gunzip) {
      plainBytes += (chunk as Buffer).length;
      refuseBomb(source, plainBytes, gunzip.bytesWritten);
      yield chunk as Buffer;
    }
  } catch (cause) {
    if (cause instanceof CorruptDataError || cause instanceof UnreadableError) throw cause;
    const at = from + gunzip.bytesWritten;
    throw new CorruptDataError(source.name, at, gzipProblem(cause, source.size), undefined, { cause });
  }
  const end = from + gunzip.bytesWritten;
  if (end < to) throw new CorruptDataError(source.name, end, `${to - end} bytes follow the end of the gzip stream`);
}

/** The stream holds on to what it is given, so each piece is its own. */
function* ownedChunks(source: FileSource, from: number, to: number): Generator<Buffer> {
  for (const chunk of source.chunks(from, to, CHUNK_BYTES)) yield Buffer.from(chunk);
}

/** @throws {CorruptDataError} When so few packed bytes give so many plain ones as no state does. */
export function refuseBomb(source: FileSource, plainBytes: number, packedBytes: number): void {
  const isBomb = plainBytes > BOMB_FREE_BYTES && plainBytes > packedBytes * BOMB_RATIO;
  if (!isBomb && plainBytes <= MAX_PLAIN_BYTES) return;
  throw new CorruptDataError(
    source.name,
    packedBytes,
    `${packedBytes} bytes unpack to more than ${plainBytes}, and the limit is ${BOMB_RATIO} times: a decompression bomb, not read further`,
  );
}

function gzipProblem(cause: unknown, size: number): string {
  const { code, message } = cause as NodeJS.ErrnoException;
  if (code === 'Z_BUF_ERROR') return `the gzip stream is cut short: the file ends after ${size} bytes`;
  if (code === 'Z_DATA_ERROR') return `the gzip stream is broken (${message})`;
  return `cannot be unpacked (${message})`;
}
