import { errors, jwtVerify, type JWTVerifyGetKey } from 'jose';
import { expiredToken, type Grant, TokenError, type Tokens } from '../ports/tokens.ts';
import { judgeBy } from './roles.ts';

const MAX_TOKEN_LENGTH = 8192;
/** A signature costs more than a write, so a verified token is remembered; briefly, as its key may be withdrawn. */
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
      throw error instanceof errors.JWTExpired ? expiredToken() : new TokenError('token-invalid', problemOf(error));
    }
  }
}

function problemOf(error: unknown): string {
  if (error instanceof errors.JWTClaimValidationFailed)
    return `the claim ${error.claim} of the token is ${error.reason === 'missing' ? 'missing' : 'not accepted here'}`;
  if (error instanceof errors.JWKSMultipleMatchingKeys) return 'the token does not name its key (kid)';
  const isMalformed = error instanceof errors.JWSInvalid || error instanceof errors.JWTInvalid;
  return isMalformed
    ? 'the token is not a JSON Web Token'
    : 'the token is not signed by a key that this cluster trusts';
}
