/** Calls of one session whose answers the cluster keeps. */
export const MAX_OPEN_CALLS = 64;

/**
 * Which call of which client session. A session is named by the generation it was opened in and the index of the entry
 * that opened it, since a recovery may hand out an index again.
 */
export interface SessionCall {
  readonly generation: number;
  /** 0: opens a session, whose index is that of this entry. */
  readonly index: number;
  /** From 1 on; a retry has the number of the first attempt. */
  readonly sequence: number;
  /** The lowest number whose answer the client still waits for. */
  readonly lowestOpen: number;
  /**
   * Digest of the caller, in hexadecimal. The leader sets it, never the client. Absent below feature level 5.
   */
  readonly owner?: string | undefined;
}

/**
 * The answer to a session call. `done` carries the state machine's result, from this attempt or an earlier one.
 * `expired`: the caller has no such session. `forgotten`: the client has already confirmed this answer. `crowded`: too
 * many calls are open. `unkept`: an earlier attempt was applied, but its result was too long to keep. `bad`: the call
 * is malformed. Only `done` and `unkept` were executed.
 */
export type SessionAnswer =
  | { readonly kind: 'done'; readonly result: Uint8Array }
  | { readonly kind: 'expired' | 'forgotten' | 'crowded' | 'unkept' | 'bad' };
