import { mdBlock, mdText } from '../../model/markdown-text.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import type { Blank, Runbook, RunbookStep } from './runbook.ts';

const LINE = '____________________';

/**
 * Renders a runbook as a page to print or to keep in a ticket.
 * @param place The host and directory where the commands must be typed, because they refer to files there.
 */
export function renderMarkdown(
  { title, before, steps, after, blanks }: Runbook,
  place?: { host: string; directory: string },
): string {
  const lines = [
    `# Runbook: ${title}`,
    '',
    'One person types, another reads aloud and writes down the times. Follow the steps in order. ' +
      'Stop at a gate until it is answered.',
    '',
    ...(place === undefined
      ? []
      : [
          `Type the commands on ${mdText(place.host)}, where the files that they use are stored:`,
          '',
          ...mdBlock([`cd ${shellQuote(place.directory)}`], 'sh'),
          '',
        ]),
    ...before,
    ...steps.flatMap((step, at) => stepLines(step, at + 1, blanks)),
    ...after,
  ];
  return `${lines
    .join('\n')
    .replaceAll(/\n{3,}/g, '\n\n')
    .trimEnd()}\n`;
}

/** A step, with the lines on which its outcome is recorded. */
function stepLines(step: RunbookStep, n: number, blanks: readonly Blank[]): string[] {
  const { title, text, commands = [], expect, otherwise, gate, wait, timeout } = step;
  const shown = (lines: readonly string[]): string[] =>
    lines.map((line) =>
      blanks.reduce((now, { typed, shown }) => now.replaceAll(shown === '' ? `${typed} ` : typed, () => shown), line),
    );
  return [
    `## ${n}. ${title}`,
    '',
    ...text.flatMap((paragraph) => [paragraph, '']),
    ...(commands.length === 0 ? [] : [...mdBlock(shown(commands), 'sh'), '']),
    ...(wait === undefined
      ? []
      : [
          `Repeat this until it exits with 0${timeout === undefined ? '' : `, for up to ${timeout}`}:`,
          '',
          ...mdBlock(shown([wait]), 'sh'),
          '',
        ]),
    ...(expect === undefined ? [] : [`- **Expect**: ${expect}`]),
    ...(otherwise === undefined ? [] : [`- **If not**: ${otherwise}`]),
    ...(gate === undefined
      ? [`- Done at ${LINE} by ${LINE}`]
      : [`- [ ] **Gate: ${gate}** Do not continue before this is answered.`, `- Answer ${LINE} at ${LINE} by ${LINE}`]),
    '',
  ];
}
