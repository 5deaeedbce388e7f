import assert from 'node:assert/strict';
import { RaftClient } from '../../src/engine/raft/client/raft-client.ts';
import { ensureBuilt } from '../helpers/cli.ts';
import { TestLab, until } from '../helpers/lab.ts';

describe('live: configuration by HTTP', function () {
  this.timeout(120_000);
  let lab: TestLab;
  let calls = 0;
  let gateways: (string | undefined)[];

  before(async () => {
    ensureBuilt();
    lab = await TestLab.up(3, '--sm', 'config');
    gateways = (await lab.status()).members.map(({ http }) => http);
  });
  after(() => lab?.end());

  /** Each call goes to the next member. */
  const ask = async (method: string, place: string, body?: unknown) => {
    const sent = body === undefined ? {} : { body: JSON.stringify(body) };
    const response = await fetch(`http://${gateways[calls++ % 3]}/v1/${place}`, { method, ...sent });
    const text = await response.text();
    const isJson = response.headers.get('content-type') === 'application/json';
    return { status: response.status, index: response.headers.get('x-index'), body: isJson ? JSON.parse(text) : text };
  };

  it('sets, reads, compares versions, keeps a history and deletes', async () => {
    const first = await ask('PUT', 'config/db/main', { url: 'a' });
    assert.deepEqual([first.status, first.body.version], [200, 1]);
    const moved = await ask('PUT', 'config/db/main?expected=0', { url: 'b' });
    assert.deepEqual([moved.status, moved.body], [409, 'db/main has version 1, not 0\n']);
    assert.equal((await ask('PUT', 'config/db/main?expected=1', { url: 'b' })).body.version, 2);
    const read = await ask('GET', 'config/db/main');
    assert.deepEqual([read.body.value, read.index], [{ url: 'b' }, String(read.body.index)]);
    assert.deepEqual((await ask('GET', 'config/db/main?version=1')).body.value, { url: 'a' });
    assert.deepEqual(
      (await ask('GET', 'config?prefix=db/')).body.items.map(({ key }: { key: string }) => key),
      ['db/main'],
    );
    assert.equal((await ask('DELETE', 'config/db/main')).status, 200);
    assert.equal((await ask('GET', 'config/db/main')).status, 404);
    assert.equal((await ask('GET', 'config-history/db/main')).body.versions.length, 3);
  });

  it('shows a write at every member at once, though each has answered the same question before', async () => {
    for (let value = 0; value < 30; value++) {
      await ask('PUT', 'config/fresh', value);
      const reads = await Promise.all(gateways.map(() => ask('GET', 'config/fresh')));
      assert.deepEqual(
        reads.map(({ body }) => body.value),
        [value, value, value],
      );
    }
  });

  it('answers long polls when their prefix or key changes, and not for others', async () => {
    const { index } = await ask('GET', 'config?prefix=app/');
    const byPrefix = Promise.all(Array.from({ length: 300 }, () => ask('GET', `config?prefix=app/&index=${index}`)));
    const byKey = ask('GET', `config/app/a?index=${(await ask('GET', 'config/app/a')).index}`);
    await ask('PUT', 'config/apple', 0);
    const put = await ask('PUT', 'config/app/a', 1);
    assert.deepEqual(new Set((await byPrefix).map((poll) => poll.index)), new Set([put.index]));
    assert.equal((await byKey).body.value, 1);
    assert.equal((await ask('GET', `config?prefix=app/&index=${put.index}&wait=50ms`)).index, put.index);
    const emptied = ask('GET', `config?prefix=app/&index=${put.index}`);
    await ask('DELETE', 'config/app/a');
    assert.deepEqual((await emptied).body.items, []);
  });

  it('keeps a request past a limit out of the log', async () => {
    const before = await lab.settled();
    assert.equal((await ask('PUT', 'config/large', 'x'.repeat(600 * 1024))).status, 413);
    assert.equal((await ask('DELETE', `config/${'k'.repeat(901)}`)).status, 400);
    // A refusal by the state machine would be kept for the session, and so change the hash.
    assert.equal((await lab.settled()).members[0]?.stateHash, before.members[0]?.stateHash);
  });

  it('refuses what it could not store also when the gateway is bypassed, and goes on', async () => {
    const client = new RaftClient({ ...lab.connection, exactlyOnce: true });
    try {
      for (const [command, says] of [
        [`{"op":"set","key":"d","value":${'['.repeat(20_000)}${']'.repeat(20_000)}}`, /nested/],
        ['{"op":"set","key":"d","value":[1e999]}', /too large/],
        [`{"op":"schema","prefix":"d","schema":{"title":"${'x'.repeat(1_500_000)}"}}`, /at most/],
      ] as const) {
        const { result } = await client.propose(Buffer.from(command), { timeoutMs: 60_000 });
        assert.match(Buffer.from(result).toString(), says);
      }
    } finally {
      client.close();
    }
  });

  it('ends a page of large values early', async () => {
    for (let key = 0; key < 10; key++) await ask('PUT', `config/large/${key}`, 'x'.repeat(500_000));
    const [first, second] = [
      await ask('GET', 'config?prefix=large/'),
      await ask('GET', 'config?prefix=large/&after=large/7'),
    ];
    assert.deepEqual(
      [first, second].map(({ body }) => [body.items.length, body.more]),
      [
        [8, true],
        [2, false],
      ],
    );
    assert.equal(first.index, second.index, 'the first page tells of changes on later ones');
  });

  it('takes only values that the schema allows', async () => {
    const schema = { type: 'object', required: ['port'], properties: { port: { type: 'integer' } } };
    assert.equal((await ask('PUT', 'config-schema/web/', schema)).status, 200);
    const wrong = await ask('PUT', 'config/web/front', { port: 'x' });
    assert.deepEqual([wrong.status, wrong.body], [400, 'the value/port must be integer\n']);
    assert.equal((await ask('PUT', 'config/web/front', { port: 80 })).status, 200);
    assert.equal((await ask('PUT', 'config-schema/web/', { type: 'nonsense' })).status, 400);
    assert.equal((await ask('PUT', 'config-schema/web/', null)).status, 200);
    assert.equal((await ask('PUT', 'config/web/front', 'anything')).status, 200);
  });

  it('says what is wrong with a request', async () => {
    const wrong = [
      ['GET', 'nothing', undefined, 404, /openapi/],
      ['POST', 'config/a', 1, 405, /takes GET, PUT, DELETE/],
      ['PUT', 'config/a', undefined, 400, /the value, as JSON/],
      ['PUT', 'config/a?expected=x', 1, 400, /expected/],
      ['PUT', 'config/a?expect=5', 1, 400, /expect/],
      ['PUT', 'config-schema/a?expected=5', {}, 400, /expected/],
      ['PUT', 'config/a', JSON.parse('['.repeat(300) + ']'.repeat(300)), 400, /nested/],
      ['PUT', 'config-schema/a', { $async: true, type: 'integer' }, 400, /\$async/],
      ['PUT', 'config-schema/a', { $ref: '#' }, 400, /cannot be used/],
      ['GET', 'config/%ff', undefined, 400, /encoded/],
      ['PUT', 'config/a', 'x'.repeat(1024 * 1024), 413, /at most/],
      ['PUT', 'config/a', 'x'.repeat(600 * 1024), 413, /at most/],
    ] as const;
    for (const [method, place, body, status, says] of wrong) {
      const got = await ask(method, place, body);
      assert.equal(got.status, status, `${method} ${place}: ${got.body}`);
      assert.match(got.body, says);
    }
    const { body } = await ask('GET', 'openapi.json');
    assert.deepEqual(Object.keys(body.paths['/v1/config/{key}']).sort(), ['delete', 'get', 'put']);
    assert.equal((await fetch(`http://${gateways[0]}//`)).status, 400);
  });

  it('says of a stale answer that there is no leader, and since when', async () => {
    await lab.order({ kind: 'kill', ids: ['n2', 'n3'], signal: 'SIGKILL' });
    await until('an answer that knows no leader', async () => {
      const { headers } = await fetch(`http://${gateways[0]}/v1/config/fresh?stale`);
      return headers.get('x-consul-knownleader') === 'false' && Number(headers.get('x-consul-lastcontact')) > 0;
    });
  });
});
