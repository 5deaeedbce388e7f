import { mergeBlocks } from '../../model/merged-blocks.ts';

const MAX_DEPTH = 64;
const MAX_LABELS = 4;

/** An HCL value. Strings, numbers and booleans are all strings here; blocks and objects are records. */
export type HclValue = string | HclValue[] | HclRecord;
export interface HclRecord {
  [key: string]: HclValue;
}

const TOKEN =
  /\s+|#[^\n]*|\/\/[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|<<-?([A-Za-z_]\w*)\r?\n|"((?:[^"\\\n]|\\.)*)"|([{}[\],=:])|([^\s{}[\],="#:]+)/gy;

export interface Token {
  readonly kind: 'text' | 'word' | 'mark';
  readonly value: string;
  readonly start: number;
  readonly end: number;
}

/**
 * Parses HCL: `key = value`, `block "label" { ... }`, the three forms of comment, and here-documents. A block becomes a
 * record below its name and labels, and a later value wins. The parser never throws. It skips whatever it does not
 * understand, up to the next name.
 * @see https://github.com/hashicorp/hcl/tree/hcl1, README.md, Syntax
 */
export function parseHcl(text: string): HclRecord {
  const tokens = tokenize(text);
  let at = 0;
  const isMark = (value: string): boolean => tokens[at]?.kind === 'mark' && tokens[at]?.value === value;

  const body = (depth: number): HclRecord => {
    const record: HclRecord = Object.create(null) as HclRecord;
    while (at < tokens.length && !isMark('}')) {
      const key = tokens[at];
      at += 1;
      if (key === undefined || key.kind === 'mark') continue;
      const labels: string[] = [];
      while (tokens[at] !== undefined && tokens[at]?.kind !== 'mark') {
        if (labels.length < MAX_LABELS) labels.push(tokens[at]?.value ?? '');
        at += 1;
      }
      if (isMark('=') || isMark(':')) {
        at += 1;
        record[key.value] = value(depth);
      } else if (isMark('{')) put(record, [key.value, ...labels], value(depth));
    }
    at += 1;
    return record;
  };

  const value = (depth: number): HclValue => {
    const token = tokens[at];
    at += 1;
    if (token === undefined || depth > MAX_DEPTH) return '';
    if (token.kind !== 'mark') return token.value;
    if (token.value === '{') return body(depth + 1);
    if (token.value !== '[') return '';
    const list: HclValue[] = [];
    while (at < tokens.length && !isMark(']')) {
      if (isMark(',')) at += 1;
      else list.push(value(depth + 1));
    }
    at += 1;
    return list;
  };

  return body(0);
}

/** Merges blocks of the same name, such as `storage "raft" {}` and `storage "raft" { path = ... }`. */
function put(record: HclRecord, names: readonly string[], value: HclValue): void {
  const [name = '', ...rest] = names;
  const before = record[name];
  const isBlock = before !== undefined && typeof before !== 'string' && !Array.isArray(before);
  if (rest.length === 0) {
    record[name] = isBlock && typeof value !== 'string' && !Array.isArray(value) ? mergeBlocks(before, value) : value;
    return;
  }
  const inner: HclRecord = isBlock ? before : (Object.create(null) as HclRecord);
  record[name] = inner;
  put(inner, rest, value);
}

export function tokenize(text: string): Token[] {
  const tokens: Token[] = [];
  TOKEN.lastIndex = 0;
  while (TOKEN.lastIndex < text.length) {
    const start = TOKEN.lastIndex;
    const match = TOKEN.exec(text);
    if (match === null) {
      // An unclosed quote. Skip the rest of the line, or every later quote in it would scan the line again.
      const lineEnd = text.indexOf('\n', start);
      TOKEN.lastIndex = lineEnd < 0 ? text.length : lineEnd + 1;
      continue;
    }
    const [, document, quoted, mark, word] = match;
    const add = (kind: Token['kind'], value: string): void =>
      void tokens.push({ kind, value, start, end: TOKEN.lastIndex });
    if (document !== undefined) add('text', readHereDocument(text, document));
    else if (quoted !== undefined) add('text', unescape(quoted));
    else if (mark !== undefined) add('mark', mark);
    else if (word !== undefined) add('word', word);
  }
  return tokens;
}

/** Reads a here-document up to the line that holds only its name, or else to the end of the text. */
function readHereDocument(text: string, name: string): string {
  const start = TOKEN.lastIndex;
  const end = new RegExp(`^[ \\t]*${name}[ \\t]*\\r?$`, 'gm');
  end.lastIndex = start;
  const last = end.exec(text);
  TOKEN.lastIndex = last === null ? text.length : end.lastIndex;
  return text.slice(start, last?.index ?? text.length).replace(/\r?\n$/, '');
}

function unescape(text: string): string {
  return text.replaceAll(/\\(.)/gs, (_, text: string) => ({ n: '\n', t: '\t', r: '\r' })[text] ?? text);
}
