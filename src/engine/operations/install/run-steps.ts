import path from 'node:path';
import { byPrecedence, InspectorError, PartialError, RefusedError, UnreachableError } from '../../errors.ts';
import type { AppliedStep, ApplyRefusal, ApplyReport } from '../../model/apply-report.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { makeDirectories } from '../../system/durable.ts';
import { type StepEnd, timeStep } from '../../system/time-step.ts';
import type { TreeFile } from '../../system/tree.ts';
import { unlessDenied } from '../../system/or-else.ts';
import { type VerifiedBackup, verifyBackup } from './backup.ts';
import { buildResult, checkResult, otherFilesystem } from './build.ts';
import { Journal, type JournalEvent, type PlanProgress } from './journal.ts';
import { JOURNAL } from './work-area.ts';
import type { LocalWorld, RecoveryJob } from './world.ts';
import { findFullDisk } from '../../system/full-disk.ts';

/** The finding of a check that did not refuse. `ok` is null if it could not be made. An empty string is not shown. */
export type CheckOutcome = string | Pick<CheckLine, 'ok' | 'detail'>;

/** Returns a function that gives the milliseconds since this call. */
function stopwatch({ nowMs }: LocalWorld): () => number {
  const startedAt = nowMs();
  return () => Math.round(nowMs() - startedAt);
}

/** Collects the checks before a run. A check that throws is recorded as a refusal, and the others still run. */
export class Checks {
  private readonly lines: CheckLine[] = [];
  private readonly thrown: InspectorError[] = [];
  private readonly elapsedMs: () => number;

  constructor(world: LocalWorld) {
    this.elapsedMs = stopwatch(world);
  }

  /** The most important error comes first. */
  get errors(): readonly InspectorError[] {
    return this.thrown.toSorted((a, b) => byPrecedence(a.exitCode, b.exitCode));
  }

  /** The part of a preview that reports the checks. */
  get report(): Pick<ApplyReport, 'checks' | 'refusals' | 'durationMs'> {
    return { checks: this.lines, refusals: this.errors.map(toRefusal), durationMs: this.elapsedMs() };
  }

  /** Runs a check, and returns whether it passed. */
  async add(name: string, look: () => CheckOutcome | Promise<CheckOutcome>): Promise<boolean> {
    try {
      const found = await look();
      if (typeof found !== 'string') this.lines.push({ name, ...found });
      else if (found !== '') this.lines.push({ name, ok: true, detail: found });
      return true;
    } catch (cause) {
      const error = systemFailure(cause, 'before');
      if (!(error instanceof InspectorError)) throw error;
      this.thrown.push(error);
      this.lines.push({ name, ok: false, detail: error.message });
      return false;
    }
  }
}

/** Is called when a step begins, and with its result when it ends. */
export type OnStep = (id: string, status: StepEvent, step?: AppliedStep) => void;

/** The preview of a change, its refusals, and the function that makes the change after those checks. */
export interface Prepared<Report> {
  readonly preview: Report;
  /** The most important error comes first. If there is one, `run` only throws it. */
  readonly errors: readonly InspectorError[];
  run(onStep?: OnStep): Promise<Report>;
}

/** @throws {InspectorError} The first of the errors, if there is any. */
export function refuse({ errors: [error] }: { readonly errors: readonly InspectorError[] }): void {
  if (error !== undefined) throw error;
}

export function toRefusal(error: InspectorError): ApplyRefusal {
  const rule = 'rule' in error ? String(error.rule) : error.code.toLowerCase().replaceAll('_', '-');
  return { rule, exit: error.exitCode, message: error.message, hint: error.hint };
}

export function reportedStep(id: string, status: AppliedStep['status'], detail = '', durationMs = 0): AppliedStep {
  return { id, kind: id, status, durationMs, detail };
}

/** The result of a step. `noted` holds further fields for its journal line. */
interface Done {
  readonly detail: string;
  readonly status?: 'done' | 'already';
  readonly noted?: object;
}

export type StepEvent = 'started' | 'done' | 'failed';

/** Runs, times and reports the steps of one change, on this machine or on a host. */
export abstract class ChangeSteps {
  readonly taken: AppliedStep[] = [];

  constructor(
    private readonly onStep: OnStep | undefined,
    private readonly nowMs?: () => number,
  ) {}

  protected abstract noteStep(event: StepEvent, step: string, more: object): void;

  /** @param noted Further fields for the journal line that starts the step. */
  async step(id: string, work: () => Promise<Done>, noted: object = {}): Promise<void> {
    const run = async (): Promise<Done> => {
      this.noteStep('started', id, noted);
      const done = await work();
      this.noteStep('done', id, { detail: done.detail, ...done.noted });
      return done;
    };
    const record = (end: StepEnd<Done>): void => {
      const { status = 'done', detail } = end.status === 'done' ? end.result : { ...end, detail: end.message };
      // On a full disk, even the journal line that reports the failure may not fit.
      if (status === 'failed') unlessDenied(() => this.noteStep(status, id, { detail }), undefined);
      this.taken.push(reportedStep(id, status, detail, Math.round(end.durationMs)));
      this.onStep?.(id, end.status, this.taken.at(-1));
    };
    this.onStep?.(id, 'started');
    await timeStep(run, record, this.nowMs);
  }
}

