// Reads the files of a case directory, as they are stored.
import fs from 'node:fs';
import path from 'node:path';
import { z } from 'zod';
import { isRecord, tryParseJson } from '../../../model/is-record.ts';
import type { RecoveryPlan } from '../../../model/plan.ts';
import { hideSecrets, hideSecretsIn } from '../../../model/secrets.ts';
import { readSmallFile } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { hashFile, listFiles } from '../../../system/tree.ts';
import { findWorkArea } from '../../../operations/install/work-area.ts';
import {
  CASE_BACKUPS,
  CASE_COPIES,
  CASE_EVIDENCE,
  CASE_JOURNAL,
  CASE_TRANSCRIPT,
  planIn,
  readPlanText,
  type TranscriptLine,
} from '../../../operations/install/case/case-files.ts';
import {
  LOSS_TIME_FILE,
  MEMBERS_FILE,
  REHEARSAL_FILE,
  VERIFICATION_FILE,
} from '../../../operations/install/case/case-results.ts';
import type { RunReport } from '../../../model/run-report.ts';
import { isFile } from '../../../system/file-source.ts';
import { counted } from '../../../model/measure-words.ts';
import { RUN_JOURNAL } from '../run/journal.ts';
import { mayAccess, pathExists, permissionError } from '../../../system/permission.ts';

/** What `recover run` keeps in its case: its answer, and the report of it. */
export const RUN_FILE = 'run.json';
export const RUN_PAGE = 'report.html';

const MAX_RESULT_BYTES = 8 * 1024 ** 2;
const MAX_LINES_BYTES = 64 * 1024 ** 2;
const MAX_ARTEFACTS = 200;
const MAX_ARTEFACT_BYTES = 256 * 1024 ** 2;

// These files may come from other versions or be damaged. A field that cannot be read gets a default value.
const maybeText = z.string().nullable().catch(null);
const text = z.string().catch('');
const count = z.number().nonnegative();
const maybeCount = count.nullable().catch(null);
const time = z.string().refine((value) => !Number.isNaN(Date.parse(value)));

function validItems<Item>(schema: z.ZodType<Item>, values: unknown): Item[] {
  return Array.isArray(values) ? values.flatMap((value) => schema.safeParse(value).data ?? []) : [];
}

function tolerantList<Item>(schema: z.ZodType<Item>) {
  return z
    .unknown()
    .optional()
    .transform((values) => validItems(schema, values));
}

const checks = tolerantList(z.object({ name: z.string(), ok: z.boolean().nullable().catch(null), detail: text }));

const transcriptSchema = z.object({
  at: time,
  command: z.string().transform((command) => hideSecrets(command)),
  exit: z.number(),
  durationMs: count,
  by: text,
});

const eventSchema = z.object({
  at: time,
  plan: z.string(),
  event: z.string(),
  step: maybeText,
  detail: text,
  dataDir: maybeText,
  backup: maybeText,
});
/** The fields of a journal line that a report needs. */
type CaseEvent = z.output<typeof eventSchema>;

const rehearsalSchema = z.object({
  verdict: z.enum(['pass', 'fail', 'unverifiable']),
  server: maybeText,
  detail: text,
  checks,
  durationMs: count.catch(0),
});

const verificationSchema = z.object({
  verdict: z.enum(['verified', 'failed', 'unverifiable']),
  checks,
  voters: maybeCount,
  failuresTolerated: maybeCount,
  endpoints: tolerantList(z.string()),
});

const maybeTime = time.nullable().catch(null);
const lossTimesSchema = z.object({ safeBefore: maybeTime, newestEntry: maybeTime, lastWritten: maybeTime });
const membersSchema = z.object({
  at: time,
  members: tolerantList(z.object({ id: text, name: z.string(), address: maybeText, since: maybeTime })),
});

/** Everything that a case directory records about one plan. */
export interface PlanFiles {
  caseDir: string;
  plan: RecoveryPlan;
  planText: string;
  transcript: TranscriptLine[];
  /** The journal lines of the last apply of this plan, and of what came after it. */
  events: CaseEvent[];
  rehearsal: z.output<typeof rehearsalSchema> | null;
  verification: z.output<typeof verificationSchema> | null;
  lossTimes: z.output<typeof lossTimesSchema> | null;
  /** The members of the running result when they were last seen. */
  seen: z.output<typeof membersSchema> | null;
  artefacts: { name: string; sha256: string }[];
  /** One sentence for each thing that could not be read. The report lists them and is written anyway. */
  problems: string[];
}

/** Unreadable lines, results of another plan and oversized files are left out, and listed in `problems`. */
export async function readCase(
  caseDir: string,
  planFile: string,
  plan: RecoveryPlan,
  planText: string,
): Promise<PlanFiles> {
  const problems: string[] = [];
  const result = <Result>(name: string, schema: z.ZodType<Result>): Result | null => {
    const content = readCaseFile(path.join(caseDir, name), MAX_RESULT_BYTES, problems);
    const value = tryParseJson(content ?? '');
    if (isRecord(value) && value['planId'] === plan.planId) return hideSecretsIn(schema.safeParse(value).data ?? null);
    const flaw = isRecord(value) ? 'belongs to another plan' : 'is not JSON';
    if (content !== null) problems.push(`${name} ${flaw}, and is left out.`);
    return null;
  };
  const transcript = readLines(path.join(caseDir, CASE_TRANSCRIPT), transcriptSchema, problems);
  return {
    caseDir,
    plan,
    // Files of earlier versions may hold a password, and a report is made to be passed on.
    planText: hideSecrets(planText),
    // Writing a report is not part of the recovery.
    transcript: transcript.filter((line) => !isVerb(line, 'report')),
    events: readEvents(caseDir, plan, problems),
    rehearsal: result(REHEARSAL_FILE, rehearsalSchema),
    verification: result(VERIFICATION_FILE, verificationSchema),
    lossTimes: result(LOSS_TIME_FILE, lossTimesSchema),
    seen: result(MEMBERS_FILE, membersSchema),
    artefacts: await hashArtefacts(caseDir, planFile, problems),
    problems,
  };
}

