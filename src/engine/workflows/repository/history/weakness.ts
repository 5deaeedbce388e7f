import { describeRange } from '../../../operations/replay/plan.ts';
import { type Catalog, isUsable } from './types.ts';

/**
 * Says what a restore of the newest state lacks of what was stored, or returns null. A new snapshot ends that. Damage
 * that only concerns earlier states is not reported here.
 */
export function findWeakness({ timelines: [newest] }: Catalog): string | null {
  const placed = newest?.backups.filter(({ isUnplaced }) => !isUnplaced) ?? [];
  const [last] = placed;
  if (newest === undefined || last === undefined) return null;
  // An earlier snapshot and more of the log may still lead there, but nothing has read those back.
  if (!placed.some((backup) => isUsable(backup) && backup.record.index === last.record.index))
    return `the newest snapshot, ${last.record.object}, cannot be used`;
  const reached = Math.max(...placed.filter(isUsable).map(({ lastIndex }) => lastIndex));
  if (reached >= newest.end.index) return null;
  return `${describeRange({ from: reached + 1, to: newest.end.index })} cannot be restored, because a part of the log is damaged or gone`;
}
