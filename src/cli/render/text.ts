import stringWidth from 'string-width';
import { escapePart } from '../frame/escape.ts';

/** Columns that a text takes on a terminal: wide characters count two, colours none. */
export function displayWidth(text: string): number {
  // oxlint-disable-next-line no-control-regex -- plain ASCII is the common case and needs no table
  return /^[\u0020-\u007e]*$/.test(text) ? text.length : stringWidth(text);
}

export function padTo(text: string, width: number, align: 'left' | 'right' = 'left'): string {
  const space = ' '.repeat(Math.max(0, width - displayWidth(text)));
  return align === 'right' ? space + text : text + space;
}

/**
 * Wraps the text after `before` at spaces, with a hanging indent. A word that is too long is not split.
 */
export function wrapAfter(before: string, text: string, width: number): string[] {
  const lead = escapePart(before);
  const indent = displayWidth(lead);
  const lines: string[] = [];
  for (const word of escapePart(text).split(' ')) {
    const line = lines.at(-1);
    if (line === undefined || displayWidth(line) + 1 + displayWidth(word) > Math.max(20, width - indent))
      lines.push(word);
    else lines[lines.length - 1] = `${line} ${word}`;
  }
  return lines.map((line, at) => `${at === 0 ? lead : ' '.repeat(indent)}${line}`.trimEnd());
}
