import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { DriftError, PermissionError, UnreadableError } from '../../errors.ts';
import { HalfSwappedError } from '../../system/start-blocker.ts';
import { contentOf, finishChange, type HostData, journalsOf, keptIn } from '../../sites/data.ts';
import { checkMayChange, findBlocker, keptPlace, stageChange, type StagedChange } from '../../sites/data/change.ts';
import { listData, type Listing } from '../../sites/data/listing.ts';
import { updateMirror } from '../../sites/data/mirror.ts';
import type { PartialCopy } from '../../sites/data/partial-copy.ts';
import { isKeyFile, isSpareFile, placeName } from '../../sites/data/shape.ts';
import type { AppliedStep } from '../../model/apply-report.ts';
import { commandText } from '../../model/command.ts';
import { counted } from '../../model/measure-words.ts';
import { type RecoveryPlan, sealPlan, shortPlanId } from '../../model/plan.ts';
import type { Progress } from '../../model/reading.ts';
import { type OpenedMember, type OpenOptions, openPlaces } from '../../sites/paths/open.ts';
import { copyFile } from '../../system/copy.ts';
import { makeDirectories, removeTree, renameDurably } from '../../system/durable.ts';
import { REAL_FILES } from '../../system/file-ops.ts';
import { isBelow } from '../../system/scope.ts';
import { digestOfFiles, listTree, type TreeFile } from '../../system/tree.ts';
import { CASE_BACKUPS, CASE_COPIES } from './case/case-files.ts';
import { buildResult, checkAsPlanned, checkResult, hasExactFiles, syncTree } from './build.ts';
import type { ApplyStepId, JournalEvent } from './journal.ts';
import { type OnStep, systemFailure, ChangeSteps, type StepEvent } from './run-steps.ts';
import { tryLink } from './staged.ts';
import { recordedEvents } from './status.ts';
import { createJob, REAL_WORLD, type RecoveryJob } from './world.ts';
import { unlessThrown } from '../../system/or-else.ts';

/** The directory in which a case keeps its copy of the data on a host. It does not depend on the user who logs in. */
export function mirrorOf({ host, dataDir }: Pick<HostData, 'host' | 'dataDir'>, caseDir: string): string {
  const digest = crypto.hash('sha256', `${host.name}:${path.posix.join(dataDir, '.')}`).slice(0, 8);
  return path.resolve(caseDir, CASE_COPIES, `${host.name.replaceAll(/[^A-Za-z0-9._-]/g, '-')}-${digest}`);
}

/** The directory in which a case keeps the data that a plan was applied to. It never changes afterwards. */
export function backupOf(plan: RecoveryPlan, { host }: Pick<HostData, 'host'>, caseDir: string): string {
  return path.resolve(caseDir, CASE_BACKUPS, `${shortPlanId(plan)}-${host.name.replaceAll(/[^A-Za-z0-9._-]/g, '-')}`);
}

export type HostOpenOptions = OpenOptions & { readonly label?: string; readonly partial?: PartialCopy | null };

/**
 * Brings the copy of a member's data in the case up to date, and reads it. Only what has changed since the last call
 * crosses the network. The host is only read. The member's `path` is `host:dataDir`, its `directory` is the copy, and a
 * plan made from it can be given to `applyOnHost`. With a partial copy, `examine` is repeated until all that it reads
 * has been fetched.
 * @throws {HostError} A host that cannot be used is never returned as an unreadable member.
 */
export async function examineHostData<T>(
  data: HostData,
  caseDir: string,
  { partial = null, ...options }: HostOpenOptions,
  examine: (member: OpenedMember) => Promise<T>,
): Promise<T> {
  const { label = data.host.name, progress } = options;
  const read = async (): Promise<T> => examine(await openCopy(data, copyOf(data, caseDir, partial), options));
  try {
    await refresh(await listData(data), partial ?? mirrorOf(data, caseDir), progress);
    if (partial !== null) return await partial.read(read, progress);
  } catch (cause) {
    const error = systemFailure(cause, 'before');
    // Only what is wrong with the data itself may count against the member.
    if (!(error instanceof UnreadableError)) throw error;
    return examine({ kind: 'unreadable', label, path: placeName(data), error });
  }
  return read();
}

