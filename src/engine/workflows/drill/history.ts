import fs from 'node:fs';
import path from 'node:path';
import { UsageError, CorruptDataError, UnreadableError } from '../../errors.ts';
import { writeNewFile } from '../../operations/install/case/case-directory.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { type DrillRecord, drillRecordSchema } from '../../model/drill-record.ts';
import { RESTORE_DRILL } from '../../model/drill-names.ts';
import type { RepositoryPlace } from '../../model/proof.ts';
import { USUAL_PERIOD_MS } from '../repository/attempts/due.ts';
import { withProof } from './old-records.ts';
import { type DrilledOn, findRepository, isSameDrill } from './page.ts';
import { readTextFile } from '../../system/text-file.ts';

/** Largest record that is read, in bytes. */
export const MAX_RECORD_BYTES = 32 * 1024 * 1024;

/**
 * Reads the record of a drill.
 * @throws {UnreadableError} When the file cannot be read. @throws {CorruptDataError} When it is not a record, or of a
 * newer version.
 */
export function readRecord(file: string): DrillRecord {
  const text = readTextFile(file, MAX_RECORD_BYTES);
  const hint = 'Records are written by drill run: record.json, or a file of the history';
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch (cause) {
    throw new CorruptDataError(file, 0, `is not JSON (${(cause as Error).message})`, hint, { cause });
  }
  const version = (document as { version?: unknown } | null)?.version;
  if (typeof version === 'number' && version > 1)
    throw new UnreadableError(
      file,
      `is a record of version ${version}; this tool reads version 1`,
      'Use a newer raft-inspector',
    );
  const parsed = drillRecordSchema.safeParse(document);
  if (parsed.success) return withProof(parsed.data);
  const issue = parsed.error.issues[0];
  const problem = `is not the record of a drill (${issue?.path.map(String).join('.')} ${issue?.message ?? ''})`;
  throw new CorruptDataError(file, 0, problem, hint);
}

/** One measure of two runs. */
export interface ComparedMeasure {
  readonly measure: string;
  readonly a: number | null;
  readonly b: number | null;
  /** `b - a`, or null if either is unknown. */
  readonly change: number | null;
  /** Whether the value grew by more than 50%, for a measure where less is better. */
  readonly isWorse: boolean;
}

type Head = Pick<DrillRecord, 'drillId' | 'scenario' | 'engine' | 'nodes' | 'verdict' | 'startedAt' | 'tool'>;

export interface DrillComparison {
  readonly a: Head;
  readonly b: Head;
  /** If false, the runs are of different drills. They are shown side by side, but not judged. */
  readonly isComparable: boolean;
  readonly measures: readonly ComparedMeasure[];
  readonly phases: readonly ComparedMeasure[];
  readonly checks: readonly {
    readonly name: string;
    readonly a: boolean | null | undefined;
    readonly b: boolean | null | undefined;
  }[];
}

/** Smaller differences are noise from the machine. */
const NOISE_MS = 50;

/** Compares two runs measure by measure. */
export function compareDrills(a: DrillRecord, b: DrillRecord): DrillComparison {
  const isComparable = isSameDrill(a, b);
  const measure = (name: string, of: (record: DrillRecord) => number | null, noise: number): ComparedMeasure => {
    const [left, right] = [of(a), of(b)];
    const change = left === null || right === null ? null : Math.round((right - left) * 100) / 100;
    return {
      measure: name,
      a: left,
      b: right,
      change,
      isWorse: isComparable && left !== null && right !== null && right > left * WORSE_BY && right - left > noise,
    };
  };
  const names = [...new Set([...a.phases, ...b.phases].map((phase) => phase.name))];
  const checks = [...new Set([...a.checks, ...b.checks].map((check) => check.name))];
  return {
    a: identifyRun(a),
    b: identifyRun(b),
    isComparable,
    measures: [
      measure('rtoMs', (record) => record.rtoMs, NOISE_MS),
      ...((a.rpoMs ?? b.rpoMs) === undefined ? [] : [measure('rpoMs', (record) => record.rpoMs ?? null, NOISE_MS)]),
      measure('rpoLost', (record) => record.rpo.lost, 0),
      measure('rpoDuplicated', (record) => record.rpo.duplicated, 0),
      measure('electionMs', (record) => record.electionMs, NOISE_MS),
      measure('failureRatePercent', (record) => record.failureRatePercent, 1),
      measure('replicaLag', (record) => record.replicaLag, 100),
      measure('acknowledged', (record) => record.rpo.acknowledged, Number.POSITIVE_INFINITY),
      measure('durationMs', (record) => record.durationMs, Number.POSITIVE_INFINITY),
    ],
    phases: names.map((name) => measure(name, (record) => totalPhaseMs(record, name), NOISE_MS * 4)),
    checks: checks.map((name) => ({
      name,
      a: a.checks.find((check) => check.name === name)?.ok,
      b: b.checks.find((check) => check.name === name)?.ok,
    })),
  };
}

function identifyRun({ drillId, scenario, engine, nodes, verdict, startedAt, tool }: DrillRecord): Head {
  return { drillId, scenario, engine, nodes, verdict, startedAt, tool };
}

