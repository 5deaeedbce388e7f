import './user-variables.ts';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { Worker } from 'node:worker_threads';
import { orElse } from '../engine/system/or-else.ts';
import { terminalWidth } from './frame/output.ts';
import { type Catalogue, readCommandLine, valueIn, wordsBeforeData } from './frame/command-line.ts';
import { parseDuration } from '../engine/model/measure-words.ts';

/**
 * Commands that only read members; those that ask questions or change a member keep the main thread and its terminal.
 */
const READING_IDS = [
  ...(['member', 'log', 'membership', 'timeline', 'fsck', 'evidence', 'keys', 'history'] as const).map(
    (verb) => `inspect:${verb}` as const,
  ),
  ...(['collect', 'pick', 'compare'] as const).map((verb) => `recover:${verb}` as const),
  ...(['list', 'inspect', 'verify'] as const).map((verb) => `snapshot:${verb}` as const),
];
export type ReadingId = (typeof READING_IDS)[number];

const READING: Catalogue = {
  ids: READING_IDS,
  flags: Object.fromEntries(
    ['--format', '--timeout', '--redact', '--log-file', '--from', '--wal-dir', '--sudo-password-file'].map((flag) => [
      flag,
      true,
    ]),
  ),
};

const TERMINATE_MS = 2000;
const LINGER_MS = 100;

/** What the thread needs to run one command line; `stage[0]` becomes 1 once it has written to stdout. */
export interface ThreadData {
  words: string[];
  root: string;
  stage: Int32Array;
}

/**
 * Runs one command line. Readers are synchronous, so a read-only command runs in a worker thread: the main thread
 * stays free to answer Ctrl-C (exit 5) and to keep `--timeout` (exit 6) at once, however large or hostile the file is.
 */
export async function run(words: string[], root: URL): Promise<void> {
  if (isReadOnlyCommand(words)) return supervise(words, root);
  const { main } = await import('./main.ts');
  await main(words, root);
  exitSoon();
}

/**
 * Ends the process after the answer, even if a library still holds a connection. gRPC never closes one whose TLS
 * handshake is not answered. All output has been written by then, because it is written synchronously.
 */
export function exitSoon(): void {
  setTimeout(() => process.exit(), LINGER_MS).unref();
}

/** Whether these words name a command that only reads members. */
export function isReadOnlyCommand(words: readonly string[]): boolean {
  const { asked, isHelp } = readCommandLine(words, READING);
  return asked.kind === 'command' && !isHelp;
}

/** Runs a read-only command in a worker thread that starts with the script `entry`. */
export function supervise(words: string[], root: URL, entry = new URL('./thread.cjs', import.meta.url)): Promise<void> {
  const { asked } = readCommandLine(words, READING);
  const command = asked.kind === 'command' ? asked.id.replaceAll(':', ' ') : '';
  const stage = new Int32Array(new SharedArrayBuffer(4));
  const data: ThreadData = { words, root: root.href, stage };
  const scratch = scratchRoot();
  const env: NodeJS.ProcessEnv = { ...process.env, ...(scratch === undefined ? {} : { TMPDIR: scratch }) };
  // A thread cannot ask the terminal for its size.
  env['COLUMNS'] ??= String(terminalWidth());
  // Opening it makes a pipe non-blocking: a thread blocked in a write to an idle reader could not be stopped.
  void process.stdout;
  const worker = new Worker(entry, { workerData: data, env, argv: words });
  return new Promise((resolve) => {
    let isStopping = false;
    const stop = async (reason: 'interrupt' | 'timeout' | 'crash', error?: Error): Promise<void> => {
      if (isStopping) return;
      isStopping = true;
      // The thread has to be gone before its unpacked archives are removed; one that hangs in a system call is not
      // waited for.
      await Promise.race([worker.terminate(), new Promise((late) => setTimeout(late, TERMINATE_MS))]);
      const { endEarly } = await import('./frame/end-early.ts');
      process.exit(await endEarly(reason, command, Atomics.load(stage, 0) === 1, error));
    };
    const timer = readTimeout(words);
    const alarm = timer === undefined ? undefined : setTimeout(() => void stop('timeout'), timer);
    process.on('SIGINT', () => void stop('interrupt'));
    worker.once('error', (error) => void stop('crash', error));
    worker.once('exit', (code) => {
      if (isStopping) return;
      clearTimeout(alarm);
      process.removeAllListeners('SIGINT');
      process.exitCode = code;
      resolve();
    });
  });
}

/**
 * A private directory for what the thread unpacks. Signals never reach a thread, so this one removes it, however the
 * run ends. Undefined where nothing can be created: most commands need none.
 */
function scratchRoot(): string | undefined {
  const directory = orElse(() => fs.mkdtempSync(path.join(os.tmpdir(), 'raft-inspector-run-')), undefined);
  if (directory === undefined) return undefined;
  const remove = (): void => fs.rmSync(directory, { recursive: true, force: true, maxRetries: 2 });
  process.once('exit', remove);
  for (const signal of ['SIGTERM', 'SIGHUP'] as const) {
    // Clean up, then die of the signal as if it had never been caught.
    process.once(signal, () => {
      remove();
      process.kill(process.pid, signal);
    });
  }
  return directory;
}

/** `--timeout` in milliseconds; an invalid value is ignored here, and the command reports it. */
function readTimeout(words: readonly string[]): number | undefined {
  const text = valueIn(wordsBeforeData(words), '--timeout');
  return orElse(() => (text === undefined ? undefined : parseDuration(text)), undefined);
}
