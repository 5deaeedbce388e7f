import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import { ensureBuilt } from '../helpers/cli.ts';
import { hashicorpBinary, HashicorpServers, olderBinary } from '../helpers/hashicorp-servers.ts';
import { runKilled, toolIn } from '../helpers/killed-runbook.ts';
import { RestartAgent } from '../helpers/restart-agent.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe('live: runbooks of Consul, killed in every step and resumed', function () {
  this.timeout(600_000);
  let root: string;
  let binary = '';
  let older = '';
  let servers: HashicorpServers | undefined;
  let agent: RestartAgent | undefined;
  before(function () {
    const [recent, old] = [hashicorpBinary('consul'), olderBinary('consul')];
    if ('missing' in recent) return skipWithout(this, recent.missing);
    if ('missing' in old) return skipWithout(this, old.missing);
    [binary, older] = [recent.binary, old.binary];
    process.env['CONSUL_BINARY'] = binary; // for the rehearsal
    ensureBuilt();
  });
  after(() => delete process.env['CONSUL_BINARY']);
  beforeEach(() => (root = fs.realpathSync(temporaryDirectory('raft-inspector-runbooks-'))));
  afterEach(async () => {
    agent?.end();
    await servers?.end();
    fs.rmSync(root, { recursive: true, force: true });
  });

  const tool = <T = unknown>(...words: string[]): Promise<T> => toolIn<T>(root, ...words);
  const run = (file: string, byHand = {}): Promise<void> => runKilled(path.join(root, file), byHand);
  const placeOf = (name: string): number => Number(/^s(\d)$/.exec(name)?.[1]) - 1;

  /** All up, and they hold what was written before. */
  async function assertVoters(cluster: readonly string[], ...names: string[]): Promise<void> {
    const { members } = await tool<MemberList>('member', 'list', ...cluster);
    assert.deepEqual(
      members.map(({ name, role, healthy }) => `${name} ${role} ${healthy}`).toSorted(),
      names.map((name) => `${name} voter true`),
    );
    assert.match(JSON.stringify(await tool('kv', 'get', 'kept', ...cluster)), /yes/);
  }

  it('a recovery, from the last survivor back to three servers', async () => {
    const trio = (servers = await HashicorpServers.start('consul', binary));
    const cluster = ['--endpoint', trio.endpoints[2] ?? '', '--cluster-kind', 'consul'];
    await tool('kv', 'put', 'kept', 'yes', ...cluster);
    for (const at of [0, 1, 2]) await trio.stop(at);
    for (const at of [0, 1]) fs.rmSync(trio.directory(at), { recursive: true });
    // The log knows the others by their addresses alone.
    const places = ['s3', trio.address(0), trio.address(1)];
    agent = await RestartAgent.start((name) => trio.run([2, 0, 1][places.indexOf(name)] ?? 0));
    await tool('recover', 'plan', `s3=${trio.directory(2)}`, '-o', 'plan.json');
    await tool('runbook', 'render', 'plan.json', ...cluster, '--hook-start', agent.hook(), '-o', 'recovery.yaml');
    await run('recovery.yaml');
    assert.deepEqual(agent.restarts.toSorted(), places.toSorted());
    await assertVoters(cluster, 's1', 's2', 's3');
  });

  it('an upgrade', async () => {
    const trio = (servers = await HashicorpServers.start('consul', older));
    const cluster = ['--endpoint', trio.endpoints.join(','), '--cluster-kind', 'consul'];
    await tool('kv', 'put', 'kept', 'yes', ...cluster);
    agent = await RestartAgent.start((name) => trio.restart(placeOf(name), binary));
    const to = /v(\d+\.\d+\.\d+)/.exec(execFileSync(binary, ['version'], { encoding: 'utf8' }))?.[1] ?? '';
    await tool(
      'upgrade',
      'plan',
      '--soak',
      '0s',
      '--to',
      to,
      ...cluster,
      '--hook-restart',
      agent.hook(),
      '-o',
      'up.yaml',
    );
    await tool('runbook', 'render', 'up.yaml', '-o', 'upgrade.yaml');
    await run('upgrade.yaml');
    assert.deepEqual(agent.restarts.toSorted(), ['s1', 's2', 's3']);
    await assertVoters(cluster, 's1', 's2', 's3');
  });

  it('the replacement of a server that lost its disk', async () => {
    const trio = (servers = await HashicorpServers.start('consul', binary));
    const cluster = ['--endpoint', trio.endpoints.join(','), '--cluster-kind', 'consul'];
    await tool('kv', 'put', 'kept', 'yes', ...cluster);
    agent = await RestartAgent.start((name) => trio.run(placeOf(name)));
    await trio.lose(2);
    const start = ['--hook-start', agent.hook()];
    await tool('runbook', 'render', '--replace', 's3', ...cluster, ...start, '-o', 'gone.yaml');
    await run('gone.yaml');
    assert.deepEqual(agent.restarts, ['s3']);
    await assertVoters(cluster, 's1', 's2', 's3');
  });

  it('the replacement of a server that is up: it leaves last', async () => {
    const trio = (servers = await HashicorpServers.start('consul', binary, null, 1));
    const cluster = ['--endpoint', trio.endpoints.slice(0, 3).join(','), '--cluster-kind', 'consul'];
    await tool('kv', 'put', 'kept', 'yes', ...cluster);
    agent = await RestartAgent.start((name) => trio.run(placeOf(name)));
    const start = ['--hook-start', agent.hook()];
    const by = ['--by', 's4', '--address', trio.address(3)];
    await tool('runbook', 'render', '--replace', 's1', ...by, ...cluster, ...start, '-o', 'old.yaml');
    await run('old.yaml', { 'stop-old': () => trio.leave(0) });
    assert.deepEqual(agent.restarts, ['s4']);
    await assertVoters(['--endpoint', trio.endpoints[1] ?? '', '--cluster-kind', 'consul'], 's2', 's3', 's4');
  });
});
