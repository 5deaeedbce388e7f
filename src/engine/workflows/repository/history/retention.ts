// Decides what `snapshot prune` keeps.
import { RefusedError } from '../../../errors.ts';
import { groupBy, minOf } from '../../../model/collections.ts';
import { type ClockDoubt, widenTime } from '../../../operations/replay/clock-doubt.ts';
import { type Expired, withoutSuffix } from '../record.ts';
import { CALENDAR, type CalendarCounts, type CalendarRule, choosePeriods, CLOCKS, listRuns } from './calendar.ts';
import { isSuperseded, isUndecided } from './findings.ts';
import { findNewest } from './target.ts';
import { type Backup, type Catalog, type History, isFuture } from './types.ts';

export interface Retention extends CalendarCounts {
  /** The number of intact snapshots to keep. */
  readonly keep: number | undefined;
  /** Every moment in this period stays restorable. */
  readonly keepWithinMs: number | undefined;
  /** How far this machine's clock is known to be ahead of the servers'. */
  readonly leadMs?: number;
  /** Also removes what cannot be explained, unless it is newer than the newest state that can be restored. */
  readonly removesUnexplained?: boolean | undefined;
}

/** Why a snapshot stays. A damaged one stays until it is older than all that are kept. */
export type KeepReason =
  | 'count'
  | 'age'
  | CalendarRule['reason']
  | 'newest-restore'
  | 'shipper'
  | 'damaged'
  | 'unexplained';

export interface PrunePlan {
  readonly kept: ReadonlyMap<Backup, KeepReason>;
  /** The snapshots that the plan counts on. If one of them turns out to be damaged, it has to be made again. */
  readonly trusted: ReadonlySet<Backup>;
  /** The snapshots that stay while what follows them goes, and that are not marked as thinned yet. */
  readonly thinned: readonly Backup[];
  readonly expired: Expired;
}

/**
 * @param damaged The objects that are known not to have their checksum.
 * @param isShipping Whether a shipper holds the lease.
 * @throws {RefusedError} `no-good-backup`.
 */
export function planPrune(
  catalog: Catalog,
  retention: Retention,
  { damaged, isShipping }: { damaged: ReadonlySet<string>; isShipping: boolean },
): PrunePlan {
  const { keep = 0, keepWithinMs, removesUnexplained = false } = retention;
  const selection = new Selection(catalog, damaged, removesUnexplained);
  const newest = selection.findNewestIntact();

  // A snapshot is listed with the first reason for which it is kept.
  selection.keepCount(keep);
  if (keepWithinMs !== undefined) selection.keepSince(findPresentMs(catalog, retention) - keepWithinMs);
  selection.keepFrom(newest);
  if (isShipping) selection.keepShipperBase();
  if (!removesUnexplained) selection.keepUnexplained();

  const { kept, trusted } = selection;
  const withLog = new Set(kept.keys());
  selection.keepCalendar(retention);
  const expired = listExpired(catalog, { kept, withLog }, newest, removesUnexplained);
  const placed = catalog.backups.filter(({ isUnplaced }) => !isUnplaced);
  const thinned = placed.filter((backup, at) => {
    if (backup.isThinned || withLog.has(backup) || !kept.has(backup)) return false;
    return !kept.has(placed[at - 1] ?? backup) || listCutLogs(backup, expired).length > 0;
  });
  return { kept, trusted, thinned, expired };
}

/** The histories in which a prune removes the entries after a snapshot. */
export function listCutLogs({ history, record }: Backup, { logs }: Expired): string[] {
  return [history ?? [], record.history ?? []].flat().filter((name) => (logs[name] ?? 0) > record.index);
}

/** The time by the slower clock. The one that has dated the last backups is usually the one that prunes. */
export function findPresentMs({ backups: [newest], contents, nowMs }: Catalog, { leadMs = 0 }: Retention): number {
  return nowMs - Math.max(0, leadMs, newest?.record.clockAheadMs ?? 0, contents.shipped?.clockAheadMs ?? 0);
}

/** The latest time that a date can mean. A doubt without a limit is left out, because it would keep its backups for ever. */
function latest(doubts: readonly ClockDoubt[] = [], index: number, atMs: number): number {
  return widenTime(
    doubts.filter(({ laterMs }) => laterMs < Infinity),
    index,
    atMs,
  ).highMs;
}

