// The password hashes of bcrypt, as Go's x/crypto/bcrypt writes and reads them.
//
//   $2a$10$<22 characters: 16 bytes of salt><31 characters: 23 bytes of digest>
//
// See Provos and Mazières, "A Future-Adaptable Password Scheme" (1999), for the algorithm.
import crypto from 'node:crypto';

const HASH = /^\$2[aby]\$(\d\d)\$([./A-Za-z\d]{22})([./A-Za-z\d]{31})$/;
const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789';
const [OWN_ALPHABET, BASE64_ALPHABET] = [`./${LETTERS}`, `${LETTERS}+/`];
const USUAL_COST = 10;
/** Each step doubles the time, and this one takes several seconds. */
const MAX_COST = 16;
const SALT_BYTES = 16;
const DIGEST_BYTES = 23;
/** The state of Blowfish is 18 subkeys, followed by four boxes of 256 words. */
const SUBKEYS = 18;
const STATE_WORDS = SUBKEYS + 4 * 256;

/** Null if the text is no such hash, or if its cost is too high to try. */
export function matchesBcrypt(hash: string, password: string): boolean | null {
  const [, cost, salt, digest] = HASH.exec(hash) ?? [];
  if (salt === undefined || digest === undefined || Number(cost) > MAX_COST) return null;
  return computeDigest(password, decode(salt), Number(cost)).equals(decode(digest));
}

/** @param like A hash whose cost is kept, if that is above the usual one. */
export function makeBcrypt(password: string, like = ''): string {
  const cost = Math.min(MAX_COST, Math.max(USUAL_COST, Number(HASH.exec(like)?.[1] ?? 0)));
  const salt = crypto.randomBytes(SALT_BYTES);
  return `$2a$${cost}$${encode(salt)}${encode(computeDigest(password, salt, cost))}`;
}

function computeDigest(password: string, salt: Buffer, cost: number): Buffer {
  const key = repeatAsWords(Buffer.from(`${password}\0`), SUBKEYS);
  const saltWords = repeatAsWords(salt, STATE_WORDS);
  const state = computeInitialState();
  expandKey(state, key, saltWords);
  for (let round = 0; round < 2 ** cost; round += 1) {
    expandKey(state, key, null);
    expandKey(state, saltWords, null);
  }
  const text = repeatAsWords(Buffer.from('OrpheanBeholderScryDoubt'), 6);
  for (let round = 0; round < 64; round += 1) for (const at of [0, 2, 4]) encrypt(state, text, at);
  const digest = Buffer.alloc(4 * text.length);
  for (const [at, word] of text.entries()) digest.writeInt32BE(word, 4 * at);
  return digest.subarray(0, DIGEST_BYTES);
}

/** Mixes the key into the subkeys, and then replaces the whole state by a chain of blocks that it encrypts itself. */
function expandKey(state: Int32Array, key: Int32Array, salt: Int32Array | null): void {
  for (let at = 0; at < SUBKEYS; at += 1) state[at] = wordAt(state, at) ^ wordAt(key, at);
  const block = new Int32Array(2);
  for (let at = 0; at < STATE_WORDS; at += 2) {
    if (salt !== null) block.set([wordAt(block, 0) ^ wordAt(salt, at), wordAt(block, 1) ^ wordAt(salt, at + 1)]);
    encrypt(state, block, 0);
    state[at] = wordAt(block, 0);
    state[at + 1] = wordAt(block, 1);
  }
}

/** Encrypts the two words at `at` in place, with the 16 rounds of Blowfish. */
function encrypt(state: Int32Array, words: Int32Array, at: number): void {
  let left = wordAt(words, at);
  let right = wordAt(words, at + 1);
  for (let round = 0; round < 16; round += 2) {
    left ^= wordAt(state, round);
    right ^= substitute(state, left) ^ wordAt(state, round + 1);
    left ^= substitute(state, right);
  }
  words[at] = right ^ wordAt(state, 17);
  words[at + 1] = left ^ wordAt(state, 16);
}

function substitute(state: Int32Array, word: number): number {
  const first = wordAt(state, SUBKEYS + (word >>> 24)) + wordAt(state, SUBKEYS + 256 + ((word >>> 16) & 255));
  return (first ^ wordAt(state, SUBKEYS + 512 + ((word >>> 8) & 255))) + wordAt(state, SUBKEYS + 768 + (word & 255));
}

/** Blowfish begins with the bits of pi after the point. They come from pi = 16 atan(1/5) - 4 atan(1/239). */
function computeInitialState(): Int32Array {
  const spareBits = 64n;
  const one = 1n << (32n * BigInt(STATE_WORDS) + spareBits);
  const atanOfInverse = (x: bigint): bigint => {
    let sum = 0n;
    for (let power = one / x, odd = 1n; power !== 0n; power /= -x * x, odd += 2n) sum += power / odd;
    return sum;
  };
  const digits = ((16n * atanOfInverse(5n) - 4n * atanOfInverse(239n)) >> spareBits).toString(16);
  return repeatAsWords(Buffer.from(digits.slice(1), 'hex'), STATE_WORDS);
}

function repeatAsWords(bytes: Buffer, count: number): Int32Array {
  const repeated = Buffer.alloc(4 * count, bytes);
  return Int32Array.from({ length: count }, (_, at) => repeated.readInt32BE(4 * at));
}

function wordAt(words: Int32Array, at: number): number {
  return words[at] as number;
}

function encode(bytes: Buffer): string {
  return translate(bytes.toString('base64').replaceAll('=', ''), BASE64_ALPHABET, OWN_ALPHABET);
}

function decode(text: string): Buffer {
  return Buffer.from(translate(text, OWN_ALPHABET, BASE64_ALPHABET), 'base64');
}

function translate(text: string, from: string, to: string): string {
  return text.replaceAll(/./g, (character) => to.charAt(from.indexOf(character)));
}
