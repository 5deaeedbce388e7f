import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { Caller, MayCall } from '../../../src/engine/raft/ports/caller.ts';
import { askGateway, CALL, EmbeddedMembers } from '../../helpers/embedded-members.ts';
import { ISSUER, tokenIssuer } from '../../helpers/token-issuer.ts';
import { until } from '../../helpers/until.ts';

const OPEN_ROUTES = ['/v1/status/leader', '/v1/status/peers', '/v1/raft/stats', '/v1/agent/self'];
const BODIES: Readonly<Record<string, object>> = {
  '/v1/agent/service/register': { Name: 'web' },
  '/v1/raft/join': { ID: 'n2', Addr: '127.0.0.1:9' },
};

describe('library: mayCall at the HTTP gateway', () => {
  let members: EmbeddedMembers;
  beforeEach(async () => (members = await EmbeddedMembers.create()));
  afterEach(() => members.end());

  async function serve(machine: string, mayCall: MayCall, more: object = {}) {
    const listen = await members.address();
    const config = await members.founder({ machine, http: { listen }, ...more });
    const member = await members.start(config, { mayCall });
    await until('a leader', () => member.status().commitIndex > 1, 30_000);
    const as = async (name: string) => {
      const tls = await members.certificates.client(name);
      return (line: string, options?: { body?: unknown; token?: string }) => askGateway(listen, tls, line, options);
    };
    return { config, member, as };
  }

  for (const machine of ['config', 'registry'])
    it(`refuses every route of ${machine} but the status to a caller who may do nothing`, async () => {
      const { member, as } = await serve(machine, ({ name }) => (name === 'guest' ? 'guests may do nothing' : null));
      const guest = await as('guest');
      const { paths } = JSON.parse((await guest('GET /v1/openapi.json')).text) as { paths: Record<string, object> };
      const before = member.status().lastEntry;
      assert.ok(Object.keys(paths).length >= 8);
      for (const [route, methods] of Object.entries(paths))
        for (const method of Object.keys(methods)) {
          const line = `${method.toUpperCase()} ${route.replace(/\{\w+\}/, 'a')}`;
          const body = BODIES[route] ?? { Status: 'passing' };
          const { status, text } = await guest(line, ['put', 'post'].includes(method) ? { body } : {});
          if (OPEN_ROUTES.includes(route)) assert.equal(status, 200, line);
          else assert.deepEqual([status, text], [403, 'guests may do nothing\n'], line);
        }
      assert.deepEqual(member.status().lastEntry, before);
      assert.ok(members.refusals.includes('n1 http:rights guest'));
    });

  it('judges the real caller and the bytes for the machine, and not the member that passes a write on', async () => {
    const { config, as } = await serve('config', ({ kind, name }, _method, request) => {
      const { key = '' } = JSON.parse(Buffer.from(request).toString() || '{}') as { key?: string };
      return kind === 'client' && (name === 'admin' || key.startsWith(`${name}/`)) ? null : 'not yours';
    });
    const [admin, billing, shipping] = [await as('admin'), await as('billing'), await as('shipping')];
    assert.equal((await admin('PUT /v1/config-schema/billing/', { body: { type: 'number' } })).status, 200);
    assert.equal((await billing('PUT /v1/config/billing/a', { body: 1 })).status, 200);
    assert.equal((await billing('GET /v1/config/billing/a')).status, 200);
    // The reply is cached by now, and the schema would refuse the text: neither may show.
    assert.equal((await shipping('GET /v1/config/billing/a?stale')).status, 403);
    assert.equal((await shipping('PUT /v1/config/billing/a', { body: 'text' })).status, 403);

    const pretending = await members.client('shipping', [config], { isJudged: true });
    await assert.rejects(pretending.takeSnapshot(CALL), { rule: 'not-authorized' });
  });

  it('ends a long poll without the value when the right was withdrawn during the wait', async () => {
    const reader = { isAllowed: true, calls: 0 };
    const { as } = await serve('config', ({ name }) =>
      name !== 'reader' || (reader.calls++, reader.isAllowed) ? null : 'withdrawn',
    );
    const admin = await as('admin');
    const { index } = JSON.parse((await admin('PUT /v1/config/a', { body: 1 })).text) as { index: number };
    const poll = (await as('reader'))(`GET /v1/config/a?index=${index}&wait=1m&stale`);
    await until('the poll waits', () => reader.calls > 0, 30_000);
    reader.isAllowed = false;
    await admin('PUT /v1/config/a', { body: 2 });
    assert.deepEqual(await poll, { status: 403, text: 'withdrawn\n' });
  });

  it('names the subject of the token, and refuses when mayCall throws', async () => {
    const { keySet, sign } = await tokenIssuer();
    fs.writeFileSync(members.path('keys.json'), keySet);
    const callers: Caller[] = [];
    const mayCall: MayCall = (caller, method) => {
      callers.push(caller);
      if (method === 'propose') throw new Error('a bug in the rules');
      return null;
    };
    const { member, as } = await serve('config', mayCall, {
      auth: { keys: members.path('keys.json'), issuer: ISSUER },
    });
    const [web, token] = [await as('web'), await sign('write')];
    assert.equal((await web('GET /v1/config/a', { token })).status, 404);
    assert.deepEqual(callers, [{ kind: 'client', name: 'web', subject: 'billing' }]);
    const before = member.status().lastEntry;
    assert.equal((await web('PUT /v1/config/a', { token, body: 1 })).status, 403);
    assert.deepEqual(member.status().lastEntry, before);
  });
});