/** The snapshots that stay. Each rule only adds to them. */
class Selection {
  readonly kept = new Map<Backup, KeepReason>();
  readonly trusted = new Set<Backup>();
  /** The snapshots whose place in a timeline is known, the newest first. */
  private readonly placed: readonly Backup[];

  constructor(
    private readonly catalog: Catalog,
    private readonly damaged: ReadonlySet<string>,
    private readonly removesUnexplained: boolean,
  ) {
    this.placed = catalog.backups.filter(({ isUnplaced }) => !isUnplaced);
  }

  /** Returns the snapshot from which the newest state is restored. @throws {RefusedError} `no-good-backup`. */
  findNewestIntact(): Backup {
    const [newest] = this.catalog.timelines.flatMap(({ backups }) => findNewest(this.onlyIntact(backups)));
    if (newest !== undefined) return newest;
    throw new RefusedError(
      'no-good-backup',
      'no snapshot in the repository is intact',
      'Nothing was removed. Take a new one with snapshot save --repo',
    );
  }

  keepCount(count: number): void {
    this.keepFirst(count, this.placed, 'count');
  }

  keepSince(sinceMs: number): void {
    const { backups, timelines, nowMs } = this.catalog;
    const isInPeriod = ({ doubts, record, fromMs }: Backup): boolean =>
      latest(doubts, record.index, fromMs) >= sinceMs && !isFuture(fromMs, nowMs);
    // A snapshot that follows one of this period is of this period too, whatever its own clock said.
    const following = this.placed.slice(0, this.placed.findLastIndex(isInPeriod) + 1);
    for (const backup of [...following, ...backups.filter(isInPeriod)]) this.keep(backup, 'age');

    // The beginning of the period is restored from the last snapshot before it.
    const before = this.placed.filter(({ doubts, record, fromMs }) => latest(doubts, record.index, fromMs) < sinceMs);
    for (const earlier of groupBy(before, ({ timeline }) => timeline).values()) {
      const reaching = earlier.filter(({ doubts, lastIndex, lastMs }) => latest(doubts, lastIndex, lastMs) >= sinceMs);
      this.keepFirst(1, reaching, 'age');
    }
    const bases = groupBy(before, ({ history }) => history);
    for (const { history, doubts, end } of timelines.flatMap(({ histories }) => histories))
      if (latest(doubts, end.index, end.atMs) >= sinceMs) this.keepFirst(1, bases.get(history) ?? [], 'age');
  }

  /** Keeps `newest`, and everything that reaches further, in whatever condition it is. */
  keepFrom(newest: Backup): void {
    this.keepFirst(1, [newest], 'newest-restore');
    for (const backup of this.placed)
      if (isPast(newest, backup.timeline, backup.shippedTo)) this.add(backup, 'newest-restore');
  }

  keepShipperBase(): void {
    const { shipped } = this.catalog.contents;
    const bases = this.placed.filter(({ history }) => history !== null && history === shipped?.history);
    this.keepFirst(1, bases, 'shipper');
  }

  keepUnexplained(): void {
    const { catalog } = this;
    for (const backup of catalog.backups) {
      const isLost = backup.defect === 'no-object' || backup.defect === 'no-record';
      if (isLost || isUndecided(backup, catalog) || isFuture(Date.parse(backup.record.takenAt), catalog.nowMs))
        this.keep(backup, 'unexplained');
    }
  }

  /** Comes after the other rules. */
  keepCalendar(counts: CalendarCounts): void {
    const periods = CALENDAR.flatMap((rule) =>
      CLOCKS.flatMap((date) => this.keepPeriods(rule, counts[rule.key] ?? 0, date)),
    );
    // Reading years of snapshots at every prune would cost too much, so only those are read for which another one goes.
    for (const { chosen, others } of periods)
      if (others.some((backup) => !this.kept.has(backup))) for (const backup of chosen) this.trusted.add(backup);
  }

