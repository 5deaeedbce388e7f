import type { FileStep, RunbookFile } from './runbook-file.ts';
import { isOver, type RunbookEvent } from './runbook-journal.ts';

export interface StepReport {
  readonly id: string;
  readonly title: string;
  /** `open`: not begun. `begun`: a command of it may still be at work. */
  readonly state: 'done' | 'skipped' | 'failed' | 'begun' | 'open';
  /** What a person answered, and who that was. */
  readonly answer: string | null;
  readonly by: string | null;
  /** When it was done, RFC 3339; null while it is not. */
  readonly doneAt: string | null;
}

/** Where a runbook stands. */
export interface RunbookStanding {
  readonly title: string;
  readonly state: 'preview' | 'partial' | 'done';
  readonly steps: readonly StepReport[];
  /** The step that comes next; null when all are done. */
  readonly next: string | null;
}

export function standingOfRunbook({ title, steps }: RunbookFile, events: readonly RunbookEvent[]): RunbookStanding {
  const next = steps.find(({ id }) => !isOver(events, id));
  const isBegun = events.some(({ step }) => step !== undefined);
  return {
    title,
    state: next === undefined ? 'done' : isBegun ? 'partial' : 'preview',
    steps: steps.map((step) => reportOf(step, events)),
    next: next?.id ?? null,
  };
}

function reportOf({ id, title = id }: FileStep, events: readonly RunbookEvent[]): StepReport {
  const own = events.filter(({ step }) => step === id);
  const end = own.find(({ event }) => event === 'done' || event === 'skipped');
  const answered = own.find(({ event }) => event === 'answered');
  const last = own.at(-1)?.event;
  return {
    id,
    title,
    state:
      end?.event === 'skipped'
        ? 'skipped'
        : end !== undefined
          ? 'done'
          : last === undefined
            ? 'open'
            : last === 'failed'
              ? 'failed'
              : 'begun',
    answer: answered?.answer ?? null,
    by: answered?.by ?? end?.by ?? null,
    doneAt: end?.at ?? null,
  };
}
