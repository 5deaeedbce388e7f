import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { sleep } from '../../../src/engine/system/wait.ts';
import { labPaths } from '../../../src/engine/workflows/lab/lab-file.ts';
import { ensureBuilt } from '../../helpers/cli.ts';
import { cli, TestLab, until } from '../../helpers/lab.ts';

let lab: TestLab;

const ask = async (id: string, place: string, method = 'GET', body?: object): Promise<Response> =>
  await fetch(`http://${(await lab.member(id)).http}/v1/${place}`, {
    method,
    ...(body && { body: JSON.stringify(body) }),
  });
const count = async (id: string, query: string): Promise<number> =>
  ((await (await ask(id, `health/service/web?${query}`)).json()) as unknown[]).length;
const register = (fields: object) =>
  until(
    'a registration',
    async () => (await ask('n1', 'agent/service/register', 'PUT', { Name: 'web', ...fields })).ok,
  );

async function startLab(): Promise<void> {
  ensureBuilt();
  lab = await TestLab.up(1, '--sm', 'registry');
  fs.appendFileSync(
    labPaths.config(lab.dir, 'n1'),
    'snapshot: { entries: 10, increments: 8 }\nlimits: { compactionMargin: 0 }\n',
  );
  await lab.order({ kind: 'kill', ids: ['n1'], signal: 'SIGTERM' });
  await lab.order({ kind: 'start', id: 'n1' });
}

describe('lab: members of a registry whose snapshots are increments', function () {
  this.timeout(300_000);
  before(startLab);
  after(() => lab?.end());

  it('select instances by tags, and refuse a filter that they would ignore', async () => {
    await register({ ID: 'a', Tags: ['blue', 'v2'], Check: {} });
    await register({ ID: 'b', Tags: ['blue'] });
    const queries = ['passing', 'tag=blue', 'tag=v2&tag=blue', 'tag=red'];
    assert.deepEqual(await Promise.all(queries.map((query) => count('n1', query))), [2, 2, 1, 0]);
    assert.equal((await ask('n1', 'health/service/web?filter=x')).status, 400);
  });

  it('take an empty namespace for the default, and refuse a check that would never expire', async () => {
    assert.equal(await count('n1', 'ns=&passing=1'), 2);
    for (const fields of [{ Check: { H2PING: 'localhost:1', Status: 'passing' } }, { Namespace: 'team' }])
      assert.equal((await ask('n1', 'agent/service/register', 'PUT', { Name: 'web', ...fields })).status, 400);
    await register({ Name: 'odd', ID: 'a/b', Check: { TTL: '1m' } });
    assert.ok((await ask('n1', 'agent/check/pass/service:a/b', 'PUT')).ok);
    assert.ok((await ask('n1', 'agent/service/deregister/a/b', 'PUT')).ok);
  });

  it('join by HTTP, get 2 MB of snapshot over a link of 400 kB/s, and then answer the polls that waited', async () => {
    const Tags = Array.from({ length: 64 }, () => 'x'.repeat(500));
    for (let id = 0; id < 64; id++) await register({ Name: 'large', ID: `large-${id}`, Tags });
    await until('a trimmed log', async () => ((await lab.member('n1')).firstIndex ?? 0) > 10);
    await lab.order({ kind: 'start', id: 'n2' });
    await lab.order({
      kind: 'links',
      links: [{ from: 'n1', to: 'n2' }],
      fault: { mode: null, bytesPerSecond: 400_000 },
    });
    assert.equal((await ask('n2', 'health/service/web?stale')).status, 503);
    const poll = count('n2', 'stale&index=1&wait=10m');
    assert.ok((await ask('n1', 'raft/join', 'POST', { ID: 'n2', Addr: (await lab.member('n2')).address })).ok);
    assert.equal(await poll, 2);
    await register({ ID: 'c' });
    assert.equal(await count('n2', ''), 3);
  });

  it('are read offline, also packed, and a lost base leaves the other chain', async () => {
    await lab.order({ kind: 'kill', ids: ['n1', 'n2'], signal: 'SIGKILL' });
    const { dataDir } = await lab.member('n1');
    const snapshots = path.join(dataDir, 'snapshots');
    const files = fs
      .readdirSync(snapshots)
      .filter((name) => name.endsWith('.snap'))
      .map((name) => path.join(snapshots, name));
    const { stdout } = await cli('snapshot', 'inspect', ...files);
    assert.match(stdout, /registry: instance +\d+/);
    assert.match((await cli('inspect', 'log', dataDir)).stdout, /register +c +web/);
    const packed = path.join(lab.root, 'n1.tgz');
    execFileSync('tar', ['czf', packed, '-C', lab.dir, 'n1']);
    assert.equal((await cli('snapshot', 'list', packed)).code, 0);
    fs.rmSync(path.join(snapshots, /increment\s+on\s+(\S+\.snap)/.exec(stdout)?.[1] ?? assert.fail(stdout)));
    assert.match((await cli('recover', 'pick', dataDir)).stdout, /Rebuilt +from its (snapshot|state) at /);
    const inCase = ['--case', path.join(lab.root, 'case')];
    for (const words of [['plan', dataDir], ['rehearse']]) {
      const ran = await cli('recover', ...words, ...inCase);
      assert.equal(ran.code, 0, ran.stdout + ran.stderr);
    }
  });
});

describe('lab: a member of a registry that was cut off', function () {
  this.timeout(300_000);
  before(startLab);
  after(() => lab?.end());

  it('wakes a waiting poll when the change arrives in a snapshot', async () => {
    const link = (mode: 'cut' | null) =>
      lab.order({ kind: 'links', links: [{ from: 'n1', to: 'n2' }], fault: { mode } });
    await register({ ID: 'a' });
    await lab.order({ kind: 'start', id: 'n2' });
    const added = await cli('member', 'add', 'n2', '--lab', lab.dir, '--execute');
    assert.equal(added.code, 0, added.stdout + added.stderr);
    const before = await until('n2 to answer', async () => {
      const answer = await ask('n2', 'health/service/web');
      return answer.ok && answer.headers.get('x-consul-index');
    });
    await link('cut');
    const poll = count('n2', `stale&index=${before}&wait=10m`);
    await register({ ID: 'b' });
    const changedAt = Number((await ask('n1', 'health/service/web')).headers.get('x-consul-index'));
    const isTrimmed = async (): Promise<boolean> => {
      await sleep(200);
      await register({ Name: 'other' });
      return ((await lab.member('n1')).firstIndex ?? 0) > changedAt;
    };
    await until('the change to leave the log', isTrimmed, 120_000);
    await link(null);
    assert.equal(await poll, 2);
  });
});
