import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { pipeline } from 'node:stream/promises';

const MAX_STDOUT_BYTES = 1024 * 1024;
const MAX_STDERR_CHARS = 4096;
const MAX_SHELL_OUTPUT_BYTES = 64 * 1024;
/** How long to wait for the rest of a shell's output after it has exited. */
const DRAIN_MS = 500;

export interface RunOptions {
  /** Replaces the environment of this process. */
  readonly env?: NodeJS.ProcessEnv;
  /** The program is killed after this time. */
  readonly timeoutMs?: number;
  /** The program is killed when it prints more than this to stdout; 1 MiB by default. */
  readonly maxBytes?: number;
}

export interface StreamOptions extends RunOptions {
  readonly input?: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
  /** The program is killed when this is aborted. */
  readonly signal?: AbortSignal;
}

export interface RunResult {
  /** Null if the program was killed or could not be started. */
  code: number | null;
  stdout: string;
  /** The first 4 KB. */
  stderr: string;
  /** Why the program could not be started. The code is `ENOENT` if it is not installed. */
  startError: NodeJS.ErrnoException | null;
  /** The limit for which the program was killed. */
  exceeded: 'time' | 'output' | null;
}

/**
 * Runs a program without a shell, and with bounded memory. A failure of the program is reported in the result.
 * @throws The error of `input`, after killing the program.
 */
export async function run(program: string, args: readonly string[], options: StreamOptions = {}): Promise<RunResult> {
  const { input = [], timeoutMs, maxBytes = MAX_STDOUT_BYTES, signal } = options;
  const child = spawn(program, args, { env: options.env });
  const result: RunResult = { code: null, stdout: '', stderr: '', startError: null, exceeded: null };
  child.on('error', (error) => (result.startError ??= error));
  const closed = new Promise<number | null>((resolve) => child.once('close', resolve));

  const kill = (): void => {
    child.kill('SIGKILL');
    // A process that the program started may still hold the other ends.
    for (const stream of child.stdio) stream?.destroy();
  };
  const killFor = (limit: 'time' | 'output'): void => {
    result.exceeded ??= limit;
    kill();
  };
  const timer = timeoutMs === undefined ? undefined : setTimeout(killFor, timeoutMs, 'time');
  signal?.addEventListener('abort', kill);
  if (signal?.aborted) kill();

  const collected: Buffer[] = [];
  let bytes = 0;
  child.stdout.on('data', (chunk: Buffer) => {
    collected.push(chunk);
    bytes += chunk.length;
    if (bytes > maxBytes) killFor('output');
  });
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    result.stderr = (result.stderr + text).slice(0, MAX_STDERR_CHARS);
  });

  const streamErrors: unknown[] = [];
  const onStreamError = (error: NodeJS.ErrnoException): void => {
    // A program that has read enough closes its input. Its exit code shows whether that was a failure.
    if (error.code === 'EPIPE' || error.code === 'ERR_STREAM_PREMATURE_CLOSE') return;
    streamErrors.push(error);
    kill();
  };
  const [code] = await Promise.all([closed, pipeline(input, child.stdin).catch(onStreamError)]);
  clearTimeout(timer);
  signal?.removeEventListener('abort', kill);
  if (result.startError !== null) return result;
  if (streamErrors.length > 0) throw streamErrors[0];
  return { ...result, code, stdout: Buffer.concat(collected).toString('utf8', 0, maxBytes) };
}

/** Like `run`, but blocks this process. `output` is a file descriptor. */
export function runSync(
  program: string,
  args: readonly string[],
  options: RunOptions & {
    readonly input?: Uint8Array;
    readonly output?: number;
    readonly ignoresStderr?: boolean;
  } = {},
): RunResult {
  const { input, output = 'pipe', env, timeoutMs, maxBytes = MAX_STDOUT_BYTES } = options;
  const done = spawnSync(program, args, {
    stdio: [input === undefined ? 'ignore' : 'pipe', output, options.ignoresStderr ? 'ignore' : 'pipe'],
    input,
    env,
    timeout: timeoutMs,
    maxBuffer: maxBytes,
    killSignal: 'SIGKILL',
  });
  const error: NodeJS.ErrnoException | undefined = done.error;
  return {
    code: done.status,
    stdout: done.stdout?.toString() ?? '',
    stderr: done.stderr?.toString().slice(0, MAX_STDERR_CHARS) ?? '',
    startError: error !== undefined && !done.pid ? error : null,
    exceeded: error?.code === 'ETIMEDOUT' ? 'time' : error?.code === 'ENOBUFS' ? 'output' : null,
  };
}

export interface ShellOptions {
  /** Added to the environment of this process. A variable that is undefined is removed. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  readonly cwd?: string | undefined;
  readonly timeoutMs: number;
  /** The command is killed when this is aborted. */
  readonly signal?: AbortSignal | undefined;
}

export interface ShellResult {
  /** Null if a signal ended the shell. */
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly timedOut: boolean;
  /** The last 64 KB of stdout and stderr together. */
  readonly output: string;
}

/**
 * Runs an operator's command with `sh -c`. The command and everything it started are killed after the timeout, or when
 * this process exits, so use it only for commands that are safe to interrupt.
 * @throws If the shell cannot be started.
 */
export async function runShell(command: string, { env, cwd, timeoutMs, signal }: ShellOptions): Promise<ShellResult> {
  // The shell gets its own process group, because it does not pass signals on to its children.
  const child = spawn('/bin/sh', ['-c', command], {
    cwd,
    env: { ...process.env, ...env },
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = Buffer.alloc(0);
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk: Buffer) => (output = Buffer.concat([output, chunk]).subarray(-MAX_SHELL_OUTPUT_BYTES)));
  const kill = (): void => killGroup(child);
  let timedOut = false;
  const timer = setTimeout(() => {
    timedOut = child.exitCode === null;
    kill();
  }, timeoutMs);
  process.once('exit', kill);
  signal?.addEventListener('abort', kill);
  if (signal?.aborted) kill();
  try {
    const closed = new Promise((resolve) => child.once('close', resolve));
    await new Promise((resolve, reject) => child.once('exit', resolve).once('error', reject));
    // A process that was left running in the background may hold the pipes open forever.
    await Promise.race([closed, new Promise((resolve) => setTimeout(resolve, DRAIN_MS).unref())]);
    return { code: child.exitCode, signal: child.signalCode, timedOut, output: output.toString('utf8') };
  } finally {
    clearTimeout(timer);
    process.off('exit', kill);
    signal?.removeEventListener('abort', kill);
    child.stdout.destroy();
    child.stderr.destroy();
  }
}

function killGroup({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL');
  } catch {
    // The group has already ended.
  }
}

/** Starts a program that outlives this process and its terminal. Its output is appended to `logFile`. */
export function startDetached(
  program: string,
  args: readonly string[],
  logFile: string,
  { env, cwd }: Pick<ShellOptions, 'env' | 'cwd'> = {},
): ChildProcess {
  const log = fs.openSync(logFile, 'a', 0o600);
  try {
    const child = spawn(program, args, {
      cwd,
      env: { ...process.env, ...env },
      detached: true,
      stdio: ['ignore', log, log],
    });
    child.unref();
    return child;
  } finally {
    fs.closeSync(log);
  }
}
