import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { UnreachableError } from '../../../../../src/engine/errors.ts';
import { joinRules } from '../../../../../src/engine/products/hashicorp/join.ts';
import { openHashicorpCluster } from '../../../../../src/engine/products/hashicorp/live/hashicorp-cluster.ts';

const SERVER = { ID: 'a', Node: 's1', Address: '127.0.0.1:8300', Leader: true, Voter: true };
const ANSWERS: Readonly<Record<string, unknown>> = {
  '/v1/operator/raft/configuration': { Servers: [SERVER], Index: 1 },
  '/v1/operator/autopilot/health': { Servers: [{ ID: 'a', Healthy: true, LastTerm: 2, LastIndex: 9 }] },
  '/v1/agent/self': { Config: { Datacenter: 'dc1' } },
};

describe('endpoints of Consul and Vault', () => {
  const servers: http.Server[] = [];
  afterEach(() => {
    for (const server of servers.splice(0)) server.close().closeAllConnections();
  });

  async function serve(answers: Readonly<Record<string, unknown>>): Promise<string> {
    const server = http.createServer((request, response) => {
      const answer = answers[request.url ?? ''];
      if (typeof answer === 'function') return answer(response);
      response.statusCode = answer === undefined ? 404 : 200;
      response.end(JSON.stringify(answer ?? 'not found'));
    });
    servers.push(server);
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  it('names one of another product, also when the others answer', async () => {
    const [consul, other] = [await serve(ANSWERS), await serve({})];
    const open = (endpoints: string[]) => openHashicorpCluster('consul', { endpoints, clusterId: null, tls: null });
    assert.equal((await open([consul]).memberList({ timeoutMs: 2000 })).members.length, 1);
    await assert.rejects(
      open([consul, other]).memberList({ timeoutMs: 2000 }),
      new RegExp(`not-supported: ${other} does not answer like Consul`),
    );
  });

  it('does not believe an active node of Vault whose voters have long been silent', async () => {
    const voters = ['a', 'b', 'c'].map((id) => ({ node_id: id, address: id, voter: true, leader: id === 'a' }));
    const health = (id: string) => ({ id, healthy: id === 'a', last_contact: '1m', last_term: 2, last_index: 9 });
    const active = await serve({
      '/v1/sys/storage/raft/configuration': { data: { config: { servers: voters } } },
      '/v1/sys/storage/raft/autopilot/state': { data: { servers: { a: health('a'), b: health('b'), c: health('c') } } },
    });
    const cluster = openHashicorpCluster('vault', { endpoints: [active], clusterId: null, tls: null });
    await assert.rejects(cluster.memberList({ timeoutMs: 2000 }), /has lost contact with the majority/);
  });

  it('joins Vault by the name of its cluster address, if the certificate lacks the advertised one', async () => {
    const node = await serve({
      '/v1/sys/leader': { leader_address: 'https://192.0.2.1:8200' },
      '/v1/sys/storage/raft/join': async (response: http.ServerResponse) => {
        const { leader_tls_servername: name } = await json(response.req);
        response.writeHead(name === 'vault-0.internal' ? 200 : 500).end();
      },
    });
    const connection = { endpoints: [node], clusterId: null, tls: null };
    const list = { members: [{ isLeader: true, addresses: ['vault-0.internal:8201'] }] };
    assert.equal(await joinRules.vault.introduce({ settings: new Map() }, connection, { connection, list }), null);
  });

  describe('a read', () => {
    const RIGHTS = '/v1/internal/acl/authorize';
    const ALLOWED = [{ Allow: true }];
    const checkRights = (endpoints: string[], timeoutMs: number) =>
      openHashicorpCluster('consul', { endpoints, clusterId: null, tls: null }).checkMayOperate({ timeoutMs });

    it('takes the answer of an endpoint that needs more than its share of the time', async () => {
      const waiting: http.ServerResponse[] = [];
      const first = await serve({ [RIGHTS]: (response: http.ServerResponse) => waiting.push(response) });
      const second = await serve({ [RIGHTS]: () => waiting.pop()?.end(JSON.stringify(ALLOWED)) });
      await checkRights([first, second, await serve({ [RIGHTS]: () => undefined })], 3000);
      assert.deepEqual(waiting, []);
    });

    it('passes a silent endpoint, and closes the connection to it', async () => {
      const closed: Promise<unknown>[] = [];
      const silent = await serve({ [RIGHTS]: (response: http.ServerResponse) => closed.push(once(response, 'close')) });
      await checkRights([silent, await serve({ [RIGHTS]: ALLOWED })], 2000);
      assert.equal((await Promise.all(closed)).length, 1);
    });

    it('names the silent endpoint if the others refuse the connection', async () => {
      const [silent, down] = [await serve({ [RIGHTS]: () => undefined }), await serve({})];
      servers.pop()?.close();
      await assert.rejects(
        checkRights([silent, down], 1000),
        (error) => error instanceof UnreachableError && error.isSilent && error.message.includes(silent),
      );
    });
  });

  describe('a snapshot', () => {
    const NOT_YET = 'cannot take snapshot now, wait until the configuration entry at 9 has been applied';
    /** Fails with each of the reasons in turn, and then gives one. */
    const failing = (...reasons: string[]) =>
      serve({
        ...ANSWERS,
        '/v1/snapshot': (response: http.ServerResponse) =>
          response.writeHead(reasons.length > 0 ? 500 : 200).end(reasons.shift() ?? 'state'),
      });
    async function download(endpoints: string[], timeoutMs = 30_000): Promise<string> {
      const cluster = openHashicorpCluster('consul', { endpoints, clusterId: null, tls: null });
      let text = '';
      for await (const chunk of (await cluster.takeSnapshot({ timeoutMs })).chunks())
        text += Buffer.from(chunk).toString();
      return text;
    }

    it('comes through the next endpoint when one fails, and else the reason is named', async () => {
      assert.equal(await download([await failing('rpc error'), await failing()]), 'state');
      await assert.rejects(download([await failing('no space left')]), /HTTP 500, no space left/);
    });

    it('is waited for right after a change of members, as long as there is time', async () => {
      assert.equal(await download([await failing(NOT_YET)]), 'state');
      await assert.rejects(
        download([await failing(...Array<string>(9).fill(NOT_YET))], 3000),
        /members have just changed/,
      );
    });
  });

  it('an error that may have come after the entry was written leaves the outcome open, and is not asked again', async () => {
    let asked = 0;
    const losing = http.createServer((_, response) => {
      asked += 1;
      response.statusCode = 500;
      response.end('leadership lost while committing log');
    });
    servers.push(losing);
    await new Promise<void>((resolve) => losing.listen(0, '127.0.0.1', resolve));
    const url = `http://127.0.0.1:${(losing.address() as AddressInfo).port}`;
    const cluster = openHashicorpCluster('consul', { endpoints: [url, `${url}/`], clusterId: null, tls: null });
    const put = cluster.kv().put(Buffer.from('a'), Buffer.from('1'), { timeoutMs: 2000 });
    await assert.rejects(put, /put a: it may or may not have taken effect \(HTTP 500, leadership lost/);
    assert.equal(asked, 1);
  });
});
