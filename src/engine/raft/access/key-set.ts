import { setTimeout } from 'node:timers/promises';
import { createLocalJWKSet, errors, type JSONWebKeySet, type JWTVerifyGetKey } from 'jose';
import { TokenError } from '../ports/tokens.ts';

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
    let keys: JWTVerifyGetKey;
    try {
      keys = createLocalJWKSet((set = JSON.parse(text) as JSONWebKeySet));
    } catch {
      throw new Error('it is not a JSON Web Key Set');
    }
    if (set.keys.some((key) => 'd' in key || 'k' in key)) throw new Error('it holds a private key or a shared secret');
    this.keys = keys;
  }

  readonly find: JWTVerifyGetKey = async (header, token) => {
    const reading = this.refresh(this.keys === null ? COOLDOWN_MS : FRESH_MS);
    if (this.keys === null || !this.isFailing) await reading;
    if (this.keys === null) throw unreadable();
    try {
      return await this.keys(header, token);
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw error;
      // The key may be newer than the last read, so the next one is waited for.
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
