import { printable } from '../../model/control-characters.ts';
import { plainText } from '../../model/markdown-text.ts';

/**
 * One step: the commands, their expected result, and what to do otherwise. All text is Markdown, and the other formats
 * strip the markup.
 */
export interface RunbookStep {
  /** Identifies the step in answers and in the journal, for example `stop-writes`. */
  id: string;
  title: string;
  /** Paragraphs that explain the step. */
  text: string[];
  /** Complete shell commands. Values that only the operator knows are variables; see {@link Blank}. */
  commands?: string[];
  /** The expected result. */
  expect?: string;
  /** What to do if the result is different. */
  otherwise?: string;
  /** A question that must be answered, with a name and a time, before the next step. */
  gate?: string;
  /** For manual work, the question that a program asks to confirm it. The Markdown page has a line to sign instead. */
  isDone?: string;
  /** A command that is repeated until it exits with 0. `healthy` waits for the cluster that the environment names. */
  wait?: string;
  /** The timeout of each command and of `wait`, for example `30m`. */
  timeout?: string;
  /** Set if its commands continue where they were interrupted, so that they can be run again. */
  isResumable?: true;
  /**
   * The steps that scripts and YAML runbooks use in place of this one, for example when a person has to act between two
   * commands.
   */
  pieces?: RunbookStep[];
}

/** A value that only the operator knows. It is a variable in scripts, and a placeholder on the Markdown page. */
export interface Blank {
  readonly name: string;
  readonly what: string;
  /** How the placeholder appears in commands, such as `"$ENDPOINT"`. */
  readonly typed: string;
  /** How the placeholder appears on the page, such as `<host:port>`. */
  readonly shown: string;
  readonly isOptional?: true;
}

/** Steps for one cluster, before they are written in any format. */
export interface Runbook {
  /** Markdown, like all text here. */
  readonly title: string;
  /** Sections of Markdown before and after the steps. */
  readonly before: readonly string[];
  readonly after: readonly string[];
  readonly steps: readonly RunbookStep[];
  readonly blanks: readonly Blank[];
}

export function blank(name: string, shown: string, what: string): Blank {
  return { name, what: printable(what), shown, typed: `"$${name}"` };
}

/** The steps for a script or a YAML runbook: those that run, wait for or ask something. */
export function stepsToRun({ steps }: Pick<Runbook, 'steps'>): RunbookStep[] {
  return steps
    .flatMap((step) => step.pieces ?? [step])
    .filter(({ commands = [], gate, isDone, wait }) => commands.length > 0 || (gate ?? isDone ?? wait) !== undefined);
}

/** The blanks that the runbook's commands use. */
export function blanksIn(runbook: Runbook): Blank[] {
  const typed = stepsToRun(runbook).flatMap(({ commands = [], wait = '' }) => [...commands, wait]);
  return runbook.blanks.filter((known) => typed.some((line) => line.includes(known.typed)));
}

/** The introduction as plain text, for the header of a script or a YAML runbook. */
export function plainIntro({ before }: Runbook): string[] {
  return plainText(before.join('\n')).split('\n');
}
