import { webcrypto } from 'node:crypto';
import { ReadableStream } from 'node:stream/web';
import { RefusedError, UsageError } from '../../errors.ts';
import { readCredentialFile } from '../../system/text-file.ts';
import type { Chunks } from './object-store.ts';

const MAX_IDENTITY_BYTES = 64 << 10;
const POST_QUANTUM_RECIPIENT = /^age1(tag)?pq1/;
/** The length of an X25519 recipient. A post-quantum one has 2,000 characters, which would bury a message. */
const SHOWN_CHARS = 62;
/** What precedes the 32 bytes of an X25519 key in PKCS #8. */
const X25519_PREFIX = Buffer.from('302e020100300506032b656e04220420', 'hex');

export type Transform = (content: Chunks) => Promise<Chunks>;

export const UNCHANGED: Transform = async (content) => content;

/** @throws {UsageError} If age cannot encrypt to the recipients. They are not repeated, since one may be a private key. */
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
  if (new Set(recipients.map((recipient) => POST_QUANTUM_RECIPIENT.test(recipient))).size > 1)
    throw new UsageError(
      'the recipients mix post-quantum keys with others, which age refuses',
      'Give --recipient either only keys that begin with age1pq1, or only others',
    );
  return (content) => encrypter.encrypt(ReadableStream.from(content));
}

/** age imports a key in text again for every file, which is half of the time that a segment takes. */
async function importIdentity(identity: string): Promise<webcrypto.CryptoKey | string> {
  if (!identity.startsWith('AGE-SECRET-KEY-1')) return identity;
  const { bytes } = (await import('@scure/base')).bech32.decodeToBytes(identity);
  if (bytes.length !== 32) return identity;
  return webcrypto.subtle.importKey('pkcs8', Buffer.concat([X25519_PREFIX, bytes]), 'X25519', false, ['deriveBits']);
}

function shorten(recipient: string): string {
  return recipient.length > SHOWN_CHARS ? `${recipient.slice(0, SHOWN_CHARS)}…` : recipient;
}

/**
 * @param identityFile As `age-keygen` writes it. A damaged key, or a mention of one, does not keep the others from working.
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
      `${what} is encrypted to ${recipients.map(shorten).join(', ')}, and ${problem}`,
      'Name the file with the matching private key: --identity <file>',
    );
  if (identityFile === undefined) throw wrongKey('no private key was given');
  const decrypter = new (await import('age-encryption')).Decrypter();
  const identities = readCredentialFile(identityFile, MAX_IDENTITY_BYTES).match(/AGE-SECRET-KEY-[A-Z0-9-]+/g) ?? [];
  if (identities.length === 0) throw wrongKey(`${identityFile} holds no private key of age`);
  let damaged = 0;
  for (const identity of identities)
    try {
      decrypter.addIdentity(await importIdentity(identity));
    } catch {
      damaged++;
    }
  if (damaged === identities.length) throw wrongKey(`the key in ${identityFile} is damaged`);
  return (content) =>
    decrypter.decrypt(ReadableStream.from(content)).catch(() => {
      throw wrongKey(`no key in ${identityFile} opens it${damaged > 0 ? ', but one is damaged' : ''}`);
    });
}

export async function transformBytes(transform: Transform, bytes: Buffer): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of await transform([bytes])) chunks.push(chunk);
  return Buffer.concat(chunks);
}
