import type { CallOptions } from '../../../live/cluster.ts';
import type { ConditionalChange } from '../../../model/kv.ts';
import type { KvClient } from '../../../raft/client/kv-client.ts';

type Keys = Pick<KvClient, 'get' | 'cas' | 'delete' | 'watch'>;

/** Returns the revision of the change, or null if the key was not at the expected one. */
export async function changeIf(kv: Keys, change: ConditionalChange, options: CallOptions): Promise<number | null> {
  const { key, revision, value } = change;
  if (value === null) return deleteIf(kv, change, options);
  const expected = revision === 0 ? ({ kind: 'absent' } as const) : ({ kind: 'revision', revision } as const);
  const outcome = await kv.cas(key, expected, value, options);
  return outcome.swapped ? outcome.revision : null;
}

/** The engine has no conditional delete. A value that was written between the check and the delete is put back. */
async function deleteIf(kv: Keys, { key, revision }: ConditionalChange, options: CallOptions): Promise<number | null> {
  const { found, index } = await kv.get(key, { ...options, level: { kind: 'linearizable' } });
  if (found?.revision !== revision) return null;
  const deleted = await kv.delete(key, options);
  if (deleted.revision === index + 1 || !deleted.existed) return deleted.revision;
  let overtaken: Uint8Array | null = null;
  const signal = AbortSignal.timeout(options.timeoutMs);
  for await (const event of kv.watch({ prefix: key, fromRevision: index + 1, signal })) {
    if (event.kind === 'lost' || event.revision >= deleted.revision) break;
    if (event.kind === 'put' && Buffer.compare(event.key, key) === 0) overtaken = event.value;
  }
  if (overtaken === null) return deleted.revision;
  await kv.cas(key, { kind: 'absent' }, overtaken, options);
  return null;
}
