import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { MemberReport } from '../../src/engine/model/member-report.ts';
import type { PickReport } from '../../src/engine/model/pick-report.ts';
import { ChildServer } from '../../src/engine/live/servers/child-server.ts';
import { freePorts } from '../../src/engine/system/free-ports.ts';
import { ensureBuilt, runCli, runJson } from '../helpers/cli.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { until } from '../helpers/lab.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { zeroPage } from '../helpers/vault-disks.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const SECRETS = 30;
/** Vault logs a command of more than 512 KiB in parts. */
const [LARGE, LARGE_BYTES] = [7, 700_000];
const DELETED = 3;
const valueOf = (n: number): string => `value-${n}-`.padEnd(n === LARGE ? LARGE_BYTES : 400, 'x');

describe('live: accidents on the disk of a Vault server, which is the judge', function () {
  this.timeout(300_000);
  let [binary, root, url, token, unsealKey] = ['', '', '', '', ''];
  let clusterPort = 0;
  const at = (...names: string[]): string => path.join(root, ...names);

  async function call(method: string, route: string, body?: object): Promise<{ status: number; text: string }> {
    const request = { method, headers: { 'X-Vault-Token': token }, ...(body && { body: JSON.stringify(body) }) };
    const reply = await fetch(`${url}/v1/${route}`, request);
    return { status: reply.status, text: await reply.text() };
  }
  async function ask<T>(method: string, route: string, body?: object): Promise<T> {
    const { status, text } = await call(method, route, body);
    assert.ok(status < 300, `${route}: ${status} ${text}`);
    return JSON.parse(text || '{}') as T;
  }

  /** Runs `work` beside a server on `directory`, and kills the server. */
  async function withServer<T>(directory: string, work: (server: ChildServer) => Promise<T>): Promise<T> {
    const config = {
      disable_mlock: true,
      api_addr: url,
      cluster_addr: `https://127.0.0.1:${clusterPort}`,
      storage: { raft: { path: directory, node_id: 'v1', performance_multiplier: '1' } },
      listener: [
        { tcp: { address: new URL(url).host, cluster_address: `127.0.0.1:${clusterPort}`, tls_disable: true } },
      ],
    };
    fs.writeFileSync(at('vault.json'), JSON.stringify(config));
    const server = ChildServer.start('vault', binary, ['server', `-config=${at('vault.json')}`], { env: {} });
    try {
      await until('an answer or an end', async () => server.hasEnded || (await call('GET', 'sys/seal-status')));
      return await work(server);
    } finally {
      await server.kill();
    }
  }

  async function unseal(): Promise<void> {
    await until('an active Vault', async () => {
      await call('PUT', 'sys/unseal', { key: unsealKey });
      return (await call('GET', 'sys/health')).status === 200 && (await call('GET', 'sys/mounts')).status === 200;
    });
  }

  async function initialize(): Promise<void> {
    const shares = { secret_shares: 1, secret_threshold: 1 };
    const made = await ask<{ root_token: string; keys: string[] }>('PUT', 'sys/init', shares);
    [token, unsealKey] = [made.root_token, made.keys[0] ?? ''];
    await unseal();
  }

  async function write(from: number, to: number): Promise<void> {
    for (let n = from; n < to; n++) await ask('PUT', `kv/k${n}`, { v: valueOf(n) });
  }

  async function holdsEverySecret(): Promise<boolean> {
    for (let n = 0; n < SECRETS; n++) {
      const { status, text } = await call('GET', `kv/k${n}`);
      if (n === DELETED ? status !== 404 : !text.includes(valueOf(n))) return false;
    }
    return true;
  }

  function servesEverySecret(directory: string): Promise<boolean> {
    return withServer(copy(directory, 'running'), async (server) => {
      if (server.hasEnded || !(await ask<{ initialized: boolean }>('GET', 'sys/init')).initialized) return false;
      // It refuses keys that are not those of its vault.db.
      if ((await call('PUT', 'sys/unseal', { key: unsealKey })).status !== 200) return false;
      await unseal();
      return holdsEverySecret();
    });
  }

  function copy(from: string, name: string): string {
    fs.rmSync(at(name), { recursive: true, force: true });
    execFileSync('cp', ['-a', '--sparse=always', from, at(name)]);
    return at(name);
  }

  function recover(directory: string, ...flags: string[]): string {
    const [file, into] = [at('plan.json'), at('recovered')];
    for (const old of [file, into]) fs.rmSync(old, { recursive: true, force: true });
    const planned = runCli(['recover', 'plan', directory, '--id', 'm=v1', '-o', file, ...flags], { cwd: root });
    assert.equal(planned.code, 0, planned.stderr);
    const { planId } = JSON.parse(fs.readFileSync(file, 'utf8')) as { planId: string };
    const words = ['recover', 'apply', file, '--into', into, '--execute', '--confirm', planId, ...flags];
    const applied = runCli(words, { cwd: root });
    assert.equal(applied.code, 0, applied.stderr);
    return into;
  }

  const pickOf = (directory: string): PickReport =>
    runJson<PickReport>(['recover', 'pick', directory, '--id', 'm=v1']).envelope.data;

  before(async function () {
    const found = hashicorpBinary('vault');
    if ('missing' in found) return skipWithout(this, found.missing);
    ensureBuilt();
    binary = found.binary;
    root = temporaryDirectory('raft-inspector-accidents-');
    const [port, second = 0] = await freePorts(2);
    [url, clusterPort] = [`http://127.0.0.1:${port}`, second];
    fs.mkdirSync(at('base'));
    await withServer(at('base'), async () => {
      await initialize();
      await ask('POST', 'sys/mounts/kv', { type: 'kv' });
      await write(0, SECRETS / 2);
    });
    copy(at('base'), 'early');
    await withServer(at('base'), async () => {
      await unseal();
      await write(SECRETS / 2, SECRETS);
      await ask('DELETE', `kv/k${DELETED}`);
      const { nonce } = await ask<{ nonce: string }>('PUT', 'sys/rekey/init', {
        secret_shares: 1,
        secret_threshold: 1,
      });
      [unsealKey = ''] = (await ask<{ keys: string[] }>('PUT', 'sys/rekey/update', { key: unsealKey, nonce })).keys;
      vault('operator', 'raft', 'snapshot', 'save', at('backup.snap'));
    });
  });
  after(() => root !== '' && fs.rmSync(root, { recursive: true, force: true }));

  function vault(...words: string[]): void {
    execFileSync(binary, words, { env: { VAULT_ADDR: url, VAULT_TOKEN: token, HOME: root }, stdio: 'pipe' });
  }

  /** Zeroes the page `after` bytes behind each place where `key` is stored: one is in use, and the others are free. */
  function zeroEveryCopyOf(file: string, key: string, after: number): void {
    const bytes = fs.readFileSync(file);
    for (let found = bytes.indexOf(key); found >= 0; found = bytes.indexOf(key, found + 1))
      if (found + after + 4096 <= bytes.length) zeroPage(file, found + after);
  }

  const ACCIDENTS: Record<string, (file: string) => void> = {
    'a page inside a large secret is zeros': (file) => zeroEveryCopyOf(file, `/k${LARGE}\0\0\0\u0001\u0002`, 300_000),
    'the file is from before a rekey': (file) => fs.copyFileSync(at('early/vault.db'), file),
  };

  it('finds nothing wrong with the untouched disk', () => {
    const directory = copy(at('base'), 'm');
    assert.deepEqual(pickOf(directory).nothingToRecover?.start, ['m']);
    assert.match(runCli(['inspect', 'fsck', directory]).stdout, /^OK +0 errors, 0 warnings/);
  });

  for (const [name, happen] of Object.entries(ACCIDENTS)) {
    it(`rebuilds vault.db when ${name}`, async () => {
      const directory = copy(at('base'), 'm');
      happen(path.join(directory, 'vault.db'));
      assert.equal(await servesEverySecret(directory), false, 'the accident did harm');
      const { nothingToRecover, loss } = pickOf(directory);
      assert.deepEqual([nothingToRecover, loss.verdict], [undefined, 'none']);
      assert.equal(await servesEverySecret(recover(directory)), true);
    });
  }

  it('goes on from vault.db when the log cannot be opened', async () => {
    const directory = copy(at('base'), 'm');
    for (const page of [0, 4096]) zeroPage(path.join(directory, 'raft/raft.db'), page);
    assert.equal(pickOf(directory).loss.verdict, 'certain');
    assert.equal(await servesEverySecret(recover(directory, '--override', 'certain-loss')), true);
  });

  it('finds the result of a restore by Vault itself sound, and advises a backup if it loses vault.db', async () => {
    const own = [token, unsealKey] as const;
    fs.mkdirSync(at('restored'));
    await withServer(at('restored'), async () => {
      await initialize();
      vault('operator', 'raft', 'snapshot', 'restore', '-force', at('backup.snap'));
      [token, unsealKey] = own;
      await unseal();
      assert.equal(await holdsEverySecret(), true);
    });
    const directory = copy(at('restored'), 'm');
    const { envelope } = runJson<{ members: MemberReport[] }>(['inspect', 'member', directory]);
    assert.equal(envelope.data.members[0]?.health, 'ok', JSON.stringify(envelope.findings));
    // The log still has the entries of the Vault that was replaced: they must not be replayed.
    fs.rmSync(path.join(directory, 'vault.db'));
    const { source, advice } = pickOf(directory);
    assert.equal(source, null);
    assert.match(advice.join('\n'), /raft-inspector snapshot restore .* --into /);
  });
});
