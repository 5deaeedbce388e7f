// How old the newest snapshot may be if a job, and no shipper, fills the repository.
import { showDuration } from '../../../model/measure-words.ts';
import type { Backup } from '../history/types.ts';

/** A nightly job, and two hours for it to end. */
const DEFAULT_MS = 26 * 3_600_000;
const SHORTEST_MS = 60_000;
const RECENT_GAPS = 9;
/** The intervals of one schedule differ by less than this share. */
const JITTER = 0.25;

export interface AgeLimit {
  readonly ms: number;
  /** Completes "that is more than ". */
  readonly words: string;
}

/** @param snapshots In any order. The gap after a thinned one is the work of a prune, and not of the schedule. */
export function chooseAgeLimit(snapshots: readonly Pick<Backup, 'fromMs' | 'isThinned'>[]): AgeLimit {
  const recent = snapshots.toSorted((a, b) => b.fromMs - a.fromMs).slice(0, RECENT_GAPS + 1);
  const gaps = recent
    .slice(1)
    .flatMap(({ fromMs, isThinned }, at) => (isThinned ? [] : [(recent[at]?.fromMs ?? 0) - fromMs]));
  const median = gaps.toSorted((a, b) => a - b)[Math.floor(gaps.length / 2)] ?? 0;
  const alike = gaps.filter((gap) => Math.abs(gap - median) <= JITTER * median).length;
  if (alike < 2 || 2 * alike <= gaps.length)
    return { ms: DEFAULT_MS, words: '26 h, the limit for snapshots without a usual interval' };
  return { ms: Math.max(SHORTEST_MS, 2 * median), words: `twice the usual interval of ${showDuration(median)}` };
}
