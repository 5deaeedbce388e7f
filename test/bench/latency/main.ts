// The table "Latency at low load" of docs/benchmark.md: the engine, etcd and three stand-ins, taking turns.
// Usage: npm run bench:latency -- [--runs 5] [--seconds 5]
// It is bundled first, because tsx adds a call to every closure, which would slow the clients down.
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { showFigure } from '../../../src/cli/render/bench.ts';
import { withScratch } from '../../../src/engine/live/servers/child-server.ts';
import type { StartBench } from '../../../src/engine/live/servers/driver.ts';
import { type Figure, FIGURES, type Figures } from '../../../src/engine/model/bench-record.ts';
import { measureWrites } from '../../../src/engine/workflows/bench/measures.ts';
import { openBench, summarize, thisMachine } from '../../../src/engine/workflows/bench/run-bench.ts';
import { standIn } from './stand-in.ts';

const { values } = parseArgs({
  options: { runs: { type: 'string', default: '5' }, seconds: { type: 'string', default: '5' } },
});
const [runs, durationMs] = [Number(values.runs), 1000 * Number(values.seconds)];
const root = process.cwd();
const tool = { program: [process.execPath, path.join(root, 'bin/run.js')], version: 'of this checkout' } as const;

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

interface Row {
  readonly title: string;
  readonly clients: number;
  readonly rate: number | null;
  readonly figures: Figure[];
  readonly on: typeof ALL;
  /** How long the same load runs before it is measured. */
  readonly warmUpMs?: number;
}

const SINGLE = { clients: 1, rate: null };
const STEADY = { clients: 64, rate: 1000 };
const WARM = { on: REAL, warmUpMs: 10_000 };
const LOADS: Row[] = [
  { title: '1 client', ...SINGLE, figures: ['perSecond', 'p50Ms', 'p99Ms', 'memberUs'], on: ALL },
  { title: '1,000 writes a second', ...STEADY, figures: ['p50Ms', 'p99Ms'], on: ALL },
  { title: '256 clients', clients: 256, rate: null, figures: ['perSecond'], on: REAL },
  { title: '1 client, warm', ...SINGLE, figures: ['perSecond'], ...WARM },
  { title: '1,000 writes a second, warm', ...STEADY, figures: ['p50Ms', 'p99Ms'], ...WARM },
];

const names = Object.keys(ALL);
console.log(`${JSON.stringify(thisMachine())}\n`);
console.log(`| load | figure | ${names.join(' | ')} |\n|---|---|${'---:|'.repeat(names.length)}`);
for (const { title, clients, rate, figures, on, warmUpMs } of LOADS) {
  const settings = { kind: 'write', nodes: 3, sizeBytes: 256, runs, clients, rate, durationMs } as const;
  const rounds: Record<string, Figures[]> = {};
  for (let round = 0; round < runs; round++)
    for (const [name, start] of round % 2 === 0 ? Object.entries(on) : Object.entries(on).reverse())
      await withScratch(os.tmpdir(), 'bench', async (directory) => {
        const cluster = await start(directory, settings);
        try {
          if (warmUpMs) await measureWrites(cluster, settings.sizeBytes, { ...settings, durationMs: warmUpMs });
          (rounds[name] ??= []).push(await measureWrites(cluster, settings.sizeBytes, settings));
        } finally {
          await cluster.close();
        }
      });
  const medians = names.map((name) => summarize(rounds[name] ?? []));
  if (medians.some(({ failed }) => failed)) figures.push('failed');
  for (const [line, figure] of figures.entries()) {
    const base = medians[0]?.[figure];
    const cells = medians.map(({ [figure]: own }, at) =>
      at > 0 && own && base ? `${showFigure(figure, own)} (${(own / base).toFixed(2)})` : showFigure(figure, own),
    );
    console.log(`| ${line === 0 ? title : ''} | ${FIGURES[figure].title} | ${cells.join(' | ')} |`);
  }
}
