import { UnreadableError } from '../engine/errors.ts';
import { readTextFile } from '../engine/system/text-file.ts';
import type { ClientEnvironment } from './client-environment.ts';
import { shellQuote } from '../engine/model/shell-quote.ts';

const MAX_BYTES = 1024 * 1024;

/** Reads a certificate or a key. @throws {UnreadableError} When it is not a usable PEM file. */
export function readPem(file: string): string {
  const text = readTextFile(file, MAX_BYTES);
  if (!text.includes('-----BEGIN '))
    throw new UnreadableError(file, 'is not a PEM file', 'A PEM file begins with -----BEGIN');
  if (/^\s*(?:-----BEGIN ENCRYPTED PRIVATE KEY-----|Proc-Type: 4,ENCRYPTED)/m.test(text))
    throw new UnreadableError(
      file,
      'holds an encrypted private key, which cannot be used',
      `Save a copy without the passphrase: openssl pkey -in ${shellQuote(file)} -out <new file>`,
    );
  // A certificate that was copied from a YAML file or an email is indented, and TLS silently skips such lines.
  return text.replaceAll(/^[\t ]+/gm, '');
}

/** Reads the token from `--token-file`, or else takes it from the variables of the product's own client. */
export function readToken(file: string | undefined, client: ClientEnvironment | null): string | null {
  const from = file ?? (client?.token == null ? client?.tokenFile : null);
  return from == null ? (client?.token ?? null) : readTextFile(from, MAX_BYTES).trim();
}
