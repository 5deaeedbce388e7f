// How long `kv restore` takes to bring secrets back from the continuous backup of a large Vault on this machine.
// Usage: npm run bench:objects -- [--secrets 20000] [--lost 1000] [--logged 2000] [--rounds 3]
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { orElse } from '../../src/engine/system/or-else.ts';
import { inParallel } from '../../src/engine/system/parallel.ts';
import { RunningCli } from '../helpers/cli-process.ts';
import { BUILT_PROGRAM, runJson } from '../helpers/cli.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { until } from '../helpers/lab.ts';
import { startLone } from '../helpers/lone-server.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const number = (value: number) => ({ type: 'string', default: String(value) }) as const;
const { values } = parseArgs({
  options: { secrets: number(20_000), lost: number(1000), logged: number(2000), rounds: number(3) },
});
/** The last `logged` secrets are written after the snapshot, so the copy has to replay them. */
const [secrets, lost, logged, rounds] = [values.secrets, values.lost, values.logged, values.rounds].map(Number);

const found = hashicorpBinary('vault');
if ('missing' in found) throw new Error(found.missing);
const root = temporaryDirectory('raft-inspector-bench-');
const at = (name: string): string => path.join(root, name);
const vault = await startLone('vault', found.binary, at('s1'));
const cluster = ['--endpoint', vault.url, '--token-file', at('token')];
let shipper: RunningCli | undefined;

async function call(method: string, route: string, body?: object): Promise<number> {
  const headers = { 'X-Vault-Token': vault.token };
  const reply = await fetch(`${vault.url}/v1/${route}`, { method, headers, body: JSON.stringify(body) });
  await reply.arrayBuffer();
  return reply.status;
}

async function callForAll(names: string[], status: number, method: string, part: string, body?: object) {
  for await (const got of inParallel(names, 64, (name) => call(method, `secret/${part}/${name}`, body)))
    assert.equal(got, status);
}

interface Measured {
  seconds: number;
  /** The highest proportional set size of the tool, and of it together with its copy. */
  megabytes: [number, number];
}

const readProcess = (name: string): string => orElse(() => fs.readFileSync(`/proc/${name}`, 'utf8'), '');
const sizeOf = (pid: string): number =>
  (Number(/^Pss: +(\d+)/m.exec(readProcess(`${pid}/smaps_rollup`))?.[1] ?? 0) * 1024) / 1e6;

function sizeOfTree(pid: string): number {
  const threads = orElse(() => fs.readdirSync(`/proc/${pid}/task`), []);
  const children = threads.flatMap((thread) => readProcess(`${pid}/task/${thread}/children`).match(/\d+/g) ?? []);
  return children.reduce((sum, child) => sum + sizeOfTree(child), sizeOf(pid));
}

async function measureOnce([program = '', ...words]: readonly string[]): Promise<Measured> {
  const startedAt = performance.now();
  const child = spawn(program, words, { stdio: 'ignore' });
  const megabytes: Measured['megabytes'] = [0, 0];
  const timer = setInterval(() => {
    megabytes[0] = Math.max(megabytes[0], sizeOf(String(child.pid)));
    megabytes[1] = Math.max(megabytes[1], sizeOfTree(String(child.pid)));
  }, 200);
  const code = await new Promise((resolve) => child.once('exit', resolve));
  clearInterval(timer);
  assert.equal(code, 0, words.join(' '));
  return { seconds: (performance.now() - startedAt) / 1000, megabytes };
}

async function measure(title: string, prefix: string, names: string[], before: string): Promise<number> {
  const runs: Measured[] = [];
  for (let round = 0; round < rounds; round++) {
    await callForAll(names, 204, 'DELETE', 'metadata');
    const source = ['--repo', at('repo'), '--before', before, '--binary', found.binary];
    const rest = ['--unseal-command', at('unseal.sh'), '--journal', at(`${title}-${round}`), '--execute'];
    runs.push(
      await measureOnce([...BUILT_PROGRAM, 'kv', 'restore', '--prefix', prefix, ...source, ...cluster, ...rest]),
    );
    await callForAll(names, 200, 'GET', 'data');
  }
  const seconds = runs.map((run) => run.seconds).sort((a, b) => a - b)[Math.floor(rounds / 2)];
  const [tool, all] = [0, 1].map((at) => Math.max(...runs.map(({ megabytes }) => megabytes[at])).toFixed(0));
  console.log(`| ${title} | ${seconds.toFixed(1)} s | ${tool} MB | ${all} MB |`);
  return seconds;
}

try {
  fs.writeFileSync(at('token'), vault.token);
  fs.writeFileSync(at('unseal.sh'), `exec '${found.binary}' operator unseal ${vault.unsealKey}\n`, { mode: 0o700 });
  await call('POST', 'sys/mounts/secret', { type: 'kv', options: { version: '2' } });
  const secret = { data: { user: 'shop', password: 'x'.repeat(200) } };
  await until('the mount', async () => (await call('POST', 'secret/data/one', secret)) === 200, 30_000);
  const names = Array.from({ length: secrets - 1 }, (_, n) => (n < lost ? `lost/${n}` : `team-${n % 100}/${n}`));
  await callForAll(names.slice(0, names.length - logged), 200, 'POST', 'data', secret);
  shipper = new RunningCli([
    'snapshot',
    'follow',
    vault.directory,
    '--repo',
    at('repo'),
    ...cluster,
    '--timeout',
    '20m',
  ]);
  await until('a snapshot', async () => shipper?.stdout.includes('"snapshot"'), 120_000);
  await callForAll(names.slice(names.length - logged), 200, 'POST', 'data', secret);
  const before = new Date(Date.now() + 1).toISOString();
  const completeAt = () => runJson<any>(['snapshot', 'list', '--repo', at('repo')]).envelope.data.protection.completeAt;
  await until('a complete backup', async () => Date.parse(completeAt()) > Date.parse(before), 120_000);

  console.log(`| back from ${secrets} secrets | time | memory of the tool | with its copy |\n|---|---|---|---|`);
  const one = await measure('1 secret', 'secret/one', ['one'], before);
  const many = await measure(`${lost} secrets`, 'secret/lost/', names.slice(0, lost), before);
  console.log(`${lost} secrets take ${(many / one).toFixed(2)} times as long as one`);
} finally {
  shipper?.kill();
  await Promise.all([shipper?.ended, vault.server.kill()]);
  fs.rmSync(root, { recursive: true, force: true });
}
