import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { RecoveryPlan } from '../../src/engine/model/plan.ts';
import { readResult } from '../../src/engine/products/hashicorp/recover/result-checks.ts';
import { startVault } from '../../src/engine/products/hashicorp/vault-server.ts';
import { freePorts } from '../../src/engine/system/free-ports.ts';
import { dropEntries, findLeaf, tearLastLeaf, zeroPages } from '../helpers/bolt-damage.ts';
import { ensureBuilt, runCli } from '../helpers/cli.ts';
import { consulBinary, consulPorts, startConsul } from '../helpers/consul-server.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { until } from '../helpers/lab.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { findNewPages, readUsed } from '../salvage/bolt-pages.ts';

const NAMES = Array.from({ length: 60 }, (_, n) => `key-${String(n).padStart(2, '0')}`);
const valueOf = (name: string): string => `value of ${name} `.padEnd(400, 'x');

describe('live: real servers on salvaged data', function () {
  this.timeout(180_000);
  let root = '';
  const at = (...names: string[]): string => path.join(root, ...names);

  function copy(name: string): string {
    fs.rmSync(at('damaged'), { recursive: true, force: true });
    execFileSync('cp', ['-a', '--sparse=always', at(name), at('damaged')]);
    return at('damaged');
  }

  /** Builds the result in `result`. */
  function salvage(...flags: string[]): NonNullable<RecoveryPlan['salvage']> {
    for (const old of ['plan.json', 'result']) fs.rmSync(at(old), { recursive: true, force: true });
    const planned = runCli(['recover', 'plan', at('damaged'), '-o', 'plan.json', ...flags], { cwd: root });
    assert.equal(planned.code, 0, planned.stdout + planned.stderr);
    const plan = JSON.parse(fs.readFileSync(at('plan.json'), 'utf8')) as RecoveryPlan;
    const consent = ['--execute', '--confirm', plan.planId];
    const applied = runCli(['recover', 'apply', 'plan.json', '--into', 'result', ...consent], { cwd: root });
    assert.equal(applied.code, 0, applied.stdout + applied.stderr);
    assert.ok(plan.salvage);
    return plan.salvage;
  }

  before(() => {
    ensureBuilt();
    root = temporaryDirectory('raft-inspector-salvage-');
  });
  after(() => fs.rmSync(root, { recursive: true, force: true }));

  describe('Vault', () => {
    let [binary, url, token, unsealKey] = ['', '', '', ''];
    let ports = { client: 0, peer: 0, gossip: 0 };

    async function call(method: string, route: string, body?: object): Promise<Response> {
      const request = { method, headers: { 'X-Vault-Token': token }, ...(body && { body: JSON.stringify(body) }) };
      return fetch(`${url}/v1/${route}`, request);
    }

    async function change(route: string, body: object): Promise<void> {
      const reply = await call('PUT', route, body);
      assert.ok(reply.ok, await reply.text());
    }

    async function withServer<T>(name: string, work: () => Promise<T>): Promise<T> {
      const storageSettings = ['performance_multiplier = 1'];
      const server = await startVault({ binary, name: 'v1', dataDir: at(name), ports, storageSettings });
      url = server.endpoints[0]!;
      try {
        if (token === '') {
          const reply = await call('PUT', 'sys/init', { secret_shares: 1, secret_threshold: 1 });
          const made = (await reply.json()) as { root_token: string; keys: [string] };
          [token, unsealKey] = [made.root_token, made.keys[0]];
        }
        await until('an active Vault', async () => {
          await call('PUT', 'sys/unseal', { key: unsealKey });
          return (await call('GET', 'sys/health')).status === 200 && (await call('GET', 'sys/mounts')).ok;
        });
        return await work();
      } finally {
        await server.kill();
      }
    }

    function listLacking(): Promise<string[]> {
      return withServer('result', async () => {
        await change('kv/new', { value: 'new' });
        const answers = await Promise.all(NAMES.map(async (name) => (await call('GET', `kv/${name}`)).text()));
        return NAMES.filter((name, n) => !answers[n]!.includes(valueOf(name)));
      });
    }

    before(async function () {
      const found = hashicorpBinary('vault');
      if ('missing' in found) return skipWithout(this, found.missing);
      binary = found.binary;
      const [client = 0, peer = 0] = await freePorts(2);
      ports = { client, peer, gossip: 0 };
      await withServer('vault', async () => {
        await change('sys/mounts/kv', { type: 'kv' });
        for (const name of NAMES.slice(0, 40)) await change(`kv/${name}`, { value: valueOf(name) });
        const snapshot = await call('GET', 'sys/storage/raft/snapshot');
        fs.writeFileSync(at('backup.snap'), Buffer.from(await snapshot.arrayBuffer()));
        await change('sys/rotate', {});
        for (const name of NAMES.slice(40)) await change(`kv/${name}`, { value: valueOf(name) });
      });
      dropEntries(at('vault/raft/raft.db'), readResult(at('vault')).report.lastEntry.index - 35);
    });

    it('serves every secret after a page of the last transaction is lost, without a flag', async () => {
      const state = path.join(copy('vault'), 'vault.db');
      zeroPages(state, findNewPages(readUsed(state)).at(-1)!.id);
      assert.equal(salvage().result, 'exact');
      assert.deepEqual(await listLacking(), []);
    });

    it('serves every secret from a backup and a log that rotates the keyring', async () => {
      fs.truncateSync(path.join(copy('vault'), 'vault.db'), 8192);
      const { addresses } = readResult(at('vault')).report.confState!.members[0]!;
      const identity = ['--id', 'damaged=v1', '--voters', '1', '--self-address', addresses[0]!];
      assert.equal(salvage('backup.snap', ...identity).result, 'exact');
      assert.deepEqual(await listLacking(), []);
    });

    it('serves all secrets outside the range that is lost, with --salvage', async () => {
      const state = path.join(copy('vault'), 'vault.db');
      const leaf = findLeaf(state, 'data', '/key-15');
      zeroPages(state, leaf.id);
      assert.equal(runCli(['recover', 'plan', at('damaged')], { cwd: root }).code, 9);
      const { result, ranges } = salvage('--salvage');
      const [from, to] = [ranges[0]?.from, ranges[0]?.to].map((key) => path.basename(String(key)));
      assert.deepEqual([result, ranges.length], ['partial', 1]);
      assert.ok(from! <= 'key-15' && 'key-15' < to!);
      for (const name of await listLacking()) assert.ok(from! <= name && name < to!, name);
    });
  });

  it('Consul starts on a raft.db without meta pages, and kv restore reads the damaged file', async function () {
    const found = consulBinary();
    if ('missing' in found) return skipWithout(this, found.missing);
    const ports = await consulPorts();
    const start = (name: string) => startConsul(found.binary, { dataDir: at(name), name: 'c1', ports });
    const first = await start('consul');
    try {
      for (const name of NAMES) await first.put(`/v1/kv/${name}`, valueOf(name));
    } finally {
      await first.stop();
    }
    const log = path.join(copy('consul'), 'raft/raft.db');
    const lost = findLeaf(log, 'logs', 'value of key-30');
    tearLastLeaf(log, 'logs');
    zeroPages(log, 0, 1, lost.id);
    const { result, ranges } = salvage('--salvage');
    assert.deepEqual([result, ranges.at(-1)?.to], ['partial', null]);

    const server = await start('result');
    try {
      const listKeys = () => server.get<string[]>('/v1/kv/?keys');
      const keys = await listKeys();
      assert.ok(keys.length > 40 && keys.includes('key-10') && keys.includes('key-50'), keys.join());
      await fetch(`http://127.0.0.1:${ports.http}/v1/kv/key-?recurse`, { method: 'DELETE' });
      const cluster = ['--endpoint', `http://127.0.0.1:${ports.http}`, '--execute'];
      const restored = runCli(['kv', 'restore', '--prefix', 'key-', '--source', at('damaged'), ...cluster], {
        cwd: root,
      });
      assert.equal(restored.code, 0, restored.stdout + restored.stderr);
      assert.deepEqual(await listKeys(), keys);
    } finally {
      await server.stop();
    }
  });
});
