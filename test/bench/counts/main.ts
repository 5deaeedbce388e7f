// The table of docs/engine/benchmark.md that counts the work of one write, for each role of the engine and of etcd.
// Usage: npm run bench:counts -- [--writes 3000] [--products embedded,etcd-tls,etcd] [--checkout <another built checkout>]
// It needs Linux, root, perf and ss. It is bundled first, because tsx adds a call to every closure of the client.
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { withScratch } from '../../../src/engine/live/servers/child-server.ts';
import { type BenchCluster, START_MS, type StartBench } from '../../../src/engine/live/servers/driver.ts';
import { waitUntil } from '../../../src/engine/system/wait.ts';
import { openBench, thisMachine, withTls } from '../../../src/engine/workflows/bench/run-bench.ts';
import { VALUE_BYTES, writerTo } from '../latency/snapshot.ts';
import { type Counts, countSystemCalls, readTotals } from './counters.ts';

const text = (standard: string) => ({ type: 'string', default: standard }) as const;
const { values } = parseArgs({
  options: { writes: text('3000'), products: text('embedded,etcd-tls'), checkout: text('.') },
});
const writes = Number(values.writes);
const tool = { program: [process.execPath, path.resolve(values.checkout, 'bin/run.js')] as const, version: '' };
const PRODUCTS: Record<string, () => Promise<StartBench>> = {
  embedded: () => openBench('native', tool),
  'etcd-tls': async () => withTls(await openBench('etcd', tool)),
  etcd: () => openBench('etcd', tool),
};
const SETTINGS = {
  kind: 'write',
  nodes: 3,
  sizeBytes: VALUE_BYTES,
  runs: 1,
  clients: 1,
  rate: null,
  durationMs: 0,
} as const;

/** Returns the counts for one write of the leader, of a follower and of the client. */
async function countRoles(cluster: BenchCluster): Promise<[role: string, counts: Counts][]> {
  const put = writerTo(cluster);
  const write = async (): Promise<void> => {
    for (let done = 0; done < writes; done++) await put();
  };
  const findLeader = () => waitUntil(() => cluster.settledLeader(), { timeoutMs: START_MS, intervalMs: 20 });
  await findLeader();
  await write(); // lets V8 compile
  const leader = await findLeader();
  if (leader === null) throw new Error(`${cluster.software} has no leader`);
  const roles = { leader: cluster.pids[leader]!, follower: cluster.pids[(leader + 1) % 3]!, client: process.pid };
  const pids = Object.values(roles);
  const before = pids.map(readTotals);
  await write();
  const after = pids.map(readTotals);
  // Counting system calls costs processor time, so it gets writes of its own.
  const stops = await Promise.all(pids.map(countSystemCalls));
  await write();
  const calls = await Promise.all(stops.map((stop) => stop()));
  if ((await findLeader()) !== leader) throw new Error(`${cluster.software} has changed its leader: run it again`);
  return Object.keys(roles).map((role, at) => {
    const totals = Object.entries({ ...after[at], ...calls[at] });
    return [
      role,
      Object.fromEntries(totals.map(([name, total]) => [name, (total - (before[at]![name] ?? 0)) / writes])),
    ];
  });
}

const columns: [title: string, counts: Counts][] = [];
for (const name of values.products.split(',')) {
  const start = await PRODUCTS[name]?.();
  if (start === undefined) throw new RangeError(`--products takes ${Object.keys(PRODUCTS).join(', ')}`);
  await withScratch(os.tmpdir(), 'bench', async (directory) => {
    const cluster = await start(directory, SETTINGS);
    for (const [role, counts] of await countRoles(cluster).finally(() => cluster.close()))
      columns.push([`${name}: ${role}`, counts]);
  });
}
console.log(`${JSON.stringify(thisMachine())}\n`);
console.log(
  `| for one write | ${columns.map(([title]) => title).join(' | ')} |\n|---|${'---:|'.repeat(columns.length)}`,
);
for (const name of Object.keys(columns[0]![1])) {
  const cells = columns.map(([, counts]) => counts[name]!.toFixed(counts[name]! < 100 ? 1 : 0));
  console.log(`| ${name} | ${cells.join(' | ')} |`);
}
