import type { ExitCode } from '../../engine/errors.ts';
import type { Finding } from '../../engine/model/finding.ts';
import type { Style } from '../render/style.ts';
import { type Command, formatCommand } from '../../engine/model/command.ts';

/** The result of a command. The base command turns it into a screen or a JSON envelope, and an exit code. */
export interface Answer<T> {
  data: T;
  findings?: readonly Finding[];
  /** Commands to run next. A screen shows at most three. */
  next?: readonly Command[];
  /** Instructions that a screen shows in place of `next`, where some of the next steps are manual. */
  nextSteps?: readonly string[];
  /** Exit codes in addition to the one that `error` findings cause. The one with the highest precedence is used. */
  exits?: ExitCode[];
  /** False where error findings must not change the exit code (`recover pick`). Default true. */
  findingsDecide?: boolean;
  /**
   * The lines of the screen, without newlines. It is called only if a screen is shown, and each line is written as it
   * is produced.
   */
  screen(style: Style): Iterable<string>;
  /** The answer as a Markdown document of its own; default is the screen in a code block. */
  markdown?(): Iterable<string>;
  /** The answer as a YAML document of its own; default is the envelope. */
  yaml?(): Iterable<string>;
  /** The rows of `--format ndjson`, where the command streams; default is one line holding the envelope. */
  rows?(): Iterable<unknown>;
  /**
   * An endless stream of output (`kv watch`, `member list --watch`). It replaces `screen` and the envelope.
   */
  live?: LiveAnswer;
}

/**
 * A terminal gets frames of lines. A pipe or `--json` gets rows, one JSON document per line. Nothing is buffered.
 */
export interface LiveAnswer {
  rows(): AsyncIterable<unknown>;
  frames(style: Style): AsyncIterable<readonly string[]>;
  /** Whether a frame is printed after the previous one or replaces it. */
  mode: 'append' | 'redraw';
}

/** The next commands as screens and JSON print them, without duplicates. */
export function formatNext(next: readonly Command[] = []): string[] {
  return [...new Set(next.map(formatCommand))];
}
