import type { LogIndex } from '../../../model/raft.ts';
import { type ClockDoubt, type TimeRange, toDoubt, widenTime } from '../../../operations/replay/clock-doubt.ts';
import { parseHistory, type Shipped, type SnapshotRecord, tagCluster, timeInName, withoutSuffix } from '../record.ts';
import { listFindings } from './findings.ts';
import { type Derived, deriveTimelines } from './format-1.ts';
import { findNeighbours, findReach, fitsLog } from './logs.ts';
import {
  type Backup,
  type Catalog,
  type Contents,
  type History,
  isFuture,
  isThinned,
  isUsable,
  type Point,
  type Range,
  type StoredLog,
  type Timeline,
} from './types.ts';

/** Stands for the recipients of an encrypted snapshot whose record is lost. */
const UNKNOWN_RECIPIENT = 'a key that is not recorded';

/**
 * Works out the timelines of a repository, what can be restored from them, and what cannot be explained. Every command
 * uses this one answer. The order is by timeline and index. `nowMs` serves only to recognise a time in the future.
 */
export function buildCatalog(contents: Contents, nowMs: number): Catalog {
  const logs = listLogs(contents);
  const derived = deriveTimelines(contents, logs, nowMs);
  const numberLog = ({ history }: StoredLog) => parseHistory(history).timeline ?? derived.timelines.get(history) ?? 0;
  const numberRecord = ({ timeline, object }: SnapshotRecord) => timeline ?? derived.timelines.get(object) ?? 0;

  const recorded = new Set([
    ...contents.records.map(({ object }) => withoutSuffix(object)),
    ...contents.expired.snapshots,
  ]);
  const unrecorded = [...contents.sizes.keys()].filter(
    (name) => /-[0-9a-f]{8}\.snap(?:\.age)?$/.test(name) && !recorded.has(withoutSuffix(name)),
  );
  const rebuilt = logs.flatMap((log) => rebuildRecord(log, numberLog(log), unrecorded, contents) ?? []);
  const records = [...contents.records, ...rebuilt];

  const numbers = [...new Set([...records.map(numberRecord), ...logs.map(numberLog)])].sort((a, b) => b - a);
  const timelines = numbers.map((number) => {
    const own = logs.filter((log) => numberLog(log) === number);
    const members = records.filter((record) => numberRecord(record) === number);
    const clusterIds = new Set([null, ...members.map(({ clusterId }) => clusterId)]);
    const context = { contents, derived, nowMs, number, logs: own, clusterIds };
    return buildTimeline(
      members.map((record) => buildBackup(record, rebuilt.includes(record), context)),
      context,
    );
  });

  const [{ refusal }, [newest]] = [contents, timelines];
  // Whatever is stored after a refusal has either lifted it, or comes from the old cluster, which is back.
  const isStanding = refusal && (newest?.number ?? 0) <= refusal.timeline && (newest?.end.index ?? 0) <= refusal.index;
  const catalog = {
    contents,
    timelines,
    backups: timelines.flatMap(({ backups }) => backups),
    strays: unrecorded.filter((name) => !rebuilt.some(({ object }) => object === name)),
    refusal: isStanding === true ? refusal : null,
    nowMs,
  };
  return { ...catalog, findings: listFindings(catalog) };
}

/** A history exists from its snapshot on, also without a segment. The lease can name one of which nothing is left. */
function listLogs({ logs, records, shipped, sizes }: Contents): StoredLog[] {
  const named = new Set(records.flatMap((record) => (isThinned({ sizes }, record) ? [] : (record.history ?? []))));
  if (shipped !== null) {
    const { timeline } = parseHistory(shipped.history);
    const isLater = (record: SnapshotRecord): boolean =>
      timeline === undefined
        ? record.timeline !== undefined || timeInName(record.object) > timeInName(shipped.history)
        : record.unplacedAt === undefined && ((record.timeline ?? 0) - timeline || record.index - shipped.index) >= 0;
    if (!records.some(isLater)) named.add(shipped.history);
  }
  for (const { history } of logs) named.delete(history);
  const empty = Array.from(named, (history) => ({ history, spans: [], tips: [] }));
  return [...logs, ...empty].sort((a, b) => (a.history < b.history ? -1 : 1));
}

