import { InspectorError, RefusedError, UsageError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { commandText } from '../../model/command.ts';

const KEY = 'raft-inspector/upgrade';
const ASK_MS = 5000;
const ON = ' on ';

function noteOf(planId: string, place?: string): Buffer {
  return Buffer.from(place === undefined ? planId : `${planId}${ON}${place}`);
}

/**
 * Notes in the cluster itself who upgrades it: two people with a plan each, or a copy each of the same one, would stop
 * two members at once. Asked again before each member, since somebody may have deleted the note. A run that was killed
 * leaves it, and the next one from the same place takes it up again. Clusters without keys, or with none for this user,
 * do without.
 * @param place Where the journal of the run lies; left out: there is none.
 * @throws {RefusedError} `upgrade-running`; `not-authorized` when the caller could not finish the upgrade.
 */
export async function claimCluster(
  cluster: LiveCluster,
  planId: string,
  place?: string,
  limitMs = ASK_MS,
): Promise<void> {
  const timeoutMs = Math.min(limitMs, ASK_MS);
  const [key, note] = [Buffer.from(KEY), noteOf(planId, place)];
  await cluster.checkMayOperate?.({ timeoutMs });
  try {
    const claim = await cluster.kv().cas(key, { kind: 'absent' }, note, { timeoutMs });
    const holder = claim.swapped ? note : Buffer.from(claim.found?.value ?? note);
    const [plan, elsewhere] = holder.toString().split(ON);
    if (!note.equals(holder) && plan === planId && elsewhere !== undefined)
      throw new RefusedError(
        'upgrade-running',
        `this upgrade is already run with a copy of its plan: ${elsewhere}`,
        `Go on there. If that run is over: ${commandText('kv delete', [KEY])}`,
      );
    if (!note.equals(holder))
      throw new RefusedError(
        'upgrade-running',
        `another upgrade of this cluster is under way: plan ${holder.toString()}`,
        `Wait for it, or end it with upgrade abort. If nobody has that plan any more: ${commandText('kv delete', [KEY])}`,
      );
  } catch (error) {
    if (!isWithoutKeys(error)) throw error;
  }
}

/** Where a run writes to see whether it arrives. */
export function trialKey(planId: string): Uint8Array {
  return Buffer.from(`${KEY}/${planId}`);
}

/**
 * Takes the note back, if it is that of this run, and what a killed run left of its trials. It is in nobody's way when
 * that fails: the same plan may go on.
 */
export async function releaseCluster(
  cluster: LiveCluster,
  planId: string,
  place?: string,
  limitMs = ASK_MS,
): Promise<void> {
  const timeoutMs = Math.min(limitMs, ASK_MS);
  try {
    const kv = cluster.kv();
    const { found } = await kv.get(Buffer.from(KEY), { level: { kind: 'stale' }, timeoutMs });
    if (found !== null && noteOf(planId, place).equals(found.value))
      for (const key of [trialKey(planId), Buffer.from(KEY)]) await kv.delete(key, { timeoutMs });
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
  }
}

/** The plan of an upgrade that is under way, or was killed; null: none, or nobody can tell. */
export async function claimOf(cluster: LiveCluster, timeoutMs: number): Promise<string | null> {
  try {
    const { found } = await cluster.kv().get(Buffer.from(KEY), { level: { kind: 'stale' }, timeoutMs });
    return found === null ? null : Buffer.from(found.value).toString();
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
    return null;
  }
}

function isWithoutKeys(error: unknown): boolean {
  return error instanceof UsageError || (error instanceof RefusedError && error.rule === 'not-authorized');
}
