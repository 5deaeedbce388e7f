import type { LossReport } from '../../model/pick-report.ts';
import { type MemberReading, readEntryAt } from '../../model/reading.ts';
import { showTime } from '../../model/measure-words.ts';

/** What the clocks in a source's data say about a loss. The times are RFC 3339, and null if the data has none. */
export interface LossTimes {
  /**
   * When the leader logged the last entry that is known to be committed. A write that was acknowledged earlier comes
   * before that entry in the log, so this is a bound.
   */
  readonly safeBefore: string | null;
  /** When the leader logged the newest entry that is kept. It may never have been committed, so this is not a bound. */
  readonly newestEntry: string | null;
  /** When the source's files last changed. The source may have been behind for long by then. */
  readonly lastWritten: string | null;
}

/** @param keepTo The last entry that is kept, if it is not the last one of the log. */
export function findLossTimes(loss: Pick<LossReport, 'safeTo'>, reading: MemberReading, keepTo?: number): LossTimes {
  const loggedAt = (index: number): string | null => {
    if (index < 1) return null;
    const at = readEntryAt(reading, index)?.appendedAt ?? '';
    return Date.parse(at) > 0 ? at : null;
  };
  const last = keepTo ?? reading.report.lastEntry.index;
  return {
    safeBefore: loggedAt(Math.min(loss.safeTo, last)),
    newestEntry: loggedAt(last),
    lastWritten: reading.report.lastWritten,
  };
}

/** Gives the loss as a time of day, and names the clock. Null if the data has no times. */
export function lossTimeWords(source: string, { safeBefore, newestEntry, lastWritten }: LossTimes): string | null {
  const clock = "by the leader's clock in the log";
  const newest = newestEntry === null ? null : showTime(newestEntry, safeBefore === null ? 'up' : 'down');
  if (safeBefore !== null) {
    const safe = showTime(safeBefore);
    const later = newest === null || newest === safe ? '' : ` The newest entry that is kept is from ${newest}.`;
    return `Every write acknowledged before ${safe} is kept (${clock}).${later}`;
  }
  const behind = `Earlier ones may be missing too, if ${source} was behind the others.`;
  if (newest !== null) return `Writes made after ${newest} are not on ${source} (${clock}). ${behind}`;
  if (lastWritten === null) return null;
  return (
    `Writes made after ${showTime(lastWritten, 'up')} are not on ${source} (its files last changed then). ` +
    `The loss may begin much earlier, because elections change those files too, and ${source} may have been behind.`
  );
}

/** One or two sentences that give the loss as a time of day. Null if nothing is lost, or if the data has no times. */
export function describeLossTime(
  source: string,
  loss: Pick<LossReport, 'verdict' | 'safeTo'>,
  reading: MemberReading,
): string | null {
  return loss.verdict === 'none' ? null : lossTimeWords(source, findLossTimes(loss, reading));
}
