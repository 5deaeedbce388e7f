import type { LogIndex, MemberId, Term } from './raft.ts';
import type { Increments } from './increments.ts';
import type { CheckLine } from './check-line.ts';

/** Something that a snapshot does not hold, and without which its content cannot be used. */
export interface SnapshotNeed {
  /**
   * Vault needs `unseal-keys`, or the key service of its `auto-unseal`. Nomad may need a `key-service`, or the `keystore`
   * of a server. Kubernetes needs each `encryption-key` of its API servers. An etcd with authentication needs the
   * `login` of one of its users.
   */
  kind: 'unseal-keys' | 'auto-unseal' | 'key-service' | 'keystore' | 'encryption-key' | 'login';
  /** The type of the seal or of the encryption, such as `shamir`, `awskms` or `aescbc`. */
  provider?: string;
  /** The name of an encryption key, and the number of live values that are encrypted with it. */
  name?: string;
  values?: number;
  /** Set if a replayed log replaces the keys of the snapshot. It is the entry from which the new ones are needed. */
  madeAtIndex?: LogIndex;
  /** How many unseal keys exist, and how many are required. With `auto-unseal`, these count the recovery keys. */
  shares?: number;
  threshold?: number;
  /** Completes "The snapshot needs ". */
  detail: string;
}

/** The records of one type whose names begin alike. A row includes the deeper ones that follow it. */
export interface UsageRow {
  type: string;
  prefix: string;
  depth: number;
  count: number;
  bytes: number;
  /** Set if there were so many prefixes that some of its first records may not have been counted. */
  isLowerBound?: true;
}

/** The result of verifying a snapshot file or directory (`snapshot verify --json`). */
export interface SnapshotFileReport {
  path: string;
  /** One of the snapshot formats in the registry of products, or `unknown`. */
  format: string;
  verdict: 'verified' | 'unverifiable' | 'bad';
  term: Term | null;
  index: LogIndex | null;
  bytes: number;
  checks: CheckLine[];
  /** The entries in the member's log after this snapshot. Null if there is no log next to it. */
  entriesPast: number | null;
  confState: { voters: MemberId[]; learners: MemberId[] } | null;
  /** The peer addresses of the servers, by their ids. Absent if the snapshot does not record them. */
  peerAddresses?: Record<MemberId, string[]>;
  /** The content counted by type. Empty if the content is opaque. */
  parts: { type: string; count: number; bytes: number | null }[];
  /** What fills it most. Only `snapshot inspect` counts that, and only if the content can be read. */
  usage?: UsageRow[];
  /** etcd: revision, live keys, HashKV, and the hash that `snapshot status` prints. */
  state: {
    revision: number | null;
    keys: number | null;
    hash: number | string | null;
    statusHash?: string;
    totalKeys?: number;
  } | null;
  /** Absent if the snapshot is not known to need anything else. */
  needs?: SnapshotNeed[];
  /** Set if a fork of the product has written it, such as `openbao`. */
  fork?: string;
  /** Null if the format has no version. */
  formatVersion: number | string | null;
  /** When the snapshot was taken, in RFC 3339, according to its content or its name. Null if neither says so. */
  takenAt: string | null;
  /** When the file was written, which is too late for a copy. Set if `takenAt` is null or in the future. */
  fileTime?: string;
  /** Set if no majority confirmed it when `snapshot save` took it. Its state may then be older than its time. */
  isUnconfirmed?: true;
  /** Set if this file is no snapshot, but another tool's incremental backup. */
  increment?: Increments;
  /** The later changes that lie beside it in such backups. A restore leaves them out. */
  leftOut?: Increments;
}

export function serversOf({ confState }: SnapshotFileReport): string[] {
  return [...(confState?.voters ?? []), ...(confState?.learners ?? [])];
}

/** The size of the state. An archive is smaller, because it is compressed. */
export function stateBytes({ bytes, parts }: SnapshotFileReport): number {
  return Math.max(
    bytes,
    parts.reduce((sum, part) => sum + (part.bytes ?? 0), 0),
  );
}
