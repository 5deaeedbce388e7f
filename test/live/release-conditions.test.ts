// No package has OpenBao or Nomad 2.1. Vault and Nomad 1.11 have the same calls.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { joinRules } from '../../src/engine/products/hashicorp/join.ts';
import { openHashicorpCluster } from '../../src/engine/products/hashicorp/live/hashicorp-cluster.ts';
import { checkConditions } from '../../src/engine/workflows/upgrade/conditions.ts';
import { FaultyProxy } from '../helpers/faulty-proxy.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { type LoneServer, startLone } from '../helpers/lone-server.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe('live: what newer releases ask of a cluster', function () {
  this.timeout(120_000);
  const ASK = { timeoutMs: 10_000 };
  const root = temporaryDirectory('raft-inspector-conditions-');
  const started: LoneServer[] = [];
  const reach = (url: string, token: string | null = null) => ({ endpoints: [url], clusterId: null, tls: null, token });
  afterEach(() => Promise.all(started.splice(0).map(({ server }) => server.kill())));
  after(() => fs.rmSync(root, { recursive: true, force: true }));

  it('finds the audit devices and the logins that OpenBao drops', async function () {
    const found = hashicorpBinary('vault');
    if ('missing' in found) return skipWithout(this, found.missing);
    const vault = await startLone('vault', found.binary, path.join(root, 'vault'));
    started.push(vault);
    const enable = async (route: string, body: object): Promise<void> => {
      const request = { method: 'POST', headers: { 'x-vault-token': vault.token }, body: JSON.stringify(body) };
      assert.ok((await fetch(`${vault.url}/v1/sys/${route}`, request)).ok, route);
    };
    const list = {
      ...(await openHashicorpCluster('vault', reach(vault.url, vault.token)).memberList(ASK)),
      fork: 'openbao',
    };
    const judge = async (token = vault.token) => {
      const cluster = openHashicorpCluster('vault', reach(vault.url, token));
      const { checks } = await checkConditions({ cluster, list, step: { from: '2.4.4', to: '2.7.4' }, ...ASK });
      return checks.filter(({ name }) => name === 'audit format' || name === 'plugins');
    };
    const verdicts = async (token?: string) => (await judge(token)).map(({ ok }) => ok);

    assert.deepEqual(await verdicts(), [true, null]);
    await enable('audit/xml', { type: 'file', options: { file_path: 'discard', format: 'jsonx' } });
    await enable('auth/staff', { type: 'radius' });
    await enable('mounts/directory', { type: 'ldap' });
    assert.deepEqual(await verdicts(), [false, false]);
    assert.match((await judge())[1].detail, /uses the built-in ldap and radius$/);
    assert.deepEqual(await verdicts('not a token'), [null, null]);
  });

  it('lets a member of Nomad fetch a new server that refuses the request to join', async function () {
    const found = hashicorpBinary('nomad');
    if ('missing' in found) return skipWithout(this, found.missing);
    const start = (name: string, more?: string) => startLone('nomad', found.binary, path.join(root, name), more);
    // A server of another region can be joined although it has a leader of its own.
    started.push(...(await Promise.all([start('member'), start('joining', 'region = "other"')])));
    const [member, joining] = started;
    const proxies = await Promise.all([member, joining].map(({ url }) => FaultyProxy.start(new URL(url).host)));
    const deny = (proxy: FaultyProxy, times: number) =>
      proxy.on(/agent\/join/, (exchange) => exchange.send({ status: 403, body: 'Permission denied' }), times);
    try {
      const [connection, own] = proxies.map(({ url }) => reach(url));
      const list = await openHashicorpCluster('nomad', connection).memberList(ASK);
      const settings = new Map([['advertise.serf', joining.gossip]]);
      const introduce = () => joinRules.nomad.introduce({ settings }, own, { connection, list });
      const countMembers = async () => (await (await fetch(`${member.url}/v1/agent/members`)).json()).Members.length;
      deny(proxies[0], 1);
      deny(proxies[1], 2);
      assert.match(await introduce(), /needs a token with agent/);
      assert.equal(await countMembers(), 1);
      assert.equal(await introduce(), null);
      assert.equal(await countMembers(), 2);
    } finally {
      for (const proxy of proxies) proxy.close();
    }
  });
});
