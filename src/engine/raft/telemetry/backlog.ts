import type { LogIndex } from '../core/types.ts';

/** Marks closer than this share the time of the first. */
const GRAIN_MS = 50;
const MAX_MARKS = 10_000;

/** Since when a member knows of entries that it has not applied. */
export class Backlog {
  private readonly marks: { upTo: LogIndex; readonly sinceMs: number }[] = [];

  constructor(private readonly nowMs: () => number = () => performance.now()) {}

  update(known: LogIndex, applied: LogIndex): void {
    while (this.marks[0] !== undefined && this.marks[0].upTo <= applied) this.marks.shift();
    const last = this.marks.at(-1);
    if (known <= (last?.upTo ?? applied)) return;
    const nowMs = this.nowMs();
    if (last !== undefined && (nowMs - last.sinceMs < GRAIN_MS || this.marks.length === MAX_MARKS)) last.upTo = known;
    else this.marks.push({ upTo: known, sinceMs: nowMs });
  }

  /** What an earlier leader announced beyond `commit` may never be committed. */
  cutAt(commit: LogIndex): void {
    for (const mark of this.marks) mark.upTo = Math.min(mark.upTo, commit);
  }

  /** Of the oldest entry that waits; 0 when none does. */
  get ageMs(): number {
    return this.marks[0] === undefined ? 0 : this.nowMs() - this.marks[0].sinceMs;
  }
}
