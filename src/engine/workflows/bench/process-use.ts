import fs from 'node:fs';

/** USER_HZ is 100 on every Linux that Node runs on. */
const TICK_US = 10_000;

/** Processor time of all these processes so far, all threads; null without /proc. */
export function processorUs(pids: readonly number[]): number | null {
  const ticks = read(pids, 'stat', (text) => {
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
    return Number(fields[11]) + Number(fields[12]);
  });
  return ticks && TICK_US * ticks.reduce((sum, own) => sum + own, 0);
}

/** Resident memory of the largest of them, mapped files included; null without /proc. */
export function largestMemoryBytes(pids: readonly number[]): number | null {
  const sizes = read(pids, 'status', (text) => Number(/VmRSS:\s+(\d+)/.exec(text)?.[1] ?? 0));
  return sizes && 1024 * Math.max(...sizes);
}

function read(pids: readonly number[], file: string, parse: (text: string) => number): number[] | null {
  try {
    return pids.map((pid) => parse(fs.readFileSync(`/proc/${pid}/${file}`, 'utf8')));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}
