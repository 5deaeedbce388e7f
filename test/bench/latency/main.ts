// The tables about latency in docs/engine/benchmark.md: the engine, etcd and three stand-ins, taking turns.
// Usage: npm run bench:latency -- [--runs 3] [--seconds 3] [--only snapshot|loads|profile] [--products etcd,embedded]
// The runs with and without a snapshot always take 10 s each.
// It is bundled first, because tsx adds a call to every closure, which would slow the clients down.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { showFigure } from '../../../src/cli/render/bench.ts';
import { withScratch } from '../../../src/engine/live/servers/child-server.ts';
import type { BenchCluster, StartBench } from '../../../src/engine/live/servers/driver.ts';
import { type Figure, FIGURES } from '../../../src/engine/model/bench-record.ts';
import { measureWrites, percentile } from '../../../src/engine/workflows/bench/measures.ts';
import { openBench, summarize, thisMachine } from '../../../src/engine/workflows/bench/run-bench.ts';
import { printLayers } from './layers.ts';
import { printProfile } from './profile.ts';
import { measure, measureAroundSnapshot, type Run, STEADY, VALUE_BYTES, writerTo } from './snapshot.ts';
import { standIn } from './stand-in.ts';

const { values } = parseArgs({
  options: {
    runs: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '3' },
    only: { type: 'string' },
    products: { type: 'string' },
  },
});
if (![undefined, 'snapshot', 'loads', 'profile'].includes(values.only))
  throw new RangeError('--only takes snapshot, loads or profile');
const [runs, durationMs] = [Number(values.runs), 1000 * Number(values.seconds)];
const root = process.cwd();
const recorder = path.join(root, 'test/bench/latency/record-collections.cjs');
const program = [process.execPath, '--require', recorder, path.join(root, 'bin/run.js')] as const;
const tool = { program, version: 'of this checkout' };

const REAL: Record<string, StartBench> = {
  etcd: await openBench('etcd', tool),
  embedded: await openBench('native', tool),
};
const ALL: Record<string, StartBench> = {
  ...REAL,
  'stand-in: TLS': standIn(root, { transport: 'tls', storage: 'file' }),
  '+ gRPC': standIn(root, { transport: 'grpc', storage: 'file' }),
  '+ storage': standIn(root, { transport: 'grpc', storage: 'engine' }),
};

const ROWS = {
  single: { title: '1 client', figures: ['perSecond', 'p50Ms', 'p99Ms', 'memberUs'] },
  steady: { title: '1,000 writes a second', figures: ['p50Ms', 'p99Ms'] },
  many: { title: '256 clients', figures: ['perSecond'] },
  without: { title: '1,000 a second, no snapshot', figures: ['p50Ms', 'p99Ms', 'maxMs'] },
  within: { title: '1,000 a second, with a snapshot', figures: ['p50Ms', 'p99Ms', 'maxMs'] },
} satisfies Record<string, { title: string; figures: Figure[] }>;
type Row = keyof typeof ROWS;
type Round = Partial<Record<Row, Run>>;

const settings = { kind: 'write', nodes: 3, sizeBytes: VALUE_BYTES, runs, clients: 1, rate: null, durationMs } as const;
const names = values.products?.split(',') ?? Object.keys(values.only === 'snapshot' ? REAL : ALL);

/** Measures a new cluster of each product in each round, and returns the rounds of each column. */
async function takeTurns(
  products: typeof ALL,
  run: (cluster: BenchCluster, directory: string, name: string) => Promise<Round>,
): Promise<Round[][]> {
  const columns = names.map((name) => ({ name, start: products[name], rounds: [] as Round[] }));
  for (let round = 0; round < runs; round++)
    for (const { name, start, rounds } of round % 2 === 0 ? columns : columns.toReversed()) {
      if (start === undefined) continue;
      await withScratch(os.tmpdir(), 'bench', async (directory) => {
        process.env['BENCH_COLLECTIONS_FILE'] = path.join(directory, 'collections.jsonl');
        fs.writeFileSync(process.env['BENCH_COLLECTIONS_FILE'], '');
        const cluster = await start(directory, settings);
        rounds.push(await run(cluster, directory, name).finally(() => cluster.close()));
      });
    }
  return columns.map(({ rounds }) => rounds);
}

function print(row: Row, columns: Round[][]): void {
  const medians = columns.map((rounds) => summarize(rounds.flatMap((round) => round[row] ?? [])));
  const figures: Figure[] = [...ROWS[row].figures];
  if (columns.flat().some((round) => round[row]?.failed)) figures.push('failed');
  for (const [line, figure] of figures.entries()) {
    const base = medians[0]?.[figure];
    const cells = medians.map(({ [figure]: own }, at) =>
      at > 0 && own && base ? `${showFigure(figure, own)} (${(own / base).toFixed(2)})` : showFigure(figure, own),
    );
    console.log(`| ${line === 0 ? ROWS[row].title : ''} | ${FIGURES[figure].title} | ${cells.join(' | ')} |`);
  }
}

console.log(`${JSON.stringify(thisMachine())}\n`);
if (values.only === 'profile') {
  await takeTurns({ embedded: REAL['embedded']! }, (cluster) => printProfile(cluster).then(() => ({})));
  process.exit();
}
console.log(`| load | figure | ${names.join(' | ')} |\n|---|---|${'---:|'.repeat(names.length)}`);
if (values.only !== 'snapshot') {
  const columns = await takeTurns(ALL, async (cluster, _, name) => ({
    // This one also warms the cluster up.
    single: await measureWrites(cluster, VALUE_BYTES, settings),
    steady: await measure(writerTo(cluster), { ...STEADY, durationMs }),
    ...(name in REAL && { many: await measure(writerTo(cluster), { clients: 256, rate: null, durationMs }) }),
  }));
  for (const row of ['single', 'steady', 'many'] as const) print(row, columns);
}
if (values.only !== 'loads') {
  const columns = await takeTurns(REAL, async (cluster, directory) => {
    const [without, within] = await measureAroundSnapshot(cluster, directory);
    return { without, within };
  });
  for (const row of ['without', 'within'] as const) print(row, columns);
  const cells = columns.map((rounds) => {
    const ratios = rounds.map(({ within, without }) => Number(within?.p99Ms) / Number(without?.p99Ms));
    const each = ratios.map((ratio) => ratio.toFixed(2)).join(', ');
    return ratios.length === 0 ? '-' : `${percentile(ratios, 50).toFixed(2)} (rounds: ${each})`;
  });
  console.log(`|  | p99 with / without | ${cells.join(' | ')} |`);
  const embedded = columns[names.indexOf('embedded')];
  if (embedded !== undefined) printLayers(embedded.map(({ within }) => within?.writes ?? []));
}
