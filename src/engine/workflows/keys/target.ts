// The running cluster into which keys are put back.
import { type Key, keyToBytes } from '../../disk/keys.ts';
import { UsageError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { isDenied } from '../../live/failures.ts';
import type { ClusterIdentity, KeyWriter, ObjectAccess } from '../../live/objects.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { Progress } from '../../model/reading.ts';
import { STORES } from '../../products/index.ts';
import type { Product } from '../../products/product.ts';
import type { JournalCluster } from './journal.ts';
import type { KeySources } from './key-sources.ts';

export const CALL_MS = 15_000;
export const READS_AT_ONCE = 16;

export interface Target extends JournalCluster, ClusterIdentity {
  readonly kv: KeyWriter;
  /** Set if the keys are secrets or jobs, which only a server can read from a backup. */
  readonly objects: ObjectAccess | null;
  readonly progress?: Progress;
}

export async function openTarget(cluster: LiveCluster, progress: Progress): Promise<Target> {
  const objects = cluster.objects?.() ?? null;
  const facts = { kv: objects ?? cluster.kv(), objects, product: cluster.kind, progress };
  if (objects !== null) return { ...facts, ...(await objects.identify()) };
  const list = await cluster.memberList({ timeoutMs: CALL_MS }).catch((error: unknown) => {
    if (isDenied(error)) return null;
    throw error;
  });
  return { ...facts, clusterId: list?.clusterId ?? null, memberIds: list?.members.map(({ id }) => id) ?? [] };
}

/** What the running cluster holds for a key. */
export type CurrentKey = Awaited<ReturnType<KeyWriter['get']>>;

export function readKey({ kv }: Target, key: Key): Promise<CurrentKey> {
  return kv.get(keyToBytes(key), { level: { kind: 'linearizable' }, timeoutMs: CALL_MS });
}

/** The key of an object, as `ObjectAccess` takes it. */
export function keyName(key: Key): string {
  return keyToBytes(key).toString('utf8');
}

/** The cluster from which a source comes. */
export interface Origin {
  readonly path: string;
  readonly clusterId: string | null;
  readonly voters: readonly string[];
}

export function listOrigins({ snapshots, members, repository }: KeySources): Origin[] {
  return [
    ...snapshots.map((snapshot) => ({
      path: snapshot.report.path,
      // All members may have been replaced since the oldest snapshot of a repository.
      ...(snapshot === repository?.snapshot
        ? { clusterId: repository.clusterId, voters: repository.members }
        : { clusterId: snapshot.origin.clusterId ?? null, voters: snapshot.report.confState?.voters ?? [] }),
    })),
    ...members.map(({ reading: { report } }) => ({ ...report, voters: report.confState?.voters ?? [] })),
  ];
}

/** @throws {UsageError} For another product. */
export function checkProduct(product: Product, target: Target): void {
  if (product.name !== target.product)
    throw new UsageError(
      `the sources hold data of ${product.title}, and the cluster is ${target.product}`,
      'Check the endpoint',
    );
}

/** Reports a source that is known to be of another cluster, as it is after a restore. */
export function checkOrigins(origins: readonly Origin[], target: Target): Finding[] {
  // Where servers draw their ids at random, the id of a cluster is only its name, such as dc1.
  const isName = STORES.some(({ traits }) => traits.hasRandomIdsIn.includes(target.product));
  const stranger = origins.find(
    ({ clusterId, voters }) =>
      (clusterId !== null && clusterId !== target.clusterId) ||
      ((clusterId === null || isName) && voters.length > 0 && !voters.some((id) => target.memberIds.includes(id))),
  );
  if (stranger === undefined || target.clusterId === null) return [];
  const fix = 'That is expected if the cluster was restored since. Otherwise check the endpoint';
  return [finding('other-cluster', 'warn', `${stranger.path} is of another cluster than ${target.clusterId}`, { fix })];
}
