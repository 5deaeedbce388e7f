import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { pathToFileURL } from 'node:url';
import type * as library from '../../src/engine/library/index.ts';
import type { RunningMember } from '../../src/engine/library/member.ts';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import type { PickReport } from '../../src/engine/model/pick-report.ts';
import { ChildServer } from '../../src/engine/live/servers/child-server.ts';
import { KvClient } from '../../src/engine/raft/client/kv-client.ts';
import type { RaftClient } from '../../src/engine/raft/client/raft-client.ts';
import { identityIn } from '../../src/engine/raft/node/environment.ts';
import type { CompareReport } from '../../src/engine/cluster/pick/invariants.ts';
import { restoreNativeSnapshot } from '../../src/engine/products/embedded/recover/restore.ts';
import { ensureBuilt, runCli } from '../helpers/cli.ts';
import {
  addLearner,
  CALL,
  EmbeddedMembers,
  LINEARIZABLE,
  type MemberConfig,
  promote,
} from '../helpers/embedded-members.ts';
import { cli, until } from '../helpers/lab.ts';
import { apply, planOf } from '../helpers/recover-native.ts';
import { EARLY_RELEASES, releasedBuild } from '../helpers/released-build.ts';
import { skipSaying } from '../helpers/skip-without.ts';

/** A cluster of one needs no recovery. */
const ANYWAY = { overrides: ['quorum-present'] };

const put = (client: RaftClient, key: string): Promise<unknown> =>
  new KvClient(client).put(Buffer.from(key), Buffer.from('v'), CALL);
const has = async (client: RaftClient, key: string): Promise<boolean> =>
  (await new KvClient(client).get(Buffer.from(key), LINEARIZABLE)).found !== null;

