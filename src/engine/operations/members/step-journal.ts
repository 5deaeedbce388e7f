import fs from 'node:fs';
import path from 'node:path';
import { z } from 'zod';
import { followJournal, readJournal } from '../change/journal.ts';
import type { Records } from '../change/records.ts';
import { StepRecorder } from '../steps/recorder.ts';
import { unwritableError } from '../steps/unwritable.ts';
import type { PlannedStep } from './plan.ts';
import type { StepJournal, StepReport } from './run.ts';

const LINE = z.looseObject({ at: z.string(), event: z.enum(['run', 'started', 'ended']) });
type Line = z.output<typeof LINE>;

/** For changes of a single step, which the cluster itself remembers by their id. */
export const NO_JOURNAL: StepJournal = { started: () => undefined, ended: () => undefined };

/** The start and the result of each step. An interrupted run reads its progress from the cluster, never from here. */
export class MemberJournal implements StepJournal {
  private readonly lines: Line[];
  private cache: StepRecorder<Line> | null = null;

  /** Continues the journal of the change with this id, if that is recorded. */
  constructor(records: Records, id: string) {
    const record = records.found.member;
    this.lines = (record?.id === id ? readJournal(record, records, LINE) : null) ?? [];
  }

  /** The lines for the record. The flags of a command may hold secrets. */
  get shared(): Line[] {
    return this.lines.map(({ command: _command, ...line }) => line);
  }

  /** Keeps a copy in a file. @throws {UsageError} When the place cannot be written. */
  keepIn(file: string): void {
    const unwritable = (cause: unknown): Error =>
      unwritableError(file, cause, 'Choose a writable directory with --case');
    try {
      fs.mkdirSync(path.dirname(file), { recursive: true });
      const parse = (value: unknown): Line | null => LINE.safeParse(value).data ?? null;
      this.cache = StepRecorder.open(file, { parse, otherLines: 'skip', unwritable });
    } catch (cause) {
      throw unwritable(cause);
    }
    this.cache.replace(followJournal(this.cache.lines, this.lines));
  }

  begin(head: Record<string, unknown>): void {
    this.add('run', head);
  }

  started(step: PlannedStep): void {
    this.add('started', { step: step.id, changeId: step.changeId });
  }

  ended({ id }: PlannedStep, { status, index, durationMs }: StepReport): void {
    this.add('ended', { step: id, status, index, durationMs });
  }

  close(): void {
    this.cache?.close();
  }

  private add(event: Line['event'], fields: Record<string, unknown>): void {
    const line = { at: new Date().toISOString(), event, ...fields };
    this.cache?.append(line);
    this.lines.push(line);
  }
}
