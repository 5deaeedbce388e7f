import path from 'node:path';
import type { Recipe, Regrowth, RestoredMember, RestoreFacts, RestoreRequest } from '../../disk/restore-recipe.ts';
import { isWholeCopy, unconfirmedFindings } from '../../disk/snapshots/check-list.ts';
import { CheckFailedError, RefusedError } from '../../errors.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { commandText } from '../../model/command.ts';
import type { Finding } from '../../model/finding.ts';
import { keptAlarmFindings } from '../../model/kept-alarms.ts';
import { kubernetesFindings } from '../../model/kubernetes.ts';
import { type ManualStep, retireSteps } from '../../model/old-members.ts';
import { type SnapshotFileReport, stateBytes } from '../../model/snapshot-file.ts';
import { STORES } from '../../products/index.ts';
import { type FileOps, REAL_FILES } from '../../system/file-ops.ts';
import { DataLock } from '../../system/data-lock.ts';
import { makeDirectories, removeTree, syncPath } from '../../system/durable.ts';
import {
  chooseBuildDirectory,
  possibleBuildDirectories,
  listContent,
  resumeMove,
  moveIntoPlace,
  readTargetState,
  findUnmoved,
} from '../../system/settle.ts';
import { type StateAsOf, stateOfSnapshot } from '../../model/state-as-of.ts';
import { listTree } from '../../system/tree.ts';
import { isDirectory, isFile } from '../../system/file-source.ts';
import { StateCopy } from '../../system/state-copy.ts';
import { isDiskFull } from '../../system/full-disk.ts';
import { orElse } from '../../system/or-else.ts';
import { Room } from '../../system/room.ts';
import { followLink } from '../install/work-area.ts';
import type { Replay, Replayed, ReplayReport } from '../replay/plan.ts';
import { ageFindings, requireRecordedAge } from '../snapshot/age.ts';
import { warnOfIncrements } from '../../model/increments.ts';
import { openSnapshot, verifyOne } from '../snapshot/one-snapshot.ts';

/** The suffix of the directory in which the result is built. A killed run leaves nothing else. */
const SUFFIX = '.restore';
const ELSEWHERE = 'Free some space there, or restore into another directory';

/**
 * Creates a directory completely or not at all. `build` fills a temporary one on the same filesystem, which is synced,
 * passed to `check` and renamed into place. An existing empty directory, such as a mount point, is filled instead, and
 * its owner owns the new files. The remains of a killed run are finished or removed first.
 * @throws {RefusedError} `not-empty` if the target holds anything.
 */
export async function buildAtomically<T>(
  into: string,
  build: (directory: string) => Promise<T>,
  check: (directory: string, built: T) => Promise<void>,
  ops: FileOps = REAL_FILES,
): Promise<T> {
  return await withBuildSite(into, ops, (site) => site.complete(build, check));
}

/** The locked place in which one directory is built. All that is left in it is removed. */
interface BuildSite {
  /** A name for a file that is no part of the result. */
  readonly spareFile: string;
  readonly complete: <T>(
    build: (directory: string) => Promise<T>,
    check: (directory: string, built: T) => Promise<void>,
  ) => Promise<T>;
}

async function withBuildSite<T>(into: string, ops: FileOps, work: (site: BuildSite) => Promise<T>): Promise<T> {
  const target = followLink(path.resolve(into));
  cleanUpInterruptedRestore(target, ops);
  makeDirectories(ops, path.dirname(target), 0o755);
  const isThere = ops.facts(target) !== null;
  const home = chooseBuildDirectory(ops, target, SUFFIX);
  const release = lockRestore(home, ops);
  const directory = path.join(home, path.basename(target));
  const complete: BuildSite['complete'] = async (build, check) => {
    const built = await build(directory);
    if (isThere) giveTo(directory, target, ops);
    for (const { path: below } of listTree(directory, ops)) syncPath(ops, path.join(directory, below));
    syncPath(ops, directory);
    await check(directory, built);
    // Another process may have created or filled it meanwhile, and a rename would silently replace an empty directory.
    if (!isThere && ops.facts(target) !== null) throw taken(target, ops);
    refuseTaken(target, ops);
    moveIntoPlace(ops, home, directory, target);
    return built;
  };
  try {
    return await work({ spareFile: `${directory}.state`, complete });
  } finally {
    // A complete result that was only partly moved is kept, so that the next run can finish the move.
    if (findUnmoved(ops, home) === null) removeTree(ops, home);
    release();
    syncPath(ops, path.dirname(home));
  }
}

