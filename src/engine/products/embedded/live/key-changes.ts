import type { CallOptions } from '../../../live/cluster.ts';
import { writeTogether } from '../../../live/failures.ts';
import type { ConditionalChange } from '../../../model/kv.ts';
import type { KvClient } from '../../../raft/client/kv-client.ts';
import { settleAll } from '../../../system/parallel.ts';

type Keys = Pick<KvClient, 'get' | 'cas' | 'delete' | 'watch'>;

/**
 * Returns the revision of each change, or null if its key was not at the expected one. The engine has no transactions,
 * so the calls are under way together.
 */
export async function changeIf(kv: Keys, changes: readonly ConditionalChange[], options: CallOptions) {
  const ownEntries = new Set<number>();
  const sent = changes.map(async (change) => {
    const made = await send(kv, change, options);
    if (made !== null) ownEntries.add(made.revision);
    return made;
  });
  await Promise.allSettled(sent);
  // Each delete is checked, also if another change has failed.
  return writeTogether((note) =>
    settleAll(
      changes.map(async ({ key }, at) => {
        const made = await sent[at]?.catch(note);
        if (made?.checkedAt === undefined) return made?.revision ?? null;
        let next = made.checkedAt + 1;
        while (next < made.revision && ownEntries.has(next)) next++;
        return next === made.revision ? next : putBackOvertaken(kv, key, { from: next, to: made.revision }, options);
      }),
    ),
  );
}

/** The engine has no conditional delete. `checkedAt` is the entry at which the deleted key had the expected revision. */
async function send(
  kv: Keys,
  { key, revision, value }: ConditionalChange,
  options: CallOptions,
): Promise<{ revision: number; checkedAt?: number } | null> {
  if (value !== null) {
    const expected = revision === 0 ? ({ kind: 'absent' } as const) : ({ kind: 'revision', revision } as const);
    const outcome = await kv.cas(key, expected, value, options);
    return outcome.swapped ? outcome : null;
  }
  const { found, index } = await kv.get(key, { ...options, level: { kind: 'linearizable' } });
  if (found?.revision !== revision) return null;
  const deleted = await kv.delete(key, options);
  return { revision: deleted.revision, ...(deleted.existed && { checkedAt: index }) };
}

/** Puts back a value that was written between the check and the delete at `to`. Returns null then, and otherwise `to`. */
async function putBackOvertaken(
  kv: Keys,
  key: Uint8Array,
  { from, to }: { from: number; to: number },
  options: CallOptions,
) {
  let overtaken: Uint8Array | null = null;
  const signal = AbortSignal.timeout(options.timeoutMs);
  for await (const event of kv.watch({ prefix: key, fromRevision: from, signal })) {
    if (event.kind === 'lost' || event.revision >= to) break;
    if (event.kind === 'put' && Buffer.compare(event.key, key) === 0) overtaken = event.value;
  }
  if (overtaken === null) return to;
  await kv.cas(key, { kind: 'absent' }, overtaken, options);
  return null;
}
