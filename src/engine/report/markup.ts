import { printable } from '../model/control-characters.ts';

const HTML_SPECIAL: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
  '`': '&#96;',
};

/** HTML or XML that this module built, and that can be inserted into a page without escaping. */
export class Markup {
  constructor(readonly text: string) {}
}

export type MarkupValue = string | number | Markup | readonly Markup[];

/**
 * A template tag for HTML or XML. It escapes every value that is not itself `Markup`, so that a string from the data
 * cannot become markup by mistake.
 */
export function markup(parts: TemplateStringsArray, ...values: MarkupValue[]): Markup {
  let text = parts[0] ?? '';
  for (const [at, value] of values.entries()) text += `${fill(value)}${parts[at + 1] ?? ''}`;
  return new Markup(text);
}

export function when(condition: boolean, piece: () => Markup): Markup {
  return condition ? piece() : NOTHING;
}

export const NOTHING = new Markup('');

/** Rounds a coordinate to two decimals, which keeps the file small without a visible difference. */
export function round(value: number): number {
  return Math.round(value * 100) / 100;
}

/** Truncates a text and says how many characters were removed. It never splits a surrogate pair. */
export function clip(text: string, maxCharacters: number): string {
  if (text.length <= maxCharacters) return text;
  const kept = text.slice(0, maxCharacters).replace(/[\ud800-\udbff]$/, '');
  return `${kept}… (+${text.length - kept.length} characters)`;
}

/** Returns at most `most` entries in their original order, preferring those that matter. */
export function capped<T>(all: readonly T[], most: number, matters: (entry: T) => boolean = () => false): T[] {
  if (all.length <= most) return [...all];
  const first = all.filter(matters).slice(0, most);
  const kept = new Set([...first, ...all.filter((entry) => !matters(entry)).slice(0, most - first.length)]);
  return all.filter((entry) => kept.has(entry));
}

function fill(value: MarkupValue): string {
  if (value instanceof Markup) return value.text;
  if (typeof value === 'number') return String(value);
  if (typeof value !== 'string') return value.map((piece) => piece.text).join('');
  return printable(value).replace(/[&<>"'`]/g, (character) => HTML_SPECIAL[character] ?? '');
}
