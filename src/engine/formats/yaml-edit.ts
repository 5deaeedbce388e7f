// Changes one value in the text of a YAML or JSON document, and leaves the rest as it is written. The text may be shaped
// in ways that this does not handle, so callers parse the result and compare it with what they wanted.
import { COLLECTION_STYLE, EVENT_ID, getScalarValue, parseEvents, SCALAR_STYLE } from 'js-yaml';
import type { FileValue } from '../model/host-rules.ts';
import { yamlText } from '../model/yaml-text.ts';
import { parseTypedYaml } from '../system/typed-yaml.ts';

type Path = readonly (string | number)[];

interface Span {
  readonly start: number;
  readonly end: number;
}

interface YamlNode extends Span {
  readonly kind: 'scalar' | 'mapping' | 'sequence';
  /** Whether it is in brackets, or in double quotes. */
  readonly isDelimited: boolean;
  readonly entries: readonly Entry[];
}

/** A key with its value, or an item. */
interface Entry extends Span {
  readonly key: string;
  readonly keyEnd: number;
  readonly value: YamlNode;
}

/**
 * Sets the value at a path, and creates the mappings on the way. Null removes it. Of a repeated key the last one is set,
 * because it wins, and all are removed.
 */
export function editYaml(text: string, path: Path, value: FileValue | null): string {
  let holder = parse(text);
  if (value === null) return removeAll(text, holder, path);
  if (holder.kind === 'scalar')
    return `${text}${/(?:^|\n)$/.test(text) ? '' : '\n'}${blockLines(path, value, '').join('\n')}\n`;
  for (const [depth, key] of path.entries()) {
    holder = blocksOf(holder, key)[0] ?? holder;
    const entry = findEntry(holder, key);
    if (entry === undefined) return addEntry(text, holder, path.slice(depth), value);
    const rest = path.slice(depth + 1);
    if (rest.length === 0 || entry.value.kind === 'scalar') return setEntry(text, holder, entry, rest, value);
    holder = entry.value;
  }
  return text;
}

/** In JSON that is converted from HCL, a block is a list of mappings. */
function blocksOf(node: YamlNode, key: string | number): YamlNode[] {
  return node.kind === 'sequence' && typeof key === 'string' ? node.entries.map(({ value }) => value) : [node];
}

function findEntry(holder: YamlNode | undefined, key: string | number): Entry | undefined {
  return holder?.entries.findLast((each) => each.key === String(key));
}

function setEntry(text: string, holder: YamlNode, entry: Entry, rest: Path, value: FileValue): string {
  const isQuoted = isJson(text) || (entry.value.kind === 'scalar' && entry.value.isDelimited);
  const written = literalBlock(text, entry.value, value) ?? flowText(rest, value, isQuoted, holder.isDelimited);
  const isOnItsLine =
    entry.value.end > entry.value.start && !text.slice(entry.keyEnd, entry.value.start).includes('\n');
  if (holder.kind === 'sequence' || isOnItsLine) return splice(text, entry.value, written);
  return splice(text, { start: entry.keyEnd, end: entry.end }, `: ${written}`);
}

