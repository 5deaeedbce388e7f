// Decides what `snapshot prune` keeps.
import { RefusedError } from '../../../errors.ts';
import { type Expired, withoutSuffix } from '../record.ts';
import { isSuperseded, isUndecided } from './findings.ts';
import { findNewest } from './target.ts';
import { type Backup, type Catalog, type History, isFuture } from './types.ts';

export interface Retention {
  /** The number of intact snapshots to keep. */
  readonly keep: number | undefined;
  /** Every moment in this period stays restorable. */
  readonly keepWithinMs: number | undefined;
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
  const { backups, timelines, contents, nowMs } = catalog;
  const { keep = 0, keepWithinMs, removesUnexplained = false } = retention;
  const [kept, trusted] = [new Map<Backup, KeepReason>(), new Set<Backup>()];
  const isIntact = ({ defect, record }: Backup): boolean => defect === null && !damaged.has(record.object);
  const isDamaged = ({ defect, record }: Backup): boolean => defect === 'wrong-size' || damaged.has(record.object);
  const add = (backup: Backup, reason: KeepReason): void => {
    if (!isIntact(backup) && !isDamaged(backup) && removesUnexplained) return;
    if (!kept.has(backup)) kept.set(backup, isIntact(backup) ? reason : isDamaged(backup) ? 'damaged' : 'unexplained');
  };
  /** Returns the last intact one that it kept. */
  const keepFirst = (count: number, candidates: readonly Backup[], reason: KeepReason): Backup | undefined => {
    const chosen = candidates.filter(isIntact).slice(0, count);
    const last = chosen.at(-1);
    const end = chosen.length < count ? candidates.length : last === undefined ? 0 : candidates.indexOf(last) + 1;
    for (const backup of candidates.slice(0, end)) add(backup, reason);
    for (const backup of chosen) trusted.add(backup);
    return last;
  };
  const placed = backups.filter(({ isUnplaced }) => !isUnplaced);
  const histories = timelines.flatMap((timeline) => timeline.histories);

  keepFirst(keep, placed, 'count');
  if (keepWithinMs !== undefined) {
    const sinceMs = nowMs - keepWithinMs;
    // A snapshot that follows one of this period is of this period too, whatever its own clock said.
    const oldest = placed.findLastIndex(({ fromMs }) => fromMs >= sinceMs && !isFuture(fromMs, nowMs));
    for (const [at, backup] of placed.entries()) if (at <= oldest) add(backup, 'age');
    for (const backup of backups) if (backup.fromMs >= sinceMs && !isFuture(backup.fromMs, nowMs)) add(backup, 'age');
    // The beginning of the period is restored from the last snapshot before it.
    for (const { number } of timelines) {
      const earlier = placed.filter(({ timeline, fromMs }) => timeline === number && fromMs < sinceMs);
      keepFirst(
        1,
        earlier.filter(({ lastMs }) => lastMs >= sinceMs),
        'age',
      );
      for (const { history, end } of histories)
        if (end.atMs >= sinceMs)
          keepFirst(
            1,
            earlier.filter((backup) => backup.history === history),
            'age',
          );
    }
  }

  const [newest] = timelines.flatMap((timeline) => findNewest(timeline.backups.filter(isIntact)));
  if (newest === undefined)
    throw new RefusedError(
      'no-good-backup',
      'no snapshot in the repository is intact',
      'Nothing was removed. Take a new one with snapshot save --repo',
    );
  keepFirst(1, [newest], 'newest-restore');
  const isNewer = (timeline: number, index: number): boolean =>
    (timeline - newest.timeline || index - newest.lastIndex) > 0;
  for (const backup of placed)
    if (isNewer(backup.timeline, backup.shippedTo) && !kept.has(backup))
      kept.set(backup, isIntact(backup) ? 'newest-restore' : isDamaged(backup) ? 'damaged' : 'unexplained');
  if (isShipping)
    keepFirst(
      1,
      placed.filter(({ history }) => history !== null && history === contents.shipped?.history),
      'shipper',
    );
  if (!removesUnexplained)
    for (const backup of backups) {
      const isLost = backup.defect === 'no-object' || backup.defect === 'no-record';
      if (isLost || isUndecided(backup, catalog) || isFuture(Date.parse(backup.record.takenAt), nowMs))
        add(backup, 'unexplained');
    }

  const snapshots = [
    ...backups.flatMap((backup) => (kept.has(backup) ? [] : [backup.record.object])),
    ...(removesUnexplained
      ? [...catalog.strays, ...contents.unreadable].filter((name) => isSuperseded(name, catalog))
      : []),
  ].map(withoutSuffix);
  const keptNames = new Set(Array.from(kept.keys(), ({ record }) => withoutSuffix(record.object)));
  // Nothing shows which log a damaged record needs.
  const isBlind = contents.unreadable.some((name) => !snapshots.includes(withoutSuffix(name)));
  const findFirstNeeded = (log: History): number => {
    const users = [...kept.keys()].filter(({ history }) => history === log.history);
    const isUnexplained = log.orphaned !== null || log.spans.some(({ atMs }) => isFuture(atMs, nowMs));
    if (isBlind || (isUnexplained && !removesUnexplained)) return 0;
    // The segment that ends at a snapshot stays, because a shipper recognises its member's log by it.
    if (users.length > 0) return Math.min(...users.map(({ record }) => record.index));
    return isNewer(log.timeline, log.end.index) ? 0 : log.end.index + 1;
  };
  const logs = histories.map((log) => [log.history, findFirstNeeded(log)] as const).filter(([, index]) => index > 0);
  return {
    kept,
    trusted,
    expired: {
      snapshots: [...new Set(snapshots)].filter((name) => !keptNames.has(name)),
      logs: Object.fromEntries(logs),
    },
  };
}
