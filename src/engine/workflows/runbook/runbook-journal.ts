import path from 'node:path';
import { RefusedError } from '../../errors.ts';
import { canonicalDigest } from '../../model/evidence.ts';
import { readPlanEvents, type PlanEvent, PlanJournal } from '../../operations/steps/plan-journal.ts';
import type { FileStep, RunbookFile } from './runbook-file.ts';

export interface RunbookEvent extends PlanEvent {
  /** `checked` refers to a command in `before`. `started` and `ran` refer to one in `run`. */
  readonly event: 'run' | 'begun' | 'checked' | 'started' | 'ran' | 'failed' | 'answered' | 'done' | 'skipped';
  readonly step?: string;
  /** The digest of the step when it began. */
  readonly digest?: string;
  readonly command?: string;
  /** Identifies the command together with the values that it uses; see {@link commandKey}. */
  readonly key?: string;
  readonly answer?: string;
  readonly by?: string;
  readonly detail?: string;
}

/** Hand-written runbooks have no id. The location of the file tells them apart. */
const BY_HAND = 'runbook';

/** The progress of a runbook. */
export class RunbookJournal extends PlanJournal<RunbookEvent> {
  static read(file: string, { id = BY_HAND }: RunbookFile): RunbookEvent[] {
    return readPlanEvents(file, id);
  }

  /** @throws {RefusedError} `runbook-running`. @throws {UsageError} When the place cannot be written. */
  static open(file: string, { id = BY_HAND }: RunbookFile): RunbookJournal {
    return new RunbookJournal(file, id, {
      rule: 'runbook-running',
      reason: 'another run of this runbook is under way',
      hint: 'Wait for it, or stop it first: the steps that are done stay done',
    });
  }

  /** The file in which a command records its state. Each failure of the step leads to a new file. */
  commandFile({ id }: FileStep, key: string): string {
    const failures = this.events.filter(({ event, step }) => event === 'failed' && step === id).length;
    return path.join(this.directory, `${this.planId.slice(0, 8)}-${id}-${key}-${failures + 1}`);
  }
}

/** Whether a step is done or was skipped. */
export function isOver(events: readonly RunbookEvent[], id: string): boolean {
  return events.some(({ event, step }) => step === id && (event === 'done' || event === 'skipped'));
}

/**
 * Identifies a command within its step, independent of its position. The same text with a different value for one of
 * its variables counts as a different command.
 */
export function commandKey(command: string, values: Readonly<Record<string, string>>): string {
  return canonicalDigest({ command, values: namedIn(command, values) }).slice(0, 12);
}

function namedIn(typed: string, values: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(values).filter(([name]) => new RegExp(`\\b${name}\\b`).test(typed)));
}

/**
 * A digest of what a step does, including the values that its commands use. Its descriptions may change at any time.
 */
export function stepDigest(
  { before, run, wait, after, ask }: FileStep,
  values: Readonly<Record<string, string>>,
): string {
  const typed = [...before, ...run, ...after, wait ?? ''].join('\n');
  return canonicalDigest({
    before,
    run,
    wait: wait ?? null,
    after,
    ask: ask ?? null,
    values: namedIn(typed, values),
  });
}

/**
 * Finished steps must stay as they were. Steps that have not begun, or have failed, may be edited.
 * @throws {RefusedError} `runbook-edited`.
 */
export function refuseEdited(
  { steps }: RunbookFile,
  values: Readonly<Record<string, string>>,
  events: readonly RunbookEvent[],
): void {
  const refuse = (what: string): never => {
    throw new RefusedError(
      'runbook-edited',
      `the runbook was edited: ${what}`,
      'Undo that; steps that have not begun may be changed. To start over, move the directory <runbook>.run away',
    );
  };
  const over = [...new Set(events.flatMap(({ step }) => step ?? []))].filter((id) => isOver(events, id));
  for (const [at, id] of over.entries()) {
    const step = steps[at];
    if (step?.id !== id) refuse(`step ${id}, which is done, ${step === undefined ? 'is gone' : 'is not where it was'}`);
  }
  for (const step of steps) {
    const own = events.filter((event) => event.step === step.id);
    const digest = own.findLast((event) => event.digest !== undefined)?.digest;
    const last = own.at(-1)?.event;
    const isFixed = last === 'done' || last === 'started' || last === 'answered';
    if (isFixed && digest !== undefined && digest !== stepDigest(step, values))
      refuse(`step ${step.id} ${last === 'started' ? 'has a running command' : 'is done'}, and was changed afterwards`);
  }
}

export interface StepReport {
  readonly id: string;
  readonly title: string;
  /** An `open` step has not begun. A command of a `begun` step may still be running. */
  readonly state: 'done' | 'skipped' | 'failed' | 'begun' | 'open';
  /** The operator's answer, and who gave it. */
  readonly answer: string | null;
  readonly by: string | null;
  /** When it was done, in RFC 3339, or null if it is not. */
  readonly doneAt: string | null;
}

/** The state of a runbook and of its steps. */
export interface RunbookReport {
  readonly title: string;
  readonly state: 'preview' | 'partial' | 'done';
  /** Whether this command has worked on a step. It is set with `--execute`. */
  readonly changed?: boolean;
  readonly steps: readonly StepReport[];
  /** The step that comes next; null when all are done. */
  readonly next: string | null;
}

export function runbookReport({ title, steps }: RunbookFile, events: readonly RunbookEvent[]): RunbookReport {
  const next = steps.find(({ id }) => !isOver(events, id));
  const unfinished = events.some(({ step }) => step !== undefined) ? 'partial' : 'preview';
  return {
    title,
    state: next === undefined ? 'done' : unfinished,
    steps: steps.map((step) => stepReport(step, events)),
    next: next?.id ?? null,
  };
}

function stepReport({ id, title = id }: FileStep, events: readonly RunbookEvent[]): StepReport {
  const own = events.filter(({ step }) => step === id);
  const end = own.find(({ event }) => event === 'done' || event === 'skipped');
  const answered = own.find(({ event }) => event === 'answered');
  return {
    id,
    title,
    state: stateAfter(end ?? own.at(-1)),
    answer: answered?.answer ?? null,
    by: answered?.by ?? end?.by ?? null,
    doneAt: end?.at ?? null,
  };
}

function stateAfter(last: RunbookEvent | undefined): StepReport['state'] {
  if (last === undefined) return 'open';
  const { event } = last;
  return event === 'done' || event === 'skipped' || event === 'failed' ? event : 'begun';
}