/**
 * A change on this machine. An apply or an undo writes a journal line before and after each step. A run `into` another
 * place writes none, because there is nothing to undo.
 */
export class Run<World extends LocalWorld = LocalWorld> extends ChangeSteps {
  readonly journal: Journal;
  private readonly elapsedMs: () => number;
  private backup: VerifiedBackup | null = null;

  constructor(
    private readonly kind: 'apply' | 'undo' | 'into',
    protected readonly job: RecoveryJob<World>,
    onStep: OnStep | undefined,
  ) {
    super(onStep, job.world.nowMs);
    this.journal = Journal.read(job.journal, job.ops);
    this.elapsedMs = stopwatch(job.world);
  }

  get state(): PlanProgress {
    return this.journal.stateOf(this.job.plan.planId);
  }

  /** The part of a report that describes the steps so far. */
  get soFar(): Pick<ApplyReport, 'steps' | 'durationMs'> {
    return { steps: this.taken, durationMs: this.elapsedMs() };
  }

  /** Verifies the backup, at most once per run. @throws {CorruptDataError} */
  protected async verifiedBackup(): Promise<VerifiedBackup> {
    return (this.backup ??= await verifyBackup(this.state.backup, this.job.plan.planId, this.job.ops));
  }

  note(event: JournalEvent): void {
    const { plan, dataDir, options, world } = this.job;
    const line = this.journal.append(plan.planId, world.now(), event);
    if (options.caseDir === null) return;
    // The case's copy is for people, so it leaves out the lists of files.
    const { at, plan: planId, ...words } = { ...line, result: undefined, from: undefined };
    world.copyToCase(options.caseDir, `${JSON.stringify({ at, plan: planId, dataDir, ...words })}\n`);
  }

  protected noteStep(event: StepEvent, step: string, more: object): void {
    const line = { event: this.kind === 'undo' ? `undo-${event}` : event, step, ...more };
    if (this.kind === 'apply' || (this.kind === 'undo' && event !== 'failed')) this.note(line as JournalEvent);
  }

  /** Builds the result in `staging` and checks it there. */
  async build(staging: string, unchanged: 'links' | 'copies'): Promise<void> {
    const { job } = this;
    let result: TreeFile[] = [];
    await this.step('build', async () => {
      result = await buildResult(job, staging, unchanged).catch((error: unknown) => {
        throw (error as NodeJS.ErrnoException).code === 'EXDEV' ? otherFilesystem(job.dataDir) : error;
      });
      const removed = job.plan.changes.filter(({ kind }) => kind === 'remove').length;
      const differ = `${job.plan.changes.length - removed} of ${result.length} files differ`;
      return { detail: removed === 0 ? differ : `${differ}, ${removed} removed` };
    });
    await this.step('check', async () => ({ detail: await checkResult(job, staging, result), noted: { result } }));
  }
}

/** Runs `work` while holding the lock of `place`. If that directory was created here and stays empty, it is removed. */
export async function withRunLock<T>(place: string, world: LocalWorld, work: () => Promise<T>): Promise<T> {
  const { ops } = world;
  const isNew = ops.facts(place) === null;
  let lock: { release(): void } | null = null;
  try {
    makeDirectories(ops, path.dirname(place), 0o755);
    makeDirectories(ops, place, 0o700);
    lock = world.lock(place);
    return await work();
  } catch (error) {
    throw systemFailure(error, ops.facts(path.join(place, JOURNAL)) === null ? 'before' : 'within');
  } finally {
    lock?.release();
    // Another run may be using it by now, but then it is not empty and the removal fails.
    if (isNew) unlessDenied(() => ops.removeDirectory(place), undefined);
  }
}

const CONTINUES = 'Nothing is lost, and the next run continues where this one stopped.';
const AS_OWNER = 'Run it as root, or as the user that owns the directory and the one above it';

const WORDS: Readonly<Record<string, readonly [problem: string, hint: string]>> = {
  EROFS: [
    'the filesystem is mounted read-only',
    'Mount it writable (a failing disk remounts itself read-only: copy it first), or use --into',
  ],
  EACCES: ['no permission', AS_OWNER],
  EPERM: ['not permitted', AS_OWNER],
  EIO: [
    'an I/O error',
    'The disk may be failing: copy it with ddrescue, and work on the copy. No existing data was removed',
  ],
};

/** Explains a system error. It becomes a refusal `before` anything was done, and a partial result `within` a run. */
export function systemFailure(error: unknown, when: 'before' | 'within'): unknown {
  const { code, path: file } = error as NodeJS.ErrnoException;
  if (error instanceof UnreachableError && when === 'within')
    return new PartialError(error.message, `${CONTINUES} Give it a longer --timeout`, { cause: error });
  if (error instanceof InspectorError || typeof code !== 'string') return error;
  const full = findFullDisk(error);
  if (full !== null) return when === 'before' ? full : new PartialError(full.reason, CONTINUES, { cause: error });
  const [problem, hint] = WORDS[code] ?? [`${code} from the system`, `${CONTINUES} Remove the cause first`];
  const message = `${problem}${file === undefined ? '' : ` at ${file}`}`;
  return when === 'before'
    ? new RefusedError('not-possible', `${message}; nothing was changed`, hint, { cause: error })
    : new PartialError(message, hint, { cause: error });
}
