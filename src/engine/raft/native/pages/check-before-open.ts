import fs from 'node:fs';
import path from 'node:path';
import type { ByteSource } from './byte-source.ts';
import { descriptorSource } from './descriptor-source.ts';
import { openLmdb } from './lmdb-file.ts';

export const DATA_FILE = 'data.mdb';

/** `byteOffset` is the start of the page or node; null when the whole file is meant. */
type OpenCheck =
  | { readonly ok: true }
  | { readonly ok: false; readonly file: string; readonly byteOffset: number | null; readonly problem: string };

/**
 * Checks whether the native library can safely open an LMDB environment, because a damaged file would crash the process
 * without a message. It reads every page of the newest transaction, including the free list, and writes nothing. A
 * missing file is a new environment. Call it under the directory's lock.
 * @param directory The directory that contains data.mdb.
 */
export function checkBeforeOpen(directory: string): OpenCheck {
  const file = path.join(directory, DATA_FILE);
  const bad = (problem: string, byteOffset: number | null = null): OpenCheck => ({
    ok: false,
    file,
    byteOffset,
    problem,
  });
  let fd: number;
  try {
    fd = fs.openSync(file, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return code === 'ENOENT' ? { ok: true } : bad(`cannot be opened: ${code ?? String(error)}`);
  }
  try {
    const stat = fs.fstatSync(fd);
    if (!stat.isFile()) return bad('is not a regular file');
    if (stat.size === 0) return bad('is empty: an environment that was opened once is never', 0);
    return checkSource(descriptorSource(fd, file, stat.size), bad);
  } catch (error) {
    return bad(`cannot be read: ${(error as NodeJS.ErrnoException).code ?? String(error)}`);
  } finally {
    fs.closeSync(fd);
  }
}

function checkSource(source: ByteSource, bad: (problem: string, byteOffset: number) => OpenCheck): OpenCheck {
  const { views, badMetas } = openLmdb(source);
  const [badMeta, view] = [badMetas[0], views[0]];
  // The library checks little more than the magic number, and could take a damaged meta page for the newest.
  if (badMeta !== undefined) return bad(badMeta.problem, badMeta.byteOffset);
  const damage = view?.firstDamage() ?? null;
  return damage === null ? { ok: true } : bad(damage.problem, damage.byteOffset);
}
