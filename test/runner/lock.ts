// Lets only one run of slow tests use a checkout, because a second one would rebuild the tool under the first.
import fs from 'node:fs';
import path from 'node:path';

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/**
 * Each run leaves its process id in the directory before it looks for others, so two can never both miss each other.
 * Returns a function that ends the lock. The lock of a process that has died is ignored.
 */
export function lockRuns(directory: string): () => void {
  const fileOf = (pid: number): string => path.join(directory, String(pid));
  const remove = (pid: number): void => fs.rmSync(fileOf(pid), { force: true });
  fs.mkdirSync(directory, { recursive: true });
  fs.writeFileSync(fileOf(process.pid), '');
  const others = fs.readdirSync(directory).map(Number);
  for (const pid of others.filter((each) => each > 0 && each !== process.pid)) {
    if (!isAlive(pid)) {
      remove(pid);
      continue;
    }
    remove(process.pid);
    throw new Error(
      `Process ${pid} is running slow tests in this checkout. Wait for it, or use another worktree. ` +
        `If that process is something else, delete ${fileOf(pid)}.`,
    );
  }
  return () => remove(process.pid);
}
