import type { Connection } from './connection.ts';
import type { CertificateFlaw } from '../model/calls.ts';

/** What one server says about itself. It needs no leader. A fact that the server does not tell is null. */
export interface EndpointState {
  readonly endpoint: string;
  /**
   * - `serving`: it knows a leader.
   * - `no-leader`: it runs, and knows none. This includes a server that takes connections and does not answer yet.
   * - `sealed`: it has data or is joining, and waits for keys or for its key service.
   * - `empty`: it runs, and has never been part of a cluster.
   * - `removed`: it knows that it is no longer a member.
   * - `denied`: it answers, but does not accept the certificate, the token or the protocol of this tool.
   * - `untrusted`: this tool does not accept the certificate that it presents.
   * - `closed`: its host answers, and nothing listens there.
   * - `silent`: nothing answers.
   */
  readonly state:
    | 'serving'
    | 'no-leader'
    | 'sealed'
    | 'empty'
    | 'removed'
    | 'denied'
    | 'untrusted'
    | 'closed'
    | 'silent';
  /** Set with `untrusted`. */
  readonly flaw?: CertificateFlaw;
  /** Set with `no-leader` if it takes connections and does not answer. */
  readonly isMute?: true;
  /** Set with `no-leader` if it answers, but the request that would show its leader ran out of time. */
  readonly isLate?: true;
  /** Set with `sealed` if it gets its key from a key service, and so takes no unseal keys. */
  readonly unsealsItself?: true;
  readonly memberId: string | null;
  readonly name: string | null;
  readonly clusterId: string | null;
  readonly version: string | null;
  readonly isLeader: boolean;
  /** Absent if the product does not tell it. */
  readonly term?: number | null;
  /** The address at which it expects the other members now. Absent if it does not tell. */
  readonly peerAddress?: string;
  /** The last entry that it has applied. */
  readonly index: number | null;
  readonly revision: number | null;
  readonly dataBytes: number | null;
  /** Why it does not serve, as a sentence. */
  readonly problem: string | null;
}

/** The facts that an endpoint has told so far. */
export type EndpointFacts = Partial<Omit<EndpointState, 'endpoint'>>;

/**
 * Asks the only endpoint of the connection about itself, without any call that needs a leader. It passes on facts as it
 * learns them, so that they are kept if a later call gets no answer. Without a `state`, the server has not answered.
 */
export type AskEndpoint = (
  connection: Connection,
  timeoutMs: number,
  learn: (facts: EndpointFacts) => void,
) => Promise<void>;

export const CLOSED = { state: 'closed', problem: 'nothing listens there' } as const;
export const SILENT = { state: 'silent', problem: 'it does not answer in time' } as const;
export const NO_LEADER = { state: 'no-leader', problem: 'it knows no leader' } as const;

export function endpointState(endpoint: string, facts: EndpointFacts): EndpointState {
  const unknown = { memberId: null, name: null, clusterId: null, version: null, isLeader: false };
  const amounts = { term: null, index: null, revision: null, dataBytes: null };
  return { endpoint, state: 'silent', ...unknown, ...amounts, problem: null, ...facts };
}

/** Whether the time ran out before the server said anything about itself. */
export function hasMissedRequest(state: EndpointState): boolean {
  return state.isMute === true || state.state === 'silent';
}

/** The state of a server with which no connection was agreed. */
export function mismatchState(problem: string, flaw: CertificateFlaw | undefined): EndpointFacts {
  return flaw === undefined ? { state: 'denied', problem } : { state: 'untrusted', flaw, problem };
}

/** Whether a server is there, and one side has refused the other. That says nothing about its cluster. */
export function isRefused(state: string | undefined): boolean {
  return state === 'denied' || state === 'untrusted';
}
