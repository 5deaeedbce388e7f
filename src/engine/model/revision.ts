// The revision at which a store continues after a recovery or a restore that may lose writes.
import { RefusedError } from '../errors.ts';

/** The amount that etcd's disaster recovery guide uses. It is far more than the writes that a cluster loses. */
export const DEFAULT_BUMP = 1_000_000_000;

/** The floor grows faster than any etcd can write, and stays below `MAX_START` until after the year 4000. */
const FLOOR_PER_SECOND = 100_000;

/** A recovery that is left to choose raises the revision by at least this much. */
export const LEAST_BUMP = FLOOR_PER_SECOND;

/** etcd's revisions have 64 bits. This limit leaves room for centuries of writes while JavaScript numbers stay exact. */
const MAX_START = 8e15;

export interface RevisionFacts {
  /** The revision of the data that comes back. */
  readonly own: number;
  /** The revisions that any server, disk, record or backup has shown. */
  readonly known: readonly number[];
  readonly nowMs: number;
  /** The amount that the operator asked for, or null. */
  readonly by: number | null;
}

/**
 * Chooses a revision above every one that clients may have seen.
 *
 * That is normally the floor, which grows with the clock. It is above whatever an earlier recovery chose and the
 * cluster wrote since, even if nothing is left that shows it. No margin is added to it, because a revision ahead of the
 * clock would be above the floor of the next recovery. If the floor is not clearly above all that is known, one of the
 * clocks was wrong, and only the known revisions count.
 * @throws {RefusedError} `bump-out-of-range`.
 */
export function chooseRevision({ own, known, nowMs, by }: RevisionFacts): number {
  // Only damage gives a number beyond the limit, and it must not stop a recovery.
  const highest = known.reduce(
    (most, each) => (Number.isSafeInteger(each) && each < MAX_START ? Math.max(most, each) : most),
    own,
  );
  const floor = Math.floor(nowMs * (FLOOR_PER_SECOND / 1000));
  if (by === null && floor >= highest + LEAST_BUMP && floor <= MAX_START) return floor;
  const amount = by ?? DEFAULT_BUMP;
  const revision = by !== null && own + by > highest ? own + by : highest + amount;
  if (amount < 1 || !Number.isSafeInteger(revision))
    throw new RefusedError(
      'bump-out-of-range',
      `the revision cannot be raised by ${amount}`,
      `Give --bump-revision a number such as ${by === null ? 1_000_000 : DEFAULT_BUMP}`,
    );
  return revision;
}
