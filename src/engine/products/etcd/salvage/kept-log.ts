// The part of a damaged member's log that a salvage keeps.
import type { MemberReading } from '../../../model/reading.ts';
import type { LogIndex, Term } from '../../../model/raft.ts';
import { readAcross } from '../disk/log-reading.ts';
import { LogSurvey } from '../disk/log-survey.ts';
import type { MemberParts } from '../disk/member-parts.ts';
import type { Doubts } from './doubts.ts';
import type { IntactLog } from './log-facts.ts';

export interface KeptLog extends IntactLog {
  readonly survey: LogSurvey;
  readonly lastTerm: Term;
  /** The last entry that the member is known to have held. Null if damage hides that. */
  readonly heldTo: LogIndex | null;
  termAt(index: LogIndex): Term | null;
}

/**
 * @param applied The last entry that its database has applied. Damage before that entry costs nothing. With 0, no
 * transaction is left that the log would have to follow, and the entries after the last damage are kept.
 */
export function openKeptLog(reading: MemberReading, parts: MemberParts, applied: LogIndex): KeptLog {
  const { directory, log } = parts;
  const lastDamage = log.survey.reports.findLast(({ toIndex }) => toIndex !== null);
  const consistentIndex = applied || (lastDamage?.toIndex ?? 0);
  const survey = readAcross(directory.segments, log, { consistentIndex }) ?? log.survey;
  const { run } = survey;
  const mayHideEnd = log.survey.closedAt !== null;
  const ends = mayHideEnd && survey.isFatallyDamaged ? survey.reports.slice(-1) : [];
  const heldTo = Math.max(reading.report.commitFloor, applied, ...ends.map(({ tail }) => tail?.index ?? Infinity));
  // etcd logs an entry before it applies it, so such a log has lost its end. A snapshot from a leader replaces the log.
  const isCut = !run.isEmpty && run.last < applied && !survey.snapshots.some(({ index }) => index >= applied);
  return {
    survey,
    first: run.isEmpty ? 1 : run.first,
    last: run.isEmpty ? 0 : run.last,
    lastTerm: run.lastTerm,
    heldTo: Number.isFinite(heldTo) && !isCut ? heldTo : null,
    termAt: (index) => run.termAt(index),
    *entries(from, to) {
      const range = { from: Math.max(from, run.first), to: Math.min(to, run.last) };
      if (run.isEmpty || range.from > range.to) return;
      for (const record of reading.records(range)) if (record.type === 'entry') yield record;
    },
  };
}

/** The log of a file that has none. */
export function emptyLog(applied: LogIndex): KeptLog {
  const survey = new LogSurvey(applied);
  return { survey, first: 1, last: 0, lastTerm: 0, heldTo: applied, termAt: () => null, entries: () => [] };
}

interface LaterEnd {
  readonly last: LogIndex;
  readonly isEndKnown: boolean;
}

/**
 * Notes the entries that a database at `applied` cannot get from the log.
 * @param later The entries that the salvage applies itself, if there are any.
 */
export function doubtLostEntries(log: KeptLog, applied: LogIndex, later: LaterEnd | null, doubts: Doubts): void {
  const { survey } = log;
  const kept = Math.max(applied, log.last, later?.last ?? 0);
  const heldTo = later?.isEndKnown === true ? (log.heldTo ?? kept) : log.heldTo;
  if (heldTo === null || heldTo > kept || later?.isEndKnown === false)
    doubts.addEntries(kept + 1, later ? null : heldTo);
  // The lost database may have applied entries that a forced start has cut from the log.
  if (survey.forcedCutEnd > applied) doubts.addEntries(applied + 1, survey.forcedCutEnd);
}
