import { addToGroup, findFirst } from '../../../model/collections.ts';
import type { LogIndex } from '../../../model/raft.ts';
import type { Expired, SnapshotRecord } from '../record.ts';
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

  private readonly cuts: readonly LogIndex[];

  /** @param cuts The indexes of the snapshots. */
  constructor(
    cuts: readonly LogIndex[],
    private readonly expired: Expired,
    private readonly clockNotes: ReadonlyMap<string, readonly ClockNote[]> = new Map(),
  ) {
    this.cuts = cuts.toSorted((a, b) => a - b);
  }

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
    const nextCut = this.cuts[findFirst(this.cuts, (cut) => cut >= first - 1)] ?? Infinity;
    const isPlain = last !== undefined && first <= last.tip.index + 1 && nextCut > tip.index;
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

/** The spans before and after the entry of a snapshot. `earlier` is the number of those before it. */
export function findNeighbours({ spans }: StoredLog, index: LogIndex) {
  const earlier = findFirst(spans, ({ tip }) => tip.index >= index);
  const ending = spans[earlier]?.tip.index === index ? spans[earlier] : undefined;
  return { earlier, before: spans[earlier - 1], ending, after: spans[ending === undefined ? earlier : earlier + 1] };
}

/** For each span, the lowest entry at which it or a later one begins, and the last span to which it leads. */
type Links = { lowest: LogIndex; reached: Span }[];
const LINKS = new WeakMap<readonly Span[], Links>();

function linkSpans(spans: readonly Span[]): Links {
  const known = LINKS.get(spans);
  if (known !== undefined) return known;
  const links = spans.map((span) => ({ lowest: span.first, reached: span }));
  links.reduceRight((later, link) => (link.lowest = Math.min(later, link.lowest)), Infinity);
  for (const link of links.toReversed()) link.reached = follow(links, link.reached.tip.index)?.reached ?? link.reached;
  LINKS.set(spans, links);
  return links;
}

/** The link of the last span that begins no later than directly after an entry. */
function follow(links: Links, index: LogIndex): Links[number] | undefined {
  return links[findFirst(links, ({ lowest }) => lowest > index + 1) - 1];
}

/** The last span that can be reached from a snapshot without crossing a gap. */
export function findReach({ spans }: StoredLog, index: LogIndex): Span | undefined {
  const reached = follow(linkSpans(spans), index)?.reached;
  return reached !== undefined && reached.tip.index >= index ? reached : undefined;
}

/** Says which logs and snapshots fit each other. A log is compared only with the snapshots between its ends. */
export function matchLogs(logs: readonly StoredLog[], records: readonly SnapshotRecord[]) {
  const sorted = records.toSorted((a, b) => a.index - b.index);
  const listFitting = (log: StoredLog): SnapshotRecord[] => {
    const [first, last] = [linkSpans(log.spans)[0]?.lowest ?? Infinity, log.spans.at(-1)?.tip.index ?? 0];
    const [from, to] = [first - 1, last + 1].map((end) => findFirst(sorted, ({ index }) => index >= end));
    return sorted.slice(from, to).filter((record) => fitsLog(log, record));
  };
  const [recordsOf, logsOf] = [new Map<StoredLog, SnapshotRecord[]>(), new Map<SnapshotRecord, StoredLog[]>()];
  for (const log of logs) {
    const fitting = listFitting(log);
    recordsOf.set(log, fitting);
    for (const record of fitting) addToGroup(logsOf, record, log);
  }
  return { recordsOf, logsOf };
}

/** Whether the log holds the entry of a snapshot or the next one, and their terms allow it to be of that log. */
export function fitsLog(log: StoredLog, { index, term }: { index: LogIndex; term: number | null }): boolean {
  if (findReach(log, index) === undefined) return false;
  const { before, ending, after } = findNeighbours(log, index);
  const [lowest, highest] = [(ending ?? before)?.tip.term ?? 0, (ending ?? after)?.tip.term ?? Infinity];
  return term === null || (lowest <= term && term <= highest);
}
