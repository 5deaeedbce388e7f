import stringWidth from 'string-width';
import { colourSequence, escapePart } from '../frame/escape.ts';

/** A screen, line by line. */
export type Lines = Generator<string>;
export type Paint = (text: string) => string;
/** How text is formatted on this terminal. Colour only ever repeats what a word already says. */
export type Style = ReturnType<typeof createStyle>;

/** The words for states, by colour, so that every screen colours them in the same way. */
const STATES = {
  good:
    '+ ok ready pass passed verified healthy protected up leader done already applied already-applied built already-built undone already-undone ' +
    'fenced already-fenced not-fenced lifted restored consistent equal nothing-to-recover loss-none on-track complete',
  caution:
    '~ preview unproven incomplete warning partly-done interrupted could-not-run unverifiable unverified degraded fragile due different applying undoing now ' +
    'catching-up starting paused killed stopped torn-tail encrypted worse loss-possible loss-unknown',
  bad: '- unhealthy unprotected fail conflict failed bad none damaged unreadable not-ready broken down silent no-leader no-source refused drift loss-certain gaps failing',
};

/**
 * Whether to colour. `--no-color` and `NO_COLOR` (no-color.org: any value but the empty one) win over `FORCE_COLOR`,
 * which wins over a pipe and over `TERM=dumb`.
 */
export function wantsColour(env: NodeJS.ProcessEnv, asked: { noColour: boolean; terminal: boolean }): boolean {
  if (asked.noColour || (env['NO_COLOR'] ?? '') !== '') return false;
  const forced = env['FORCE_COLOR'];
  if (forced !== undefined) return forced !== '0' && forced !== 'false';
  return asked.terminal && env['TERM'] !== 'dumb';
}

/** The defaults are those of a pipe: no colour and 80 columns. */
export function createStyle({ colour = false, width = 80, terminal = false, verbose = false } = {}) {
  const paint =
    (on: number, off: number): Paint =>
    (text) =>
      colour && text !== '' ? `${colourSequence(on)}${text}${colourSequence(off)}` : text;
  const tones = { good: paint(32, 39), caution: paint(33, 39), bad: paint(31, 39) };
  return {
    /** Columns to fit. */
    width,
    /** Whether the screen goes to a terminal; a pipe gets plain columns. */
    terminal,
    /** Whether long lists are shown in full. */
    verbose,
    ...tones,
    /** A command to type. */
    command: paint(36, 39),
    strong: paint(1, 22),
    dim: paint(2, 22),
    /** Colours the word for a state. A word that has no colour is returned unchanged. */
    state(word: string): string {
      const state = word.toLowerCase().replaceAll(' ', '-');
      const tone = (['good', 'caution', 'bad'] as const).find((tone) => STATES[tone].split(' ').includes(state));
      return tone === undefined ? word : tones[tone](word);
    },
  };
}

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
