import { type Event, EVENT_ID, getScalarValue, parseEvents } from 'js-yaml';
import type { z } from 'zod';
import { UsageError } from '../../errors.ts';

type Path = readonly PropertyKey[];

const MOST_KEYS = 5;
const MOST_CHARS = 80;

/** A field of a drill file has an invalid value. */
export class FieldError extends UsageError {
  constructor(
    readonly path: Path,
    message: string,
    hint: string,
  ) {
    super(message, hint);
  }

  /** Returns this error with the file name and line number added. */
  in(file: string, text: string): UsageError {
    return new UsageError(`${file}, line ${findLine(text, this.path)}: ${this.message}`, this.hint, { cause: this });
  }
}

/** Describes the first problem in a document, including the value that was found. */
export function fieldError(document: unknown, issues: readonly z.core.$ZodIssue[], hint: string): FieldError {
  const issue = deepest(issues);
  const path = issue?.path ?? [];
  const name = path.length === 0 ? 'the file' : path.map(String).join('.');
  if (issue?.code === 'unrecognized_keys') {
    const shown = issue.keys.slice(0, MOST_KEYS).map((key) => `"${key.slice(0, MOST_CHARS)}"`);
    const more = issue.keys.length - shown.length;
    const keys = `${shown.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
    const place = path.length === 0 ? '' : ` in ${name}`;
    return new FieldError(
      [...path, issue.keys[0] ?? ''],
      `unknown ${issue.keys.length > 1 ? 'keys' : 'key'}${place}: ${keys}`,
      hint,
    );
  }
  const found = path.reduce<unknown>(
    (value, key) => (value as Record<PropertyKey, unknown> | undefined)?.[key],
    document,
  );
  if (found === undefined) return new FieldError(path, `${name} is missing`, hint);
  const value = JSON.stringify(found)?.slice(0, MOST_CHARS) ?? String(found);
  return new FieldError(path, `${name} is ${value}; ${describeExpected(issue)}`, hint);
}

function describeExpected(issue: z.core.$ZodIssue | undefined): string {
  switch (issue?.code) {
    case 'invalid_value':
      return `expected ${issue.values
        .map(String)
        .join(', ')
        .replace(/, ([^,]*)$/, ' or $1')}`;
    case 'invalid_type':
      return `expected ${issue.expected}`;
    case 'too_small':
      return `expected at least ${issue.minimum}`;
    case 'too_big':
      return `expected at most ${issue.maximum}`;
    default:
      return issue?.message ?? 'expected a drill file';
  }
}

/** A union reports errors for all its branches. The branch that matched furthest is the one that was meant. */
function deepest([issue]: readonly z.core.$ZodIssue[]): z.core.$ZodIssue | undefined {
  if (issue?.code !== 'invalid_union') return issue;
  const branches = [...issue.errors].sort(
    (a, b) => (b[0]?.path.length ?? 0) - (a[0]?.path.length ?? 0) || a.length - b.length,
  );
  const below = deepest(branches[0] ?? []);
  return below === undefined ? issue : { ...below, path: [...issue.path, ...below.path] };
}

/** The line of a field. For a missing field, it is the line of its parent. */
function findLine(text: string, path: Path): number {
  const events = parseEvents(text, {});
  let offset = 0;
  let at = 1; // after the document's own event
  for (const key of path) {
    const found = findChild(text, events, at, key);
    if (found === null) break;
    ({ offset, at } = found);
  }
  return text.slice(0, offset).split('\n').length;
}

/** Finds a key or item. Returns the position of its value among the events, and the text offset of its name. */
function findChild(
  text: string,
  events: readonly Event[],
  holder: number,
  key: PropertyKey,
): { offset: number; at: number } | null {
  const isMapping = events[holder]?.type === EVENT_ID.MAPPING;
  if (!isMapping && events[holder]?.type !== EVENT_ID.SEQUENCE) return null;
  for (let [at, item] = [holder + 1, 0]; events[at]?.type !== EVENT_ID.POP && at < events.length; item += 1) {
    const event = events[at];
    const value = isMapping ? after(events, at) : at;
    const name = isMapping ? (event?.type === EVENT_ID.SCALAR ? getScalarValue(text, event) : null) : item;
    if (event !== undefined && String(name) === String(key)) return { offset: textOffset(event), at: value };
    at = after(events, value);
  }
  return null;
}

/** The position of the first event after a complete node. */
function after(events: readonly Event[], from: number): number {
  let depth = 0;
  for (let at = from; at < events.length; at += 1) {
    const type = events[at]?.type;
    if (type === EVENT_ID.MAPPING || type === EVENT_ID.SEQUENCE) depth += 1;
    else if (type === EVENT_ID.POP) depth -= 1;
    if (depth === 0) return at + 1;
  }
  return events.length;
}

function textOffset(event: Event): number {
  if (event.type === EVENT_ID.SCALAR) return event.valueStart;
  return 'start' in event ? event.start : 0;
}
