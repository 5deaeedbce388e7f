// The journal and the plan of a run are also in its record beside the servers, so that another operator can finish or
// undo the run. That record is written before each change, and so is the one that counts.
import fs from 'node:fs';
import path from 'node:path';
import { z } from 'zod';
import { DriftError, UsageError } from '../../../errors.ts';
import { REWIND } from '../../../model/change-record.ts';
import { isRecord } from '../../../model/is-record.ts';
import type { Intent } from '../../../operations/change/change.ts';
import { type Records, refuseLaterFormat, renamedSince } from '../../../operations/change/records.ts';
import { replaceDurably } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { pathExists } from '../../../system/permission.ts';
import { type JournalLine, RUN_JOURNAL, RunJournal } from './journal.ts';
import type { RunOptions } from './options.ts';
import { incidentReport } from './report.ts';
import { findRunCases, RunCase, unusedCase } from './run-case.ts';
import { describePoint } from './target.ts';

const PLAN_NAME = /^plan(?:-\d+)?\.json$/;
const HOST_FIELDS = ['host', 'source', 'running', 'replace'];
const ID = /^[A-Za-z0-9-]{1,100}$/;
const TARGET = z.object({ before: z.iso.datetime(), until: z.int(), timeline: z.int() }).partial().optional();

/** The last run that is recorded beside the servers. */
export interface RecordedRun {
  readonly runId: string;
  readonly lines: readonly JournalLine[];
  readonly files: ReadonlyMap<string, string>;
  /** Whether the run or its undo has to be continued. */
  readonly isUnfinished: boolean;
  /** The runs that it has taken the place of. */
  readonly replaces: readonly string[];
  readonly generation: number;
}

/** How this operator has named the hosts. */
export type Naming = Pick<RunOptions, 'hosts' | 'names' | 'hints'>;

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

/** Returns the run, or else why it is not known whether there is one. Null if there is none. */
export function readRecordedRun(records: Records): RecordedRun | { readonly doubt: string } | null {
  const [{ recovery: record }, { recovery: doubt }] = [records.found, records.doubts];
  if (record === undefined) return doubt === undefined ? null : { doubt };
  const files = new Map(Object.entries(record.files));
  const renamed = renamedSince(record, records);
  const lines = record.lines.map((line) => withPresentNames(line, renamed));
  const runId =
    lines.every(isSoundLine) && planNames(lines).every((name) => PLAN_NAME.test(name) && files.has(name))
      ? runIdOf(lines)
      : undefined;
  if (runId === undefined || !lines.every(isSoundLine)) return { doubt: 'its record is damaged' };
  const has = (event: JournalLine['event']): boolean => lines.some((line) => line.event === event);
  const isUnfinished = !has('undone') && (has('undoing') || !has('done'));
  return { runId, lines, files, isUnfinished, replaces: record.replaces, generation: record.generation };
}

/** Operators may name the same machines differently. Sentences and paths keep the names with which they were written. */
function withPresentNames(value: unknown, renamed: ReadonlyMap<string, string>, field = ''): unknown {
  if (renamed.size === 0) return value;
  if (typeof value === 'string') return HOST_FIELDS.includes(field) ? (renamed.get(value) ?? value) : value;
  if (Array.isArray(value)) return value.map((item) => withPresentNames(item, renamed, field));
  if (!isRecord(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, withPresentNames(each, renamed, name)]));
}

/** Checks the fields that the steps rely on. */
function isSoundLine(line: unknown): line is JournalLine {
  if (!isRecord(line) || typeof line['at'] !== 'string' || typeof line['event'] !== 'string') return false;
  const { event, preview, hints, runId, rebuild, loss, changeId } = line;
  const isId = (id: unknown): boolean => typeof id === 'string' && ID.test(id);
  const isLoss = (value: unknown): boolean => isRecord(value) && Array.isArray(value['lines']);
  if (event === 'change') return isId(changeId);
  if (event === 'rebuild')
    return (
      isRecord(rebuild) &&
      isRecord(rebuild['from']) &&
      isRecord(rebuild['former']) &&
      isId(rebuild['changeId']) &&
      isLoss(loss)
    );
  if (event !== 'confirmed') return true;
  if (!TARGET.safeParse(line['target']).success) return false;
  if (
    !isId(runId) ||
    !isRecord(hints) ||
    !isRecord(preview) ||
    !isLoss(preview['loss']) ||
    !isRecord(preview['voters'])
  )
    return false;
  return [line['running'], preview['risks'], preview['hosts']].every(Array.isArray);
}

