import crypto from 'node:crypto';
import { APPLIED, type KeyFact, type ReportPage, type ReportTile } from '../model/report-page.ts';
import { timelineChart } from './chart.ts';
import { clip, type Markup, markup, NOTHING, when, capped, round } from './markup.ts';
import { buildSections, hasFailed, type Block, type Cell, type Section, type Table } from './sections.ts';
import { styleSheet } from './style.ts';
import { headFacts, summaryOf, tileWord, verdictTone } from './words.ts';
import { printableLines } from '../model/control-characters.ts';
import { mapStrings } from '../model/is-record.ts';

/** Longer texts are truncated on the page. The record keeps them in full. */
export const MAX_CHARACTERS = 400;
/** The summary is what most people read, so it gets more room. */
const MAX_SUMMARY_CHARACTERS = 1500;

/**
 * Renders a report as one self-contained file without scripts, in which every string from the data is escaped. The
 * content security policy allows only the embedded style sheet, by its hash. Long lists and texts are truncated.
 */
export function renderHtml(given: ReportPage): string {
  const page: ReportPage = { ...truncateStrings({ ...given, source: null }, MAX_CHARACTERS), source: given.source };
  const { kind, verdict, title, failure, timeline, keyFacts = [] } = page;
  const tone = verdictTone(verdict);
  const step = failure?.step == null ? NOTHING : markup` <a href="#step-${failure.step}">Step ${failure.step}</a>`;
  const sections = buildSections(page);
  const chart = timeline === null ? NOTHING : timelineChart(timeline);
  const sentences = truncateStrings(summaryOf(given), MAX_SUMMARY_CHARACTERS).map(pair);
  const body = markup`<header class="band v-${tone}${when(keyFacts.length > 0, () => markup` dense`)}">
<div class="head"><p class="stamp${when(verdict === APPLIED || verdict === 'PARTLY RECOVERED', () => markup` long`)}">${verdict}</p>
<div><p class="kind">Recovery ${kind === 'drill' ? 'drill' : 'report'}</p><h1>${title}</h1></div></div>
${failure === null ? NOTHING : markup`<p class="failure">${failure.text}${step}</p>`}
<dl class="facts">${headFacts(page).map(pair)}</dl>
<div class="tiles">${page.tiles.map((figures) => tile(figures, kind))}</div>
${when(keyFacts.length > 0, () => markup`<dl class="key-facts">${keyFacts.map(keyFact)}</dl>`)}
</header>
<nav class="sticky v-${tone}" aria-label="Sections"><b>${verdict}</b><span class="of">${title}</span>
<span class="links">${sections.map((part) => markup`<a href="#${part.id}">${part.title}</a> `)}</span></nav>
<main>
<section id="statement"><h2 class="sr">In short</h2><dl>${sentences}</dl></section>
${sections.map((part) => section(part, part.id === 'timeline' ? chart : NOTHING))}</main>`;
  return renderDocument(`${verdict} ${title} ${page.id}`, `${kind} ${page.id}`, body);
}

/** Puts a body into a page with the style sheet and its policy. `footer` is printed on every sheet. */
export function renderDocument(title: string, footer: string, body: Markup): string {
  const css = styleSheet(footer);
  const hash = crypto.createHash('sha256').update(css).digest('base64');
  const policy = `default-src 'none'; style-src 'sha256-${hash}'; base-uri 'none'; form-action 'none'`;
  const head = markup`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<meta name="referrer" content="no-referrer">
<title>${title}</title>
`;
  // The style sheet is inserted unescaped, because its hash covers exactly these bytes. Its footer is sanitised.
  return `${head.text}<style>${css}</style>\n</head>\n<body>\n${body.text}\n</body>\n</html>\n`;
}

export function keyFact({ name, verdict, value, sha256 }: KeyFact): Markup {
  const word = verdict === undefined ? NOTHING : markup`<b class="${verdict.tone}">${verdict.text}.</b> `;
  const digest = sha256 === undefined ? NOTHING : markup`<small>SHA-256 <code>${sha256}</code></small>`;
  return markup`<div><dt>${name}</dt><dd>${word}${value}${digest}</dd></div>`;
}

/** Renders one headline figure: the number, its unit, and how much of its limit it used. */
export function tile(figures: ReportTile, kind: ReportPage['kind']): Markup {
  const { name, measured, ratio, change, note } = figures;
  const [, number = measured, unit] = /^([−+-]?[\d.]+)\s+(of \d+|\D+)$/.exec(measured) ?? [];
  const word = tileWord(figures);
  const limit = figures.limit === null ? 'no limit' : `${figures.isDefault ? 'default ' : ''}limit ${figures.limit}`;
  // A real recovery was not planned, so it has no limits. Neither has a figure that only has a note.
  const hasBar = figures.limit !== null || (kind === 'drill' && note === undefined);
  const earlier = hasBar && kind === 'drill' && note === undefined ? 'no earlier value' : '';
  const since = change === null ? earlier : `${change.replace(/^-/, '−')} since the last run`;
  return markup`<div class="tile t-${word.split(' ')[0] ?? ''}"><h2>${name}</h2>
<p class="measured">${number}${unit === undefined ? NOTHING : markup`<small>${unit}</small>`}</p>
${hasBar ? limitBar(ratio, `${name}: ${measured}, ${limit}`) : NOTHING}
${when(hasBar, () => markup`<p class="limit">${limit} <b>${word}</b></p>`)}
${note === undefined ? NOTHING : markup`<p class="change">${note}</p>`}${when(since !== '', () => markup`<p class="change">${since}</p>`)}</div>`;
}

/** Truncates every string in a value to a length that fits on a page. */
export function truncateStrings<T>(value: T, most: number): T {
  return mapStrings(value, (text) => clip(text, most));
}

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
  // The table follows the element, and is not inside it, because older browsers cannot unfold that for printing.
  const fold = table.folded === undefined ? NOTHING : markup`<details><summary>${table.folded}</summary></details>`;
  return markup`${fold}<div class="list ${table.name}-table">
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

function rest(all: readonly unknown[], most: number, of: string): Markup {
  if (all.length <= most) return NOTHING;
  return markup`<p class="left-out">and ${all.length - most} more ${of}: the record (JSON) holds them all</p>`;
}

const TRACK = 200;
/** The limit is at four fifths of the track, so that a value above it is visible. */
const LIMIT_AT = 160;

/** Draws how much of a limit was used, or an empty track if that is unknown. */
function limitBar(ratio: number | null, label: string): Markup {
  const used = Math.min(TRACK, round((ratio ?? 0) * LIMIT_AT));
  const line = (name: string, width: number): Markup =>
    markup`<rect class="${name}" x="0" y="5" width="${width}" height="5" rx="2.5"/>`;
  const limit = when(ratio !== null, () => markup`<path class="stop" d="M${LIMIT_AT} 1V14"/>`);
  return markup`<svg class="bar" viewBox="0 0 ${TRACK} 14" preserveAspectRatio="none" role="img" aria-label="${label}">
${line('track', TRACK)}${line('used', used)}${limit}</svg>`;
}
