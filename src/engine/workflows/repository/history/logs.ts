import type { LogIndex } from '../../../model/raft.ts';
import type { Expired } from '../record.ts';
import type { Segment, Tip } from '../segment.ts';
import { type ClockNote, DoubtFinder } from './clock-doubts.ts';
import type { Span, StoredLog } from './types.ts';

/** A member's log has to agree with the ends of this many segments to continue them. */
const KEPT_TIPS = 4;

/**
 * Condenses the listing of the log, which can have a million names, into a few spans. The first segment of a history
 * stays a span of its own, and so do those next to a gap or a snapshot, because their times and terms matter.
 */
export class LogSummary {
  private readonly found = new Map<
    string,
    { history: string; spans: Span[]; tips: Tip[]; joinedFrom?: LogIndex; mayGrow: boolean; finder: DoubtFinder }
  >();

  /** @param cuts The indexes of the snapshots. */
  constructor(
    private readonly cuts: readonly LogIndex[],
    private readonly expired: Expired,
    private readonly clockNotes: ReadonlyMap<string, readonly ClockNote[]> = new Map(),
  ) {}

  /** Takes the segments in the order of their names. */
  add({ history, first, tip, atMs, isJoined }: Segment): void {
    if (isExpired({ history, tip }, this.expired)) return;
    const log = this.found.get(history) ?? {
      history,
      spans: [],
      tips: [],
      mayGrow: false,
      finder: new DoubtFinder(this.clockNotes.get(history) ?? []),
    };
    this.found.set(history, log);
    if (isJoined) log.joinedFrom = first;
    const last = log.spans.at(-1);
    // It was uploaded twice, or has been joined.
    if (last !== undefined && tip.index <= last.tip.index) return;
    log.finder.add(first, tip.index, atMs);
    log.tips = [...log.tips.slice(1 - KEPT_TIPS), tip];
    const isPlain =
      last !== undefined &&
      first <= last.tip.index + 1 &&
      !this.cuts.some((cut) => first - 1 <= cut && cut <= tip.index);
    if (isPlain && log.mayGrow) log.spans[log.spans.length - 1] = { first: last.first, tip, atMs };
    else log.spans.push({ first, tip, atMs });
    log.mayGrow = isPlain;
  }

  get logs(): StoredLog[] {
    return Array.from(this.found.values(), ({ mayGrow: _, finder: { doubts }, ...log }) => {
      const clockNotes = this.clockNotes.get(log.history);
      return { ...log, ...(clockNotes && { clockNotes }), ...(doubts.length > 0 && { doubts }) };
    });
  }
}

export function isExpired({ history, tip }: { history: string; tip: Pick<Tip, 'index'> }, { logs }: Expired): boolean {
  return Object.hasOwn(logs, history) && tip.index < (logs[history] ?? 0);
}

/** The spans before and after the entry of a snapshot. */
export function findNeighbours({ spans }: StoredLog, index: LogIndex) {
  return {
    before: spans.findLast(({ tip }) => tip.index < index),
    ending: spans.find(({ tip }) => tip.index === index),
    after: spans.find(({ tip }) => tip.index > index),
  };
}

/** The last span that can be reached from a snapshot without crossing a gap. */
export function findReach({ spans }: StoredLog, index: LogIndex): Span | undefined {
  let reached: Span | undefined;
  for (const span of spans)
    if (span.tip.index >= index && span.first <= (reached?.tip.index ?? index) + 1) reached = span;
  return reached;
}

/** Whether the log holds the entry of a snapshot or the next one, and their terms allow it to be of that log. */
export function fitsLog(log: StoredLog, { index, term }: { index: LogIndex; term: number | null }): boolean {
  if (findReach(log, index) === undefined) return false;
  const { before, ending, after } = findNeighbours(log, index);
  const [lowest, highest] = [(ending ?? before)?.tip.term ?? 0, (ending ?? after)?.tip.term ?? Infinity];
  return term === null || (lowest <= term && term <= highest);
}
