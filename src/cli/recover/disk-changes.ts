import path from 'node:path';
import { EXIT, type ExitCode, InspectorError, PartialError } from '../../engine/errors.ts';
import type { ApplyReport, UndoReport, FurtherDisks } from '../../engine/model/apply-report.ts';
import type { RecoveryPlan } from '../../engine/model/plan.ts';
import { type OnStep, type Prepared, toRefusal, reportedStep } from '../../engine/operations/install/run-steps.ts';
import type { Answer } from '../frame/base-command.ts';
import { isLabMember, refusalFindings } from './after-apply.ts';
import { consentTo, executeFlags, type Executed } from '../frame/change-command.ts';
import { withPartialResult } from '../frame/failure.ts';
import type { Style } from '../render/style.ts';
import { type Command, commandText, placeholder, type ToolCommand, withFlags } from '../../engine/model/command.ts';
import { findWorkArea } from '../../engine/operations/install/work-area.ts';
import { plansPerMember } from '../../engine/operations/install/plan/copies.ts';
import type { OpenedPlan } from './case-command.ts';
import { paragraphs } from '../render/screen.ts';
import { sourceOnHost } from '../../engine/operations/install/plan/source-place.ts';
import { pathExists } from '../../engine/system/permission.ts';

/** A disk of the plan: its own plan, its checks, and its result so far. */
export interface Disk<Report> {
  readonly plan: RecoveryPlan;
  readonly prepared: Prepared<Report>;
  report: Report;
}

/** What differs between an apply and an undo. */
interface Verb<Report> {
  /** The command as it was given, without overrides and confirmation. */
  readonly command: ToolCommand<'recover apply' | 'recover undo'>;
  readonly overrides: ReadonlySet<string>;
  /** Why it must be confirmed; null if it need not be. */
  readonly severe: string | null;
  /** The state of a report with nothing left to do. */
  readonly already: string;
  lines(disk: Disk<Report>, style: Style): Iterable<string>;
  /** Further fields for the report of an interrupted run. */
  left?(disk: Disk<Report>): Partial<Report>;
  /** The next command, if running it again does not help and the error names none. */
  wayOn(error: InspectorError, disk: Disk<Report>): Command[];
}

/**
 * The command's hooks: preparation before the first change, the display of steps, and the result after an interrupt.
 */
interface Frame<Report> {
  begin?(): Promise<unknown>;
  showSteps(names: readonly string[]): OnStep;
  changing(resume: Command, soFar: () => Report): void;
}

/** The disks of one plan that a command changes in turn. If one is refused, none is changed. */
export class DiskChanges<Report extends ApplyReport | UndoReport> {
  /** Unfinished disks come first, on screen and in the run. */
  readonly disks: readonly Disk<Report>[];
  private readonly clusterId: string;
  private readonly isLab: boolean;
  /** The command that carries it out. */
  private readonly goesOn: Command;
  /** Labels of the disks that were changed in this run. */
  private readonly changed: string[] = [];

  constructor(
    plan: RecoveryPlan,
    disks: readonly Omit<Disk<Report>, 'report'>[],
    private readonly elsewhere: DisksOfPlan['elsewhere'],
    private readonly verb: Verb<Report>,
  ) {
    this.disks = disks
      .map((disk) => ({ ...disk, report: disk.prepared.preview }))
      .sort((a, b) => Number(this.isDone(a)) - Number(this.isDone(b)));
    this.clusterId = plan.cluster.clusterId ?? plan.planId;
    this.isLab = this.disks.every((disk) => isLabMember(disk.report.dataDir));
    this.goesOn = withFlags(verb.command, {
      override: [...verb.overrides],
      ...executeFlags(this.clusterId, verb.severe !== null && !this.isLab),
    });
  }

  get answer(): Report {
    return this.answerWith(this.disks);
  }

  /** The answer after `settle` has returned null. */
  get result(): Executed<Report> {
    return { ...this.answer, changed: this.changed.length > 0 };
  }

  *lines(style: Style): Generator<string> {
    for (const disk of this.disks) yield* this.verb.lines(disk, style);
    yield* elsewhereLines(this.elsewhere, style);
  }

  /**
   * Makes the change if requested and confirmed, and then returns null; otherwise returns the preview.
   * @throws {InspectorError} What blocks it.
   */
  async settle(
    { execute, confirm }: { execute: boolean; confirm?: string | undefined },
    frame: Frame<Report>,
  ): Promise<Answer<Report> | null> {
    const left = this.disks.filter((disk) => !this.isDone(disk));
    if (left.length === 0) return null;
    const [error, next] = this.refusal();
    if (execute && error !== undefined) throw this.told(error, this.answer, next);
    const { clusterId, isLab, verb } = this;
    const preview = (style: Style): Iterable<string> => this.lines(style);
    if ((await consentTo({ execute, confirm, clusterId, isLab, severe: verb.severe, preview })) === 'preview')
      return {
        data: this.answer,
        findings: this.disks.flatMap(({ report, plan }) => refusalFindings(report.refusals, plan.source)),
        findingsDecide: false,
        exits: this.disks.flatMap(({ report }) => report.refusals.map((refusal) => refusal.exit as ExitCode)),
        next,
        screen: preview,
      };
    await frame.begin?.();
    for (const disk of left) disk.report = await this.change(disk, frame);
    return null;
  }

