import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { DriftError, InspectorError, RefusedError, UnreachableError, UsageError } from '../../errors.ts';
import { showSize } from '../../model/measure-words.ts';
import { isTimeUp } from '../../system/time-limit.ts';
import type { CheckLine } from '../../model/check-line.ts';
import type { RecoveryPlan } from '../../model/plan.ts';
import type { Progress } from '../../model/reading.ts';
import type { RehearsalReport, RehearsedPhase } from '../../model/verify-report.ts';
import { applyPlan } from '../recover/apply/apply.ts';
import { OFFLINE_WORLD } from '../recover/apply/world.ts';
import { workplaceOf } from '../recover/apply/workplace.ts';
import { memberOps } from '../recover/plan/scope.ts';
import { copyTree } from './copy-tree.ts';
import { type StartedResult, starterFor, type StartOptions } from './start-result.ts';

export interface RehearseOptions extends Omit<StartOptions, 'scratch'> {
  /** Where the source lies on this machine; default the plan's own. Only read. */
  readonly dataDir?: string | undefined;
  /**
   * Where the copy is made, in a directory of its own that is removed again; default: the system's place for temporary
   * files.
   */
  readonly scratch?: string | undefined;
  readonly overrides?: readonly string[] | undefined;
  readonly verifyMs?: number | undefined;
  readonly progress?: Progress | undefined;
  /** Called as each phase begins, for screens. */
  readonly onPhase?: ((name: RehearsedPhase['name']) => void) | undefined;
}

const VERIFY_MS = 60_000;

/**
 * The whole plan on a copy: copied, applied in place like the real thing, started, verified with a write, stopped,
 * thrown away. The source is only read, and nothing is started that could speak to its cluster: everything listens on
 * loopback, alone.
 * @throws {DriftError} The source is not what the plan was made for. @throws {RefusedError} A rule would refuse the
 * apply as well.
 */
export async function rehearse(plan: RecoveryPlan, options: RehearseOptions): Promise<RehearsalReport> {
  const source = workplaceOf(plan, options).dataDir;
  const root = scratchIn(options.scratch ?? os.tmpdir());
  const remove = (): void => fs.rmSync(root, { recursive: true, force: true, maxRetries: 2 });
  process.once('exit', remove);
  try {
    return await new Rehearsal(plan, source, root, options).run();
  } finally {
    process.off('exit', remove);
    remove();
  }
}

function scratchIn(parent: string): string {
  try {
    return fs.mkdtempSync(path.join(parent, 'raft-inspector-rehearsal-'));
  } catch (cause) {
    throw new UsageError(
      `no copy can be made in ${parent} (${(cause as NodeJS.ErrnoException).code ?? String(cause)})`,
      'Name a directory that exists and can be written with --scratch',
      { cause },
    );
  }
}

/** What a phase found to be wrong, in its own words. */
class PhaseFailed extends Error {}

/** Whether an error is the system's: a full disk, no permission. */
function isSystemError(error: unknown): error is NodeJS.ErrnoException {
  return error instanceof Error && typeof (error as NodeJS.ErrnoException).syscall === 'string';
}

/**
 * What is wrong with the copy is wrong with what it was copied from; the copy itself is gone when the result is read.
 */
function ofSource(error: unknown, copy: string, source: string): unknown {
  if (!(error instanceof DriftError) && !(error instanceof RefusedError)) return error;
  const named = (text: string): string => text.replaceAll(copy, source);
  return Object.assign(
    error,
    { message: named(error.message), hint: named(error.hint) },
    error instanceof DriftError ? { files: error.files.map(named) } : {},
  );
}

class Rehearsal {
  private readonly phases: RehearsedPhase[] = [];
  private readonly checks: CheckLine[] = [];
  private readonly startedAt = performance.now();
  private server: string | null = null;
  private stateHash: number | string | null = null;
  private revision: number | null = null;
  private compactRevision: number | null = null;

  constructor(
    private readonly plan: RecoveryPlan,
    private readonly source: string,
    private readonly root: string,
    private readonly options: RehearseOptions,
  ) {}

