import fs from 'node:fs';
import path from 'node:path';
import { InspectorError, UsageError } from '../../../errors.ts';
import { commandText, placeholder } from '../../../model/command.ts';
import { bumpedRevision, type RecoveryPlan } from '../../../model/plan.ts';
import { isDirectory, isFile, listDirectory, readHead } from '../../../system/file-source.ts';
import { orElse } from '../../../system/or-else.ts';
import { readPermitted } from '../../../system/permission.ts';
import { readTextFile } from '../../../system/text-file.ts';
import { directoryHolding } from '../work-area.ts';
import { looksLikePlan, MAX_PLAN_BYTES, parsePlan } from '../plan/plan-file.ts';
import type { Readers } from '../../../products/index.ts';
import { freeName } from '../../../system/new-file.ts';
import { shellQuote } from '../../../model/shell-quote.ts';

/** Names inside a case directory. */
export const CASE_EVIDENCE = 'evidence';
/** The copies of the data on hosts, which follow that data, and the backups, which do not. */
export const CASE_COPIES = 'copies';
export const CASE_BACKUPS = 'backups';
export const CASE_JOURNAL = 'journal.ndjson';
export const CASE_TRANSCRIPT = 'transcript.ndjson';

const PLAN_NAME = /^plan(?:-\d+)?\.json$/;
const HEAD_BYTES = 512;
const MAKE_ONE = `Make one: ${commandText('recover plan', [placeholder('place...')])}`;

/** One command that was run on a case. */
export interface TranscriptLine {
  /** When it began, RFC 3339, UTC. */
  at: string;
  /** As typed, shell-quoted. */
  command: string;
  exit: number;
  durationMs: number;
  /** `user@host`. */
  by: string;
}

/** All plan files of a case, in the order of their names; an empty list when there is no such directory. */
export function planFiles(caseDir: string): string[] {
  const beginsLikePlan = (name: string): boolean => looksLikePlan(readHead(path.join(caseDir, name), HEAD_BYTES));
  return listDirectory(caseDir)
    .filter((name) => name.endsWith('.json') && (PLAN_NAME.test(name) || beginsLikePlan(name)))
    .sort((a, b) => a.length - b.length || (a < b ? -1 : 1))
    .map((name) => path.join(caseDir, name));
}

/**
 * The case's only plan file.
 * @throws {UsageError} When there is none, or there are several and one has to be named.
 */
export function casePlan(caseDir: string): string {
  const plans = readPermitted(() => planFiles(caseDir));
  const [only] = plans;
  if (only === undefined)
    throw new UsageError(
      isDirectory(caseDir) ? `${caseDir} holds no plan` : `${caseDir} is not a case directory`,
      MAKE_ONE,
    );
  if (plans.length > 1)
    throw new UsageError(
      `${caseDir} holds ${plans.length} plans: ${plans.map((plan) => path.basename(plan)).join(', ')}`,
      `Choose one, for example ${only}, or move the others away`,
    );
  return only;
}

/** Name for one more plan: `plan.json`, then `plan-2.json` and so on, so that no plan is ever overwritten. */
export function newPlanFile(caseDir: string): string {
  return freeJsonFile(caseDir, 'plan');
}

export function freeJsonFile(directory: string, name: string): string {
  return freeName(path.join(directory, name), '.json');
}

/**
 * The case directory: the one given, else the only `case-*` below the working directory that holds a plan.
 * @throws {UsageError} When there is none, or there are several.
 */
export function findCase(given: string | undefined, workingDirectory = '.'): string {
  if (given !== undefined) {
    if (!readPermitted(() => isDirectory(given))) throw new UsageError(`${given} is not a case directory`, MAKE_ONE);
    return given;
  }
  const cases = readPermitted(() => caseDirectories(workingDirectory)).filter(
    (caseDirectory) => readPermitted(() => planFiles(caseDirectory)).length > 0,
  );
  const [only] = cases;
  if (only === undefined) throw new UsageError('no plan given, and no ./case-* directory here holds one', MAKE_ONE);
  refuseSeveralCases(cases);
  return only;
}

/** @throws {UsageError} If there is more than one. The hint names the case that was changed last. */
export function refuseSeveralCases(cases: readonly string[]): void {
  if (cases.length <= 1) return;
  const last = cases.toSorted((a, b) => fs.statSync(a).mtimeMs - fs.statSync(b).mtimeMs).at(-1);
  throw new UsageError(
    `there are several cases here: ${cases.join(', ')}`,
    `Choose one, such as the most recent: --case ${shellQuote(last ?? '')}`,
  );
}

/** Every `case-*` below a directory. */
export function caseDirectories(workingDirectory = '.'): string[] {
  return listDirectory(workingDirectory)
    .filter((name) => name.startsWith('case-') && isDirectory(path.join(workingDirectory, name)))
    .map((name) => (workingDirectory === '.' ? name : path.join(workingDirectory, name)));
}

/** Whether a directory is where a case was kept. */
export function isCaseDirectory(directory: string): boolean {
  return path.basename(path.resolve(directory)).startsWith('case-') || hasCaseFiles(directory);
}

function hasCaseFiles(directory: string): boolean {
  return isDirectory(path.join(directory, CASE_EVIDENCE)) || isFile(path.join(directory, CASE_TRANSCRIPT));
}

/**
 * Whether files may be written to a directory. It must already hold a case, and must not be a member's data or inside
 * the `data` that was read, because a new file there would change what the plan is made for.
 */
export function mayKeepIn(readers: Readers, directory: string, data: readonly string[] = []): boolean {
  const isCase = hasCaseFiles(directory) || planFiles(directory).length > 0;
  return isCase && readers.detectReader(directory) === null && directoryHolding(directory, data) === undefined;
}

/**
 * Appends a line to the transcript of an existing case, and ignores errors. `data` lists the directories that were
 * read.
 */
export function appendTranscript(
  readers: Readers,
  caseDir: string,
  line: TranscriptLine,
  data: readonly string[] = [],
): void {
  if (!mayKeepIn(readers, caseDir, data)) return;
  try {
    fs.appendFileSync(path.join(caseDir, CASE_TRANSCRIPT), `${JSON.stringify(line)}\n`, { mode: 0o600 });
  } catch {
    // A full disk or a read-only case must not turn a finished recovery into a failed one.
  }
}

/**
 * The text of a plan file, bounded.
 * @throws {UnreadableError} When it is missing, no regular file, too long or not UTF-8.
 */
export function readPlanText(file: string): string {
  return readTextFile(file, MAX_PLAN_BYTES);
}

/** The plan in a file; null if it is unreadable or invalid. Opening the file by name reports why. */
export async function planIn(file: string): Promise<RecoveryPlan | null> {
  try {
    return await parsePlan(readPlanText(file), file);
  } catch (error) {
    if (error instanceof InspectorError) return null;
    throw error;
  }
}

/** The revisions to which the plans of a case raise the store. Any of them may have been applied. */
export async function listPlannedRevisions(caseDir: string): Promise<number[]> {
  const plans = await Promise.all(orElse(() => planFiles(caseDir), []).map(planIn));
  return plans.flatMap((plan) => (plan && bumpedRevision(plan)) ?? []);
}
