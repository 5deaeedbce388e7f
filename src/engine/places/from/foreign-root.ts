import fs from 'node:fs';
import path from 'node:path';

/**
 * The root file system that a file belongs to, where that is not this machine's: the disk of a dead server, mounted at
 * /mnt. A configuration there names paths as that server saw them, and the same path on this machine is another
 * server's data. Null for files of this machine.
 */
export function foreignRoot(file: string): string | null {
  for (let at = path.dirname(path.resolve(file)); at !== path.dirname(at); at = path.dirname(at))
    if (['etc/os-release', 'usr/lib/os-release'].some((name) => exists(path.join(at, name)))) return at;
  return null;
}

/** Where an absolute path of that root lies here. */
export function underRoot(root: string | null, name: string): string {
  return root === null || name === root || name.startsWith(`${root}/`) ? name : path.join(root, name);
}

/** Not followed: in another root a link leads elsewhere. */
function exists(file: string): boolean {
  return fs.lstatSync(file, { throwIfNoEntry: false }) !== undefined;
}
