import path from 'node:path';
import zlib from 'node:zlib';
import { CorruptDataError, UnreadableError } from '../../errors.ts';
import type { FileSource } from '../../system/file-source.ts';
import { readAsItIs, readGzip, readInflated } from './gzip.ts';
import { readTar } from './tar.ts';
import { readZipDirectory, type ZipEntry } from './zip.ts';

/** How a file was packed by k3s, by a cron job, by hand. */
export type Packing = 'zip' | 'gzip' | 'tar' | 'tar.gz';

/** Takes the files of an archive, one after the other, and keeps to its limits. */
export interface UnpackRoom {
  /** Where the files lie. */
  readonly directory: string;
  /** Paths below `directory`, in the archive's order. */
  readonly files: readonly string[];
  readonly bytes: number;
  /** @throws {CorruptDataError} On a name that leads outside, or that stands there already. */
  begin(name: string): void;
  /** @throws {CorruptDataError} On a bomb. @throws {UnreadableError} When there is no room left. */
  write(chunk: Buffer): void;
  end(): void;
  [Symbol.dispose](): void;
}

/** Makes room for what one file holds. Readers write nothing, so whoever may write somewhere hands it in. */
export type MakeRoom = (source: FileSource) => UnpackRoom;

const METHODS: Readonly<Record<number, string>> = {
  9: 'Deflate64',
  12: 'bzip2',
  14: 'LZMA',
  93: 'Zstandard',
  95: 'xz',
};

/**
 * Unpacks a file whole: a database is read at many places, so it cannot be read as a stream. The caller disposes the
 * room.
 * @throws {CorruptDataError} When it is broken, cut short or a bomb. @throws {UnreadableError} When it is sound and
 * cannot be unpacked here.
 */
export async function unpack(source: FileSource, packing: Packing, makeRoom: MakeRoom): Promise<UnpackRoom> {
  const room = makeRoom(source);
  try {
    if (packing === 'zip') for (const entry of readZipDirectory(source)) await unpackMember(source, entry, room);
    else if (packing === 'gzip') await unpackOnly(source, room);
    else await unpackTar(source, packing, room);
  } catch (error) {
    room[Symbol.dispose]();
    throw error;
  }
  return room;
}

async function unpackOnly(source: FileSource, target: UnpackRoom): Promise<void> {
  target.begin(path.basename(source.name).replace(/\.(?:gz|gzip)$/i, '') || 'content');
  for await (const chunk of readGzip(source).chunks) target.write(chunk);
  target.end();
}

async function unpackMember(source: FileSource, entry: ZipEntry, target: UnpackRoom): Promise<void> {
  const { name, method, offset, packedBytes } = entry;
  if (method !== 0 && method !== 8)
    throw new UnreadableError(
      source.name,
      `${JSON.stringify(name)} is packed with ${METHODS[method] ?? `method ${method}`}, which this tool does not unpack`,
      'Unpack it yourself, then name the file',
    );
  const end = offset + packedBytes;
  if (end > source.size)
    throw new CorruptDataError(source.name, offset, `${JSON.stringify(name)} reaches past its end`);
  target.begin(name);
  let crc = 0;
  const take = (chunk: Buffer): void => {
    crc = zlib.crc32(chunk, crc);
    target.write(chunk);
  };
  if (method === 0) for (const chunk of source.chunks(offset, end)) take(chunk);
  else for await (const chunk of readInflated(source, offset, end)) take(chunk);
  target.end();
  if (crc !== entry.crc32)
    throw new CorruptDataError(
      source.name,
      offset,
      `the CRC-32 of ${JSON.stringify(name)} is not the one in the archive`,
    );
}

async function unpackTar(source: FileSource, packing: 'tar' | 'tar.gz', target: UnpackRoom): Promise<void> {
  const reading = packing === 'tar.gz' ? readGzip(source) : readAsItIs(source);
  const open = ({ name }: { name: string }) => {
    target.begin(name);
    return { write: (chunk: Buffer) => target.write(chunk), end: () => target.end() };
  };
  await readTar(reading.chunks, source.name, reading.position, open, 'skip');
}
