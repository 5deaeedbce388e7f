// The record beside the servers holds the journal and the plans of a run, so that any operator can finish or undo it.
import fs from 'node:fs';
import path from 'node:path';
import { z } from 'zod';
import { DriftError, UsageError } from '../../../errors.ts';
import { type ChangeRecord, REWIND } from '../../../model/change-record.ts';
import type { Intent } from '../../../operations/change/change.ts';
import { followJournal, hasAllLines, readJournal } from '../../../operations/change/journal.ts';
import { type Records, refuseLaterFormat } from '../../../operations/change/records.ts';
import { replaceDurably } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { pathExists } from '../../../system/permission.ts';
import { type JournalLine, RUN_JOURNAL, RunJournal } from './journal.ts';
import type { RunOptions } from './options.ts';
import { incidentReport } from './report.ts';
import { findRunCases, RunCase, unusedCase } from './run-case.ts';
import { describePoint } from './target.ts';

const PLAN_NAME = /^plan(?:-\d+)?\.json$/;
const ID = z.string().regex(/^[A-Za-z0-9-]{1,100}$/);
const [OBJECT, LIST] = [z.object({}), z.array(z.unknown())];
const LOSS = z.object({ lines: LIST });
/** The fields that the steps rely on. */
const FIELDS = new Map<string, z.ZodType>(
  Object.entries({
    change: z.object({ changeId: ID }),
    rebuild: z.object({ rebuild: z.object({ changeId: ID, from: OBJECT, former: OBJECT }), loss: LOSS }),
    ended: z.object({ healthy: z.int(), risks: z.array(z.string()) }),
    confirmed: z.object({
      runId: ID,
      target: z.object({ before: z.iso.datetime(), until: z.int(), timeline: z.int() }).partial().optional(),
      hints: OBJECT,
      running: LIST,
      preview: z.object({ loss: LOSS, voters: OBJECT, risks: LIST, hosts: LIST }),
    }),
  }),
);
const LINE = z.custom<JournalLine>((line) => FIELDS.get((line as JournalLine).event)?.safeParse(line).success ?? true);

/** The last run that is recorded beside the servers. `isOpen` is set if the run or its undo has to be continued. */
export type RecordedRun = Omit<ChangeRecord, 'lines'> & { readonly lines: readonly JournalLine[] };

/** What the record of a run says about it. The journal goes on growing. */
export function describeRun(journal: RunJournal, members: readonly string[] = []): Intent {
  const [first] = journal.all('confirmed');
  const { summary, voters } = incidentReport(journal, 'partial', null);
  return {
    kind: 'recovery',
    command: 'recover run',
    id: first?.runId ?? '',
    args: describePoint(journal.binding?.target) === null ? [] : [REWIND],
    intent: summary,
    members,
    voters: voters.wanted,
    journal: () => journal.recorded.map(withoutCommands),
    update() {
      const { recorded, caseDir } = journal;
      const plans = planNames(recorded).map(
        (name) => [name, fs.readFileSync(path.join(caseDir, name), 'utf8')] as const,
      );
      return { files: Object.fromEntries(plans), loss: incidentReport(journal, 'partial', null).loss };
    },
  };
}

/** The operator's commands may hold secrets. */
function withoutCommands(line: JournalLine): JournalLine {
  return line.event === 'confirmed' ? { ...line, hints: { kind: line.hints.kind } } : line;
}

/** Without a run, `doubt` says why it is not known whether there is one. */
export function readRecordedRun(records: Records): { run?: RecordedRun; doubt?: string | undefined } {
  const record = records.found.recovery;
  if (record === undefined) return { doubt: records.doubts.recovery };
  const lines = readJournal(record, records, LINE) ?? [];
  const id = runIdOf(lines);
  if (id === undefined || !planNames(lines).every((name) => PLAN_NAME.test(name) && name in record.files))
    return { doubt: 'its record is damaged' };
  const has = (event: JournalLine['event']): boolean => lines.some((line) => line.event === event);
  const operators = [...new Set(lines.flatMap((line) => (line.event === 'confirmed' ? line.by : [])))];
  const isOpen = !has('undone') && (has('undoing') || !has('done'));
  return { run: { ...record, id, lines, isOpen, operators, startedAt: lines[0]?.at ?? record.startedAt } };
}

/** The case on this machine that holds this run, if there is one. */
export function findOwnCase({ id }: RecordedRun, caseDir: string | undefined): RunJournal | undefined {
  const cases = caseDir === undefined ? findRunCases({ skipsDamaged: true }) : [new RunJournal(caseDir)];
  return cases.find(({ recorded }) => runIdOf(recorded) === id);
}

export function isUpToDate({ recorded }: RunJournal, { lines }: RecordedRun): boolean {
  return followJournal(recorded, lines) === recorded;
}

/**
 * Returns the case that holds the recorded run, after copying into it what it lacks.
 * @throws {UsageError} If `caseDir` holds another run, or the case cannot be written.
 */
export function adoptRecordedRun(
  run: RecordedRun,
  { hosts, names, hints }: Pick<RunOptions, 'hosts' | 'names' | 'hints'>,
  caseDir: string | undefined,
): string {
  const own = findOwnCase(run, caseDir);
  if (own !== undefined && isUpToDate(own, run)) return own.caseDir;
  if (own === undefined && caseDir !== undefined && pathExists(path.join(caseDir, RUN_JOURNAL)))
    throw new UsageError(
      `the record beside the servers holds another run than ${caseDir}`,
      'Leave out --case, or name a new directory',
    );
  // Lines that only the case has are dropped, because the run that went on without them has used their change ids.
  // Whoever may write the record must not be able to point this operator's commands at other hosts.
  const adopted = run.lines.map((line): JournalLine => {
    if (line.event !== 'confirmed') return line;
    const targets = line.preview.hosts.map(({ host }) => hosts.find(({ name }) => name === host)?.target ?? '');
    const { from, serviceStop, serviceStart, kind = line.hints.kind } = hints;
    return { ...line, targets, names: names ?? {}, hints: { from, serviceStop, serviceStart, kind } };
  });
  const runCase = new RunCase(own?.caseDir ?? caseDir ?? unusedCase(hosts));
  const directory = runCase.open();
  try {
    for (const [name, content] of Object.entries(run.files))
      if (PLAN_NAME.test(name)) replaceDurably(REAL_FILES, path.join(directory, name), content, 0o600);
    runCase.journal.replace([...(own?.earlier ?? []), ...adopted]);
  } finally {
    runCase.close();
  }
  return directory;
}

/** @throws {DriftError} If another operator has gone on with this run since its case was brought up to date. */
export function refuseNewerRecord(records: Records, journal: RunJournal): void {
  refuseLaterFormat(records, 'recovery');
  const { run } = readRecordedRun(records);
  if (run === undefined || hasAllLines(journal.recorded, run.lines)) return;
  // The hosts themselves show what a later run has changed, but the volumes of running pods do not.
  if (run.id !== runIdOf(journal.recorded) && records.places[0]?.isShared !== true) return;
  throw new DriftError(
    'hosts-changed',
    'the record beside the servers has changed since the preview, so somebody else has worked on this cluster',
    'Nothing was changed. Run the command again to see the new preview',
  );
}

function planNames(lines: readonly JournalLine[]): string[] {
  return lines.flatMap((line) =>
    line.event === 'rebuild' && 'plan' in line.rebuild.from ? line.rebuild.from.plan : [],
  );
}

export function runIdOf([first]: readonly JournalLine[]): string | undefined {
  return first?.event === 'confirmed' ? first.runId : undefined;
}
