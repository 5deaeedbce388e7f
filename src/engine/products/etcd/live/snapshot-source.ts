import { sleep } from '../../../system/wait.ts';
import { type EtcdStatus, findLeader } from './merge-members.ts';

/** While clients write, a healthy member is behind the others for about this long at most. */
const CATCH_UP_MS = 200;

/**
 * Chooses the voter that takes a snapshot. It has applied all that any voter had applied. One of `endpoints` is
 * preferred, because members can hold different data, and the user may want to save each of them.
 */
export async function chooseSnapshotSource(
  statuses: readonly EtcdStatus[],
  endpoints: readonly string[],
  readAgain: (endpoints: string[]) => Promise<readonly EtcdStatus[]>,
): Promise<EtcdStatus | undefined> {
  const { leader } = findLeader(statuses);
  // A follower that keeps up is as good as the leader, and has less to do.
  const voters = statuses
    .filter(({ isLearner }) => !isLearner)
    .sort((a, b) => progress(b) - progress(a) || Number(a.memberId === leader) - Number(b.memberId === leader));
  const newest = Math.max(...voters.map(progress));
  const isCurrent = (status: EtcdStatus): boolean => progress(status) >= newest;
  const named = voters.filter(({ endpoint }) => endpoints.includes(endpoint));
  const current = named.find(isCurrent);
  if (current !== undefined) return current;
  await sleep(CATCH_UP_MS);
  return (await readAgain(named.map(({ endpoint }) => endpoint))).find(isCurrent) ?? voters[0];
}

/** etcd 3.3 does not report an applied index. */
function progress({ appliedIndex, commitIndex }: EtcdStatus): number {
  return appliedIndex ?? commitIndex;
}