  /** Returns the intact snapshots that it keeps, each with the others that might be needed if it were damaged. */
  private keepPeriods(rule: CalendarRule, count: number, date: (backup: Backup) => number) {
    if (count === 0) return [];
    const runs = listRuns(this.placed, rule, date, this.catalog.nowMs);
    const restorable = runs.filter(({ backups }) => this.onlyIntact(backups).length > 0);
    const periods = choosePeriods(restorable, count);
    const counted = restorable.filter(({ period }) => periods.has(period));
    const parts = counted.map(({ backups }) => {
      const intact = this.onlyIntact(backups);
      const confirmed = intact.find(({ record }) => record.completeAt !== null);
      return { chosen: [...intact.slice(0, 1), ...(confirmed === undefined ? [] : [confirmed])], others: backups };
    });
    // As in restic, the oldest snapshot stays until all periods are filled.
    const oldest = periods.size < count ? this.onlyIntact(restorable.at(-1)?.backups ?? []).slice(-1) : [];
    const chosen = [...parts.flatMap((part) => part.chosen), ...oldest];
    for (const backup of chosen) this.keep(backup, rule.reason);
    // A period that has nothing intact does not count, and keeps its last snapshot in case that can be repaired.
    const end = periods.size < count ? runs.length : runs.findLastIndex((run) => run === counted.at(-1));
    for (const { backups } of runs.slice(0, end).filter((run) => this.onlyIntact(run.backups).length === 0))
      for (const backup of backups.slice(0, 1)) this.keep(backup, rule.reason);
    const beyond = runs.filter(({ period }) => !periods.has(period)).flatMap(({ backups }) => backups);
    return [...parts, { chosen, others: beyond }];
  }

  /** Keeps candidates in their order, until `count` of them are intact. */
  private keepFirst(count: number, candidates: readonly Backup[], reason: KeepReason): void {
    let intact = 0;
    for (const backup of candidates) {
      if (intact >= count) return;
      this.keep(backup, reason);
      if (this.judge(backup) !== 'intact') continue;
      this.trusted.add(backup);
      intact += 1;
    }
  }

  /** Keeps a snapshot, unless it is one of the unexplained ones that the operator wants removed. */
  private keep(backup: Backup, reason: KeepReason): void {
    if (this.removesUnexplained && this.judge(backup) === 'unexplained') return;
    this.add(backup, reason);
  }

  private add(backup: Backup, reason: KeepReason): void {
    const condition = this.judge(backup);
    if (!this.kept.has(backup)) this.kept.set(backup, condition === 'intact' ? reason : condition);
  }

  private onlyIntact(backups: readonly Backup[]): Backup[] {
    return backups.filter((backup) => this.judge(backup) === 'intact');
  }

  private judge({ defect, record }: Backup): 'intact' | 'damaged' | 'unexplained' {
    if (defect === 'wrong-size' || defect === 'damaged' || this.damaged.has(record.object)) return 'damaged';
    return defect === null ? 'intact' : 'unexplained';
  }
}

/** Whether an entry comes after the last one that can be restored from `backup`. */
function isPast(backup: Backup, timeline: number, index: number): boolean {
  return timeline === backup.timeline ? index > backup.lastIndex : timeline > backup.timeline;
}

/** @param withLog The kept snapshots whose log stays too. */
function listExpired(
  catalog: Catalog,
  { kept, withLog }: { kept: PrunePlan['kept']; withLog: ReadonlySet<Backup> },
  newest: Backup,
  removesUnexplained: boolean,
): Expired {
  const { backups, timelines, contents, strays, nowMs } = catalog;
  const unexplained = removesUnexplained ? [...strays, ...contents.unreadable] : [];
  const snapshots = [
    ...backups.filter((backup) => !kept.has(backup)).map(({ record }) => record.object),
    ...unexplained.filter((name) => isSuperseded(name, catalog)),
  ].map(withoutSuffix);
  const keptNames = new Set(Array.from(kept.keys(), ({ record }) => withoutSuffix(record.object)));
  // Nothing shows which log a damaged record needs.
  const removed = new Set(snapshots);
  const keepsAllLogs = contents.unreadable.some((name) => !removed.has(withoutSuffix(name)));
  const usersOf = groupBy(withLog, ({ history }) => history);
  const findFirstNeeded = (log: History): number => {
    const users = usersOf.get(log.history) ?? [];
    const isUnexplained = log.orphaned !== null || log.spans.some(({ atMs }) => isFuture(atMs, nowMs));
    if (keepsAllLogs || (isUnexplained && !removesUnexplained)) return 0;
    // The segment that ends at a snapshot stays, because a shipper recognises its member's log by it.
    if (users.length > 0) return minOf(users.map(({ record }) => record.index));
    return isPast(newest, log.timeline, log.end.index) ? 0 : log.end.index + 1;
  };
  const logs = timelines
    .flatMap(({ histories }) => histories)
    .map((log) => [log.history, findFirstNeeded(log)] as const)
    .filter(([, index]) => index > 0);
  return {
    snapshots: [...removed].filter((name) => !keptNames.has(name)),
    logs: Object.fromEntries(logs),
  };
}
