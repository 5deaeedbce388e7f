// The commands that talk to a running server, and those that read the backup which a shipper has made of it.
import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import { fill } from '../../growth/bulk-stores.ts';
import { runJson } from '../../helpers/cli.ts';
import { TcpProxy } from '../../helpers/tcp-proxy.ts';
import { type Product, PRODUCTS, type Server, startServer } from './servers.ts';
import { ANY_VERDICT, type Part, type Trial } from './trial.ts';

/** Fifty of them fit into a transaction of Consul. */
const BACKLOG_VALUE_BYTES = 7000;

async function restoreKeys(product: Product, keys: number, trial: Trial): Promise<void> {
  const { roundTripMs, restoreRuns } = trial.settings;
  let server: Server | undefined;
  const link = await TcpProxy.open(() => server?.port ?? 0);
  try {
    server = await startServer(product, trial, link.address);
    await fill(server, keys, 'v'.repeat(300));
    link.delayMs = roundTripMs / 2;
    const [far, distance] = [server.wordsFor(Number(link.address.split(':')[1])), `, at ${roundTripMs} ms`];
    await trial.measure(`snapshot save${distance}`, [...far, '-o', 'saved.snap']);
    await trial.measure(`doctor${distance}`, far, ANY_VERDICT);
    writeProfile(far, trial);
    await trial.measure(`status${distance}`, [], ANY_VERDICT);
    fs.rmSync(trial.at('.config'), { recursive: true });
    const selected = ['--prefix', server.prefix, '--source', 'saved.snap', ...server.forCopy];
    for (let run = 0; run < restoreRuns; run++) {
      await server.deleteAll();
      await trial.measure(`kv restore --execute${distance}`, [...far, ...selected, '--journal', `journal-${run}`]);
      assert.equal(await server.count(), keys);
      await trial.measure(`kv restore --execute --undo${distance}`, [`journal-${run}`, ...far]);
      assert.equal(await server.count(), 0);
    }
  } finally {
    await link.close();
    await server?.end();
  }
}

function writeProfile(flags: readonly string[], trial: Trial): void {
  const pairs = flags.flatMap((word, at) => (at % 2 === 0 ? [[word.slice(2), flags[at + 1]]] : []));
  fs.mkdirSync(trial.at('.config/raft-inspector'), { recursive: true });
  const profiles = { bench: Object.fromEntries(pairs) };
  fs.writeFileSync(trial.at('.config/raft-inspector/config.yaml'), JSON.stringify({ profiles }, null, 1));
}

/** A shipper comes back to a backlog, which is then verified, read and restored. */
async function shipBacklog(product: Product, keys: number, trial: Trial): Promise<void> {
  const server = await startServer(product, trial);
  try {
    const near = server.wordsFor(server.port);
    const follow = [server.directory, '--repo', 'repo', ...near, '--verbose'];
    // A shipper continues only a log of which it has stored a segment.
    const writer = setInterval(() => void server.put(['early'], 'value'), 200);
    await trial
      .run(['snapshot', 'follow', ...follow], { isLast: (line) => line.includes('"shipped"') })
      .finally(() => clearInterval(writer));
    await fill(server, keys, crypto.randomBytes(BACKLOG_VALUE_BYTES / 2).toString('hex'));
    const saved = runJson<any>(['snapshot', 'save', '-o', trial.at('saved.snap'), ...near], { env: trial.env });
    const last: number = saved.envelope.data.index;
    const isLast = (line: string): boolean => line.includes('"shipped"') && JSON.parse(line).index >= last;
    await trial.measure('snapshot follow, a backlog', follow, { isLast });
    await trial.measure('snapshot save --repo, large values', ['other', ...near]);
  } finally {
    await server.end();
  }
  await trial.measure('snapshot rehearse --repo, with the log', ['repo', ...server.forCopy]);
  if (product === 'nomad' || product === 'vault') return;
  await trial.measure('inspect history --repo, with the log', ['repo', '--prefix', 'app/']);
  if (product !== 'etcd') return;
  await trial.measure('inspect keys --repo, with the log', ['repo']);
  await trial.measure('snapshot verify --repo, with the log', ['repo']);
  await trial.measure('snapshot restore --execute --repo, with the log', ['repo', '--into', 'm1']);
}

/** The commands that hold something in memory for each key. */
async function readManyKeys(keys: number, trial: Trial): Promise<void> {
  const server = await startServer('etcd', trial);
  const members = Array.from({ length: 7 }, (_, n) => `m${n}`);
  try {
    const near = server.wordsFor(server.port);
    await fill(server, keys, 'v'.repeat(500));
    await trial.run(['snapshot', 'save', '-o', 'saved.snap', ...near]);
    for (const name of members) fs.cpSync(server.directory, trial.at(name), { recursive: true });
    await server.deleteAll();
    await trial.measure('kv restore, the preview', [...near, '--prefix', server.prefix, '--source', 'saved.snap']);
  } finally {
    await server.end();
  }
  await trial.measure(
    'recover compare, seven members',
    members.map((name) => `${name}=${name}`),
    ANY_VERDICT,
  );
}

export const MANY_KEYS_PART: Part = { name: 'many', product: 'etcd', usual: 10_000, unit: 'keys', work: readManyKeys };

export const CLUSTER_PARTS = PRODUCTS.flatMap((product): Part[] => [
  { name: 'keys', product, usual: 1000, unit: 'keys', work: (keys, trial) => restoreKeys(product, keys, trial) },
  { name: 'backlog', product, usual: 400, unit: 'keys', work: (keys, trial) => shipBacklog(product, keys, trial) },
]);
