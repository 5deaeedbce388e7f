import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { InspectorError } from '../../../../../src/engine/errors.ts';
import type { LiveCluster } from '../../../../../src/engine/live/cluster.ts';
import type { Connection } from '../../../../../src/engine/live/connection.ts';
import { isTransient } from '../../../../../src/engine/live/failures.ts';
import { forecastUnsealing } from '../../../../../src/engine/operations/steps/forecasts.ts';
import type { HashicorpKind } from '../../../../../src/engine/products/hashicorp/live/api.ts';
import { openHashicorpCluster } from '../../../../../src/engine/products/hashicorp/live/hashicorp-cluster.ts';
import { setTimeLimit } from '../../../../../src/engine/system/time-limit.ts';
import { checkRights, preflight } from '../../../../../src/engine/workflows/upgrade/preflight.ts';
import { ClusterCertificates } from '../../../../helpers/cluster-certificates.ts';

const ASK = { timeoutMs: 20_000 };
const TOKEN = 'made-up-token';
type Reply = readonly [status: number, body: unknown, headers?: http.OutgoingHttpHeaders];
type Answer = (path: string) => Reply | undefined | Promise<Reply | undefined>;

// These servers are stand-ins for proxies, for Enterprise editions, and for releases that no package has.
describe('answers of Consul, Nomad and Vault', () => {
  const servers: http.Server[] = [];
  /** The servers that have received the token. */
  let told = new Set<string>();
  afterEach(() => {
    for (const server of servers.splice(0)) server.close().closeAllConnections();
    told = new Set();
    setTimeLimit(undefined);
  });

  function healthy(path: string, version = '1.19.2'): Reply | undefined {
    const all = ['a', 'b', 'c'].map((ID) => ({ ID, Address: `${ID}:1`, Leader: ID === 'a', Voter: true }));
    if (path.endsWith('raft/configuration')) return [200, { Servers: all }];
    if (!/autopilot\/(?:health|state)$/.test(path)) return undefined;
    return [
      200,
      { Servers: all.map(({ ID }) => ({ ID, Healthy: true, Version: version, LastTerm: 2, LastIndex: 9 })) },
    ];
  }
  async function serve(answer: Answer, pair?: { certificate: string; key: string }): Promise<string> {
    const listener: http.RequestListener = (request, response) => {
      if (JSON.stringify(request.headers).includes(TOKEN)) told.add(url);
      const path = request.url?.split('?')[0] ?? '';
      void Promise.resolve(answer(path)).then((reply) => {
        const [status, body, headers] = reply ?? healthy(path) ?? [404, ''];
        response.writeHead(status, headers).end(typeof body === 'string' ? body : JSON.stringify(body));
      });
    };
    const server = pair
      ? https.createServer({ cert: pair.certificate, key: pair.key }, listener)
      : http.createServer(listener);
    servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const url = `http${pair ? 's' : ''}://127.0.0.1:${(server.address() as AddressInfo).port}`;
    return url;
  }
  const open = (kind: HashicorpKind, url: string, more: Partial<Connection> = {}): LiveCluster =>
    openHashicorpCluster(kind, { endpoints: [url], clusterId: null, tls: null, token: TOKEN, ...more });
  const download = async (cluster: LiveCluster): Promise<string> => text((await cluster.takeSnapshot(ASK)).chunks());

  const deep = `${'['.repeat(200_000)}${']'.repeat(200_000)}`;
  const page = '<!DOCTYPE html><html>Please sign in</html>';
  const FOREIGN: Readonly<Record<string, Reply>> = {
    'a sign-in page': [200, page, { 'content-type': 'text/html' }],
    'a redirect to one': [302, '', { location: '/login' }],
    'a page for 404': [404, page],
    'deep nesting': [200, deep],
    'deep nesting in an error': [500, `{"errors":${deep}}`],
    'wrong types': [200, { Servers: [{ ID: 1 }], Results: [{ KV: { Key: 1 } }], Errors: 'none' }],
    'rows of wrong types': [200, [null, 7]],
    'a conflict without a reason': [409, {}],
  };
  for (const [name, reply] of Object.entries(FOREIGN))
    it(`reports ${name} as an error, for every call`, async () => {
      const url = await serve(() => reply);
      const key = Buffer.from('a');
      const kv = open('consul', url).kv();
      const calls = [
        ...[key, Buffer.from('/a')].map((each) => kv.get(each, { level: { kind: 'stale' }, ...ASK })),
        ...[kv.put(key, key, ASK), kv.delete(key, ASK), kv.cas(key, { kind: 'absent' }, key, ASK)],
        ...(['consul', 'nomad', 'vault'] as const).flatMap((kind) => {
          const cluster = open(kind, url);
          return [cluster.memberList(ASK), cluster.probe(ASK), download(cluster)];
        }),
      ];
      await Promise.all(calls.map((call, at) => assert.rejects(call, InspectorError, `call ${at}`)));
    });

  it('does not take a sign-in page for a snapshot, or for the confirmation of a change', async () => {
    const url = await serve((path) => healthy(path) ?? FOREIGN['a sign-in page']);
    await assert.rejects(download(open('vault', url)), /does not answer like Vault/);
    const removal = open('vault', url).changeMembership(
      { kind: 'remove', id: 'b' },
      { ...ASK, changeId: '', expectedIndex: null },
    );
    await assert.rejects(removal, /may or may not have taken effect/);
  });

  it('tells a rate limit from the report of an unhealthy cluster', async () => {
    const limited = await serve((path) => (path.includes('autopilot') ? [429, 'rate limit exceeded'] : undefined));
    await assert.rejects(open('consul', limited).memberList(ASK), isTransient);
    const unwell = await serve((path) => (path.includes('autopilot') ? [429, healthy(path)?.[1]] : undefined));
    assert.equal((await open('consul', unwell).memberList(ASK)).leader, 'a');
  });

  it('waits for a slow server if the operator has given the time', async function () {
    this.timeout(30_000);
    const url = await serve((path) =>
      path.endsWith('configuration') ? new Promise((done) => setTimeout(done, 2100, undefined)) : undefined,
    );
    setTimeLimit(30_000);
    assert.equal((await open('vault', url).memberList(ASK)).leader, 'a');
  });

  describe('a standby that redirects the snapshot', () => {
    const SNAPSHOT = '/v1/sys/storage/raft/snapshot';
    const node =
      (clusterId: string, snapshot: () => Reply): Answer =>
      (path) =>
        path === SNAPSHOT ? snapshot() : path === '/v1/sys/health' ? [200, { cluster_id: clusterId }] : undefined;
    const standbyOf = (active: string): Answer => node('own', () => [307, '', { location: `${active}${SNAPSHOT}` }]);
    const active = (clusterId = 'own'): Answer => node(clusterId, () => [200, 'state']);

    it('is followed only to a verified node of the same cluster', async function () {
      this.timeout(60_000);
      const [own, other] = await Promise.all(
        ['own', 'other'].map(async (id) => (await ClusterCertificates.make(id)).member('n')),
      );
      const through = async (target: string, more: Partial<Connection> = {}): Promise<string> =>
        download(
          open('vault', await serve(standbyOf(target), own), {
            tls: { ca: own?.ca ?? null, certificate: null, key: null },
            ...more,
          }),
        );
      assert.equal(await through(await serve(active(), own)), 'state');
      const refused = [
        [await serve(active(), other), /authority not known/, {}],
        [await serve(active()), /does not use TLS/, {}],
        [await serve(active('other'), own), /id of this cluster/, {}],
        [await serve(active(), own), /only the named endpoints/, { onlyEndpoints: true }],
      ] as const;
      await Promise.all(refused.map(([target, why, more]) => assert.rejects(through(target, more), why)));
      assert.deepEqual(
        refused.filter(([target]) => told.has(target)),
        [],
      );
    });

    it('behind a load balancer, is asked again until the active node answers', async () => {
      for (const isOwnAddress of [true, false]) {
        let asked = 0;
        const location = (): string => `${isOwnAddress ? url : 'http://127.0.0.1:1'}${SNAPSHOT}`;
        const url: string = await serve(
          node('own', () => (++asked < 4 ? [307, '', { location: location() }] : [200, 'state'])),
        );
        assert.equal(await download(open('vault', url)), 'state');
      }
    });
  });

  describe('before an upgrade', () => {
    async function refusals(kind: HashicorpKind, to: string, answer: Answer): Promise<string[]> {
      const cluster = open(kind, await serve(answer));
      const { obstacles } = await preflight(cluster, await cluster.memberList(ASK), to, ASK);
      return obstacles.map(({ rule, hint }) => `${rule}: ${hint}`);
    }
    const EDITIONS: Readonly<Record<HashicorpKind, readonly [from: string, to: string, Answer]>> = {
      consul: [
        '1.19.2',
        '1.20.1',
        (path) => (path === '/v1/agent/self' ? [200, { DebugConfig: { VersionMetadata: 'ent' } }] : undefined),
      ],
      nomad: ['1.9.7+ent', '1.10.1', () => undefined],
      vault: ['1.19.2', '2.0.1', (path) => (path === '/v1/sys/health' ? [200, { version: '1.19.2+ent' }] : undefined)],
    };
    for (const kind of ['consul', 'nomad', 'vault'] as const)
      it(`${kind}: Enterprise needs upgrade migration to be off, unless the version stays`, async () => {
        const [from, to, edition] = EDITIONS[kind];
        const servers =
          (settings: Reply): Answer =>
          (path) =>
            path.endsWith('autopilot/configuration') ? settings : (healthy(path, from) ?? edition(path));
        const on: Reply = [200, { DisableUpgradeMigration: false }];
        assert.match(
          (await refusals(kind, to, servers(on))).join(),
          new RegExp(`^upgrade-migration: .*${kind} operator`),
        );
        assert.match((await refusals(kind, to, servers([403, '']))).join(), /^upgrade-migration: It needs a token/);
        assert.deepEqual(await refusals(kind, to, servers([200, { data: { disable_upgrade_migration: true } }])), []);
        assert.deepEqual(await refusals(kind, from, servers(on)), []);
        const free: Answer = (path) =>
          path.endsWith('autopilot/configuration') ? on : healthy(path, from.replace('+ent', ''));
        assert.deepEqual(await refusals(kind, to, free), []);
      });

    it('a Consul that can hand over the leadership needs the right for it', async () => {
      const consul = async (version: string, Allow: boolean): Promise<LiveCluster> =>
        open(
          'consul',
          await serve((path) => (path.endsWith('authorize') ? [200, [{ Allow }]] : healthy(path, version))),
        );
      const denied = await consul('1.19.2', false);
      await assert.rejects(async () => denied.checkMayOperate?.(ASK), { hint: /operator = "write"/ });
      assert.match((await checkRights(denied, await denied.memberList(ASK), 5000)).checks[0]?.detail ?? '', /too few/);
      for (const cluster of [await consul('1.19.2', true), await consul('1.14.0', false)])
        await cluster.checkMayOperate?.(ASK);
    });

    it('a Vault that does not say how it is sealed may need keys, and its unseal command is checked', async () => {
      const vault = async (reply: Reply): Promise<LiveCluster> =>
        open('vault', await serve((path) => (path.endsWith('seal-status') ? reply : undefined)));
      const missing = { by: 'flag', command: '/no/unseal.sh' } as const;
      const silent = await vault([504, 'Gateway Timeout']);
      const { warnings } = await forecastUnsealing(silent, { by: 'flag', command: undefined });
      assert.match(warnings?.join() ?? '', /did not say how it is sealed.*--unseal-command/);
      assert.equal((await forecastUnsealing(silent, missing)).obstacles?.length, 1);
      const automatic = await forecastUnsealing(await vault([200, { recovery_seal: true, t: 3 }]), missing);
      assert.deepEqual([automatic.obstacles, automatic.warnings], [[], []]);
    });
  });
});