describe('live: two recoveries or restores that lead to the same generation', function () {
  this.timeout(300_000);
  let members: EmbeddedMembers;
  let founder: MemberConfig;
  const servers: ChildServer[] = [];

  before(() => ensureBuilt());
  beforeEach(async () => {
    members = await EmbeddedMembers.create();
    founder = await members.founder();
  });
  afterEach(async () => {
    await Promise.all(servers.splice(0).map((server) => server.kill()));
    await members.end();
  });

  async function backUp(config: MemberConfig, file: string): Promise<void> {
    const client = await members.client('operator', [config]);
    const { id } = await client.takeSnapshot(CALL);
    await fs.promises.writeFile(members.path(file), client.downloadSnapshot(id, CALL));
  }

  /** Runs generation 1, and leaves its data directory and `backup.snap`. */
  async function runFirstGeneration(): Promise<void> {
    const member = await members.start(founder);
    await put(await members.client('operator', [founder]), 'before');
    await backUp(founder, 'backup.snap');
    await members.stop(member);
  }

  function configFor(name: string, listen = founder.listen): Promise<MemberConfig> {
    const { memberId, generation } = identityIn(members.path(name)) ?? assert.fail(`${name} holds no member`);
    return members.config(memberId, { generation, listen, dataDir: members.path(name) });
  }

  async function restore(name: string, file = 'backup.snap'): Promise<MemberConfig> {
    await restoreNativeSnapshot(members.path(file), members.path(name), { address: founder.listen });
    return await configFor(name);
  }

  /** Starts a member, writes the key, and stops it. */
  async function serveOnce(config: MemberConfig, key: string): Promise<void> {
    const member = await members.start(config);
    await put(await members.client('operator', [config]), key);
    await members.stop(member);
  }

  async function grow(first: MemberConfig, others: readonly MemberConfig[]): Promise<void> {
    const client = await members.client('operator', [first]);
    for (const other of others) {
      await addLearner(client, other);
      await until('the promotion', () => promote(client, other.member.id));
    }
  }

  const joiners = (generation: number): Promise<MemberConfig[]> =>
    Promise.all(['n2', 'n3'].map((id) => members.config(`${id}-g${generation}`, { generation })));
  const startAll = (configs: readonly MemberConfig[]): Promise<RunningMember[]> =>
    Promise.all(configs.map((config) => members.start(config)));
  const refused = (line: string): Promise<unknown> => until(line, () => members.refusals.includes(line));

  function look<T>(verb: string, ...names: string[]) {
    const { code, stdout } = runCli([
      'recover',
      verb,
      ...names.map((name) => `${name}=${members.path(name)}`),
      '--json',
    ]);
    return { code, ...(JSON.parse(stdout) as { data: T; findings: { rule: string }[]; next: string[] }) };
  }

  function assertToldApart(...names: string[]): void {
    const picked = look<PickReport>('pick', ...names);
    assert.deepEqual([picked.code, picked.data.source], [9, null]);
    assert.ok(picked.findings.some(({ rule }) => rule === 'lineage-conflict'));
    const offered = picked.next.map((line) => runCli(line.split(' ').slice(1)).code);
    assert.deepEqual(offered, [0, 0], 'each side can be picked by itself');
    const compared = look<CompareReport>('compare', ...names);
    assert.equal(compared.code, 3);
    assert.equal(compared.data.invariants.find(({ name }) => name === 'one-cluster')?.holds, false);
  }

  it('refuses the members of the first restore of a backup, and keeps what the second acknowledged', async () => {
    await runFirstGeneration();
    const [one, two, others] = [await restore('one'), await restore('two'), await joiners(2)];
    assertToldApart('one', 'two');
    const firstLife = await startAll([one, ...others]);
    await grow(one, others);
    await put(await members.client('operator', [one]), 'first');
    await members.stop(...firstLife);

    const restored = await members.start(two);
    const client = await members.client('operator', [two]);
    await put(client, 'second');
    const returned = await startAll(others);
    await refused('n1-g2 other-lineage n2-g2');
    await until('the old members elect a leader', () => returned.some((member) => member.status().role === 'leader'));
    // Even a member that the operator adds under its old id does not bring its old data in.
    await addLearner(client, others[0] ?? assert.fail());
    await refused('n2-g2 other-lineage n1-g2');
    const fresh = await members.client('operator', [two]);
    await fresh.status(CALL);
    for (let reads = 0; reads < 3; reads++) assert.equal(await has(fresh, 'second'), true);
    assert.equal(await has(fresh, 'first'), false);
    assert.deepEqual([restored.status().role, members.failures], ['leader', []]);
    const listed = await cli('member', 'list', ...(await members.words([two, ...others])), '--json');
    assert.equal(listed.code, 4);
    assert.match(listed.envelope.error?.message ?? '', /another recovery or restore/);

    await members.stop(restored, ...returned);
    // The two old disks are the majority, and have the higher term.
    assertToldApart('two', 'n2-g2', 'n3-g2');
    assert.equal(look<PickReport>('pick', 'one', 'n2-g2', 'n3-g2').code, 0);
  });

  it("refuses a client of the first restore, whose session has the same name as a new client's", async () => {
    await runFirstGeneration();
    const [one, two] = [await restore('one'), await restore('two')];
    const first = await members.start(one);
    const old = await members.client('billing', [one], { exactlyOnce: true });
    await put(old, 'old-1');
    await members.stop(first);
    await members.start(two);
    const young = await members.client('billing', [two], { exactlyOnce: true });
    for (const key of ['new-1', 'new-2']) await put(young, key);

    await assert.rejects(put(old, 'old-2'), { rule: 'wrong-lineage' });
    await assert.rejects(has(old, 'new-1'), { rule: 'wrong-lineage' });
    assert.equal(await has(young, 'old-2'), false);
    const level = { kind: 'follower', maxStalenessMs: 60_000, token: old.sessionToken ?? assert.fail() } as const;
    await assert.rejects(new KvClient(young).get(Buffer.from('new-1'), { ...CALL, level }), { rule: 'wrong-lineage' });
  });

  it('does not take a later generation for the successor of a restore that it does not descend from', async () => {
    await runFirstGeneration();
    await apply(await planOf([founder.dataDir], ANYWAY), members.path('second'));
    const second = await configFor('second');
    const member = await members.start(second);
    await put(await members.client('operator', [second]), 'in generation 2');
    await backUp(second, 'later.snap');
    await members.stop(member);
    await apply(await planOf([second.dataDir], ANYWAY), members.path('third'));
    assert.equal(look<PickReport>('pick', 'second', 'third').data.source, 'third');
    await serveOnce(await configFor('third'), 'in generation 3');
    await serveOnce(await restore('third-restored', 'later.snap'), 'in another generation 3');
    await serveOnce(await restore('restored'), 'after the restore');

    assertToldApart('restored', 'second');
    assertToldApart('restored', 'third');
    assertToldApart('third-restored', 'third');
    for (const successor of ['third', 'third-restored'])
      assert.equal(look<PickReport>('pick', 'n1', 'second', successor).data.source, successor);
  });

  it('keeps apart the recoveries of two survivors, and two results of one plan', async () => {
    const second = await members.config('n2', { join: true });
    const running = await startAll([founder, second]);
    await grow(founder, [second]);
    await put(await members.client('operator', [founder]), 'before');
    await members.stop(...running);
    const plan = await planOf([founder.dataDir]);
    for (const name of ['a', 'a-again']) await apply(plan, members.path(name));
    await apply(await planOf([second.dataDir]), members.path('b'));
    await serveOnce(await configFor('a-again'), 'again');

    const [a, b] = [await configFor('a'), await configFor('b', second.listen)];
    const both = await startAll([a, b]);
    const client = await members.client('operator', [a]);
    await addLearner(client, b);
    await refused('n2-g2 other-lineage n1-g2');
    await assert.rejects(promote(client, 'n2-g2'), { rule: 'learner-lagging' });
    assert.deepEqual([both[1]?.status().members.length, members.failures], [1, []]);
    await members.stop(...both);
    assertToldApart('a', 'b');
    assertToldApart('a', 'a-again');
  });

  it('lets a member join with the printed lineage id, and refuses it with another', async () => {
    await runFirstGeneration();
    const restoring = ['snapshot', 'restore', members.path('backup.snap'), '--into', members.path('one'), '--execute'];
    const { stdout } = runCli(restoring);
    assert.match(stdout, /member +n1-g2, alone, cluster shop, generation 2,/);
    assert.match(stdout, /member: \{id: n1-g2\}, generation: 2/);
    const one = await configFor('one');
    await members.start(one);
    const client = await members.client('operator', [one]);
    await put(client, 'first');
    const [listen, words] = [await members.address(), await members.words([one])];
    const add = ['member', 'add', 'n2', listen, '--execute', '--no-wait', '--json'];
    const { settings } = (await cli<{ settings: string[] }>(...add, ...words)).envelope.data;
    const lineageId = /^lineageId: "(\w+)"$/m.exec(settings.join('\n'))?.[1];
    assert.equal((await cli<MemberList>('member', 'list', ...words, '--json')).envelope.data.lineageId, lineageId);

    const config = await members.config('n2', { generation: 2, listen, lineageId });
    const stranger = await members.start({ ...config, dataDir: members.path('stranger'), lineageId: 'a'.repeat(32) });
    await refused('n2 other-lineage n1-g2');
    await members.stop(stranger);
    await assert.rejects(members.start({ ...config, dataDir: members.path('stranger') }), { rule: 'member-mismatch' });
    await members.start(config);
    await until('the promotion', () => promote(client, 'n2'));
  });

  for (const release of EARLY_RELEASES)
    it(`keeps members of ${release} out of a new lineage, and works with them in one that they began`, async function () {
      const released = releasedBuild(release);
      if ('missing' in released) return skipSaying(this, released.missing);
      const runReleased = async (config: MemberConfig): Promise<ChildServer> => {
        const [file, ready] = [`${config.dataDir}.json`, `${config.dataDir}.ready`];
        fs.writeFileSync(file, JSON.stringify(config));
        fs.rmSync(ready, { force: true });
        if (!fs.existsSync(config.dataDir))
          execFileSync(process.execPath, [released.bin, 'node', 'init', '--config', file], { stdio: 'ignore' });
        const words = [released.bin, 'node', 'start', '--config', file, '--ready-file', ready];
        const server = ChildServer.start(config.member.id, process.execPath, words);
        servers.push(server);
        await server.ready(async () => fs.existsSync(ready), 60_000);
        return server;
      };
      const origin = await runReleased(founder);
      await put(await members.client('operator', [founder]), 'before');
      await backUp(founder, 'backup.snap');
      await origin.stop();
      // What today's tool restores can still be started by the release that wrote the backup.
      const [one, others] = [await restore('one'), await joiners(2)];
      const [first, ...rest] = await Promise.all([one, ...others].map(runReleased));
      await grow(one, others);
      await first?.stop();
      const upgraded = await members.start(one);
      const old = await members.client('operator', others);
      await until('the upgraded member leads', () =>
        old
          .transfer('n1-g2', { timeoutMs: 3000 })
          .catch(() => null)
          .then(() => upgraded.status().role === 'leader'),
      );
      await put(old, 'first');
      assert.equal(identityIn(one.dataDir)?.lineageId, undefined);
      await Promise.all([members.stop(upgraded), ...rest.map((server) => server.stop())]);

      const two = await restore('two');
      const restored = await members.start(two);
      const client = await members.client('operator', [two]);
      await put(client, 'second');
      await Promise.all(others.map(runReleased));
      for (const { member } of others) await refused(`n1-g2 other-lineage ${member.id}`);
      await addLearner(client, others[0] ?? assert.fail());
      await assert.rejects(promote(client, 'n2-g2'), { rule: 'learner-lagging' });
      const answers = await client.statuses(CALL);
      assert.equal(answers.at(-1)?.error?.rule, 'wrong-lineage');
      assert.deepEqual([await has(client, 'second'), await has(client, 'first')], [true, false]);
      assert.deepEqual([restored.status().role, members.failures], ['leader', []]);
    });

  it('refuses a client of the previous release that has lived through a second restore', async function () {
    const released = releasedBuild('582d6975');
    if ('missing' in released) return skipSaying(this, released.missing);
    const entry = new URL('../dist/engine/library/index.js', pathToFileURL(released.bin));
    const older = (await import(entry.href)) as typeof library;
    await runFirstGeneration();
    const [one, two] = [await restore('one'), await restore('two')];
    const first = await members.start(one);
    const tls = await members.certificates.client('billing');
    const client = new older.RaftClient({ endpoints: [one.listen], tls, exactlyOnce: true });
    try {
      const write = (): Promise<unknown> => new older.KvClient(client).put(Buffer.from('a'), Buffer.from('v'), CALL);
      await write();
      await members.stop(first);
      await members.start(two);
      await assert.rejects(write(), { rule: 'wrong-lineage' });
    } finally {
      client.close();
    }
  });
});
