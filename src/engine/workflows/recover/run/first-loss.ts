import path from 'node:path';
import { z } from 'zod';
import { tryParseJson } from '../../../model/is-record.ts';
import { readSmallFile, replaceDurably } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import type { Chosen } from './choose.ts';
import type { RunCase } from './run-case.ts';

const FILE = 'first-loss.json';
const MAX_BYTES = 64 * 1024;
const RECORD = z.object({ log: z.string(), lines: z.array(z.string()) });

/**
 * The time in a loss statement may be that of the source's files, which every election and every stop changes. As long
 * as the log is the same, the earliest statement is the most exact one, so the case keeps it.
 */
export function withFirstLoss(chosen: Chosen, runCase: RunCase): Chosen {
  const { course, pick } = chosen;
  const source = pick?.disks.find(({ host }) => host.name === course.source)?.evidence.report;
  if (source === undefined || course.situation !== 'recover') return chosen;
  const { verdict, lines } = course.loss;
  const log = JSON.stringify([
    course.source,
    source.clusterId,
    source.memberId,
    source.lastEntry,
    verdict,
    lines[0],
    ...course.atRisk,
  ]);
  const file = path.join(runCase.open(), FILE);
  const kept = RECORD.safeParse(tryParseJson(readSmallFile(REAL_FILES, file, MAX_BYTES)?.toString() ?? '')).data;
  if (kept?.log === log) return { ...chosen, course: { ...course, loss: { ...course.loss, lines: kept.lines } } };
  replaceDurably(REAL_FILES, file, JSON.stringify({ log, lines }), 0o600);
  return chosen;
}
