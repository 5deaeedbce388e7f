import { UnreadableError } from '../errors.ts';
import { shellQuote } from '../model/shell-quote.ts';
import { NotTextError, readCredentialFile } from './text-file.ts';

const MAX_BYTES = 1024 * 1024;

/** Reads a certificate or a key. @throws {UnreadableError} When it is not a usable PEM file. */
export function readPem(file: string): string {
  const text = readText(file);
  if (!text.includes('-----BEGIN '))
    throw new UnreadableError(file, 'is not a PEM file', 'A PEM file begins with -----BEGIN');
  if (/^\s*(?:-----BEGIN ENCRYPTED PRIVATE KEY-----|Proc-Type: 4,ENCRYPTED)/m.test(text))
    throw new UnreadableError(
      file,
      'holds an encrypted private key, which cannot be used',
      `Save a copy without the passphrase: openssl pkey -in ${shellQuote(file)} -out <new file>`,
    );
  // A certificate that was copied from a YAML file or an email is indented, and TLS silently skips such lines.
  return text.replaceAll(/\r(?!\n)/g, '\n').replaceAll(/^[\t \u00a0]+/gm, '');
}

function readText(file: string): string {
  try {
    return readCredentialFile(file, MAX_BYTES);
  } catch (cause) {
    if (!(cause instanceof NotTextError)) throw cause;
    throw new NotTextError(
      file,
      `Save it as UTF-8. If it is binary (DER), convert it: openssl x509 -inform DER -in ${shellQuote(file)} -out ` +
        '<new file>. For a key, use openssl pkey in the same way, and for a bundle openssl pkcs12',
    );
  }
}
