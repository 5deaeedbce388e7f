import fs from 'node:fs';
import path from 'node:path';
import { DriftError, RefusedError, UsageError } from '../../../errors.ts';
import type { FileOps } from '../../../system/file-ops.ts';
import { type RecoveryPlan, shortPlanId } from '../../../model/plan.ts';
import type { Progress } from '../../../model/reading.ts';
import { findMainFile } from '../plan/data-directory.ts';
import { Journal } from './journal.ts';
import {
  findMounts,
  isBelow,
  listDirectories,
  type Machine,
  mountOf,
  realPlace,
  THIS_MACHINE,
  unlessDenied,
  workDirectoryIn,
} from './volumes.ts';
import { command, type ToolCommand, withFlags } from '../../../model/command.ts';

export { realPlace };

/** The rule that an undo can lift when the data changed since the apply: what is there now is then kept aside. */
export const MOVED_ON = 'data-moved-on';

/** How a plan is applied or undone. */
export interface ApplyOptions {
  /** Where the source lies on this machine; default the plan's own. */
  readonly dataDir?: string | undefined;
  /** Builds the result in this new or empty directory, or new `.tgz`, and leaves the source untouched. */
  readonly into?: string | undefined;
  /** Default: the work directory, on the filesystem of the data. */
  readonly backupDir?: string | undefined;
  /** The case directory: events go there too; null: none. */
  readonly caseDir: string | null;
  /** The command that undoes this plan, which errors suggest. */
  readonly undo?: ToolCommand<'recover undo'> | undefined;
  /** Rules that were lifted. */
  readonly overrides: readonly string[];
  readonly progress?: Progress | undefined;
}

/** The journal of a data directory, in its work directory. */
export const JOURNAL = 'journal.ndjson';

/** The directory, in a work directory, where new files wait to be swapped in. */
export const STAGING = 'new';

/**
 * Where a recovery works: on the filesystem of the data, so that a rename is one step and the journal and the backup
 * stay with the disk. That is `<data directory>.ri`, or a directory inside the mount point that holds the data.
 */
export type Workplace = Readonly<ReturnType<typeof workplaceAt>>;

/** What is known of the member in a data directory. */
interface Known {
  readonly undo?: ApplyOptions['undo'];
  /** The file that its server opens first, below the data directory. */
  readonly mainFile?: string | null;
  /** See `RecoveryPlan.scope`. */
  readonly scope?: readonly string[] | undefined;
}

export function workplaceAt(dataDir: string, known: Known = {}, machine: Machine = THIS_MACHINE) {
  const { undo = command('recover undo', [], { data: dataDir }), mainFile = null, scope = [''] } = known;
  const root = followLink(path.resolve(dataDir));
  if (root === path.parse(root).root)
    throw new UsageError(`${dataDir} is the root of the file system`, 'Name the data directory of one member');
  const directories = listDirectories(root, machine.ops);
  const mounts = findMounts(root, directories, machine).filter((mount) =>
    scope.some((part) => isBelow(mount, part) || isBelow(part, mount)),
  );
  const home = findHome(root, directories, mountOf(mounts, path.dirname(mainFile ?? '')), machine);
  const work = home === null ? `${root}.ri` : workDirectoryIn(root, home);
  return {
    /** Absolute. */
    dataDir: root,
    /** The mount points among the data directory (`''`) and the member's directories in it. */
    mounts,
    /** The directory that holds the work directory, below the data directory; null if it is beside the data. */
    home,
    /** Whether the data directory can be given another name, with all of the data in it. */
    canBeRenamed: home === null && mounts.length === 0,
    mainFile,
    work,
    journal: path.join(work, JOURNAL),
    /** The result while it is being built. */
    staging: path.join(work, STAGING),
    /** Where a directory that was swapped out waits to be removed. */
    away: path.join(work, 'old'),
    /** The command that undoes the plan. By default it names the directory, and undoes what was last done to it. */
    undo,
  };
}

