import { setTimeout } from 'node:timers/promises';
import { SimWorker } from '../campaign-workers.ts';
import { PLANTED_BUGS } from './all.ts';

/** What caught the bugs that were planted together, and where. */
export interface Catch {
  readonly rule: string;
  readonly seed: number;
  /** Events of the run up to there: the steps it took to see it. */
  readonly events: number;
  readonly message: string;
}

/** What became of one planted bug. */
export interface Finding {
  /** Null: nothing caught it, in the seeds up to `seeds`. */
  readonly caught: Catch | null;
  readonly seeds: number;
  /** The same without the second guard, for a bug that is harmless by itself. */
  readonly unguarded: Catch | null;
}

interface Hunt {
  readonly bugs: readonly string[];
  readonly from: number;
  readonly to: number;
}

/** A run that does not end is caught as well: its process is given up after this long without a word. */
const SILENCE_MS = 600_000;

/** Plants bugs in a process of their own and runs seeds one after the other, up to the first violation. */
async function hunt({ bugs, from, to }: Hunt): Promise<Catch | null> {
  if (from > to) return null;
  const worker = new SimWorker(bugs);
  try {
    for (let seed = from; seed <= to; seed += 1) {
      const report = await Promise.race([worker.run(seed, 1), setTimeout(SILENCE_MS, null, { ref: false })]);
      if (report === null) return { rule: 'hangs', seed, events: 0, message: 'the run does not end' };
      const first = report.failures[0]?.violations[0];
      if (first !== undefined)
        return { rule: first.rule, seed, events: first.event, message: first.message.split('\n')[0] ?? '' };
    }
    return null;
  } finally {
    worker.end();
  }
}

/** Begins with the seed that caught it the last time: engine and simulator change, and most often it still does. */
async function huntAgain(
  bugs: readonly string[],
  seeds: number,
  last: Catch | null | undefined,
): Promise<Catch | null> {
  const again = last == null ? null : await hunt({ bugs, from: last.seed, to: last.seed });
  return again ?? (await hunt({ bugs, from: 1, to: seeds }));
}

/**
 * Goes on with one bug where an earlier hunt left off; `anew`: looks whether what that found is still so. One that does
 * no harm is planted once more without what stands behind it.
 */
export async function huntOne(id: string, seeds: number, known: Finding | null, anew: boolean): Promise<Finding> {
  const caught = anew
    ? await huntAgain([id], seeds, known?.caught)
    : (known?.caught ?? (await hunt({ bugs: [id], from: (known?.seeds ?? 0) + 1, to: seeds })));
  const run = caught?.seed ?? Math.max(anew ? 0 : (known?.seeds ?? 0), seeds);
  const without = caught === null ? PLANTED_BUGS[id]?.harmless?.without : undefined;
  if (without === undefined) return { caught, seeds: run, unguarded: null };
  const last = known?.unguarded;
  const unguarded = !anew && last != null ? last : await huntAgain([id, ...without], seeds, last);
  return { caught, seeds: run, unguarded };
}
