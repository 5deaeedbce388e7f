import crypto from 'node:crypto';
import os from 'node:os';
import { UsageError } from '../engine/errors.ts';
import { plainText } from '../engine/model/markdown-text.ts';
import { renderMarkdown } from '../engine/workflows/runbook/markdown.ts';
import { blanksIn, plainIntro, type Runbook } from '../engine/workflows/runbook/runbook.ts';
import { renderScript } from '../engine/workflows/runbook/shell-script.ts';
import { toYaml } from './yaml-output.ts';
import { commandText, placeholder } from '../engine/model/command.ts';

export type RunbookFormat = 'md' | 'sh' | 'yaml';

const BY_ENDING: Readonly<Record<string, RunbookFormat>> = {
  md: 'md',
  markdown: 'md',
  sh: 'sh',
  yaml: 'yaml',
  yml: 'yaml',
};

/** The format that `--format` asks for, else the one that the file's ending means, else Markdown. */
export function runbookFormat(asked: string | undefined, file: string | undefined): RunbookFormat {
  const ending = BY_ENDING[/\.([a-z]+)$/i.exec(file ?? '')?.[1]?.toLowerCase() ?? ''];
  const format = asked === 'md' || asked === 'sh' || asked === 'yaml' ? asked : undefined;
  if (format !== undefined && ending !== undefined && format !== ending)
    throw new UsageError(
      `--format ${format} does not fit the file name ${file ?? ''}`,
      'Leave out --format: the ending of the file name decides',
    );
  return format ?? ending ?? 'md';
}

/** A runbook as text. Programs run their commands in this directory, wherever they are started. */
export async function runbookText(runbook: Runbook, format: RunbookFormat): Promise<string> {
  const directory = process.cwd();
  if (format === 'md') return renderMarkdown(runbook, { host: os.hostname(), directory });
  if (format === 'sh') return renderScript(runbook, { directory });
  const { toRunbookFile } = await import('../engine/workflows/runbook/runbook-file.ts');
  const blanks = blanksIn(runbook);
  const head = [
    `Runbook: ${plainText(runbook.title)}`,
    '',
    ...plainIntro(runbook),
    `Look at it with: ${commandText('runbook run', [placeholder('this file')])}. It acts with --execute.`,
    ...(blanks.length === 0
      ? []
      : ['', 'Fill in under values:', ...blanks.map(({ name, what }) => `  ${name}: ${what}`)]),
  ];
  const comments = head
    .join('\n')
    .replaceAll(/\n{3,}/g, '\n\n')
    .split('\n');
  const body = await toYaml(toRunbookFile(runbook, { id: crypto.randomUUID(), directory }), { folds: false });
  return `${comments.map((line) => `# ${line}`.trimEnd()).join('\n')}\n${body}`;
}
