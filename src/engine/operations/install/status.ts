import path from 'node:path';
import { RefusedError, UsageError } from '../../errors.ts';
import type { RecoveryStatus } from '../../model/apply-report.ts';
import { commandText, placeholder } from '../../model/command.ts';
import { isRecord, tryParseJson } from '../../model/is-record.ts';
import { type RecoveryPlan, shortPlanId } from '../../model/plan.ts';
import { readSmallFile } from '../../system/durable.ts';
import { type FileOps, REAL_FILES } from '../../system/file-ops.ts';
import { digestOfFiles } from '../../system/tree.ts';
import { CASE_JOURNAL, planFiles, planIn } from './case/case-files.ts';
import type { SiteProgress } from './data-site.ts';
import { Journal, type JournalLine } from './journal.ts';
import { readLocalProgress } from './local/progress.ts';
import { plansPerMember } from './plan/copies.ts';
import { MAX_PLAN_BYTES, parsePlan } from './plan/plan-file.ts';
import { isOnHost, sourcePlace } from './plan/source-place.ts';
import { type ApplyOptions, findWorkArea } from './work-area.ts';
import { throwIfDenied } from '../../system/denial.ts';

/** The report of how far a plan has got, wherever its data is. */
export function statusReport({ planId }: RecoveryPlan, progress: SiteProgress): RecoveryStatus {
  const { dataDir, state, backup, lines } = progress;
  return {
    planId,
    dataDir,
    state,
    lastStep: progress.isStartBlocked ? describeBlockedStart(state) : progress.lastStep,
    backup,
    events: lines.map((line) => ({ at: line.at, event: line.event, detail: describeEvent(line) })),
  };
}

/** The status of a plan without asking a host. For data on a host, it is what the case has recorded. */
export function recoveryStatus(
  plan: RecoveryPlan,
  { dataDir, caseDir = null }: Partial<Pick<ApplyOptions, 'dataDir' | 'caseDir'>>,
  ops: FileOps = REAL_FILES,
): RecoveryStatus {
  if (caseDir !== null && isOnHost(dataDir)) return statusReport(plan, recordedProgress(plan, dataDir, caseDir));
  return statusReport(plan, readLocalProgress(plan, { dataDir }, ops));
}

/** How far a plan has got on a host, as far as the case shows it. */
export function recordedProgress(plan: RecoveryPlan, dataDir: string, caseDir: string): SiteProgress {
  const lines = recordedEvents(plan, caseDir).filter((line) => plan.copies === undefined || line.dataDir === dataDir);
  const last = lines.findLast(({ event }) => ['begin', 'applied', 'undone'].includes(event));
  const backup = lines.findLast((line) => line.event === 'begin')?.backup;
  let state: RecoveryStatus['state'] = 'planned';
  if (last !== undefined) state = last.event === 'applied' || last.event === 'undone' ? last.event : 'applying';
  return {
    dataDir,
    state,
    isStartBlocked: false,
    lastStep: lines.findLast((line) => line.event === 'done')?.step ?? null,
    backup: backup === undefined ? null : originalFilesIn(backup, plan),
    lines,
  };
}

/** The backup of data on a host. It has no manifest, so its digest is that of the plan's files. */
export function originalFilesIn(place: string, plan: RecoveryPlan): RecoveryStatus['backup'] {
  return { id: shortPlanId(plan), path: place, sha256: digestOfFiles(plan.files) };
}

function describeBlockedStart(state: RecoveryStatus['state']): string {
  const step = state === 'applying' ? 'swap' : 'restore';
  const verb = state === 'applying' ? 'apply' : 'undo';
  return `${step}, cut off half-way: the server cannot start until you finish it with recover ${verb} --execute`;
}

function describeEvent(line: JournalLine): string {
  const lifted = (overrides: readonly string[] = []): string =>
    overrides.length === 0 ? '' : `override ${overrides.join(', ')}`;
  switch (line.event) {
    case 'begin':
      return [`on ${line.dataDir}, backup in ${line.backup}`, lifted(line.overrides)].filter(Boolean).join(', ');
    case 'undo':
      return line.manner.setAside === null ? '' : `what was there is kept in ${line.manner.setAside}`;
    case 'undone':
      return lifted(line.overrides);
    case 'fenced':
      return line.to;
    default:
      return [...('step' in line ? [line.step] : []), ...('detail' in line ? [line.detail] : [])].join(': ');
  }
}

/** A plan of a case that can be undone or continued. */
export interface Undoable extends Readonly<Pick<RecoveryStatus, 'planId' | 'dataDir' | 'state'>> {
  readonly file: string;
  /** When its journal was last written. */
  readonly at: string | null;
  readonly backup: string | null;
}

