import assert from 'node:assert/strict';
import http from 'node:http';
import { mock } from 'node:test';
import { systemClock } from '../../../../src/engine/raft/adapters/system-clock.ts';
import { JsonClient } from '../../../../src/engine/raft/client/json-client.ts';
import { SWEEP_MS } from '../../../../src/engine/raft/gateway/critical-instances.ts';
import { addLearner, CALL, EmbeddedMembers, promote } from '../../../helpers/embedded-members.ts';
import { cli, until } from '../../../helpers/lab.ts';
import { httpAt, startPlainGateway } from '../../../helpers/plain-gateway.ts';

const REGISTER = 'PUT agent/service/register';

describe('gateway', () => {
  let members: EmbeddedMembers;
  beforeEach(async () => (members = await EmbeddedMembers.create()));
  afterEach(() => members.end());

  it('checks a long list for duplicates', async () => {
    const { ask } = await startPlainGateway(members, { machine: 'config' });
    await ask('PUT config-schema/list', { type: 'array', uniqueItems: true });
    assert.equal(
      (
        await ask(
          'PUT config/list',
          Array.from({ length: 38_000 }, (_, id) => ({ id })),
        )
      ).status,
      200,
    );
    assert.equal((await ask('PUT config/list', [1, '1', [1], { 0: 1 }, null, 'null', [], {}])).status, 200);
    const { status, text } = await ask('PUT config/list', [{ a: 1, b: 2 }, 3, { b: 2, a: 1 }]);
    assert.deepEqual(
      [status, text],
      [400, 'the value must NOT have duplicate items (items ## 0 and 2 are identical)\n'],
    );
  });

  const twice = { type: 'array', items: { $ref: '#' } };
  for (const [what, schema, costly, cheap] of [
    ['time', { pattern: '^(a+)+$' }, `${'a'.repeat(60)}!`, 'aa'],
    ['memory', { anyOf: [twice, twice] }, JSON.parse(`${'['.repeat(60)}1${']'.repeat(60)}`), []],
  ])
    it(`fails only the write whose validation takes too much ${what}`, async () => {
      const { ask } = await startPlainGateway(members, { machine: 'config' });
      assert.equal((await ask('PUT config-schema/a/', schema)).status, 200);
      const answers = await Promise.all([ask('PUT config/a/costly', costly), ask('PUT config/a/cheap', cheap)]);
      answers.push(await ask('PUT config/a/later', cheap), await ask('GET config/a/costly'));
      assert.deepEqual(
        answers.map(({ status }) => status),
        [422, 200, 200, 404],
      );
    });

  it('takes small requests while large ones have used up their memory', async () => {
    const { ask, listen } = await startPlainGateway(members, { machine: 'config' });
    const piece = Buffer.alloc(1024 * 1024, ' ');
    const statuses: unknown[] = [];
    const uploads = Array.from({ length: 65 }, () =>
      http.request(`http://${listen}/v1/config/a`, { method: 'PUT' }, ({ statusCode }) => statuses.push(statusCode)),
    );
    for (const upload of uploads) upload.on('error', () => undefined).write(piece);
    await until('a refusal', () => statuses.includes(503));
    assert.equal((await ask('PUT config/a', 1)).status, 200);
    for (const upload of uploads) upload.destroy();
    await until('room again', async () => (await ask('PUT config/a', 'x'.repeat(500_000))).status === 200);
  });

  for (const role of ['leader', 'follower', 'learner'])
    it(`ends the long polls of a ${role} that is left alone, and claims no leader on any route`, async () => {
      const first = await startPlainGateway(members, { machine: 'config' });
      const listen = await members.address();
      const config = await members.config('n2', {
        machine: 'config',
        join: true,
        http: { listen, insecureLoopback: true },
      });
      const client = await members.client('admin', [first.config]);
      await addLearner(client, config);
      const second = { member: await members.start(config), ask: httpAt(listen) };
      if (role !== 'learner') await until('a vote', () => promote(client, 'n2').catch(() => null));
      const [{ ask }, other] = role === 'leader' ? [first, second] : [second, first];
      const { index } = (await first.ask('PUT config/a', 1)).body;
      const polls = ['config/a', 'config', 'config-history/a'].map((route) =>
        ask(`GET ${route}?index=${index}&wait=30s`),
      );
      const quiet = await ask(`GET config/a?index=${index}&wait=200ms`);
      assert.deepEqual([quiet.status, quiet.headers.get('x-consul-knownleader')], [200, 'true']);
      await members.stop(other.member);
      assert.deepEqual(
        (await Promise.all(polls)).map(({ status }) => status),
        [503, 503, 503],
      );
      await until('no leader', async () => (await ask('GET status/leader')).body === '');
      for (const route of [
        'status/leader',
        'status/peers',
        'raft/stats',
        'openapi.json',
        'nothing',
        'config/a?%73tale',
      ]) {
        const { headers } = await ask(`GET ${route}`);
        assert.equal(headers.get('x-consul-knownleader'), 'false', route);
        assert.ok(Number(headers.get('x-consul-lastcontact')) > 0, route);
      }
    });

  it('wakes the poll of a service that is registered in another case', async () => {
    const { ask } = await startPlainGateway(members, { machine: 'registry' });
    const poll = ask('GET health/service/WEB?index=1');
    assert.deepEqual((await ask('GET health/service/WEB')).body, []);
    await ask(REGISTER, { Name: 'Web' });
    assert.equal((await poll).body[0].Service.Service, 'Web');
  });

  it('asks mayCall about every service that an answer shows', async () => {
    const { ask } = await startPlainGateway(members, { machine: 'registry' }, (_caller, method, request) =>
      method === 'query' && Buffer.from(request).includes('"secret"') ? 'not yours' : null,
    );
    await ask(REGISTER, { Name: 'secret', Check: { TTL: '1h' } });
    for (const route of ['health/service/SECRET', 'health/checks/Secret', 'health/state/any', 'catalog/nodes'])
      assert.equal((await ask(`GET ${route}`)).status, 403, route);
  });

  it('keeps a socket path, a locality and the largest meta', async () => {
    const { ask } = await startPlainGateway(members, { machine: 'registry' });
    const Meta = Object.fromEntries(Array.from({ length: 64 }, (_, at) => [`k${at}`, 'v']));
    const given = { SocketPath: '/run/web.sock', Locality: { Region: 'north', Zone: 'a' }, Meta };
    for (const [field, value] of Object.entries(given)) {
      assert.equal((await ask(REGISTER, { Name: 'web', [field]: value })).status, 200, field);
      assert.deepEqual((await ask('GET health/service/web')).body[0].Service[field], value);
      assert.deepEqual((await ask('GET catalog/service/web')).body[0][`Service${field}`], value);
    }
  });

  it('registers an instance whatever else its registration holds', async () => {
    const { ask } = await startPlainGateway(members, { machine: 'registry' });
    const many = (count: number) => Object.fromEntries(Array.from({ length: count }, (_, at) => [`k${at}`, 'v']));
    const Check = { TTL: '1h', Status: 'passing' };
    const bodies = [
      { Token: 'secret', Kind: 'typical', Owner: { team: 'shop' }, Partition: 'default' },
      { Kind: 'connect-proxy', Proxy: { DestinationServiceName: 'web' }, Connect: { SidecarService: { Port: 1 } } },
      { Check: { ...Check, ID: 'own', ServiceID: 'web-1', OutputMaxSize: 4096, Timeout: 'soon' } },
      { Checks: [{ ...Check, HTTP: 'http://127.0.0.1:1/', Interval: '10s' }] },
      { Check: { ...Check, Notes: 7, DeregisterCriticalServiceAfter: 'never' } },
      { Check: { ...Check, Notes: 'n'.repeat(40_000) } },
      { Weights: {} },
      { Weights: { Passing: 70_000 }, Locality: 'north', TaggedAddresses: { lan: '127.0.0.1' }, SocketPath: 1 },
      { Meta: many(64), Weights: { Passing: 2 } },
      many(100),
    ];
    for (const [at, more] of bodies.entries()) {
      const { status, text } = await ask(REGISTER, { Name: `s${at}`, Port: 80, ...more });
      assert.equal(status, 200, `${at}: ${text}`);
      const { body, text: shown } = await ask(`GET health/service/s${at}?passing`);
      assert.deepEqual([body[0].Service.Port, body[0].Service.Weights], [80, { Passing: 1, Warning: 1 }]);
      assert.doesNotMatch(shown, /secret/);
    }
    assert.equal((await ask(REGISTER, { Name: 'brief', Check: { TTL: '0s' } })).status, 200);
  });

  it('ignores the parameters and the fields of a report that it does not know', async () => {
    const { ask } = await startPlainGateway(members, { machine: 'registry' });
    const others = '?dc=dc1&partition=default&own=1&own=2';
    const status = async () => (await ask('GET health/checks/web')).body[0]?.Status;
    await ask(REGISTER + others, { Name: 'web', Check: { TTL: '1h' } });
    assert.equal(await status(), 'critical');
    await ask(`PUT agent/check/update/service:web${others}`, { Status: 'warning', Note: 'slow' });
    assert.equal(await status(), 'warning');
    await ask(`PUT agent/check/pass/service:web${others}`);
    for (const query of ['passing=yes', 'hash=a', 'own=1&own=2', 'max_stale=long', 'near=_agent'])
      assert.equal((await ask(`GET health/service/web?${query}`)).body[0].Checks[0].Status, 'passing', query);
    await ask(`PUT agent/service/deregister/web${others}`);
    assert.equal(await status(), undefined);
  });

  it('refuses every request that is meant for another datacenter or partition', async () => {
    const { ask } = await startPlainGateway(members, { machine: 'registry' });
    await ask(REGISTER, { Name: 'web', Check: { TTL: '1h' } });
    const before = (await ask('GET health/state/any')).body;
    const requests: [string, object?][] = [
      [REGISTER, { Name: 'other', Check: { TTL: '1h' } }],
      ['PUT agent/service/deregister/web'],
      ...['pass', 'warn', 'fail'].map((word): [string] => [`PUT agent/check/${word}/service:web`]),
      ['PUT agent/check/update/service:web', { Status: 'passing' }],
      ['POST raft/join', { ID: 'n9', Addr: '127.0.0.1:1' }],
      ...['agent/self', 'agent/service/web', 'status/leader', 'raft/stats'].map((path): [string] => [`GET ${path}`]),
    ];
    for (const [request, body] of requests) {
      for (const query of ['dc=dc2', 'datacenter=dc2', 'partition=a'])
        assert.equal((await ask(`${request}?${query}`, body)).status, 400, `${request}?${query}`);
      assert.equal((await ask(request, body, { 'x-consul-partition': 'a' })).status, 400, request);
    }
    assert.equal((await ask(REGISTER, { Name: 'other', Partition: 'a' })).status, 400);
    assert.deepEqual((await ask('GET health/state/any')).body, before);
  });

  it('refuses what would mislead a reader', async () => {
    const { ask } = await startPlainGateway(members, { machine: 'registry' });
    for (const [more, says] of [
      [{ Address: '0.0.0.0' }, /others can reach/],
      [{ Check: { HTTP: 'http://127.0.0.1:1/', Interval: '10s' } }, /runs no checks/],
      [{ Checks: [{ Args: ['true'], TTL: '' }] }, /runs no checks/],
      [{ Meta: { 'consul-gateway-0': '{}' } }, /reserved/],
      [{ Checks: Array.from({ length: 400_000 }, () => 1) }, /at most 32/],
    ] as const) {
      const { status, text } = await ask(REGISTER, { Name: 'web', ...more });
      assert.equal(status, 400, text);
      assert.match(text, says);
    }
    for (const query of ['dc=dc2', 'peer=a', 'partition=a', 'ns=*', 'passing=1&passing=0', 'stale&consistent'])
      assert.equal((await ask(`GET health/service/web?${query}`)).status, 400, query);
    assert.equal((await ask('GET kv/a')).status, 501);
    await ask(REGISTER, { Name: 'web' }, { 'x-consul-namespace': 'team' });
    assert.deepEqual((await ask('GET catalog/services')).body, {});
    assert.deepEqual((await ask('GET catalog/services?ns=team')).body, { web: [] });
  });

  it('removes only the instances that stay critical for as long as they asked', async () => {
    const [nowMs, after] = [systemClock.nowMs.bind(systemClock), systemClock.after.bind(systemClock)];
    let [aheadMs, sweeps] = [0, 0];
    mock.method(systemClock, 'nowMs', () => nowMs() + aheadMs);
    mock.method(systemClock, 'after', (ms: number, run: () => void) => {
      if (ms === SWEEP_MS) sweeps += 1;
      return after(ms === SWEEP_MS ? 20 : ms, run);
    });
    try {
      const { ask, member, config } = await startPlainGateway(members, { machine: 'registry' });
      const register = (Name: string, wait: string) =>
        ask(`${REGISTER}?ns=a/b`, { Name, Check: { TTL: '1h', DeregisterCriticalServiceAfter: wait } });
      const report = (word: string, id: string) => ask(`PUT agent/check/${word}/service:${id}?ns=a/b&note=${aheadMs}`);
      const leftAfter = async (ms: number): Promise<string> => {
        aheadMs += ms;
        const wanted = sweeps + 3;
        await until('a sweep', () => sweeps >= wanted);
        return Object.keys((await ask('GET catalog/services?ns=a/b')).body).join(' ');
      };
      await leftAfter(0);
      for (const [id, wait] of Object.entries({ again: '10m', dead: '10m', flaps: '10m', never: '0s' })) {
        await register(id, wait);
        for (const word of ['pass', 'fail']) await report(word, id);
      }
      await register('new', '10m');
      assert.equal(await leftAfter(400_000), 'again dead flaps never new');
      await register('again', '10m');
      await report('fail', 'dead');
      for (const word of ['pass', 'fail']) await report(word, 'flaps');
      assert.equal(await leftAfter(400_000), 'again flaps never new');
      await members.stop(member);
      await members.start(config);
      await until('an answer', () => ask('GET catalog/services').catch(() => null));
      await leftAfter(0);
      assert.equal(await leftAfter(400_000), 'again flaps never new');
      assert.equal(await leftAfter(400_000), 'never new');
    } finally {
      await members.end();
      mock.restoreAll();
    }
  });

  it('marks a list that it cuts short', async () => {
    const { ask } = await startPlainGateway(members, { machine: 'registry' });
    // Every check repeats the tags, so each instance takes a megabyte of the answer.
    const Tags = Array.from({ length: 64 }, (_, at) => String(at).padEnd(512));
    const Checks = Array.from({ length: 32 }, () => ({ TTL: '1h' }));
    for (let at = 0; at < 30; at++) await ask(REGISTER, { Name: 'web', ID: `w${at}`, Tags, Checks });
    const [health, catalog] = [await ask('GET health/service/web'), await ask('GET catalog/service/web')];
    assert.deepEqual([health.body.length < 30, health.headers.get('x-truncated')], [true, 'true']);
    assert.deepEqual([catalog.body.length, catalog.headers.get('x-truncated')], [30, null]);
  });

  it('has metrics of the registry without a gateway too, and after a restart', async () => {
    const listen = await members.address();
    const config = await members.founder({ machine: 'registry', metrics: { listen } });
    const member = await members.start(config);
    const client = new JsonClient(await members.client('admin', [config]));
    const register = { op: 'register', service: 'web', address: '', checks: [{ status: 'passing' }, {}] };
    for (const more of [{ id: 'a' }, { id: 'b' }, { id: 'a', ns: 'team' }, { id: 'c', service: 'gone' }])
      await client.do({ ...register, ...more }, CALL);
    await client.do({ op: 'report', check: 'service:a:2', status: 'warning' }, CALL);
    const { index } = await client.do({ op: 'deregister', id: 'c' }, CALL);
    const countsIn = (text: string) => {
      const samples = [...text.matchAll(/^raft_registry_(\w+)\{(?:status="(\w+)")?.* (\d+)$/gm)];
      return (
        samples.length > 0 && Object.fromEntries(samples.map(([, name, status, n]) => [status ?? name, Number(n)]))
      );
    };
    const scrape = async () =>
      countsIn(await (await fetch(`http://${listen}/metrics`, { headers: { connection: 'close' } })).text());
    const expected = { index, services: 2, instances: 3, passing: 3, warning: 1, critical: 2 };
    assert.deepEqual(await until('a count', scrape), expected);
    const listed = await cli('member', 'list', '--format', 'prom', ...(await members.words([config])));
    assert.deepEqual(countsIn(listed.stdout), expected);
    await members.stop(member);
    const again = await members.start(config);
    await until('the log is applied', () => again.status().appliedIndex >= Number(index));
    assert.deepEqual(await until('a count', scrape), expected);
  });
});
