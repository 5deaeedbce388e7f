// Whether a healthy cluster may lose its next member at once, or has to stay healthy for a period first.
// A member that the run restarts proves itself. Nothing proves that trouble is over which the run has not caused.

export interface Steadiness {
  /** The term in which all members were last seen healthy. */
  readonly term: number | null;
  /** Whether they were healthy in the same term at the look before that one too. */
  readonly isTermKept: boolean;
  /** When something was last seen that no step of the run explains. */
  readonly doubtedAtMs: number | null;
  /** Set from the moment at which the run takes the leadership from a member, until all are seen healthy. */
  readonly expectsElection: boolean;
  /** The member that was restarted last. Until this time, the reports of its cluster may still show that absence. */
  readonly restarted: { readonly id: string; readonly untilMs: number } | null;
}

export type Sighting =
  | { readonly kind: 'healthy'; readonly term: number }
  /** `member` is set if nothing else is wrong. */
  | { readonly kind: 'trouble'; readonly member?: string | undefined }
  | { readonly kind: 'restart'; readonly member: string; readonly reportLagMs: number }
  /** The run has moved or restarted the leader. */
  | { readonly kind: 'election' }
  /** A restart was not observed. */
  | { readonly kind: 'unproven' };

export const UNSEEN: Steadiness = {
  term: null,
  isTermKept: false,
  doubtedAtMs: null,
  expectsElection: false,
  restarted: null,
};

export function noteSighting(before: Steadiness, seen: Sighting, atMs: number): Steadiness {
  const doubted = { ...before, isTermKept: false, doubtedAtMs: atMs };
  if (seen.kind === 'election') return { ...before, term: null, isTermKept: false, expectsElection: true };
  if (seen.kind === 'unproven') return doubted;
  if (seen.kind === 'restart') return { ...before, restarted: { id: seen.member, untilMs: atMs + seen.reportLagMs } };
  if (seen.kind === 'trouble') {
    const { expectsElection, restarted } = before;
    const isLateReport = restarted !== null && restarted.id === seen.member && atMs < restarted.untilMs;
    return expectsElection || isLateReport ? before : doubted;
  }
  const isTermKept = seen.term === before.term;
  return {
    ...(isTermKept || before.term === null ? before : doubted),
    term: seen.term,
    isTermKept,
    expectsElection: false,
  };
}

/** @param periodMs How long the cluster has to stay healthy after a doubt. */
export function isSteady({ isTermKept, doubtedAtMs }: Steadiness, periodMs: number, nowMs: number): boolean {
  return isTermKept && (doubtedAtMs === null || nowMs - doubtedAtMs >= periodMs);
}
