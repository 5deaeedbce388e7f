import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { productNamed } from '../../../src/engine/products/index.ts';
import { RunningCli } from '../../helpers/cli-process.ts';
import { until } from '../../helpers/lab.ts';
import { startLone } from '../../helpers/lone-server.ts';
import { TcpProxy } from '../../helpers/tcp-proxy.ts';
import { BackedUpServer, SECRET } from './objects.ts';
import { tool } from './stores.ts';

const OLD = { password: `${SECRET}-old`, user: 'shop' };
const NEW = { password: `${SECRET}-new` };

const jobFile = (id, namespace, count) => `job "${id}" {
  namespace = "${namespace}"
  update { auto_revert = true }
  group "app" {
    count = ${count}
    scaling { max = 9 }
    network {
      port "http" {}
    }
    service {
      provider = "nomad"
      port = "http"
    }
    task "run" {
      driver = "exec"
      config {
        command = "/bin/true"
        args = ["1"]
      }
      env { PASSWORD = "${SECRET}" }
      template {
        data = "{{ 1 }}"
        destination = "local/one"
        change_mode = "signal"
        change_signal = "SIGHUP"
      }
    }
  }
}`;

describe('live: kv restore for Nomad', function () {
  this.timeout(240_000);
  const nomad = new BackedUpServer('nomad');
  const put = (path, namespace, Items) => nomad.call('PUT', `var/${path}?namespace=${namespace}`, { Items });
  const get = async (path, namespace) => (await nomad.call('GET', `var/${path}?namespace=${namespace}`))?.Items ?? null;
  const getJob = (id, namespace = 'shop') => nomad.call('GET', `job/${id}?namespace=${namespace}`);
  const client = (words, input) =>
    execFileSync(nomad.binary, words, {
      input,
      stdio: 'pipe',
      env: { NOMAD_ADDR: nomad.servers.endpoints[0], NOMAD_TOKEN: nomad.servers.token },
    });
  const submit = (id, namespace, count = 2) => client(['job', 'run', '-detach', '-'], jobFile(id, namespace, count));
  let point;

  async function createToken(name, Rules) {
    await nomad.call('POST', `acl/policy/${name}`, { Name: name, Rules });
    nomad.keepToken(name, (await nomad.call('POST', 'acl/token', { Type: 'client', Policies: [name] })).SecretID);
  }

  before(async () => {
    for (const Name of ['shop', 'dropped']) await nomad.call('POST', `namespace/${Name}`, { Name });
    await until('a keyring', () => put('app/deleted', 'default', OLD).catch(() => null), 30_000);
    for (const path of ['app/deleted', 'app/overwritten', 'app/kept', 'narrow']) await put(path, 'shop', OLD);
    await put('lost', 'dropped', OLD);
    const jobs = [
      ['web', 'shop'],
      ['twin', 'shop'],
      ['twin', 'default'],
    ];
    for (const [id, namespace] of [...jobs, ['web-2', 'shop']]) submit(id, namespace);
    point = await nomad.moment();

    for (const [path, namespace] of [
      ['app/deleted', 'default'],
      ['app/deleted', 'shop'],
      ['narrow', 'shop'],
      ['lost', 'dropped'],
    ])
      await nomad.call('DELETE', `var/${path}?namespace=${namespace}`);
    await put('app/overwritten', 'shop', NEW);
    for (const [id, namespace] of jobs) await nomad.call('DELETE', `job/${id}?namespace=${namespace}&purge=true`);
    submit('web-2', 'shop', 5);
    await nomad.call('DELETE', 'namespace/dropped');
    await nomad.shipped();
  });

  describe('main journey', () => {
    it('brings back variables of any namespace and a purged job, and undoes that', async () => {
      const preview = nomad.restore(['--prefix', 'app/', '--job', 'web', '--before', point]);
      assert.deepEqual(preview.actions, {
        'job shop/web': 'create',
        'variable default/app/deleted': 'create',
        'variable shop/app/deleted': 'create',
        'variable shop/app/kept': 'present',
        'variable shop/app/overwritten': 'conflict',
      });
      assert.deepEqual(
        preview.findings.map(({ message }) => message),
        ['the job shop/web will be scheduled, and its tasks will start'],
      );
      assert.deepEqual([preview.data.keys.at(-1).key, await getJob('web')], ['job shop/web', null]);

      const done = nomad.type(preview.next[0]);
      assert.deepEqual([await get('app/deleted', 'default'), await get('app/deleted', 'shop')], [OLD, OLD]);
      assert.deepEqual(await get('app/overwritten', 'shop'), NEW);
      assert.equal((await getJob('web')).TaskGroups[0].Tasks[0].Env.PASSWORD, SECRET);
      const { Source } = await nomad.call('GET', 'job/web/submission?namespace=shop&version=0');
      assert.equal(Source, jobFile('web', 'shop', 2));
      const again = nomad.type(preview.next[0]);
      assert.deepEqual([again.data.state, again.actions['job shop/web']], ['unchanged', 'present']);

      await put('app/deleted', 'default', NEW);
      const undo = nomad.type(done.next[0]);
      assert.deepEqual(undo.rules, ['job-stopped']);
      nomad.type(undo.next[0]);
      assert.deepEqual(
        [await getJob('web'), await get('app/deleted', 'shop'), await get('app/deleted', 'default')],
        [null, null, NEW],
      );
    });
  });

  it('replaces a variable and a job only with --recipient', async () => {
    const words = [
      '--prefix',
      'app/over',
      '--job',
      'web-2',
      '--before',
      point,
      '--overwrite',
      '--execute',
      '--confirm',
      'global',
    ];
    const read = async () => [await get('app/overwritten', 'shop'), (await getJob('web-2')).TaskGroups[0].Count];
    assert.deepEqual(nomad.restore(words, 4).rules, ['no-recipient']);
    const { journal } = nomad.restore([...words, '--recipient', nomad.recipient]).data;
    assert.deepEqual(await read(), [OLD, 2]);
    const undo = ['--identity', nomad.at('key.txt'), '--execute'];
    nomad.undo(journal, undo);
    assert.deepEqual(await read(), [NEW, 5]);
    assert.deepEqual(Object.values(nomad.undo(journal, undo).actions), ['undone', 'undone']);
  });

  it('yields to a write that comes after the preview', async () => {
    const job = JSON.stringify({ ...(await getJob('web-2')), ID: 'raced' });
    for (const [n, isRemoval] of [false, false, true].entries()) {
      const write = () => put('raced', 'shop', { n: String(n) });
      assert.equal(await nomad.writeLate('variable shop/raced', isRemoval ? null : '{"a":"b"}', write), null);
      assert.equal(
        await nomad.writeLate('job shop/raced', isRemoval ? null : job, async () => submit('raced', 'shop', n + 1)),
        null,
      );
    }
    assert.deepEqual([await get('raced', 'shop'), (await getJob('raced')).TaskGroups[0].Count], [{ n: '2' }, 3]);
  });

  it('undoes a job that Nomad stores otherwise than the backup has it', async () => {
    const periodic = 'type = "batch"\nperiodic { crons = ["0 0 29 2 *"] }';
    client(['job', 'run', '-detach', '-'], jobFile('cron', 'shop', 1).replace(/update .*/, periodic));
    await nomad.call('POST', 'job/cron/periodic/force?namespace=shop');
    // A launched job loses its parent when it is registered.
    const [{ ID }] = await nomad.call('GET', 'jobs?namespace=shop&prefix=cron/');
    const time = await nomad.moment();
    for (const id of [ID, 'cron']) await nomad.call('DELETE', `job/${id}?namespace=shop&purge=true`);
    await nomad.shipped();
    const { journal } = nomad.restore(['--job', ID, '--job', 'cron', '--before', time, '--execute']).data;
    const undone = nomad.undo(journal, ['--execute']);
    assert.deepEqual([Object.values(undone.actions), await getJob(ID)], [['delete', 'delete'], null]);
    assert.ok(undone.findings.some(({ message }) => /shop\/cron will be purged, but the jobs that it/.test(message)));
  });

  it('does not register a dispatched job as a parameterized one', async () => {
    const parameterized = 'type = "batch"\nparameterized {}';
    client(['job', 'run', '-detach', '-'], jobFile('task', 'shop', 1).replace(/update .*/, parameterized));
    const { DispatchedJobID } = await nomad.call('POST', 'job/task/dispatch?namespace=shop', {});
    const time = await nomad.moment();
    await nomad.call('DELETE', `job/${DispatchedJobID}?namespace=shop&purge=true`);
    await nomad.shipped();
    assert.match(nomad.restore(['--job', DispatchedJobID, '--before', time], 4).error.hint, /nomad job dispatch/);
  });

  it('says in the preview that a job would be rejected', async () => {
    await nomad.call('PUT', 'node/pool/gpu', { Name: 'gpu' });
    client(
      ['job', 'run', '-detach', '-'],
      jobFile('pooled', 'shop', 1).replace('update {', 'node_pool = "gpu"\nupdate {'),
    );
    const time = await nomad.moment();
    await nomad.call('DELETE', 'job/pooled?namespace=shop&purge=true');
    await nomad.call('DELETE', 'node/pool/gpu');
    await nomad.shipped();
    assert.match(nomad.restore(['--job', 'pooled', '--before', time], 4).error.message, /job-rejected.*node pool/);
  });

  it('takes no version of a job that is newer than the backup, and every page of variables', async () => {
    const search = async (selection, upTo) => {
      const found = [];
      await (await nomad.open()).search(selection, { index: upTo }, (object) => found.push(object));
      return found;
    };
    submit('reverted', 'shop', 1);
    const { JobModifyIndex } = await getJob('reverted');
    submit('reverted', 'shop', 2);
    const [{ value }] = await search({ jobs: ['reverted'] }, JobModifyIndex);
    assert.equal(JSON.parse(value).TaskGroups[0].Count, 1);
    assert.deepEqual(await search({ jobs: ['reverted'] }, JobModifyIndex - 1), []);
    for (let at = 0; at < 2050; at += 50)
      await Promise.all(Array.from({ length: 50 }, (_, n) => put(`paged/${at + n}`, n % 2 ? 'shop' : 'default', OLD)));
    const found = await search({ prefix: 'paged/' }, null);
    assert.deepEqual([found.length, new Set(found.map(({ key }) => key)).size], [2050, 2050]);
  });

  it('takes a variable that is not listed for missing only if the token sees all of them', async () => {
    const paths = Array.from({ length: 500 }, (_, n) => `listed/${n}`);
    for (const path of paths.slice(-2)) await put(path, 'shop', OLD);
    await createToken('one', 'namespace "shop" { variables { path "listed/499" { capabilities = ["read"] } } }');
    async function ask(name) {
      const [endpoints, token] = [nomad.servers.endpoints, fs.readFileSync(nomad.at(name), 'utf8')];
      const cluster = await productNamed('nomad').connect({ endpoints, token, tls: null, clusterId: null });
      const known = await cluster.objects().listExisting(paths.map((path) => `variable shop/${path}`));
      return paths.slice(-3).map((path) => known.get(`variable shop/${path}`));
    }
    assert.deepEqual(await ask('root'), [false, true, true]);
    assert.deepEqual(await ask('one'), [undefined, undefined, true]);
  });

  it('restores many variables to a distant server that takes few connections, and undoes that', async () => {
    const limits = 'limits { http_max_conns_per_client = 30 }';
    const { url, server } = await startLone('nomad', nomad.binary, nomad.at('limited'), limits);
    const link = await TcpProxy.open(() => Number(new URL(url).port));
    const call = async (method, route, body?) => {
      const reply = await fetch(`${url}/v1/${route}`, { method, body, headers: { connection: 'close' } });
      return reply.ok ? reply.text() : assert.fail(await reply.text());
    };
    const count = async () => JSON.parse(await call('GET', 'vars?prefix=many/')).length;
    async function restore(...words) {
      const running = new RunningCli(['kv', 'restore', ...words, '--endpoint', `http://${link.address}`, '--execute']);
      await running.ended;
      assert.equal(running.child.exitCode, 0, running.stderr);
    }
    try {
      const [body, routes] = [JSON.stringify({ Items: OLD }), Array.from({ length: 600 }, (_, n) => `var/many/${n}`)];
      await until('a keyring', () => call('PUT', 'var/first', body).catch(() => null), 30_000);
      for (const route of routes) await call('PUT', route, body);
      tool(['snapshot', 'save', '-o', nomad.at('many.snap'), '--endpoint', url]);
      for (const route of routes) await call('DELETE', route);
      link.delayMs = 20;
      const source = ['--source', nomad.at('many.snap'), '--binary', nomad.binary];
      await restore('--prefix', 'many/', ...source, '--journal', nomad.at('many'));
      assert.equal(await count(), routes.length);
      assert.ok(link.accepted > 30, 'it has met the limit');
      await restore('--undo', nomad.at('many'));
      assert.equal(await count(), 0);
    } finally {
      await link.close();
      await server.kill();
    }
  });

  it('leaves out a variable that held a lock, unless it is included', async () => {
    await nomad.call('PUT', 'var/locked?lock-acquire', { Items: OLD, Lock: { TTL: '5m', LockDelay: '10s' } });
    const words = ['--prefix', 'locked', '--before', await nomad.moment(), '--execute'];
    const { Lock } = await nomad.call('GET', 'var/locked');
    await nomad.call('PUT', 'var/locked?lock-release', { Lock });
    await nomad.call('DELETE', 'var/locked');
    await nomad.shipped();
    assert.deepEqual(Object.values(nomad.restore(words).actions), ['leased']);
    nomad.restore([...words, '--include', 'leased']);
    assert.deepEqual(await get('locked', 'default'), OLD);
  });

  it('asks which namespace is meant if a job is missing from several', async () => {
    const words = ['--job', 'twin', '--before', point, '--execute'];
    assert.match(nomad.restore(words, 2).error.hint, /--namespace/);
    nomad.restore([...words, '--namespace', 'shop']);
    assert.deepEqual([(await getJob('twin')).ID, await getJob('twin', 'default')], ['twin', null]);
    // The namesake that has been deployed since must not go back with the lost one.
    submit('twin', 'shop', 3);
    const overwriting = [...words, '--overwrite', '--recipient', nomad.recipient, '--confirm', 'global'];
    assert.match(nomad.restore(overwriting, 2).error.hint, /--namespace/);
    assert.equal((await getJob('twin')).TaskGroups[0].Count, 3);
  });

  it('needs rights on just the variable, and can continue once a missing one is given', async () => {
    const rules = (may) => `namespace "shop" { variables { path "narrow" { capabilities = ${JSON.stringify(may)} } } }`;
    await createToken('narrow', rules(['read']));
    const denied = nomad.restore(['--prefix', 'narrow', '--before', point, '--execute'], 8, 'narrow');
    assert.ok(denied.error.hint.includes(rules(['write'])), denied.error.hint);
    await nomad.call('POST', 'acl/policy/narrow', { Name: 'narrow', Rules: rules(['read', 'write', 'destroy']) });
    const done = nomad.type(denied.next[0]);
    assert.deepEqual([done.rules, await get('narrow', 'shop')], [[], OLD]);
    nomad.type(`${done.next[0]} --execute`);
    assert.equal(await get('narrow', 'shop'), null);
  });

  it("does not undo a colleague's restore with the journal of one that was denied", async () => {
    await createToken('reader', 'namespace "shop" { variables { path "narrow" { capabilities = ["read"] } } }');
    const words = ['--prefix', 'narrow', '--before', point, '--execute'];
    const [, journal] = /--journal (\S+)/.exec(nomad.restore(words, 8, 'reader').next[0])!;
    nomad.restore(words);
    nomad.undo(journal!, ['--execute']);
    assert.deepEqual(await get('narrow', 'shop'), OLD);
  });

  it('says that a namespace is missing, with the command that creates it', async () => {
    const words = ['--namespace', 'dropped', '--before', point, '--execute'];
    const { actions, findings } = nomad.restore(words, 3);
    assert.deepEqual(actions, { 'variable dropped/lost': 'no-place' });
    client(findings[0].fix.split(': nomad ')[1].split(' '));
    nomad.restore(words);
    assert.deepEqual(await get('lost', 'dropped'), OLD);
  });

  it('leads from a name as the screens or a policy have it to the flags that select it', () => {
    for (const [flag, typed, key] of [
      ['--prefix', '/app/kept*', 'variable shop/app/kept'],
      ['--prefix', 'shop/app/kept', 'variable shop/app/kept'],
      ['--job', 'shop/web', 'job shop/web'],
    ]) {
      const { next } = nomad.restore([flag, typed, '--before', point], 3);
      assert.deepEqual(Object.keys(nomad.type(next[0]).actions), [key]);
    }
  });

  it('leads from the newest state to --before', () => {
    const { rules, next } = nomad.restore(['--job', 'web'], 3);
    assert.ok(rules.includes('no-keys'));
    assert.deepEqual(nomad.type(next.at(-1).replace('<time>', point)).actions, { 'job shop/web': 'create' });
  });
});
