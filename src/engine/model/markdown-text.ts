import { printable, printableLines } from './control-characters.ts';

/** Escapes data for a paragraph or a table cell, so that none of it becomes markup, a link or a line break. */
export function mdText(text: string): string {
  return printable(text)
    .replace(/[\\`*[\]<>|]/g, '\\$&')
    .replace(/(?<![A-Za-z0-9])_|_(?![A-Za-z0-9])|~(?=~)/g, '\\$&')
    .replace(/&(?=#?\w+;)/g, '&amp;');
}

/** Formats text as inline code. */
export function mdCode(text: string): string {
  const plain = printable(text).replaceAll('|', '\\|');
  const ticks = '`'.repeat(longestRun(plain) + 1);
  const space = plain.startsWith('`') || plain.endsWith('`') || plain === '' ? ' ' : '';
  return `${ticks}${space}${plain}${space}${ticks}`;
}

/** Converts the Markdown that this file produces to plain text. A table row becomes `name: value`. */
export function plainText(markdown: string): string {
  let fence: string | null = null;
  return markdown
    .split('\n')
    .flatMap((line) => {
      const mark = /^(`{3,})\w*$/.exec(line)?.[1];
      if (fence === null && /^\|[\s:|-]*$/.test(line)) return []; // the header of a table
      if (mark === undefined || (fence !== null && line !== fence))
        return fence === null ? plainLine(line) : `    ${line}`;
      fence = fence === null ? mark : null;
      return [];
    })
    .join('\n');
}

function plainLine(line: string): string {
  return line
    .replace(/^#+ /, '')
    .replace(/^\| (.*?) \| (.*) \|$/, '$1: $2')
    .replace(
      /\\([\\`*[\]<>|_~])|(`+)( ?)(.*?)\3\2(?!`)|\*\*|&(amp);/g,
      (_, escaped: string = '', _ticks, _space, code: string = '', and?: string) =>
        and === undefined ? `${escaped}${code.replaceAll('\\|', '|')}` : '&',
    );
}

/** A code block with a fence that none of the lines can close. */
export function mdBlock(text: string | readonly string[], language = 'text'): string[] {
  const lines = typeof text === 'string' ? printableLines(text) : text.map(printable);
  const fence = '`'.repeat(Math.max(3, ...lines.map((line) => longestRun(line) + 1)));
  return [`${fence}${language}`, ...lines, fence];
}

/** The cells must already be Markdown. */
export function mdTable(
  headers: readonly string[],
  rows: readonly (readonly string[])[],
  right: readonly number[] = [],
): string[] {
  return [
    `| ${headers.join(' | ')} |`,
    `|${headers.map((_, at) => (right.includes(at) ? '---:' : '---')).join('|')}|`,
    ...rows.map((row) => `| ${row.join(' | ')} |`),
  ];
}

function longestRun(text: string): number {
  return Math.max(0, ...(text.match(/`+/g) ?? []).map((run) => run.length));
}
