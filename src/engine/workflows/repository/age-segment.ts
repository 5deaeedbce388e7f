// Opens a small age file with Node's own cryptography, as https://c2sp.org/age describes it. A day of log is 86,400
// such files, for each of which the library would set up streams and import the key again.
import crypto from 'node:crypto';

const BECH32 = 'QPZRY9X8GF2TVDW0S3JN54KHCE6MUA7L';
const IDENTITY = /^AGE-SECRET-KEY-1([A-Z0-9]{52})[A-Z0-9]{6}$/;
const PKCS8_PREFIX = Buffer.from('302e020100300506032b656e04220420', 'hex');
/** A header with X25519 recipients only. Every other one is left to the library. */
const HEADER =
  /^(age-encryption\.org\/v1\n((?:-> X25519 [A-Za-z0-9+/]{43}\n[A-Za-z0-9+/]{43}\n)+)---) ([A-Za-z0-9+/]{43})\n/;
const STANZA = /-> X25519 (.{43})\n(.{43})\n/g;
const MAX_HEADER_BYTES = 4096;
const NONCE_BYTES = 16;
const TAG_BYTES = 16;
const CHUNK_BYTES = (64 << 10) + TAG_BYTES;

export interface AgeKey {
  readonly privateKey: crypto.KeyObject;
  readonly recipient: Buffer;
}

/** Returns null for another kind of key. @param identity Its checksum has been checked. */
export function toAgeKey(identity: string): AgeKey | null {
  const [, digits] = IDENTITY.exec(identity) ?? [];
  if (digits === undefined) return null;
  // The 52 digits have five bits each, of which the last four are padding.
  const value = Array.from(digits).reduce((sum, digit) => (sum << 5n) + BigInt(BECH32.indexOf(digit)), 0n) >> 4n;
  const key = Buffer.concat([PKCS8_PREFIX, Buffer.from(value.toString(16).padStart(64, '0'), 'hex')]);
  const privateKey = crypto.createPrivateKey({ key, format: 'der', type: 'pkcs8' });
  return { privateKey, recipient: Buffer.from(privateKey.export({ format: 'jwk' }).x ?? '', 'base64url') };
}

/** Returns null unless one of the keys opens the file, and its header and all of its content are authentic. */
export function openAgeFile(keys: readonly AgeKey[], file: Buffer): Buffer | null {
  const [header, signed, stanzas, mac] = HEADER.exec(file.toString('latin1', 0, MAX_HEADER_BYTES)) ?? [];
  if (header === undefined || signed === undefined || stanzas === undefined) return null;
  const fileKey = findFileKey(keys, stanzas);
  if (fileKey === null) return null;
  if (hmac(derive(fileKey, '', 'header'), signed).toString('base64') !== `${mac}=`) return null;

  const start = header.length + NONCE_BYTES;
  const payloadKey = derive(fileKey, file.subarray(header.length, start), 'payload');
  const chunks: Buffer[] = [];
  for (let at = start; at === start || at < file.length; at += CHUNK_BYTES) {
    const nonce = Buffer.alloc(12);
    nonce.writeUInt32BE(chunks.length, 7);
    nonce[11] = Number(at + CHUNK_BYTES >= file.length);
    const chunk = unseal(payloadKey, nonce, file.subarray(at, at + CHUNK_BYTES));
    if (chunk === null || (chunk.length === 0 && at > start)) return null;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

function findFileKey(keys: readonly AgeKey[], stanzas: string): Buffer | null {
  for (const [, encodedShare = '', wrapped = ''] of stanzas.matchAll(STANZA))
    for (const { privateKey, recipient } of keys) {
      const share = Buffer.from(encodedShare, 'base64');
      const secret = agree(privateKey, share);
      if (secret === null) return null;
      const wrapKey = derive(secret, Buffer.concat([share, recipient]), 'age-encryption.org/v1/X25519');
      const fileKey = unseal(wrapKey, Buffer.alloc(12), Buffer.from(wrapped, 'base64'));
      if (fileKey !== null) return fileKey;
    }
  return null;
}

/** OpenSSL rejects a share of low order. */
function agree(privateKey: crypto.KeyObject, share: Buffer): Buffer | null {
  try {
    const key = { kty: 'OKP', crv: 'X25519', x: share.toString('base64url') };
    return crypto.diffieHellman({ privateKey, publicKey: crypto.createPublicKey({ key, format: 'jwk' }) });
  } catch {
    return null;
  }
}

/** HKDF-SHA-256 for 32 bytes. `hkdfSync` takes several times as long, because it builds a key object. */
function derive(secret: Buffer, salt: Buffer | string, label: string): Buffer {
  return hmac(hmac(salt, secret), `${label}\x01`);
}

function hmac(key: Buffer | string, data: Buffer | string): Buffer {
  return crypto.createHmac('sha256', key).update(data).digest();
}

function unseal(key: Buffer, nonce: Buffer, sealed: Buffer): Buffer | null {
  if (sealed.length < TAG_BYTES) return null;
  const decipher = crypto.createDecipheriv('chacha20-poly1305', key, nonce, { authTagLength: TAG_BYTES });
  decipher.setAuthTag(sealed.subarray(-TAG_BYTES));
  const plain = decipher.update(sealed.subarray(0, -TAG_BYTES));
  try {
    decipher.final();
    return plain;
  } catch {
    return null;
  }
}
