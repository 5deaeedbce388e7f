import { printableLines } from '../model/control-characters.ts';
import { clip, type Markup, markup, NOTHING, round, when } from './markup.ts';
import type { Block, Cell, Section, Table } from './sections.ts';

/** The number of lines of a file or a screen that a page shows. */
const MAX_LINES = 100;

/** Texts up to this length, such as names, dates and states, are never wrapped. */
const SHORT = 16;

/** Renders one section, with `figure` above its tables. */
export function section({ id, title, blocks }: Section, figure: Markup): Markup {
  return markup`<section id="${id}"><h2>${title}</h2>${figure}${blocks.map(block)}</section>\n`;
}

function block(given: Block): Markup {
  switch (given.kind) {
    case 'text':
      return markup`<p class="how">${given.text}</p>`;
    case 'facts':
      return markup`<dl class="pairs">${capped(given.facts, 40).map(pair)}</dl>${rest(given.facts, 40, 'facts')}`;
    case 'lines': {
      const lines = printableLines(given.text);
      const shown = lines.slice(0, MAX_LINES).map((line) => markup`<span>${clip(line, 300) || ' '}</span>`);
      const title = given.title === null ? NOTHING : markup`<h3>${given.title}</h3>`;
      return markup`${title}<pre tabindex="0">${shown}</pre>${rest(lines, MAX_LINES, 'lines')}`;
    }
    case 'table':
      return renderTable(given);
  }
}

export function pair({ name, value }: { name: string; value: string }): Markup {
  return markup`<div><dt>${name}</dt><dd>${value}</dd></div>`;
}

function renderTable(table: Table): Markup {
  const isNumber = (at: number): Markup => when(table.numbers.includes(at), () => markup` class="num"`);
  const shape = (given: string | Cell, at: number): Markup => {
    const { length } = typeof given === 'string' ? given : given.text;
    return length > SHORT || table.numbers.includes(at) ? isNumber(at) : markup` class="short"`;
  };
  const rows = capped(table.rows, table.most, hasFailed).map((row) => {
    const cells = row.map((given, at) => markup`<td${shape(given, at)}>${cell(given)}</td>`);
    const id = when(table.name === 'steps', () => markup` id="step-${row[0] as string}"`);
    return markup`<tr${id}${when(hasFailed(row), () => markup` class="missed"`)}>${cells}</tr>`;
  });
  const head = table.head.map((heading, at) => markup`<th${isNumber(at)}>${heading}</th>`);
  return markup`<div class="list ${table.name}-table">
<table><thead><tr>${head}</tr></thead><tbody>${rows}</tbody></table>
${rest(table.rows, table.most, table.of)}</div>`;
}

function cell(given: string | Cell): Markup {
  if (typeof given === 'string') return markup`${given}`;
  const { text, tone, note, isCode, step, ratio } = given;
  const words = isCode === true ? markup`<code>${text}</code>` : markup`${text}`;
  const linked = step == null ? words : markup`<a href="#step-${step}">${words}</a>`;
  const toned = tone === undefined ? linked : markup`<b class="${tone}">${linked}</b>`;
  const bar = ratio == null ? NOTHING : limitBar(ratio, text);
  return markup`${bar}${toned}${note === undefined ? NOTHING : markup`<small>${note}</small>`}`;
}

function hasFailed(row: readonly (string | Cell)[]): boolean {
  return row.some((cell) => typeof cell !== 'string' && cell.tone === 'bad');
}

/** Returns at most `most` entries in their original order, preferring those that matter. */
export function capped<T>(all: readonly T[], most: number, matters: (entry: T) => boolean = () => false): T[] {
  if (all.length <= most) return [...all];
  const first = all.filter(matters).slice(0, most);
  const kept = new Set([...first, ...all.filter((entry) => !matters(entry)).slice(0, most - first.length)]);
  return all.filter((entry) => kept.has(entry));
}

function rest(all: readonly unknown[], most: number, of: string): Markup {
  if (all.length <= most) return NOTHING;
  return markup`<p class="left-out">and ${all.length - most} more ${of}: the record (JSON) holds them all</p>`;
}

const TRACK = 200;
/** The limit is at four fifths of the track, so that a value above it is visible. */
const LIMIT_AT = 160;

/** Draws how much of a limit was used, or an empty track if that is unknown. */
export function limitBar(ratio: number | null, label: string): Markup {
  const used = Math.min(TRACK, round((ratio ?? 0) * LIMIT_AT));
  const line = (name: string, width: number): Markup =>
    markup`<rect class="${name}" x="0" y="5" width="${width}" height="5" rx="2.5"/>`;
  const limit = when(ratio !== null, () => markup`<path class="stop" d="M${LIMIT_AT} 1V14"/>`);
  return markup`<svg class="bar" viewBox="0 0 ${TRACK} 14" preserveAspectRatio="none" role="img" aria-label="${label}">
${line('track', TRACK)}${line('used', used)}${limit}</svg>`;
}
