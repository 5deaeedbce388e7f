import { setTimeout } from 'node:timers/promises';
import {
  type CryptoKey,
  errors,
  flattenedVerify,
  jwtVerify,
  type JWTVerifyGetKey,
  createLocalJWKSet,
  type JSONWebKeySet,
} from 'jose';
import { expiredToken, type Grant, TokenError, type Tokens, type CallMethod } from '../ports/caller.ts';

export const MAX_KEY_SET_BYTES = 1024 * 1024;
const FRESH_MS = 60_000;
/** Tokens with unknown keys must not make a member flood its identity provider. */
const COOLDOWN_MS = 500;
const FETCH_TIMEOUT_MS = 3000;

/**
 * The public keys that sign tokens. They are read again after a minute, and for a token with an unknown key. Unlike
 * jose's remote key set, the last good keys stay in use while their source is down: it may depend on this very cluster.
 */
export class KeySet {
  private keys: JWTVerifyGetKey | null = null;
  private reading: Promise<void> = Promise.resolve();
  private readAtMs = Number.NEGATIVE_INFINITY;
  private isFailing = false;

  constructor(
    private readonly read: () => string | Promise<string>,
    /** Called once for each outage. */
    private readonly onFailure: (reason: string) => void,
  ) {}

  /** @throws {Error} When the source cannot be read or holds no key set. The message never quotes its content. */
  async load(): Promise<void> {
    const text = await this.read();
    let set: JSONWebKeySet;
    let keys: LocalKeys;
    try {
      keys = createLocalJWKSet((set = JSON.parse(text) as JSONWebKeySet));
    } catch {
      throw new Error('it is not a JSON Web Key Set');
    }
    if (set.keys.some((key) => 'd' in key || 'k' in key)) throw new Error('it holds a private key or a shared secret');
    this.keys = withUnnamedKeys(keys);
  }

  readonly find: JWTVerifyGetKey = async (header, token) => {
    const reading = this.refresh(this.keys === null ? COOLDOWN_MS : FRESH_MS);
    if (this.keys === null || !this.isFailing) await reading;
    if (this.keys === null) throw unreadable();
    try {
      return await this.keys(header, token);
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw error;
      // The key may be newer than the last read, so wait until the keys can be read again.
      await setTimeout(COOLDOWN_MS + 10);
      await this.refresh(COOLDOWN_MS);
      if (this.isFailing) throw unreadable();
      return await this.keys(header, token);
    }
  };

  /** Reads the keys unless that was tried within `maxAgeMs`. */
  refresh(maxAgeMs: number): Promise<void> {
    if (performance.now() - this.readAtMs < maxAgeMs) return this.reading;
    this.readAtMs = Number.POSITIVE_INFINITY;
    return (this.reading = this.load()
      .then(
        () => void (this.isFailing = false),
        (error: Error) => {
          if (!this.isFailing) this.onFailure((error.cause instanceof Error ? error.cause : error).message);
          this.isFailing = true;
        },
      )
      .finally(() => (this.readAtMs = performance.now())));
  }
}

type LocalKeys = ReturnType<typeof createLocalJWKSet>;

/**
 * Finds the key by its signature where `kid` does not identify it. If none fits, the key counts as unknown, so that the
 * set is read again.
 */
function withUnnamedKeys(keys: LocalKeys): JWTVerifyGetKey {
  return async (header, token) => {
    let candidates: CryptoKey[] | AsyncIterable<CryptoKey>;
    try {
      const key = await keys(header, token);
      if (header.kid !== undefined) return key;
      candidates = [key];
    } catch (error) {
      if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
      candidates = error;
    }
    for await (const key of candidates) if (await flattenedVerify(token, key).catch(() => false)) return key;
    throw new errors.JWKSNoMatchingKey();
  };
}

function unreadable(): TokenError {
  return new TokenError('token-keys', 'this member cannot read the keys that sign tokens');
}

/** Redirects are not followed: one could lead off https. */
export async function fetchKeySet(url: string): Promise<string> {
  const response = await fetch(url, { redirect: 'manual', signal: AbortSignal.timeout(FETCH_TIMEOUT_MS) });
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of (response.body ?? []) as AsyncIterable<Uint8Array>) {
    if ((bytes += piece.length) > MAX_KEY_SET_BYTES) throw new Error(`it is larger than ${MAX_KEY_SET_BYTES} bytes`);
    pieces.push(piece);
  }
  if (!response.ok) throw new Error(`HTTP status ${response.status}`);
  return new TextDecoder().decode(Buffer.concat(pieces));
}

