import fs from 'node:fs';
import { UsageError } from '../errors.ts';

/** Syncs a directory. Creating, renaming or removing a file in it is durable only after this. */
export function syncDirectory(directory: string): void {
  const fd = fs.openSync(directory, 'r');
  try {
    fs.fsyncSync(fd);
  } finally {
    fs.closeSync(fd);
  }
}

/**
 * Gives a finished file its final name, and never overwrites. The caller syncs the directory.
 * @throws {UsageError} If the name is taken, or the directory is not writable.
 */
export function linkNew(aside: string, file: string): void {
  try {
    fs.linkSync(aside, file);
  } catch (cause) {
    throw cannotWrite(file, cause);
  }
}

/** Turns the system's error into a message for the operator. */
export function cannotWrite(file: string, cause: unknown): UsageError {
  const { code, message } = cause as NodeJS.ErrnoException;
  if (code === 'EEXIST')
    return new UsageError(
      `${file} exists already`,
      'Choose another file with -o, or move this one away: nothing is overwritten',
      { cause },
    );
  return new UsageError(`${file} cannot be written: ${code ?? message}`, 'Choose a writable path with -o', {
    cause,
  });
}

/** The first of `name`, `name-2` and so on, each with the ending, that does not exist. */
export function freeName(name: string, ending = ''): string {
  for (let number = 1; ; number += 1) {
    const free = `${name}${number === 1 ? '' : `-${number}`}${ending}`;
    if (!fs.existsSync(free)) return free;
  }
}
