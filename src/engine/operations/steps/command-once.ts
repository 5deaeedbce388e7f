import { once as nextEvent } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { StringDecoder } from 'node:string_decoder';
import { hasProcessEnded } from '../../system/process-end.ts';
import { orElse } from '../../system/or-else.ts';
import { OUTCOME_VARIABLE, readOutcome } from '../../system/outcome-file.ts';
import { startDetached } from '../../system/process.ts';
import { shellScript } from '../../system/shell-script.ts';
import { waitUntil } from '../../system/wait.ts';
import { FileSource } from '../../system/file-source.ts';

/** An operator's command that must not run twice, however often this process is killed. */
export interface OnceCommand {
  /** For `sh -c`. */
  readonly command: string;
  /** Added to this process's environment. */
  readonly env: Readonly<Record<string, string>>;
  readonly cwd?: string;
  /** The file that records its process and exit code. Its output goes to `<file>.log`. */
  readonly file: string;
  /** How long to wait. The command keeps running after that. */
  readonly timeoutMs: number;
  /** Receives the output as it is written. */
  readonly onOutput?: (text: string) => void;
}

/** The state of a command. `cut-off` means that it was killed, or its host went down, at an unknown point. */
export type CommandState =
  | { readonly state: 'none' | 'cut-off' }
  | { readonly state: 'running'; readonly pid: string }
  | { readonly state: 'ended'; readonly code: number };

const TAIL_CHARS = 200;
const CHUNK_BYTES = 65_536;

/** Starts the command unless an earlier run did, and waits for it to end. The command outlives this process. */
export async function runOnce(once: OnceCommand): Promise<CommandState> {
  const { file, timeoutMs } = once;
  const { state } = readCommandState(file);
  // A missing file may still be created by the wrapper of an earlier run, so only a stale one is removed.
  if (state === 'cut-off') forgetCommand(file);
  const hasExited = state === 'running' || state === 'ended' ? (): boolean => false : await start(once);
  const endsAt = performance.now() + timeoutMs;
  const show = once.onOutput === undefined ? (): void => {} : follow(`${file}.log`, once.onOutput);
  const finalState = (): CommandState | null => {
    const isOver = hasExited(); // Checked first, because the wrapper writes the file before it exits.
    const current = readCommandState(file);
    show();
    if (current.state === 'none' && isOver) return { state: 'cut-off' };
    if (current.state === 'ended' || current.state === 'cut-off') return current;
    return current.state === 'running' && performance.now() > endsAt ? current : null;
  };
  // The timeout applies only once the wrapper has recorded its process.
  return (await waitUntil(finalState, { timeoutMs: Infinity, intervalMs: 50 })) as CommandState;
}

/** Returns a function that passes on what was appended to a file since its last call. */
function follow(file: string, onText: (text: string) => void): () => void {
  const decoder = new StringDecoder();
  const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
  let shown = 0;
  return () => {
    // It stops at the present end, so that a command that never stops printing still runs into its timeout.
    for (const end = sizeOf(file); shown < end;) {
      const bytes = readAt(file, shown, chunk);
      if (bytes.length === 0) return;
      shown += bytes.length;
      onText(decoder.write(bytes));
    }
  };
}

function sizeOf(file: string): number {
  return orElse(() => fs.statSync(file).size, 0);
}

/** Returns the part of `chunk` that was filled, which is empty if the file cannot be read. */
function readAt(file: string, position: number, chunk: Buffer): Buffer {
  using source = orElse(() => FileSource.open(file), null);
  const bytes = source === null ? 0 : orElse(() => fs.readSync(source.fd, chunk, 0, chunk.length, position), 0);
  return chunk.subarray(0, bytes);
}

async function start({ command, env, cwd, file }: OnceCommand): Promise<() => boolean> {
  fs.rmSync(`${file}.log`, { force: true });
  const wrapper = shellScript('operations/steps/shell/run-once.sh');
  const options = { env: { ...env, ...expectOutcome(file) }, cwd };
  const child = startDetached('sh', ['-c', wrapper, 'sh', file, command], `${file}.log`, options);
  await nextEvent(child, 'spawn');
  return () => child.exitCode !== null || child.signalCode !== null;
}

/** Reads the state of a command that this run or an earlier one started. */
export function readCommandState(file: string): CommandState {
  const [process = ''] = linesIn(file);
  if (process === '') return { state: 'none' };
  const [pid = '', began = ''] = process.split(' ');
  const isAlive = !hasProcessEnded({ pid: Number(pid), startTicks: Number(began) || 0 });
  const [, code = ''] = linesIn(file); // Read again, because the code is written just before the process exits.
  if (/^\d+$/.test(code)) return { state: 'ended', code: Number(code) };
  return isAlive ? { state: 'running', pid } : { state: 'cut-off' };
}

/** Deletes the state of a command, so that the next run starts it again. */
export function forgetCommand(file: string): void {
  fs.rmSync(file, { force: true });
}

/** The end of what a command printed, by default the last 64 KB. */
export function readOutput(file: string, maxBytes = CHUNK_BYTES): string {
  const log = `${file}.log`;
  return readAt(log, Math.max(0, sizeOf(log) - maxBytes), Buffer.alloc(maxBytes)).toString();
}

/** Returns the variable with which a command that calls this tool gets its outcome recorded beside `file`. */
export function expectOutcome(file: string): Record<string, string> {
  fs.rmSync(`${file}.outcome`, { force: true });
  return { [OUTCOME_VARIABLE]: path.resolve(`${file}.outcome`) };
}

/**
 * Says in one line why a command failed. If its exit code is that of this tool, the tool has recorded the cause.
 * Otherwise it is the last lines of the output.
 */
export function explainFailure(file: string, code: number | null, output = readOutput(file)): string {
  const outcome = readOutcome(`${file}.outcome`);
  if (outcome?.exit === code) return outcome.cause;
  const lines = output.split('\n').map((line) => line.trim().replaceAll(/\s+/g, ' '));
  let words = '';
  for (const line of lines.filter((text) => text !== '').toReversed()) {
    if (words !== '' && line.length + words.length > TAIL_CHARS) break;
    words = `${line} ${words}`;
  }
  return words.trim().slice(-TAIL_CHARS);
}

function linesIn(file: string): string[] {
  return orElse(() => fs.readFileSync(file, 'utf8'), '').split('\n');
}
