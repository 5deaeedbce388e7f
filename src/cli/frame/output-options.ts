import { valueIn, wordsBeforeData } from './command-line.ts';
import { FORMATS, type Format } from '../flags/common.ts';
import { isTerminal, terminalWidth, writeError } from './output.ts';
import { createStyle, type Style, wantsColour } from '../render/style.ts';
import { escapeControl, escapeLine } from './escape.ts';

/** The output format and styles of this run. */
export interface OutputOptions {
  format: Format;
  quiet: boolean;
  verbose: boolean;
  /** For stdout. */
  style: Style;
  colour: 'plain' | 'coloured';
  /** For stderr. */
  errorStyle: Style;
  errorColour: 'plain' | 'coloured';
}

/**
 * Reads the output options from the raw arguments and the terminal. It cannot use the parsed flags, because parse
 * errors
 * must be printed in the right format too.
 */
export function manner(argv: readonly string[] = process.argv.slice(2)): OutputOptions {
  const words = wordsBeforeData(argv);
  const asked = FORMATS.find((format) => format === valueIn(words, '--format')?.toLowerCase()) ?? 'table';
  const format = words.includes('--json') ? 'json' : asked;
  const [verbose, noColour] = [words.includes('--verbose'), words.includes('--no-color')];
  const look = (fd: 1 | 2): Pick<OutputOptions, 'style' | 'colour'> => {
    const terminal = isTerminal(fd);
    const colour = (fd === 2 || format === 'table') && wantsColour(process.env, { noColour, terminal });
    const style = createStyle({ width: terminalWidth(), terminal, verbose, colour });
    return { style, colour: colour ? 'coloured' : 'plain' };
  };
  const [out, err] = [look(1), look(2)];
  return { format, quiet: words.includes('--quiet'), verbose, ...out, errorStyle: err.style, errorColour: err.colour };
}

/** Prints the lines of a screen on stderr, such as the preview before a question. */
export function showOnStderr(screen: (style: Style) => Iterable<string>): void {
  const { errorStyle, errorColour } = manner();
  for (const line of screen(errorStyle)) writeError(`${escapeLine(line, errorColour)}\n`);
}

export function showWarning(text: string): void {
  writeError(`WARNING  ${escapeControl(text)}\n`);
}
