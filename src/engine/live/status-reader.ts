// What a continuous backup asks a cluster every second.
import type { RefusedError } from '../errors.ts';
import type { LogIndex } from '../model/raft.ts';
import type { EndpointState } from './endpoint-state.ts';

/** Every write that was acknowledged `ageMs` before the question has at most this index. */
export interface CommitProof {
  readonly index: LogIndex;
  readonly ageMs: number;
  /** Set if the leader has confirmed that for only some kinds of writes. The others rest on the word of a follower. */
  readonly doubt?: { readonly message: string; readonly hint: string };
}

export interface CommitAnswer {
  /** What the server says about itself. A member that is cut off looks idle, so this proves nothing about the cluster. */
  readonly state: EndpointState;
  readonly proof: CommitProof | null;
  /** Set if the credentials may not read the state. Its hint names the right. */
  readonly denial?: RefusedError;
}

/** `hidden` means that the token may not look itself up. One that is `ending` cannot be renewed any further. */
export type TokenState =
  | { readonly kind: 'hidden' | 'rejected' }
  | { readonly kind: 'good' | 'ending'; readonly leftMs: number };

/** Asks the same endpoints again and again, over connections that stay open. A server that does not answer is a result. */
export interface StatusReader {
  readonly ask: (endpoint: string, timeoutMs: number) => Promise<EndpointState>;
  /** Also confirms the index of the leader, as well as the product allows without further rights. */
  readonly askCommit: (endpoint: string, timeoutMs: number) => Promise<CommitAnswer>;
  /**
   * Renews the token if that is due. Absent if the product's tokens cannot be renewed.
   * @throws {UnreachableError}
   */
  readonly renewToken?: () => Promise<TokenState>;
  close(): void | Promise<void>;
}

/** A login with the token of a Kubernetes service account, or with another JWT. */
export interface JwtLogin {
  /** Where the auth method is mounted. */
  readonly path: string;
  readonly role: string;
  readonly jwt: string;
}