export function hasMadePlan(run: RunReport, planFile: string): boolean {
  return run.planFile !== null && path.basename(run.planFile) === path.basename(planFile);
}

/** Null if the run made no plan, or if the plan cannot be read, which is added to `problems`. */
export async function readPlanOfRun({ caseDir, planFile }: RunReport, problems: string[]): Promise<PlanFiles | null> {
  if (planFile === null) return null;
  const file = [path.join(caseDir, path.basename(planFile)), planFile].find((name) => isFile(name));
  const plan = file === undefined ? null : await planIn(file);
  if (file !== undefined && plan !== null) return readCase(caseDir, file, plan, readPlanText(file));
  problems.push(`The plan ${planFile} cannot be read.`);
  return null;
}

/** Uses the case's copy of the journal, unless the journal beside the data is longer: the case may be read-only. */
function readEvents(caseDir: string, plan: RecoveryPlan, problems: string[]): CaseEvent[] {
  const read = (file: string) => readLines(file, eventSchema, problems).filter((line) => line.plan === plan.planId);
  const journals = [
    path.join(caseDir, CASE_JOURNAL),
    ...(plan.dataDir === null ? [] : [findWorkArea(plan.dataDir).journal]),
  ];
  const [copied = [], original = []] = journals.map(read);
  const events = original.length > copied.length ? original : copied;
  // Without events, the report says that the plan was not applied. A journal that may not be read is no proof of that.
  const closed =
    events.length === 0 && journals.find((file) => pathExists(file) && !mayAccess(file, fs.constants.R_OK));
  if (typeof closed === 'string') throw permissionError(closed);
  const start = events.findLastIndex(({ event }) => event === 'begin');
  return start === -1 ? [] : events.slice(start);
}

function readLines<Line>(file: string, schema: z.ZodType<Line>, problems: string[]): Line[] {
  const lines = readCaseFile(file, MAX_LINES_BYTES, problems)?.split('\n') ?? [];
  const values = lines.filter((line) => line !== '').map((line) => tryParseJson(line));
  const broken = values.filter((value) => value === undefined).length;
  if (broken > 0) problems.push(`${path.basename(file)}: ${counted(broken, 'line')} cannot be read, left out.`);
  return validItems(schema, values);
}

function readCaseFile(file: string, most: number, problems: string[]): string | null {
  try {
    return readSmallFile(REAL_FILES, file, most)?.toString('utf8') ?? null;
  } catch (error) {
    problems.push(`${path.basename(file)} cannot be read: ${(error as Error).message}.`);
    return null;
  }
}

/** Hashes the files of the case. Two of them grow with each command, so their names say how many bytes were hashed. */
export async function hashArtefacts(
  caseDir: string,
  planFile: string | null,
  problems: string[],
): Promise<PlanFiles['artefacts']> {
  const artefacts: PlanFiles['artefacts'] = [];
  const isElsewhere = planFile !== null && path.relative(caseDir, planFile).startsWith('..');
  const names = [...(isElsewhere ? [planFile] : []), ...namesIn(caseDir, problems)];
  for (const name of names.slice(0, MAX_ARTEFACTS)) {
    const file = isElsewhere && name === planFile ? name : path.join(caseDir, name);
    try {
      if (fs.statSync(file).size > MAX_ARTEFACT_BYTES) throw new Error('it is larger than anything a case keeps');
      const { bytes, sha256 } = await hashFile(file);
      const grows = name === CASE_TRANSCRIPT || name === CASE_JOURNAL;
      artefacts.push({ name: grows ? `${name}, first ${bytes} bytes` : name, sha256 });
    } catch (error) {
      problems.push(`${name} cannot be hashed: ${(error as Error).message}.`);
    }
  }
  if (names.length > MAX_ARTEFACTS)
    problems.push(`${names.length - MAX_ARTEFACTS} more files of the case are not hashed.`);
  return artefacts;
}

function namesIn(caseDir: string, problems: string[]): string[] {
  try {
    const all = REAL_FILES.facts(caseDir)?.kind === 'directory' ? listFiles(caseDir).map((file) => file.path) : [];
    if (!all.includes(RUN_FILE) && !all.includes(RUN_JOURNAL))
      return all.filter((name) => ![CASE_COPIES, CASE_BACKUPS].includes(name.split('/')[0] ?? ''));
    // The other folders of a run hold copies of the data, for which the plan has digests.
    return all.filter((name) => name !== RUN_PAGE && ['.', CASE_EVIDENCE].includes(path.dirname(name)));
  } catch (error) {
    problems.push(`The files of the case are not hashed: ${(error as Error).message}.`);
    return [];
  }
}

/** Whether a command of the transcript is `recover <verb>`. */
export function isVerb(line: Pick<TranscriptLine, 'command'>, verb: string): boolean {
  return new RegExp(`^\\S+ recover ${verb}(?: |$)`).test(line.command);
}
