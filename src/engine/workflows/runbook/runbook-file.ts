import { z } from 'zod';
import { InspectorError } from '../../errors.ts';
import { plainText } from '../../model/markdown-text.ts';
import { parseDuration } from '../../model/measure-words.ts';
import { blanksIn, type Runbook, type RunbookStep, stepsToRun } from './runbook.ts';

export const RUNBOOK_FORMAT = 'raft-inspector/runbook/v1';

const MAX_CHARS = 20_000;
const text = z.string().max(MAX_CHARS);
const command = text.min(1, 'is empty').regex(/^[^\0]*$/, 'is not a command');
/** A single command may be given without a list. */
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
    /** Identifies the step in answers and in the journal. */
    id: z.string().regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/, 'takes letters, digits, dots, dashes and underscores'),
    title: text.optional(),
    text: text.optional(),
    /** Checks that must exit with 0 before the step begins. */
    before: commands,
    run: commands,
    /** Repeated until it exits with 0. `healthy` waits for the cluster that the environment names. */
    wait: command.optional(),
    /** Checks that must exit with 0, or the step fails. */
    after: commands,
    /** A question that a person answers before the next step. */
    ask: text.min(1, 'is empty').optional(),
    expect: text.optional(),
    otherwise: text.optional(),
    /** For each command, and for `wait`. */
    timeout: timeout.optional(),
    /** Whether `run` may be repeated after it was interrupted at an unknown point. */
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

/** The file that `runbook run` executes. It can be generated or written by hand. */
export const RUNBOOK_FILE = z.strictObject({
  format: z.literal(RUNBOOK_FORMAT, `is not ${RUNBOOK_FORMAT}`),
  /** Distinguishes a new runbook from an older one with the same file name. */
  id: z.uuid().optional(),
  title: text,
  /** The working directory of the commands. The default is the directory of the file. */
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

/** @param refuseOther Sees the document first, and throws if it is a file of another kind. */
export function runbookSchema(refuseOther: (document: unknown) => void) {
  return z.unknown().superRefine(refuseOther).pipe(RUNBOOK_FILE);
}

export type RunbookFile = z.output<typeof RUNBOOK_FILE>;
export type FileStep = RunbookFile['steps'][number];

/** Whether a value still has to be filled in. */
export function isPlaceholder(value: string): boolean {
  return /^\s*<[^>]*>\s*$/.test(value);
}

/** Finds a placeholder such as `<data directory>`, which a shell would take for two redirections. */
export function placeholderIn(command: string): string | null {
  const bare = command.replaceAll(/'[^']*'|"(?:\\.|[^"\\])*"/g, "''");
  return /<[A-Za-z][A-Za-z0-9 :_-]*>(?=\s|$)/.exec(bare)?.[0] ?? null;
}

/** The steps as a file for `runbook run`, before it is written as YAML. */
export function toRunbookFile(runbook: Runbook, { id, directory }: { id: string; directory: string }): object {
  const values = blanksIn(runbook).map(({ name, what, isOptional }) => [name, isOptional ? '' : `<${what}>`]);
  return {
    format: RUNBOOK_FORMAT,
    id,
    title: plainText(runbook.title),
    directory,
    ...(values.length > 0 && { values: Object.fromEntries(values) }),
    steps: stepsToRun(runbook).map(fileStep),
  };
}

function fileStep({ id, title, text, commands = [], wait, gate, isDone, timeout, ...step }: RunbookStep): object {
  const words = plainText(text.join('\n\n')).trim();
  const fields = {
    id,
    title: plainText(title),
    text: words === '' ? undefined : words,
    run: commands.length > 1 ? commands : commands[0],
    wait,
    ask: gate ?? isDone,
    expect: step.expect === undefined ? undefined : plainText(step.expect),
    otherwise: step.otherwise === undefined ? undefined : plainText(step.otherwise),
    timeout,
    resumable: step.isResumable,
  };
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}