  async run(): Promise<RehearsalReport> {
    const { plan, options } = this;
    const data = path.join(this.root, 'data');
    const copied = await this.phase('copy', async () => {
      const { files, bytes } = await copyTree(this.source, data, {
        progress: options.progress,
        ops: memberOps(plan, this.source),
      });
      return `${files} files, ${showSize(bytes)}`;
    });
    if (!copied) return this.report('fail', 'the copy could not be made');
    const applied = await this.phase('apply', async () => {
      const report = await applyPlan(
        plan,
        { dataDir: data, caseDir: null, overrides: options.overrides ?? [], progress: options.progress },
        OFFLINE_WORLD,
      ).catch((error: unknown) => {
        throw ofSource(error, data, this.source);
      });
      const failed = report.steps.find((step) => step.status === 'failed');
      if (failed !== undefined) throw new PhaseFailed(`${failed.id}: ${failed.detail}`);
      return report.steps.map((step) => step.id).join(', ');
    });
    if (!applied) return this.report('fail', 'the plan could not be applied to the copy');
    const starter = await starterFor(plan, data, { ...options, scratch: this.root });
    if ('why' in starter) return this.report('unverifiable', starter.why);
    this.server = starter.software;
    const started: { result: StartedResult | null } = { result: null };
    let verdict: [RehearsalReport['verdict'], string] = ['fail', `${starter.software} does not start on the result`];
    try {
      const isUp = await this.phase('start', async () => {
        started.result = await starter.start();
        return `pid ${started.result.server.pid}`;
      });
      if (isUp && started.result !== null)
        verdict = (await this.verify(started.result))
          ? ['pass', describePass(starter.software, this.checks)]
          : ['fail', `${starter.software} started on the result, and a check failed`];
    } finally {
      await this.stop(started.result);
    }
    return this.report(...verdict);
  }

  private async verify(result: StartedResult): Promise<boolean> {
    let isVerified = false;
    await this.phase('verify', async () => {
      const done = await result.verify(this.options.verifyMs ?? VERIFY_MS);
      this.checks.push(...done.checks);
      [this.stateHash, this.revision, this.compactRevision] = [
        done.stateHash,
        done.revision,
        done.compactRevision ?? null,
      ];
      const failed = done.checks.filter((check) => check.ok === false);
      isVerified = failed.length === 0;
      if (!isVerified) throw new PhaseFailed(failed.map((line) => `${line.name}: ${line.detail}`).join('; '));
      const made = done.checks.filter((check) => check.ok !== null).length;
      return made === done.checks.length ? `${made} checks` : `${made} of ${done.checks.length} checks`;
    });
    return isVerified;
  }

  private async stop(started: StartedResult | null): Promise<void> {
    if (started === null) return;
    await this.phase('stop', async () => {
      await started.stop();
      return '';
    });
  }

  /** Times a phase; what refuses an apply refuses the rehearsal, every other failure is what a rehearsal is for. */
  private async phase(name: RehearsedPhase['name'], work: () => Promise<string>): Promise<boolean> {
    this.options.onPhase?.(name);
    const startedAt = performance.now();
    const end = (ok: boolean, detail: string): boolean => {
      this.phases.push({ name, ok, durationMs: Math.round(performance.now() - startedAt), detail });
      return ok;
    };
    try {
      return end(true, await work());
    } catch (error) {
      if (isSystemError(error) || error instanceof PhaseFailed) return end(false, error.message);
      if (error instanceof DriftError || error instanceof UsageError || !(error instanceof InspectorError)) throw error;
      if (name !== 'verify' && error instanceof RefusedError) throw error;
      // Running out of time before the server starts says nothing about the plan.
      if (this.server === null && isTimeUp())
        throw new UnreachableError(`the rehearsal was ${error.message}`, 'Run it again with a longer --timeout');
      return end(false, error.message);
    }
  }

  private report(verdict: RehearsalReport['verdict'], detail: string): RehearsalReport {
    return {
      planId: this.plan.planId,
      verdict,
      server: this.server,
      detail,
      phases: this.phases,
      checks: this.checks,
      stateHash: this.stateHash,
      revision: this.revision,
      ...(this.compactRevision === null ? {} : { compactRevision: this.compactRevision }),
      durationMs: Math.round(performance.now() - this.startedAt),
    };
  }
}

function describePass(server: string, checks: readonly CheckLine[]): string {
  const notMade = checks.filter(({ ok }) => ok === null).map(({ name }) => name);
  return notMade.length === 0
    ? `${server} started on the result, and every check held`
    : `${server} started on the result, and no check failed. Not checked: ${notMade.join(', ')}`;
}