function totalPhaseMs(record: DrillRecord, name: string): number | null {
  const found = record.phases.filter((phase) => phase.name === name);
  return found.length === 0 ? null : found.reduce((sum, phase) => sum + phase.durationMs, 0);
}

export const RECORD_FILE = 'record.json';
const DAY_MS = 86_400_000;
export const DUE_AFTER_DAYS = USUAL_PERIOD_MS / DAY_MS;
const RECORD_NAME = /^\d{4}-\d{2}-\d{2}-[0-9a-f]{4,16}\.json$/;
const MOST_RECORDS = 10_000;
/** The number of runs in a trend. */
const TREND_RUNS = 8;
/** A run this much worse than the median of those before it is a regression. */
const WORSE_BY = 1.5;
/** The median of fewer runs would mean nothing. */
const LEAST_RUNS = 2;
/** A run counts as being in the future only if it is ahead by more than this, to allow for clock differences. */
const AHEAD_MS = DAY_MS;

/** Reads the past runs, oldest first. A missing directory has none. Files that cannot be read become findings. */
export function readHistory(directory: string): { records: DrillRecord[]; findings: Finding[] } {
  const findings: Finding[] = [];
  const records: DrillRecord[] = [];
  for (const name of listRecords(directory)) {
    const file = path.join(directory, name);
    try {
      records.push(readRecord(file));
    } catch (error) {
      findings.push(
        finding('drill-record-unreadable', 'warn', (error as Error).message, {
          file,
          namesPlace: true,
          fix: 'Move it away, or restore it from a backup',
        }),
      );
    }
  }
  return { records: records.sort((a, b) => (a.startedAt < b.startedAt ? -1 : 1)), findings };
}

function listRecords(directory: string): string[] {
  try {
    return fs
      .readdirSync(directory)
      .filter((name) => RECORD_NAME.test(name))
      .sort()
      .slice(-MOST_RECORDS);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return [];
    throw new UsageError(
      `${directory} cannot be read (${code ?? 'unknown error'})`,
      'Name the directory of past runs with --history',
      { cause: error },
    );
  }
}

/** The record file that a word refers to: the id of a run in `history`, a directory of results, or the file itself. */
export function locateRecord(word: string, history?: string): string {
  if (history !== undefined && /^\d{4}-\d{2}-\d{2}-[0-9a-f]+$/.test(word)) return path.join(history, `${word}.json`);
  return fs.statSync(word, { throwIfNoEntry: false })?.isDirectory() === true ? path.join(word, RECORD_FILE) : word;
}

/** Adds a run. Records are never overwritten. @throws {UsageError} When the directory cannot be written. */
export function keepRecord(directory: string, record: DrillRecord): string {
  const file = path.join(directory, `${record.drillId}.json`);
  makeDirectory(directory, '--history');
  writeNewFile(file, `${JSON.stringify(record, null, 1)}\n`);
  return file;
}

/** @throws {UsageError} When the directory cannot be created or written. The hint names `flag`. */
export function makeDirectory(directory: string, flag: string): void {
  try {
    fs.mkdirSync(directory, { recursive: true });
    fs.accessSync(directory, fs.constants.W_OK);
  } catch (cause) {
    throw new UsageError(
      `${directory} cannot be written (${(cause as NodeJS.ErrnoException).code ?? 'unknown error'})`,
      `Name another directory with ${flag}`,
      { cause },
    );
  }
}

/** A measure that became much worse. */
export interface Regression {
  readonly measure: 'rtoMs' | 'electionMs';
  readonly measured: number;
  /** The median of the earlier runs. */
  readonly median: number;
  readonly percent: number;
}

/** The earlier runs with the same scenario, engine and size, except those that could not run. */
export function runsBefore(
  record: DrilledOn & Pick<DrillRecord, 'startedAt' | 'drillId'>,
  history: readonly DrillRecord[],
): DrillRecord[] {
  return history.filter(
    (run) =>
      isSameDrill(run, record) &&
      run.drillId !== record.drillId &&
      run.startedAt <= record.startedAt &&
      run.verdict !== 'could-not-run',
  );
}

/** Finds the measures that are more than 50% worse than the median of the last runs, even if they are within limits. */
export function findRegressions(record: DrillRecord, history: readonly DrillRecord[]): Regression[] {
  // A restore onto spares takes much longer than one on this machine.
  const isSamePlace = ({ restore }: DrillRecord): boolean => restore?.place.kind === record.restore?.place.kind;
  const before = runsBefore(record, history).filter(isSamePlace).slice(-TREND_RUNS);
  return (['rtoMs', 'electionMs'] as const).flatMap((measure) => {
    const measured = record[measure];
    const past = before.flatMap((run) => (run[measure] === null ? [] : [run[measure]]));
    if (measured === null || past.length < LEAST_RUNS) return [];
    const median = calculateMedian(past);
    return measured > median * WORSE_BY
      ? [{ measure, measured, median, percent: median === 0 ? 100 : Math.round((measured / median - 1) * 100) }]
      : [];
  });
}

