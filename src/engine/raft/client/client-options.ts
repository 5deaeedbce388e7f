import type { TlsMaterial } from '../adapters/grpc/credentials.ts';
import type { MemberId } from '../core/types.ts';
import { CallError } from '../ports/node-api.ts';
import type { Connect } from './link.ts';
import type { Timing } from './timing.ts';

export interface RaftClientOptions {
  /** `host:port` of some members; the others are learned. */
  readonly endpoints: readonly string[];
  /** Exactly one of `tls` and `insecureLoopback`. */
  readonly tls?: TlsMaterial | undefined;
  readonly insecureLoopback?: boolean | undefined;
  /** For members that ask for a token. A function is called for every call, so that it can hand out a renewed one. */
  readonly token?: string | (() => string | undefined) | undefined;
  /** Cluster that must answer; default: that of the first answer. */
  readonly clusterId?: string | undefined;
  /** How this client calls itself. Default `client`. */
  readonly name?: string | undefined;
  /** Where a member is really dialled, when not at its address; `id` null for a given endpoint. */
  readonly dial?: ((id: MemberId | null, address: string) => string) | undefined;
  /**
   * Longest wait for one member to answer a status or a read, in milliseconds, while others could be asked. Default: 1000,
   * or an eighth of the call's time.
   */
  readonly attemptMs?: number | undefined;
  readonly pace?: Timing | undefined;
  /** What carries the calls. Default: gRPC. */
  readonly connect?: Connect | undefined;
  /**
   * Commands are done once, however often they have to be sent: an unknown outcome is asked for again, in a session that
   * the cluster keeps. Needs feature level 2. Default: no, and an unknown outcome is passed on.
   */
  readonly exactlyOnce?: boolean | undefined;
  /** For a member's HTTP gateway: `mayCall` has already judged the real caller. It needs a member's certificate. */
  readonly isJudged?: boolean | undefined;
}

/** A function that fails or is async must end the call as a CallError, so that earlier attempts are still accounted for. */
export function tokenSource({ token }: RaftClientOptions): () => string | undefined {
  return () => {
    try {
      const given: unknown = typeof token === 'function' ? token() : token;
      if (given === undefined || typeof given === 'string') return given;
      throw new TypeError('it has to return a string, and cannot be async');
    } catch (error) {
      throw new CallError('failed', 'not-authorized', `the token function failed: ${String(error)}`);
    }
  };
}
