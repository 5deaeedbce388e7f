import crypto from 'node:crypto';
import { CheckFailedError, RefusedError, UnreachableError, UsageError } from '../../errors.ts';
import type { KvAccess, LiveCluster } from '../../live/cluster.ts';
import { mayPass } from '../../live/failures.ts';
import { type LiveMember, memberOf } from '../../live/member-list.ts';
import { trialKey } from './claim.ts';
import type { UpgradeRun } from './upgrade-run.ts';

const ASK_MS = 5000;
const POLL_MS = 300;

/**
 * Health can be green too early: a new write has to arrive at the member. While leaders change nobody answers, so it is
 * tried until `restartMs` is over.
 * @throws {CheckFailedError} When it does not arrive.
 */
export async function writeArrives(
  cluster: LiveCluster,
  planId: string,
  [member, name]: readonly [member: LiveMember, name: string],
  run: UpgradeRun,
): Promise<void> {
  const own = await run.through([member]);
  const endsAt = run.nowMs() + run.restartMs;
  const pair = [trialKey(planId), Buffer.from(crypto.randomUUID())] as const;
  try {
    for (;;) {
      try {
        if (await isRead(cluster, own, pair, member)) return;
        if (run.nowMs() > endsAt)
          throw new CheckFailedError(`a new write does not arrive at ${name}`, 'Read its log before you go on');
      } catch (error) {
        if (!mayPass(error) || run.nowMs() > endsAt) throw error;
      }
      await run.pause(POLL_MS);
    }
  } finally {
    await own?.close();
  }
}

async function isRead(
  cluster: LiveCluster,
  own: LiveCluster | null,
  [key, value]: readonly [key: Uint8Array, value: Uint8Array],
  { id }: LiveMember,
): Promise<boolean> {
  let kv: KvAccess;
  try {
    kv = cluster.kv();
    await kv.put(key, value, { timeoutMs: ASK_MS });
  } catch (error) {
    // No keys there, or none that this user may write: that the leader answers is what can be seen.
    const isBarred = error instanceof RefusedError && error.rule === 'not-authorized';
    if (!(error instanceof UsageError) && !isBarred) throw error;
    await cluster.probe({ timeoutMs: ASK_MS });
    return true;
  }
  const { commitIndex } = await cluster.memberList({ timeoutMs: ASK_MS });
  const hasArrived = await (own?.kv() ?? kv)
    .get(key, { level: { kind: 'stale' }, timeoutMs: ASK_MS })
    .then(({ found }) => found !== null && Buffer.from(value).equals(found.value))
    .catch(async (error: unknown) => {
      if (own === null || !(error instanceof UnreachableError)) throw error;
      // The address that it gives to clients leads nowhere from here: what its leader knows of it has to do.
      const member = memberOf(await cluster.memberList({ timeoutMs: ASK_MS }), id);
      return member?.healthy === true && (member.matchIndex ?? 0) >= commitIndex;
    });
  if (hasArrived) await kv.delete(key, { timeoutMs: ASK_MS });
  return hasArrived;
}
