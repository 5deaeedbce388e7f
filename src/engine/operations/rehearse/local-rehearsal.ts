import { CheckFailedError, PermissionError } from '../../errors.ts';
import { type Rehearsable, type RunningCopy, UnprovenError } from '../../live/servers/rehearsal.ts';
import type { CheckLine } from '../../model/check-line.ts';
import type { Isolation, SnapshotPhase } from '../../model/verify-report.ts';
import { timeStep } from '../../system/time-step.ts';
import type { Verdict } from './verdict.ts';
import { explainDenial } from '../../system/denial.ts';
import { findFullDisk } from '../../system/full-disk.ts';

/** The phases that every rehearsal has. */
type ServerPhase = 'start' | 'unseal';

/** What is rehearsed: the result of a plan, or a snapshot. */
export interface Subject {
  /** Its name in a sentence, such as "the snapshot". */
  readonly noun: string;
  /** Makes a data directory in scratch space. @throws {UnprovenError} If no server can be started on it. */
  prepare(): Promise<PreparedSubject>;
  /** Whether an error leaves the data unproven, instead of counting against it. */
  isUnproven(error: unknown): boolean;
  /** The verdict on an error that has ended the rehearsal; null if it is an error of the command. */
  judge(error: Error, detail: string): Verdict | null;
  stop(running: RunningCopy): Promise<void>;
}

export interface PreparedSubject {
  readonly server: Rehearsable;
  /** Ends the start phase, and describes it. */
  awaitStart(running: RunningCopy): Promise<string>;
  /** Checks the server once it serves. */
  check(running: RunningCopy): Promise<Verdict>;
}

/** A rehearsal on this machine. It prepares the data, starts a server, unseals it, checks it and always stops it. */
export class LocalRehearsal<Phase extends string> {
  readonly phases: (Omit<SnapshotPhase, 'name'> & { name: Phase | ServerPhase })[] = [];
  checks: CheckLine[] = [];
  software: string | null = null;
  hasServed = false;
  private running: RunningCopy | null = null;
  private readonly originMs = performance.now();

  constructor(private readonly subject: Subject) {}

  get isolation(): Isolation | null {
    return this.running?.isolation ?? null;
  }

  get durationMs(): number {
    return Math.round(performance.now() - this.originMs);
  }

  async run(): Promise<Verdict> {
    try {
      const prepared = await this.subject.prepare();
      const running = await this.serve(prepared);
      return await prepared.check(running);
    } catch (error) {
      // A full disk, or a right that this user lacks, says nothing about what is rehearsed.
      const full = findFullDisk(error);
      if (full !== null) throw full;
      if (explainDenial(error) instanceof PermissionError && !this.subject.isUnproven(error as Error)) throw error;
      const verdict = error instanceof Error ? this.subject.judge(error, this.describe(error)) : null;
      if (verdict === null) throw error;
      return verdict;
    } finally {
      if (this.running !== null) await this.subject.stop(this.running);
    }
  }

  /** Times a phase whose work returns a description. */
  async phase(name: Phase | ServerPhase, work: () => Promise<string>): Promise<void> {
    await this.phaseWithResult(name, async () => ({ result: null, detail: await work() }));
  }

  /** Times a phase. One that could not be tried is not listed. */
  async phaseWithResult<T>(name: Phase | ServerPhase, work: () => Promise<PhaseResult<T>>): Promise<T> {
    const atMs = this.durationMs;
    const { result } = await timeStep(work, (end) => {
      const ok = end.status === 'done';
      if (!ok && this.subject.isUnproven(end.error)) return;
      const detail = ok ? end.result.detail : end.message;
      this.phases.push({ name, ok, atMs, durationMs: Math.round(end.durationMs), detail });
    });
    return result;
  }

  /** @throws {CheckFailedError} If one of them has failed. */
  addChecks(checks: readonly CheckLine[]): void {
    this.checks.push(...checks);
    const failed = checks.filter(({ ok }) => ok === false);
    if (failed.length > 0) throw new CheckFailedError(failed.map(({ detail }) => detail).join('; '), '');
  }

  /** Says how many of the checks could be made. */
  countChecks(): string {
    const made = this.checks.filter(({ ok }) => ok !== null).length;
    return made === this.checks.length ? `${made} checks` : `${made} of ${this.checks.length} checks`;
  }

  private async serve(prepared: PreparedSubject): Promise<RunningCopy> {
    this.software = prepared.server.software;
    const running = await this.phaseWithResult('start', async () => {
      const started = await prepared.server.start();
      this.running = started;
      return { result: started, detail: await prepared.awaitStart(started) };
    });
    const { seal } = running;
    if (seal !== null) {
      this.addChecks([seal.check]);
      await this.phase('unseal', () => seal.unseal());
    }
    this.hasServed = true;
    return running;
  }

  private describe(error: Error): string {
    if (this.running === null || !(error instanceof UnprovenError)) return error.message;
    return `${this.software} started on ${this.subject.noun}, but ${error.message}`;
  }
}

export interface PhaseResult<T> {
  readonly result: T;
  readonly detail: string;
}

/** Whether the operating system reported the error, as for a full disk or a missing permission. */
export function isSystemError(error: unknown): error is NodeJS.ErrnoException {
  return error instanceof Error && typeof (error as NodeJS.ErrnoException).syscall === 'string';
}