/** A data directory that is a symbolic link stands for the directory that it leads to, as it does in a plan. */
export function followLink(dataDir: string): string {
  return unlessDenied(() => (fs.lstatSync(dataDir).isSymbolicLink() ? fs.realpathSync(dataDir) : dataDir), dataDir);
}

/**
 * A journal that exists decides, however the disk is mounted now. Otherwise the work directory goes into the mount
 * point that holds the data, or into a data directory beside which nothing can be created.
 */
function findHome(root: string, directories: readonly string[], mount: string | null, machine: Machine): string | null {
  const { ops } = machine;
  // A work directory that this user may not enter counts: the journal's reader then says so.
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
export function isNearWork({ mounts, home }: Workplace, file: string): boolean {
  return mountOf(mounts, file) === (home === null ? null : mountOf(mounts, home));
}

/** A work directory from which a rename reaches a file below the data directory. */
export function workFor(at: Workplace, file: string): string {
  return isNearWork(at, file) ? at.work : workDirectoryIn(at.dataDir, mountOf(at.mounts, file) ?? '');
}

/** @throws {UsageError} When neither the plan nor the options say where the data is. */
export function workplaceOf(
  plan: RecoveryPlan,
  options: Pick<ApplyOptions, 'dataDir' | 'undo'>,
  machine: Machine = THIS_MACHINE,
): Workplace {
  const dataDir = options.dataDir ?? plan.dataDir;
  if (dataDir === null)
    throw new UsageError(
      `plan ${shortPlanId(plan)} was made from an archive or evidence and names no directory`,
      'Say where the data of this member is: --data <directory>',
    );
  const mainFile = findMainFile(plan.store, [...plan.files, ...plan.changes]);
  return workplaceAt(dataDir, { undo: options.undo, mainFile, scope: plan.scope }, machine);
}

/**
 * Nothing is written into the data directory, nor where a run builds and cleans up, whatever links lead there.
 * @throws {RefusedError} `backup-inside`.
 */
export function refuseInside(place: string, at: Workplace, flag: '--backup-dir' | '--into'): void {
  const real = realPlace(place);
  const data = flag === '--backup-dir' && isInside(real, realPlace(at.work)) ? [] : [at.dataDir];
  const own = [...data, at.staging, at.away].find((directory) => isInside(real, realPlace(directory)));
  if (own === undefined) return;
  const [what, orNone] =
    flag === '--into'
      ? ['the result', '']
      : ['the backup', ', or leave it out: the default is on the same disk as the data'];
  const where = own === at.dataDir ? 'inside the data directory' : `in ${own}, which every run removes`;
  throw new RefusedError('backup-inside', `${what} ${place} would lie ${where}`, `Choose another ${flag}${orNone}`);
}

/** Whether the result of an apply is to be packed. */
export function isArchive(into: string): boolean {
  return /\.(?:tgz|tar\.gz)$/.test(into);
}

/** Whether `file` is `directory` or lies below it. Both absolute. */
export function isInside(file: string, directory: string): boolean {
  const relative = path.relative(directory, file);
  return relative.split(path.sep)[0] !== '..' && !path.isAbsolute(relative);
}

/** The data is neither as the plan found it nor as it left it: the way out is to abandon the plan. */
export function movedOn(at: Workplace, message: string, hint: string, files: readonly string[] = []): DriftError {
  return new DriftError(MOVED_ON, message, hint, files, { next: [withFlags(at.undo, { override: MOVED_ON })] });
}

/** The name itself, or the first of `<name>-2`, `<name>-3` that is free. */
export function freeName(name: string, ops: FileOps): string {
  let free = name;
  for (let number = 2; ops.facts(free) !== null; number += 1) free = `${name}-${number}`;
  return free;
}

/** `1 file`, `4 files`. */
export function filesOf(count: number): string {
  return `${count} ${count === 1 ? 'file' : 'files'}`;
}

/** The first few of a list, and how many more there are. */
export function someOf(names: readonly string[], separator = ', '): string {
  const more = names.length > 4 ? `${separator}and ${names.length - 4} more` : '';
  return `${names.slice(0, 4).join(separator)}${more}`;
}