export function copyOf(data: HostData, caseDir: string, partial: PartialCopy | null | undefined): string {
  return partial?.directory ?? mirrorOf(data, caseDir);
}

async function openCopy(
  data: HostData,
  mirror: string,
  { label, from: _from, walDir: _walDir, ...options }: HostOpenOptions,
): Promise<OpenedMember> {
  const shown = placeName(data);
  const [member] = await openPlaces([mirror], options);
  if (member?.kind !== 'reading') {
    const cause = member?.kind === 'unreadable' ? member.error : undefined;
    if (cause !== undefined) cause.message = cause.message.replaceAll(mirror, shown);
    const error = cause ?? new UnreadableError(shown, 'is not a data directory');
    return { kind: 'unreadable', label: label ?? data.host.name, path: shown, error };
  }
  const { report, findings } = member.reading;
  Object.assign(report, { label: label ?? report.name ?? data.host.name, path: shown });
  for (const finding of findings) if (finding.member === member.label) finding.member = report.label;
  return { ...member, label: report.label, path: shown, isOriginal: false };
}

/** Updates a copy, unless the host is in the middle of a swap. Its files are then of no use, and the copy still is. */
export async function refresh(
  listing: Listing,
  copy: string | PartialCopy,
  progress: Progress | undefined,
): Promise<Listing> {
  const blocker = findBlocker(listing);
  if (blocker === undefined)
    return typeof copy === 'string' ? updateMirror(listing, copy, progress) : copy.update(listing, progress);
  throw new HalfSwappedError(
    placeName(listing.data),
    `a recovery or its undo was interrupted here, and ${blocker.path} keeps the server from starting`,
    `No data is lost. Run that command again to finish it; ${commandText('recover status')} shows where it stopped`,
  );
}

/** The result of a plan, built and checked on this machine. */
export interface BuiltResult {
  readonly directory: string;
  readonly files: readonly TreeFile[];
  /** What the check has found. */
  readonly checked: string;
}

/** Where the result of a plan is built. `applyOnHost` removes it. */
export function resultOf(data: HostData, caseDir: string, partial?: PartialCopy | null): string {
  return `${copyOf(data, caseDir, partial)}.new`;
}

/** Builds the result from the copy in the case, so that the files that are rehearsed are the ones that are sent. */
export async function buildAhead(
  plan: RecoveryPlan,
  data: HostData,
  { caseDir, progress, partial }: Pick<HostApplyOptions, 'caseDir' | 'progress' | 'partial'>,
): Promise<BuiltResult> {
  const [job, directory] = [
    mirrorJob(plan, copyOf(data, caseDir, partial), progress),
    resultOf(data, caseDir, partial),
  ];
  try {
    await checkAsPlanned(job, placeName(data));
    const files = await buildResult(job, directory, 'links');
    return { directory, files, checked: await checkResult(job, directory, files) };
  } catch (cause) {
    throw systemFailure(cause, 'before');
  }
}

export interface HostApplyOptions {
  readonly caseDir: string;
  readonly changeId: string;
  readonly progress?: Progress | undefined;
  /** The rules that were overridden, for the record. */
  readonly overrides?: readonly string[];
  readonly onStep?: OnStep | undefined;
  /** What `buildAhead` has returned for this plan. It is built again if its files have changed since. */
  readonly built?: BuiltResult | undefined;
  /** What `stageResult` has returned for `built` and this change. */
  readonly staged?: StagedChange | undefined;
  /** The copy that the plan was made from, if that is not the full one. The case then gets no backup. */
  readonly partial?: PartialCopy | null | undefined;
  /** Runs when the new files are ready on the host. If it throws, the data stays as it is. */
  readonly beforeSwap?: () => Promise<unknown>;
}