/** A history is named after its snapshot and begins directly after it, so a lost record need not cost any data. */
function rebuildRecord(log: StoredLog, timeline: number, unrecorded: readonly string[], contents: Contents) {
  const object = unrecorded.find((name) => withoutSuffix(name) === parseHistory(log.history).snapshot);
  const [first] = log.spans;
  if (object === undefined || first === undefined || Number.isNaN(timeInName(object))) return undefined;
  if (isThinned(contents, { object })) return undefined;
  const record: SnapshotRecord = {
    format: 1,
    object,
    bytes: contents.sizes.get(object) ?? 0,
    sha256: '',
    recipients: object.endsWith('.age') ? [UNKNOWN_RECIPIENT] : [],
    takenAt: new Date(timeInName(object)).toISOString(),
    product: contents.records[0]?.product ?? '',
    clusterId: null,
    members: [],
    addresses: [],
    index: first.first - 1,
    term: null,
    revision: null,
    history: log.history,
    timeline,
  };
  return record;
}

interface Context {
  readonly contents: Contents;
  readonly derived: Derived;
  readonly nowMs: number;
  /** The timeline, its logs, and the ids under which its cluster is known. */
  readonly number: number;
  readonly logs: readonly StoredLog[];
  readonly clusterIds: ReadonlySet<string | null>;
}

function buildBackup(record: SnapshotRecord, isRebuilt: boolean, context: Context): Backup {
  const unplacedAt = record.unplacedAt ?? context.derived.unplacedAt.get(record.object);
  const isUnplaced = unplacedAt !== undefined;
  const log = isUnplaced ? undefined : chooseLog(record, context);
  return {
    record: isUnplaced ? { ...record, unplacedAt } : record,
    timeline: context.number,
    ...(log === undefined ? measureAlone(record) : measureWithLog(record, log, context)),
    defect: findDefect(record, context.contents) ?? (isRebuilt ? 'no-record' : null),
    isUnplaced,
    isThinned: isThinned(context.contents, record),
  };
}

/** The entries and the period that can be restored from a snapshot. */
type Extent = Pick<
  Backup,
  'history' | 'logFrom' | 'lastIndex' | 'shippedTo' | 'fromMs' | 'lastMs' | 'seenMs' | 'doubts' | 'last'
>;

function measureAlone(record: SnapshotRecord): Extent {
  const { index, takenAt } = record;
  const takenMs = Date.parse(takenAt);
  const doubts = doubtSnapshot(record, takenMs);
  const times = { fromMs: takenMs, lastMs: takenMs, seenMs: takenMs, doubts, last: widenTime(doubts, index, takenMs) };
  return { history: null, logFrom: index + 1, lastIndex: index, shippedTo: index, ...times };
}

function measureWithLog(record: SnapshotRecord, log: StoredLog, { contents, nowMs }: Context): Extent {
  const { index } = record;
  const reached = findReach(log, index);
  const lastIndex = reached?.tip.index ?? index;
  const shipped = findShipped(contents, log.history);
  const completeAtMs = shipped?.index === lastIndex ? shipped.completeAtMs : 0;
  const fromMs = dateSnapshot(record, log, completeAtMs, nowMs);
  const provenToMs = Math.min(reached?.atMs ?? 0, shipped?.provenToMs ?? Infinity);
  const doubts = [...(log.doubts ?? []), ...doubtSnapshot(record, fromMs, log)];
  return {
    doubts,
    last: findLatest([widenTime(doubts, index, fromMs), ...widenEnd(doubts, lastIndex, shipped, provenToMs)]),
    history: log.history,
    logFrom: findNeighbours(log, index).after?.first ?? index + 1,
    lastIndex,
    shippedTo: Math.max(index, log.spans.at(-1)?.tip.index ?? 0, shipped?.index ?? 0),
    fromMs,
    lastMs: Math.max(fromMs, provenToMs, completeAtMs),
    seenMs: Math.max(fromMs, reached?.atMs ?? 0),
  };
}

