import { createHash } from 'node:crypto';

const MAX_NAME_CHARS = 100;
const DIGEST_CHARS = 16;
const HEX_NAME_BYTES = 32;

/**
 * Makes an identifier safe for a file name. If it has to be changed or shortened, a digest of the original is added, so
 * that two identifiers never get the same name.
 */
export function fileNameFor(identifier: string): string {
  const plain = identifier.replaceAll(/[^A-Za-z0-9._-]/g, '-').slice(0, MAX_NAME_CHARS);
  return plain === identifier ? plain : `${plain}-${shortDigest(identifier)}`;
}

/** A member id in hex, for the name of a journal. A digest is added to an id of 32 bytes or more. */
export function hexNameFor(id: string): string {
  const hex = Buffer.from(id).subarray(0, HEX_NAME_BYTES).toString('hex');
  return Buffer.byteLength(id) < HEX_NAME_BYTES ? hex : `${hex}-${shortDigest(id)}`;
}

function shortDigest(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, DIGEST_CHARS);
}
