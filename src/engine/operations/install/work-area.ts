import fs from 'node:fs';
import path from 'node:path';
import { DriftError, RefusedError, UsageError } from '../../errors.ts';
import { command, type ToolCommand, withFlags } from '../../model/command.ts';
import { type RecoveryPlan, shortPlanId } from '../../model/plan.ts';
import type { Progress } from '../../model/reading.ts';
import { type FileOps, REAL_FILES } from '../../system/file-ops.ts';
import { findMainFile } from './plan/data-directory.ts';
import { Journal } from './journal.ts';
import { unlessDenied } from '../../system/or-else.ts';
import { mountsIn } from '../../sites/paths/directory-use.ts';
import { isNotData, WORK_DIRECTORY } from '../../system/not-data.ts';
import { isBelow } from '../../system/scope.ts';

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
function findMounts(dataDir: string, directories: readonly string[], machine: Machine): string[] {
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

/** The rule that an undo can override if the data has changed since the apply. The current data is then set aside. */
export const MOVED_ON = 'data-moved-on';

/** How a plan is applied or undone. */
export interface ApplyOptions {
  /** The source's data directory on this machine. The default is the one in the plan. */
  readonly dataDir?: string | undefined;
  /** Builds the result in this new or empty directory, or new `.tgz`, and leaves the source untouched. */
  readonly into?: string | undefined;
  /** The default is the work directory, on the filesystem of the data. */
  readonly backupDir?: string | undefined;
  /** The case directory, which gets a copy of the journal lines; null if there is none. */
  readonly caseDir: string | null;
  /** The command that undoes this plan, which errors suggest. */
  readonly undo?: ToolCommand<'recover undo'> | undefined;
  /** The rules that were overridden. */
  readonly overrides: readonly string[];
  readonly progress?: Progress | undefined;
}

/** The journal of a data directory, in its work directory. */
export const JOURNAL = 'journal.ndjson';

/** The directory, in a work directory, where new files wait to be swapped in. */
export const STAGING = 'new';

/**
 * The place where a recovery keeps its journal, backup and staged files. It is on the filesystem of the data, so that a
 * rename is atomic and the journal and the backup stay with the disk.
 */
export interface WorkArea {
  /** An absolute path. */
  readonly dataDir: string;
  /** The mount points among the data directory (`''`) and the member's directories in it. */
  readonly mounts: readonly string[];
  /** The directory that holds `work`, relative to the data directory; null if `work` is beside the data. */
  readonly home: string | null;
  /** Whether renaming the data directory would take all of the data with it. */
  readonly canBeRenamed: boolean;
  /** The file that the server opens first, relative to the data directory. */
  readonly mainFile: string | null;
  /** The work directory: `<data directory>.ri`, or a directory inside the mount point that holds the data. */
  readonly work: string;
  readonly journal: string;
  /** Holds the result while it is being built. */
  readonly staging: string;
  /** The command that undoes the plan. By default it names the directory, and undoes what was last done to it. */
  readonly undo: ToolCommand<'recover undo'>;
}

type Known = Partial<Pick<WorkArea, 'mainFile'>> & Pick<ApplyOptions, 'undo'> & { scope?: string[] | undefined };

export function findWorkArea(dataDir: string, known: Known = {}, machine: Machine = THIS_MACHINE): WorkArea {
  const { undo = command('recover undo', [], { data: dataDir }), mainFile = null, scope = [''] } = known;
  const root = followLink(path.resolve(dataDir));
  if (root === path.parse(root).root)
    throw new UsageError(`${dataDir} is the root of the file system`, 'Name the data directory of one member');
  const directories = listDirectories(root, machine.ops);
  const mounts = findMounts(root, directories, machine).filter((mount) =>
    scope.some((part) => isBelow(mount, part) || isBelow(part, mount)),
  );
  const home = findHome(root, directories, containingMount(mounts, path.dirname(mainFile ?? '')), machine);
  const work = home === null ? `${root}.ri` : workDirectoryIn(root, home);
  return {
    dataDir: root,
    mounts,
    home,
    canBeRenamed: home === null && mounts.length === 0,
    mainFile,
    work,
    journal: path.join(work, JOURNAL),
    staging: path.join(work, STAGING),
    undo,
  };
}

/** Resolves a data directory that is a symbolic link, as planning does. */
export function followLink(dataDir: string): string {
  return unlessDenied(() => (fs.lstatSync(dataDir).isSymbolicLink() ? fs.realpathSync(dataDir) : dataDir), dataDir);
}

/**
 * An existing journal decides where the work directory is, however the disk is mounted now. Otherwise it goes into the
 * mount point that holds the data, or into the data directory if nothing can be created beside it.
 */
function findHome(root: string, directories: readonly string[], mount: string | null, machine: Machine): string | null {
  const { ops } = machine;
  // A work directory that this user may not enter counts too, so that reading the journal reports the problem.
  const hasJournal = (work: string): boolean =>
    unlessDenied(() => ops.facts(work)?.kind === 'directory', false) &&
    unlessDenied(() => ops.facts(path.join(work, JOURNAL)) !== null, true);
  const inside = directories.find((below) => hasJournal(workDirectoryIn(root, below)));
  if (inside !== undefined) return inside;
  const beside = `${root}.ri`;
  if (mount !== null) {
    // Earlier versions left a journal beside a mount point that they could not fence.
    const hasPlan = (): boolean =>
      Journal.read(path.join(beside, JOURNAL), ops).lines.some((line) => line.event === 'begin');
    return hasJournal(beside) && unlessDenied(hasPlan, true) ? null : mount;
  }
  if (directories.length === 0 || unlessDenied(() => ops.facts(beside) !== null, true)) return null;
  return unlessDenied(() => (machine.checkWritable(path.dirname(root)), null), '');
}

/** Whether a file below the data directory is on the filesystem of the work directory. */
export function isNearWork({ mounts, home }: WorkArea, file: string): boolean {
  return containingMount(mounts, file) === (home === null ? null : containingMount(mounts, home));
}

/** A work directory on the same filesystem as `file`, a path below the data directory. */
export function workFor(at: WorkArea, file: string): string {
  return isNearWork(at, file) ? at.work : workDirectoryIn(at.dataDir, containingMount(at.mounts, file) ?? '');
}

/** @throws {UsageError} When neither the plan nor the options say where the data is. */
export function findPlanWorkArea(
  plan: RecoveryPlan,
  options: Pick<ApplyOptions, 'dataDir' | 'undo'>,
  machine: Machine = THIS_MACHINE,
): WorkArea {
  const dataDir = options.dataDir ?? plan.dataDir;
  if (dataDir === null)
    throw new UsageError(
      `plan ${shortPlanId(plan)} was made from an archive or evidence and names no directory`,
      'Say where the data of this member is: --data <directory>',
    );
  const mainFile = findMainFile(plan.store, [...plan.files, ...plan.changes]);
  return findWorkArea(dataDir, { undo: options.undo, mainFile, scope: plan.scope }, machine);
}

/**
 * Refuses a place inside the data directory or inside a directory that a run removes, after resolving links.
 * @throws {RefusedError} `backup-inside`.
 */
export function refuseInside(place: string, at: WorkArea, flag: '--backup-dir' | '--into'): void {
  const real = realPlace(place);
  const data = flag === '--backup-dir' && isInside(real, realPlace(at.work)) ? [] : [at.dataDir];
  const own = directoryHolding(place, [...data, at.staging]);
  if (own === undefined) return;
  const [what, orNone] =
    flag === '--into'
      ? ['the result', '']
      : ['the backup', ', or leave it out: the default is on the same disk as the data'];
  const where = own === at.dataDir ? 'inside the data directory' : `in ${own}, which every run removes`;
  throw new RefusedError('backup-inside', `${what} ${place} would be ${where}`, `Choose another ${flag}${orNone}`);
}

/** Whether the result of an apply is to be packed. */
export function isArchive(into: string): boolean {
  return /\.(?:tgz|tar\.gz)$/.test(into);
}

/** Whether `file` is `directory` or inside it. Both paths are absolute. */
export function isInside(file: string, directory: string): boolean {
  const relative = path.relative(directory, file);
  return relative.split(path.sep)[0] !== '..' && !path.isAbsolute(relative);
}

/** The error for data that matches neither the original nor the result. It suggests abandoning the plan. */
export function movedOnError(
  at: Pick<WorkArea, 'undo'>,
  message: string,
  hint: string,
  files: readonly string[] = [],
): DriftError {
  return new DriftError(MOVED_ON, message, hint, files, { next: [withFlags(at.undo, { override: MOVED_ON })] });
}

/** The name itself, or the first of `<name>-2`, `<name>-3` that is free. */
export function freeName(name: string, ops: FileOps): string {
  let free = name;
  for (let number = 2; ops.facts(free) !== null; number += 1) free = `${name}-${number}`;
  return free;
}

/** The first few of a list, and how many more there are. */
export function listFirstFew(names: readonly string[], separator = ', '): string {
  const more = names.length > 4 ? `${separator}and ${names.length - 4} more` : '';
  return `${names.slice(0, 4).join(separator)}${more}`;
}

/** The first of `directories` that holds `file`, after links are resolved. */
export function directoryHolding(file: string, directories: readonly string[]): string | undefined {
  const real = realPlace(file);
  return directories.find((directory) => isInside(real, realPlace(directory)));
}
