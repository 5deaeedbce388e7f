// npm run test:accidents -- [--product etcd,vault] [--seeds 1-200] [--jobs 4] [--log <file>] [--keep <directory>]
//
// Damages the files of a killed cluster as a seed dictates, asks the tool, starts the real servers, and carries out the
// tool's advice. A single seed is shown step by step. Servers never write the same bytes twice, so a seed repeats
// exactly only with the same --cache of undamaged data. The faults are:
// - false comfort: the tool sees no problem, but the server fails or lacks a write.
// - false alarm: the tool says that a member does not start, but it serves every write.
// - bad rescue: the result does not work, or lacks what the plan promised.
// - dead end: a server fails, and the tool names no way out.
// Damage that leaves no trace in a single member is counted separately.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { type Accident, describeJudged, runCampaign } from './campaign.ts';
import { FAULTS, type Judged } from './judge.ts';
import { PRODUCTS } from './subject.ts';

const { values } = parseArgs({
  options: {
    product: { type: 'string', default: PRODUCTS.join(',') },
    seeds: { type: 'string', default: '1-200' },
    jobs: { type: 'string', default: '4' },
    cache: { type: 'string', default: path.join(os.tmpdir(), 'raft-inspector-accidents') },
    log: { type: 'string' },
    keep: { type: 'string' },
  },
});

function refuse(problem: string): never {
  console.error(problem);
  process.exit(2);
}

const products = values.product
  .split(',')
  .map((name) => PRODUCTS.find((known) => known === name) ?? refuse(`--product takes ${PRODUCTS.join(', ')}`));
const seeds = values.seeds.split(',').flatMap((range) => {
  const [, from = '', to = from] = /^(\d+)(?:-(\d+))?$/.exec(range) ?? refuse('--seeds takes a list such as 7,20-30');
  return Array.from({ length: Number(to) - Number(from) + 1 }, (_, n) => Number(from) + n);
});
const jobs = /^[1-9]\d*$/.test(values.jobs) ? Number(values.jobs) : refuse('--jobs takes a positive number');
const accidents = seeds.flatMap((seed) => products.map((product): Accident => ({ product, seed })));

const keyOf = ({ product, seed }: Accident): string => `${product} ${seed}`;
const { log } = values;
const lines = log !== undefined && fs.existsSync(log) ? fs.readFileSync(log, 'utf8').split('\n').slice(0, -1) : [];
const done = new Map(lines.map((line) => JSON.parse(line) as Judged).map((judged) => [keyOf(judged), judged]));

// What the log has as right is not repeated, so the same command continues a campaign, or checks a fix.
const open = accidents.filter((accident) => done.get(keyOf(accident))?.faults.length !== 0);
const places = { cache: path.resolve(values.cache), keep: values.keep && path.resolve(values.keep) };
await runCampaign(open, { jobs, ...places }, (judged) => {
  done.set(keyOf(judged), judged);
  if (log !== undefined) fs.appendFileSync(log, `${JSON.stringify(judged)}\n`);
  if (judged.faults.length > 0 || seeds.length === 1) console.log(describeJudged(judged));
});

const results = accidents.flatMap((accident) => done.get(keyOf(accident)) ?? []);
for (const product of products) {
  const own = results.filter((judged) => judged.product === product);
  const counts = FAULTS.map((fault) => `${own.filter(({ faults }) => faults.includes(fault)).length} ${fault}`);
  const rest = own.filter(({ faults }) => faults.length === 0).map(({ traceless }) => traceless ?? 'right');
  const count = (outcome: string): string => `${rest.filter((each) => each === outcome).length} ${outcome}`;
  console.log(`${product.padEnd(7)}${own.length} accidents: ${[count('right'), ...counts].join(', ')}`);
  console.log(`${''.padEnd(7)}without a trace: ${count('no checksum')}, ${count('turned back')}, ${count('warned')}`);
}
process.exitCode = results.some(({ faults }) => faults.length > 0) ? 1 : 0;
