import { UnreadableError, InspectorError } from '../engine/errors.ts';
import { readTextFile } from '../engine/system/text-file.ts';
import type { ClientEnvironment } from './client-environment.ts';
import { shellQuote } from '../engine/model/shell-quote.ts';
import { escapeControl } from './escape.ts';
import { writeError } from './output.ts';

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

const MAX_TOKEN_BYTES = 8192;

/**
 * Returns a function that reads the token file for every call, so that a watch or an upgrade can outlive a token. A
 * file without a token only causes a warning, because `--token-file` has always been accepted for clusters that need
 * none.
 */
export function renewableToken(file: string | undefined, env: NodeJS.ProcessEnv): () => string | undefined {
  if (file === undefined) return () => env['RAFT_INSPECTOR_TOKEN'] || undefined;
  let token: string | undefined;
  let isFirst = true;
  return () => {
    try {
      token = readBearerToken(file);
    } catch (error) {
      if (!(error instanceof InspectorError)) throw error;
      // After the first call, the last token is reused. A pipe can be read only once, and a file is empty while it is
      // rewritten.
      if (isFirst) writeError(`WARNING  no token is sent: ${escapeControl(error.message)}\n`);
    }
    isFirst = false;
    return token;
  };
}

function readBearerToken(file: string): string {
  const token = /^(?:Bearer +)?([!-~]+)$/.exec(readTextFile(file, MAX_TOKEN_BYTES).trim())?.[1];
  if (token === undefined) throw new UnreadableError(file, 'has to hold the token and nothing else');
  return token;
}
