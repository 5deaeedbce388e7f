import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import crypto from 'node:crypto';
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import type { UpgradeReport } from '../../src/engine/workflows/upgrade/upgrade-report.ts';
import { BIN, BUILT_PROGRAM, ensureBuilt, type Envelope } from '../helpers/cli.ts';
import { etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { hashicorpBinary, HashicorpServers } from '../helpers/hashicorp-servers.ts';
import { RestartAgent } from '../helpers/restart-agent.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe('live: a rolling restart', function () {
  this.timeout(240_000);
  let root: string;
  before(ensureBuilt);
  beforeEach(() => {
    root = temporaryDirectory('raft-inspector-restart-');
  });
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  async function run<T>(words: readonly string[], env: Record<string, string> = {}): Promise<Envelope<T>> {
    const options = { cwd: root, env: { ...process.env, ...env } };
    const child = spawn(BUILT_PROGRAM[0], [...BUILT_PROGRAM.slice(1), ...words, '--json'], options);
    let text = '';
    child.stdout.on('data', (piece: Buffer) => (text += piece.toString()));
    await new Promise((resolve) => child.once('close', resolve));
    return JSON.parse(text) as Envelope<T>;
  }

  function assertRestarted({ exit, data }: Envelope<UpgradeReport>): void {
    assert.equal(exit.code, 0, JSON.stringify(data));
    assert.deepEqual([data.state, data.members.length], ['done', 3]);
    assert.ok(data.members.every(({ gapMs }) => gapMs !== null));
  }

  async function planRestart({ words }: EtcdTrio, agent: RestartAgent): Promise<void> {
    const to = (await run<MemberList>(['member', 'list', ...words])).data.members[0]?.version ?? '';
    const hook = ['--hook-restart', agent.hook()];
    await run(['upgrade', 'plan', '--soak', '0s', '--to', to, ...words, ...hook, '-o', 'up.yaml']);
  }

  it('of the embedded engine, by the commands of its practice cluster', async () => {
    const lab = ['--lab', 'lab'];
    assert.equal((await run(['lab', 'up', '--dir', 'lab'])).exit.code, 0);
    try {
      const { data } = await run<MemberList>(['member', 'list', ...lab]);
      const tool = `"${process.execPath}" "${BIN}" lab`;
      const hook = `${tool} kill $RAFT_INSPECTOR_MEMBER --dir lab && ${tool} start $RAFT_INSPECTOR_MEMBER --dir lab`;
      const to = data.members[0]?.version ?? '';
      await run(['upgrade', 'plan', '--soak', '0s', '--to', to, ...lab, '--hook-restart', hook, '-o', 'up.json']);
      assertRestarted(await run<UpgradeReport>(['upgrade', 'run', 'up.json', '--execute']));
    } finally {
      await run(['lab', 'down', '--dir', 'lab']);
    }
  });

  it('of etcd with certificates: a member that was only paused is not taken for restarted', async function () {
    skipWithout(this, etcdBinariesMissing());
    const trio = await EtcdTrio.startSecured('3.5');
    let isPausedOnly = true;
    const agent = await RestartAgent.start(async (name) => {
      const server = trio.server(name);
      assert.ok(server);
      if (isPausedOnly) {
        process.kill(server.pid, 'SIGSTOP');
        setTimeout(() => process.kill(server.pid, 'SIGCONT'), 5000);
        return;
      }
      await server.stop();
      await trio.run(name, '3.5', { awaitLeader: false });
    });
    try {
      await planRestart(trio, agent);
      const paused = await run<UpgradeReport>(['upgrade', 'run', 'up.yaml', '--execute']);
      assert.equal(paused.exit.code, 8);
      assert.match(paused.findings[0]?.message ?? '', /was not restarted/);
      isPausedOnly = false;
      assertRestarted(await run<UpgradeReport>(['upgrade', 'run', 'up.yaml', '--execute']));
      assert.equal(agent.restarts.length, 4);
    } finally {
      agent.end();
      await trio.end();
    }
  });

  it('of etcd: --time-limit ends the whole run, and --timeout does not', async function () {
    skipWithout(this, etcdBinariesMissing());
    const trio = await EtcdTrio.start('3.5');
    const agent = await RestartAgent.start(async (name) => {
      await trio.server(name)?.stop();
      await sleep(6000); // a slow restart, so that two of them outlast --timeout
      await trio.run(name, '3.5', { awaitLeader: false });
    });
    try {
      await planRestart(trio, agent);
      const upgrade = ['upgrade', 'run', 'up.yaml', '--execute'];
      const cut = await run([...upgrade, '--time-limit', '8s']);
      assert.equal(cut.exit.code, 8, JSON.stringify(cut));
      assert.ok(agent.restarts.length < 3);
      const rest = await run<UpgradeReport>([...upgrade, '--timeout', '15s']);
      assertRestarted(rest);
      assert.ok(rest.durationMs > 15_000);
    } finally {
      agent.end();
      await trio.end();
    }
  });

  it('of Consul, with access control on, and of a server that had left', async function () {
    const found = hashicorpBinary('consul');
    if ('missing' in found) return skipWithout(this, found.missing);
    const token = crypto.randomUUID();
    const servers = await HashicorpServers.start('consul', found.binary, token);
    const at = (name: string): number => Number(/^s(\d)$/.exec(name)?.[1]) - 1;
    const agent = await RestartAgent.start(async (name) => {
      await servers.stop(at(name));
      await servers.run(at(name));
    });
    try {
      const cluster = ['--endpoint', servers.endpoints.join(',')];
      const env = { CONSUL_HTTP_TOKEN: token };
      assert.match((await run(['member', 'list', ...cluster])).error?.message ?? '', /^not-authorized/);
      const { data } = await run<MemberList>(['member', 'list', ...cluster], env);
      const to = data.members[0]?.version ?? '';
      await run(
        ['upgrade', 'plan', '--soak', '0s', '--to', to, ...cluster, '--hook-restart', agent.hook(), '-o', 'up.yaml'],
        env,
      );

      // Nobody is stopped while a server has left, and it gets its vote back some time after it has returned.
      const gone = data.members.find(({ isLeader }) => !isLeader)?.name ?? '';
      await servers.leave(at(gone));
      const without = (await run<MemberList>(['member', 'list', ...cluster], env)).data;
      assert.deepEqual([without.members.length, without.failuresTolerated], [2, 0]);
      const status = (await run<UpgradeReport>(['upgrade', 'status', 'up.yaml'], env)).data;
      assert.equal(status.safeToStop, `no: ${gone} is not a member now`);
      assert.equal(status.isSafeToStop, false);
      const refused = await run(['upgrade', 'run', 'up.yaml', '--execute', '--timeout', '1s'], env);
      assert.equal(refused.exit.code, 4);
      assert.match(refused.error?.message ?? '', new RegExp(`^not-settled: .*${gone} is not a member now`));
      assert.deepEqual(agent.restarts, []);
      await servers.run(at(gone));
      assertRestarted(await run<UpgradeReport>(['upgrade', 'run', 'up.yaml', '--execute'], env));
      assert.equal(agent.restarts.length, 3);
    } finally {
      agent.end();
      await servers.end();
    }
  });
});
