import { addToGroup, groupBy, maxOf, minOf } from '../../../model/collections.ts';
import type { LogIndex } from '../../../model/raft.ts';
import { type ClockDoubt, type TimeRange, toDoubt, widenTime } from '../../../operations/replay/clock-doubt.ts';
import { parseHistory, type Shipped, type SnapshotRecord, tagCluster, timeInName, withoutSuffix } from '../record.ts';
import { listFindings } from './findings.ts';
import { type Derived, deriveTimelines } from './format-1.ts';
import { findNeighbours, findReach, fitsLog, matchLogs } from './logs.ts';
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
  const objects = groupBy(unrecorded, withoutSuffix);
  const rebuilt = new Set(
    logs.flatMap((log) => {
      const object = objects.get(parseHistory(log.history).snapshot)?.[0];
      return rebuildRecord(log, numberLog(log), object, contents) ?? [];
    }),
  );
  const [recordsIn, logsIn] = [groupBy([...contents.records, ...rebuilt], numberRecord), groupBy(logs, numberLog)];
  const reports = listReports(contents);

  const numbers = [...new Set([...recordsIn.keys(), ...logsIn.keys()])].sort((a, b) => b - a);
  const timelines = numbers.map((number) => {
    const [own, members] = [logsIn.get(number) ?? [], recordsIn.get(number) ?? []];
    const clusterIds = new Set([null, ...members.map(({ clusterId }) => clusterId)]);
    const named = new Map(own.map((log) => [log.history, log]));
    const context = { contents, derived, reports, nowMs, number, logs: named, clusterIds, ...matchLogs(own, members) };
    return buildTimeline(
      members.map((record) => buildBackup(record, rebuilt.has(record), context)),
      context,
    );
  });
  const explained = new Set(Array.from(rebuilt, ({ object }) => object));

  const [{ refusal }, [newest]] = [contents, timelines];
  // Whatever is stored after a refusal has either lifted it, or comes from the old cluster, which is back.
  const isStanding = refusal && (newest?.number ?? 0) <= refusal.timeline && (newest?.end.index ?? 0) <= refusal.index;
  const catalog = {
    contents,
    timelines,
    backups: timelines.flatMap(({ backups }) => backups),
    strays: unrecorded.filter((name) => !explained.has(name)),
    lastStored: contents.records.reduceRight(
      (last, { object }) => (object > last && !isFuture(timeInName(object), nowMs) ? object : last),
      '',
    ),
    reports,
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
function rebuildRecord(log: StoredLog, timeline: number, object: string | undefined, contents: Contents) {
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

interface Context extends ReturnType<typeof matchLogs>, Pick<Catalog, 'reports'> {
  readonly contents: Contents;
  readonly derived: Derived;
  readonly nowMs: number;
  /** The timeline, its logs by their names, and the ids under which its cluster is known. */
  readonly number: number;
  readonly logs: ReadonlyMap<string, StoredLog>;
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

function measureWithLog(record: SnapshotRecord, log: StoredLog, { reports, nowMs }: Context): Extent {
  const { index } = record;
  const reached = findReach(log, index);
  const lastIndex = reached?.tip.index ?? index;
  const shipped = reports.get(log.history) ?? null;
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
    lowMs: maxOf(times.map(({ lowMs }) => lowMs)),
    highMs: maxOf(times.map(({ highMs }) => highMs)),
  };
}

/**
 * Returns when a snapshot was taken. If its own clock contradicts the log around it, the shipper's clock counts.
 * @param completeAtMs When the shipper last found the log complete, or 0.
 */
function dateSnapshot(record: SnapshotRecord, log: StoredLog, completeAtMs: number, nowMs: number): number {
  const takenMs = Date.parse(record.takenAt);
  const { earlier, ending, after } = findNeighbours(log, record.index);
  const shippedMs = (ending ?? after)?.atMs;
  // The segments of a backlog all have the time of the catch-up. Only the last of them ended the log at that time.
  let before = earlier - 1;
  while (before >= 0 && log.spans[before]?.atMs === shippedMs) before--;
  const earliestMs = log.spans[before]?.atMs ?? (log.history === record.history ? 0 : timeInName(log.history));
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

/** The next history overwrites the lease, so its record keeps the last report on the one before. */
function listReports({ shipped, records }: Contents): Catalog['reports'] {
  const reports = [shipped, ...records.map(({ previous }) => previous)].filter((report) => report != null);
  reports.sort((a, b) => a.index - b.index || a.completeAtMs - b.completeAtMs);
  return new Map(reports.map((report) => [report.history, report]));
}

/** Any log of the timeline can continue a snapshot, if it is encrypted to the same keys. The longest one is chosen. */
function chooseLog(record: SnapshotRecord, context: Context): StoredLog | undefined {
  const { logs, logsOf, derived, clusterIds, contents } = context;
  const own = record.history ?? derived.histories.get(record.object);
  const named = own === undefined ? undefined : logs.get(own);
  // A gap after a snapshot is damage in its own log, unless a prune has made it.
  const owned = named !== undefined && (!isThinned(contents, record) || fitsLog(named, record)) ? [named] : [];
  if (record.timeline === undefined) return owned[0];
  const tags = Array.from(clusterIds, (clusterId) => tagCluster({ clusterId, recipients: record.recipients }));
  const fitting = (logsOf.get(record) ?? []).filter(({ history }) => tags.some((tag) => history.endsWith(tag)));
  const reach = (log: StoredLog): LogIndex => findReach(log, record.index)?.tip.index ?? record.index;
  const rank = ({ history }: StoredLog): number =>
    history === own ? 2 : history === contents.shipped?.history ? 1 : 0;
  return [...owned, ...fitting].sort((a, b) => reach(a) - reach(b) || rank(a) - rank(b)).at(-1);
}

function buildTimeline(unsorted: readonly Backup[], context: Context): Timeline {
  const { number, logs, nowMs } = context;
  const sorted = unsorted.toSorted(
    (a, b) =>
      Number(a.isUnplaced) - Number(b.isUnplaced) ||
      b.record.index - a.record.index ||
      (a.record.object < b.record.object ? 1 : -1),
  );
  // If a later snapshot has the same last entry, nothing was written in between.
  const dated = sorted.filter(({ fromMs, isUnplaced }) => !isUnplaced && !isFuture(fromMs, nowMs));
  const latestAt = new Map(
    Array.from(
      groupBy(dated, ({ record }) => record.index),
      ([index, equal]) => {
        const last = findLatest(equal.map(({ doubts, fromMs }) => widenTime(doubts, index, fromMs)));
        return [index, { lastMs: maxOf(equal.map(({ fromMs }) => fromMs)), last }];
      },
    ),
  );
  const backups = sorted.map((backup) => {
    const later = latestAt.get(backup.lastIndex);
    if (later === undefined) return backup;
    return { ...backup, lastMs: Math.max(backup.lastMs, later.lastMs), last: findLatest([backup.last, later.last]) };
  });
  const placed = backups.filter(({ isUnplaced }) => !isUnplaced);
  const users = new Map<string | null, Backup[]>();
  for (const backup of placed)
    for (const history of new Set([backup.history, backup.isThinned ? null : backup.record.history]))
      addToGroup(users, history, backup);
  const placedRecords = new Set(placed.map(({ record }) => record));
  const histories = Array.from(logs.values(), (log) => {
    const fitting = (context.recordsOf.get(log) ?? []).filter((record) => placedRecords.has(record));
    return buildHistory(log, users.get(log.history) ?? [], fitting, context);
  }).sort((a, b) => b.end.index - a.end.index);

  const ends: Timeline['end'][] = [
    ...(placed.length > 0 || histories.length > 0 ? placed : backups).map(({ record: { index, term }, fromMs }) => ({
      index,
      term,
      atMs: fromMs,
    })),
    ...histories.map(({ end, spans }) => ({ ...end, term: spans.at(-1)?.tip.term ?? null })),
  ];
  const end = ends.reduce((best, each) => ((each.index - best.index || each.atMs - best.atMs) > 0 ? each : best));
  const term = maxOf(ends.map((each) => each.term ?? -1));
  return {
    number,
    backups,
    histories,
    ranges: mergeRanges(placed.filter(isUsable)),
    end: { ...end, term: term < 0 ? null : term },
  };
}

/** @param users The backups that it continues, or that began it. @param fitting The snapshots that it could continue. */
function buildHistory(
  log: StoredLog,
  users: readonly Backup[],
  fitting: readonly SnapshotRecord[],
  { number: timeline, reports }: Context,
): History {
  const shipped = reports.get(log.history) ?? null;
  const [first, last] = [log.spans[0], log.spans.at(-1)];
  const ends: Point[] = [
    { index: 0, atMs: timeInName(log.history) || 0 },
    ...users.flatMap(({ record, fromMs }) => (record.history === null ? [] : [{ index: record.index, atMs: fromMs }])),
    ...(last === undefined ? [] : [{ index: last.tip.index, atMs: last.atMs }]),
    ...(shipped === null ? [] : [{ index: shipped.index, atMs: shipped.completeAtMs }]),
  ];
  const end = ends.reduce((a, b) => (b.index >= a.index ? { index: b.index, atMs: Math.max(a.atMs, b.atMs) } : a));
  // A snapshot that another log carries further still explains this one.
  const lowest = minOf([...users.map(({ record }) => record), ...fitting].map(({ index }) => index));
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
    const last = ranges.at(-1);
    const end = { to, ...(seenMs > lastMs && { seenMs }) };
    if (last === undefined || from.index > last.to.index) ranges.push({ from, ...end, clusterId: record.clusterId });
    else if ((to.index - last.to.index || to.atMs - last.to.atMs) > 0)
      ranges[ranges.length - 1] = { from: last.from, ...end, clusterId: last.clusterId };
  }
  return ranges.reverse();
}
