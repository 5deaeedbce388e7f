import path from 'node:path';
import type { FileOps } from './file-ops.ts';
import { isWorkDirectory } from './not-data.ts';

/**
 * Returns file operations that list below `root` only the relative paths in `scope`. Unrelated files are then not read,
 * copied or compared, and cannot make a task fail. Nothing is hidden outside `root`, or in a work directory below it.
 */
export function withinScope(ops: FileOps, root: string, scope: readonly string[]): FileOps {
  const home = path.resolve(root);
  const isSeen = (below: string): boolean =>
    scope.some((named) => named === below || below.startsWith(`${named}/`) || named.startsWith(`${below}/`));
  const list = (directory: string): string[] => {
    const at = path.relative(home, path.resolve(directory));
    const names = ops.list(directory);
    if (at === '..' || at.startsWith(`..${path.sep}`) || path.isAbsolute(at)) return names;
    if (at.split(path.sep).some(isWorkDirectory)) return names;
    return names.filter((name) => isSeen(path.join(at, name).replaceAll(path.sep, '/')));
  };
  // Every other operation is inherited, which also works if `ops` is an instance of a class.
  return Object.assign(Object.create(ops) as FileOps, { list });
}

/** Whether `file` is `directory` or inside it. Among relative paths, the data directory itself is `''`. */
export function isBelow(file: string, directory: string): boolean {
  return directory === '' || file === directory || file.startsWith(`${directory}/`);
}

/** The directory that holds a file or directory below the data directory. */
export function parentOf(file: string): string {
  return file.slice(0, Math.max(0, file.lastIndexOf('/')));
}
