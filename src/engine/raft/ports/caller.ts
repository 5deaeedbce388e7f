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

/** What a verified token allows. */
export interface Grant {
  readonly subject: string;
  /** By the wall clock. */
  readonly endsMs: number;
  /** Returns null if the call is allowed. `key` returns the common prefix of the keys that the call touches. */
  whyNot(method: CallMethod, key: () => Uint8Array): string | null;
}

/** The key of a call that may touch any part of the state. */
export const ANY_KEY: Uint8Array = new Uint8Array(0);

/** Checks the tokens of callers. */
export interface Tokens {
  /** @throws {TokenError} */
  verify(token: string | undefined): Promise<Grant>;
  /** Returns the common prefix of the keys that a request to the state machine touches. */
  keyOf(method: CallMethod, request: Uint8Array): Uint8Array;
}

/** A token that is not accepted. The message never quotes it. */
export class TokenError extends Error {
  constructor(
    readonly rule: 'token-missing' | 'token-expired' | 'token-invalid' | 'token-keys',
    message: string,
  ) {
    super(message);
    this.name = 'TokenError';
  }
}

export function expiredToken(): TokenError {
  return new TokenError('token-expired', 'the token has expired');
}

/** The token of an `Authorization` header. */
export function parseBearerToken(header: unknown): string | undefined {
  return typeof header === 'string' ? /^Bearer +(\S+)$/i.exec(header)?.[1] : undefined;
}
