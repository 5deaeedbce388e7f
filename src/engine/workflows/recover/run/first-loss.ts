import path from 'node:path';
import { z } from 'zod';
import { findLossTimes, lossTimeWords } from '../../../cluster/pick/loss-time.ts';
import type { DiskPick, RankedDisk } from '../../../cluster/rankings.ts';
import { tryParseJson } from '../../../model/is-record.ts';
import { readSmallFile, replaceDurably } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import type { Course } from './course.ts';
import type { RunCase } from './run-case.ts';

const FILE = 'first-loss.json';
const MAX_BYTES = 64 * 1024;
const RECORD = z.object({ log: z.string(), lastWritten: z.string() });

export function withFirstLoss<Chosen extends { readonly course: Course; readonly pick: DiskPick<RankedDisk> | null }>(
  chosen: Chosen,
  runCase: RunCase,
): Chosen {
  const { course, pick } = chosen;
  if (pick === null || course.situation !== 'recover') return chosen;
  return { ...chosen, course: { ...course, loss: withFirstTime(course.loss, pick, runCase.open()) } };
}

/**
 * A loss may be dated by the source's files, which every election and every stop changes. As long as the log ends with
 * the same entry, the earliest time is the most exact one, so the case keeps it.
 */
export function withFirstTime<Loss extends { readonly lines: readonly string[] }>(
  loss: Loss,
  { disks, outcome: { report } }: DiskPick<RankedDisk>,
  caseDir: string,
): Loss {
  const { source } = report;
  const reading = disks.find(({ host }) => host.name === source)?.reading;
  if (source === null || reading == null || report.loss.verdict === 'none') return loss;
  const times = findLossTimes(report.loss, reading);
  if (times.lastWritten === null) return loss;
  const { clusterId, memberId, lastEntry } = reading.report;
  const log = JSON.stringify([source, clusterId, memberId, lastEntry.term, lastEntry.index]);
  const file = path.join(caseDir, FILE);
  const kept = RECORD.safeParse(tryParseJson(readSmallFile(REAL_FILES, file, MAX_BYTES)?.toString() ?? '')).data;
  if (kept?.log !== log || !(Date.parse(kept.lastWritten) <= Date.parse(times.lastWritten))) {
    replaceDurably(REAL_FILES, file, JSON.stringify({ log, lastWritten: times.lastWritten }), 0o600);
    return loss;
  }
  const now = lossTimeWords(source, times);
  const first = lossTimeWords(source, { ...times, lastWritten: kept.lastWritten });
  return { ...loss, lines: loss.lines.map((line) => (line === now ? (first ?? line) : line)) };
}