  private isDone({ report }: Disk<Report>): boolean {
    return report.state === this.verb.already;
  }

  private async change(disk: Disk<Report>, frame: Frame<Report>): Promise<Report> {
    const { plan, prepared } = disk;
    const from = performance.now();
    const steps = new Map(prepared.preview.steps.map((step) => [step.id, step]));
    const show = frame.showSteps([...steps.keys()]);
    let hasBegun = false;
    const watch: OnStep = (id, status, step) => {
      hasBegun = true;
      // A step that does not report its end was cut off.
      steps.set(id, step ?? reportedStep(id, 'failed', 'cut off'));
      show(id, status, step);
    };
    const soFar = (error?: InspectorError): Report => {
      const report = {
        ...prepared.preview,
        ...this.verb.left?.(disk),
        state: hasBegun ? 'partial' : 'preview',
        steps: [...steps.values()],
        refusals: error === undefined ? [] : [toRefusal(error)],
        durationMs: Math.round(performance.now() - from),
      };
      // The disk that was cut off comes before those that are done.
      return this.answerWith([{ ...disk, report }, ...this.disks.filter((other) => other !== disk)]);
    };
    frame.changing(this.goesOn, soFar);
    try {
      const report = await prepared.run(watch);
      this.changed.push(plan.source);
      return report;
    } catch (cause) {
      if (!(cause instanceof InspectorError)) throw cause;
      const error = afterOthers(this.changed, plan.source, cause);
      throw this.told(error, soFar(error), this.next(error, disk));
    }
  }

  private refusal(): [error: InspectorError | undefined, next: Command[]] {
    const disk = this.disks.find(({ prepared }) => prepared.errors.length > 0);
    const error = disk?.prepared.errors[0];
    return [error, disk === undefined || error === undefined ? [this.goesOn] : this.next(error, disk)];
  }

  private next(error: InspectorError, disk: Disk<Report>): Command[] {
    if (error.next.length > 0) return [...error.next];
    return error.exitCode === EXIT.partial ? [this.goesOn] : this.verb.wayOn(error, disk);
  }

  /** Attaches the partial result to an error. A refusal changed nothing and gets none. */
  private told(error: InspectorError, data: Report, next: Command[]): InspectorError {
    const isAnswered = [EXIT.drift, EXIT.partial, EXIT.findings].some((exit) => exit === error.exitCode);
    return isAnswered ? withPartialResult(error, { data, next }) : error;
  }

  private answerWith(disks: readonly Disk<Report>[]): Report {
    return answerFor(
      disks.map((disk) => disk.report),
      this.elsewhere,
    );
  }
}

/** An error on one disk leaves the plan partly done if others were changed before. */
function afterOthers(done: readonly string[], left: string, cause: InspectorError): InspectorError {
  if (done.length === 0 || cause.exitCode === EXIT.partial) return cause;
  const message = `${done.join(', ')} ${done.length === 1 ? 'is' : 'are'} done, ${left} is not: ${cause.message}`;
  return new PartialError(message, cause.hint, { cause, next: cause.next });
}

/** The disks that one run changes or shows. */
export interface DisksOfPlan {
  /** One plan for each disk on this host or reached over ssh; never empty. */
  here: RecoveryPlan[];
  elsewhere: NonNullable<FurtherDisks<unknown>['elsewhere']>;
}

/**
 * All disks of a plan on this host, and the commands for the others.
 * @param isOne Whether the command line names a single disk, by its place or that of its result.
 */
export function locateDisks(
  { plan, file }: Pick<OpenedPlan, 'plan' | 'file'>,
  verb: 'apply' | 'status' | 'undo',
  isOne: boolean,
): DisksOfPlan {
  const all = plansPerMember(plan);
  const here = all.filter((each) => isHere(each) || sourceOnHost(each) !== null);
  if (isOne || all.length === 1 || here.length === 0) return { here: [plan], elsewhere: [] };
  const elsewhere = all.filter((plan) => !here.includes(plan));
  return {
    here,
    elsewhere: elsewhere.map(({ source, dataDir }) => {
      const data = dataDir ?? placeholder('its data directory');
      return { label: source, command: commandText(`recover ${verb}`, [path.basename(file)], { data }) };
    }),
  };
}

/** An interrupted run may have moved the directory away, but its journal is still there. */
function isHere({ dataDir }: RecoveryPlan): boolean {
  return dataDir !== null && [dataDir, findWorkArea(dataDir).journal].some((text) => pathExists(text));
}

/** One answer for all of them: that of the first disk, with the others in `further`. */
export function answerFor<T extends object>(reports: readonly T[], elsewhere: DisksOfPlan['elsewhere']): T {
  const [first, ...further] = reports;
  if (first === undefined) throw new Error('a plan without a disk');
  return {
    ...first,
    ...(further.length === 0 ? {} : { further }),
    ...(elsewhere.length === 0 ? {} : { elsewhere }),
  };
}

/** The commands to run on other hosts. */
export function* elsewhereLines(elsewhere: DisksOfPlan['elsewhere'], style: Style): Generator<string> {
  for (const { label, command } of elsewhere)
    yield* paragraphs(style, [['elsewhere', `${label}, on its host: ${command}`]]);
}
