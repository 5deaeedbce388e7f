import { UsageError } from '../../../errors.ts';
import { isRecord, tryParseJson } from '../../../model/is-record.ts';

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
  readonly expiration?: Date;
}

/** What an HTTP header can carry. The error for any other value would quote it. */
const HEADER_VALUE = /^[ -~\u00a0-\u00ff]*$/;

/** @throws {UsageError} If a key is missing, or cannot be sent. */
export function checkCredentials(source: string, id: unknown, secret: unknown, token: unknown): Credentials {
  const sessionToken = typeof token === 'string' ? token.trim() : '';
  // The server could only say that the signature is wrong.
  if (typeof secret === 'string' && /[\p{C}\u00a0]/u.test(secret))
    throw new UsageError(
      `the secret access key from ${source} ${/[\r\n]$/.test(secret) ? 'ends in a line break' : 'has an invisible character'}`,
      'Store it again without that. echo adds a line break, and printf %s does not',
    );
  if (typeof id === 'string' && typeof secret === 'string' && id && secret && HEADER_VALUE.test(id + sessionToken))
    return { accessKeyId: id, secretAccessKey: secret, ...(sessionToken && { sessionToken }) };
  throw new UsageError(
    `the credentials from ${source} are incomplete or malformed`,
    'Check that there is an access key id and a secret access key, and that no value contains a line break',
  );
}

/** Parses the JSON of a `credential_process` or of a container's endpoint. @throws {UsageError} */
export function parseCredentials(source: string, text: string, version?: 1): Credentials {
  const fields = tryParseJson(text);
  if (isRecord(fields) && (version === undefined || fields['Version'] === version)) {
    const { AccessKeyId, SecretAccessKey, SessionToken, Token, Expiration } = fields;
    const keys = checkCredentials(source, AccessKeyId, SecretAccessKey, SessionToken ?? Token);
    if (!Expiration) return keys;
    const expiresAtMs = typeof Expiration === 'string' ? Date.parse(Expiration) : NaN;
    if (!Number.isNaN(expiresAtMs)) return { ...keys, expiration: new Date(expiresAtMs) };
  }
  throw new UsageError(
    `${source} did not return credentials in AWS's format`,
    `Check that it returns JSON with ${version ? '"Version": 1, ' : ''}AccessKeyId and SecretAccessKey, ` +
      'and any Expiration in ISO 8601',
  );
}
