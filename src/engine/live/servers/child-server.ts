import { ChildProcess, spawn } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { UnreachableError, UsageError } from '../../errors.ts';
import { run } from '../../system/process.ts';
import { listFiles } from '../../system/tree.ts';
import { waitUntil } from '../../system/wait.ts';
import { removeIfKilled } from '../../system/remove-at-end.ts';
import { noteScratchParent } from '../../system/full-disk.ts';

const OUTPUT_TAIL_BYTES = 16 * 1024;
/** As Go words it, often after the file. */
const FULL_DISK = /(?:(\/[^\s"]+): )?(no space left on device|disk quota exceeded)/;
const STOP_MS = 10_000;
const READY_INTERVAL_MS = 50;
/** Vault's program has 400 MB, which a cold disk takes long to read. */
const VERSION_MS = 30_000;
const START_MS = 60_000;
/** Allows a slow disk to read all the data several times. */
const BYTES_PER_MS = 5000;
/** No server listens on this port, so a request that is sent there goes nowhere. */
const DEAD_PROXY = 'http://127.0.0.1:1';
const ENDING_SIGNALS = ['SIGTERM', 'SIGHUP'] as const;
const LOG_HINT = "See the end of the server's log, above";

/** This tool itself, which is also the server of the embedded engine. */
export interface Tool {
  /** The command that runs it, such as `[node, run.js]`. */
  readonly program: readonly [file: string, ...args: string[]];
  readonly version: string;
}

/** A server on loopback. The code that started it has to stop it. */
export type StartedServer = ChildServer & { readonly endpoints: readonly string[] };

export interface FoundProgram {
  readonly binary: string;
  readonly version: string;
}

/** A program on another machine, and what it has printed there for `--version`. */
export interface AskedProgram {
  readonly binary: string;
  readonly printed: string;
}

/** Asks a program for its version, which is the first group of `pattern`. Returns null if it does not report one. */
export async function findProgram(
  program: string | AskedProgram,
  args: readonly string[],
  pattern: RegExp,
  env: NodeJS.ProcessEnv,
): Promise<FoundProgram | null> {
  const ask = async (binary: string): Promise<AskedProgram> => {
    const { stdout } = await run(binary, args, { timeoutMs: VERSION_MS, maxBytes: 64 * 1024, env });
    return { binary, printed: stdout };
  };
  const { binary, printed } = typeof program === 'string' ? await ask(program) : program;
  const version = pattern.exec(printed)?.[1];
  return version === undefined ? null : { binary, version };
}

/** Explains why a rehearsal found no program. `binary` is the value of `--binary`. */
export function programMissing(name: string, binary: string | undefined): string {
  return binary === undefined
    ? `${name} was not found on PATH: name the program with --binary`
    : `${binary} cannot be run here: name another program with --binary`;
}

/** Returns the environment of this process without the variables whose names match. */
export function withoutVariables(names: RegExp): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !names.test(name)));
}

/** Go programs send HTTP requests for other machines through the proxy in their environment. This one leads nowhere. */
export function withDeadProxy(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const kept = Object.entries(env).filter(([name]) => !/^(?:https?|no|all)_proxy$/i.test(name));
  return { ...Object.fromEntries(kept), HTTP_PROXY: DEAD_PROXY, HTTPS_PROXY: DEAD_PROXY };
}

/** How long a server may take to start on the data in a directory. */
export function startTimeoutMs(directory: string): number {
  return startTimeoutFor(listFiles(directory).reduce((sum, file) => sum + file.facts.allocatedBytes, 0));
}

export function startTimeoutFor(bytes: number): number {
  return START_MS + Math.round(bytes / BYTES_PER_MS);
}

/**
 * Starts the process of a server, either directly or cut off from the network.
 * @param options.ports The loopback ports at which this process has to reach the server.
 */
export type Launch = (
  name: string,
  file: string,
  args: readonly string[],
  options: { readonly env: NodeJS.ProcessEnv; readonly ports: readonly number[] },
) => Promise<ChildServer>;

export type Pems = Readonly<Record<'ca' | 'certificate' | 'key', string>>;

/** How a server without a network namespace has to be configured. All its listeners must use `files`, and demand a certificate of that authority. */
export interface Guard {
  /** Where it listens, in place of each port that is passed to `launch`. */
  readonly ports: readonly [number, number];
  /** The paths of its PEM files. */
  readonly files: Pems;
  /** The certificate that it admits. */
  readonly client: Pems;
  readonly launch: Launch;
}

/** The part of a child process that a server on another machine has too. */
export interface ServerProcess extends Pick<
  ChildProcess,
  'pid' | 'exitCode' | 'signalCode' | 'stdout' | 'stderr' | 'kill'
> {
  once(event: 'exit' | 'error', listener: (error: Error) => void): unknown;
}

/** The servers that this process started and that are still running. None of them may outlive it. */
const running = new Set<ServerProcess>();

function killRunning(): void {
  for (const child of running) child.kill('SIGKILL');
}

/** A server process that is started without a shell. It is killed at the latest when this process exits. */
export class ChildServer {
  private output = Buffer.alloc(0);
  readonly exited: Promise<void>;
  private failure: Error | null = null;

