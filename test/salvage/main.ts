// npm run test:salvage -- [--seeds 1-200] [--product etcd] [--jobs 4] [--no-surgery]
// [--cache <directory>] [--keep <directory>] [--log <file>]
//
// Real etcd and Vault write eight single members whose first log entries are gone. A seed loses, tears, zeroes or cuts
// pages in a copy of one, and a lost write leaves what the page really held before. In the seeds 50-59, 70-79 and so
// on, etcd's log also gets holes. The campaign follows the advice of `recover plan`, starts the real server on the
// result, and compares every key with a ledger of the writes. It treats the same damage with `bbolt surgery`, which
// scripts/bbolt-binary.sh builds. A seed repeats exactly while the undamaged members stay in --cache. The faults are:
// - not exact: a result that is called exact differs from the ledger.
// - not covered, loss not announced: a key, a user or a lease differs, and the preview has not said that it may.
// - left open: authentication was on, and the result needs no credentials.
// - does not start: the server does not serve the result, or its pages fail `bbolt check`.
// - called sound: the tool finds nothing, but the server or `bbolt check` fails, or the log has the last write of a key
//   that differs.
// - called damaged: the tool finds fault with its own result.
// - tool failed: it crashes, gives up without a reason, or cannot apply its plan.
// Damage that changes data and shows in none of these ways is counted as undetectable.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { baseOf, RECIPES, SUBJECTS } from './bases.ts';
import { runCampaign } from './campaign.ts';
import type { Judged } from './judge.ts';
import { describeJudged, renderSummary } from './summary.ts';
import { buildBbolt } from './surgery.ts';

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1-200' },
    product: { type: 'string' },
    jobs: { type: 'string', default: '4' },
    cache: { type: 'string', default: path.join(os.tmpdir(), 'raft-inspector-salvage') },
    'no-surgery': { type: 'boolean', default: false },
    keep: { type: 'string' },
    log: { type: 'string' },
  },
});

function refuse(problem: string): never {
  console.error(problem);
  process.exit(2);
}

if (values.product !== undefined && !(values.product in SUBJECTS)) refuse('--product takes etcd or vault');
const productOf = (seed: number) => RECIPES[baseOf(seed)].product;
const seeds = values.seeds
  .split(',')
  .flatMap((range) => {
    const [, from = '', to = from] = /^(\d+)(?:-(\d+))?$/.exec(range) ?? refuse('--seeds takes a list such as 7,20-30');
    return Array.from({ length: Number(to) - Number(from) + 1 }, (_, n) => Number(from) + n);
  })
  .filter((seed) => productOf(seed) === (values.product ?? productOf(seed)));
if (seeds.length === 0) refuse('no seed is left to run');
for (const product of new Set(seeds.map(productOf))) {
  const missing = SUBJECTS[product].missing();
  if (missing !== null) refuse(missing);
}

const isSingle = seeds.length === 1;
const settings = {
  jobs: /^[1-9]\d*$/.test(values.jobs) ? Number(values.jobs) : refuse('--jobs takes a positive number'),
  cache: path.resolve(values.cache),
  bbolt: values['no-surgery'] ? null : buildBbolt(),
  keep: values.keep === undefined ? null : { directory: path.resolve(values.keep), isAll: isSingle },
};
const results: Judged[] = [];
await runCampaign(seeds, settings, (judged) => {
  results.push(judged);
  if (values.log !== undefined) fs.appendFileSync(values.log, `${JSON.stringify(judged)}\n`);
  if (judged.faults.length > 0 || isSingle) console.log(describeJudged(judged));
});
console.log(renderSummary(results));
process.exitCode = results.some(({ faults }) => faults.length > 0) ? 1 : 0;
