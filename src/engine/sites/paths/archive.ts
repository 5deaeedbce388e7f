import fs from 'node:fs';
import path from 'node:path';
import { CorruptDataError, UnknownStoreError, UnreadableError, UsageError } from '../../errors.ts';
import { TruncatedArchiveError } from '../../formats/archives/entry.ts';
import { BombError } from '../../formats/archives/gzip.ts';
import { detectPacking, detectFormat } from '../../formats/archives/signature.ts';
import { type Packing, unpack, type UnpackDirectory } from '../../formats/archives/unpack.ts';
import { FileSource, isFile } from '../../system/file-source.ts';
import { isNotData } from '../../system/not-data.ts';
import type { ReadOptions } from '../../model/reading.ts';
import { dataDirectoryRoom, RefusedEntryError } from './unpack-room.ts';
import { loadReaders } from '../../products/index.ts';

const MAX_DEPTH = 8;
const MAX_DIRECTORIES = 5000;
const TRUNCATED_HINT =
  'The archive is incomplete, but the original data may be intact. Create it again and compare the sizes';

/** Returns whether the content of a file is a tar or zip archive, other than a snapshot that a server saved. */
export function isArchive(file: string): boolean {
  if (!isFile(file)) return false;
  using source = FileSource.open(file, file);
  const packing = detectPacking(source, detectFormat(source))?.packing;
  return packing === 'zip' || packing === 'tar' || packing === 'tar.gz';
}

/**
 * Unpacks a zip, tar or gzipped tar archive of a data directory. The copy is removed when it is disposed, or when the
 * process ends.
 * @param shown The name of the archive in messages.
 * @throws {UnreadableError} If it is truncated, not an archive, too large, or would write outside its directory.
 */
export async function unpackArchive(
  file: string,
  displayName = file,
  { mayBeEmpty = false } = {},
): Promise<UnpackDirectory> {
  using source = FileSource.open(file, displayName);
  if (source.size === 0) throw new UnreadableError(displayName, 'is empty, 0 bytes', TRUNCATED_HINT);
  const format = detectFormat(source);
  const packing: Packing = format === 'zip' ? 'zip' : format === 'gzip' ? 'tar.gz' : 'tar';
  const room = await unpack(source, packing, dataDirectoryRoom).catch((error: unknown) => {
    throw error instanceof CorruptDataError ? asUnreadable(source, error) : error;
  });
  if (!mayBeEmpty && fs.readdirSync(room.directory).length === 0)
    throw new UnreadableError(displayName, 'holds no files', 'Pack the data directory again');
  return room;
}

/** A bad archive says nothing about the member's data, so it is not reported as corrupt data. */
function asUnreadable({ name, size }: FileSource, cause: CorruptDataError): UnreadableError {
  if (cause instanceof TruncatedArchiveError)
    return new UnreadableError(name, `the archive is cut short after ${size} bytes`, TRUNCATED_HINT, { cause });
  const hint =
    cause instanceof RefusedEntryError || cause instanceof BombError
      ? 'Nothing was unpacked. If you trust it, unpack it yourself and pass the directory'
      : 'Only unencrypted zip, tar and tar.gz archives can be read. Compare its size and checksum with the original';
  return new UnreadableError(name, cause.problem, hint, { cause });
}

/**
 * Unpacks the archive that a path such as `n1.zip/member/snap/db` leads through. The rest of the path may be relative
 * to the root of the archive, or to the data directory in it.
 * @returns The unpacked file or directory, or null if no part of the path is an archive.
 * @throws {UnreadableError} If the archive cannot be unpacked, or has no such entry.
 */
export async function openInsideArchive(target: string): Promise<({ path: string } & Disposable) | null> {
  let archive = path.normalize(target);
  while (!fs.existsSync(archive) && archive !== path.dirname(archive)) archive = path.dirname(archive);
  const inner = path.relative(archive, target);
  if (inner === '' || !isArchive(archive)) return null;
  const room = await unpackArchive(archive);
  try {
    let found = path.join(room.directory, inner);
    if (!fs.existsSync(found)) {
      const member = await findMember(room.directory, archive, {});
      found = path.join(isFile(member) ? path.dirname(member) : member, inner);
    }
    if (!fs.existsSync(found)) throw new UnreadableError(target, `${archive} has no such file`, 'Check the path');
    return { path: found, [Symbol.dispose]: () => room[Symbol.dispose]() };
  } catch (error) {
    room[Symbol.dispose]();
    throw error;
  }
}

/**
 * Finds the member in an unpacked archive, which is the topmost directory or single file that a reader recognises.
 * @throws {UsageError} If there are several.
 * @throws {UnknownStoreError} If there is none.
 */
export async function findMember(root: string, displayName: string, options: ReadOptions): Promise<string> {
  const { detectReader } = await loadReaders();
  let level = [root];
  let seen = 0;
  for (let depth = 0; depth < MAX_DEPTH && level.length > 0; depth += 1) {
    const known = level.filter((directory) => detectReader(directory, options) !== null);
    if (known.length === 1 && known[0] !== undefined) return known[0];
    if (known.length > 1) {
      const names = known.map((name) => path.relative(root, name)).sort();
      throw new UsageError(
        `${displayName} holds ${known.length} members: ${names.slice(0, 5).join(', ')}`,
        'Unpack it and name each directory',
      );
    }
    const entries = level.flatMap((directory) =>
      fs
        .readdirSync(directory, { withFileTypes: true })
        .filter((entry) => !isNotData(entry.name))
        .map((entry) => ({ entry, file: path.join(directory, entry.name) })),
    );
    const files = entries
      .filter(({ entry, file }) => entry.isFile() && detectReader(file, options) !== null)
      .map(({ file }) => file);
    if (files.length === 1 && files[0] !== undefined) return files[0];
    level = entries.filter(({ entry }) => entry.isDirectory()).map(({ file }) => file);
    seen += level.length;
    if (seen > MAX_DIRECTORIES) break;
  }
  throw new UnknownStoreError(
    `${displayName} holds no Raft data`,
    'Pack the data directory itself: tar -czSf n1.tgz <data dir>',
  );
}