/** The case on this machine that holds this run, if there is one. */
export function findOwnCase({ runId }: RecordedRun, caseDir: string | undefined): RunJournal | undefined {
  const cases = caseDir === undefined ? findRunCases() : [new RunJournal(caseDir)];
  return cases.find(({ recorded }) => runIdOf(recorded) === runId);
}

/** Whether a case has every line of the record. It may have more, if its command was killed before it recorded them. */
function hasAllLines({ recorded }: RunJournal, { lines }: RecordedRun): boolean {
  return lines.every(({ at, event }, index) => recorded[index]?.at === at && recorded[index].event === event);
}

/** Whether it also calls the hosts as this command does. */
export function isUpToDate(own: RunJournal, run: RecordedRun): boolean {
  const namesIn = (lines: readonly JournalLine[]): string =>
    JSON.stringify(
      own
        .all('confirmed', lines.slice(0, run.lines.length))
        .map(({ preview }) => preview.hosts.map(({ host }) => host)),
    );
  return hasAllLines(own, run) && namesIn(own.recorded) === namesIn(run.lines);
}

/**
 * Returns the case that holds the recorded run, after copying into it what it lacks.
 * @throws {UsageError} If `caseDir` holds another run, or the case cannot be written.
 */
export function adoptRecordedRun(
  run: RecordedRun,
  { hosts, names, hints }: Naming,
  caseDir: string | undefined,
): string {
  const own = findOwnCase(run, caseDir);
  if (own !== undefined && isUpToDate(own, run)) return own.caseDir;
  if (own === undefined && caseDir !== undefined && pathExists(path.join(caseDir, RUN_JOURNAL)))
    throw new UsageError(
      `the record beside the servers holds another run than ${caseDir}`,
      'Leave out --case, or name a new directory',
    );
  // Whoever may write the record must not be able to point this operator's commands at other hosts.
  const adopted = run.lines.map((line): JournalLine => {
    if (line.event !== 'confirmed') return line;
    const targets = line.preview.hosts.map(({ host }) => hosts.find(({ name }) => name === host)?.target ?? '');
    const { from, serviceStop, serviceStart, kind = line.hints.kind } = hints;
    return { ...line, targets, names: names ?? {}, hints: { from, serviceStop, serviceStart, kind } };
  });
  const directory = own?.caseDir ?? caseDir ?? unusedCase(hosts);
  writeCase(directory, [...(own?.earlier ?? []), ...adopted], run.files);
  return directory;
}

/** @throws {DriftError} If another operator has gone on with this run since its case was brought up to date. */
export function refuseNewerRecord(records: Records, journal: RunJournal): void {
  refuseLaterFormat(records, 'recovery');
  const run = readRecordedRun(records);
  if (run === null || 'doubt' in run || hasAllLines(journal, run)) return;
  // The hosts themselves show what a later run has changed, but the volumes of running pods do not.
  if (run.runId !== runIdOf(journal.recorded) && records.places[0]?.isShared !== true) return;
  throw new DriftError(
    'hosts-changed',
    'the record beside the servers has changed since the preview, so somebody else has worked on this cluster',
    'Nothing was changed. Run the command again to see the new preview',
  );
}

function writeCase(directory: string, lines: readonly JournalLine[], files: ReadonlyMap<string, string>): void {
  const runCase = new RunCase(directory);
  runCase.open();
  try {
    for (const [name, content] of files)
      if (PLAN_NAME.test(name)) replaceDurably(REAL_FILES, path.join(directory, name), content, 0o600);
    replaceDurably(REAL_FILES, path.join(directory, RUN_JOURNAL), toText(lines), 0o600);
  } finally {
    runCase.close();
  }
}

function planNames(lines: readonly JournalLine[]): string[] {
  return lines.flatMap((line) =>
    line.event === 'rebuild' && 'plan' in line.rebuild.from ? line.rebuild.from.plan : [],
  );
}

export function runIdOf([first]: readonly JournalLine[]): string | undefined {
  return first?.event === 'confirmed' ? first.runId : undefined;
}

function toText(lines: readonly JournalLine[]): string {
  return lines.map((line) => `${JSON.stringify(line)}\n`).join('');
}
