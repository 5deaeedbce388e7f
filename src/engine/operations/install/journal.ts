import path from 'node:path';
import { z } from 'zod';
import { RefusedError } from '../../errors.ts';
import type { RecoveryStatus } from '../../model/apply-report.ts';
import { isRecord } from '../../model/is-record.ts';
import { shortPlanId } from '../../model/plan.ts';
import { type JournalRules, StepRecorder } from '../steps/recorder.ts';
import type { FileOps } from '../../system/file-ops.ts';
import type { TreeFile } from '../../system/tree.ts';
import { unlessDenied } from '../../system/or-else.ts';

const text = z.string();
const maybeText = text.optional();
const texts = z.array(text).readonly();
const files = z.array(z.object({ path: text, bytes: z.number(), sha256: text })).readonly();
const applyStep = z.enum(['backup', 'build', 'check', 'swap']);
const undoStep = z.enum(['check', 'restore']);

/** What an undo swaps back. Only release 0.1.0 swapped a `directory`. */
const undoManner = z.object({
  kind: z.enum(['files', 'directory']),
  /** The directory, relative to the data directory. It is empty for the data directory itself. */
  path: text,
  /** Where the current data is kept; null if it holds nothing but what the apply built. */
  setAside: text.nullable(),
});

/** The fields of each kind of journal line. */
const journalEvent = z.discriminatedUnion('event', [
  z.object({
    event: z.literal('begin'),
    digest: text,
    dataDir: text,
    /** The work directory at that time. Earlier versions omit it, and always used `<dataDir>.ri`. */
    work: maybeText,
    backup: text,
    overrides: texts,
    tool: maybeText,
  }),
  /** `byFile` marks a swap that goes file by file, although the plan would swap a directory. */
  z.object({ event: z.literal('started'), step: applyStep, byFile: z.boolean().optional() }),
  z.object({ event: z.literal('done'), step: applyStep, detail: text, manifest: maybeText, result: files.optional() }),
  z.object({ event: z.literal('failed'), step: applyStep, detail: text }),
  z.object({ event: z.literal('applied') }),
  z.object({ event: z.literal('undo'), manner: undoManner, from: files, overrides: texts }),
  z.object({ event: z.literal('undo-started'), step: undoStep }),
  z.object({ event: z.literal('undo-done'), step: undoStep, detail: text }),
  /** `overrides` is set if the plan was only abandoned, because no `undo` line records them then. */
  z.object({ event: z.literal('undone'), overrides: texts.optional() }),
  /** `mainFile` is set if the data is moved out of a directory that cannot be renamed. */
  z.object({ event: z.literal('fenced'), to: text, mainFile: text.nullable().optional() }),
  z.object({ event: z.literal('unfenced') }),
]);

export type ApplyStepId = z.infer<typeof applyStep>;
export type UndoStepId = z.infer<typeof undoStep>;
export type UndoManner = Readonly<z.infer<typeof undoManner>>;
export type JournalEvent = z.infer<typeof journalEvent>;
/** `plan` is the full plan id. */
export type JournalLine = JournalEvent & { at: string; plan: string };

/** The state of a plan after each of these events. */
const STATES: Readonly<Partial<Record<JournalEvent['event'], RecoveryStatus['state']>>> = {
  begin: 'applying',
  applied: 'applied',
  undo: 'undoing',
  undone: 'undone',
};

/** How far a plan has got on one data directory, according to the journal. */
export interface PlanProgress {
  readonly state: RecoveryStatus['state'];
  /** The steps of the apply that are known to be finished. */
  readonly done: readonly ApplyStepId[];
  readonly swapStarted: boolean;
  /** The swap goes file by file, although the plan would swap a directory. */
  readonly byFile: boolean;
  /** The directory of the backup, and the digest of its manifest once it is complete. */
  readonly backup: { readonly path: string; readonly manifest: string | null } | null;
  /** All files of the data directory as the apply leaves them; null until the result has been checked. */
  readonly result: readonly TreeFile[] | null;
  /** The line that began an undo. It records the method, and the files that were there before. */
  readonly undo: Extract<JournalLine, { event: 'undo' }> | null;
  readonly lines: readonly JournalLine[];
}

/**
 * Records what was done to one data directory, in order, and by which plan. This journal is kept with the data and is
 * authoritative; the copy in the case directory is for people to read.
 */
export class Journal {
  private constructor(private readonly recorder: StepRecorder<JournalLine>) {}

