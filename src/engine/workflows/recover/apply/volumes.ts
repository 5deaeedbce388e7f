import fs from 'node:fs';
import path from 'node:path';
import { mountsIn } from '../../../places/directory-use.ts';
import { type FileOps, REAL_FILES } from '../../../system/file-ops.ts';
import { isNotData, WORK_DIRECTORY } from '../../../system/not-data.ts';
import { unlessDenied } from '../../../system/or-else.ts';

/** The calls that show how a data directory is mounted. Tests replace them. */
export const THIS_MACHINE = {
  ops: REAL_FILES,
  /** Mount points at a directory or below it. */
  mountsIn: (directory: string): string[] => mountsIn(directory),
  /** @throws The system's error when nothing can be created in a directory. */
  checkWritable: (directory: string): void => fs.accessSync(directory, fs.constants.W_OK | fs.constants.X_OK),
};

export type Machine = Readonly<typeof THIS_MACHINE>;

/** The deepest directory that a server uses is `data/member/snap`. */
const MAX_DEPTH = 3;
/** A Nomad agent keeps the files of its jobs in the same data directory. */
const MAX_DIRECTORIES = 2000;

/** A data directory and the directories in it, as paths below it, the shallowest first. The data directory is `''`. */
export function listDirectories(dataDir: string, ops: FileOps): string[] {
  const isDirectory = (below: string): boolean =>
    unlessDenied(() => ops.facts(path.join(dataDir, below))?.kind === 'directory', false);
  const found = isDirectory('') ? [''] : [];
  for (const below of found) {
    if (found.length > MAX_DIRECTORIES || (below !== '' && below.split('/').length === MAX_DEPTH)) break;
    const names = unlessDenied(() => ops.list(path.join(dataDir, below)), []).filter((name) => !isNotData(name));
    found.push(...names.map((name) => path.join(below, name)).filter(isDirectory));
  }
  return found;
}

/**
 * The mount points among a data directory (`''`) and the names in it. Nothing can be renamed or linked across one. The
 * kernel's list shows bind mounts, which keep their device number; the device number shows btrfs subvolumes, and mounts
 * on systems without that list.
 */
export function findMounts(dataDir: string, directories: readonly string[], machine: Machine): string[] {
  const deviceOf = (place: string): number | undefined =>
    unlessDenied(() => machine.ops.facts(place)?.device, undefined);
  const real = realPlace(dataDir);
  const listed = machine.mountsIn(dataDir).map((mount) => path.relative(real, mount));
  const apart = directories.filter((below) => {
    const place = path.join(real, below);
    const above = deviceOf(path.dirname(place));
    return above !== undefined && above !== deviceOf(place);
  });
  return [...new Set([...listed, ...apart])].filter((below) => !below.split('/').some(isNotData)).sort();
}

/** The innermost of `mounts` that holds a file; null if the file is on the filesystem above the data directory. */
export function containingMount(mounts: readonly string[], file: string): string | null {
  const above = mounts.filter((mount) => isBelow(file, mount));
  return above.toSorted((a, b) => a.length - b.length).at(-1) ?? null;
}

/** Whether `file` is `directory` or inside it. Both are relative to the data directory. */
export function isBelow(file: string, directory: string): boolean {
  return directory === '' || file === directory || file.startsWith(`${directory}/`);
}

/**
 * The work directory inside a data directory or one of its subdirectories. Its name includes that path
 * (`raft/.raft-inspector-raft`), so that its journal is never mistaken for that of a parent or child directory.
 */
export function workDirectoryIn(dataDir: string, below: string): string {
  return path.join(dataDir, below, below === '' ? WORK_DIRECTORY : `${WORK_DIRECTORY}-${below.replaceAll('/', '-')}`);
}

/** Resolves the links in the part of a path that exists, and appends the rest. */
export function realPlace(file: string): string {
  const whole = path.resolve(file);
  return fs.existsSync(whole)
    ? fs.realpathSync(whole)
    : path.join(realPlace(path.dirname(whole)), path.basename(whole));
}
