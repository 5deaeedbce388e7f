/** The caller, according to its certificate. Without certificates, it is a process on this machine. */
export interface Caller {
  readonly kind: 'member' | 'client' | 'loopback';
  readonly name: string;
  /** `sub` of the verified token, where the member asks for tokens. */
  readonly subject?: string;
}

/** The methods that a caller can use, other than the status. */
export type CallMethod =
  | 'propose'
  | 'query'
  | 'watch'
  | 'changeMembership'
  | 'transfer'
  | 'takeSnapshot'
  | 'readSnapshot'
  | 'compact';

/** Authorizes a call: returns null to allow it, or the reason to refuse it. `request` is the state machine's input. */
export type MayCall = (caller: Caller, method: CallMethod, request: Uint8Array) => string | null;