/**
 * Applies a plan to the data on a host, whose server must be stopped. The result is built and checked on this machine,
 * from the copy in the case, and only what differs is sent. The host keeps the original files, and `undoDataChange`
 * with the same id brings them back. The same call finishes an interrupted one. The caller asks the other voters.
 * @throws {DriftError} If the data on the host is not what the plan was made for.
 */
export async function applyOnHost(
  plan: RecoveryPlan,
  data: HostData,
  options: HostApplyOptions,
): Promise<{ keptIn: string; steps: AppliedStep[] }> {
  const { caseDir, changeId, progress, overrides = [], partial = null } = options;
  const run = new HostRun(plan, data, caseDir, options.onStep);
  let listing = await listData(data);
  const { change } = journalsOf(listing, changeId);
  if (change !== undefined) {
    if (change.plan !== plan.planId)
      throw new DriftError('drift', `another plan was applied to ${placeName(data)}`, 'Undo it, or plan again');
    if (change.state === 'begun')
      await run.take('swap', async () => (await finishChange(listing, changeId), 'finished after an interruption'));
    else await finishChange(listing, changeId);
    run.noteOnce({ event: 'applied' });
    return { keptIn: keptIn(listing, change) ?? data.dataDir, steps: run.taken };
  }
  checkMayChange(listing);
  const mirror = copyOf(data, caseDir, partial);
  listing = await refresh(listing, partial ?? mirror, progress);
  const job = mirrorJob(plan, mirror, progress);
  await checkAsPlanned(job, placeName(data));
  const backup =
    partial === null ? backupOf(plan, data, caseDir) : `${data.host.target}:${keptPlace(listing, changeId)}`;
  run.note({ event: 'begin', digest: plan.digest, dataDir: placeName(data), backup, overrides, tool: plan.tool });
  await run.take('backup', async () => {
    if (partial !== null) return `the original files stay on ${data.host.name}`;
    await linkTree(mirror, backup);
    return `${counted(job.plan.files.length, 'file')}, sha256 equal`;
  });
  const directory = resultOf(data, caseDir, partial);
  try {
    const files = await run.build(job, directory, options.built);
    let kept: string | null = null;
    await run.take('swap', async () => {
      const isStaged = options.staged?.note.result === digestOfFiles(files);
      const staged = (isStaged && options.staged) || (await stageResult(plan, listing, { directory, files }, options));
      await options.beforeSwap?.();
      await staged.swap();
      kept = keptIn(listing, staged.note);
      return `${counted(plan.changes.length, 'file')} exchanged on ${data.host.name}`;
    });
    run.note({ event: 'applied' });
    return { keptIn: kept ?? data.dataDir, steps: run.taken };
  } finally {
    removeTree(REAL_FILES, directory);
  }
}

/** Puts a result together on the host, from its own files and the differences. The member's files stay as they are. */
export function stageResult(
  plan: RecoveryPlan,
  listing: Listing,
  { directory, files }: Pick<BuiltResult, 'directory' | 'files'>,
  { caseDir, changeId, progress, partial }: HostApplyOptions,
): Promise<StagedChange> {
  if (partial?.isWanting === true) throw new Error('the result was built from parts of files that were not fetched');
  // What is outside the plan's scope stays where it is.
  const scoped = plan.scope === undefined ? listing : withinScope(listing, plan.scope);
  return stageChange(scoped, {
    journal: `change-${changeId}`,
    plan: plan.planId,
    result: digestOfFiles(files),
    progress,
    ...contentOf(scoped, directory, copyOf(listing.data, caseDir, partial)),
  });
}

