import type { DamageReport } from '../../../model/member-report.ts';
import type { Progress, EntryRange, LogDamage, LogRecord } from '../../../model/reading.ts';
import type { FileSource } from '../../../system/file-source.ts';
import type { EtcdDb } from './db/index.ts';
import { EntryHeader } from './wal-frame.ts';
import { LogSurvey, filePosition } from './log-survey.ts';
import { makesRevision } from './member-writes.ts';
import { walkWal, type WalDamage, type WalEnds } from './wal-scan.ts';
import { SEGMENT_BYTES, type WalSegment } from './wal-segments.ts';

export interface LogReading {
  survey: LogSurvey;
  /** Where each segment's records ended. */
  ends: WalEnds;
  inodes: Pick<FileSource, 'inode'>[];
  mtimeMs: number;
  /** The newest segment is full and closed, so another one followed, unless etcd crashed just as it switched. */
  lacksNext: boolean;
}

/** Walks the whole log. If entries were overwritten, it walks a second time to count without them. */
export function readLog(segments: readonly WalSegment[], appliedIndex: number, progress?: Progress): LogReading {
  const survey = new LogSurvey(appliedIndex);
  const reading: LogReading = { survey, ends: segments.map(() => 0), inodes: [], mtimeMs: 0, lacksNext: false };
  let [total, done, newestBytes] = [0, 0, -1];
  const events = walkWal(segments, {
    onOpen: ({ inode, size, mtimeMs }) => {
      reading.inodes.push({ inode });
      reading.mtimeMs = Math.max(reading.mtimeMs, mtimeMs);
      total += size;
      newestBytes = size;
    },
    onBytes: (bytes) => progress?.((done += bytes), Math.max(total, done), 'write-ahead log'),
    onGap: (segment) => survey.noteGap(segment),
    onEnd: ({ ordinal }, offset) => (reading.ends[ordinal] = offset),
  });
  for (const event of events) survey.note(event);
  survey.finish();
  const end = reading.ends.at(-1) ?? 0;
  reading.lacksNext =
    end >= SEGMENT_BYTES && end === newestBytes && survey.damages.every(({ segment }) => segment !== segments.at(-1));
  if (survey.stepBacks.any) recount(segments, reading, appliedIndex);
  return reading;
}

/**
 * Reads the log across damage in its newest segment, if that gives more entries without a gap, counting from the first
 * entry or from the db's applied index. A server would drop those entries, but a rebuilt log keeps them. Returns null
 * if there is nothing to gain.
 */
export function readAcross(
  segments: readonly WalSegment[],
  { survey, ends }: LogReading,
  db: Pick<EtcdDb, 'consistentIndex'> | null,
): LogSurvey | null {
  if (survey.closedAt === null || survey.reports.every(({ tail }) => tail === null)) return null;
  const applied = db?.consistentIndex ?? 0;
  const across = new LogSurvey(applied, 'across');
  for (const event of walkWal(segments, { ends })) across.note(event);
  across.finish();
  const { run, termFall, metadataConflict } = across;
  const isGain = !run.isEmpty && run.last > survey.run.last && run.last >= applied && run.first <= applied + 1;
  if (!isGain || termFall !== null || metadataConflict !== null) return null;
  if (across.stepBacks.any) recount(segments, { survey: across, ends }, applied);
  return across;
}

function recount(
  segments: readonly WalSegment[],
  { survey, ends }: Pick<LogReading, 'survey' | 'ends'>,
  appliedIndex: number,
): void {
  const { run, closedAt } = survey;
  const header = new EntryHeader();
  run.resetCounts();
  survey.revisions = 0;
  for (const { damage, frame, segment } of walkWal(segments, { ends })) {
    if (damage || !header.read(frame)) continue;
    const position = filePosition(segment.ordinal, frame.offset);
    if (closedAt !== null && position >= closedAt) return;
    const { index, type, dataFrom, dataTo } = header;
    if (index < run.first || index > run.last || !survey.keeps(position, index)) continue;
    run.count(header);
    if (index > appliedIndex && type === 0 && makesRevision(frame.buffer, dataFrom, dataTo)) survey.revisions++;
  }
}

/**
 * Yields the effective entries and the damaged places in index order. It stops where the first walk stopped, so that a
 * running server does not change the result.
 */
export function* readRecords(
  segments: readonly WalSegment[],
  survey: LogSurvey,
  ends: WalEnds,
  range: EntryRange = {},
): Generator<LogRecord, void, undefined> {
  const { from = 0, to = Number.POSITIVE_INFINITY } = range;
  const header = new EntryHeader();
  const reports = new Map(survey.reports.map((report) => [`${report.file}:${report.byteOffset}`, report]));
  for (const { damage, frame, segment } of walkWal(segments, { ends, fromOrdinal: firstOrdinal(segments, from) })) {
    if (damage?.kind === 'torn') continue;
    const place = { file: segment.name, byteOffset: damage?.byteOffset ?? frame.offset };
    const report = reports.size > 0 ? reports.get(`${place.file}:${place.byteOffset}`) : undefined;
    if (damage || report) {
      const record = toDamageRecord(survey, segment, place.byteOffset, damage, report);
      if (overlaps(record, from, to)) yield record;
      if (damage) continue;
    }
    if (!header.read(frame)) continue;
    const { index, term } = header;
    if (index < from || index > to || !survey.keeps(filePosition(segment.ordinal, frame.offset), index)) continue;
    const data = frame.buffer.subarray(header.dataFrom, header.dataTo);
    yield { type: 'entry', index, term, kind: header.kind, ...place, bytes: data.length, data };
  }
}

function toDamageRecord(
  { damages }: LogSurvey,
  segment: WalSegment,
  byteOffset: number,
  damage: WalDamage | null,
  report: DamageReport | undefined,
): LogDamage {
  const { fromIndex = null, toIndex = null } = report ?? {};
  const found = damage ?? damages.find((each) => each.segment === segment && each.byteOffset === byteOffset);
  const reason = found?.reason ?? 'entries are missing';
  return { type: 'damage', file: segment.name, byteOffset, fromIndex, toIndex, reason };
}

function overlaps({ fromIndex, toIndex }: LogDamage, from: number, to: number): boolean {
  return (fromIndex ?? 0) <= to && (toIndex ?? Number.POSITIVE_INFINITY) >= from;
}

/**
 * The newest segment that, by its name, starts at or before `index`. The first segment if one is missing in between.
 */
export function firstOrdinal(segments: readonly WalSegment[], index: number): number {
  return segments.findLast(({ firstIndex }) => firstIndex < index)?.ordinal ?? 0;
}
