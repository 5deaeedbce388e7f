import { isUtf8 } from 'node:buffer';
import { createHash, randomInt } from 'node:crypto';
import { spellCharacter, UNSAFE_CHARACTERS } from '../../engine/model/control-characters.ts';

const UNSAFE_JSON = /[\u007f-\u009f\u2028\u2029\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff]/g;

/** Text from data as it may be printed: unsafe characters are spelled out (`\n`, `\x1b`, `\u202e`). */
export function escapeControl(text: string): string {
  return text.replace(UNSAFE_CHARACTERS, spellCharacter);
}

/**
 * Until a line is printed, our colour sequences carry a random number, so that they can be told apart from sequences in
 * the data. The number is part of the sequence's parameters and takes no width.
 */
const SEAL = `;${randomInt(1000, 10_000)};${randomInt(1000, 10_000)}`;
const SEALED = new RegExp(`(\\u001b\\[\\d+${SEAL}m)`);

/** The sequence that turns a colour or weight on or off, for a line that goes through `escapeLine`. */
export function colourSequence(code: number): string {
  return `\u001b[${code}${SEAL}m`;
}

/** Escapes part of a line. Our own colour sequences are kept, and all other unsafe characters are spelled out. */
export function escapePart(text: string): string {
  if (text.search(UNSAFE_CHARACTERS) === -1) return text; // nearly always, and listings have millions of cells
  return text
    .split(SEALED)
    .map((part, at) => (at % 2 === 1 ? part : escapeControl(part)))
    .join('');
}

/** A finished screen line: our own colours pass when colour is on, everything else unsafe is spelled out. */
export function escapeLine(line: string, mode: 'plain' | 'coloured'): string {
  return mode === 'plain' ? escapeControl(line) : escapePart(line).replaceAll(`${SEAL}m`, 'm');
}

/**
 * Escapes the unsafe characters that JSON leaves raw (DEL, C1, direction overrides). The document keeps its meaning and
 * is safe to print on a terminal.
 */
export function escapeJson(json: string): string {
  return json.replace(UNSAFE_JSON, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** Whether a text contains unsafe characters that JSON and YAML do not escape. */
export function hasRawMarks(text: string): boolean {
  return text.search(UNSAFE_JSON) !== -1;
}

/** Bytes as readable text: valid UTF-8 with its controls spelled out; anything else as ASCII and `\xNN`. */
export function escapeBytes(bytes: Uint8Array): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (isUtf8(buffer)) return escapeControl(buffer.toString('utf8'));
  return Array.from(buffer, (byte) =>
    byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, '0')}`,
  ).join('');
}

/** `values` hides values and shows keys, kinds and sizes; `all` hashes keys too; `none` shows everything. */
export type Redaction = 'none' | 'values' | 'all';

/** A key's stand-in: the same key gives the same hash, so logs stay comparable between members. */
export function hashKey(key: string): string {
  return `sha256:${createHash('sha256').update(key, 'utf8').digest('hex').slice(0, 16)}`;
}

/** A key for a screen: escaped, or hashed under `all`. */
export function showKey(key: string, redaction: Redaction): string {
  return redaction === 'all' ? hashKey(key) : escapeControl(key);
}

/** Like `showKey`, for a key from an evidence file or a plan, which may have been hashed when that was written. */
export function showStoredKey(key: string, redaction: Redaction): string {
  return /^sha256:[0-9a-f]{16}$/.test(key) ? key : showKey(key, redaction);
}

/** A key for JSON, where the encoder escapes: as it is, or hashed under `all`. */
export function jsonKey(key: string | null, redaction: Redaction): string | null {
  return key === null || redaction !== 'all' ? key : hashKey(key);
}

/** A value for a screen; undefined where it must stay hidden. */
export function showValue(value: Uint8Array | undefined, redaction: Redaction): string | undefined {
  return value === undefined || redaction !== 'none' ? undefined : escapeBytes(value);
}
