// Draws commands and their real output as a picture of a terminal, for the README.

export interface Typed {
  readonly line: string;
  readonly output: string;
}

const COLUMNS = 100;
const CELL = { width: 7.83, height: 17 };
const MARGIN = 16;
const COLOURS = { plain: '#d5dae1', prompt: '#7cb7ff', good: '#5fd38d', bad: '#ff8a80' };

function escape(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
}

function colourOf(line: string): string {
  if (line.startsWith('$ ')) return COLOURS.prompt;
  if (/^(?:UNHEALTHY| {2}Diagnosis)/.test(line)) return COLOURS.bad;
  return line.startsWith('DONE') ? COLOURS.good : COLOURS.plain;
}

/** A line that is too long is cut off. */
export function drawTerminal(title: string, session: readonly Typed[]): string {
  const lines = session
    .flatMap(({ line, output }, at) => [...(at === 0 ? [] : ['']), `$ ${line}`, ...output.trimEnd().split('\n')])
    .map((line) => (line.length > COLUMNS ? `${line.slice(0, COLUMNS - 1)}…` : line));
  const [width, height] = [Math.ceil(COLUMNS * CELL.width) + 2 * MARGIN, lines.length * CELL.height + 2 * MARGIN];
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img">`,
    `<title>${escape(title)}</title>`,
    `<rect width="${width}" height="${height}" rx="8" fill="#161b22"/>`,
    '<g font-family="ui-monospace, Menlo, Consolas, DejaVu Sans Mono, monospace" font-size="13">',
    ...lines.map(
      (line, at) =>
        `<text x="${MARGIN}" y="${MARGIN + 12 + at * CELL.height}" fill="${colourOf(line)}" xml:space="preserve">${escape(line)}</text>`,
    ),
    '</g>',
    '</svg>',
    '',
  ].join('\n');
}
