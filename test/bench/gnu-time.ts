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

/** The fastest of the runs, with the highest memory of any. */
export function pickFastest(runs: readonly Measured[]): Measured {
  const fastest = runs.reduce((best, run) => (run.seconds < best.seconds ? run : best));
  return { ...fastest, megabytes: Math.max(...runs.map(({ megabytes }) => megabytes)) };
}
