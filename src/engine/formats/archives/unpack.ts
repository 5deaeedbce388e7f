import path from 'node:path';
import type { FileSource } from '../../system/file-source.ts';
import type { ArchiveEntry, EntrySink } from './entry.ts';
import { type CheckSize, readUncompressed, readGzip, readZlib } from './gzip.ts';
import { readLzw } from './lzw.ts';
import { readTar } from './tar.ts';
import { readZip } from './zip.ts';

/** How a file was packed, for example by k3s, by a cron job, or by hand. */
export type Packing = 'zip' | 'gzip' | 'zlib' | 'lzw' | 'tar' | 'tar.gz';

/** A temporary directory that receives the entries of an archive and enforces the limits. Disposing removes it. */
export interface UnpackDirectory extends Disposable {
  readonly directory: string;
  /** The paths of the files, relative to `directory`, in the order of the archive. */
  readonly files: readonly string[];
  readonly bytes: number;
  /** See `readGzip`. */
  readonly checkSize?: CheckSize;
  /**
   * @throws {CorruptDataError} If the entry is refused or the archive is a bomb.
   * @throws {UnreadableError} If it is too large, or cannot be written.
   * @throws {RefusedError} `no-space`.
   */
  readonly open: (entry: ArchiveEntry) => EntrySink;
}

/** Creates the directory for one archive. Readers never write, so a caller that may write passes this in. */
export type MakeRoom = (source: FileSource) => UnpackDirectory;

/**
 * Unpacks an archive to disk, because a database needs random access and cannot be read as a stream. The caller
 * disposes the result.
 * @throws {CorruptDataError} If the archive is damaged, truncated or a bomb.
 * @throws {UnreadableError} If it is intact but cannot be unpacked here.
 */
export async function unpack(source: FileSource, packing: Packing, makeRoom: MakeRoom): Promise<UnpackDirectory> {
  const room = makeRoom(source);
  try {
    if (packing === 'zip') await readZip(source, room.open, room.checkSize);
    else if (packing === 'gzip') await unpackSingleFile(source, readGzip(source).chunks, room);
    else if (packing === 'zlib') await unpackSingleFile(source, readZlib(source), room);
    else if (packing === 'lzw') await unpackSingleFile(source, readLzw(source), room);
    else {
      const { chunks, position } = packing === 'tar' ? readUncompressed(source) : readGzip(source, room.checkSize);
      await readTar(chunks, source.name, position, room.open, 'any-entry');
    }
  } catch (error) {
    room[Symbol.dispose]();
    throw error;
  }
  return room;
}

async function unpackSingleFile(
  source: FileSource,
  chunks: AsyncIterable<Buffer>,
  room: UnpackDirectory,
): Promise<void> {
  const name = path.basename(source.name).replace(/\.(?:gz|gzip|zlib|Z)(?:\.final)?$/i, '') || 'content';
  const sink = room.open({ name, kind: 'file', size: 0, modifiedMs: null });
  for await (const chunk of chunks) sink.write(chunk);
  sink.end();
}
