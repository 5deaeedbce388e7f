import { once as nextEvent } from 'node:events';
import fs from 'node:fs';
import { thisHost } from '../../raft/adapters/host-facts.ts';
import { startDetached } from '../../system/process.ts';
import { waitUntil } from '../../system/wait.ts';

/** A command of the operator's that must not run twice, however often this process is killed. */
export interface OnceCommand {
  /** For `sh -c`. */
  readonly command: string;
  /** Added to this process's environment. */
  readonly env: Readonly<Record<string, string>>;
  readonly cwd?: string;
  /** Where it notes its process and its exit code; what it prints goes to `<file>.log`. */
  readonly file: string;
  /** How long to wait. The command itself goes on after that. */
  readonly timeoutMs: number;
  /** What it prints, as it comes. */
  readonly onOutput?: (text: string) => void;
}

/** How a command stands. `cut-off`: it was killed, or its host was, and nobody knows how far it came. */
export type CommandStanding =
  | { readonly state: 'none' | 'cut-off' }
  | { readonly state: 'running'; readonly pid: string }
  | { readonly state: 'ended'; readonly code: number };

const LAST_WORDS = 200;

/**
 * Takes the file for itself before anything else, with its process and when that began, and notes the exit code at the
 * end. The file appears whole or not at all, and for one of several: a wrapper whose parent was killed before it came
 * this far, and the one that the next run starts, cannot both go on. It is on disk before the command begins, so that a
 * power cut cannot hide that it did; by dd, since some versions of sync wait for every file system of the host.
 */
const WRAPPER = `
began=$(cut -d ' ' -f 22 "/proc/$$/stat" 2>/dev/null)
echo "$$ $began" >"$1.$$" && ln "$1.$$" "$1" 2>/dev/null
taken=$?
rm -f "$1.$$"
[ "$taken" -eq 0 ] || exit 0
dd if=/dev/null of="$1" conv=notrunc,fsync 2>/dev/null
sh -c "$2"
code=$?
echo "$code" >>"$1"
exit "$code"`;

/** Starts the command unless an earlier run did, and waits for its end. It goes on when this process ends. */
export async function runOnce(once: OnceCommand): Promise<CommandStanding> {
  const { file, timeoutMs } = once;
  const { state } = standingOf(file);
  // Where there is none it may come at any moment, from a wrapper that an earlier run left: only an old one is removed.
  if (state === 'cut-off') forgetCommand(file);
  const hasExited = state === 'running' || state === 'ended' ? (): boolean => false : await start(once);
  const endsAt = performance.now() + timeoutMs;
  let shown = 0;
  const show = (): void => {
    if (once.onOutput === undefined) return;
    const text = readText(`${file}.log`).subarray(shown);
    shown += text.length;
    if (text.length > 0) once.onOutput(text.toString());
  };
  const finalState = (): CommandStanding | null => {
    const isOver = hasExited(); // before the file is read, which is written first
    const standing = standingOf(file);
    show();
    if (standing.state === 'none' && isOver) return { state: 'cut-off' };
    if (standing.state === 'ended' || standing.state === 'cut-off') return standing;
    return standing.state === 'running' && performance.now() > endsAt ? standing : null;
  };
  // The timeout applies only once the wrapper has recorded its process.
  return (await waitUntil(finalState, { timeoutMs: Infinity, intervalMs: 50 })) as CommandStanding;
}

async function start({ command, env, cwd, file }: OnceCommand): Promise<() => boolean> {
  fs.rmSync(`${file}.log`, { force: true });
  const child = startDetached('sh', ['-c', WRAPPER, 'sh', file, command], `${file}.log`, { env, cwd });
  await nextEvent(child, 'spawn');
  return () => child.exitCode !== null || child.signalCode !== null;
}

/** What became of a command that this or an earlier run started. */
export function standingOf(file: string): CommandStanding {
  const [process = ''] = linesIn(file);
  if (process === '') return { state: 'none' };
  const [pid = '', began = ''] = process.split(' ');
  const ticks = thisHost.startTicksOf(Number(pid));
  const isAlive = ticks !== null && (began === '' || ticks === 0 || ticks === Number(began));
  const [, code = ''] = linesIn(file); // read after that: it is written just before the end
  if (/^\d+$/.test(code)) return { state: 'ended', code: Number(code) };
  return isAlive ? { state: 'running', pid } : { state: 'cut-off' };
}

/** The next run starts it again. */
export function forgetCommand(file: string): void {
  fs.rmSync(file, { force: true });
}

/** The end of what a command printed. */
export function lastWordsOf(file: string): string {
  return lastWordsIn(readText(`${file}.log`).toString());
}

/** The last lines as one, without the next steps that this tool prints at its end. */
export function lastWordsIn(output: string): string {
  const lines = output
    .replace(/^Next: [^]*$/m, '')
    .split('\n')
    .map((line) => line.trim().replaceAll(/\s+/g, ' '));
  let words = '';
  for (const line of lines.filter((text) => text !== '').toReversed()) {
    if (words !== '' && line.length + words.length > LAST_WORDS) break;
    words = `${line} ${words}`;
  }
  return words.trim().slice(-LAST_WORDS);
}

function linesIn(file: string): string[] {
  return readText(file).toString().split('\n');
}

function readText(file: string): Buffer {
  try {
    return fs.readFileSync(file);
  } catch {
    return Buffer.alloc(0);
  }
}
