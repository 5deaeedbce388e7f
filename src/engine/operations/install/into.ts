import fs from 'node:fs';
import path from 'node:path';
import { PartialError, UsageError } from '../../errors.ts';
import type { ApplyReport } from '../../model/apply-report.ts';
import { storeNamed } from '../../products/index.ts';
import { keepOwner } from '../../system/copy.ts';
import { removeTree, syncPath } from '../../system/durable.ts';
import { REAL_FILES } from '../../system/file-ops.ts';
import { linkNew } from '../../system/new-file.ts';
import { isNotData } from '../../system/not-data.ts';
import { runSync } from '../../system/process.ts';
import { possibleBuildDirectories, listContent, moveIntoPlace, findUnmoved } from '../../system/settle.ts';
import { differences, fingerprintTree } from '../../system/tree.ts';
import { buildResult, resultFiles } from './build.ts';
import { type CheckOutcome, type OnStep, Run, systemFailure, withRunLock } from './run-steps.ts';
import { isArchive, isInside } from './work-area.ts';
import type { RecoveryJob } from './world.ts';
import { unlessDenied } from '../../system/or-else.ts';

/**
 * Builds the result of a plan in another place and leaves the source untouched, so there is no backup and no undo. The
 * result is built beside the target, and renamed once it is complete and checked.
 * @throws {UsageError} If the target exists and is not this result.
 */
export async function applyInto(job: RecoveryJob, preview: ApplyReport, onStep?: OnStep): Promise<ApplyReport> {
  const { ops, world } = job;
  const target = path.resolve(preview.result);
  const { home } = findBuildDirectory(target, job);
  const staging = path.join(home, 'new');
  const run = new Run('into', job, onStep);
  const build = async (): Promise<ApplyReport['state']> => {
    const waiting = findUnmoved(ops, home);
    if (waiting !== null) {
      await run.step('swap', async () => {
        moveIntoPlace(ops, home, waiting, target);
        return { detail: `${target} is whole: it was built by the run before` };
      });
      return 'resumed';
    }
    if (!isFree(job, target)) {
      if (findBuildDirectory(target, job).names !== null && (await isResult(job, target, home, staging)))
        return 'already-applied';
      throw targetTakenError(target);
    }
    await run.build(staging, 'copies');
    await run.step('swap', async () => {
      const detached = await detach(job, staging);
      // The build may have taken hours, and a server may have been started there since.
      if (!isFree(job, target)) throw targetTakenError(target);
      if (isArchive(target)) pack(staging, target);
      else {
        const built = ops.facts(staging);
        if (built !== null && path.dirname(home) === target) {
          keepOwner(target, built, ops);
          syncPath(ops, target);
        }
        moveIntoPlace(ops, home, staging, target);
      }
      return { detail: [`${target} is whole`, ...detached].join('; ') };
    });
    return 'applied';
  };
  // The lock keeps a second run from cleaning up what this one builds.
  return withRunLock(home, world, async () => {
    try {
      return { ...preview, state: await build(), result: target, ...run.soFar };
    } catch (error) {
      throw systemFailure(error, findUnmoved(ops, home) === null ? 'before' : 'within');
    } finally {
      // A complete result that was only partly moved is kept, so that the next run can finish the move.
      if (findUnmoved(ops, home) === null) removeTree(ops, home);
    }
  });
}

/** Nothing has shown that the old cluster is down, so the result must not lead its server there. */
async function detach({ plan }: RecoveryJob, staging: string): Promise<string[]> {
  return (await storeNamed(plan.store).recovery.detachCopy?.(staging)) ?? [];
}

/** An existing target may be the result of an earlier run. Only the run can tell, by building it again. */
export function checkIntoTarget(job: RecoveryJob, target: string): CheckOutcome {
  const { ops } = job;
  if (ops.facts(target) === null) return `the result goes to ${target}`;
  const { home, names } = findBuildDirectory(target, job);
  if (findUnmoved(ops, home) !== null) return `the result was built in ${target} and is moved up`;
  if (names?.length === 0) return `the result goes to ${target}, which is empty`;
  const tops = new Set(resultFiles(job.plan).map((file) => file.split('/')[0]));
  if (names?.every((name) => tops.has(name)))
    return { ok: null, detail: `${target} exists already: it must hold exactly this result` };
  throw targetTakenError(target);
}

