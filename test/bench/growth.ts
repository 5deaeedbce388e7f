// The commands whose work depends on the number of snapshots, keys or deletes, at one size and at ten times that.
// It needs GNU time, etcd and Consul. Usage: npm run bench:growth -- [--only repository,deletes,snapshots,etcd,consul,native]
// [--scale 1] [--round-trip-ms 80] [--bin bin/run.js of another build]
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { parseArgs } from 'node:util';
import { recordName } from '../../src/engine/workflows/repository/record.ts';
import { nameSegment } from '../../src/engine/workflows/repository/segment.ts';
import { BULK_PRODUCTS, fill, startBulkStore } from '../growth/bulk-stores.ts';
import { CONTENT, generateBackups } from '../growth/repositories.ts';
import { BIN } from '../helpers/cli.ts';
import { bytesField, EtcdWalWriter } from '../helpers/etcd-wal-writer.ts';
import { TcpProxy } from '../helpers/tcp-proxy.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { type Measured, parseMeasured, TIME } from './gnu-time.ts';
import { writeEtcdSnapshot } from './inputs.ts';

const option = (value: string) => ({ type: 'string', default: value }) as const;
const { values } = parseArgs({
  options: { only: option(''), scale: option('1'), 'round-trip-ms': option('80'), bin: option(BIN) },
});

type Measure = (title: string, words: string[], codes?: number[]) => Promise<void>;

async function run(words: string[], codes = [0]): Promise<Measured> {
  const [program = '', ...rest] = [...TIME, process.execPath, values.bin, ...words];
  const child = spawn(program, rest, { stdio: ['ignore', 'ignore', 'pipe'] });
  const [stderr, code] = await Promise.all([text(child.stderr), new Promise((ended) => child.once('exit', ended))]);
  assert.ok(codes.includes(code as number), `${words.join(' ')} ended with ${code}: ${stderr}`);
  return parseMeasured(stderr);
}

/** Hourly snapshots with 14 segments after each. Their content is a stand-in, so nothing is restored from them. */
async function repository(snapshots: number, root: string, measure: Measure): Promise<void> {
  function write(name: string, content: Buffer | string): void {
    fs.mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
    fs.writeFileSync(path.join(root, name), content);
  }
  const { records, segments } = generateBackups(snapshots, { segments: 14 }, Date.now());
  for (const record of records) {
    write(record.object, CONTENT);
    write(recordName(record), JSON.stringify(record));
  }
  for (const segment of segments) write(`${nameSegment(segment, CONTENT)}.gz`, CONTENT);
  await measure('snapshot list --repo', ['snapshot', 'list', '--repo', root]);
  await measure('doctor --repo', ['doctor', '--repo', root], [0, 3, 10, 11]);
  const calendar = ['--keep-within', '7d', '--keep-daily', '30', '--keep-monthly', '12'];
  await measure('snapshot prune, preview', ['snapshot', 'prune', '--repo', root, ...calendar]);
}

/** A member of etcd whose log deletes its keys in ranges of five. */
async function deletes(keys: number, root: string, measure: Measure): Promise<void> {
  const [index, db] = [2 * keys, path.join(root, 'member/snap/db')];
  fs.mkdirSync(path.dirname(db), { recursive: true });
  fs.truncateSync(db, writeEtcdSnapshot(db, keys, 32, index).bytes - 32);
  const log = new EtcdWalWriter(path.join(root, 'member/wal'));
  const purged = log.file;
  log.cut(index + 1);
  const key = (n: number): string => `/bench/key-${String(n).padStart(10, '0')}`;
  for (let n = 0; n < keys / 5; n++) {
    const range = Buffer.concat([bytesField(1, key(5 * n)), bytesField(2, key(5 * n + 5))]);
    log.entry({ term: 2, index: index + n + 1, data: bytesField(5, range) });
  }
  log.state(2, '1', index + keys / 5);
  log.close(4096);
  fs.rmSync(purged);
  const tail = ['--prefix', '/bench/', '--tail', '5'];
  await measure('inspect history, a delete for five keys', ['inspect', 'history', root, ...tail]);
  await measure('inspect keys, the same', ['inspect', 'keys', root]);
}

async function snapshots(keys: number, root: string, measure: Measure): Promise<void> {
  const [older, newer] = [path.join(root, 'older.db'), path.join(root, 'newer.db')];
  writeEtcdSnapshot(older, keys, 300);
  writeEtcdSnapshot(newer, keys + 100, 300);
  await measure('snapshot diff', ['snapshot', 'diff', older, newer]);
  await measure('inspect keys --json', ['inspect', 'keys', older, '--limit', String(keys), '--json']);
  await measure('inspect history --tail 5', ['inspect', 'history', older, '--prefix', '/bench/', '--tail', '5']);
}

const restoreOn = (product: (typeof BULK_PRODUCTS)[number]) => async (keys: number, root: string, measure: Measure) => {
  let port = 0;
  const link = await TcpProxy.open(() => port);
  const store = await startBulkStore(product, link.address);
  if ('missing' in store) throw new Error(store.missing);
  port = store.port;
  try {
    const [file, journal] = [path.join(root, 'saved.snap'), path.join(root, 'journal')];
    await fill(store, keys, 'v'.repeat(300));
    await run(['snapshot', 'save', ...store.wordsFor(store.port), '-o', file]);
    await store.deleteAll();
    link.delayMs = Number(values['round-trip-ms']) / 2;
    const restore = ['kv', 'restore', ...store.wordsFor(Number(link.address.split(':')[1]))];
    const selected = [...restore, '--prefix', 'app/', '--source', file];
    await measure(`kv restore, ${product}, preview`, selected);
    await measure(`kv restore --execute, ${product}`, [...selected, '--journal', journal, '--execute']);
    assert.equal((await store.readAll()).size, keys);
    await measure(`kv restore --undo --execute, ${product}`, [...restore, '--undo', journal, '--execute']);
    assert.equal((await store.readAll()).size, 0);
  } finally {
    await link.close();
    await store.end();
  }
};

const GROUPS = [
  ['repository', 720, 'snapshots', repository],
  ['deletes', 5000, 'keys', deletes],
  ['snapshots', 100_000, 'keys', snapshots],
  ...BULK_PRODUCTS.map((product) => [product, 1000, 'keys', restoreOn(product)] as const),
] as const;

console.log(
  '| command | smaller input | wall, cpu, memory | ten times that | growth of wall, cpu |\n|---|---|---|---|---|',
);
for (const [name, usual, unit, work] of GROUPS) {
  if (values.only !== '' && !values.only.split(',').includes(name)) continue;
  const [size, rows] = [usual * Number(values.scale), new Map<string, Measured[]>()];
  for (const each of [size, 10 * size]) {
    const root = temporaryDirectory('raft-inspector-bench-');
    await work(each, root, async (title, words, codes) => {
      rows.set(title, [...(rows.get(title) ?? []), await run(words, codes)]);
    }).finally(() => fs.rmSync(root, { recursive: true, force: true }));
  }
  for (const [title, runs] of rows) {
    const [small, large] = runs as [Measured, Measured];
    const cells = runs.map(
      (m) => `${m.seconds.toFixed(1)} s, ${m.cpuSeconds.toFixed(1)} s, ${m.megabytes.toFixed(0)} MB`,
    );
    const growth = [large.seconds / small.seconds, large.cpuSeconds / small.cpuSeconds].map((each) => each.toFixed(1));
    console.log(`| ${title} | ${size} ${unit} | ${cells.join(' | ')} | ${growth.join(', ')} |`);
  }
}