/**
 * Finishes or removes what a killed run left, and refuses a target that is not empty. Call it before the snapshot is
 * verified, which can take a long time.
 * @throws {RefusedError} `not-empty`, also if this call has just finished an earlier restore.
 */
function cleanUpInterruptedRestore(into: string, ops: FileOps): void {
  const target = followLink(path.resolve(into));
  for (const home of possibleBuildDirectories(target, SUFFIX)) {
    if (ops.facts(home) === null) continue;
    const release = lockRestore(home, ops);
    try {
      if (resumeMove(ops, home, target, SUFFIX))
        throw new RefusedError(
          'not-empty',
          `${target} is now complete: this run finished the last step of an earlier one`,
          `Check it: ${commandText('inspect member', [target])}. To restore another ` +
            `snapshot, name another directory`,
        );
    } finally {
      release();
    }
  }
  refuseTaken(target, ops);
}

/** Gives the files to the owner of the empty target, who is the server's user and not the administrator. */
function giveTo(directory: string, target: string, ops: FileOps): void {
  const owner = ops.facts(target);
  if (owner === null) return;
  for (const { path: below, facts } of [{ path: '', facts: ops.facts(directory) }, ...listTree(directory, ops)]) {
    if (facts === null || (facts.uid === owner.uid && facts.gid === owner.gid)) continue;
    try {
      ops.setOwner(path.join(directory, below), owner.uid, owner.gid);
    } catch (error) {
      // Only root can give files away. Any other user who may write here is assumed to run the server.
      if ((error as NodeJS.ErrnoException).code !== 'EPERM') throw error;
      return;
    }
  }
}

/**
 * Keeps two runs from building in one place, where one could publish the other's unfinished files. A simulated disk has
 * only one run and needs no lock.
 * @throws {RefusedError} `restore-running`.
 */
function lockRestore(home: string, ops: FileOps): () => void {
  try {
    if (ops.facts(home) === null) ops.makeDirectory(home, 0o700);
    if (ops !== REAL_FILES) return () => undefined;
    const lock = DataLock.take(home);
    return () => lock.release();
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    // Another run has just created or removed the directory.
    const isRace = code === 'EEXIST' || code === 'ENOENT';
    // It is removed only if it is empty, and so not that of another run.
    if (isDiskFull(cause)) orElse(() => ops.removeDirectory(home), undefined);
    if (!isRace && !(cause instanceof RefusedError)) throw cause;
    throw new RefusedError(
      'restore-running',
      `another run is creating this directory, in ${home}`,
      'Wait until it has ended, or stop it and run this again',
      { cause },
    );
  }
}

/** @throws {RefusedError} `not-empty` unless the target is missing or an empty directory. */
function refuseTaken(target: string, ops: FileOps): void {
  if (readTargetState(ops, followLink(target), SUFFIX) === 'taken') throw taken(target, ops);
}

function taken(target: string, ops: FileOps): RefusedError {
  return notEmpty(target, ops.facts(target)?.kind === 'directory' ? listContent(ops, target, SUFFIX) : []);
}

export function notEmpty(target: string, names: readonly string[]): RefusedError {
  return new RefusedError(
    'not-empty',
    `${target} exists already${names.length === 0 ? '' : ` and holds ${names.slice(0, 3).join(', ')}`}`,
    'Name a directory that is empty or does not exist: nothing is ever overwritten. ' +
      'To use this one, keep its server from starting, and then move its contents to another directory',
  );
}

