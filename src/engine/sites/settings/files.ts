import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { isDirectory, isFile, listDirectory } from '../../system/file-source.ts';
import { orElse } from '../../system/or-else.ts';
import { readPermitted } from '../../system/permission.ts';
import { readSmallFile } from '../../system/text-file.ts';

export const MAX_CONFIGURATION_BYTES = 1024 ** 2;

/** The machine whose configuration is read. Links are followed. */
export interface ServerFiles {
  /** Whether the files may be copies that were taken from another machine, together with its data. */
  readonly mayBeCopies: boolean;
  /** Null if nothing is there. */
  kind(file: string): 'file' | 'directory' | 'other' | null;
  /** Bytes that are not UTF-8, as in an old comment, become U+FFFD. @throws {UnreadableError} */
  read(file: string): string;
  /** The same, but a byte order mark is kept. */
  readWithMark(file: string): string;
  /** The sorted names in a directory, or none if it is missing. */
  list(directory: string): string[];
  realPath(file: string): string;
  /**
   * Returns the root of the file system that a file belongs to, or null if that is the machine's root. An example is
   * the disk of a dead server mounted at /mnt. A configuration there names paths as that server saw them, and the same
   * path on this machine would be another server's data.
   */
  foreignRoot(file: string): string | null;
  hostName(): string;
  kernelRelease(): string;
}

export const LOCAL_FILES: ServerFiles = {
  mayBeCopies: true,
  kind: (file) => (isFile(file) ? 'file' : isDirectory(file) ? 'directory' : exists(file) ? 'other' : null),
  read: (file) => new TextDecoder().decode(readLocalBytes(file)),
  readWithMark: (file) => readLocalBytes(file).toString(),
  list: (directory) => listDirectory(directory),
  realPath: (file) => orElse(() => fs.realpathSync(file), file),
  foreignRoot(file) {
    for (let at = path.dirname(path.resolve(file)); at !== path.dirname(at); at = path.dirname(at))
      if (['etc/os-release', 'usr/lib/os-release'].some((name) => exists(path.join(at, name)))) return at;
    return null;
  },
  hostName: () => os.hostname(),
  kernelRelease: () => os.release(),
};

export function readLocalBytes(file: string): Buffer {
  return readPermitted(() => readSmallFile(file, MAX_CONFIGURATION_BYTES));
}

/** Does not follow links, because an absolute link in another root points to the wrong place. */
function exists(file: string): boolean {
  return orElse(() => fs.lstatSync(file, { throwIfNoEntry: false }) !== undefined, false);
}
