import type { CheckLine } from './check-line.ts';
import type { SnapshotFileReport } from './snapshot-file.ts';
import type { StateAsOf } from './state-as-of.ts';

/** The answer of `recover verify`: the running result against its plan. */
export interface VerifyReport {
  planId: string;
  /** `unverifiable`: no check failed, but a required one could not be made. */
  verdict: 'verified' | 'failed' | 'unverifiable';
  endpoints: string[];
  leader: string | null;
  term: number | null;
  checks: CheckLine[];
  /** Voters of the running configuration and how many of them may fail. */
  voters: number | null;
  failuresTolerated: number | null;
  durationMs: number;
}

/** One phase of a rehearsal. */
export interface RehearsedPhase {
  name: 'copy' | 'apply' | 'start' | 'unseal' | 'verify' | 'stop';
  ok: boolean;
  durationMs: number;
  detail: string;
}

/** How the server of a rehearsal was kept from other machines: by a network namespace, or only by its settings. */
export interface Isolation {
  kind: 'namespace' | 'settings';
  detail: string;
}

/** One phase of the rehearsal of a snapshot. `atMs` counts from the beginning of the rehearsal. */
export interface SnapshotPhase extends Omit<RehearsedPhase, 'name'> {
  name: 'verify' | 'restore' | 'start' | 'unseal' | 'check';
  atMs: number;
}

/** The answer of `snapshot rehearse`. */
export interface SnapshotRehearsal {
  /** `unverifiable`: nothing failed, but the proof is incomplete. `detail` says how far it goes. */
  verdict: 'pass' | 'fail' | 'unverifiable';
  detail: string;
  /** Null if the file does not show which product wrote it. */
  product: string | null;
  /** The program that was started, such as `etcd 3.4.23`. */
  server: string | null;
  snapshot: SnapshotFileReport;
  asOf: StateAsOf;
  /** Null if no server ran. */
  isolation: Isolation | null;
  phases: SnapshotPhase[];
  checks: CheckLine[];
  /** What even a rehearsal that passes leaves untested, one sentence each. */
  limits: string[];
  startedAt: string;
  /** The time from the first byte that was read until the server served. Null if it never did. */
  restoreMs: number | null;
  durationMs: number;
}

/** The answer of `recover rehearse`: the whole plan, on copies. */
export interface RehearsalReport {
  planId: string;
  verdict: 'pass' | 'fail' | 'unverifiable';
  /** The server that ran on the result, such as `etcd 3.4.23`. Null if none could; `detail` then gives the reason. */
  server: string | null;
  detail: string;
  /** Absent if no server ran. */
  isolation?: Isolation;
  phases: RehearsedPhase[];
  checks: CheckLine[];
  stateHash: number | string | null;
  revision: number | null;
  /** How far history was removed in the state that was hashed; left out where that does not matter. */
  compactRevision?: number | null;
  durationMs: number;
}
