import type { Recipe, Regrowth, RestoredMember, RestoreFacts, RestoreRequest } from '../../../disk/restore-recipe.ts';
import { isWholeCopy } from '../../../disk/snapshots/check-list.ts';
import { CheckFailedError, RefusedError, UsageError } from '../../../errors.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import { commandText } from '../../../model/command.ts';
import type { Finding } from '../../../model/finding.ts';
import { keptAlarmFindings } from '../../../model/kept-alarms.ts';
import { kubernetesFindings } from '../../../model/kubernetes.ts';
import { type ManualStep, retireSteps } from '../../../model/old-members.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import { scratchRoom } from '../../../places/unpack-room.ts';
import { STORES } from '../../../products/index.ts';
import { type FileOps, REAL_FILES } from '../../../system/file-ops.ts';
import { isDirectory } from '../../../system/file-source.ts';
import { verifySnapshotPath } from '../../snapshot/index.ts';
import { openPlainSnapshot, type PlainSnapshot } from '../../snapshot/unpack.ts';
import { buildAtomically, cleanUpInterruptedRestore, refuseTaken } from './atomic-build.ts';

/** The result of `snapshot restore`. */
export interface RestoreReport extends RestoreFacts {
  state: 'preview' | 'restored';
  snapshot: SnapshotFileReport;
  into: string;
  member: RestoredMember;
  checks: CheckLine[];
  /** How to start the member, in one line. A command is quoted for a shell. */
  start: string;
  /** What the operator has to know before starting it. */
  notes: string[];
  /** What to do on every other host of the old cluster before it is started. */
  otherHosts: ManualStep[];
  regrowth: Regrowth;
}

/** What the operator must not miss about a restore. */
export function restoreFindings({ kubernetes, alarms }: RestoreReport): Finding[] {
  return [...kubernetesFindings(kubernetes), ...keptAlarmFindings(alarms)];
}

/** A file without a checksum is restored only when the operator overrides this rule. */
export const UNVERIFIED = 'unverified-snapshot';

/**
 * Restores a snapshot as the data directory of a cluster of one, completely or not at all. Later writes are lost, so
 * `recover plan` keeps more if a member's data directory still exists.
 * @throws {RefusedError} `bad-snapshot`, `unverified-snapshot`, `no-restore`, `not-empty`.
 * @throws {UsageError} If a required id or address is missing.
 */
export async function restoreSnapshot(request: RestoreRequest, ops: FileOps = REAL_FILES): Promise<RestoreReport> {
  if (!request.act) refuseTaken(request.into, ops);
  else cleanUpInterruptedRestore(request.into, ops);
  const snapshot = await verifyForRestore(request);
  using plain = await openSnapshot(request.file, snapshot);
  const recipe = await findRecipe(snapshot, request, plain.path);
  const report = {
    snapshot,
    into: request.into,
    member: recipe.member,
    start: recipe.start,
    notes: recipe.notes ?? [],
    otherHosts: retireSteps(recipe.hostAdvice, 'before-restore'),
    regrowth: recipe.regrowth ?? { others: [], endpoint: null },
    ...recipe.facts,
  };
  if (!request.act) return { ...report, state: 'preview', checks: [] };
  let checks: CheckLine[] = [];
  await buildAtomically(
    request.into,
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
    ops,
  );
  return { ...report, state: 'restored', member: recipe.member, start: recipe.start, checks };
}

/** Makes the snapshot readable. It unpacks a packed file, and finds the only snapshot in a directory. */
async function openSnapshot(
  file: string,
  snapshot: SnapshotFileReport,
): Promise<Pick<PlainSnapshot, 'path'> & Disposable> {
  const found = isDirectory(file) ? snapshot.path : file;
  return isDirectory(found) ? { path: found, [Symbol.dispose]() {} } : openPlainSnapshot(found);
}

async function verifyForRestore({ file, overrides, progress, keys }: RestoreRequest): Promise<SnapshotFileReport> {
  const { reports, findings } = await verifySnapshotPath(file, {
    depth: 'restore',
    makeRoom: scratchRoom,
    ...(keys && { keys }),
    ...(progress === undefined ? {} : { progress }),
  });
  const [report] = reports;
  if (report === undefined || reports.length > 1)
    throw new UsageError(
      `${file} holds ${reports.length} snapshots`,
      `Name one file: ${commandText('snapshot list')} shows them`,
    );
  if (report.verdict === 'bad')
    throw new RefusedError(
      'bad-snapshot',
      `${file} is damaged: ` +
        `${findings.find((finding) => finding.severity === 'error')?.message ?? 'see snapshot verify'}`,
      `List its faults: ${commandText('snapshot verify', [file])}`,
    );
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
    'Start an empty server of its kind and use its own restore: nomad operator snapshot ' +
      'restore, vault operator raft snapshot restore',
  );
}
