import path from 'node:path';
import { z } from 'zod';
import { UnreadableError } from '../../../errors.ts';
import { tryParseJson } from '../../../model/is-record.ts';
import type { RunReport } from '../../../model/run-report.ts';
import { isFile } from '../../../system/file-source.ts';
import { readTextFile } from '../../../system/text-file.ts';

export const RUN_FILE = 'run.json';
const MAX_BYTES = 8 * 1024 ** 2;

const time = z.string().refine((value) => !Number.isNaN(Date.parse(value)));
const maybeText = z.string().nullable();
const texts = z.array(z.string());

/** Steps and actions are only shown, so a name that a later version has added is accepted. */
const word = <Word extends string>() => z.custom<Word>((value) => typeof value === 'string');

const runSchema = z.object({
  state: z.enum(['preview', 'done', 'partial', 'undone']),
  situation: z.enum(['healthy', 'start', 'replace', 'recover', 'restore', 'conflict']),
  summary: z.string(),
  confirm: z.string(),
  product: z.string(),
  fork: z.string().optional(),
  clusterId: maybeText,
  source: maybeText,
  loss: z.object({ verdict: z.enum(['none', 'possible', 'certain']), lines: texts }),
  risks: texts,
  hosts: z.array(
    z.object({
      host: z.string(),
      member: maybeText,
      endpoint: maybeText,
      dataDir: maybeText,
      version: maybeText,
      found: z.string(),
      action: word<RunReport['hosts'][number]['action']>(),
    }),
  ),
  caseDir: z.string(),
  planFile: maybeText,
  operators: texts,
  events: z.array(
    z.object({
      step: word<RunReport['events'][number]['step']>(),
      host: maybeText,
      startedAt: time,
      endedAt: time.nullable(),
      status: z.enum(['done', 'skipped', 'failed', 'interrupted']),
      detail: z.string(),
    }),
  ),
  startedAt: time,
  servingAt: time.nullable(),
  fullStrengthAt: time.nullable(),
  voters: z.object({ healthy: z.number(), wanted: z.number() }),
});

/**
 * Reads what `recover run` recorded in a case, which may have been moved since. Null if it recorded nothing there.
 * @throws {UnreadableError} If the record is damaged.
 */
export function readRunRecord(caseDir: string): RunReport | null {
  const file = path.join(caseDir, RUN_FILE);
  if (!isFile(file)) return null;
  const run = runSchema.safeParse(tryParseJson(readTextFile(file, MAX_BYTES))).data;
  if (run === undefined)
    throw new UnreadableError(
      file,
      'this is not a valid record of recover run',
      'Move it away to get a report from the plan alone',
    );
  return { ...run, caseDir };
}

/** The record of the `recover run` that made this plan file. Null if the plan was not made by the case's run. */
export function readRunOfPlan(caseDir: string, planFile: string): RunReport | null {
  const run = readRunRecord(caseDir);
  return run?.planFile != null && path.basename(run.planFile) === path.basename(planFile) ? run : null;
}
