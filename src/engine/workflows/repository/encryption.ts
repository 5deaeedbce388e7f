import { ReadableStream } from 'node:stream/web';
import { RefusedError, UsageError } from '../../errors.ts';
import { readTextFile } from '../../system/text-file.ts';
import type { Chunks } from './object-store.ts';

const MAX_IDENTITY_BYTES = 64 << 10;

export type Transform = (content: Chunks) => Promise<Chunks>;

export const UNCHANGED: Transform = async (content) => content;

/** @throws {UsageError} If a recipient is not a public key of age. It is not repeated, since it may be a private one. */
export async function encryptTo(recipients: readonly string[]): Promise<Transform> {
  if (recipients.length === 0) return UNCHANGED;
  const encrypter = new (await import('age-encryption')).Encrypter();
  try {
    for (const recipient of recipients) encrypter.addRecipient(recipient);
  } catch {
    throw new UsageError(
      '--recipient is not a public key of age',
      'Give the key that age-keygen prints, which begins with age1',
    );
  }
  return (content) => encrypter.encrypt(ReadableStream.from(content));
}

/**
 * @param identityFile As `age-keygen` writes it.
 * @throws {RefusedError} `wrong-key`. The returned function does so too, and must be given only verified content.
 */
export async function decryptWith(
  identityFile: string | undefined,
  recipients: readonly string[],
  what = 'the backup',
): Promise<Transform> {
  if (recipients.length === 0) return UNCHANGED;
  const wrongKey = (problem: string): RefusedError =>
    new RefusedError(
      'wrong-key',
      `${what} is encrypted to ${recipients.join(', ')}, and ${problem}`,
      'Name the file with the matching private key: --identity <file>',
    );
  if (identityFile === undefined) throw wrongKey('no private key was given');
  const decrypter = new (await import('age-encryption')).Decrypter();
  const identities = readTextFile(identityFile, MAX_IDENTITY_BYTES).match(/AGE-SECRET-KEY-[A-Z0-9-]+/g) ?? [];
  try {
    for (const identity of identities) decrypter.addIdentity(identity);
  } catch {
    throw wrongKey(`the key in ${identityFile} is damaged`);
  }
  if (identities.length === 0) throw wrongKey(`${identityFile} holds no private key of age`);
  return (content) =>
    decrypter.decrypt(ReadableStream.from(content)).catch(() => {
      throw wrongKey(`no key in ${identityFile} opens it`);
    });
}

export async function transformBytes(transform: Transform, bytes: Buffer): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of await transform([bytes])) chunks.push(chunk);
  return Buffer.concat(chunks);
}
