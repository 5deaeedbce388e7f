import type { Finding } from '../../engine/model/finding.ts';
import type { FileStep } from '../../engine/workflows/runbook/runbook-file.ts';
import type { RunbookReport, StepReport } from '../../engine/workflows/runbook/runbook-journal.ts';
import { capitals, findingLines, hang, head, table } from './screen.ts';
import type { Lines, Style } from './style.ts';

/** `runbook run`: the status of every step, and the details of the next one (of all, with `--verbose`). */
export function* runbookLines(
  standing: RunbookReport,
  steps: readonly FileStep[],
  style: Style,
  findings: readonly Finding[] = [],
): Lines {
  const { state, title, next } = standing;
  const over = standing.steps.filter(({ state }) => state === 'done' || state === 'skipped').length;
  const isStopped = findings.some(({ severity }) => severity === 'error');
  const verdict = capitals(state === 'done' && standing.changed === false ? 'already-done' : state);
  yield* head(style, isStopped ? 'STOPPED' : verdict, title, `${over} of ${steps.length} steps done`);
  yield* table(style, standing.steps, [
    { header: '', cell: (row) => String(standing.steps.indexOf(row) + 1), align: 'right' },
    { header: 'STEP', cell: (row) => row.id },
    { header: '', cell: (row) => formatStepState(row, next, style) },
    { header: '', cell: (row) => (row.answer === null ? row.title : `${row.title}: ${row.answer}`) },
  ]);
  yield* findingLines(findings, style);
  for (const step of steps)
    if (style.verbose || step.id === next) {
      yield '';
      yield* stepLines(step, steps.indexOf(step) + 1, steps.length, style);
    }
}

function formatStepState({ id, state }: StepReport, next: string | null, style: Style): string {
  if (state === 'done') return style.good('done');
  if (state === 'failed') return style.bad('failed');
  if (id === next) return style.caution('next');
  return state === 'open' ? '' : state;
}

/** One step in full: what it is about, what it runs, and what it asks. */
export function* stepLines(step: FileStep, n: number, of: number, style: Style): Lines {
  const { before, run, wait, after, ask, expect, otherwise } = step;
  yield* stepHead(step, n, of, style);
  const commands = [
    ...before.map((command) => ['check', command]),
    ...run.map((command) => ['run', command]),
    ...(wait === undefined ? [] : [['until', wait]]),
    ...after.map((command) => ['check', command]),
  ];
  // Commands are not wrapped, so that they can be copied.
  for (const [what = '', command = ''] of commands)
    for (const [at, line] of command.split('\n').entries())
      yield `  ${(at === 0 ? what : '').padEnd(7)} ${style.command(line)}`;
  if (expect !== undefined) yield* hang(style, '  expect  ', expect);
  if (otherwise !== undefined) yield* hang(style, '  if not  ', otherwise);
  if (ask !== undefined) yield* hang(style, '  answer  ', ask);
}

/** The title and text of a step. */
export function* stepHead({ id, title = id, text = '' }: FileStep, n: number, of: number, style: Style): Lines {
  yield style.strong(`${n}/${of}  ${title}`);
  // Commands in the text are not wrapped.
  for (const line of text === '' ? [] : text.split('\n'))
    if (line.startsWith('    ')) yield `  ${line}`;
    else yield* line.startsWith('- ') ? hang(style, '  - ', line.slice(2)) : hang(style, '  ', line);
}
