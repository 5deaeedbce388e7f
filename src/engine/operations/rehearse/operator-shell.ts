// The operator's own shell, with the variables of a check.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import os from 'node:os';
import path from 'node:path';
import { UsageError } from '../../errors.ts';
import { type CheckTarget, withClientVariables } from './operator-checks.ts';

/**
 * Startup files often point a client at production, and would do so after this tool has pointed it at the copy. The
 * shells that are not listed here read the file that ENV names.
 */
const WITHOUT_STARTUP_FILES: Readonly<Record<string, readonly string[]>> = {
  bash: ['--norc'],
  zsh: ['-f'],
  fish: ['--no-config'],
  csh: ['-f'],
  tcsh: ['-f'],
  nu: ['--no-config-file'],
  xonsh: ['--no-rc'],
  elvish: ['-norc'],
  pwsh: ['-NoProfile'],
};

const VARIABLES = {
  ENV: '/dev/null',
  BASH_ENV: undefined,
  PROMPT_COMMAND: undefined,
  PS1: '(copy) $ ',
  // Without the limits of its startup files, a shell would cut the operator's history short.
  HISTFILE: '/dev/null',
};

export interface ShellOptions {
  /** Is called just before the shell starts. */
  readonly onStart: () => void;
  /** The descriptor of this process that gets its output. */
  readonly output: 1 | 2;
}

/** Runs `$SHELL` on the input of this process, and returns its exit code. @throws {UsageError} If it cannot be run. */
export function runOperatorShell(target: CheckTarget, { onStart, output }: ShellOptions): Promise<number> {
  const program = process.env['SHELL'] || '/bin/sh';
  return withClientVariables(target, async (variables) => {
    onStart();
    const shell = spawn(program, WITHOUT_STARTUP_FILES[path.basename(program)] ?? [], {
      env: { ...process.env, ...VARIABLES, ...variables },
      stdio: [0, output, 2],
    });
    const hangUp = (): void => void shell.kill('SIGHUP');
    process.once('exit', hangUp);
    try {
      const [code, signal] = (await once(shell, 'exit')) as [number | null, NodeJS.Signals];
      return code ?? 128 + os.constants.signals[signal];
    } catch (cause) {
      const problem = `the shell ${program} cannot be run (${(cause as NodeJS.ErrnoException).code})`;
      throw new UsageError(problem, 'Set SHELL to one that is installed', { cause });
    } finally {
      process.off('exit', hangUp);
    }
  });
}
