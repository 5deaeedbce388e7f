// The names beside a file. The copy of a file from a host stands alone, so those on its host are noted for it.
import path from 'node:path';
import { listDirectory } from './file-source.ts';
import { orElse } from './or-else.ts';

const noted = new Map<string, readonly string[]>();

export function noteNeighbours(copy: string, names: readonly string[]): void {
  noted.set(path.resolve(copy, '..'), names);
}

/** Empty if there is no such directory, or if it may not be listed. */
export function listNeighbours(directory: string): readonly string[] {
  return noted.get(path.resolve(directory)) ?? orElse(() => listDirectory(directory), []);
}
