import { exportJWK, generateKeyPair, type JWTPayload, SignJWT } from 'jose';

export const ISSUER = 'urn:test:issuer';

/** Signs tokens for the cluster `shop`, with a key made for this run. */
export async function tokenIssuer(kid: string | null = 'first') {
  const named = kid === null ? {} : { kid };
  const { publicKey, privateKey } = await generateKeyPair('ES256');
  return {
    keySet: JSON.stringify({ keys: [{ ...(await exportJWK(publicKey)), ...named }] }),
    sign: (roles: unknown, claims: Record<string, unknown> = {}): Promise<string> =>
      new SignJWT({ iss: ISSUER, aud: 'shop', sub: 'billing', exp: inSeconds(600), roles, ...claims } as JWTPayload)
        .setProtectedHeader({ alg: 'ES256', ...named })
        .sign(privateKey),
  };
}

export type TokenIssuer = Awaited<ReturnType<typeof tokenIssuer>>;

export function inSeconds(seconds: number): number {
  return Date.now() / 1000 + seconds;
}