/** The plans of a case that were begun, newest first. Those whose directory is elsewhere are left out. */
export async function undoable(caseDir: string): Promise<Undoable[]> {
  const found: Undoable[] = [];
  for (const file of planFiles(caseDir)) {
    const plan = await planIn(file);
    if (plan === null) continue; // it must not hide the others
    for (const disk of plansPerMember(plan)) {
      const place = memberDirectory(disk, plan, caseDir);
      if (place === undefined) continue;
      const { planId, dataDir, state, events, backup } = recoveryStatus(disk, { dataDir: place, caseDir });
      if (state === 'planned') continue;
      found.push({ planId, file, dataDir, state, at: events.at(-1)?.at ?? null, backup: backup?.path ?? null });
    }
  }
  return found.sort((a, b) => ((a.at ?? '') < (b.at ?? '') ? 1 : -1));
}

/** The plans of a case that were begun on a disk that is no longer there. */
export async function lostPlans(caseDir: string): Promise<UsageError[]> {
  const plans = await Promise.all(planFiles(caseDir).map((file) => planIn(file)));
  return plans.flatMap((plan) => {
    const dataDir = plan === null ? null : lostDirectory(plan, caseDir);
    return plan === null || dataDir === null ? [] : [journalLost(plan, dataDir)];
  });
}

/** The data directory of one member of a plan, if known. The case's journal helps only if the plan has one member. */
export function memberDirectory(
  disk: RecoveryPlan,
  { copies }: RecoveryPlan,
  caseDir: string | null,
): string | undefined {
  const isOne = copies === undefined || sourcePlace(disk) === null;
  return (isOne && caseDir !== null ? lastDirectory(disk, caseDir) : sourcePlace(disk)) ?? undefined;
}

const MAX_CASE_BYTES = 64 * 1024 ** 2;

/** Where the plan was applied: the last directory in the case's journal, or else the one in the plan. */
export function lastDirectory(plan: RecoveryPlan, caseDir: string): string | null {
  return recordedDirectory(plan, caseDir) ?? sourcePlace(plan);
}

/** The directory in which a plan was begun, if its journal is gone because the disk was moved or unmounted. */
export function lostDirectory(plan: RecoveryPlan, caseDir: string): string | null {
  const dataDir = plan.copies === undefined ? recordedDirectory(plan, caseDir) : null;
  return dataDir !== null && !isOnHost(dataDir) && recoveryStatus(plan, { dataDir }).state === 'planned'
    ? dataDir
    : null;
}

/** The error for a plan whose journal is not in {@link lostDirectory}. */
export function journalLost(plan: RecoveryPlan, dataDir: string): UsageError {
  return new UsageError(
    `plan ${shortPlanId(plan)} was begun on ${dataDir}, and its journal is no longer there`,
    'If the disk was moved or mounted elsewhere, name the data directory with --data. ' +
      `If only the data directory was moved, move ${path.basename(dataDir)}.ri next to it first`,
  );
}

function recordedDirectory(plan: RecoveryPlan, caseDir: string): string | null {
  return recordedEvents(plan, caseDir).at(-1)?.dataDir ?? null;
}

function readCaseJournal(caseDir: string): string {
  try {
    return readSmallFile(REAL_FILES, path.join(caseDir, CASE_JOURNAL), MAX_CASE_BYTES)?.toString('utf8') ?? '';
  } catch (error) {
    throwIfDenied(error);
    return '';
  }
}

/** The lines of a plan in the case's copy of the journal. The journal beside the data is authoritative. */
export function recordedEvents({ planId }: RecoveryPlan, caseDir: string): (JournalLine & { dataDir: string })[] {
  return readCaseJournal(caseDir)
    .split('\n')
    .map((line) => tryParseJson(line))
    .filter(
      (value): value is JournalLine & { dataDir: string } =>
        isRecord(value) && value['plan'] === planId && typeof value['dataDir'] === 'string',
    );
}

/**
 * Reads the plan that was last begun on a data directory from its backup, which is all that an undo needs.
 * @throws {RefusedError} `nothing-to-undo` if no plan was begun, or its backup holds no plan.
 */
export async function planBeside(dataDir: string): Promise<RecoveryPlan> {
  const at = findWorkArea(dataDir);
  const begun = Journal.read(at.journal, REAL_FILES).lines.findLast((line) => line.event === 'begin');
  if (begun === undefined)
    throw new RefusedError(
      'nothing-to-undo',
      `no plan was begun on ${at.dataDir}`,
      'Name the directory as it was given to recover apply',
    );
  const file = path.join(begun.backup, 'plan.json');
  const bytes = readSmallFile(REAL_FILES, file, MAX_PLAN_BYTES);
  if (bytes !== null) return parsePlan(bytes.toString('utf8'), file);
  throw new RefusedError(
    'nothing-to-undo',
    `the backup of plan ${begun.plan.slice(0, 6)} holds no plan: it was interrupted, and nothing was changed`,
    `Name the plan file: ${commandText('recover undo', [placeholder('plan.json')])}`,
  );
}
