import { z } from 'zod';
import { InspectorError } from '../../errors.ts';
import { plainText } from '../../model/markdown-text.ts';
import { parseDuration } from '../../model/measure-words.ts';
import { blanksIn, type Runbook, type RunbookStep, stepsToRun } from './runbook.ts';

export const RUNBOOK_FORMAT = 'raft-inspector/runbook/v1';

const MAX_CHARS = 20_000;
const text = z.string().max(MAX_CHARS);
const command = text.min(1, 'is empty').regex(/^[^\0]*$/, 'is not a command');
/** One command may stand without a list. */
const commands = z
  .preprocess((value) => (typeof value === 'string' ? [value] : value), z.array(command).max(50))
  .default([]);
const timeout = z
  .string()
  .max(40)
  .transform((words, context) => {
    try {
      return parseDuration(words);
    } catch (error) {
      if (!(error instanceof InspectorError)) throw error;
      context.addIssue({ code: 'custom', message: `${error.message}. ${error.hint}` });
      return z.NEVER;
    }
  });

const step = z
  .strictObject({
    /** What answers and the journal call it. */
    id: z.string().regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/, 'takes letters, digits, dots, dashes and underscores'),
    title: text.optional(),
    text: text.optional(),
    /** Each has to exit with 0, else the step does not begin. */
    before: commands,
    run: commands,
    /** Tried until it exits with 0; `healthy`: until the cluster of the environment is. */
    wait: command.optional(),
    /** Each has to exit with 0, else the step has failed. */
    after: commands,
    /** A question that a person answers before the next step. */
    ask: text.min(1, 'is empty').optional(),
    expect: text.optional(),
    otherwise: text.optional(),
    /** For each command, and for `wait`. */
    timeout: timeout.optional(),
    /** Whether `run` may be run again when it was cut off and nobody knows how far it came. */
    resumable: z.boolean().default(false),
  })
  .refine(
    ({ before, run, after, wait, ask }) => [...before, ...run, ...after].length > 0 || (wait ?? ask) !== undefined,
    'has nothing to do: give it run, wait or ask',
  )
  .refine(({ run }) => new Set(run).size === run.length, {
    path: ['run'],
    message: 'has the same command twice: give it a step of its own',
  });

/** A runbook that `runbook run` executes, as people may write one too. */
export const RUNBOOK_FILE = z.strictObject({
  format: z.literal(RUNBOOK_FORMAT, `is not ${RUNBOOK_FORMAT}`),
  /** Tells a new runbook from an older one of the same file name. */
  id: z.uuid().optional(),
  title: text,
  /** Where the commands run; left out: where the file lies. */
  directory: command.optional(),
  /** Variables of every command. */
  values: z.record(z.string().regex(/^[A-Za-z_][A-Za-z0-9_]*$/, 'is not a name for a variable'), text).default({}),
  steps: z
    .array(step)
    .min(1, 'has no step')
    .max(500)
    .superRefine((steps, context) => {
      const ids = steps.map(({ id }) => id);
      const twice = ids.findIndex((id, at) => ids.indexOf(id) !== at);
      if (twice !== -1)
        context.addIssue({ code: 'custom', path: [twice, 'id'], message: `${ids[twice] ?? ''} names two steps` });
    }),
});

export type RunbookFile = z.output<typeof RUNBOOK_FILE>;
export type FileStep = RunbookFile['steps'][number];

/** A value that nobody has filled in. */
export function isPlaceholder(value: string): boolean {
  return /^\s*<[^>]*>\s*$/.test(value);
}

/** A place to fill in as pages show it, `<data directory>`: a shell would take it for a file to read and one to write. */
export function placeholderIn(command: string): string | null {
  const bare = command.replaceAll(/'[^']*'|"(?:\\.|[^"\\])*"/g, "''");
  return /<[A-Za-z][A-Za-z0-9 :_-]*>(?=\s|$)/.exec(bare)?.[0] ?? null;
}

/** The steps as a file for `runbook run`, before it is written as YAML. */
export function fileOf(runbook: Runbook, { id, directory }: { id: string; directory: string }): object {
  const blanks = blanksIn(runbook);
  return {
    format: RUNBOOK_FORMAT,
    id,
    title: plainText(runbook.title),
    directory,
    ...(blanks.length === 0
      ? {}
      : {
          values: Object.fromEntries(blanks.map(({ name, what, isOptional }) => [name, isOptional ? '' : `<${what}>`])),
        }),
    steps: stepsToRun(runbook).map(fileStep),
  };
}

function fileStep({ id, title, text, commands = [], wait, gate, isDone, timeout, ...step }: RunbookStep): object {
  const words = plainText(text.join('\n\n')).trim();
  const given = {
    text: words === '' ? undefined : words,
    run: commands.length > 1 ? commands : commands[0],
    wait,
    ask: gate ?? isDone,
    expect: step.expect === undefined ? undefined : plainText(step.expect),
    otherwise: step.otherwise === undefined ? undefined : plainText(step.otherwise),
    timeout,
    resumable: step.isResumable,
  };
  return {
    id,
    title: plainText(title),
    ...Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined)),
  };
}
