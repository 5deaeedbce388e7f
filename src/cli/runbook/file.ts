import fs from 'node:fs';
import path from 'node:path';
import { UnreadableError, UsageError } from '../../engine/errors.ts';
import { readTextFile } from '../../engine/system/text-file.ts';
import { isRecord } from '../../engine/model/is-record.ts';
import type { RunbookFile } from '../../engine/workflows/runbook/runbook-file.ts';
import { command, commandText, unquoted } from '../../engine/model/command.ts';
import { PLAN_FORMAT } from '../../engine/model/plan-format.ts';

const MAX_BYTES = 1024 * 1024;
const RENDER = commandText('runbook render', [], { o: unquoted('<file>.yaml') });
const HINT = `Create one with ${RENDER}; docs/reference/runbooks.md describes the fields`;
const PROSE = ['title', 'text', 'ask', 'expect', 'otherwise'];

/** A runbook as it was read. */
export interface OpenedRunbook {
  /** Without links: the journal lies beside the file itself. */
  readonly file: string;
  readonly runbook: RunbookFile;
  /** Where its commands run. */
  readonly directory: string;
  /** The runbook's variables. Placeholders in the file are filled in from the environment. */
  readonly values: Readonly<Record<string, string>>;
  /** Variables that nobody has filled in, and what they are. */
  readonly missing: readonly string[];
}

/** @throws {UsageError} When the file is not a valid runbook: names the line, the field and what is wrong. */
export async function openRunbook(word: string): Promise<OpenedRunbook> {
  if (/\.(?:md|sh)$/i.test(word))
    throw new UsageError(
      `${word} is a runbook ${word.endsWith('sh') ? 'for a shell' : 'for people'}; this command takes YAML`,
      `Write it as YAML: ${RENDER}`,
    );
  const text = readTextFile(word, MAX_BYTES);
  const { runbookSchema, isPlaceholder, placeholderIn } =
    await import('../../engine/workflows/runbook/runbook-file.ts');
  const [{ readYaml }, { findLine }] = await Promise.all([
    import('../../engine/system/read-yaml.ts'),
    import('../../engine/system/yaml-lines.ts'),
  ]);
  const schema = runbookSchema((value) => refusePlan(word, value));
  const runbook = readYaml(text, schema, { name: word, hint: HINT, prose: PROSE, nameField });
  for (const [at, step] of runbook.steps.entries())
    for (const command of [...step.before, ...step.run, ...step.after, step.wait ?? ''])
      if (placeholderIn(command) !== null)
        throw new UsageError(
          `${word}, line ${findLine(text, ['steps', at])}: step ${step.id} has a place that is not filled in: ` +
            `${placeholderIn(command) ?? ''}`,
          'Write the value there. For input and output of a shell, put a blank behind the <',
        );
  const file = fs.realpathSync(word);
  const directory = path.resolve(path.dirname(file), runbook.directory ?? '');
  if (fs.statSync(directory, { throwIfNoEntry: false })?.isDirectory() !== true)
    throw new UnreadableError(
      directory,
      'is not a directory here',
      `Correct "directory" in ${word}: commands run there`,
    );
  const { env } = process;
  const values = Object.fromEntries(
    Object.entries(runbook.values).map(([name, value]) => [name, isPlaceholder(value) ? env[name] || value : value]),
  );
  const missing = Object.entries(values).flatMap(([name, value]) =>
    isPlaceholder(value) ? [`${name}: ${value}`] : [],
  );
  return { file, runbook, directory, values, missing };
}

/** Plans and runbooks are easily taken for one another. */
function refusePlan(file: string, value: unknown): void {
  const format = isRecord(value) ? String(value['format']) : '';
  if (format !== PLAN_FORMAT && !format.startsWith('raft-inspector/upgrade/')) return;
  throw new UsageError(`${file} is a plan, not a runbook yet`, 'Write its runbook, and run that', {
    next: [command('runbook render', [file], { o: `steps-${path.basename(file).replace(/\.\w+$/, '')}.yaml` })],
  });
}

/** `step apply, timeout` for `steps.3.timeout`. */
function nameField(at: readonly PropertyKey[], value: unknown): string {
  const [list, index, ...field] = at;
  const step = (value as { steps?: { id?: unknown }[] } | null)?.steps?.[Number(index)];
  if (list !== 'steps' || index === undefined) return at.map(String).join('.');
  const id = typeof step?.id === 'string' ? step.id : String(Number(index) + 1);
  return [`step ${id}`, ...field.map(String)].join(', ');
}