export function calculateMedian(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = Math.floor(sorted.length / 2);
  const [low = 0, high = 0] = [sorted[sorted.length % 2 === 1 ? middle : middle - 1], sorted[middle]];
  return (low + high) / 2;
}

/** The history of one combination of scenario, engine, size and cluster. */
export interface DrillSummary extends Pick<DrillRecord, 'scenario' | 'engine' | 'nodes'> {
  /** The operator's own cluster and the command of the last run. Null if the drill created its cluster. */
  readonly cluster: DrillRecord['cluster'];
  /** The repository that was restored or read, if one was. */
  readonly repository: RepositoryPlace | null;
  readonly runs: number;
  readonly passed: number;
  /** The id of the last run. */
  readonly lastId: string;
  readonly lastVerdict: DrillRecord['verdict'];
  /** RFC 3339 in UTC, or null if it has never passed. */
  readonly lastGoodAt: string | null;
  /** An RFC 3339 date, or null if it has never passed, its latest backup has failed, or its proof no longer counts. */
  readonly dueOn: string | null;
  readonly isDue: boolean;
  readonly lastRtoMs: number | null;
  readonly medianRtoMs: number | null;
  readonly regressions: readonly Regression[];
}

/** Summarizes each kind of drill in the history, and decides from its own runs whether it is due. */
export function summarizeHistory(
  records: readonly DrillRecord[],
  now: Date,
  maxAgeMs: number = USUAL_PERIOD_MS,
): DrillSummary[] {
  return groupByDrill(records).flatMap((runs) => {
    const last = runs.findLast(countsForDueDate) ?? runs.at(-1);
    if (last === undefined) return [];
    const decided = runs.filter((run) => run.verdict !== 'could-not-run' && countsForDueDate(run));
    // A run that a wrong clock dated in the future would postpone the next one by as much.
    const good = decided.findLast((run) => run.verdict === 'pass' && !isAhead(run, now));
    // An earlier backup that passed is no comfort when the latest one is no good.
    const isBadBackup = (last.backup ?? last.restore) !== undefined && decided.at(-1)?.verdict === 'fail';
    const counts = good !== undefined && !isBadBackup;
    const dueAt = counts ? Date.parse(good.startedAt) + maxAgeMs : null;
    const rtos = runs.slice(-TREND_RUNS).flatMap((run) => (run.rtoMs === null ? [] : [run.rtoMs]));
    return {
      scenario: last.scenario,
      engine: last.engine,
      nodes: last.nodes,
      cluster: last.cluster,
      repository: last.proof?.repository ?? null,
      runs: runs.length,
      passed: runs.filter((run) => run.verdict === 'pass').length,
      lastId: last.drillId,
      lastVerdict: last.verdict,
      lastGoodAt: good?.startedAt ?? null,
      dueOn: dueAt === null ? null : formatDate(dueAt),
      isDue: dueAt === null || now.getTime() > dueAt,
      lastRtoMs: last.rtoMs,
      medianRtoMs: rtos.length === 0 ? null : calculateMedian(rtos),
      regressions: findRegressions(last, records),
    };
  });
}

/** Splits a history into the runs of each drill. */
export function groupByDrill(records: readonly DrillRecord[]): DrillRecord[][] {
  const kinds = new Map<string, DrillRecord[]>();
  for (const record of records) {
    // A backup needs its drill only once, on however many spares.
    const size = record.scenario === RESTORE_DRILL ? 0 : record.nodes;
    const key = `${record.scenario} ${findRepository(record) ?? `${record.engine} ${size} ${record.cluster?.id ?? ''}`}`;
    if (kinds.get(key)?.push(record) === undefined) kinds.set(key, [record]);
  }
  return [...kinds.values()];
}

/** A rehearsal is there to prove the newest state. A restore drill practises the procedure, with whatever point. */
export function countsForDueDate({ isChosenPoint, scenario }: DrillRecord): boolean {
  return isChosenPoint !== true || scenario === RESTORE_DRILL;
}

/** Whether a run is dated further in the future than clocks usually differ. */
export function isAhead(record: Pick<DrillRecord, 'startedAt'>, now: Date): boolean {
  return Date.parse(record.startedAt) > now.getTime() + AHEAD_MS;
}

/** The day after which a run is due again. */
export function nextDue(record: Pick<DrillRecord, 'startedAt'>): string {
  return formatDate(Date.parse(record.startedAt) + USUAL_PERIOD_MS);
}

export function formatDate(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10);
}

/** Whole days from one day to another. */
export function daysBetween(from: string, to: Date): number {
  return Math.max(0, Math.floor((to.getTime() - Date.parse(from)) / DAY_MS));
}

/** 11 if the drill could not run, 3 if a check failed, and 10 if an objective was missed. */
export function drillExitCode(
  record: Pick<DrillRecord, 'verdict' | 'checks' | 'objectives' | 'problem'>,
): 0 | 3 | 10 | 11 {
  if (record.verdict === 'could-not-run') return 11;
  if (record.verdict === 'pass') return 0;
  return record.checks.some((check) => check.ok === false) ? 3 : 10;
}
