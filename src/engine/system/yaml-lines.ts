import { type Event, EVENT_ID, getScalarValue, parseEvents, SCALAR_STYLE } from 'js-yaml';
import { parseTypedYaml } from './typed-yaml.ts';

/** The line of a field in a YAML text. For a missing field, it is the line of its parent. */
export function findLine(written: string, path: readonly PropertyKey[]): number {
  return findField(written, path).line;
}

/** `isPlain` is set for a value that is written there without quotes. */
export function findField(written: string, path: readonly PropertyKey[]): { line: number; isPlain: boolean } {
  const { text, events } = parseTypedYaml(written, (text) => ({ text, events: parseEvents(text, {}) })).value;
  let offset = 0;
  let at = 1; // after the document's own event
  for (const key of path) {
    const found = findChild(text, events, at, key);
    if (found === null) break;
    ({ offset, at } = found);
  }
  const event = events[at];
  const isPlain = event?.type === EVENT_ID.SCALAR && event.style === SCALAR_STYLE.PLAIN;
  return { line: text.slice(0, offset).split(/\r\n?|\n/).length, isPlain };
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
  if (event.type === EVENT_ID.ALIAS) return event.anchorStart;
  return 'start' in event ? event.start : 0;
}
