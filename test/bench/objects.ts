// How long `kv restore` takes to bring secrets back from the continuous backup of a large Vault on this machine.
// Usage: npm run bench:objects -- [--secrets 20000] [--lost 1000] [--logged 2000] [--rounds 3]
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { inParallel } from '../../src/engine/system/parallel.ts';
import { RunningCli } from '../helpers/cli-process.ts';
import { BUILT_PROGRAM, runJson } from '../helpers/cli.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { until } from '../helpers/lab.ts';
import { startLone } from '../helpers/lone-server.ts';
import { pause } from '../helpers/pause.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { type Measured, measureOnce, pickFastest } from './gnu-time.ts';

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

async function measure(title: string, prefix: string, names: string[], before: string): Promise<Measured> {
  const runs: Measured[] = [];
  for (let round = 0; round < rounds; round++) {
    await callForAll(names, 204, 'DELETE', 'metadata');
    const source = ['--repo', at('repo'), '--before', before, '--binary', found.binary];
    const rest = ['--unseal-command', at('unseal.sh'), '--journal', at(`${title}-${round}`), '--execute'];
    runs.push(
      measureOnce([...BUILT_PROGRAM, 'kv', 'restore', '--prefix', prefix, ...source, ...cluster, ...rest], root),
    );
    // The server has closed the idle connections meanwhile.
    await pause(100);
    await callForAll(names, 200, 'GET', 'data');
  }
  const best = pickFastest(runs);
  console.log(`| ${title} | ${best.seconds.toFixed(1)} s | ${best.megabytes.toFixed(0)} MB |`);
  return best;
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

  console.log(`| back from ${secrets} secrets | time | largest process |\n|---|---|---|`);
  const one = await measure('1 secret', 'secret/one', ['one'], before);
  const many = await measure(`${lost} secrets`, 'secret/lost/', names.slice(0, lost), before);
  console.log(`${lost} secrets take ${(many.seconds / one.seconds).toFixed(2)} times as long as one`);
} finally {
  shipper?.kill();
  await Promise.all([shipper?.ended, vault.server.kill()]);
  fs.rmSync(root, { recursive: true, force: true });
}
