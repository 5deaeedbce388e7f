// Decides what `snapshot prune` keeps.
import { RefusedError } from '../../../errors.ts';
import { type ClockDoubt, widenTime } from '../../../operations/replay/clock-doubt.ts';
import { type Expired, withoutSuffix } from '../record.ts';
import { isSuperseded, isUndecided } from './findings.ts';
import { findNewest } from './target.ts';
import { type Backup, type Catalog, type History, isFuture } from './types.ts';

export interface Retention {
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
export type KeepReason = 'count' | 'age' | 'newest-restore' | 'shipper' | 'damaged' | 'unexplained';

export interface PrunePlan {
  readonly kept: ReadonlyMap<Backup, KeepReason>;
  /** The snapshots that the plan counts on. If one of them turns out to be damaged, it has to be made again. */
  readonly trusted: ReadonlySet<Backup>;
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
  const { keep = 0, keepWithinMs, leadMs = 0, removesUnexplained = false } = retention;
  const selection = new Selection(catalog, damaged, removesUnexplained);
  const newest = selection.findNewestIntact();

  // A snapshot is listed with the first reason for which it is kept.
  selection.keepCount(keep);
  if (keepWithinMs !== undefined)
    selection.keepSince(catalog.nowMs - Math.max(leadMs, findLead(catalog)) - keepWithinMs);
  selection.keepFrom(newest);
  if (isShipping) selection.keepShipperBase();
  if (!removesUnexplained) selection.keepUnexplained();

  const { kept, trusted } = selection;
  return { kept, trusted, expired: listExpired(catalog, kept, newest, removesUnexplained) };
}

/** How far the clock that has dated the last backups was ahead of the servers'. It is usually the one that prunes. */
function findLead({ backups: [newest], contents: { shipped } }: Catalog): number {
  return Math.max(0, newest?.record.clockAheadMs ?? 0, shipped?.clockAheadMs ?? 0);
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
    const logs = timelines
      .flatMap(({ histories }) => histories)
      .filter(({ doubts, end }) => latest(doubts, end.index, end.atMs) >= sinceMs);
    for (const { number } of timelines) {
      const earlier = this.placed.filter(
        ({ timeline, doubts, record, fromMs }) => timeline === number && latest(doubts, record.index, fromMs) < sinceMs,
      );
      const reaching = earlier.filter(({ doubts, lastIndex, lastMs }) => latest(doubts, lastIndex, lastMs) >= sinceMs);
      this.keepFirst(1, reaching, 'age');
      for (const log of logs) {
        const bases = earlier.filter(({ history }) => history === log.history);
        this.keepFirst(1, bases, 'age');
      }
    }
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

function listExpired(catalog: Catalog, kept: PrunePlan['kept'], newest: Backup, removesUnexplained: boolean): Expired {
  const { backups, timelines, contents, strays, nowMs } = catalog;
  const unexplained = removesUnexplained ? [...strays, ...contents.unreadable] : [];
  const snapshots = [
    ...backups.filter((backup) => !kept.has(backup)).map(({ record }) => record.object),
    ...unexplained.filter((name) => isSuperseded(name, catalog)),
  ].map(withoutSuffix);
  const keptNames = new Set(Array.from(kept.keys(), ({ record }) => withoutSuffix(record.object)));
  // Nothing shows which log a damaged record needs.
  const keepsAllLogs = contents.unreadable.some((name) => !snapshots.includes(withoutSuffix(name)));
  const findFirstNeeded = (log: History): number => {
    const users = [...kept.keys()].filter(({ history }) => history === log.history);
    const isUnexplained = log.orphaned !== null || log.spans.some(({ atMs }) => isFuture(atMs, nowMs));
    if (keepsAllLogs || (isUnexplained && !removesUnexplained)) return 0;
    // The segment that ends at a snapshot stays, because a shipper recognises its member's log by it.
    if (users.length > 0) return Math.min(...users.map(({ record }) => record.index));
    return isPast(newest, log.timeline, log.end.index) ? 0 : log.end.index + 1;
  };
  const logs = timelines
    .flatMap(({ histories }) => histories)
    .map((log) => [log.history, findFirstNeeded(log)] as const)
    .filter(([, index]) => index > 0);
  return {
    snapshots: [...new Set(snapshots)].filter((name) => !keptNames.has(name)),
    logs: Object.fromEntries(logs),
  };
}
