/** Who calls, as the certificate says; without certificates, somebody on this machine. */
export interface Caller {
  readonly kind: 'member' | 'client' | 'loopback';
  readonly name: string;
  /** `sub` of the verified token, where the member asks for tokens. */
  readonly subject?: string;
}

/** What a caller can ask of a member, beside its status. */
export type CallMethod =
  | 'propose'
  | 'query'
  | 'watch'
  | 'changeMembership'
  | 'transfer'
  | 'takeSnapshot'
  | 'readSnapshot'
  | 'compact';

/** Judges a call before it is worked on: null when it may be made, else why not. `request` is the state machine's. */
export type MayCall = (caller: Caller, method: CallMethod, request: Uint8Array) => string | null;
