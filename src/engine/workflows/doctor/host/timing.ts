import { first } from '../../../places/from/settings.ts';

/** The products whose members are examined; `hashicorp` stands for others with the same Raft. */
export type ServerKind = 'etcd' | 'consul' | 'nomad' | 'vault' | 'hashicorp' | 'native';

/** What the speed of a disk is measured by. */
export interface RaftTiming {
  /** How long 99 % of the writes may take to be on the disk. */
  readonly wantedSyncMs: number;
  /** Beyond this the cluster suffers. */
  readonly worstSyncMs: number;
  /** Null where a slow disk does not hold up the heartbeats. */
  readonly heartbeatMs: number | null;
  readonly electionMs: number | null;
}

/** etcd's own defaults, and what its tuning guide and FAQ ask of a disk. */
const ETCD = { heartbeatMs: 100, electionMs: 1000, wantedSyncMs: 10 };

/** The times that hold for a server of this kind; null stands for any, and etcd is the strictest. */
export function timingOf(kind: ServerKind | null, settings: ReadonlyMap<string, string>): RaftTiming {
  // hashicorp/raft sends its heartbeats beside the writes: there a slow disk only makes writes slow.
  if (kind !== null && kind !== 'etcd' && kind !== 'native')
    return { wantedSyncMs: 50, worstSyncMs: 500, heartbeatMs: null, electionMs: null };
  const told = (name: string, otherwise: number): number => {
    const value = Number(first(settings, name) ?? 0);
    return Number.isFinite(value) && value > 0 ? value : otherwise;
  };
  const heartbeatMs = told('heartbeat-interval', ETCD.heartbeatMs);
  const electionMs = told('election-timeout', ETCD.electionMs);
  return { wantedSyncMs: ETCD.wantedSyncMs, worstSyncMs: heartbeatMs, heartbeatMs, electionMs };
}
