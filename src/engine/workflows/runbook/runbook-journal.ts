import path from 'node:path';
import { RefusedError } from '../../errors.ts';
import { canonicalDigest } from '../../model/evidence.ts';
import { readRunEvents, type RunEvent, RunJournal } from '../steps/run-journal.ts';
import type { FileStep, RunbookFile } from './runbook-file.ts';

/** One thing that happened in a run. */
export interface RunbookEvent extends RunEvent {
  /** `checked`: a command of `before`; `started` and `ran`: one of `run`. */
  readonly event: 'run' | 'begun' | 'checked' | 'started' | 'ran' | 'failed' | 'answered' | 'done' | 'skipped';
  readonly step?: string;
  /** What the step was when it began. */
  readonly digest?: string;
  readonly command?: string;
  /** That command with the values it names, see {@link keyOf}. */
  readonly key?: string;
  readonly answer?: string;
  readonly by?: string;
  readonly detail?: string;
}

/** Runbooks that people write have no id: the place of the file tells them apart. */
const BY_HAND = 'runbook';

/** What became of a runbook so far. */
export class RunbookJournal extends RunJournal<RunbookEvent> {
  static read(file: string, { id = BY_HAND }: RunbookFile): RunbookEvent[] {
    return readRunEvents(file, id);
  }

  /** @throws {RefusedError} `runbook-running`. @throws {UsageError} When the place cannot be written. */
  static open(file: string, { id = BY_HAND }: RunbookFile): RunbookJournal {
    return new RunbookJournal(
      file,
      id,
      (holder) =>
        new RefusedError(
          'runbook-running',
          `another run of this runbook is under way (${holder})`,
          'Wait for it, or stop it first: the steps that are done stay done',
        ),
    );
  }

  /** Where a command notes how it stands; another place after each failure of its step. */
  commandFile({ id }: FileStep, key: string): string {
    const failures = this.events.filter(({ event, step }) => event === 'failed' && step === id).length;
    return path.join(this.directory, `${this.planId.slice(0, 8)}-${id}-${key}-${failures + 1}`);
  }
}

/** Whether a step needs nothing more. */
export function isOver(events: readonly RunbookEvent[], id: string): boolean {
  return events.some(({ event, step }) => step === id && (event === 'done' || event === 'skipped'));
}

/**
 * Tells a command from every other one of its step, wherever it stands there: the same words with another value do
 * something else.
 */
export function keyOf(command: string, values: Readonly<Record<string, string>>): string {
  return canonicalDigest({ command, values: namedIn(command, values) }).slice(0, 12);
}

function namedIn(typed: string, values: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(values).filter(([name]) => new RegExp(`\\b${name}\\b`).test(typed)));
}

/** What a step does, and the values that its commands name: its words may be corrected at any time. */
export function digestOf(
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
 * What is done was done by the steps as they were. Those to come may be edited, also one that failed.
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
      'Undo that; steps that have not begun may be changed. To begin anew, move the directory <runbook>.run away',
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
    if (isFixed && digest !== undefined && digest !== digestOf(step, values))
      refuse(
        `step ${step.id} ${last === 'started' ? 'has a command under way' : 'was done'} and said something else then`,
      );
  }
}