/** The result of `snapshot restore`. */
export interface RestoreReport extends RestoreFacts {
  state: 'preview' | 'restored';
  snapshot: SnapshotFileReport;
  into: string;
  /** Set if `into` is on a host. */
  host?: string;
  member: RestoredMember;
  checks: CheckLine[];
  /** How to start the member, in one line. A command is quoted for a shell. */
  start: string;
  /** What the operator has to know before starting it. */
  notes: string[];
  /** What has to be done after the start before it serves. Absent if it serves at once. */
  afterStart?: ManualStep[];
  /** What to do on every other host of the old cluster before it is started. */
  otherHosts: ManualStep[];
  regrowth: Regrowth;
  asOf: StateAsOf;
  /** Set if a log is applied to the snapshot. `state` is its result, if a server has already applied it. */
  replay?: ReplayReport & { state: SnapshotFileReport['state'] };
}

export interface RestoreOrder extends RestoreRequest {
  /** Set if the caller has verified the file already. */
  readonly verified?: SnapshotFileReport;
  /** Refuses a snapshot that does not say when it was taken. */
  readonly requiresRecordedAge?: boolean | undefined;
  /** Takes the place of `file`. */
  readonly replay?: Replay | undefined;
}

/** What the operator must not miss about a restore. */
export function restoreFindings({ kubernetes, alarms, snapshot }: RestoreReport): Finding[] {
  return [
    ...kubernetesFindings(kubernetes),
    ...keptAlarmFindings(alarms),
    ...ageFindings([snapshot], Date.now()),
    ...unconfirmedFindings(snapshot),
    ...warnOfIncrements(snapshot.leftOut),
  ];
}

/** A file without a checksum is restored only when the operator overrides this rule. */
export const UNVERIFIED = 'unverified-snapshot';

/**
 * Restores a snapshot as the data directory of a cluster of one, completely or not at all. Later writes are lost,
 * unless they are replayed.
 * @param target Where to build it, if it is moved to `request.into` afterwards.
 * @throws {RefusedError} `bad-snapshot`, `unverified-snapshot`, `snapshot-age-unknown`, `no-restore`, `not-empty`.
 * @throws {UsageError} If a required id or address is missing.
 */
export async function restoreSnapshot(
  request: RestoreOrder,
  ops: FileOps = REAL_FILES,
  target = request.into,
): Promise<RestoreReport> {
  if (!request.act) refuseTaken(target, ops);
  else cleanUpInterruptedRestore(target, ops);
  const { replay } = request;
  if (replay === undefined) {
    // A snapshot that is refused must not leave the directories above the target behind.
    const mayCopy =
      request.act && request.verified === undefined && isFile(request.file) && isDirectory(path.dirname(target));
    return mayCopy && ops === REAL_FILES
      ? await withBuildSite(target, ops, (site) => verifyAndRestore(request, ops, target, site))
      : await verifyAndRestore(request, ops, target);
  }
  const snapshot = requireChecksum(replay.base.snapshot, request.overrides);
  if (request.requiresRecordedAge) requireRecordedAge(snapshot, Date.now());
  // A wrong id or address is found before the log is applied.
  const preview = await restoreFrom(replay.base, { ...request, act: false }, ops, target);
  const report = request.act ? await replay.withResult((result) => restoreFrom(result, request, ops, target)) : preview;
  const state = report.snapshot === snapshot ? null : report.snapshot.state;
  return { ...report, snapshot, asOf: replay.asOf, replay: { ...replay.report, state } };
}

/** With a site, the state is copied there while it is verified, and the build begins with that copy. */
async function verifyAndRestore(
  order: RestoreOrder,
  ops: FileOps,
  target: string,
  site?: BuildSite,
): Promise<RestoreReport> {
  using stateCopy = site && new StateCopy(site.spareFile);
  const request = { ...order, stateCopy };
  const snapshot = request.verified ?? (await verifyForRestore(request));
  if (request.requiresRecordedAge) requireRecordedAge(snapshot, Date.now());
  using plain = await openSnapshot(request.file, snapshot);
  return await restoreFrom({ file: plain.path, snapshot }, request, ops, target, site);
}

