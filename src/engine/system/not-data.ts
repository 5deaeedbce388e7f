/** mkfs creates this at the root of a file system. It belongs to root, and often only root may list it. */
export const LOST_AND_FOUND = 'lost+found';

/** The name, or the start of the name, of a recovery's work directory when it is inside the data directory. */
export const WORK_DIRECTORY = '.raft-inspector';

/** Whether a name is that of a recovery's work directory inside a data directory. */
export function isWorkDirectory(name: string): boolean {
  return name === WORK_DIRECTORY || name.startsWith(`${WORK_DIRECTORY}-`);
}

/**
 * Whether a name in a data directory belongs to the filesystem or to this tool, and not to the server. Such a name is
 * not read, compared or copied, and a directory that holds nothing else counts as empty.
 */
export function isNotData(name: string): boolean {
  return name === LOST_AND_FOUND || isWorkDirectory(name);
}