  constructor(
    private readonly child: ServerProcess,
    private readonly name: string,
  ) {
    running.add(child);
    if (!process.listeners('exit').includes(killRunning)) process.on('exit', killRunning);
    this.exited = new Promise((resolve) => {
      const end = (): void => {
        running.delete(child);
        resolve();
      };
      child.once('exit', end);
      child.once('error', (error) => {
        this.failure = error;
        end();
      });
    });
    const keep = (chunk: Buffer): void => {
      this.output = Buffer.from(Buffer.concat([this.output, chunk]).subarray(-OUTPUT_TAIL_BYTES));
    };
    child.stdout?.on('data', keep);
    child.stderr?.on('data', keep);
  }

  /** @param name What error messages call the server, such as `etcd`. */
  static start(
    name: string,
    file: string,
    args: readonly string[],
    options: { cwd?: string; env?: NodeJS.ProcessEnv } = {},
  ): ChildServer {
    return new ChildServer(spawn(file, args, { stdio: ['ignore', 'pipe', 'pipe'], ...options }), name);
  }

  static readonly launch: Launch = async (name, file, args, { env }) => ChildServer.start(name, file, args, { env });

  get pid(): number {
    return this.child.pid ?? -1;
  }

  get exitCode(): number | null {
    return this.child.exitCode;
  }

  get hasEnded(): boolean {
    return this.failure !== null || this.child.exitCode !== null || this.child.signalCode !== null;
  }

  /** The last 16 KiB of stdout and stderr. */
  outputTail(): string {
    return this.output.toString('utf8');
  }

  /**
   * Waits until `isServing` returns true.
   * @throws {UnreachableError} When the server exits first, or after the timeout, in which case it is killed.
   */
  async ready(isServing: () => Promise<boolean>, timeoutMs: number): Promise<void> {
    const check = (): Promise<boolean> => {
      if (!this.hasEnded) return isServing();
      const how = this.failure?.message ?? this.child.signalCode ?? `exit ${this.child.exitCode}`;
      throw new UnreachableError(
        `${this.name} ended as soon as it was started (${how}): ${this.lastLines()}`,
        LOG_HINT,
        this.findCause(),
      );
    };
    if (await waitUntil(check, { timeoutMs, intervalMs: READY_INTERVAL_MS })) return;
    await this.kill();
    const seconds = Math.round(timeoutMs / 1000);
    throw new UnreachableError(
      `${this.name} did not serve within ${seconds} s: ${this.lastLines()}`,
      LOG_HINT,
      this.findCause(),
    );
  }

  /** The error of the system, if a server on this machine has found its disk full. */
  private findCause(): ErrorOptions {
    const [said, file, words] = (this.child instanceof ChildProcess && FULL_DISK.exec(this.outputTail())) || [];
    if (said === undefined) return {};
    return {
      cause: Object.assign(new Error(said), { code: words?.includes('quota') ? 'EDQUOT' : 'ENOSPC', path: file }),
    };
  }

  /** Sends SIGTERM, followed by SIGKILL if the server ignores it. Resolves when the process has exited. */
  stop(): Promise<void> {
    return this.end('SIGTERM');
  }

  kill(): Promise<void> {
    return this.end('SIGKILL');
  }

  private async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    if (this.hasEnded) return;
    const timer = setTimeout(() => this.child.kill('SIGKILL'), STOP_MS);
    this.child.kill(signal);
    await this.exited;
    clearTimeout(timer);
  }

  lastLines(): string {
    return this.outputTail().trim().split('\n').slice(-3).join(' | ').slice(-1000) || 'it printed nothing';
  }
}

/**
 * Runs `work` in a new directory below `parent`, which is the value of `--scratch`. The directory is removed afterwards,
 * or when the process exits.
 */
export async function withScratch<T>(
  parent: string,
  purpose: string,
  work: (directory: string) => Promise<T>,
): Promise<T> {
  let directory: string;
  noteScratchParent(parent);
  try {
    directory = fs.mkdtempSync(path.resolve(parent, `raft-inspector-${purpose}-`));
  } catch (cause) {
    const problem = `cannot create a directory in ${parent} (${(cause as NodeJS.ErrnoException).code})`;
    throw new UsageError(problem, 'Name a directory that exists and can be written with --scratch', { cause });
  }
  removeIfKilled(directory);
  const remove = (): void => removeScratch(directory);
  const onExit = (): void => {
    // A server that still ran would create its files again.
    killRunning();
    remove();
  };
  process.once('exit', onExit);
  for (const signal of ENDING_SIGNALS) process.on(signal, exitUnlessHandled);
  try {
    return await work(directory);
  } finally {
    process.off('exit', onExit);
    for (const signal of ENDING_SIGNALS) process.off(signal, exitUnlessHandled);
    remove();
  }
}

/**
 * Node runs no exit handlers when it dies of a signal. A command that handles the signal ends in its own way. This
 * function listens once for each scratch directory that exists.
 */
function exitUnlessHandled(signal: (typeof ENDING_SIGNALS)[number]): void {
  if (process.listeners(signal).every((listener) => listener === exitUnlessHandled))
    process.exit(128 + os.constants.signals[signal]);
}

/** Vault creates the directory of an audit log with the mode of the file, and its owner may then not enter it. */
function removeScratch(directory: string): void {
  const remove = (): void => fs.rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  const open = (below: string): void => {
    fs.chmodSync(below, 0o700);
    for (const entry of fs.readdirSync(below, { withFileTypes: true }))
      if (entry.isDirectory()) open(path.join(below, entry.name));
  };
  try {
    remove();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EACCES') throw error;
    open(directory);
    remove();
  }
}