/** @param fromMs The date that counts for it, which may be that of the segment after it. */
function doubtSnapshot(
  { index, takenAt, clockAheadMs }: SnapshotRecord,
  fromMs: number,
  log?: StoredLog,
): ClockDoubt[] {
  const takenMs = Date.parse(takenAt);
  const after = log === undefined || fromMs === takenMs ? undefined : findNeighbours(log, index).after;
  const { lowMs, highMs } = widenTime(after?.atMs === fromMs ? (log?.doubts ?? []) : [], after?.tip.index ?? 0, fromMs);
  const others = [lowMs, highMs, clockAheadMs === undefined ? fromMs : takenMs - clockAheadMs];
  return others.filter((otherMs) => otherMs !== fromMs).map((otherMs) => toDoubt(index, index, fromMs - otherMs));
}

/** The times at which the last segment and the last proof found the log at its end. */
function widenEnd(doubts: readonly ClockDoubt[], index: LogIndex, shipped: Shipped | null, provenToMs: number) {
  const ofProof = toDoubt(index, index, shipped?.clockAheadMs ?? 0);
  return [
    widenTime(shipped?.provenToMs === provenToMs ? [...doubts, ofProof] : doubts, index, provenToMs),
    widenTime([ofProof], index, shipped?.index === index ? shipped.completeAtMs : 0),
  ];
}

function findLatest(times: readonly TimeRange[]): TimeRange {
  return {
    lowMs: Math.max(...times.map(({ lowMs }) => lowMs)),
    highMs: Math.max(...times.map(({ highMs }) => highMs)),
  };
}

/**
 * Returns when a snapshot was taken. If its own clock contradicts the log around it, the shipper's clock counts.
 * @param completeAtMs When the shipper last found the log complete, or 0.
 */
function dateSnapshot(record: SnapshotRecord, log: StoredLog, completeAtMs: number, nowMs: number): number {
  const takenMs = Date.parse(record.takenAt);
  const { ending, after } = findNeighbours(log, record.index);
  const shippedMs = (ending ?? after)?.atMs;
  // The segments of a backlog all have the time of the catch-up. Only the last of them ended the log at that time.
  const before = log.spans.findLast(({ tip, atMs }) => tip.index < record.index && atMs !== shippedMs);
  const earliestMs = before?.atMs ?? (log.history === record.history ? 0 : timeInName(log.history));
  const isWrong = isFuture(takenMs, nowMs) || takenMs < earliestMs || takenMs > (after?.atMs ?? Infinity);
  if (!isWrong) return takenMs;
  return shippedMs ?? (completeAtMs || takenMs);
}

function findDefect({ object, bytes }: SnapshotRecord, { sizes, damaged }: Contents): Backup['defect'] {
  const size = sizes.get(object);
  if (size === undefined) return 'no-object';
  if (size !== bytes) return 'wrong-size';
  return damaged.has(object) ? 'damaged' : null;
}

/** The last report on a history. The next history overwrites the lease, so its record keeps that report. */
export function findShipped({ shipped, records }: Contents, history: string | undefined): Shipped | null {
  const reports = [shipped, ...records.map(({ previous }) => previous)].flatMap((report) =>
    report != null && report.history === history ? [report] : [],
  );
  return reports.sort((a, b) => a.index - b.index || a.completeAtMs - b.completeAtMs).at(-1) ?? null;
}

/** Any log of the timeline can continue a snapshot, if it is encrypted to the same keys. The longest one is chosen. */
function chooseLog(record: SnapshotRecord, { logs, derived, clusterIds, contents }: Context): StoredLog | undefined {
  const own = record.history ?? derived.histories.get(record.object);
  // A gap after a snapshot is damage in its own log, unless a prune has made it.
  const isOwn = (log: StoredLog): boolean =>
    log.history === own && (!isThinned(contents, record) || fitsLog(log, record));
  if (record.timeline === undefined) return logs.find(isOwn);
  const tags = Array.from(clusterIds, (clusterId) => tagCluster({ clusterId, recipients: record.recipients }));
  const fits = (log: StoredLog): boolean => tags.some((tag) => log.history.endsWith(tag)) && fitsLog(log, record);
  const reach = (log: StoredLog): LogIndex => findReach(log, record.index)?.tip.index ?? record.index;
  const rank = ({ history }: StoredLog): number =>
    history === own ? 2 : history === contents.shipped?.history ? 1 : 0;
  return logs
    .filter((log) => isOwn(log) || fits(log))
    .sort((a, b) => reach(a) - reach(b) || rank(a) - rank(b))
    .at(-1);
}

