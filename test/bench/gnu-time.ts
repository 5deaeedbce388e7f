import { spawnSync } from 'node:child_process';

export interface Measured {
  seconds: number;
  cpuSeconds: number;
  megabytes: number;
}

export const TIME = ['/usr/bin/time', '-f', '%e %U %S %M'] as const;

/** Syncs `directory`, and runs a program under GNU time. @throws If the program fails. */
export function measureOnce(words: readonly string[], directory: string): Measured {
  // Writing the input must not delay the syncs of the program.
  spawnSync('sync', ['-f', directory]);
  const { status, stderr } = spawnSync(TIME[0], [...TIME.slice(1), ...words], {
    encoding: 'utf8',
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  if (status !== 0) throw new Error(`${words.join(' ')} ended with ${status}: ${stderr}`);
  return parseMeasured(stderr);
}

/** @param stderr That of a program that has run under `TIME`. */
export function parseMeasured(stderr: string): Measured {
  const [seconds = 0, user = 0, system = 0, kib = 0] = (stderr.trim().split('\n').at(-1) ?? '').split(' ').map(Number);
  return { seconds, cpuSeconds: user + system, megabytes: (kib * 1024) / 1e6 };
}

/** The run with the median time, or the slower of the middle two, with the highest memory of any. */
export function pickMedian(runs: readonly Measured[]): Measured {
  const middle = runs.toSorted((a, b) => a.seconds - b.seconds)[runs.length >> 1]!;
  return { ...middle, megabytes: Math.max(...runs.map(({ megabytes }) => megabytes)) };
}