function withinScope(listing: Listing, scope: readonly string[]): Listing {
  const isIn = ({ path: below }: { path: string }): boolean =>
    scope.some((part) => isBelow(below, part) || isBelow(part, below));
  const { data, files, directories } = listing;
  return {
    ...listing,
    data: { ...data, only: scope },
    files: files.filter(isIn),
    directories: directories.filter(isIn),
  };
}

/** The job that builds the result of a plan from a copy. */
export function mirrorJob(
  plan: RecoveryPlan,
  mirror: string,
  progress: Progress | undefined,
  overrides: readonly string[] = [],
): RecoveryJob {
  return createJob(planForMirror(plan), { dataDir: mirror, caseDir: null, overrides, progress }, REAL_WORLD);
}

function isCopied({ path: file }: { readonly path: string }): boolean {
  return !isKeyFile(file) && !isSpareFile(file);
}

/** A plan that was made on the host itself, or from an archive, also lists files that a copy leaves out. */
export function planForMirror(plan: RecoveryPlan): RecoveryPlan {
  if (plan.files.every(isCopied)) return plan;
  const { digest: _, ...rest } = plan;
  return sealPlan({ ...rest, files: plan.files.filter(isCopied), changes: plan.changes.filter(isCopied) });
}

/**
 * Makes a new directory with links to the files of another, unless it exists. An update of a copy replaces a linked
 * file before it changes it.
 */
export async function linkTree(source: string, target: string): Promise<void> {
  const ops = REAL_FILES;
  if (ops.facts(target) !== null) return;
  const part = `${target}.part`;
  removeTree(ops, part);
  makeDirectories(ops, part, 0o700);
  for (const { path: below, facts } of listTree(source)) {
    const [from, to] = [path.join(source, below), path.join(part, below)];
    if (facts.kind === 'directory') fs.mkdirSync(to, { mode: 0o700 });
    else if (!tryLink(from, to, ops)) await copyFile(from, to);
  }
  syncTree(part, ops);
  renameDurably(ops, part, target);
}

/** Times the steps of a change on a host, and records them in the case. The journal that decides is on the host. */
export class HostRun extends ChangeSteps {
  constructor(
    private readonly plan: RecoveryPlan,
    private readonly data: HostData,
    private readonly caseDir: string,
    onStep?: OnStep,
  ) {
    super(onStep);
  }

  note(event: JournalEvent): void {
    const line = { at: new Date().toISOString(), plan: this.plan.planId, dataDir: placeName(this.data), ...event };
    REAL_WORLD.copyToCase(this.caseDir, `${JSON.stringify(line)}\n`);
  }

  /** Adds the line that ends a change, if the run that made the change was cut off before it could. */
  noteOnce(event: JournalEvent): void {
    const { plan, caseDir } = this;
    if (unlessThrown(PermissionError, () => recordedEvents(plan, caseDir), []).at(-1)?.event !== event.event)
      this.note(event);
  }

  /** @param work Returns what it has done, in a few words. */
  take(id: ApplyStepId | 'restore', work: () => Promise<string>): Promise<void> {
    const explain = (cause: unknown): never => {
      throw systemFailure(cause, 'before');
    };
    return this.step(id, async () => ({ detail: await work().catch(explain) }));
  }

  protected noteStep(event: StepEvent, step: string, more: object): void {
    if (step !== 'restore') this.note({ event, step, ...more } as JournalEvent);
  }

  /** Builds the result in a directory of this machine, and checks it there. */
  async build(job: RecoveryJob, into: string, ahead?: BuiltResult): Promise<readonly TreeFile[]> {
    const ready = ahead !== undefined && (await hasExactFiles(into, ahead.files, job.ops)) ? ahead : null;
    let result: readonly TreeFile[] = [];
    await this.take('build', async () => {
      result = ready?.files ?? (await buildResult(job, into, 'links'));
      return `${job.plan.changes.filter(({ kind }) => kind !== 'remove').length} of ${result.length} files differ`;
    });
    await this.take('check', async () => ready?.checked ?? checkResult(job, into, result));
    return result;
  }
}
