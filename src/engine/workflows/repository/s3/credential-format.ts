import { UsageError } from '../../../errors.ts';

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
