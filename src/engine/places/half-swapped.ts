import path from 'node:path';
import { UnreadableError } from '../errors.ts';
import { REAL_FILES } from '../system/file-ops.ts';
import { isStartBlocker } from '../system/start-blocker.ts';
import { isDirectory, listDirectory } from '../system/file-source.ts';
import { commandText } from '../model/command.ts';

/** A server's own files come long before this many names, because the shallowest are checked first. */
const MAX_NAMES = 2000;

/**
 * A data directory in the middle of a swap looks damaged, and the advice for damage would be wrong for it.
 * @throws {UnreadableError} When the start blocker of a recovery is in it.
 */
export function refuseHalfSwapped(directory: string, shown: string): void {
  const names = [''];
  for (const below of names) {
    const file = path.join(directory, below);
    if (isDirectory(file)) {
      if (names.length < MAX_NAMES) for (const name of namesIn(file)) names.push(path.join(below, name));
    } else if (isBlocker(file))
      throw new UnreadableError(
        shown,
        `recover apply, undo or fence was interrupted here, and ${below || 'this file'} keeps the server from starting`,
        `No data is lost. Run that command again to finish it; ${commandText('recover status')} shows where it stopped`,
      );
  }
}

function namesIn(directory: string): string[] {
  try {
    return listDirectory(directory, MAX_NAMES);
  } catch {
    return []; // too many for a directory that holds a database
  }
}

function isBlocker(file: string): boolean {
  try {
    return isStartBlocker(file, REAL_FILES);
  } catch {
    return false; // the reader reports what cannot be read
  }
}
