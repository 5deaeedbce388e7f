import { mdBlock, mdCode, mdTable, mdText } from '../model/markdown-text.ts';
import type { ReportPage } from '../model/report-page.ts';
import { type Block, type Cell, buildSections } from './sections.ts';
import { headFacts, keyFactWords, limitWords, summaryOf, tileWord } from './words.ts';

/**
 * Renders a report as Markdown for a ticket or a repository. It has the order of the HTML page, but is not truncated.
 */
export function renderMarkdown(page: ReportPage): string {
  const lines = [
    ...head(page),
    ...buildSections(page).flatMap(({ title, blocks }) => [`## ${title}`, '', ...blocks.flatMap(block)]),
  ];
  return `${lines.join('\n')}\n`;
}

function head(page: ReportPage): string[] {
  const { failure } = page;
  const step = failure?.step == null ? '' : ` (step ${failure.step})`;
  const tiles = page.tiles.map((tile) => [
    mdText(tile.name),
    `**${mdText(tile.measured)}**`,
    tile.limit === null ? '-' : mdText(limitWords(tile.limit, tile.isDefault)),
    tileWord(tile).replace('missed', '**MISSED**') || '-',
    tile.change === null ? '-' : mdText(tile.change),
  ]);
  return [
    `# ${page.verdict}: ${mdText(page.title)}`,
    '',
    ...(failure === null ? [] : [`> **${mdText(failure.text)}**${step}`, '']),
    headFacts(page)
      .map((fact) => `${mdText(fact.name)} ${mdText(fact.value)}`)
      .join(' · '),
    '',
    ...mdTable(['', 'measured', 'limit', '', 'since the last run'], tiles, [1, 2, 4]),
    '',
    ...[...(page.keyFacts ?? []).map(keyFactWords), ...summaryOf(page)].map(
      ({ name, value }) => `- ${name === '' ? '' : `**${mdText(name)}.** `}${mdText(value)}`,
    ),
    '',
  ];
}

function block(given: Block): string[] {
  switch (given.kind) {
    case 'text':
      return [mdText(given.text), ''];
    case 'facts':
      return [...given.facts.map((fact) => `- ${mdText(fact.name)}: ${mdText(fact.value)}`), ''];
    case 'lines':
      return [...(given.title === null ? [] : [`### ${mdText(given.title)}`, '']), ...mdBlock(given.text), ''];
    case 'table':
      return [
        ...(given.folded === undefined ? [] : [`${mdText(given.folded)}:`, '']),
        ...mdTable(
          given.head.map(mdText),
          given.rows.map((row) => row.map(cell)),
          given.numbers,
        ),
        '',
      ];
  }
}

function cell(given: string | Cell): string {
  const { text, tone, note, isCode } = typeof given === 'string' ? ({ text: given } as Cell) : given;
  const words = isCode === true ? mdCode(text) : mdText(text);
  const strong = tone === 'bad' || tone === 'caution' ? `**${words}**` : words;
  return note === undefined ? strong : `${strong}, ${mdText(note)}`;
}
