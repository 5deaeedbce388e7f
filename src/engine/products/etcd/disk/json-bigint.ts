import { tryParseJson } from '../../../model/is-record.ts';

/** JSON with exact integers. A number beyond 2^53 - 1 is a bigint. */
export type ExactJson = null | boolean | number | bigint | string | ExactJson[] | ExactJsonObject;
export interface ExactJsonObject {
  [key: string]: ExactJson;
}

const DEFAULT_MAX_DEPTH = 64;
/** Real numbers are far shorter. The limit keeps BigInt from parsing megabytes of digits. */
const MAX_NUMBER_CHARS = 400;
/** The tokens of valid JSON, without commas and colons. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[\w.+-]+|[[\]{}]/g;

/**
 * Parses JSON without sending 64-bit ids through a double: etcd stores member ids as plain JSON numbers (`{"id":
 * 14499746355421339667}`), which `JSON.parse` would round. Objects have no prototype, so a key `__proto__` is only a
 * key.
 * @returns Undefined when the text is not JSON, or nested deeper than `maxDepth`.
 */
export function parseExactJson(text: string, maxDepth = DEFAULT_MAX_DEPTH): ExactJson | undefined {
  if (tryParseJson(text) === undefined) return undefined;
  const numbers: string[] = [];
  let depth = 0;
  let isTooDeep = false;
  // Each number is replaced by its position in `numbers`, and is restored from its digits after parsing.
  const numbered = text.replace(TOKEN, (token) => {
    if (token === '}' || token === ']') depth--;
    else if (depth > maxDepth) isTooDeep = true;
    if (token === '{' || token === '[') depth++;
    return /^[\d-]/.test(token) ? String(numbers.push(token) - 1) : token;
  });
  if (isTooDeep || numbers.some((digits) => digits.length > MAX_NUMBER_CHARS)) return undefined;
  return JSON.parse(numbered, (_key, value: ExactJson) => {
    if (typeof value === 'number') return exactNumber(numbers[value] as string);
    return isJsonObject(value) ? (Object.setPrototypeOf(value, null) as ExactJsonObject) : value;
  }) as ExactJson;
}

function exactNumber(digits: string): number | bigint {
  const value = Number(digits);
  return /^-?\d+$/.test(digits) && !Number.isSafeInteger(value) ? BigInt(digits) : value;
}

const MAX_ID = 2n ** 64n - 1n;

/** Formats a 64-bit id as etcd's tools do, in lower-case hex without padding. Null if the value is not an id. */
export function hexId(value: ExactJson | undefined): string | null {
  if (typeof value !== 'number' && typeof value !== 'bigint') return null;
  if (typeof value === 'number' && !Number.isSafeInteger(value)) return null;
  const id = BigInt(value);
  return id < 0n || id > MAX_ID ? null : id.toString(16);
}

/** Formats an array of ids. A missing or null array counts as empty, and any other value gives null. */
export function hexIds(value: ExactJson | undefined): string[] | null {
  if (value === undefined || value === null) return [];
  if (!Array.isArray(value)) return null;
  const ids = value.map(hexId);
  return ids.every((id) => id !== null) ? ids : null;
}

export function isJsonObject(value: ExactJson | undefined): value is ExactJsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
