// What every client says about a call to a running cluster.
import type { LogIndex, MemberId, Refusal } from './raft.ts';

export interface CallTime {
  /** The timeout for all attempts together, in milliseconds. */
  readonly timeoutMs: number;
  /** W3C trace context. Members with `tracing` follow a sampled write; other calls ignore it. */
  readonly traceparent?: string | undefined;
}

export type ReadOptions = CallTime & { readonly level: ReadLevel };

/** How fresh an answer must be (any member serves all three). */
export type ReadLevel =
  | { readonly kind: 'linearizable' }
  /**
   * A local read. It is refused if the last leader contact is older than this, or the state is behind the session
   * token.
   */
  | { readonly kind: 'follower'; readonly maxStalenessMs: number; readonly token?: ReadToken }
  | { readonly kind: 'stale' };

/** The position of a session's last read or write. Its later reads are never older than that. */
export interface ReadToken {
  readonly generation: number;
  readonly index: LogIndex;
  /** Present if the cluster has a lineage id. */
  readonly lineageId?: string;
}

/**
 * A failed call. The outcome `failed` means that it was not and never will be executed, and `unknown` that it may take
 * effect. `rule` is a refusal of the core, or one of `timeout`, `too-stale`, `behind-token`, `stopping`, `bad-request`,
 * `too-large`, `wrong-lineage`, `storage-failed`, `compacted`, `session-expired`, `no-sessions`, `old-member`,
 * `unreachable` and `not-authorized`.
 */
export class CallError extends Error {
  /** What went wrong, without the address that the message may begin with. */
  readonly problem: string;
  /** Whether the time ran out without any sign of life from the member. */
  readonly isSilent: boolean;
  /** Whether a server is there, but the two sides do not agree on the protocol or on a certificate. */
  readonly isMismatch: boolean;
  /** Set if the mismatch is that the certificate of the server was not accepted. */
  readonly flaw: CertificateFlaw | undefined;

  constructor(
    readonly outcome: 'failed' | 'unknown',
    readonly rule:
      | Refusal['rule']
      | 'timeout'
      | 'too-stale'
      | 'behind-token'
      | 'stopping'
      | 'bad-request'
      | 'too-large'
      | 'wrong-lineage'
      | 'storage-failed'
      | 'compacted'
      | 'session-expired'
      | 'no-sessions'
      | 'old-member'
      | 'unreachable'
      | 'not-authorized',
    message: string,
    /** The leader to ask instead, as far as known. */
    readonly leader: { readonly id: MemberId; readonly address: string } | null = null,
    /** What to check where there was no connection. */
    readonly check: string | null = null,
    {
      problem = message,
      isSilent = false,
      isMismatch = false,
      flaw,
    }: Partial<Pick<CallError, 'problem' | 'isSilent' | 'isMismatch' | 'flaw'>> = {},
  ) {
    super(message);
    this.problem = problem;
    this.isSilent = isSilent;
    this.isMismatch = isMismatch;
    this.flaw = flaw;
    this.name = 'CallError';
  }
}

/** Why a client does not accept the certificate of a server. */
export type CertificateFlaw = 'expired' | 'not-yet-valid' | 'name' | 'authority';