/** Each role includes the ones before it, because a swap reveals values and a snapshot contains them all. */
const ROLES = ['read', 'write', 'operate'];
/** An empty prefix is not a role: a template that left it out must not grant every key. */
const ROLE = /^(?:(read|write)(?::(.+))?|operate)$/s;

const NEEDED: Readonly<Record<CallMethod, 'read' | 'write' | 'operate'>> = {
  query: 'read',
  watch: 'read',
  propose: 'write',
  changeMembership: 'operate',
  transfer: 'operate',
  takeSnapshot: 'operate',
  readSnapshot: 'operate',
  compact: 'operate',
};

/**
 * Authorizes calls by a claim of roles, which is a list or a string like OAuth's `scope`. Unknown roles are ignored.
 */
export function judgeBy(claim: unknown): Grant['whyNot'] {
  const words: unknown[] = typeof claim === 'string' ? claim.split(' ') : Array.isArray(claim) ? claim : [];
  const roles = words.flatMap((word) => {
    const match = typeof word === 'string' ? ROLE.exec(word) : null;
    return match === null ? [] : [{ rank: ROLES.indexOf(match[1] ?? 'operate'), prefix: Buffer.from(match[2] ?? '') }];
  });
  return (method, keyOf) => {
    const needed = NEEDED[method];
    const fitting = roles.filter(({ rank }) => rank >= ROLES.indexOf(needed));
    if (fitting.length === 0) return `the token lacks the role ${needed}`;
    if (fitting.some(({ prefix }) => prefix.length === 0)) return null;
    const key = keyOf();
    if (fitting.some(({ prefix }) => prefix.equals(key.subarray(0, prefix.length)))) return null;
    return `the token may ${needed} only keys that begin with ${fitting.map(({ prefix }) => prefix.toString()).join(' or ')}`;
  };
}

const MAX_TOKEN_LENGTH = 8192;
/** Verifying a signature costs more than a write, so tokens are cached, but briefly: the key may be withdrawn. */
const REMEMBERED_MS = 60_000;
const MAX_REMEMBERED = 4096;
/** For `nbf` alone: a new token must not fail because its issuer's clock is ahead. */
const CLOCK_TOLERANCE_SECONDS = 30;

export interface Claims {
  readonly issuer: string;
  readonly audience: string;
  readonly rolesClaim: string;
}

/** JSON Web Tokens, signed by a key of a key set. */
export class JwtTokens implements Tokens {
  private readonly verified = new Map<string, { readonly grant: Grant; readonly atMs: number }>();

  constructor(
    private readonly findKey: JWTVerifyGetKey,
    private readonly claims: Claims,
    readonly keyOf: Tokens['keyOf'],
  ) {}

  async verify(token: string | undefined): Promise<Grant> {
    if (token === undefined) throw new TokenError('token-missing', 'this cluster requires a token');
    if (token.length > MAX_TOKEN_LENGTH)
      throw new TokenError('token-invalid', `the token is longer than ${MAX_TOKEN_LENGTH} characters`);
    let known = this.verified.get(token);
    if (known === undefined || performance.now() - known.atMs > REMEMBERED_MS) {
      known = { grant: await this.grantOf(token), atMs: performance.now() };
      this.verified.set(token, known);
      if (this.verified.size > MAX_REMEMBERED) this.verified.delete(this.verified.keys().next().value ?? '');
    }
    if (Date.now() >= known.grant.endsMs) throw expiredToken();
    return known.grant;
  }

  private async grantOf(token: string): Promise<Grant> {
    const { issuer, audience, rolesClaim } = this.claims;
    const options = { issuer, audience, requiredClaims: ['exp'], clockTolerance: CLOCK_TOLERANCE_SECONDS };
    try {
      const { payload } = await jwtVerify(token, this.findKey, options);
      const subject = typeof payload.sub === 'string' ? payload.sub : '';
      return { subject, endsMs: (payload.exp ?? 0) * 1000, whyNot: judgeBy(payload[rolesClaim]) };
    } catch (error) {
      if (error instanceof TokenError) throw error;
      throw error instanceof errors.JWTExpired
        ? expiredToken()
        : new TokenError('token-invalid', describeTokenError(error));
    }
  }
}

function describeTokenError(error: unknown): string {
  if (error instanceof errors.JWTClaimValidationFailed)
    return `the claim ${error.claim} of the token is ${error.reason === 'missing' ? 'missing' : 'not accepted here'}`;
  const isMalformed = error instanceof errors.JWSInvalid || error instanceof errors.JWTInvalid;
  return isMalformed
    ? 'the token is not a JSON Web Token'
    : 'the token is not signed by a key that this cluster trusts';
}
