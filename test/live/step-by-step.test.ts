import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ensureBuilt, runCli, runJson } from '../helpers/cli.ts';
import { EtcdCluster, etcdMissing, LoneEtcd } from '../helpers/etcd-server.ts';
import {
  adaptWords,
  assertAsShown,
  NOT_RUN,
  readStepByStep,
  type Step,
  STEP_BY_STEP,
} from '../helpers/step-by-step.ts';
import { hashicorpBinary, HashicorpServers } from '../helpers/hashicorp-servers.ts';
import { checkScreen } from '../helpers/manual.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

interface Member {
  readonly name: string;
  readonly role: string;
  readonly addresses: readonly string[];
}

function commandsIn(section: string): Step[] {
  const commands = readStepByStep().filter((command) => command.section === section && !(command.name in NOT_RUN));
  assert.notDeepEqual(commands, [], `the page has no commands under "${section}"`);
  return commands;
}

function listMembers(endpoint: string): Member[] {
  return runJson<{ members: Member[] }>(['member', 'list', '--endpoint', endpoint]).envelope.data.members;
}

describe('live: the commands of docs/reference/step-by-step.md', function () {
  this.timeout(300_000);
  const cleanups: (() => unknown)[] = [];

  before(ensureBuilt);
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });

  it('recover an etcd cluster from one member, and add a second voter', async function () {
    skipWithout(this, etcdMissing());
    const cluster = await EtcdCluster.start(3);
    cleanups.push(() => cluster.stop());
    await cluster.put('before', 'the failure', 2);
    const members = listMembers(cluster.members[2]?.clientUrl ?? '');
    const peerUrl = (name: string): string => members.find((member) => member.name === name)?.addresses[0] ?? '';
    await cluster.kill();

    const cwd = cluster.root;
    const start = async (directory: string, options: Parameters<typeof LoneEtcd.start>[1]): Promise<LoneEtcd> => {
      const server = await LoneEtcd.start(path.join(cwd, directory), { ...options, peerUrl: peerUrl(options.name) });
      cleanups.push(() => server.stop());
      return server;
    };
    const values: Record<string, string> = { 'http://127.0.0.1:23801': peerUrl('n1') };
    let survivor: LoneEtcd | undefined;
    let previousOutput = '';
    for (const command of commandsIn('etcd')) {
      if (command.name === 'recover verify') {
        survivor = await start('n3', { name: 'n3' });
        values['127.0.0.1:23793'] = new URL(survivor.clientUrl).host;
      }
      if (command.name === 'member wait') {
        const flags = [...new Set(previousOutput.match(/--initial-cluster(?:-state)?=\S+/g))];
        flags.push(`--initial-advertise-peer-urls=${peerUrl('n1')}`);
        await start('n1-again', { name: 'n1', flags, isLearner: true });
      }
      const ran = runCli(adaptWords(command, cwd, values), { cwd, members: 'own' });
      assertAsShown(command, ran);
      previousOutput = ran.stdout + ran.stderr;
      // The servers have random ports, and the page has fixed ones.
      const screen = Object.entries(values).reduce(
        (text, [shown, real]) => text.replaceAll(real, shown),
        previousOutput,
      );
      checkScreen(STEP_BY_STEP, command, screen);
    }

    assert.equal(await survivor?.get('before'), 'the failure');
    const roles = listMembers(survivor?.clientUrl ?? '').map(({ name, role }) => `${name} ${role}`);
    assert.deepEqual(roles.sort(), ['n1 voter', 'n3 voter']);
    assert.match(fs.readFileSync(path.join(cwd, 'report.html'), 'utf8'), /(?<!NOT )RECOVERED/);
  });

  it('recover a Consul cluster from one server', async function () {
    const found = hashicorpBinary('consul');
    if ('missing' in found) return skipWithout(this, found.missing);
    const servers = await HashicorpServers.start('consul', found.binary);
    cleanups.push(() => servers.end());
    const endpoint = servers.endpoints[2] ?? '';
    assert.equal(runCli(['kv', 'put', 'before', 'the failure', '--endpoint', endpoint]).code, 0);
    // A write is acknowledged by two of three servers, so wait until the survivor has it too.
    assert.equal(runCli(['member', 'wait', 's3', '--endpoint', endpoint]).code, 0);
    for (const at of [0, 1, 2]) await servers.stop(at);

    const cwd = servers.root;
    const env = { CONSUL_BINARY: found.binary };
    for (const command of commandsIn('Consul')) {
      if (command.name === 'recover verify') await servers.run(2);
      const words = adaptWords(command, cwd, { '127.0.0.1:8500': endpoint });
      assertAsShown(command, runCli(words, { cwd, env, members: 'own' }));
    }

    assert.equal(runCli(['kv', 'get', 'before', '--endpoint', endpoint]).stdout, 'the failure\n');
  });

  it('start and stop a practice cluster', () => {
    const cwd = temporaryDirectory('raft-inspector-practice-');
    cleanups.push(
      () => fs.rmSync(cwd, { recursive: true, force: true }),
      () => runCli(['lab', 'down', '--dir', 'lab'], { cwd }),
    );
    for (const command of commandsIn('Practise first')) assertAsShown(command, runCli(command.words, { cwd }));

    const { data } = runJson<{ isRunning: boolean; members: unknown[] }>(['lab', 'status', '--dir', 'lab'], {
      cwd,
    }).envelope;
    assert.deepEqual([data.isRunning, data.members.length], [false, 3]);
  });
});
