import assert from 'node:assert/strict';
import { SignJWT, UnsecuredJWT } from 'jose';
import { JwtTokens, judgeBy, KeySet } from '../../../../src/engine/raft/access/jwt-tokens.ts';
import { requestKeys } from '../../../../src/engine/raft/access/request-keys.ts';
import { encodeKvWatch } from '../../../../src/engine/raft/native/kv-messages.ts';
import { inSeconds, ISSUER, tokenIssuer } from '../../../helpers/token-issuer.ts';

const tokensOf = (keys: KeySet): JwtTokens =>
  new JwtTokens(keys.find, { issuer: ISSUER, audience: 'shop', rolesClaim: 'roles' }, requestKeys('kv'));

describe('tokens', () => {
  it('are refused unless a trusted key signed them for this cluster and a limited time', async () => {
    const { sign, keySet } = await tokenIssuer();
    const tokens = tokensOf(new KeySet(() => keySet, assert.fail));
    const claims = { iss: ISSUER, aud: 'shop', exp: inSeconds(60), roles: 'operate' };
    const refused = [
      new UnsecuredJWT(claims).encode(),
      await new SignJWT(claims).setProtectedHeader({ alg: 'HS256', kid: 'first' }).sign(Buffer.from(keySet)),
      await sign('read', { exp: undefined }),
      await sign('read', { iss: 'urn:other' }),
      await sign('read', { nbf: inSeconds(300) }),
      await sign('read'.repeat(3000)),
      'nonsense',
    ];
    for (const token of refused) await assert.rejects(tokens.verify(token), { rule: 'token-invalid' });
    assert.equal((await tokens.verify(await sign('read', { nbf: inSeconds(5) }))).subject, 'billing');
  });

  it('follow a rotation of keys that have no kid', async () => {
    const [old, next, stranger] = [await tokenIssuer(null), await tokenIssuer(null), await tokenIssuer(null)];
    let text = old.keySet;
    const keys = new KeySet(() => text, assert.fail);
    const tokens = tokensOf(keys);
    await tokens.verify(await old.sign('read'));
    text = JSON.stringify({
      keys: [old, next].flatMap(({ keySet }) => (JSON.parse(keySet) as { keys: unknown[] }).keys),
    });
    for (const { sign } of [next, old]) assert.equal((await tokens.verify(await sign('read'))).subject, 'billing');
    await assert.rejects(tokens.verify(await stranger.sign('read')), { rule: 'token-invalid' });
    await assert.rejects(tokens.verify(await next.sign('read', { aud: 'other' })), { rule: 'token-invalid' });
    text = next.keySet;
    await keys.refresh(0);
    await assert.rejects(tokens.verify(await old.sign('read')), { rule: 'token-invalid' });
  });

  it('follow a rotation of keys, outlast an outage of their source, and do not flood it', async () => {
    const [first, second] = [await tokenIssuer(), await tokenIssuer('second')];
    const source = { text: 'down', reads: 0, outages: 0 };
    const keys = new KeySet(
      () => (source.reads++, source.text),
      () => source.outages++,
    );
    const tokens = tokensOf(keys);
    const serve = (text: string): Promise<void> => ((source.text = text), keys.refresh(0));
    await assert.rejects(tokens.verify(await first.sign('read')), { rule: 'token-keys' });
    for (const text of [first.keySet, 'down', 'down']) await serve(text);
    await tokens.verify(await first.sign('read'));
    await serve(second.keySet);
    await tokens.verify(await second.sign('read'));
    const withdrawn = await first.sign('read');
    await Promise.all(
      Array.from({ length: 20 }, () => assert.rejects(tokens.verify(withdrawn), { rule: 'token-invalid' })),
    );
    source.text = first.keySet;
    await tokens.verify(withdrawn);
    assert.equal(source.outages, 2);
    assert.ok(source.reads < 10);
  });
});

describe('roles', () => {
  const cases = [
    ['openid read', 'query', 'a', true],
    ['read', 'propose', 'a', false],
    ['write', 'watch', '', true],
    ['write', 'readSnapshot', '', false],
    ['operate', 'propose', 'a', true],
    [['write:a b/'], 'propose', 'a b/c', true],
    ['read write:a/', 'propose', 'b', false],
    ['read:a/', 'watch', 'a', false],
    ['write:', 'propose', 'a', false],
    ['operate:a/', 'transfer', '', false],
    [{ operate: true }, 'query', 'a', false],
  ] as const;
  for (const [claim, method, key, isAllowed] of cases)
    it(`${JSON.stringify(claim)} ${isAllowed ? 'may' : 'may not'} ${method} "${key}"`, () =>
      assert.equal(judgeBy(claim)(method, () => Buffer.from(key)) === null, isAllowed));
});

describe('the key of a request', () => {
  const cases = [
    ['config', { op: 'set', key: 'a/b' }, 'a/b'],
    ['config', { op: 'list', key: 'a/b' }, ''],
    ['config', { op: 'schema', prefix: 'a/' }, ''],
    ['jobs', { op: 'assign', runner: 'r' }, ''],
    ['jobs', { op: 'list', prefix: 'a/' }, 'a/'],
    ['registry', { op: 'services' }, 'default/'],
    ['registry', { op: 'services', ns: 'team/x' }, 'team%2Fx/'],
    ['registry', { expired: [] }, ''],
    ['kv', { key: 'a' }, ''],
    [null, { op: 'set', key: 'a' }, ''],
  ] as const;
  for (const [machine, request, key] of cases)
    it(`${machine}: ${JSON.stringify(request)} is "${key}"`, () =>
      assert.equal(Buffer.from(requestKeys(machine)('propose', Buffer.from(JSON.stringify(request)))).toString(), key));

  it('of a watch is known only for rows that are named after keys', () => {
    const keyOf = (rows: string): string =>
      Buffer.from(
        requestKeys('config')('watch', encodeKvWatch({ prefix: Buffer.from(rows), fromRevision: null })),
      ).toString();
    assert.deepEqual(['value/a/', 'history/a/', 'val'].map(keyOf), ['a/', '', '']);
  });
});
