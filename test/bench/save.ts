// `snapshot save` of each product beside the product's own command, over a link with a round trip and no limit on its
// speed. It starts real servers on loopback, and needs their programs.
// Usage: npm run bench:save [-- --size 200 --round-trip 80 --runs 3 --only etcd --tool <another checkout>]
import { execFile } from 'node:child_process';
import crypto from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { etcdBinaries } from '../helpers/etcd-binaries.ts';
import { LoneEtcd } from '../helpers/etcd-server.ts';
import { hashicorpBinary, type HashicorpProduct } from '../helpers/hashicorp-servers.ts';
import { until } from '../helpers/lab.ts';
import { startLone } from '../helpers/lone-server.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const TARGET_RATIO = 1.5;

const { values } = parseArgs({
  options: {
    size: { type: 'string', default: '200' },
    'round-trip': { type: 'string', default: '80' },
    runs: { type: 'string', default: '3' },
    only: { type: 'string', default: '' },
    tool: { type: 'string', default: path.resolve(import.meta.dirname, '../..') },
  },
});
const place = temporaryDirectory('raft-inspector-bench-');
process.on('exit', () => fs.rmSync(place, { recursive: true, force: true }));
const file = path.join(place, 'saved');

interface Subject {
  readonly url: string;
  readonly env: Record<string, string>;
  /** The random bytes in one write. */
  readonly valueBytes: number;
  write(number: number, value: Buffer): Promise<Response>;
  ownCommand(url: string): string[];
  end(): Promise<unknown>;
}

async function startEtcd(): Promise<Subject> {
  const binaries = etcdBinaries('3.5');
  const server = await LoneEtcd.start(path.join(place, 'etcd'), { name: 'm', binaries, flags: ['--unsafe-no-fsync'] });
  const url = server.clientUrl;
  return {
    url,
    env: {},
    valueBytes: 100_000,
    write: (number, value) =>
      fetch(`${url}/v3/kv/put`, {
        method: 'POST',
        body: JSON.stringify({ key: btoa(`/bench/${number}`), value: value.toString('base64') }),
      }),
    ownCommand: (far) => [path.join(binaries, 'etcdctl'), '--endpoints', far, 'snapshot', 'save', file],
    end: () => server.stop(),
  };
}

async function startHashicorp(product: HashicorpProduct): Promise<Subject> {
  const found = hashicorpBinary(product);
  if ('missing' in found) throw new Error(found.missing);
  const { url, token, server } = await startLone(product, found.binary, path.join(place, product));
  const headers = token === '' ? {} : { 'X-Vault-Token': token };
  const put = (route: string, body: BodyInit) => fetch(`${url}/v1/${route}`, { method: 'PUT', headers, body });
  if (product === 'vault') await put('sys/mounts/bench', JSON.stringify({ type: 'kv' }));
  // Nomad makes its keyring shortly after the election.
  if (product === 'nomad')
    await until('a keyring', async () => (await put('var/first', '{"Items":{"v":"1"}}')).ok, 60_000);
  const words = {
    consul: (far: string) => ['snapshot', 'save', `-http-addr=${far}`],
    nomad: (far: string) => ['operator', 'snapshot', 'save', `-address=${far}`],
    vault: (far: string) => ['operator', 'raft', 'snapshot', 'save', `-address=${far}`],
  }[product];
  // Both encrypt the text, so the snapshot does not shrink.
  const asText = (value: Buffer) => ({ v: value.toString('base64').slice(0, value.length) });
  return {
    url,
    env: token === '' ? {} : { VAULT_TOKEN: token },
    valueBytes: product === 'nomad' ? 60_000 : 400_000,
    write: {
      consul: (number: number, value: Buffer) => put(`kv/bench/${number}`, new Uint8Array(value)),
      nomad: (number: number, value: Buffer) => put(`var/bench/${number}`, JSON.stringify({ Items: asText(value) })),
      vault: (number: number, value: Buffer) => put(`bench/${number}`, JSON.stringify(asText(value))),
    }[product],
    ownCommand: (far) => [found.binary, ...words(far), file],
    end: () => server.kill(),
  };
}

async function fill({ write, valueBytes }: Subject): Promise<void> {
  let next = 0;
  const writeOn = async (): Promise<void> => {
    while (next * valueBytes < Number(values.size) * 1e6) {
      const answer = await write(next++, crypto.randomBytes(valueBytes));
      const text = await answer.text();
      if (!answer.ok) throw new Error(`a write failed with ${answer.status}: ${text}`);
    }
  };
  await Promise.all(Array.from({ length: 4 }, writeOn));
}

async function openLink(port: number): Promise<net.Server> {
  const later = (action: () => void) => setTimeout(action, Number(values['round-trip']) / 2);
  const link = net.createServer((near) => {
    const far = net.connect(port, '127.0.0.1');
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const)
      from
        .setNoDelay()
        .on('data', (data) => later(() => to.write(data)))
        .on('close', () => later(() => to.end()))
        .on('error', () => undefined);
  });
  await once(link.listen(0, '127.0.0.1'), 'listening');
  return link;
}

async function timeSeconds([program = '', ...words]: string[], env: object): Promise<number> {
  fs.rmSync(file, { force: true });
  const startedAt = performance.now();
  await promisify(execFile)(program, words, { env: { PATH: process.env['PATH'], HOME: place, ...env } });
  return (performance.now() - startedAt) / 1000;
}

const median = (all: number[]): number => all.toSorted((a, b) => a - b)[all.length >> 1] ?? Number.NaN;

console.log(
  `${os.cpus().length} x ${os.cpus()[0]?.model}, Node ${process.version}, load ${os.loadavg()[0]?.toFixed(1)}`,
);
console.log('| product | file | its own command | snapshot save | ratio |\n|---|---:|---:|---:|---:|');
for (const product of ['etcd', 'consul', 'nomad', 'vault'] as const) {
  if (!new RegExp(values.only, 'i').test(product)) continue;
  const subject = await (product === 'etcd' ? startEtcd() : startHashicorp(product));
  const link = await openLink(Number(new URL(subject.url).port));
  try {
    await fill(subject);
    const far = `http://127.0.0.1:${(link.address() as net.AddressInfo).port}`;
    const tool = [
      process.execPath,
      path.join(values.tool, 'bin/run.js'),
      'snapshot',
      'save',
      '-o',
      file,
      '--endpoint',
      far,
    ];
    const [theirs, ours]: [number[], number[]] = [[], []];
    for (let run = 0; run < Number(values.runs); run++) {
      theirs.push(await timeSeconds(subject.ownCommand(far), subject.env));
      ours.push(await timeSeconds(tool, subject.env));
    }
    const ratio = median(ours) / median(theirs);
    const times = [theirs, ours].map((all) => `${median(all).toFixed(1)} s`).join(' | ');
    const size = `${(fs.statSync(file).size / 1e6).toFixed(0)} MB`;
    console.log(`| ${product} | ${size} | ${times} | ${ratio.toFixed(2)}${ratio > TARGET_RATIO ? ', missed' : ''} |`);
  } finally {
    link.close();
    await subject.end();
  }
}
