import { InspectorError, RefusedError, UnreachableError, UsageError } from '../../../errors.ts';
import type { ClusterKind, LiveCluster } from '../../../live/cluster.ts';
import { productNamed } from '../../../products/index.ts';
import { memberOf, type MemberList, nameOf } from '../../../live/member-list.ts';
import { releaseCluster } from '../../upgrade/claim.ts';
import { hookLine, type StagingJournal } from './staging-journal.ts';
import { writesKeys } from '../engines.ts';
import { removeKeys } from './staging-keys.ts';

const ASK_MS = 10_000;
const WELL_MS = 180_000;
/** A member whose start command failed may run all the same. */
const BY_HAND_MS = 5000;
/** Consul gives a server its vote 10 to 20 s after it has come. */
const VOTE_MS = 30_000;
const POLL_MS = 300;

/** An earlier drill that was killed, or could not start a member again. */
export interface EarlierDrill {
  /** What the cluster is: a member that is just coming up does not say so. */
  readonly kind: ClusterKind | undefined;
}

/**
 * Starts what an earlier drill has left down, before the cluster is asked anything: it may not answer without it. Null:
 * there is nothing to undo.
 * @param start The command as it is given now, for when the one of that drill fails.
 */
export async function startEarlier(
  journal: StagingJournal,
  start: string,
  tell: (line: string) => void,
): Promise<EarlierDrill | null> {
  const [down, keys] = [journal.stopped(), journal.keys()];
  if (down.length === 0) return keys === null ? null : { kind: keys.kind };
  const names = down.map(({ member }) => member.name).join(', ');
  tell(`An earlier drill left ${names} down. Starting ${names} ...`);
  // One that fails may have been started by hand: that is seen later.
  await Promise.allSettled(down.map(({ member }) => journal.start(member, start)));
  return { kind: keys?.kind };
}

/**
 * Waits until the members that were started are well, and removes the keys of the earlier drill.
 * @throws {RefusedError} `not-settled` while a member is down. @throws {UsageError} When that was another cluster.
 */
export async function undoEarlier(
  cluster: LiveCluster,
  journal: StagingJournal,
  tell: (line: string) => void,
): Promise<void> {
  const list = await untilWell(cluster, journal.stopped().length > 0 ? BY_HAND_MS : WELL_MS);
  for (const { member, start } of journal.stopped()) {
    if (memberOf(list, member.id)?.healthy !== true)
      throw new RefusedError(
        'not-settled',
        `${member.name} is still down since an earlier drill, and its start command fails`,
        `Start it by hand, then run this again: ${hookLine(member, start)}`,
      );
    journal.noteStarted(member);
  }
  const keys = journal.keys();
  if (keys !== null && writesKeys(keys.kind) && keys.clusterId !== list.clusterId)
    throw new UsageError(
      `an earlier drill was killed and left keys in cluster ${keys.clusterId}, below ${keys.prefix}`,
      'Run it once more on that cluster, which removes them, or take another --history',
    );
  const problem = await takeKeysBack(cluster, journal);
  const removed = writesKeys(cluster.kind) ? ', and its keys are removed' : '';
  const down = list.members.filter(({ healthy }) => !healthy).map(({ id }) => nameOf(list, id));
  const outcome =
    down.length === 0 ? 'is undone: all members run' : `is not fully undone: ${down.join(', ')} did not come back`;
  tell(problem ?? `The earlier drill ${outcome}${removed}.`);
}

/**
 * The members as soon as all are well, or as they are when the time is up. Servers that get their votes by themselves
 * are waited for until they have them.
 */
export async function untilWell(cluster: LiveCluster, timeoutMs = WELL_MS): Promise<MemberList> {
  const endsAt = performance.now() + timeoutMs;
  let votesBy = Number.POSITIVE_INFINITY;
  for (;;) {
    try {
      const list = await cluster.memberList({ timeoutMs: ASK_MS });
      const isWell = list.leader !== null && list.members.every(({ healthy }) => healthy);
      if (isWell) votesBy = Math.min(votesBy, performance.now() + VOTE_MS);
      const areWaiting =
        productNamed(cluster.kind).membership.joinsByItself && list.members.some(({ role }) => role === 'learner');
      if ((isWell && (!areWaiting || performance.now() > votesBy)) || performance.now() > endsAt) return list;
    } catch (error) {
      if (!(error instanceof UnreachableError) || performance.now() > endsAt) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

/**
 * Removes what a drill left in the cluster, as the journal knows it; gives why it could not.
 * @param count How many keys there are, where that is known.
 */
export async function takeKeysBack(
  cluster: LiveCluster,
  journal: StagingJournal,
  count?: number,
): Promise<string | null> {
  const keys = journal.keys();
  if (keys === null) return null;
  try {
    await removeKeys(cluster, { ...keys, upTo: count ?? keys.upTo });
    await releaseCluster(cluster, keys.runId);
    journal.noteRemoved();
    return null;
  } catch (error) {
    if (error instanceof InspectorError) return error.message;
    throw error;
  }
}
