import { FEATURE_LEVELS, withLineage } from '../core/configuration.ts';
import { decodeIdentity, encodeIdentity } from '../native/named-records.ts';
import { decodeHardState, decodePosition } from '../native/position-records.ts';
import { encodeRecoveryEntry, type RecoveryMark } from '../native/recovery-record.ts';
import type { KvOperation, KvReader } from '../ports/kv-store.ts';
import { readOldStore, readRecoveries } from './bootstrap.ts';
import { putMeta, putTail, readMeta } from './meta.ts';

/**
 * Gives a recovered or restored member its lineage id, at its first start. Generation, member id and term are computed
 * from the source, so they repeat when a backup is restored twice. The id is not drawn earlier, because a plan can be
 * applied twice and its result can be copied.
 *
 * The id goes into the identity, and into the recovery entry, from where it reaches later members and snapshots. That
 * entry may still be rewritten: it is not committed, and no other member exists. It also gets the feature level of
 * lineages, since older software cannot compare the id.
 *
 * @returns The operations of one transaction; none for any other store.
 * @throws {StorageDamagedError} When the store cannot be true.
 */
export function planLineage(reader: KvReader, lineageId: string): KvOperation[] {
  const mark = unstartedRecovery(reader);
  if (mark === null) return [];
  const { identity, walked, edit } = readOldStore(reader);
  const placed = walked.configurations.at(-1);
  const { index, term } = walked.tail;
  if (placed?.index !== index) return [];
  const featureLevel = Math.max(placed.configuration.featureLevel ?? 0, FEATURE_LEVELS.lineages);
  const payload = encodeRecoveryEntry({ ...withLineage(placed.configuration, lineageId), featureLevel }, mark);
  edit.truncate(index);
  edit.append([{ index, term, kind: 'confChange', wallClockMs: Date.parse(mark.at) || 0, payload }]);
  return [...edit.operations(), ...putTail(edit.tail), putMeta('identity', encodeIdentity({ ...identity, lineageId }))];
}

/** The recovery that made this member, as long as its entry is the last one and is not committed. */
function unstartedRecovery(reader: KvReader): RecoveryMark | null {
  const { generation, memberId, lineageId } = readMeta(reader, 'identity', decodeIdentity);
  const [mark] = readRecoveries(reader);
  if (lineageId !== undefined || mark?.to.generation !== generation || mark.to.memberId !== memberId) return null;
  const tail = readMeta(reader, 'tail', (bytes) => decodePosition('tail', bytes));
  const { commit } = readMeta(reader, 'hardState', decodeHardState);
  return tail.index === mark.kept.index + 1 && commit < tail.index ? mark : null;
}
