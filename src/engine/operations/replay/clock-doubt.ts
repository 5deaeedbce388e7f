import { RefusedError } from '../../errors.ts';
import { flagWords } from '../../model/command.ts';
import { showTime } from '../../model/measure-words.ts';
import type { LogIndex } from '../../model/raft.ts';

/** Clocks that count as equal can make the times of a log fall by this much. */
export const FALL_MS = 5000;

/** By another clock, the times of these entries are up to so much earlier or later. That may be infinite. */
export interface ClockDoubt {
  readonly from: LogIndex;
  readonly to: LogIndex;
  readonly earlierMs: number;
  readonly laterMs: number;
}

/** What a time can be by the clocks that disagree about it. */
export interface TimeRange {
  readonly lowMs: number;
  readonly highMs: number;
}

/** @param aheadMs How far the clock that gave the times was ahead of the other one. */
export function toDoubt(from: LogIndex, to: LogIndex, aheadMs: number): ClockDoubt {
  return { from, to, earlierMs: Math.max(0, aheadMs), laterMs: Math.max(0, -aheadMs) };
}

export function widenTime(doubts: readonly ClockDoubt[], index: LogIndex, atMs: number): TimeRange {
  let [lowMs, highMs] = [atMs, atMs];
  for (const { from, to, earlierMs, laterMs } of doubts)
    if (from <= index && index <= to)
      [lowMs, highMs] = [Math.min(lowMs, atMs - earlierMs), Math.max(highMs, atMs + laterMs)];
  return { lowMs, highMs };
}

/** The first and the last entry that a time can mean. Without `isBounded`, it may also lie before the first. */
interface Dispute {
  readonly from: LogIndex;
  readonly to: LogIndex;
  readonly isBounded: boolean;
  /** Set if the repository has several timelines. */
  readonly timeline: number | undefined;
}

/** The entry that `--before` means depends on which clock was right. */
export class ClockDoubtError extends RefusedError {
  /** The flags that take the place of `--before`, for each side. */
  readonly targets: readonly { readonly until: LogIndex; readonly timeline: number | undefined }[];

  constructor(timeMs: number, { from, to, isBounded, timeline }: Dispute) {
    const targets = [...new Set([from, to])].map((until) => ({ until, timeline }));
    const [first, last] = targets.map((flags) => flagWords(flags).join(' '));
    const question = last === undefined ? `whether entry ${from}` : `which of the entries ${from} to ${to}`;
    const ways =
      last === undefined
        ? first
        : `${first}, which may drop earlier writes, or ${last}, which may keep later ones, or an entry between them`;
    const limit = isBounded ? '' : `. The snapshot at entry ${from} may itself be from after that time`;
    super(
      'clock-in-doubt',
      `the clocks that dated the backup disagree, so it is not known ${question} was the last one before ${showTime(timeMs)}`,
      `Instead of --before, give ${ways}${limit}. inspect history shows what each entry has changed`,
    );
    this.targets = targets;
  }
}
