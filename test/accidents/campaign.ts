import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import readline from 'node:readline';
import { ROOT } from '../helpers/cli.ts';
import { inOwnNetwork } from '../helpers/without-network.ts';
import { describeDamage, layoutOf } from './damage.ts';
import type { Judged } from './judge.ts';
import type { ProductName } from './subject.ts';

export interface Accident {
  readonly product: ProductName;
  readonly seed: number;
}

export interface Places {
  /** Where the undamaged data is kept. A seed gives the same accident for as long as that data stays. */
  readonly cache: string;
  /** Where the directories of accidents with a fault are copied to. */
  readonly keep?: string | undefined;
}

export type Task = Accident & Places & { readonly isBaseOnly: boolean };

/** Judges the accidents, `jobs` at a time, because most of the time of one is spent waiting for an election. */
export async function runCampaign(
  accidents: readonly Accident[],
  { jobs, ...places }: Places & { readonly jobs: number },
  onJudged: (judged: Judged) => void,
): Promise<void> {
  const baseOf = ({ product, seed }: Accident): string => `${product} ${layoutOf(seed)}`;
  const bases = new Map<string, 'building' | 'built'>();
  const waiting = [...accidents];
  const building = new Set<Promise<unknown>>();

  async function work(): Promise<void> {
    const words = ['--import', 'tsx', path.join(import.meta.dirname, 'worker.ts')];
    const child = spawn(...inOwnNetwork(process.execPath, words), { cwd: ROOT, stdio: ['pipe', 'pipe', 'inherit'] });
    const ended = once(child, 'exit');
    const lines = readline.createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    async function send(accident: Accident, isBaseOnly: boolean): Promise<Judged | null> {
      child.stdin.write(`${JSON.stringify({ ...accident, ...places, isBaseOnly } satisfies Task)}\n`);
      const line = await lines.next();
      if (line.done === true) throw new Error(`the worker ended during ${accident.product} ${accident.seed}`);
      return JSON.parse(line.value) as Judged | null;
    }
    try {
      while (waiting.length > 0) {
        const next = waiting.findIndex((accident) => bases.get(baseOf(accident)) !== 'building');
        if (next < 0) {
          await Promise.race(building);
          continue;
        }
        const accident = waiting.splice(next, 1)[0] as Accident;
        if (!bases.has(baseOf(accident))) {
          bases.set(baseOf(accident), 'building');
          const built: Promise<Judged | null> = send(accident, true).finally(() => {
            bases.set(baseOf(accident), 'built');
            building.delete(built);
          });
          building.add(built);
          const failure = await built;
          if (failure !== null) throw new Error(`no data for ${baseOf(accident)}: ${failure.story.join(' ')}`);
        }
        onJudged((await send(accident, false)) as Judged);
      }
    } catch (error) {
      waiting.length = 0;
      throw error;
    } finally {
      child.stdin.end();
      await ended;
    }
  }
  await Promise.all(Array.from({ length: Math.min(jobs, accidents.length) }, work));
}

export function describeJudged({ product, seed, damage, faults, traceless, story }: Judged): string {
  const head = `${product} ${seed}: ${faults.join(', ') || (traceless ?? 'right')}: ${damage.map(describeDamage).join(', ')}`;
  return [head, ...story].join('\n    ');
}