/** Whether the target is missing or an empty directory. */
function isFree(job: RecoveryJob, target: string): boolean {
  return job.ops.facts(target) === null || findBuildDirectory(target, job).names?.length === 0;
}

/**
 * Chooses where to build: beside the target, or inside it if a rename cannot replace it, as with a mount point. `names`
 * lists what the target already holds. It is null unless the result goes to an existing directory.
 */
export function findBuildDirectory(
  target: string,
  { shortId, ops, world }: RecoveryJob,
): { home: string; names: string[] | null } {
  const suffix = `.ri-${shortId}`;
  const [beside, inside] = possibleBuildDirectories(target, suffix);
  const facts = ops.facts(target);
  if (facts?.kind !== 'directory') return { home: beside, names: null };
  const isMount = facts.device !== ops.facts(path.dirname(target))?.device || world.mountsIn(target).length > 0;
  const mayRename = (): boolean => (world.checkWritable(path.dirname(target)), !ops.list(target).some(isNotData));
  const isFilled = isMount || !unlessDenied(mayRename, false);
  return { home: isFilled ? inside : beside, names: isArchive(target) ? null : listContent(ops, target, suffix) };
}

export function targetTakenError(target: string): UsageError {
  const hint = 'Name a new or an empty directory with --into: nothing is ever overwritten';
  return new UsageError(`${target} exists already`, hint);
}

/** Whether the target already holds this result. Builds are repeatable, so it is built again and compared. */
async function isResult(job: RecoveryJob, target: string, home: string, staging: string): Promise<boolean> {
  const { ops } = job;
  const there = (await fingerprintTree(target, { ops })).filter(
    (file) => !isInside(path.join(target, file.path), home),
  );
  const result = await buildResult(job, staging, 'links').catch((error: unknown) => {
    // Hard links do not work across filesystems.
    if ((error as NodeJS.ErrnoException).code !== 'EXDEV') throw error;
    return buildResult(job, staging, 'copies');
  });
  const isChanged = (await detach(job, staging)).length > 0;
  return differences(isChanged ? await fingerprintTree(staging, { ops }) : result, there).length === 0;
}

/** Packs a directory into a new archive, keeping holes and owners. The file appears completely or not at all. */
function pack(directory: string, file: string): void {
  const part = `${directory}.part`;
  fs.rmSync(part, { force: true });
  try {
    // Create the file first, so that only its owner can read it. tar would follow the umask.
    fs.closeSync(fs.openSync(part, 'wx', 0o600));
    // Without COPYFILE_DISABLE, the tar of macOS adds a file of attributes beside each file.
    const env = { PATH: process.env['PATH'] ?? '/usr/bin:/bin', LC_ALL: 'C', COPYFILE_DISABLE: '1' };
    // BSD tar keeps holes by itself, and rejects this flag.
    const sparse = runSync('tar', ['--version'], { env }).stdout.includes('GNU tar') ? ['--sparse'] : [];
    const done = runSync(
      'tar',
      ['--create', '--gzip', ...sparse, '--numeric-owner', '--file', part, '--directory', directory, '.'],
      { env },
    );
    if (done.startError !== null)
      throw new PartialError(
        `tar cannot be run: ${done.startError.message}`,
        'Install tar, or give --into a directory',
      );
    if (done.code !== 0)
      throw new PartialError(
        `tar failed: ${done.stderr.split('\n')[0] ?? ''}`,
        'Nothing was left behind. Check the free space, or give --into a directory',
      );
    syncPath(REAL_FILES, part);
    linkNew(part, file);
  } finally {
    fs.rmSync(part, { force: true });
  }
  syncPath(REAL_FILES, path.dirname(file));
}