function buildTimeline(unsorted: readonly Backup[], { number, logs, contents, nowMs }: Context): Timeline {
  const sorted = unsorted.toSorted(
    (a, b) =>
      Number(a.isUnplaced) - Number(b.isUnplaced) ||
      b.record.index - a.record.index ||
      (a.record.object < b.record.object ? 1 : -1),
  );
  // If a later snapshot has the same last entry, nothing was written in between.
  const backups = sorted.map((backup) => {
    const equal = sorted.filter(
      ({ record, fromMs, isUnplaced }) => record.index === backup.lastIndex && !isUnplaced && !isFuture(fromMs, nowMs),
    );
    const later = equal.map(({ doubts, record, fromMs }) => widenTime(doubts, record.index, fromMs));
    const lastMs = Math.max(backup.lastMs, ...equal.map(({ fromMs }) => fromMs));
    return { ...backup, lastMs, last: findLatest([backup.last, ...later]) };
  });
  const placed = backups.filter(({ isUnplaced }) => !isUnplaced);
  const histories = logs
    .map((log) => buildHistory(log, number, placed, contents))
    .sort((a, b) => b.end.index - a.end.index);

  const ends: Timeline['end'][] = [
    ...(placed.length > 0 || histories.length > 0 ? placed : backups).map(({ record: { index, term }, fromMs }) => ({
      index,
      term,
      atMs: fromMs,
    })),
    ...histories.map(({ end, spans }) => ({ ...end, term: spans.at(-1)?.tip.term ?? null })),
  ];
  const end = ends.reduce((best, each) => ((each.index - best.index || each.atMs - best.atMs) > 0 ? each : best));
  const term = Math.max(-1, ...ends.map((each) => each.term ?? -1));
  return {
    number,
    backups,
    histories,
    ranges: mergeRanges(placed.filter(isUsable)),
    end: { ...end, term: term < 0 ? null : term },
  };
}

function buildHistory(log: StoredLog, timeline: number, backups: readonly Backup[], contents: Contents): History {
  const shipped = findShipped(contents, log.history);
  const users = backups.filter(
    (backup) => backup.history === log.history || (backup.record.history === log.history && !backup.isThinned),
  );
  const [first, last] = [log.spans[0], log.spans.at(-1)];
  const ends: Point[] = [
    { index: 0, atMs: timeInName(log.history) || 0 },
    ...users.flatMap(({ record, fromMs }) => (record.history === null ? [] : [{ index: record.index, atMs: fromMs }])),
    ...(last === undefined ? [] : [{ index: last.tip.index, atMs: last.atMs }]),
    ...(shipped === null ? [] : [{ index: shipped.index, atMs: shipped.completeAtMs }]),
  ];
  const end = ends.reduce((a, b) => (b.index >= a.index ? { index: b.index, atMs: Math.max(a.atMs, b.atMs) } : a));
  // A snapshot that another log carries further still explains this one.
  const explaining = backups.filter((backup) => users.includes(backup) || fitsLog(log, backup.record));
  const lowest = Math.min(...explaining.map(({ record }) => record.index));
  const isOrphaned = first !== undefined && first.tip.index < lowest;
  const orphaned = isOrphaned ? { from: first.first, to: Math.min(lowest, end.index) } : null;
  return { ...log, timeline, end, orphaned };
}

/** Takes the backups with the highest index first. */
function mergeRanges(backups: readonly Backup[]): Range[] {
  const ranges: Range[] = [];
  for (const { record, fromMs, lastIndex, lastMs, seenMs } of backups.toReversed()) {
    const [from, to] = [
      { index: record.index, atMs: fromMs },
      { index: lastIndex, atMs: lastMs },
    ];
    const last = ranges[0];
    const end = { to, ...(seenMs > lastMs && { seenMs }) };
    if (last === undefined || from.index > last.to.index) ranges.unshift({ from, ...end, clusterId: record.clusterId });
    else if ((to.index - last.to.index || to.atMs - last.to.atMs) > 0)
      ranges[0] = { from: last.from, ...end, clusterId: last.clusterId };
  }
  return ranges;
}
