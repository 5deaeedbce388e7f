// Works out which times of a stored log are in doubt.
import type { LogIndex } from '../../../model/raft.ts';
import { type ClockDoubt, FALL_MS, toDoubt, widenTime } from '../../../operations/replay/clock-doubt.ts';

/** From this entry until the next note, the shipper's clock was so far ahead of the servers'. With 0, they agreed. */
export interface ClockNote {
  readonly from: LogIndex;
  readonly aheadMs: number;
}

/** The notes that count for an entry. There are several if an upload was repeated after the clock had changed. */
export function findNotesAt(notes: readonly ClockNote[], index: LogIndex): ClockNote[] {
  const from = notes.findLast((note) => note.from <= index)?.from;
  return notes.filter((note) => note.from === from);
}

/** Adds to the notes of a history the falls of its times that they do not explain, as in the log of an older release. */
export class DoubtFinder {
  private readonly noted: ClockDoubt[];
  private reachedMs = -Infinity;
  /** The first entry of the last fall, and the entries whose times were below an earlier one. */
  private lastFall = 0;
  private readonly fallen: { from: LogIndex; to: LogIndex }[] = [];
  private previousMs = -Infinity;

  /** @param notes In index order. */
  constructor(notes: readonly ClockNote[]) {
    this.noted = notes
      .filter(({ aheadMs }) => aheadMs !== 0)
      .map(({ from, aheadMs }) =>
        toDoubt(from, (notes.find((next) => next.from > from)?.from ?? Infinity) - 1, aheadMs),
      );
  }

  /** Takes the segments in index order. */
  add(first: LogIndex, last: LogIndex, atMs: number): void {
    const { lowMs, highMs } = widenTime(this.noted, last, atMs);
    const isFall = highMs < this.previousMs - FALL_MS;
    if (isFall) this.lastFall = first;
    if (highMs < this.reachedMs - FALL_MS) {
      const open = this.fallen.at(-1);
      if (open !== undefined && first <= open.to + 1) open.to = last;
      else this.fallen.push({ from: first, to: last });
    }
    [this.previousMs, this.reachedMs] = [lowMs, Math.max(this.reachedMs, lowMs)];
  }

  /** Either the times before a fall were too late, since nobody knows when, or those after it are too early. */
  get doubts(): ClockDoubt[] {
    return [
      ...this.noted,
      ...(this.lastFall === 0 ? [] : [toDoubt(0, this.lastFall - 1, Infinity)]),
      ...this.fallen.map(({ from, to }) => toDoubt(from, to, -Infinity)),
    ];
  }
}