  /** Creates nothing. @throws {CorruptDataError} If a line is not a journal event. */
  static read(file: string, ops: FileOps): Journal {
    const rules: JournalRules<JournalLine> = {
      parse: (value) => (isJournalLine(value, file) ? relocate(value, path.dirname(file), ops) : null),
      otherLines: {
        problem: 'a line of the journal cannot be read',
        hint: 'The backup beside it holds every file, named by its hash; its manifest.json says which is which',
      },
    };
    return new Journal(StepRecorder.open(file, rules, ops));
  }

  get lines(): readonly JournalLine[] {
    return this.recorder.lines;
  }

  /** A plan may have been applied and undone several times, so only the lines from its last `begin` count. */
  stateOf(planId: string): PlanProgress {
    const all = this.lines.filter((line) => line.plan === planId);
    const begin = all.findLast((line) => line.event === 'begin');
    const lines = begin === undefined ? [] : all.slice(all.indexOf(begin));
    const finished = lines.filter((line) => line.event === 'done');
    // A new build invalidates the earlier build and its check.
    const rebuilt = lines.findLastIndex((line) => line.event === 'started' && line.step === 'build');
    const valid = finished.filter((line) => line.step === 'backup' || lines.indexOf(line) > rebuilt);
    return {
      state: lines.map((line) => STATES[line.event]).findLast((state) => state !== undefined) ?? 'planned',
      done: [...new Set(valid.map((line) => line.step))],
      swapStarted: lines.some((line) => line.event === 'started' && line.step === 'swap'),
      byFile: lines.some((line) => line.event === 'started' && line.byFile === true),
      backup: begin === undefined ? null : { path: begin.backup, manifest: lastValue(finished, 'manifest') },
      result: lastValue(finished, 'result'),
      undo: lines.findLast((line) => line.event === 'undo') ?? null,
      lines,
    };
  }

  /** The plan that was last begun on this directory, if it is another one and was not undone. */
  otherThan(planId: string): Pick<RecoveryStatus, 'planId' | 'state'> | null {
    const last = this.lines.findLast((line) => line.event === 'begin');
    if (last === undefined || last.plan === planId) return null;
    const { state } = this.stateOf(last.plan);
    return state === 'undone' ? null : { planId: last.plan, state };
  }

  /** Appends a line and makes it durable. */
  append(plan: string, at: Date, event: JournalEvent): JournalLine {
    return this.recorder.record({ plan, ...event }, at);
  }
}

/**
 * A line with its paths as they are now. The disk may have been moved or mounted elsewhere since the line was written,
 * and what is in the work directory has moved with the journal. A `--backup-dir` may have moved with it or not.
 */
function relocate(line: JournalLine, work: string, ops: FileOps): JournalLine {
  if (line.event === 'undo' && line.manner.setAside !== null)
    return { ...line, manner: { ...line.manner, setAside: path.join(work, path.basename(line.manner.setAside)) } };
  if (line.event !== 'begin') return line;
  const below = path.relative(line.work ?? `${line.dataDir}.ri`, line.backup);
  const moved = path.join(work, below);
  if (moved === line.backup) return line;
  const isThere = (place: string): boolean => unlessDenied(() => ops.facts(place) !== null, false);
  const hasMoved = below.split(path.sep)[0] !== '..' || (!isThere(line.backup) && isThere(moved));
  return hasMoved ? { ...line, backup: moved } : line;
}

/** The backup of a plan; null until it is complete. */
export function completedBackup(
  plan: Pick<RecoveryStatus, 'planId'>,
  { backup }: PlanProgress,
): RecoveryStatus['backup'] {
  return backup?.manifest == null ? null : { id: shortPlanId(plan), path: backup.path, sha256: backup.manifest };
}

/** The value of a field in the last line that has it. */
function lastValue<Line, Key extends keyof Line>(lines: readonly Line[], key: Key): NonNullable<Line[Key]> | null {
  return lines.findLast((line) => line[key] !== undefined)?.[key] ?? null;
}

/** @throws {RefusedError} `journal-newer` for an event that this version does not know. */
function isJournalLine(value: unknown, file: string): value is JournalLine {
  if (!isRecord(value) || ['plan', 'event', 'at'].some((name) => typeof value[name] !== 'string')) return false;
  const { error } = journalEvent.safeParse(value);
  if (error?.issues[0]?.path[0] === 'event')
    throw new RefusedError(
      'journal-newer',
      `${file} has an event "${String(value['event']).slice(0, 40)}", which this version does not know`,
      'Continue with the version of raft-inspector that wrote it, or a newer one',
    );
  return error === undefined;
}
