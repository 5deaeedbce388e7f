import fs from 'node:fs';
import path from 'node:path';
import { DATA_FILE } from './check-before-open.ts';
import { descriptorSource } from './descriptor-source.ts';
import { openLmdb } from './lmdb-file.ts';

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
