import type { CheckLine } from './check-line.ts';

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
  name: 'copy' | 'apply' | 'start' | 'verify' | 'stop';
  ok: boolean;
  durationMs: number;
  detail: string;
}

/** The answer of `recover rehearse`: the whole plan, on copies. */
export interface RehearsalReport {
  planId: string;
  verdict: 'pass' | 'fail' | 'unverifiable';
  /** The server that ran on the result, such as `etcd 3.4.23`. Null if none could; `detail` then gives the reason. */
  server: string | null;
  detail: string;
  phases: RehearsedPhase[];
  checks: CheckLine[];
  stateHash: number | string | null;
  revision: number | null;
  /** How far history was removed in the state that was hashed; left out where that does not matter. */
  compactRevision?: number | null;
  durationMs: number;
}
