import { spawn } from 'node:child_process';

const MAX_OUTPUT = 64 * 1024;
const LAST_WORDS_MS = 500;

/** A command that only looks, so that nothing is lost when it is cut off. */
export interface TriedCommand {
  /** For `sh -c`. */
  readonly command: string;
  readonly env: Readonly<Record<string, string>>;
  readonly cwd: string;
  /** It is ended after that, with all it started. */
  readonly timeoutMs: number;
}

/** Runs a check: its exit code, null when it took too long or was killed, and the end of what it printed. */
export async function tryCommand({ command, env, cwd, timeoutMs }: TriedCommand): Promise<{
  code: number | null;
  output: string;
}> {
  const child = spawn('sh', ['-c', command], {
    cwd,
    env: { ...process.env, ...env },
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (piece: Buffer) => (output = `${output}${piece.toString()}`.slice(-MAX_OUTPUT)));
  const stop = (): void => end(child.pid);
  const timer = setTimeout(stop, timeoutMs);
  // It has a process group of its own, and would outlive a run that Ctrl-C or --timeout ends.
  process.once('exit', stop);
  try {
    const closed = new Promise((resolve) => child.once('close', resolve));
    const code = await new Promise<number | null>((resolve, reject) => {
      child.once('error', reject);
      child.once('exit', resolve);
    });
    // What it left running may hold the pipes open.
    await Promise.race([closed, new Promise((resolve) => setTimeout(resolve, LAST_WORDS_MS).unref())]);
    return { code, output };
  } finally {
    clearTimeout(timer);
    process.off('exit', stop);
    child.stdout.destroy();
    child.stderr.destroy();
  }
}

/** The whole group: a shell does not pass signals on. */
function end(pid: number | undefined): void {
  if (pid === undefined) return;
  try {
    process.kill(-pid, 'SIGKILL');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}
