// Judges one accident after the other, in a network of its own: see campaign.ts. A line on stdin is a task, and a line
// on stdout is its answer. It ends with its stdin, and its servers end with it.
import fs from 'node:fs';
import path from 'node:path';
import readline from 'node:readline';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { type Base, loadBase } from './base.ts';
import type { Task } from './campaign.ts';
import { layoutOf } from './damage.ts';
import { type Judged, Trial } from './judge.ts';

const scratch = temporaryDirectory('raft-inspector-accident-');
const bases = new Map<string, Base>();
process.once('exit', () => fs.rmSync(scratch, { recursive: true, force: true, maxRetries: 3 }));
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));

async function perform({ product, seed, cache, keep, isBaseOnly }: Task): Promise<Judged | null> {
  const name = `${product} ${layoutOf(seed)}`;
  const base = bases.get(name) ?? (await loadBase(cache, product, layoutOf(seed)));
  bases.set(name, base);
  if (isBaseOnly) return null;
  const root = path.join(scratch, 'trial');
  const trial = new Trial(product, seed, base, root);
  let judged = await trial.run();
  // The server may only have been slow.
  const mayBeSlow = trial.hasWaited && judged.faults.some((fault) => fault !== 'false alarm');
  if (mayBeSlow) judged = await new Trial(product, seed, base, root, 3).run();
  if (keep !== undefined && judged.faults.length > 0) {
    const kept = path.join(keep, `${product}-${seed}`);
    fs.rmSync(kept, { recursive: true, force: true });
    fs.cpSync(root, kept, { recursive: true });
  }
  return judged;
}

for await (const line of readline.createInterface({ input: process.stdin }).once('close', () => process.exit(0))) {
  const task = JSON.parse(line) as Task;
  const { product, seed } = task;
  const answer = await perform(task).catch((error: unknown): Judged => ({
    product,
    seed,
    damage: [],
    faults: ['broken'],
    story: [String(error)],
  }));
  console.log(JSON.stringify(answer));
}
