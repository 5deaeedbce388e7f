import path from 'node:path';
import type { FileOps } from './file-ops.ts';
import { isWorkDirectory } from './not-data.ts';

/**
 * File operations for which nothing lies below `root` but what `scope` names: files and directories, as paths below it.
 * So what has nothing to do with a task is neither read, copied nor compared, and can neither stop it. Everywhere else
 * all is seen, also in a work directory below `root`.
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
  // All else is asked of the operations themselves, whatever they are made of.
  return Object.assign(Object.create(ops) as FileOps, { list });
}
