import type { LogIndex, MemberId, Term } from '../raft/core/types.ts';
import type { CheckLine } from './check-line.ts';

/** A snapshot file or directory as verified (`snapshot verify --json`). */
export interface SnapshotFileReport {
  path: string;
  /** One of the snapshot formats in the registry of products, or `unknown`. */
  format: string;
  verdict: 'verified' | 'unverifiable' | 'bad';
  term: Term | null;
  index: LogIndex | null;
  bytes: number;
  checks: CheckLine[];
  /** Entries in the member's log past this snapshot; null when no log is beside it. */
  entriesPast: number | null;
  confState: { voters: MemberId[]; learners: MemberId[] } | null;
  /** Content counted by type or part: `{type, count, bytes}`; empty where the content is opaque. */
  parts: { type: string; count: number; bytes: number | null }[];
  /** etcd: revision, live keys, HashKV, and the hash that `snapshot status` prints. */
  state: {
    revision: number | null;
    keys: number | null;
    hash: number | string | null;
    statusHash?: string;
    totalKeys?: number;
  } | null;
  /** Format version where the format carries one. */
  formatVersion: number | string | null;
  /** When the snapshot was taken, RFC 3339, from its content or its name; null where neither says so. */
  takenAt: string | null;
  /** Where `takenAt` is null: when the file was written. A copy is younger than the snapshot that it holds. */
  fileTime?: string;
}
