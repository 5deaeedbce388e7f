import { KvClient } from '../../../raft/client/kv-client.ts';
import type { RaftClient } from '../../../raft/client/raft-client.ts';
import { UsageError } from '../../../errors.ts';
import { failureOf } from '../../../live/failures.ts';
import type { KvAccess } from '../../../live/cluster.ts';

/** The kv service of a cluster of the embedded engine, with the errors that commands end with. */
export function nativeKv(client: RaftClient, traceparent?: string): KvAccess {
  const kv = new KvClient(client);
  let isKv = false;
  /** A state machine of a service could take these commands for some of its own. */
  const asked = async <T>(what: string, timeoutMs: number, call: () => Promise<T>, howToFindOut?: null): Promise<T> => {
    try {
      const { machine } = isKv ? { machine: 'kv' } : await client.status({ timeoutMs });
      if (machine !== 'kv')
        throw new UsageError(
          `this cluster runs ${machine}, and no keys and values`,
          'kv commands need the state machine kv',
        );
      isKv = true;
      return await call();
    } catch (error) {
      throw error instanceof UsageError ? error : failureOf(error, what, howToFindOut);
    }
  };
  return {
    put: (key, value, { timeoutMs }) => asked('put', timeoutMs, () => kv.put(key, value, { timeoutMs, traceparent })),
    get: (...call) => asked(`get (${call[1].level.kind})`, call[1].timeoutMs, () => kv.get(...call), null),
    delete: (key, { timeoutMs }) => asked('delete', timeoutMs, () => kv.delete(key, { timeoutMs, traceparent })),
    cas: (key, expected, value, { timeoutMs }) =>
      asked('cas', timeoutMs, () => kv.cas(key, expected, value, { timeoutMs, traceparent })),
    async *watch(options) {
      let { fromRevision } = options;
      while (!options.signal.aborted) {
        try {
          for await (const event of kv.watch({ ...options, fromRevision })) {
            // What this member skipped, another one may still hold; where none does, that is reported as compacted.
            fromRevision = event.kind === 'lost' ? (fromRevision ?? event.revision + 1) : event.revision + 1;
            if (event.kind !== 'lost') yield event;
          }
        } catch (error) {
          if (!options.signal.aborted) throw failureOf(error, 'watch', null);
        }
        if (!options.signal.aborted) options.onResume?.('the member took over a snapshot of the others');
      }
    },
  };
}
