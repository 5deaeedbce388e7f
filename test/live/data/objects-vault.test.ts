import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import crypto from 'node:crypto';
import fs from 'node:fs';
import { KvMount } from '../../../src/engine/products/hashicorp/live/vault-kv.ts';
import { RunningCli } from '../../helpers/cli-process.ts';
import { HashicorpServers } from '../../helpers/hashicorp-servers.ts';
import { until } from '../../helpers/lab.ts';
import { BackedUpServer, SECRET, serversIn } from './objects.ts';
import { tool } from './stores.ts';

const OLD = { password: `${SECRET}-old` };
const NEW = { password: `${SECRET}-new` };
const ODD_NAME = 'a b?c#d%e/ü';
const EXACT = `{"big":12345678901234567890,"price":1.10,"word":"${SECRET} \\"}"}`;

describe('live: kv restore for Vault', function () {
  this.timeout(240_000);
  const vault = new BackedUpServer('vault');
  const put = (path, data) => vault.call('POST', `secret/data/${path}`, { data });
  const get = async (path) => (await vault.call('GET', `secret/data/${path}`))?.data.data ?? null;
  let point, confirm;

  async function createToken(name, rules, more = {}) {
    const policy = Object.entries(rules).map(
      ([path, may]) => `path "${path}" { capabilities = ${JSON.stringify(may)} }`,
    );
    await vault.call('POST', `sys/policies/acl/${name}`, { policy: policy.join('\n') });
    const { auth } = await vault.call('POST', 'auth/token/create', { policies: [name], ...more });
    vault.keepToken(name, auth.client_token);
  }

  before(async () => {
    for (const [path, version] of Object.entries({ secret: '2', 'team/v1': '1', dropped: '2' }))
      await vault.call('POST', `sys/mounts/${path}`, { type: 'kv', options: { version } });
    for (const mount of ['secret', 'dropped'])
      await until('a mount', () => vault.call('POST', `${mount}/data/db`, { data: OLD }).catch(() => null), 30_000);
    const odd = `shop/${encodeURIComponent(ODD_NAME).replace('%2F', '/')}`;
    const deleted = [
      'shop/deleted',
      odd,
      'shopping',
      'narrow/deleted',
      'late',
      'killed',
      'last',
      'reborn',
      'rotated',
      'lone',
    ];
    const overwritten = ['shop/overwritten', 'narrow/overwritten', 'single'];
    for (const path of [...deleted, ...overwritten, 'shop/destroyed', 'shop/purged', 'shop/kept']) await put(path, OLD);
    await vault.call('POST', 'secret/metadata/shop/purged', { custom_metadata: { owner: 'shop' }, max_versions: 4 });
    await vault.call('POST', 'secret/metadata/single', { max_versions: 1 });
    for (const name of ['deleted', 'overwritten', 'rewritten']) await vault.call('POST', `team/v1/app/${name}`, EXACT);
    await createToken('narrow', { 'secret/data/narrow/*': ['read', 'update', 'delete'] }, { no_default_policy: true });
    await createToken('reader', { 'secret/data/narrow/*': ['read'] });
    await createToken('admin', { '*': ['create', 'read', 'update', 'delete', 'list'] });
    tool(['snapshot', 'save', '-o', vault.at('night.snap'), ...vault.cluster()]);
    point = await vault.moment();

    for (const path of deleted) await vault.call('DELETE', `secret/data/${path}`);
    for (const path of overwritten) await put(path, NEW);
    await vault.call('POST', 'secret/destroy/shop/destroyed', { versions: [1] });
    await vault.call('DELETE', 'secret/metadata/shop/purged');
    for (const name of ['deleted', 'rewritten']) await vault.call('DELETE', `team/v1/app/${name}`);
    await vault.call('POST', 'team/v1/app/overwritten', NEW);
    await vault.call('DELETE', 'sys/mounts/dropped');
    await createToken('young', { '*': ['create', 'read', 'update', 'list'] });
    confirm = ['--confirm', (await vault.call('GET', 'sys/health')).cluster_id];
    await vault.shipped();
  });

  describe('main journey', () => {
    it('brings back deleted, destroyed and overwritten secrets of version 2, and undoes that', async () => {
      const preview = vault.restore(['--prefix', 'secret/shop', '--before', point, '--overwrite']);
      assert.deepEqual(preview.actions, {
        [`secret/shop/${ODD_NAME}`]: 'create',
        'secret/shop/deleted': 'create',
        'secret/shop/destroyed': 'create',
        'secret/shop/kept': 'present',
        'secret/shop/overwritten': 'overwrite',
        'secret/shop/purged': 'create',
      });
      assert.deepEqual([preview.rules, await get('shop/deleted')], [[], null]);

      const done = vault.type(preview.next[0]);
      assert.deepEqual([done.data.state, done.actions], ['restored', preview.actions]);
      for (const name of ['deleted', 'destroyed', 'overwritten', 'purged'])
        assert.deepEqual(await get(`shop/${name}`), OLD);
      const { custom_metadata, max_versions } = (await vault.call('GET', 'secret/metadata/shop/purged')).data;
      assert.deepEqual([custom_metadata, max_versions, await get('shopping')], [{ owner: 'shop' }, 4, null]);
      const digest = crypto.hash('sha256', JSON.stringify(OLD), 'base64');
      assert.ok(!fs.readFileSync(done.data.journal, 'utf8').includes(digest));

      await put('shop/destroyed', OLD);
      // Versions show whose write it is, so a colleague's token will do.
      const undone = vault.undo(done.data.journal, ['--execute'], 0, 'admin');
      assert.equal(undone.actions['secret/shop/destroyed'], 'changed');
      const now = await Promise.all(
        ['deleted', 'destroyed', 'overwritten', 'purged'].map((name) => get(`shop/${name}`)),
      );
      assert.deepEqual(now, [null, OLD, NEW, null]);
      const again = vault.type(done.next[0]);
      assert.deepEqual([again.data.state, again.actions['secret/shop/overwritten']], ['unchanged', 'undone']);
    });

    it('replaces a secret of version 1 only with --recipient, and keeps its text exactly', async () => {
      const words = [
        '--prefix',
        'team/v1/app/',
        '--source',
        vault.at('night.snap'),
        '--overwrite',
        '--execute',
        ...confirm,
      ];
      assert.deepEqual(vault.restore(words, 4).rules, ['no-recipient']);
      assert.equal(await vault.call('GET', 'team/v1/app/deleted'), null);

      const done = vault.restore([...words, '--recipient', vault.recipient]);
      assert.deepEqual(done.rules, ['no-check-and-set']);
      for (const name of ['deleted', 'overwritten'])
        assert.ok((await vault.callForText('GET', `team/v1/app/${name}`)).includes(`"data":${EXACT}`));

      await vault.call('POST', 'team/v1/app/rewritten', NEW);
      assert.deepEqual(vault.undo(done.data.journal, ['--execute'], 4).rules, ['wrong-key']);
      const { actions } = vault.type(`${done.next[0].replace('<file>', vault.at('key.txt'))} --execute`);
      assert.deepEqual(Object.values(actions), ['changed', 'revert', 'delete']);
      assert.equal(await vault.call('GET', 'team/v1/app/deleted'), null);
      for (const name of ['overwritten', 'rewritten'])
        assert.deepEqual((await vault.call('GET', `team/v1/app/${name}`)).data, NEW);
    });
  });

  it('leads from the newest state to the moment before the delete', async () => {
    const newest = vault.restore(['--prefix', 'secret/last'], 3);
    assert.match(newest.findings[0].message, /deleted or destroyed before the newest state of the backup at 20/);
    assert.deepEqual(vault.type(newest.next[0]).actions, { 'secret/last': 'create' });
  });

  it('leads from the path of a policy or of the API to that of the secret', () => {
    for (const typed of ['secret/data/shop/kept', '/v1/secret/metadata/shop/kept', 'secret/data/shop/kept*']) {
      const { next } = vault.restore(['--prefix', typed, '--before', point], 3);
      assert.deepEqual(vault.type(next[0]).actions, { 'secret/shop/kept': 'present' });
    }
  });

  it('needs rights on just the path, and says in the preview which one is missing', async () => {
    const select = (name) => ['--prefix', `secret/narrow/${name}`, '--before', point];
    const denied = vault.restore(select('deleted'), 4, 'reader');
    assert.match(denied.error.hint, /path "secret\/data\/narrow\/deleted" \{ capabilities = \["update"\]/);
    for (const [name, before] of Object.entries({ deleted: null, overwritten: NEW })) {
      const done = vault.restore([...select(name), '--overwrite', '--execute', ...confirm], 0, 'narrow');
      assert.deepEqual(await get(`narrow/${name}`), OLD);
      vault.undo(done.data.journal, ['--execute'], 0, 'narrow');
      assert.deepEqual(await get(`narrow/${name}`), before);
    }
  });

  it('does not call an undo refused that has changed a secret, and continues it', async () => {
    const words = ['--prefix', 'secret/narrow', '--before', point, '--overwrite', '--execute', ...confirm];
    const { journal } = vault.restore(words).data;
    await createToken('writer', { 'secret/data/narrow/*': ['read', 'update'] });
    const stopped = vault.undo(journal, ['--execute'], 8, 'writer');
    assert.deepEqual([await get('narrow/deleted'), await get('narrow/overwritten')], [OLD, NEW]);
    await createToken('writer', { 'secret/data/narrow/*': ['read', 'update', 'delete'] });
    vault.type(stopped.next[0]);
    assert.deepEqual([await get('narrow/deleted'), await get('narrow/overwritten')], [null, NEW]);
  });

  it('yields to a write that comes after the preview', async () => {
    const writes = {
      'secret/raced': (n) => put('raced', { n }),
      'team/v1/raced': (n) => vault.call('POST', 'team/v1/raced', { n }),
    };
    for (const [key, write] of Object.entries(writes))
      for (const [n, value] of ['{"a":1}', '{"a":1}', null].entries())
        assert.equal(await vault.writeLate(key, value, () => write(n)), null, `${key} ${n}`);
    assert.deepEqual([await get('raced'), (await vault.call('GET', 'team/v1/raced')).data], [{ n: 2 }, { n: 2 }]);
    // The first write was tried without a read. A secret that has come and gone meanwhile is still put back.
    const comeAndGo = () => put('passing', NEW).then(() => vault.call('DELETE', 'secret/data/passing'));
    assert.equal(await vault.writeLate('secret/passing', '{"a":1}', comeAndGo), 2);
    // Vault's own check covers the time after the last read.
    const ask = async (_what, route, { method, body }) => {
      const reply = await fetch(`${vault.servers.endpoints[0]}${route}`, {
        method,
        body,
        headers: { 'X-Vault-Token': vault.servers.token },
      });
      return { status: reply.status, body: await reply.text() };
    };
    assert.equal(await new KvMount(ask, 'secret/', 2).write('secret/raced', '{"a":1}', 2), null);
  });

  it('does not undo a later secret that has the same version number', async () => {
    const restore = () => vault.restore(['--prefix', 'secret/reborn', '--before', point, '--execute']).data.journal;
    const purge = () => vault.call('DELETE', 'secret/metadata/reborn');
    await purge();
    const journal = restore();
    for (const [token, value] of Object.entries({ admin: NEW, root: OLD })) {
      await purge();
      await put('reborn', value);
      assert.deepEqual(vault.undo(journal, ['--execute'], 0, token).actions, { 'secret/reborn': 'changed' });
      assert.deepEqual(await get('reborn'), value);
    }
  });

  it('says that the cluster has a later version which is only deleted, and does not destroy that', async () => {
    const env = { VAULT_ADDR: vault.servers.endpoints[0], VAULT_TOKEN: vault.servers.token };
    await vault.call('POST', 'secret/metadata/lone', { max_versions: 1 });
    for (const [name, code] of Object.entries({ rotated: 0, lone: 4 })) {
      await put(name, NEW);
      await vault.call('DELETE', `secret/data/${name}`);
      const { rules, findings, error } = vault.restore(['--prefix', `secret/${name}`, '--before', point], code);
      assert.deepEqual(rules, ['later-version']);
      execSync(`${vault.binary} ${(error?.hint ?? findings[0].fix).split(': vault ')[1]}`, { env });
      assert.deepEqual(await get(name), NEW);
    }
  });

  it('reads a secret that has expired since the backup, and none that was deleted in it', async () => {
    for (const name of ['expired', 'deleted']) {
      await vault.call('POST', `secret/metadata/narrow/timed/${name}`, { delete_version_after: '4s' });
      await put(`narrow/timed/${name}`, OLD);
    }
    await vault.call('DELETE', 'secret/data/narrow/timed/deleted');
    const time = await vault.moment();
    await until('the expiry', async () => (await get('narrow/timed/expired')) === null, 10_000);
    await vault.call('DELETE', 'secret/metadata/narrow/timed/expired');
    await vault.shipped();
    const denied = vault.restore(['--prefix', 'secret/narrow/timed/expired', '--before', time], 3, 'narrow');
    assert.ok(denied.rules.includes('expired-in-copy'));
    const { actions } = vault.restore(['--prefix', 'secret/narrow/timed', '--before', time, '--execute']);
    assert.deepEqual([actions, await get('narrow/timed/expired')], [{ 'secret/narrow/timed/expired': 'create' }, OLD]);
  });

  it('does not count on a version that Vault would drop', async () => {
    const words = ['--prefix', 'secret/single', '--before', point, '--overwrite', '--execute', ...confirm];
    assert.deepEqual(vault.restore(words, 4).rules, ['no-recipient']);
    assert.deepEqual(await get('single'), NEW);
  });

  it('leaves a secret of version 1 alone if the undo cannot tell whose it is', async () => {
    const { journal } = vault.restore(['--prefix', 'team/v1/app/deleted', '--before', point, '--execute']).data;
    assert.deepEqual(Object.values(vault.undo(journal, ['--execute'], 3, 'admin').actions), ['unverified']);
    assert.deepEqual(Object.values(vault.undo(journal, ['--execute']).actions), ['delete']);
  });

  it('says that a mount is missing, with the command that creates it', async () => {
    const words = ['--prefix', 'dropped', '--before', point, '--execute'];
    const { actions, findings } = vault.restore(words, 3);
    assert.deepEqual([actions, findings[0].rule], [{ 'dropped/db': 'no-place' }, 'mount-missing']);
    const line = findings[0].fix.split(': vault ')[1];
    const env = { VAULT_ADDR: vault.servers.endpoints[0], VAULT_TOKEN: vault.servers.token };
    execSync(`${vault.binary} ${line}`, { env });
    vault.restore(words);
    assert.deepEqual((await vault.call('GET', 'dropped/data/db')).data.data, OLD);
  });

  it('changes nothing with a wrong unseal key, or a token that the backup does not know', async () => {
    const words = ['--prefix', 'secret/late', '--before', point, '--execute'];
    const wrong = `${vault.binary} operator unseal ${crypto.randomBytes(32).toString('hex')}`;
    assert.deepEqual(vault.restore([...words, '--unseal-command', wrong], 4).rules, ['copy-sealed']);
    assert.deepEqual(vault.restore(words, 4, 'young').rules, ['token-not-in-backup']);
    assert.deepEqual([await get('late'), serversIn(vault.at('scratch'))], [null, []]);
    const logIn = `${vault.at('unseal.sh')} && cp ${vault.at('admin')} ${vault.at('for-copy')}`;
    vault.restore([...words, '--unseal-command', logIn, '--copy-token-file', vault.at('for-copy')], 0, 'young');
    assert.deepEqual(await get('late'), OLD);
  });

  it('leaves no copy after a kill', async () => {
    const unseal = `${vault.at('unseal.sh')} && touch ${vault.at('unsealed')} && sleep 20`;
    const running = new RunningCli(
      vault.words(['--prefix', 'secret/killed', '--before', point, '--unseal-command', unseal, '--execute']),
    );
    await until('an unsealed copy', async () => fs.existsSync(vault.at('unsealed')), 60_000);
    assert.notDeepEqual(serversIn(vault.at('scratch')), []);
    running.kill();
    const isClean = async () =>
      serversIn(vault.at('scratch')).length + fs.readdirSync(vault.at('scratch')).length === 0;
    await until('the end of the copy', isClean, 15_000);
    assert.equal(await get('killed'), null);
  });

  it('continues after a kill among its writes, and undoes both runs', async () => {
    const names = Array.from({ length: 250 }, (_, at) => `many/${at}`);
    const count = async () => (await Promise.all(names.map(get))).filter(Boolean).length;
    await Promise.all(names.map((name) => put(name, OLD)));
    const time = await vault.moment();
    await Promise.all(names.map((name) => vault.call('DELETE', `secret/metadata/${name}`)));
    await vault.shipped();
    const words = vault.words(['--prefix', 'secret/many/', '--before', time, '--execute']);
    const running = new RunningCli(words);
    while ((await get('many/0')) === null) assert.equal(running.child.exitCode, null, running.stderr);
    running.kill();
    await running.ended;
    assert.ok((await count()) < names.length);
    const { journal } = vault.run(words, 0).data;
    assert.equal(await count(), names.length);
    vault.undo(journal, ['--execute']);
    assert.equal(await count(), 0);
  });

  it('waits for a quota, in the copy and in the cluster', async () => {
    const names = Array.from({ length: 30 }, (_, at) => `limited/${at}`);
    await Promise.all(names.map((name) => put(name, OLD)));
    const limit = () => vault.call('POST', 'sys/quotas/rate-limit/few', { path: 'secret/', rate: 20 });
    const lift = () => vault.call('DELETE', 'sys/quotas/rate-limit/few');
    await limit();
    const time = await vault.moment();
    await lift();
    await Promise.all(names.map((name) => vault.call('DELETE', `secret/data/${name}`)));
    await vault.shipped();
    await limit();
    try {
      vault.restore(['--prefix', 'secret/limited', '--before', time, '--execute']);
    } finally {
      await lift();
    }
    assert.deepEqual(
      await Promise.all(names.map(get)),
      names.map(() => OLD),
    );
  });

  it('wants a confirmation for the backup of another Vault', async () => {
    const other = await HashicorpServers.start('vault', vault.binary, null, 0, 'plain', { size: 1, isQuick: true });
    try {
      await other.call(0, '/v1/sys/mounts/secret', { type: 'kv' });
      vault.keepToken('other', other.token);
      const words = vault.words(
        ['--prefix', 'secret/shop/kept', '--before', point, '--copy-token-file', vault.at('root')],
        'other',
      );
      const preview = vault.run(
        words.map((word) => (word === vault.servers.endpoints[0] ? other.endpoints[0] : word)),
        0,
      );
      assert.ok(preview.rules.includes('other-cluster'));
      vault.type(preview.next[0].replace(/ --confirm \S+/, ''), 2);
    } finally {
      await other.end();
    }
  });

  it('starts no copy for a bad path or token, and reads no other engine than KV', () => {
    const unsealing = ['--unseal-command', `touch ${vault.at('asked')}`];
    for (const [token, text] of [
      ['empty', ''],
      ['ended', 'hvs.ended'],
    ]) {
      vault.keepToken(token, text);
      assert.deepEqual(vault.restore(['--prefix', 'secret/db', ...unsealing], 4, token).rules, ['not-authorized']);
    }
    for (const words of [
      ['--prefix', 'secret/../sys'],
      ['--prefix', '/'],
      ['--job', 'web'],
    ])
      vault.restore([...words, ...unsealing], 2);
    tool(vault.words(['--prefix', 'secret/db', ...unsealing]), 2, { VAULT_NAMESPACE: 'team' });
    assert.ok(!fs.existsSync(vault.at('asked')));
    assert.match(vault.restore(['--prefix', 'sys/mounts', '--before', point], 2).error.message, /not of KV secrets/);
  });
});
