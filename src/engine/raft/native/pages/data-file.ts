import fs from 'node:fs';
import path from 'node:path';
import type { ByteSource } from './page.ts';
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

/**
 * Reads one value from the newest transaction of an LMDB environment, or null if it is missing or unreadable. It takes
 * no lock and creates no file, so another process may have the environment open.
 */
export function storedValue(directory: string, database: string, key: Uint8Array): Uint8Array | null {
  const file = path.join(directory, DATA_FILE);
  let fd: number;
  try {
    fd = fs.openSync(file, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
  } catch {
    return null;
  }
  try {
    const stat = fs.fstatSync(fd);
    if (!stat.isFile() || stat.size === 0) return null;
    const found = openLmdb(descriptorSource(fd, file, stat.size)).views[0]?.get(database, Buffer.from(key));
    return found !== undefined && 'value' in found ? Uint8Array.from(found.value) : null;
  } finally {
    fs.closeSync(fd);
  }
}

/** Reads from an open file, which the caller closes. */
function descriptorSource(fd: number, name: string, size: number): ByteSource {
  return {
    name,
    size,
    readInto(into, offset) {
      let done = 0;
      while (done < into.length) {
        const read = fs.readSync(fd, into, done, into.length - done, offset + done);
        if (read === 0) break;
        done += read;
      }
      return done;
    },
  };
}
