import path from 'node:path';
import fs from 'node:fs';
import { UsageError } from '../../engine/errors.ts';
import type { FileStep, RunbookFile } from '../../engine/workflows/runbook/runbook-file.ts';
import type { RunbookRun } from '../../engine/workflows/runbook/run-runbook.ts';
import { escapeControl } from '../frame/escape.ts';
import { showOnStderr } from '../frame/output-options.ts';
import { writeError } from '../frame/output.ts';
import { stepHead } from '../render/runbook.ts';
import { PROGRAM } from '../../engine/model/command.ts';
import { shellQuote } from '../../engine/model/shell-quote.ts';
import { CAN_ASK, promptFor } from '../frame/change-command.ts';
import { RELAY_VARIABLE } from '../sudo/source.ts';

/** What a run says while it works, on stderr: each step as it begins, and what its commands print. */
export function createRunbookReporter(
  { steps }: RunbookFile,
  isQuiet: boolean,
  clear: () => void,
): Pick<RunbookRun, 'begun' | 'command' | 'output'> {
  const say = (line: string): void => {
    if (!isQuiet) writeError(line);
  };
  let isMidLine = false;
  return {
    begun(step) {
      clear();
      if (!isQuiet) showOnStderr((style) => ['', ...stepHead(step, steps.indexOf(step) + 1, steps.length, style)]);
    },
    command(text) {
      clear();
      say(`  $ ${escapeControl(text)}\n`);
    },
    output(text) {
      if (text === '') return;
      clear();
      const lines = text.split('\n').map(escapeControl);
      say(lines.map((line, at) => (line === '' || (at === 0 && isMidLine) ? line : `  | ${line}`)).join('\n'));
      isMidLine = lines.at(-1) !== '';
    },
  };
}

/** `--answer <step>=<text>` by step. @throws {UsageError} For a step that is not there, or an answer left to fill in. */
export function parseAnswers(given: readonly string[], steps: readonly FileStep[]): Map<string, string> {
  return new Map(
    given.map((word) => {
      const [, id = word, text = ''] = /^([^=]+)=(.*)$/s.exec(word) ?? [];
      checkSteps('--answer', [id], steps);
      if (text.trim() === '' || /^<.*>$/s.test(text.trim()))
        throw new UsageError(
          `--answer ${word} has no answer`,
          `Write it behind the =: --answer ${shellQuote(`${id}=yes, Ann`)}`,
        );
      return [id, text];
    }),
  );
}

/** @throws {UsageError} When a flag names a step that the runbook does not have. */
export function checkSteps(flag: string, ids: readonly string[], steps: readonly FileStep[]): void {
  const stranger = ids.find((id) => !steps.some((step) => step.id === id));
  if (stranger !== undefined)
    throw new UsageError(
      `${flag} ${stranger}: there is no such step`,
      `The steps are ${steps.map(({ id }) => id).join(', ')}`,
    );
}

/** Asks on a terminal; null when there is none, or when nothing was typed. */
export async function askOperator(question: string): Promise<string | null> {
  if (!CAN_ASK) return null;
  // Ctrl-C at the question counts as no answer.
  return promptFor<string>({ type: 'input', message: escapeControl(question) }).catch(() => null);
}

/**
 * A PATH on which `raft-inspector` is this very program: the one that wrote the journal runs the steps too. It is
 * replaced as a whole: a command of an earlier run may start it at this moment, and half of it would do nothing and
 * exit with 0.
 * @param relay The socket from which it reads the sudo password. The step's other commands do not get its path.
 */
export function pathWith([node, script]: readonly [string, string], directory: string, relay?: string): string {
  const before = process.env['PATH'] ?? '/usr/bin:/bin';
  const bin = path.join(directory, 'bin');
  fs.mkdirSync(bin, { recursive: true });
  const program = path.join(bin, PROGRAM);
  const variable = relay === undefined ? '' : `export ${RELAY_VARIABLE}=${shellQuote(relay)}\n`;
  fs.writeFileSync(`${program}.new`, `#!/bin/sh\n${variable}exec ${shellQuote(node)} ${shellQuote(script)} "$@"\n`, {
    mode: 0o700,
  });
  fs.renameSync(`${program}.new`, program);
  return `${bin}:${before}`;
}
