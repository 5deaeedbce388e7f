// Says in plain words what the YAML parser or a schema has objected to.
import type { z } from 'zod';
import { counted, parseDuration, parseSize, showList } from '../model/measure-words.ts';
import { HIDDEN, looksLikeSecret } from '../model/secrets.ts';
import type { ParserError } from './typed-yaml.ts';

export type Path = readonly PropertyKey[];

const MOST_KEYS = 5;
const MOST_CHARS = 80;
const QUOTE = 'Put the whole value in quotes';
const INDENT = 'Indent with spaces, and begin the keys or items that belong together in the same column';

/** The first row that fits counts. The second pattern is for the line, up to the character at which the parser stopped. */
const SYNTAX: readonly [reason: RegExp, line: RegExp, problem: string, advice: string][] = [
  [/^/, /^`/, 'the line is a fence of Markdown', 'Remove the lines that begin with ```'],
  [/^duplicated mapping key/, /^/, 'this key is given twice', 'Keep one of the two'],
  [/^tab char|^bad indent|^end of the stream/, /^ *\t/, 'the line is indented with a tab', INDENT],
  [/^bad indentation/, /:\s.*:$/, 'the value contains a colon and a space', QUOTE],
  [/^bad indentation/, /:\s|-\s+[^\w\s]/, 'the value begins with a quote or another special character', QUOTE],
  [/^deficient indentation/, /^/, 'a quote or a bracket above is not closed', 'Close it'],
  [/indentation|^end of the stream/, /^/, 'the indentation is wrong, or a line above lacks its ": "', INDENT],
  [
    /multiline key|^expected ':'/,
    /^/,
    'this line or the one above lacks its ": "',
    'Write each setting as name: value',
  ],
  [/quoted scalar/, /^/, 'a quote is not closed', 'Close it with the same straight quote'],
  [/flow collection/, /^/, 'a bracket is not closed, or a comma is missing', 'Complete the list, or quote the text'],
  [/escape|hexadecimal/, /^/, 'a backslash in double quotes begins an escape', 'Use single quotes, or double it'],
  [/alias/, /^/, 'a value that begins with * is an alias, and no anchor above has its name', QUOTE],
  [/\btag\b/, /^/, 'a value that begins with ! is a tag', QUOTE],
  [/non-printable|null byte|JSON character/, /^/, 'the line contains a control character', 'Remove it'],
];

/** @param cause The error of `parseTypedYaml`. */
export function describeSyntax(cause: unknown, text: string): { line: number; problem: string; advice: string } {
  const { reason, mark, suspicion = '' } = cause as ParserError;
  if (reason === undefined) throw cause;
  const { line = 0, column = 0 } = mark ?? {};
  const start = text.split(/\r\n?|\n/)[line]?.slice(0, column + 1) ?? '';
  const [, , problem = reason, advice = 'Correct that line'] =
    SYNTAX.find(([said, written]) => said.test(reason) && written.test(start)) ?? [];
  return { line: line + 1, problem: `${problem}${suspicion}`, advice };
}

export function valueAt(document: unknown, path: Path): unknown {
  return path.reduce((holder, key) => (holder as Record<PropertyKey, unknown> | null | undefined)?.[key], document);
}

/** The name of a key says what its number counts. */
const MEASURES = [
  { key: /Ms$/, parse: parseDuration, takes: 'milliseconds, or a duration such as 30m' },
  { key: /bytes/i, parse: parseSize, takes: 'bytes, or a size such as 64MiB' },
];

/** How to read text that stands where a number is wanted. There is no way for a number in quotes. */
export function measureOf(key: PropertyKey | undefined, found: unknown): (typeof MEASURES)[number] | undefined {
  return Number.isNaN(Number(found)) ? MEASURES.find((each) => each.key.test(String(key))) : undefined;
}

/** Describes the first problem that a schema has found. */
export function describeIssue(
  issues: readonly z.core.$ZodIssue[],
  document: unknown,
): { path: Path; problem: string; unknownKey?: string | undefined } {
  const issue = deepest(issues);
  const path = issue?.path ?? [];
  if (issue?.code === 'unrecognized_keys') {
    const shown = issue.keys.slice(0, MOST_KEYS).map((key) => `"${showKey(key)}"`);
    const more = issue.keys.length > MOST_KEYS ? ` and ${issue.keys.length - MOST_KEYS} more` : '';
    return {
      path,
      problem: `unknown key${shown.length > 1 ? 's' : ''} ${shown.join(', ')}${more}`,
      unknownKey: issue.keys[0],
    };
  }
  const found = valueAt(document, path);
  if (issue?.code === 'custom') return { path, problem: issue.message };
  if (issue === undefined || found === undefined) return { path, problem: 'is missing' };
  return { path, problem: found === null ? 'has no value' : describeExpected(issue, found) };
}

/** In `{token:abc}`, which lacks a space, the value is part of the key. */
function showKey(key: string): string {
  return looksLikeSecret(key) ? HIDDEN : key.replace(/([:=\s]).+/s, `$1${HIDDEN}`).slice(0, MOST_CHARS);
}

const KINDS: Readonly<Record<string, string>> = {
  string: 'text; put quotes around text that contains ": " or begins with [ or {',
  number: 'a number, without quotes',
  int: 'a whole number',
  boolean: 'true or false',
  array: 'a list, with a dash before each item',
};

function describeExpected(issue: z.core.$ZodIssue, found: unknown): string {
  // Any other message is the schema's own.
  if (!/^(?:Invalid|Too) /.test(issue.message)) return issue.message;
  const amount = (limit: number | bigint): string =>
    typeof found === 'number' ? String(limit) : counted(Number(limit), Array.isArray(found) ? 'item' : 'character');
  const measure = 'expected' in issue && issue.expected === 'number' ? measureOf(issue.path.at(-1), found) : undefined;
  switch (issue.code) {
    case 'invalid_type':
      return `takes ${measure?.takes ?? KINDS[issue.expected] ?? 'lines of the form "name: value"'}`;
    case 'invalid_value':
      return `takes ${showList(issue.values.map(String), 'or')}${issue.values.map(String).includes(String(found)) ? ', without quotes' : ''}`;
    case 'too_small':
      return `takes at least ${amount(issue.minimum)}`;
    case 'too_big':
      return `takes at most ${amount(issue.maximum)}`;
    case 'invalid_key':
      return issue.issues[0]?.message ?? issue.message;
    case 'invalid_format':
      return `does not have the form ${issue.format === 'regex' ? issue.pattern : `of a ${issue.format}`}`;
    default:
      return 'options' in issue ? `takes ${showList((issue.options ?? []).map(String), 'or')}` : issue.message;
  }
}

/** A union reports errors for all its branches. The branch that matched furthest is the one that was meant. */
function deepest([issue]: readonly z.core.$ZodIssue[]): z.core.$ZodIssue | undefined {
  if (issue?.code !== 'invalid_union' || issue.message !== 'Invalid input') return issue;
  const branches = issue.errors.toSorted(
    (a, b) => (b[0]?.path.length ?? 0) - (a[0]?.path.length ?? 0) || a.length - b.length,
  );
  const below = deepest(branches[0] ?? []);
  return below === undefined ? issue : { ...below, path: [...issue.path, ...below.path] };
}
