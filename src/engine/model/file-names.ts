import { createHash } from 'node:crypto';

const MAX_NAME_CHARS = 100;
const DIGEST_CHARS = 16;
const HEX_NAME_BYTES = 32;

/**
 * An identifier as part of a file name. One that has to be changed or shortened gets a digest of the whole, so that two
 * identifiers never share a name.
 */
export function fileNameFor(identifier: string): string {
  const plain = identifier.replaceAll(/[^A-Za-z0-9._-]/g, '-').slice(0, MAX_NAME_CHARS);
  return plain === identifier ? plain : `${plain}-${digestOf(identifier)}`;
}

/** A member id in hex, as journals name their files. An id of 32 bytes or more is told apart by a digest. */
export function hexNameFor(id: string): string {
  return Buffer.byteLength(id) < HEX_NAME_BYTES ? cutHexNameFor(id) : `${cutHexNameFor(id)}-${digestOf(id)}`;
}

/** The name in journals of earlier versions, which ids with the same first 32 bytes share. */
export function cutHexNameFor(id: string): string {
  return Buffer.from(id).subarray(0, HEX_NAME_BYTES).toString('hex');
}

function digestOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, DIGEST_CHARS);
}
