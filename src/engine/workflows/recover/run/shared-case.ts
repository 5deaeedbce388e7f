// Where the platform has a place for it, the journal and the plan of a run are also kept beside the servers, so that
// another operator can finish or undo the run. That record is written before each change, and so is the one that counts.
import fs from 'node:fs';
import path from 'node:path';
import { DriftError, UnreadableError, UsageError } from '../../../errors.ts';
import type { Host } from '../../../sites/host.ts';
import type { HostNames } from '../../../sites/named-hosts.ts';
import type { SharedRecord } from '../../../sites/transport.ts';
import { transportOf } from '../../../sites/transports.ts';
import { isRecord, tryParseJson } from '../../../model/is-record.ts';
import { replaceDurably } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { type JournalLine, RUN_JOURNAL, RunJournal } from './journal.ts';
import { findRunCases, RunCase, unusedCase } from './run-case.ts';
import { pathExists } from '../../../system/permission.ts';

const PLAN_NAME = /^plan(?:-\d+)?\.json$/;

/** Null if the platform of these hosts keeps no record. */
export async function openRecord(hosts: readonly Host[]): Promise<SharedRecord | null> {
  return (await transportOf(hosts[0]?.target ?? '').record?.(hosts)) ?? null;
}

/** Returns a function that brings the record up to date. Its calls take turns, so that an old state never wins. */
export function publisherOf(record: SharedRecord | null, journal: () => RunJournal): () => Promise<void> {
  let last: Promise<unknown> = Promise.resolve();
  const write = async (): Promise<void> => {
    const { recorded, caseDir } = journal();
    const plans = planNames(recorded).map((name) => [name, fs.readFileSync(path.join(caseDir, name))] as const);
    await record?.write(new Map([[RUN_JOURNAL, Buffer.from(toText(recorded))], ...plans]));
  };
  return () => (record === null ? Promise.resolve() : (last = last.then(write, write)).then(() => undefined));
}

/**
 * Returns the case that holds the recorded run, after copying into it what it lacks. Null if there is no such run.
 * @param wanted `open` leaves a finished run alone, unless a case on this machine has to learn that it is finished.
 */
export async function adoptRecordedRun(
  record: SharedRecord,
  { hosts, names }: { readonly hosts: readonly Host[]; readonly names: HostNames },
  caseDir: string | undefined,
  wanted: 'open' | 'any',
): Promise<string | null> {
  const files = await record.read();
  const lines = parseLines(files, record.place);
  const runId = runIdOf(lines);
  if (runId === undefined) return null;
  const cases = caseDir === undefined ? findRunCases() : [new RunJournal(caseDir)];
  const own = cases.find(({ recorded }) => runIdOf(recorded) === runId);
  const has = (event: JournalLine['event']): boolean => lines.some((line) => line.event === event);
  // A new case is the way past an undo that must no longer be finished.
  const isNewCase = own === undefined && caseDir !== undefined;
  const isUnfinished = !has('undone') && (has('undoing') ? !isNewCase : !has('done'));
  const isWanted = wanted === 'any' || isUnfinished;
  if (own === undefined && !isWanted) return null;
  if (own === undefined && caseDir !== undefined && pathExists(path.join(caseDir, RUN_JOURNAL)))
    throw new UsageError(
      `${record.place} holds another run than ${caseDir}`,
      'Leave out --case, or name a new directory',
    );
  const directory = own?.caseDir ?? caseDir ?? unusedCase(hosts);
  if (own === undefined || !hasAll(own, lines)) {
    // Whoever may write the record must not be able to point this operator's commands at other hosts.
    const safe = { targets: hosts.map(({ target }) => target), names };
    const adopted = lines.map((line) =>
      line.event === 'confirmed' ? { ...line, ...safe, hints: { kind: line.hints.kind } } : line,
    );
    writeCase(directory, [...(own?.earlier ?? []), ...adopted], files);
  }
  return isWanted ? directory : null;
}

/** @throws {DriftError} If another operator has gone on since this case was brought up to date. */
export async function refuseNewerRecord(record: SharedRecord | null, journal: RunJournal): Promise<void> {
  if (record === null || hasAll(journal, parseLines(await record.read(), record.place))) return;
  throw new DriftError(
    'hosts-changed',
    `${record.place} has changed since the preview, so somebody else has worked on this cluster`,
    'Nothing was changed. Run the command again to see the new preview',
  );
}

function hasAll({ recorded }: RunJournal, lines: readonly JournalLine[]): boolean {
  return lines.every(({ at, event }, index) => recorded[index]?.at === at && recorded[index].event === event);
}

function writeCase(directory: string, lines: readonly JournalLine[], files: ReadonlyMap<string, Buffer>): void {
  const runCase = new RunCase(directory);
  runCase.open();
  try {
    for (const [name, content] of files)
      if (PLAN_NAME.test(name)) replaceDurably(REAL_FILES, path.join(directory, name), content.toString(), 0o600);
    replaceDurably(REAL_FILES, path.join(directory, RUN_JOURNAL), toText(lines), 0o600);
  } finally {
    runCase.close();
  }
}

function parseLines(files: ReadonlyMap<string, Buffer>, place: string): JournalLine[] {
  const texts = files.get(RUN_JOURNAL)?.toString().trimEnd().split('\n') ?? [];
  const lines = texts.map((text) => tryParseJson(text));
  const isLine = (line: unknown): line is JournalLine =>
    isRecord(line) &&
    typeof line['at'] === 'string' &&
    (line['event'] !== 'confirmed' || (isRecord(line['preview']) && isRecord(line['hints']))) &&
    (line['event'] !== 'rebuild' || (isRecord(line['rebuild']) && isRecord(line['rebuild']['from'])));
  if (lines.every(isLine) && planNames(lines).every((name) => PLAN_NAME.test(name) && files.has(name))) return lines;
  throw new UnreadableError(place, 'is not the record of a run', 'Delete it, if no run is unfinished');
}

function planNames(lines: readonly JournalLine[]): string[] {
  return lines.flatMap((line) =>
    line.event === 'rebuild' && 'plan' in line.rebuild.from ? line.rebuild.from.plan : [],
  );
}

function runIdOf([first]: readonly JournalLine[]): string | undefined {
  return first?.event === 'confirmed' ? first.runId : undefined;
}

function toText(lines: readonly JournalLine[]): string {
  return lines.map((line) => `${JSON.stringify(line)}\n`).join('');
}
