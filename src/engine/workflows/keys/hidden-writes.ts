// Keeps secrets out of a journal. A plain digest would let anybody guess a short one, so the digests get a key. That key
// is derived from the token, which the journal does not hold, and is also encrypted with the replaced values.
import crypto from 'node:crypto';
import { z } from 'zod';
import { tryParseJson } from '../../model/is-record.ts';
import { decryptWith, encryptTo, transformBytes } from '../repository/encryption.ts';

export interface JournalKeys {
  readonly token: string | null;
  readonly recipients: readonly string[];
  /** The file with the private key. */
  readonly identity: string | undefined;
}

export const HIDDEN = z.object({
  salt: z.string(),
  /** Shows whether a key is the right one. */
  check: z.string(),
  recipients: z.array(z.string()),
  /** In base64, an age file that holds `SEALED`. Null without recipients. */
  sealed: z.string().nullable(),
});
const SEALED = z.object({ digestKey: z.string(), replaced: z.array(z.string().nullable()) });

export type Hidden = z.output<typeof HIDDEN>;
/** It takes the name of the key too, so that equal secrets do not show as such. */
type HideDigest = (name: string, digest: string) => string;

/** @param replaced In base64, the value that each write of a batch replaces, or null if none has to be kept. */
export async function hideBatch(replaced: readonly (string | null)[], { token, recipients }: JournalKeys) {
  const salt = crypto.randomBytes(16).toString('base64');
  const digestKey = token ? sign(token, salt) : crypto.randomBytes(32).toString('base64');
  if (recipients.length === 0 && replaced.some((value) => value !== null))
    throw new RangeError('a replaced secret needs a recipient');
  const content = Buffer.from(JSON.stringify({ digestKey, replaced }));
  const sealed = recipients.length === 0 ? null : await transformBytes(await encryptTo(recipients), content);
  const hidden: Hidden = {
    salt,
    check: sign(digestKey, ''),
    recipients: [...recipients],
    sealed: sealed?.toString('base64') ?? null,
  };
  return { hidden, hideDigest: hideWith(digestKey) };
}

/**
 * `hideDigest` is null if neither the token nor an identity gives the key.
 * @throws {RefusedError} `wrong-key`, if the replaced values are needed and cannot be decrypted.
 */
export async function openBatch(
  { salt, check, recipients, sealed }: Hidden,
  needsValues: boolean,
  { token, identity }: JournalKeys,
): Promise<{ hideDigest: HideDigest | null; replaced: readonly (string | null)[] }> {
  const toHide = (key: string | null | undefined): HideDigest | null =>
    key && sign(key, '') === check ? hideWith(key) : null;
  const byToken = toHide(token && sign(token, salt));
  if (sealed === null || !(needsValues || (byToken === null && identity !== undefined)))
    return { hideDigest: byToken, replaced: [] };
  const decrypt = await decryptWith(identity, recipients, 'the journal');
  const text = (await transformBytes(decrypt, Buffer.from(sealed, 'base64'))).toString();
  const content = SEALED.safeParse(tryParseJson(text)).data;
  return { hideDigest: toHide(content?.digestKey), replaced: content?.replaced ?? [] };
}

function hideWith(digestKey: string): HideDigest {
  return (name, digest) => sign(digestKey, `${digest}${name}`);
}

function sign(key: string, text: string): string {
  return crypto.createHmac('sha256', key).update(text).digest('base64');
}
