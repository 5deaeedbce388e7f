import { randomUUID } from 'node:crypto';
import type { MemberList } from '../../live/member-list.ts';
import { type ConnectedCluster, whileLocked } from '../../operations/change/connected-cluster.ts';

/** Raises the feature level of a cluster that leaves this to its operator. `onBegin` is called under the lock. */
export function enableFeatures(
  opened: ConnectedCluster,
  list: MemberList,
  level: number,
  { timeoutMs, onBegin }: { readonly timeoutMs: number; readonly onBegin: () => void },
): Promise<void> {
  return whileLocked(opened, list, { command: 'upgrade enable', kind: null, lock: 'optional' }, async ({ change }) => {
    onBegin();
    const call = { changeId: randomUUID(), timeoutMs };
    await change.gate.request(async (beforeSend) => opened.cluster.raising?.().raise(level, { ...call, beforeSend }));
  });
}
