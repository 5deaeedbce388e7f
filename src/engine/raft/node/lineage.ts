import { randomBytes } from 'node:crypto';
import type { OwnLineage } from '../adapters/grpc/peer-match.ts';
import { decodeIdentity, encodeIdentity } from '../native/named-records.ts';
import { decodeHardState } from '../native/position-records.ts';
import { planLineage } from '../storage/bootstrap.ts';
import { putMeta, readMeta } from '../storage/meta.ts';
import { toStorageFailure } from '../ports/damage.ts';
import type { KvStore } from '../ports/kv-store.ts';
import type { Log } from './line-log.ts';

/**
 * The lineage of a starting member. A recovered or restored member begins a new one. An empty member of a later
 * generation takes that of the first peer that calls it, and stores it before it accepts any message.
 * @param fatal Called when that cannot be stored.
 * @param drawn The id that a new lineage gets.
 */
export async function openLineage(
  raft: KvStore,
  log: Log,
  fatal: (error: Error) => void,
  drawn = randomBytes(16).toString('hex'),
): Promise<OwnLineage> {
  const beginning = planLineage(raft, drawn);
  if (beginning.length > 0) {
    await raft.transact(beginning).catch((error: unknown) => {
      throw toStorageFailure(error, 'beginning a lineage');
    });
    log.write('info', 'first start after a recovery or restore: a new lineage begins', { lineageId: drawn });
  }
  const identity = readMeta(raft, 'identity', decodeIdentity);
  const isJoining = identity.generation > 1 && readMeta(raft, 'hardState', decodeHardState).term === 0;
  let id = identity.lineageId ?? (isJoining ? null : '');
  let isAdopting = false;
  return {
    get id() {
      return id;
    },
    adopt(lineageId) {
      if (id !== null || isAdopting) return;
      isAdopting = true;
      if (lineageId === '') return void (id = '');
      raft.transact([putMeta('identity', encodeIdentity({ ...identity, lineageId }))]).then(
        () => {
          id = lineageId;
          log.write('info', 'joined a lineage', { lineageId });
        },
        (error: unknown) => fatal(toStorageFailure(error, 'storing the lineage')),
      );
    },
  };
}
