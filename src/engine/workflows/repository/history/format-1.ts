// Format 1 does not record timelines. They are derived here from positions, and from times where nothing else is known.
import { maxOf, minOf } from '../../../model/collections.ts';
import type { LogIndex } from '../../../model/raft.ts';
import { parseHistory, SKEW_MS, type SnapshotRecord, tagCluster, timeInName } from '../record.ts';
import { findNeighbours, matchLogs } from './logs.ts';
import { contradicts } from './placement.ts';
import { type Contents, isFuture, type StoredLog } from './types.ts';

/** The keys are the names of histories, and the objects of snapshots. */
export interface Derived {
  readonly timelines: ReadonlyMap<string, number>;
  /** The history that continues a snapshot. */
  readonly histories: ReadonlyMap<string, string>;
  readonly unplacedAt: ReadonlyMap<string, LogIndex>;
}

/** A snapshot with the log that continues it, or a log without a snapshot. */
interface Item {
  readonly record: SnapshotRecord | undefined;
  readonly log: StoredLog | undefined;
  readonly index: LogIndex;
  readonly beginsHistory: boolean;
  atMs: number;
}

interface Group {
  readonly items: Item[];
  /** The snapshots at its end that are behind it, and how far it went before them. */
  readonly unplaced: Map<Item, LogIndex>;
  /** How far the other items go, and the last record among them. */
  readonly end: { index: LogIndex; shippedMs: number };
  last?: SnapshotRecord | undefined;
}

/** @param logs All histories, including those of which only the name is known. */
export function deriveTimelines(contents: Contents, logs: readonly StoredLog[], nowMs: number): Derived {
  const items = listItems(contents, logs);
  const groups: Group[] = [];
  const groupOf = new Map<StoredLog, Group>();
  for (const item of items) {
    const shared = item.log && groupOf.get(item.log);
    if (shared === undefined) addItem(groups, item, contents, nowMs);
    else place(shared, item);
    // A new group may have taken the item before this one with it.
    const group = shared ?? (groups.at(-1) as Group);
    for (const { log } of group.items.slice(-2)) if (log !== undefined) groupOf.set(log, group);
  }

  const numbered = [
    ...contents.records.flatMap(({ timeline }) => timeline ?? []),
    ...logs.flatMap(({ history }) => parseHistory(history).timeline ?? []),
  ];
  const adopted = new Map(
    contents.records.flatMap(({ adopts = [], timeline = 0 }) => adopts.map((name) => [name, timeline] as const)),
  );
  const derived = { timelines: new Map(), histories: new Map(), unplacedAt: new Map() } satisfies Derived;
  // Everything of format 1 is older than anything of a later format.
  let next = numbered.length === 0 ? groups.length + 1 : minOf(numbered);
  for (const group of groups.toReversed()) {
    const names = group.items.flatMap(({ record, log }) => [record?.object ?? [], log?.history ?? []].flat());
    const number = names.map((name) => adopted.get(name)).find((each) => each !== undefined) ?? next - 1;
    next = Math.min(next, number);
    for (const name of names) derived.timelines.set(name, number);
    for (const [{ record }, index] of group.unplaced) derived.unplacedAt.set(record?.object, index);
  }
  for (const { record, log } of items) if (record && log) derived.histories.set(record.object, log.history);
  return derived;
}

/** In the order in which they were probably written. */
function listItems({ records, shipped }: Contents, all: readonly StoredLog[]): Item[] {
  const logs = all.filter(({ history }) => parseHistory(history).timeline === undefined);
  const old = records.filter(({ timeline }) => timeline === undefined);
  const [named, { logsOf }] = [new Map(logs.map((log) => [log.history, log])), matchLogs(logs, old)];
  const items: Item[] = old.map((record) => ({
    record,
    log:
      record.history === null
        ? logsOf.get(record)?.findLast((log) => mayContinue(record, log))
        : named.get(record.history),
    index: record.index,
    beginsHistory: record.history !== null,
    atMs: Date.parse(record.takenAt),
  }));
  const used = new Set(items.map(({ log }) => log));
  for (const log of logs)
    if (!used.has(log)) {
      const index = (log.spans[0]?.first ?? (shipped?.index ?? 0) + 1) - 1;
      items.push({ record: undefined, log, index, beginsHistory: true, atMs: timeInName(log.history) || 0 });
    }
  // The lease names the history that was begun last, whatever the clocks said.
  const lastMs = maxOf(items.flatMap(({ beginsHistory, atMs }) => (beginsHistory ? [atMs] : [])));
  const leased = items.find(({ record }) => shipped !== null && record?.history === shipped.history);
  if (leased !== undefined && leased.atMs < lastMs) leased.atMs = lastMs + 1;
  return items.sort((a, b) => a.atMs - b.atMs);
}

/** Whether a snapshot that no shipper took is of the cluster of a log that fits it, which was alive before and after it. */
function mayContinue(record: SnapshotRecord, log: StoredLog): boolean {
  if (!log.history.endsWith(tagCluster(record))) return false;
  const takenMs = Date.parse(record.takenAt);
  const { after } = findNeighbours(log, record.index);
  const wasAlive = timeInName(log.history) <= takenMs && takenMs <= (log.spans.at(-1)?.atMs ?? 0);
  return wasAlive && after !== undefined && takenMs <= after.atMs + SKEW_MS;
}

function addItem(groups: Group[], item: Item, contents: Contents, nowMs: number): void {
  function begin(...items: Item[]): void {
    const begun: Group = { items: [], unplaced: new Map(), end: { index: -Infinity, shippedMs: -Infinity } };
    groups.push(begun);
    for (const each of items) place(begun, each);
  }
  const group = groups.at(-1);
  if (group === undefined) return begin(item);
  const { end, last } = group;
  const { record } = item;
  // The log went on after this snapshot, so the snapshot has not replaced it.
  if (!item.beginsHistory && end.shippedMs > item.atMs) return place(group, item);
  if (record && last && (contradicts(record, last, contents) || wasRestoredSince(record, last, contents)))
    return begin(item);
  if (item.index >= end.index || isFuture(item.atMs, nowMs)) return place(group, item);
  if (item.beginsHistory) return begin(item);
  // A member without a majority stays where it is. A cluster that is behind and goes on has been restored.
  const passed = group.items.at(-1);
  if (passed !== undefined && group.unplaced.has(passed) && passed.index < item.index) {
    group.items.pop();
    group.unplaced.delete(passed);
    return begin(passed, item);
  }
  group.items.push(item);
  group.unplaced.set(item, end.index);
}

/** Only a restore makes the revision higher than the index. */
function wasRestoredSince(record: SnapshotRecord, last: SnapshotRecord, { hasRevisions }: Contents): boolean {
  return hasRevisions && (record.revision ?? 0) > record.index && (last.revision ?? Infinity) <= last.index;
}

function place(group: Group, item: Item): void {
  const [{ end }, span] = [group, item.log?.spans.at(-1)];
  group.items.push(item);
  group.last = item.record ?? group.last;
  end.index = Math.max(end.index, item.index, span?.tip.index ?? -Infinity);
  end.shippedMs = Math.max(end.shippedMs, span?.atMs ?? -Infinity);
}
