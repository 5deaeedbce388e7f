import { pipeline, Readable, Writable } from 'node:stream';
import { finished } from 'node:stream/promises';
import zlib from 'node:zlib';
import { UnreadableError } from '../../errors.ts';
import { shellScript } from '../../system/shell-script.ts';
import { ServerEndedError } from '../host.ts';
import { scriptError } from './call.ts';
import type { HostEntry, Listing } from './listing.ts';
import { placeName } from './shape.ts';

/** The second call may meet the next start of a server in a crash loop. */
const MAX_CALLS = 3;

/** A part of a file. Scripts read in blocks, so it begins with one, and ends with one or with the file. */
export interface FileRange {
  readonly file: HostEntry;
  readonly offset: number;
  readonly bytes: number;
}

export function splitRange({ file, offset, bytes }: FileRange, pieceBytes: number): FileRange[] {
  const pieces: FileRange[] = [];
  for (let done = 0; done < bytes; done += pieceBytes)
    pieces.push({ file, offset: offset + done, bytes: Math.min(pieceBytes, bytes - done) });
  return pieces;
}

/** The argument that tells a script whether its data is compressed. */
export function packingOf({ isCompressed }: Listing): string {
  return isCompressed ? 'gzip' : 'plain';
}

/** Compresses the input of a script if the listing says so. */
export function pack({ isCompressed }: Listing, input: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
  // An error of the input destroys the compressor, and so reaches whoever reads from it.
  return isCompressed ? pipeline(Readable.from(input), zlib.createGzip({ level: 1 }), () => {}) : input;
}

/**
 * Fetches ranges in one call, and holds one of them in memory at a time. If the container of a server ends during the
 * call, the call is repeated, and each range is still taken once. Returns the bytes that have crossed the link.
 * @throws {UnreadableError} If the host cannot read a file that exists.
 */
export async function readRanges<Range extends FileRange>(
  listing: Listing,
  blockBytes: number,
  ranges: readonly Range[],
  take: (range: Range, content: Buffer) => void,
): Promise<number> {
  let taken = 0;
  for (let call = 1; ; call += 1)
    try {
      // All ranges are read again, because the report of a read error is lost with its call.
      return await readInOneCall(listing, blockBytes, ranges, (range, content) => {
        if (range !== ranges[taken]) return;
        take(range, content);
        taken += 1;
      });
    } catch (error) {
      if (!(error instanceof ServerEndedError) || call === MAX_CALLS) throw error;
    }
}

async function readInOneCall<Range extends FileRange>(
  listing: Listing,
  blockBytes: number,
  ranges: readonly Range[],
  take: (range: Range, content: Buffer) => void,
): Promise<number> {
  if (ranges.length === 0) return 0;
  const { data, isCompressed } = listing;
  const buffer = Buffer.allocUnsafe(ranges.reduce((most, { bytes }) => Math.max(most, bytes), 0));
  let next = 0;
  let filled = 0;
  const receive = (chunk: Buffer): void => {
    for (let at = 0; at < chunk.length;) {
      const range = ranges[next];
      if (range === undefined) throw new UnreadableError(placeName(data), 'the host sent more than was asked for');
      const copied = chunk.copy(buffer, filled, at, Math.min(chunk.length, at + range.bytes - filled));
      at += copied;
      filled += copied;
      if (filled < range.bytes) return;
      take(range, buffer.subarray(0, filled));
      next += 1;
      filled = 0;
    }
  };
  const failed = new AbortController();
  const plain = new Writable({
    write(chunk: Buffer, _encoding, done) {
      try {
        if (!failed.signal.aborted) receive(chunk);
      } catch (error) {
        failed.abort(error);
      }
      done();
    },
  });
  const unpacker = isCompressed ? zlib.createGunzip({ finishFlush: zlib.constants.Z_SYNC_FLUSH }) : null;
  unpacker?.on('error', () => failed.abort(new UnreadableError(placeName(data), 'the host sent broken gzip data')));
  unpacker?.pipe(plain);
  const options = { inputText: requestLines(ranges, blockBytes), output: unpacker ?? plain, signal: failed.signal };
  const result = await data.host
    .run(shellScript('sites/data/shell/read-blocks.sh'), [String(blockBytes), packingOf(listing)], options)
    .then(async (ended) => {
      if (unpacker !== null) await finished(unpacker.end());
      return ended;
    })
    .finally(() => failed.signal.throwIfAborted());
  if (result.code !== 0 || next < ranges.length) throw scriptError(data, result, 'read');
  const unread = /^failed\t(.*)$/m.exec(result.stderr)?.[1];
  // A running server may have removed the file.
  if (unread !== undefined && listing.user === null)
    throw new UnreadableError(`${data.host.target}:${unread}`, 'cannot be read', 'The disk may be failing');
  return unpacker?.bytesWritten ?? ranges.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Joins neighbouring ranges, because each line costs the host three processes. */
function requestLines(ranges: readonly FileRange[], blockBytes: number): string {
  const joined: { file: HostEntry; offset: number; bytes: number }[] = [];
  for (const { file, offset, bytes } of ranges) {
    const last = joined.at(-1);
    if (last?.file === file && last.offset + last.bytes === offset) last.bytes += bytes;
    else joined.push({ file, offset, bytes });
  }
  return joined
    .map(
      ({ file, offset, bytes }) =>
        `${offset / blockBytes}\t${Math.ceil(bytes / blockBytes)}\t${bytes}\t${file.source}\n`,
    )
    .join('');
}
