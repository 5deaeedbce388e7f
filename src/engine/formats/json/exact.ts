import { decodeJsonText, type JsonHandler, type JsonKind, JsonParser, type JsonText } from './parser.ts';

/** JSON with exact integers. A number beyond 2^53 - 1 is a bigint. */
export type ExactJson = null | boolean | number | bigint | string | ExactJson[] | ExactJsonObject;
export interface ExactJsonObject {
  [key: string]: ExactJson;
}

const MAX_DEPTH = 64;

/**
 * Parses a small document whose numbers may be 64-bit ids, which `JSON.parse` would round. Objects have no prototype,
 * so a key `__proto__` is only a key.
 * @returns Undefined if the text is not JSON, or is nested too deeply.
 */
export function parseExactJson(text: string): ExactJson | undefined {
  const builder = new ValueBuilder();
  const parser = new JsonParser(builder, MAX_DEPTH);
  parser.write(Buffer.from(text));
  return parser.end() === null && builder.isValid ? builder.root : undefined;
}

export function isJsonObject(value: ExactJson | undefined): value is ExactJsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

class ValueBuilder implements JsonHandler {
  root: ExactJson | undefined;
  isValid = true;
  /** The object or array that was opened last at each depth. */
  private readonly containers: (ExactJson[] | ExactJsonObject)[] = [];
  private key = '';

  bytesToKeep(): number {
    return Infinity;
  }

  onKey(key: JsonText): void {
    this.key = this.decode(key);
  }

  onValueStart(kind: JsonKind, depth: number): void {
    if (kind !== 'object' && kind !== 'array') return;
    const container = kind === 'array' ? [] : (Object.create(null) as ExactJsonObject);
    this.containers[depth] = container;
    this.add(container, depth);
  }

  onString(text: JsonText, depth: number): void {
    this.add(this.decode(text), depth);
  }

  onLiteral({ raw, isTruncated }: JsonText, depth: number): void {
    if (isTruncated) this.isValid = false;
    const isLargeInteger = /^-?\d+$/.test(raw) && !Number.isSafeInteger(Number(raw));
    this.add(isLargeInteger ? BigInt(raw) : (JSON.parse(raw) as ExactJson), depth);
  }

  private add(value: ExactJson, depth: number): void {
    const parent = this.containers[depth - 1];
    if (parent === undefined) this.root = value;
    else if (Array.isArray(parent)) parent.push(value);
    else parent[this.key] = value;
  }

  private decode(text: JsonText): string {
    const decoded = decodeJsonText(text);
    if (decoded === undefined) this.isValid = false;
    return decoded ?? '';
  }
}

/** Writes the keys of objects in order, so that equal values have equal texts. */
export function writeExactJson(value: ExactJson): string {
  if (typeof value === 'bigint') return String(value);
  if (Array.isArray(value)) return `[${value.map(writeExactJson).join(',')}]`;
  if (!isJsonObject(value)) return JSON.stringify(value);
  const members = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return `{${members.map(([key, inner]) => `${JSON.stringify(key)}:${writeExactJson(inner)}`).join(',')}}`;
}

const STRING_OR_MARK = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]/g;

/** Returns the text of one member of a valid JSON object, with every number as it is written there. */
export function sliceMember(text: string, name: string): string | undefined {
  let [depth, previous, start] = [0, '', -1];
  for (const { 0: token, index } of text.matchAll(STRING_OR_MARK)) {
    if (depth === 1 && start >= 0 && (token === ',' || token === '}')) return text.slice(start, index).trim();
    if (depth === 1 && token === ':' && previous === JSON.stringify(name)) start = index + 1;
    if (token === '{' || token === '[') depth++;
    if (token === '}' || token === ']') depth--;
    previous = token;
  }
  return undefined;
}
