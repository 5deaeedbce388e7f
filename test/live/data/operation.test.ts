// What a backup meets when it runs for months: narrow and ending credentials, and missing parts.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { freePorts } from '../../../src/engine/system/free-ports.ts';
import { RunningCli } from '../../helpers/cli-process.ts';
import { ensureBuilt } from '../../helpers/cli.ts';
import { etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { hashicorpBinary, type HashicorpProduct, HashicorpServers } from '../../helpers/hashicorp-servers.ts';
import { until } from '../../helpers/lab.ts';
import { pause } from '../../helpers/pause.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { etcdStore, tool } from './stores.ts';

describe('live: a backup in operation', function () {
  this.timeout(240_000);
  const cleanups: (() => unknown)[] = [];
  let root: string;
  let metrics: string;
  const at = (name: string): string => path.join(root, name);
  before(ensureBuilt);
  beforeEach(async () => (metrics = `127.0.0.1:${(await freePorts(1))[0]}`));
  afterEach(async () => {
    for (const cleanUp of cleanups.splice(0).toReversed()) await cleanUp();
  });

  async function start(
    context: Mocha.Context,
    product: HashicorpProduct,
    size = 1,
    hasAcls = product === 'nomad',
  ): Promise<HashicorpServers> {
    const found = hashicorpBinary(product);
    if ('missing' in found) skipWithout(context, found.missing);
    const token = hasAcls ? crypto.randomUUID() : null;
    const servers = await HashicorpServers.start(product, (found as { binary: string }).binary, token, 0, 'plain', {
      size,
      isQuick: true,
    });
    cleanups.push(() => servers.end());
    root = servers.root;
    fs.writeFileSync(at('token'), servers.token ?? '');
    return servers;
  }

  async function startEtcd(context: Mocha.Context): Promise<EtcdTrio> {
    skipWithout(context, etcdBinariesMissing());
    const trio = await EtcdTrio.start('3.5', [], ['n1']);
    cleanups.push(() => trio.end());
    root = trio.root;
    await etcdStore(trio).put('a', '1');
    return trio;
  }

  function follow(...words: string[]): RunningCli {
    const running = new RunningCli([
      'snapshot',
      'follow',
      ...words,
      '--repo',
      at('repo'),
      '--metrics',
      metrics,
      '--timeout',
      '5m',
    ]);
    cleanups.push(() => (running.kill(), running.ended));
    return running;
  }

  function followMember(servers: HashicorpServers, n = 0): RunningCli {
    return follow(servers.directory(n), '--endpoint', servers.endpoints[n]!, '--token-file', at('token'));
  }

  async function untilSaid(running: RunningCli, pattern: RegExp): Promise<void> {
    await until('a line', async () => pattern.test(running.stdout) || running.child.exitCode !== null, 90_000).catch(
      () => null,
    );
    assert.match(running.stdout + running.stderr, pattern);
  }

  async function readMetric(name: string): Promise<number> {
    const text = await (await fetch(`http://${metrics}/metrics`)).text();
    return Number(new RegExp(`^raft_backup_${name}\\S* (\\S+)$`, 'm').exec(text)?.[1]);
  }

  async function untilComplete(): Promise<void> {
    const sinceMs = Date.now();
    await until(
      'a complete backup',
      async () => 1000 * (await readMetric('complete_timestamp_seconds')) > sinceMs,
      90_000,
    );
  }

  async function issueVaultToken(vault: HashicorpServers, settings: object): Promise<string> {
    await vault.call(0, '/v1/sys/policies/acl/backup', {
      policy: 'path "sys/storage/raft/snapshot" { capabilities = ["read"] }',
    });
    const { auth }: any = await vault.call(0, '/v1/auth/token/create', { policies: ['backup'], ...settings });
    fs.writeFileSync(at('token'), auth.client_token);
    return auth.client_token;
  }

  for (const product of ['vault', 'consul'] as const)
    it(`proves the backup through a follower of ${product}, and not once its leader is silent`, async function () {
      const servers = await start(this, product, 3);
      const leads = async (n: number): Promise<boolean> =>
        product === 'vault'
          ? n === 0
          : ((await servers.call(n, '/v1/agent/self')) as any).Stats.raft.state === 'Leader';
      const own = (await leads(1)) ? 2 : 1;
      const shipper = followMember(servers, own);
      await untilSaid(shipper, /"snapshot"/);
      await untilComplete();
      await Promise.all([0, 3 - own].map((n) => servers.server(n)!.kill()));
      const lostAtMs = Date.now();
      await untilSaid(shipper, /"problem"/);
      assert.ok(1000 * (await readMetric('complete_timestamp_seconds')) <= lostAtMs);
    });

  it('keeps up beside a follower of Consul without operator:read, and names that right', async function () {
    const consul = await start(this, 'consul', 3, true);
    const leads = async (n: number) => ((await consul.call(n, '/v1/agent/self')) as any).Stats.raft.state === 'Leader';
    const own = (await leads(1)) ? 2 : 1;
    const rules = 'acl = "write"\nagent_prefix "" { policy = "read" }';
    const { ID } = await consul.call(0, '/v1/acl/policy', { Name: 'backup', Rules: rules });
    fs.writeFileSync(at('token'), String((await consul.call(0, '/v1/acl/token', { Policies: [{ ID }] }))['SecretID']));
    const shipper = followMember(consul, own);
    await untilSaid(shipper, /no change to a key is missing.*operator = \\"read/);
    await consul.call(0, '/v1/kv/app/a', 'x');
    await untilComplete();
    const listChecks = () => JSON.stringify(tool(['doctor', '--repo', at('repo')]).data.protection.checks);
    await until('the warning', async () => listChecks().includes('may not read how far'));

    await consul.call(0, `/v1/acl/policy/${String(ID)}`, { Name: 'backup', Rules: `${rules}\noperator = "read"` });
    await until('a whole proof', async () => !listChecks().includes('may not read how far'), 90_000);
    await consul.call(0, `/v1/acl/policy/${String(ID)}`, { Name: 'backup', Rules: rules });
    await until('the warning', async () => listChecks().includes('may not read how far'), 90_000);
    await Promise.all([0, 3 - own].map((n) => consul.server(n)!.kill()));
    const lostAtMs = Date.now();
    await untilSaid(shipper, /no single leader|no leader/);
    assert.ok(1000 * (await readMetric('complete_timestamp_seconds')) <= lostAtMs);
  });

  it('names the right that a token of Nomad lacks', async function () {
    const nomad = await start(this, 'nomad');
    await nomad.call(0, '/v1/acl/policy/save', {
      Name: 'save',
      Rules: 'operator { capabilities = ["snapshot-save"] }',
    });
    fs.writeFileSync(
      at('token'),
      String((await nomad.call(0, '/v1/acl/token', { Type: 'client', Policies: ['save'] }))['SecretID']),
    );
    const shipper = followMember(nomad);
    assert.equal(await shipper.ended, 4);
    assert.match(shipper.stderr, /agent \{ policy = "read" \}/);
    assert.equal(fs.existsSync(at('repo')), false);
  });

  it('renews a token of Vault, and warns before it reaches its limit', async function () {
    const vault = await start(this, 'vault');
    const shipper = followMember(vault);
    await untilSaid(shipper, /"snapshot"/);
    const token = await issueVaultToken(vault, { ttl: '24s', explicit_max_ttl: '40s' });
    await untilSaid(shipper, /the token expires in .*, and cannot be renewed/);
    assert.ok(((await vault.call(0, '/v1/auth/token/lookup', { token })) as any).data.last_renewal_time > 0);
    assert.equal(await readMetric('token_in_danger'), 1);
  });

  it('is not called up to date while a revoked token keeps it from a snapshot, and goes on with a new one', async function () {
    const vault = await start(this, 'vault');
    const token = await issueVaultToken(vault, { no_default_policy: true });
    const shipper = followMember(vault);
    await untilSaid(shipper, /"snapshot"/);
    await vault.call(0, '/v1/auth/token/revoke', { token });
    const url = `${vault.endpoints[0]}/v1/sys/storage/raft/snapshot`;
    const headers = { 'X-Vault-Token': vault.token! };
    await fetch(url, { method: 'POST', headers, body: await (await fetch(url, { headers })).arrayBuffer() });
    await untilSaid(shipper, /has expired or was revoked/);
    await untilSaid(shipper, /not-authorized/);
    await pause(7000);
    assert.doesNotMatch(shipper.stdout, /not-authorized[^]*caught-up/);
    await issueVaultToken(vault, { no_default_policy: true });
    await untilSaid(shipper, /not-authorized[^]*"event":"snapshot"[^]*caught-up/);
  });

  it('stores snapshots through an endpoint, says what it lacks, and keeps its schedule over a restart', async function () {
    const { words } = await startEtcd(this);
    const recipient = await identityToRecipient(await generateX25519Identity());
    const all = [...words, '--recipient', recipient, '--rehearse-every', '7d', '--binary', './missing', '--keep', '3'];
    const first = follow(...all);
    for (const line of [
      /lose the writes of up to 1 h/,
      /no private key was given/,
      /program of etcd was not found/,
      /"pruned"/,
      /rehearsal is incomplete/,
    ])
      await untilSaid(first, line);
    assert.deepEqual([await readMetric('snapshots_only'), await readMetric('task_failed\\{task="rehearsal"')], [1, 1]);
    assert.equal(await first.interrupt(), 0);
    await untilSaid(follow(...all), /rehearsal is incomplete/);
    const { snapshots, protection } = tool(['snapshot', 'list', '--repo', at('repo')]).data;
    assert.deepEqual([snapshots.length, protection.provenAt], [1, null]);
    assert.equal(tool(['doctor', '--repo', at('repo'), ...words]).data.protection.completeAt, snapshots[0].completeAt);

    const repo = at('repo');
    const other = await startEtcd(this);
    assert.match(JSON.stringify(tool(['doctor', '--repo', repo, ...other.words], 3).findings), /another cluster/);
    assert.equal(tool(['doctor', '--repo', at('none')], 3).data.state, 'ill');
    await other.kill('n1');
    assert.equal(tool(['doctor', '--repo', repo, ...other.words], 6).data.protection.shipper, null);
  });
});