async function restoreFrom(
  { file, snapshot, log }: Replayed,
  request: RestoreRequest,
  ops: FileOps,
  target: string,
  site?: BuildSite,
): Promise<RestoreReport> {
  const recipe = await findRecipe(snapshot, { ...request, log: log ?? request.log }, file);
  const report = {
    snapshot,
    asOf: stateOfSnapshot(snapshot),
    into: request.into,
    member: recipe.member,
    start: recipe.start,
    notes: recipe.notes ?? [],
    ...(recipe.afterStart?.length ? { afterStart: recipe.afterStart } : {}),
    otherHosts: retireSteps(recipe.hostAdvice, 'before-restore'),
    regrowth: recipe.regrowth ?? { others: [], endpoint: null },
    ...recipe.facts,
  };
  // A simulated disk fails its writes by itself.
  if (ops === REAL_FILES && request.stateCopy?.isWhole !== true)
    new Room(target, 'the restored member', ELSEWHERE).require(stateBytes(snapshot));
  if (!request.act) return { ...report, state: 'preview', checks: [] };
  let checks: CheckLine[] = [];
  const complete: BuildSite['complete'] =
    site?.complete ?? ((build, check) => buildAtomically(target, build, check, ops));
  await complete(
    (directory) => recipe.build(directory),
    async (directory, built) => {
      checks = recipe.check(directory, built);
      const failed = checks.find((check) => check.ok === false);
      if (failed !== undefined)
        throw new CheckFailedError(
          `the restored data failed a check: ${failed.name}: ${failed.detail}`,
          'Nothing was left behind. This is a bug: report it with the snapshot',
        );
    },
  );
  return { ...report, state: 'restored', member: recipe.member, start: recipe.start, checks };
}

/** @throws {RefusedError} `bad-snapshot`, `unverified-snapshot`. */
export async function verifyForRestore({
  file,
  overrides,
  progress,
  keys,
  stateCopy,
}: Pick<RestoreRequest, 'file' | 'overrides' | 'progress' | 'keys' | 'stateCopy'>): Promise<SnapshotFileReport> {
  const { report } = await verifyOne(file, {
    depth: 'restore',
    stateCopy,
    ...(keys && { keys }),
    ...(progress === undefined ? {} : { progress }),
  });
  return requireChecksum(report, overrides, file);
}

/** @throws {RefusedError} `unverified-snapshot`. */
export function requireChecksum(
  report: SnapshotFileReport,
  overrides: readonly string[],
  file = report.path,
): SnapshotFileReport {
  if (report.verdict === 'unverifiable' && !overrides.includes(UNVERIFIED)) {
    const why = report.checks.find((check) => check.ok === null)?.detail ?? 'it carries no checksum';
    throw new RefusedError(
      UNVERIFIED,
      `${file} cannot be verified: ${why}`,
      `${isWholeCopy(report) ? 'Give its key with --encryption-key-file' : 'Use a better one if you have it'}. To restore this one anyway: --override ${UNVERIFIED}`,
    );
  }
  return report;
}

/** @throws {RefusedError} `no-restore` if no store can restore the snapshot. */
async function findRecipe(snapshot: SnapshotFileReport, request: RestoreRequest, from: string): Promise<Recipe> {
  for (const { recovery } of STORES) {
    const recipe = await recovery.restoreRecipe(snapshot, request, from);
    if (recipe !== null) return recipe;
  }
  throw new RefusedError(
    'no-restore',
    `a snapshot of format ${snapshot.format} cannot be restored as a data directory`,
    `Use the restore command of the program that wrote it. If it is a part of a member's data directory, ` +
      `recover from that directory: ${commandText('recover pick')}`,
  );
}
