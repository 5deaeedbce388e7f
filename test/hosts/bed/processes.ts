import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import { pause } from '../../helpers/pause.ts';

export const SYSTEM_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

export interface Result {
  /** 128 plus the number of the signal, if one ended the program. */
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** A program that runs in a machine of the bed. Its parent, `child`, is the nsenter that brought it there. */
export class Running {
  readonly child: ChildProcessWithoutNullStreams;
  readonly ended: Promise<Result>;
  stdout = '';
  stderr = '';
  hasEnded = false;

  /** @param input Null leaves the input open, for `child.stdin`. */
  constructor(words: readonly string[], input: string | Uint8Array | null = '') {
    this.child = spawn('nsenter', words, { env: { PATH: SYSTEM_PATH }, detached: true });
    this.child.stdin.on('error', () => undefined);
    if (input !== null) this.child.stdin.end(input);
    this.child.stdout.setEncoding('utf8').on('data', (text: string) => (this.stdout += text));
    this.child.stderr.setEncoding('utf8').on('data', (text: string) => (this.stderr += text));
    this.ended = new Promise((resolve, reject) => {
      this.child.once('error', reject).once('exit', (code, signal) => {
        const finish = (): void => {
          clearTimeout(timer);
          this.hasEnded = true;
          resolve({ code: code ?? 128 + os.constants.signals[signal!], stdout: this.stdout, stderr: this.stderr });
        };
        // A process that it has left behind may keep the pipes open.
        const timer = setTimeout(() => setImmediate(finish), 1000);
        this.child.once('close', finish);
      });
    });
  }

  /** The program's pid on the real machine, or null before it has started and after it has ended. */
  get pid(): number | null {
    return this.child.exitCode === null && this.child.signalCode === null
      ? (childrenOf(this.child.pid!)[0] ?? null)
      : null;
  }

  /** Signals the program alone, as `kill` does. Its children, such as ssh, are left to notice that. */
  kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<Result> {
    const { pid } = this;
    if (pid === null) this.child.kill(signal);
    else sendSignal(pid, signal);
    return this.ended;
  }

  /** Signals the program and its children, as Ctrl-C does with SIGINT. */
  killGroup(signal: NodeJS.Signals = 'SIGKILL'): Promise<Result> {
    const { pid } = this;
    if (pid === null) this.child.kill(signal);
    else sendSignal(-pid, signal);
    // nsenter stops itself when its program is stopped.
    if (signal === 'SIGCONT') this.child.kill(signal);
    return this.ended;
  }

  /** Resolves once stdout or stderr matches. @throws If the program ends before that. */
  async waitForOutput(pattern: RegExp, withinMs = 120_000): Promise<void> {
    const matches = (): boolean => pattern.test(this.stdout) || pattern.test(this.stderr);
    await waitFor(`output that matches ${pattern}`, () => this.hasEnded || matches(), withinMs, 5);
    if (!matches()) throw new Error(`It ended without printing ${pattern}:\n${this.stdout}${this.stderr}`);
  }
}

/** Returns the output of a program that must succeed. */
export function outputOf(what: string, result: Result): string {
  if (result.code !== 0) throw new Error(`${what} exited with ${result.code}:\n${result.stdout}${result.stderr}`);
  return result.stdout;
}

/**
 * Repeats `attempt` until it returns something other than false. An error counts as false, and the last one is
 * reported.
 * @param everyMs By default the pauses grow with the wait, because most attempts start a program.
 */
export async function waitFor<T>(
  what: string,
  attempt: () => T | false | Promise<T | false>,
  withinMs = 90_000,
  everyMs?: number,
): Promise<T> {
  const startedAt = performance.now();
  const deadline = startedAt + withinMs;
  const pauseMs = (): number => everyMs ?? Math.min(600, 100 + (performance.now() - startedAt) / 10);
  for (let problem = ''; ; await pause(pauseMs())) {
    try {
      const result = await attempt();
      if (result !== false) return result;
    } catch (error) {
      problem = `: ${(error as Error).message}`;
    }
    if (performance.now() > deadline) throw new Error(`Waited ${withinMs / 1000} s for ${what}${problem}`);
  }
}

export function childrenOf(pid: number): number[] {
  return readOrEmpty(`/proc/${pid}/task/${pid}/children`).split(' ').filter(Boolean).map(Number);
}

export function readOrEmpty(file: string): string {
  try {
    return fs.readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}

export function sendSignal(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

/** When a process started, which tells it from a later one with the same pid. Null if it has ended. */
export function startTimeOf(pid: number): string | null {
  const fields = readOrEmpty(`/proc/${pid}/stat`).split(') ').at(-1)!.split(' ');
  return fields[0] === 'Z' ? null : (fields[19] ?? null);
}

export function quote(word: string): string {
  return `'${word.replaceAll("'", String.raw`'\''`)}'`;
}
