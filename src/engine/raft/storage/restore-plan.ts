import { type Configuration } from '../core/configuration.ts';
import type { LogPosition, Term } from '../core/types.ts';
import { RefusedError } from '../../errors.ts';
import { chainBytes } from '../native/chain-hash.ts';
import {
  boundedMark,
  encodeRecoveries,
  encodeRecoveryEntry,
  type RecoveryMark,
  type LineageMember,
} from '../native/recovery-record.ts';
import type { KvOperation } from '../ports/kv-store.ts';
import type { SnapshotManifest } from '../ports/snapshot-files.ts';
import type { Identity } from '../ports/storage.ts';
import { LogEdit } from './log-edit.ts';
import { putMeta, putStore } from './meta.ts';

/** Describes the member that is created from a snapshot. */
export interface NativeRestore {
  readonly to: LineageMember & { readonly name: string };
  readonly address: string;
  /** Above the snapshot's, and above every other that was seen. */
  readonly term: Term;
  readonly wallClockMs: number;
  readonly why: Pick<RecoveryMark, 'planId' | 'at' | 'source' | 'verdict' | 'proof' | 'statement' | 'facts'>;
}

/**
 * Plans the store of a member that starts from a snapshot, as the only member of a new lineage. Its log starts after
 * the snapshot with the recovery entry. The snapshot's members can never become members again.
 * @throws {RefusedError} When the new member does not follow the snapshot.
 */
export function planNativeRestore(
  manifest: SnapshotManifest,
  restore: NativeRestore,
): { readonly operations: KvOperation[]; readonly identity: Identity; readonly last: LogPosition } {
  const { to, address, term, wallClockMs, why } = restore;
  const chainHash = chainBytes(manifest.chainHash);
  if (chainHash === null)
    throw new RefusedError(
      'bad-snapshot',
      `the snapshot says the chain hash ${manifest.chainHash}`,
      'Verify it: raft-inspector snapshot verify',
    );
  if (to.clusterId === manifest.clusterId && to.generation <= manifest.generation)
    throw new RefusedError(
      'old-generation',
      `generation ${to.generation} does not follow generation ${manifest.generation} of the snapshot`,
      `Ask for ${manifest.generation + 1} or later`,
    );
  if (term <= manifest.term)
    throw new RefusedError(
      'term-too-low',
      `term ${term} is not above term ${manifest.term} of the snapshot`,
      'Ask for a later one',
    );
  const { index, configuration } = manifest;
  const kept: LogPosition = { term: manifest.term, index };
  const { clusterId, generation, memberId, name } = to;
  const identity: Identity = { clusterId, generation, memberId, name, machine: manifest.machine };
  // It is unknown which of the members took the snapshot.
  const from = {
    clusterId: manifest.clusterId,
    generation: manifest.generation,
    memberId: configuration.configuration.members[0]?.id ?? to.memberId,
  };
  const mark = boundedMark({ ...why, from, to: { clusterId, generation, memberId }, floor: index, last: kept, kept });
  const base = { ...kept, chainHash };
  const edit = new LogEdit({ base, tail: base, firsts: [] }, () => []);
  edit.append([
    {
      index: index + 1,
      term,
      kind: 'confChange',
      wallClockMs,
      payload: encodeRecoveryEntry(aloneAfter(configuration.configuration, to, address), mark),
    },
  ]);
  return {
    operations: [
      ...edit.operations(),
      ...putStore({
        identity,
        keys: manifest.keyId === undefined ? [] : [manifest.keyId],
        snapshots: [manifest],
        hardState: { term, vote: '', commit: index },
        base,
        tail: edit.tail,
      }),
      putMeta('recoveries', encodeRecoveries([mark])),
    ],
    identity,
    last: { term, index: index + 1 },
  };
}

function aloneAfter(before: Configuration, { memberId, name }: NativeRestore['to'], address: string): Configuration {
  const used = new Set([...before.tombstones, ...before.members.map((member) => member.id)]);
  if (used.has(memberId)) throw new RefusedError('id-reused', `the id ${memberId} was used before`, 'Name another');
  return { ...before, members: [{ id: memberId, name, address, role: 'voter' }], tombstones: [...used], changes: [] };
}
