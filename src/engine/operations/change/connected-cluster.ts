// Connects a command on a running cluster with the lock and the records of that cluster.
import type { MemberList } from '../../live/member-list.ts';
import type { ChangeRecord } from '../../model/change-record.ts';
import { Change, type ChangeRequest } from './change.ts';
import { warnOfDrillCopy } from './left-cuts.ts';
import { findOtherChanges, type OtherChanges } from './notices.ts';
import { NO_RECORDS, readRecords, type Records } from './records.ts';
import { placesBeside, placeWithoutHosts } from '../../sites/record-places.ts';
import type { Host } from '../../sites/host.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import type { Connection } from '../../live/connection.ts';
import type { ConnectionFlags } from '../../model/command.ts';
import type { ClusterAccess } from '../../sites/servers/access.ts';
import type { ServerHints } from '../../sites/servers/host-server.ts';
import type { FoundServers } from '../../sites/servers/usable-servers.ts';

/** A running cluster as a command has reached it. */
export interface ConnectedCluster {
  readonly cluster: LiveCluster;
  readonly endpoints: readonly string[];
  readonly isLab: boolean;
  /** The flags to repeat in suggested commands. They hold the paths of keys, never the keys. */
  readonly connection: ConnectionFlags;
  /** The certificates in use, or null for plain connections. */
  readonly tls: Connection['tls'];
  /** Opens the same cluster through these endpoints only. */
  readonly through: (endpoints: readonly string[]) => Promise<LiveCluster>;
  /** Null unless the cluster is reached through hosts. */
  readonly hosts:
    | (FoundServers & { readonly hosts: readonly Host[]; readonly access: ClusterAccess; readonly hints: ServerHints })
    | null;
  /** Absent if the operator wants no warnings. */
  readonly warn?: ((text: string) => void) | undefined;
}

type IsOwn = (record: ChangeRecord) => boolean;

/** @param list Null if the members cannot be listed. A practice cluster has no records. */
export async function recordsOf(
  { hosts, cluster, isLab }: ConnectedCluster,
  list: Pick<MemberList, 'clusterId'> | null,
): Promise<Records> {
  if (hosts !== null) return readRecords(await placesBeside(hosts.servers));
  return isLab || list === null ? NO_RECORDS : readRecords([placeWithoutHosts(cluster.kind, list.clusterId)]);
}

/** The changes that are running or unfinished, for a command that only looks. */
export async function findChanges(
  opened: ConnectedCluster,
  list: MemberList | null,
  isOwn?: IsOwn,
): Promise<OtherChanges> {
  const { cluster, connection } = opened;
  return findOtherChanges(await recordsOf(opened, list), { cluster: list && cluster, list, connection, isOwn });
}

/** Like `findChanges`, and also finds a restore drill that was killed, which leaves no record of a change. */
export async function findChangesAndDrills(opened: ConnectedCluster, list: MemberList | null): Promise<OtherChanges> {
  const [others, drills] = await Promise.all([findChanges(opened, list), warnOfDrillCopy(opened.hosts?.servers ?? [])]);
  return { ...others, findings: [...others.findings, ...drills] };
}

export interface LockedCluster {
  readonly change: Change;
  /** They are read under the lock. */
  readonly records: Records;
}

/**
 * Holds the lock of a cluster while `work` runs, and warns of the changes that others have left unfinished.
 * @throws {RefusedError} `hosts-locked`, `upgrade-running`, `change-running`.
 */
export async function whileLocked<T>(
  opened: ConnectedCluster,
  list: MemberList,
  { isOwn, ...request }: Omit<ChangeRequest, 'hosts' | 'connection' | 'warn'> & { readonly isOwn?: IsOwn },
  work: (locked: LockedCluster) => Promise<T>,
): Promise<T> {
  const { cluster, connection, hosts, warn } = opened;
  const change = await Change.begin({
    ...request,
    hosts: hosts?.servers.map(({ host }) => host) ?? [],
    connection,
    warn,
  });
  try {
    await change.claim(cluster);
    const records = await recordsOf(opened, list);
    change.heed(records);
    const { findings } = await findOtherChanges(records, { cluster: null, list, connection, isOwn, hasLock: true });
    for (const { message } of findings) warn?.(message);
    return await work({ change, records });
  } finally {
    await change.release();
  }
}
