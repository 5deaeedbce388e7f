import crypto from 'node:crypto';
import { APPLIED, type ReportPage, type ReportTile } from '../model/report-page.ts';
import { timelineChart } from './chart.ts';
import { limitBar, pair, section } from './html-blocks.ts';
import { clip, type Markup, markup, NOTHING, when } from './markup.ts';
import { buildSections } from './sections.ts';
import { styleSheet } from './style.ts';
import { headFacts, tileWord, verdictTone } from './words.ts';

/** Longer texts are truncated on the page. The record keeps them in full. */
const MAX_CHARACTERS = 400;

const STATEMENT_HEADS: Readonly<Record<ReportPage['kind'], readonly string[]>> = {
  drill: ['What broke', 'What was done', 'What is proven', 'Not tested', 'Objectives'],
  recovery: ['What broke', 'What was done', 'What is proven', 'Not proven', 'What remains'],
};

/**
 * Renders a report as one self-contained file without scripts, in which every string from the data is escaped. The
 * content security policy allows only the embedded style sheet, by its hash. Long lists and texts are truncated.
 */
export function renderHtml(given: ReportPage): string {
  const { source } = given;
  const page: ReportPage = { ...truncateStrings({ ...given, source: null }), source };
  const { kind, verdict, title, failure, timeline } = page;
  const tone = verdictTone(verdict);
  const step = failure?.step == null ? NOTHING : markup` <a href="#step-${failure.step}">Step ${failure.step}</a>`;
  const sections = buildSections(page);
  const chart = timeline === null ? NOTHING : timelineChart(timeline);
  const sentences = page.statement.map((value, at) => pair({ name: STATEMENT_HEADS[kind][at] ?? '', value }));
  const css = styleSheet(`${kind} ${page.id}`);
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
<title>${verdict} ${title} ${page.id}</title>
`;
  const body = markup`</head>
<body>
<header class="band v-${tone}">
<div class="head"><p class="stamp${when(verdict === APPLIED, () => markup` long`)}">${verdict}</p>
<div><p class="kind">Recovery ${kind === 'drill' ? 'drill' : 'report'}</p><h1>${title}</h1></div></div>
${failure === null ? NOTHING : markup`<p class="failure">${failure.text}${step}</p>`}
<dl class="facts">${headFacts(page).map(pair)}</dl>
<div class="tiles">${page.tiles.map((figures) => tile(figures, kind))}</div>
</header>
<nav class="sticky v-${tone}" aria-label="Sections"><b>${verdict}</b><span class="of">${title}</span>
<span class="links">${sections.map((part) => markup`<a href="#${part.id}">${part.title}</a> `)}</span></nav>
<main>
<section id="statement"><h2 class="sr">In short</h2><dl>${sentences}</dl></section>
${sections.map((part) => section(part, part.id === 'timeline' ? chart : NOTHING))}</main>
</body>
</html>
`;
  // The style sheet is inserted unescaped, because its hash covers exactly these bytes. Its footer is sanitised.
  return `${head.text}<style>${css}</style>\n${body.text}`;
}

/** Renders one headline figure: the number, its unit, and how much of its limit it used. */
function tile(figures: ReportTile, kind: ReportPage['kind']): Markup {
  const { name, measured, ratio, change } = figures;
  const [, number = measured, unit] = /^([−+-]?[\d.]+)\s+(\S.*)$/.exec(measured) ?? [];
  const word = tileWord(figures);
  const limit = figures.limit === null ? 'no limit' : `limit ${figures.limit}`;
  const earlier = kind === 'drill' ? 'no earlier value' : '';
  const since = change === null ? earlier : `${change.replace(/^-/, '−')} since the last run`;
  // A real recovery was not planned, so it has no limits.
  const hasBar = kind === 'drill' || figures.limit !== null;
  return markup`<div class="tile t-${word.split(' ')[0] ?? ''}"><h2>${name}</h2>
<p class="measured">${number}${unit === undefined ? NOTHING : markup`<small>${unit}</small>`}</p>
${hasBar ? limitBar(ratio, `${name}: ${measured}, ${limit}`) : NOTHING}
${when(hasBar, () => markup`<p class="limit">${limit} <b>${word}</b></p>`)}
${when(since !== '', () => markup`<p class="change">${since}</p>`)}</div>`;
}

/** Truncates every string in a value to a length that fits on a page. */
function truncateStrings<T>(value: T): T {
  if (typeof value === 'string') return clip(value, MAX_CHARACTERS) as T;
  if (Array.isArray(value)) return value.map(truncateStrings) as T;
  if (value === null || typeof value !== 'object') return value;
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, truncateStrings(field)])) as T;
}
