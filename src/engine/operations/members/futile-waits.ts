// Ends a wait for a member that cannot succeed in its time.
import { UnreachableError } from '../../errors.ts';
import type { LiveCluster, PromotionDelay } from '../../live/cluster.ts';
import { unlessFailed } from '../../live/failures.ts';
import type { LiveMember } from '../../live/member-list.ts';
import { describeDelay, isLongDelay } from '../../live/promotion-delay.ts';
import { commandText } from '../../model/command.ts';

const ASK_MS = 2000;
/** A member that is healthy may be this many entries behind. */
const USUAL_LAG = 250;
/** A leader that is younger than the delay may not apply it, and then promotes within this time. */
const PROMOTION_MS = 30_000;

/** Returns a check that throws once the lag has not been at a new low for `patienceMs`, and has grown since. */
export function lagWatch(patienceMs: number): (name: string, member: LiveMember, nowMs: number) => void {
  let lowest: { lag: number; atMs: number } | null = null;
  return (name, { lag }, nowMs) => {
    if (lag === null) return;
    if (lowest === null || lag < lowest.lag || lag <= USUAL_LAG) lowest = { lag, atMs: nowMs };
    if (nowMs - lowest.atMs < patienceMs || lag <= lowest.lag) return;
    throw new UnreachableError(
      `${name} is not catching up: its lag has grown from ${lowest.lag} to ${lag} entries in ${Math.round((nowMs - lowest.atMs) / 1000)} s`,
      `If it is receiving its first snapshot, let it finish. This shows whether it installs one after another: ${commandText('doctor')}`,
    );
  };
}

/**
 * Returns a check that says why a healthy member has no vote, if a long delay of the cluster explains that. It throws
 * if the delay is longer than the wait, and is seen to apply.
 */
export function voteWatch(
  cluster: Pick<LiveCluster, 'promotionDelay'>,
  timeoutMs: number,
): (name: string, member: LiveMember, nowMs: number) => Promise<string | null> {
  let asked: Promise<PromotionDelay | null> | undefined;
  let sinceMs: number | undefined;
  return async (name, { healthy, role }, nowMs) => {
    if (!healthy || role === 'voter' || cluster.promotionDelay === undefined) return null;
    if (nowMs - (sinceMs ??= nowMs) < PROMOTION_MS) return null;
    const delay = await (asked ??= unlessFailed(cluster.promotionDelay({ timeoutMs: ASK_MS })));
    if (!isLongDelay(delay)) return null;
    if (delay.ms < timeoutMs) return describeDelay(delay);
    throw new UnreachableError(
      `${name} has caught up, and has no vote: ${describeDelay(delay)}`,
      `Run this again after that time, or shorten it: ${delay.shorten}`,
    );
  };
}
