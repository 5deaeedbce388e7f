import { printable } from '../../model/control-characters.ts';
import { plainText } from '../../model/markdown-text.ts';

/**
 * One thing to do: the command to type, what it must answer, and what to do when it does not. Text is Markdown; the
 * other formats take the markup off.
 */
export interface RunbookStep {
  /** What answers and the journal call it: `stop-writes`. */
  id: string;
  title: string;
  /** Why, or what to look at. */
  text: string[];
  /** Lines for a shell, each complete; values that only the operator knows are variables, see {@link Blank}. */
  commands?: string[];
  /** What a good run answers. */
  expect?: string;
  /** What to do when it does not. */
  otherwise?: string;
  /** A question that somebody answers, with name and time, before the next step. */
  gate?: string;
  /** For work without a command: the question with which a program hears that it is done. A page has a line for that. */
  isDone?: string;
  /** A command that is tried until it exits with 0. Says `healthy` where the environment names the cluster. */
  wait?: string;
  /** Longest time for each command, and for `wait`: `30m`. */
  timeout?: string;
  /** Whether its commands go on where they were cut off, so that they may be run again. */
  isResumable?: true;
  /** What a program takes in place of this step: where a person acts between two commands, or the program knows itself. */
  pieces?: RunbookStep[];
}

/** Something that only the operator knows: a variable in programs, a place to fill in on a page. */
export interface Blank {
  readonly name: string;
  readonly what: string;
  /** As it stands in commands: `"$ENDPOINT"`. */
  readonly typed: string;
  /** As a page shows it: `<host:port>`. */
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

/** The steps as programs take them: those in which there is something to do, run or ask. */
export function stepsToRun({ steps }: Pick<Runbook, 'steps'>): RunbookStep[] {
  return steps
    .flatMap((step) => step.pieces ?? [step])
    .filter(({ commands = [], gate, isDone, wait }) => commands.length > 0 || (gate ?? isDone ?? wait) !== undefined);
}

/** The blanks that its commands name. */
export function blanksIn(runbook: Runbook): Blank[] {
  const typed = stepsToRun(runbook).flatMap(({ commands = [], wait = '' }) => [...commands, wait]);
  return runbook.blanks.filter((known) => typed.some((line) => line.includes(known.typed)));
}

/** What stands before the steps, for the head of a program: the same words without markup. */
export function introOf({ before }: Runbook): string[] {
  return plainText(before.join('\n')).split('\n');
}