/** Keeps a script that is written below `|` in that form. Returns null for any other value. */
function literalBlock(text: string, node: YamlNode, value: FileValue): string | null {
  const [, header, lineBreak, indent] =
    /^(\|-?[ \t]*(?:#.*)?)(\r?\n)( +)\S/.exec(text.slice(node.start, node.end)) ?? [];
  if (header === undefined || typeof value !== 'string' || !/^\S/.test(value)) return null;
  if (header.startsWith('|-') === value.endsWith('\n')) return null;
  const lines = value.trimEnd().split('\n');
  return [header, ...lines.map((line) => (line === '' ? '' : `${indent}${line}`))].join(lineBreak);
}

function removeAll(text: string, root: YamlNode, path: Path): string {
  const find = (node: YamlNode, [key = '', ...rest]: Path): [YamlNode, Entry][] =>
    blocksOf(node, key).flatMap((holder) =>
      holder.entries
        .filter((entry) => entry.key === String(key))
        .flatMap((entry): [YamlNode, Entry][] => (rest.length === 0 ? [[holder, entry]] : find(entry.value, rest))),
    );
  let edited = text;
  for (let left = find(root, path).length; left > 0; left -= 1) {
    const found = find(parse(edited), path).at(-1);
    if (found !== undefined) edited = removeEntry(edited, ...found);
  }
  return edited;
}

/** Inserts an item into the sequence at a path, after the item with this index. */
export function insertYamlItem(text: string, path: Path, after: number, item: string): string {
  let holder: YamlNode | undefined = parse(text);
  for (const key of path) holder = findEntry(holder, key)?.value;
  const previous = holder?.entries[after];
  if (holder === undefined || previous === undefined) return text;
  const isQuoted = isJson(text) || previous.value.isDelimited;
  const written = flowText([], item, isQuoted, holder.isDelimited);
  return insertAfter(text, holder, previous, [holder.isDelimited ? written : `- ${written}`]);
}

/** Writes a value below its keys, one key on each line. */
function blockLines(path: Path, value: FileValue, indent: string): string[] {
  const [key, ...rest] = path;
  if (rest.length === 0) return [`${indent}${key}: ${flowText([], value, false, false)}`];
  return [`${indent}${key}:`, ...blockLines(rest, value, `${indent}  `)];
}

function isJson(text: string): boolean {
  return /^\s*\{/.test(text);
}

/** A flag or a list of URLs needs no quotes outside brackets, and is usually written without. */
const PLAIN_IN_BLOCK = /^(?:--?[a-z][\w-]*|[A-Za-z][\w.-]*(?==|:\/\/)|\/)(?:[\w=:/.,@[\]-]*[\w/\]])?$/;

export function flowText(path: Path, value: FileValue, isQuoted: boolean, isInFlow: boolean): string {
  const [key, ...rest] = path;
  if (key !== undefined) return `{${flowEntry(key, rest, value, isQuoted)}}`;
  if (typeof value === 'object') return `[${value.map((item) => flowText([], item, isQuoted, true)).join(', ')}]`;
  if (typeof value !== 'string' || isQuoted) return JSON.stringify(value);
  return !isInFlow && PLAIN_IN_BLOCK.test(value) ? value : yamlText(value);
}

function flowEntry(key: string | number, rest: Path, value: FileValue, isQuoted: boolean): string {
  return `${isQuoted ? JSON.stringify(String(key)) : key}: ${flowText(rest, value, isQuoted, true)}`;
}

function addEntry(text: string, holder: YamlNode, path: Path, value: FileValue): string {
  const [key = '', ...rest] = path;
  const lines = holder.isDelimited ? [flowEntry(key, rest, value, isJson(text))] : blockLines(path, value, '');
  const last = holder.entries.at(-1);
  if (last !== undefined) return insertAfter(text, holder, last, lines);
  return splice(text, { start: holder.start + 1, end: holder.start + 1 }, lines.join(''));
}

function insertAfter(text: string, holder: YamlNode, previous: Entry, lines: readonly string[]): string {
  const lineBreak = text.includes('\r\n') ? '\r\n' : '\n';
  if (holder.isDelimited) {
    const before = text.slice(lineStart(text, previous.start), previous.start);
    const gap = before.trim() === '' ? `${lineBreak}${before}` : ' ';
    return splice(text, { start: previous.end, end: previous.end }, `,${gap}${lines.join('')}`);
  }
  const indent = ' '.repeat(holder.start - lineStart(text, holder.start));
  const at = lineEnd(text, previous.end);
  return splice(text, { start: at, end: at }, lines.map((line) => `${lineBreak}${indent}${line}`).join(''));
}

function removeEntry(text: string, holder: YamlNode, entry: Entry): string {
  const at = holder.entries.indexOf(entry);
  const [previous, next] = [holder.entries[at - 1], holder.entries[at + 1]];
  if (holder.entries.length === 1) return splice(text, holder, holder.kind === 'mapping' ? '{}' : '[]');
  if (holder.isDelimited)
    return splice(
      text,
      next === undefined ? { start: previous?.end ?? 0, end: entry.end } : { start: entry.start, end: next.start },
      '',
    );
  // The lines stay as a comment, so that a reader of the file sees what was there.
  const lines = { start: lineStart(text, entry.start), end: lineEnd(text, entry.end) };
  return splice(text, lines, text.slice(lines.start, lines.end).replaceAll(/^([ \t]*)(?=\S)/gm, '$1# '));
}

function splice(text: string, { start, end }: Span, inserted: string): string {
  return text.slice(0, start) + inserted + text.slice(end);
}

function lineStart(text: string, at: number): number {
  return at === 0 ? 0 : text.lastIndexOf('\n', at - 1) + 1;
}

function lineEnd(text: string, at: number): number {
  return at + text.slice(at).search(/\r?\n|$/);
}

/** Returns the first document, with the place of each node in the text. */
function parse(text: string): YamlNode {
  const { value, offsetOf } = parseTypedYaml(text, parseNodes);
  const moved = <T extends Span>(span: T): T => ({ ...span, start: offsetOf(span.start), end: offsetOf(span.end) });
  const inText = (node: YamlNode): YamlNode => ({
    ...moved(node),
    entries: node.entries.map((each) => ({ ...moved(each), keyEnd: offsetOf(each.keyEnd), value: inText(each.value) })),
  });
  return inText(value);
}

type YamlEvent = ReturnType<typeof parseEvents>[number];
type ReadNode = YamlNode & { readonly text: string };

/** @param from The end of what comes before the node. */
function readLeaf(text: string, event: YamlEvent | undefined, from: number): ReadNode {
  const leaf = { kind: 'scalar', isDelimited: false, entries: [], text: '' } as const;
  if (event?.type === EVENT_ID.ALIAS) return { ...leaf, start: event.anchorStart - 1, end: event.anchorEnd };
  if (event?.type !== EVENT_ID.SCALAR || event.valueStart < 0) {
    const end = from + (/^[ \t]*:/.exec(text.slice(from))?.[0].length ?? 0);
    return { ...leaf, start: end, end };
  }
  const { valueStart, valueEnd, style } = event;
  const scalar = { ...leaf, text: getScalarValue(text, event), isDelimited: style === SCALAR_STYLE.DOUBLE_QUOTED };
  if (style === SCALAR_STYLE.PLAIN) return { ...scalar, start: valueStart, end: valueEnd };
  if (style === SCALAR_STYLE.SINGLE_QUOTED || scalar.isDelimited)
    return { ...scalar, start: valueStart - 1, end: valueEnd + 1 };
  const header = from + text.slice(from, valueStart).search(/[|>][^\n]*\n$/);
  return { ...scalar, start: header, end: text.slice(0, valueEnd).trimEnd().length };
}

function parseNodes(text: string): YamlNode {
  const events = parseEvents(text, {});
  let at = 1;
  const readEntry = (isInMapping: boolean, index: number, from: number): Entry => {
    const key = isInMapping ? readNode(from) : null;
    const value = readNode(key?.end ?? from);
    const { start } = key ?? value;
    return { key: key?.text ?? String(index), start, keyEnd: key?.end ?? 0, end: value.end, value };
  };
  const readNode = (from: number): ReadNode => {
    const event = events[at];
    at += 1;
    if (event?.type !== EVENT_ID.MAPPING && event?.type !== EVENT_ID.SEQUENCE) return readLeaf(text, event, from);
    const kind = event.type === EVENT_ID.MAPPING ? 'mapping' : 'sequence';
    const entries: Entry[] = [];
    let end = event.start;
    while (at < events.length && events[at]?.type !== EVENT_ID.POP) {
      const entry = readEntry(kind === 'mapping', entries.length, end);
      entries.push(entry);
      ({ end } = entry);
    }
    at += 1;
    const isDelimited = event.style === COLLECTION_STYLE.FLOW;
    if (isDelimited) end += /^(?:#[^\n]*\n|[^#\]}])*[\]}]/.exec(text.slice(end))?.[0].length ?? 0;
    return { kind, isDelimited, entries, start: event.start, end, text: '' };
  };
  return readNode(0);
}
