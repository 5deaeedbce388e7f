import { maxOf } from '../../../model/collections.ts';
import { describeRange } from '../../../operations/replay/plan.ts';
import { recordName, timeInName } from '../record.ts';
import { isSuperseded } from './findings.ts';
import { type Catalog, isFuture, isUsable } from './types.ts';

/**
 * Says what a restore of the newest state lacks of what was stored, or returns null. A new snapshot ends that. Damage
 * that only concerns earlier states is not reported here.
 */
export function findWeakness(catalog: Catalog): string | null {
  const [newest] = catalog.timelines;
  const placed = newest?.backups.filter(({ isUnplaced }) => !isUnplaced) ?? [];
  const [last] = placed;
  if (newest === undefined || last === undefined) return null;
  // An earlier snapshot and more of the log may still lead there, but nothing has read those back.
  if (!placed.some((backup) => isUsable(backup) && backup.record.index === last.record.index))
    return `the newest snapshot, ${last.record.object}, cannot be used`;
  const reached = maxOf(placed.filter(isUsable).map(({ lastIndex }) => lastIndex));
  if (reached >= newest.end.index) return findUnrecorded(catalog);
  return `${describeRange({ from: reached + 1, to: newest.end.index })} cannot be restored, because a part of the log is damaged or gone`;
}

/** Without its record, nothing shows that the newest snapshot is intact, or that it holds no later state. */
function findUnrecorded(catalog: Catalog): string | null {
  const { backups, strays, nowMs } = catalog;
  const rebuilt = backups.flatMap(({ defect, record }) => (defect === 'no-record' ? [record.object] : []));
  // No later snapshot would ever supersede one that is dated in the future.
  const object = [...rebuilt, ...strays].find(
    (name) => !isFuture(timeInName(name), nowMs) && !isSuperseded(name, catalog),
  );
  return object === undefined
    ? null
    : `the record of the newest snapshot, ${recordName({ object })}, is damaged or gone`;
}
