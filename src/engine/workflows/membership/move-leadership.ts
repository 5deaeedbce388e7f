import { requireLeader, stepDown, type StepdownReport } from '../../live/leader-gap.ts';
import type { MemberList } from '../../live/member-list.ts';
import { type ConnectedCluster, whileLocked } from '../../operations/change/connected-cluster.ts';
import { REAL_CLOCK } from '../../system/wait.ts';

/** Hands the leadership to a voter. `onBegin` is called under the lock, before the request. */
export function moveLeadership(
  opened: ConnectedCluster,
  list: MemberList,
  target: string,
  { timeoutMs, progress, onBegin }: { timeoutMs: number; progress: (text: string) => void; onBegin: () => void },
): Promise<StepdownReport> {
  return whileLocked(
    opened,
    list,
    { command: 'leader stepdown', kind: null, lock: 'optional', progress },
    ({ change }) => {
      onBegin();
      const from = { leader: requireLeader(list), term: list.term };
      return change.gate.request((beforeSend) =>
        stepDown(opened.cluster, from, target, { timeoutMs, beforeSend, ...REAL_CLOCK }),
      );
    },
  );
}
