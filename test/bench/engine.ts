// Two tables of docs/engine/benchmark.md: every load of `raft-inspector bench`, with etcd beside it, as Markdown.
// Usage: npm run bench:engine -- [--nodes 3] [--runs 5] [--duration 5s] [--kills 100] [--state 1GB] [--low-load]
import { spawnSync } from 'node:child_process';
import { parseArgs } from 'node:util';
import { showFigure } from '../../src/cli/render/bench.ts';
import { type BenchRecord, type Figure, FIGURES } from '../../src/engine/model/bench-record.ts';
import { BIN } from '../helpers/cli.ts';

const text = (standard: string) => ({ type: 'string', default: standard }) as const;
const { values } = parseArgs({
  options: {
    nodes: text('3'),
    runs: text('5'),
    duration: text('5s'),
    kills: text('100'),
    state: text('1GB'),
    'low-load': { type: 'boolean' },
  },
});
const beside = `--nodes ${values.nodes} --against etcd`;
const load = `${beside} --runs ${values.runs} --duration ${values.duration}`;
type Row = [title: string, words: string, figures: Figure[]];
const LOW_LOAD: Row[] = [
  ['writes, 1 client', `write --clients 1 ${load}`, ['perSecond', 'p50Ms', 'p99Ms', 'memberUs']],
  ['1,000 writes a second', `write --rate 1000 ${load}`, ['p50Ms', 'p99Ms']],
];
const OTHER_LOADS: Row[] = [
  ['writes, 64 clients', `write --clients 64 ${load}`, ['perSecond', 'p99Ms']],
  [
    'writes, 256 clients',
    `write --clients 256 ${load}`,
    ['perSecond', 'p99Ms', 'memberUs', 'memoryBytes', 'clientCeiling'],
  ],
  ['linearizable reads, 64 clients', `read ${load}`, ['perSecond', 'p99Ms', 'clientCeiling']],
  ['stale reads, 64 clients', `read --consistency stale ${load}`, ['perSecond']],
  [
    `leader killed to next write, ${values.kills} kills`,
    `election --runs ${values.kills} ${beside}`,
    ['p50Ms', 'p98Ms', 'maxMs'],
  ],
  [`snapshot of ${values.state}, one member`, `snapshot --size ${values.state} --runs 1`, ['totalMs', 'stallMs']],
];

for (const [at, [title, words, figures]] of (values['low-load'] ? LOW_LOAD : OTHER_LOADS).entries()) {
  const ran = spawnSync(process.execPath, [BIN, 'bench', ...words.split(' '), '--json', '--quiet'], {
    encoding: 'utf8',
  });
  const { data, error } = JSON.parse(ran.stdout) as { data: BenchRecord | null; error?: { message: string } };
  if (data === null) throw new Error(`bench ${words}: ${error?.message}`);
  const [ours, theirs, withTls] = data.results;
  if (at === 0)
    console.log(
      `${JSON.stringify(data.machine)}\n\n| load | figure | embedded | ${theirs?.software} | ratio | with TLS | ratio |\n|---|---|${'---:|'.repeat(5)}`,
    );
  const hasFailed = data.results.some((result) => result.figures.failed);
  for (const [line, figure] of [...figures, ...(hasFailed ? (['failed'] as const) : [])].entries()) {
    const own = ours?.figures[figure];
    const others = [theirs, withTls].map((result) => result?.figures[figure]);
    const cells = [
      line === 0 ? title : '',
      FIGURES[figure].title,
      showFigure(figure, own),
      ...others.flatMap((other) => [showFigure(figure, other), own && other ? (own / other).toFixed(2) : '-']),
    ];
    console.log(`| ${cells.join(' | ')} |`);
  }
}
