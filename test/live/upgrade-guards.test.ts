import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { shellQuote } from '../../src/engine/model/shell-quote.ts';
import type { UpgradeReport } from '../../src/engine/workflows/upgrade/upgrade-report.ts';
import { BUILT_PROGRAM, ensureBuilt, type Envelope } from '../helpers/cli.ts';
import { hashicorpBinary, type HashicorpProduct, HashicorpServers, olderBinary } from '../helpers/hashicorp-servers.ts';
import { until } from '../helpers/lab.ts';
import { RestartAgent } from '../helpers/restart-agent.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

type Answer = Envelope<UpgradeReport & { members: { version: string }[] }>;

describe('live: what an upgrade needs if it names only endpoints', function () {
  this.timeout(300_000);
  let root: string;
  let servers: HashicorpServers;
  let agent: RestartAgent;
  /** The flags of a run that restarts the servers in the newer release. */
  let turn: string;
  let cluster: string;
  let variable: string;
  let [from, to] = ['', ''];

  before(ensureBuilt);
  afterEach(async () => {
    agent?.end();
    await servers?.end();
    fs.rmSync(root, { recursive: true, force: true });
  });

  async function type(line: string): Promise<Answer> {
    const script = `${line.replace(/^raft-inspector/, BUILT_PROGRAM.map(shellQuote).join(' '))} --json`;
    const env = { PATH: process.env['PATH'], HOME: root, [variable]: servers.token ?? '' };
    const child = spawn('sh', ['-c', script], { cwd: root, env, stdio: ['ignore', 'pipe', 'pipe'] });
    const [stdout, stderr] = await Promise.all([child.stdout.toArray(), child.stderr.toArray()]);
    assert.notEqual(stdout.length, 0, `${line}\n${stderr.join('')}`);
    return JSON.parse(stdout.join('')) as Answer;
  }

  async function start(context: Mocha.Context, product: HashicorpProduct, token: string | null): Promise<void> {
    root = temporaryDirectory('raft-inspector-guards-');
    const [old, recent] = [olderBinary(product), hashicorpBinary(product)];
    if ('missing' in old) return skipWithout(context, old.missing);
    if ('missing' in recent) return skipWithout(context, recent.missing);
    servers = await HashicorpServers.start(product, old.binary, token, 0, 'plain', { isQuick: true });
    agent = await RestartAgent.start((name) => servers.restart(Number(/^s(\d)/.exec(name)?.[1]) - 1, recent.binary));
    variable = `${product.toUpperCase()}_TOKEN`;
    cluster = `--endpoint ${servers.endpoints.join(',')} --cluster-kind ${product}`;
    turn = `${cluster} --soak 0s --step --hook-restart ${shellQuote(agent.hook())} --execute`;
    from = (await type(`raft-inspector member list ${cluster}`)).data.members[0]?.version ?? '';
    const said = await spawn(recent.binary, ['version']).stdout.toArray();
    to = /v(\d+\.\d+\.\d+)/.exec(said.join(''))?.[1] ?? '';
  }

  it('refuses Vault without a lock and without a snapshot, and prints the commands that go on', async function () {
    await start(this, 'vault', null);
    const unlocked = await type(`raft-inspector upgrade run --to ${to} ${turn}`);
    assert.match(unlocked.error?.message ?? '', /^no-lock/);
    const unsaved = await type(/To do it anyway: (.*)/.exec(unlocked.error?.hint ?? '')![1]!);
    assert.match(unsaved.error?.message ?? '', /^no-snapshot/);
    assert.deepEqual([unlocked.exit.code, unsaved.exit.code, agent.restarts], [4, 4, []]);
    const [save = '', again = ''] = unsaved.next;
    assert.equal((await type(save)).exit.code, 0);
    const { exit, data, error } = await type(again);
    assert.deepEqual([exit.code, agent.restarts.length], [0, 1], error?.message);
    assert.ok(fs.existsSync(data.snapshot?.file ?? ''));
  });

  it('locks Nomad with a variable, and takes the snapshot of a plan later', async function () {
    await start(this, 'nomad', crypto.randomUUID());
    const lock = (): Promise<unknown> => servers.call(0, '/v1/var/raft-inspector/upgrade').catch(() => null);
    const hook = shellQuote('touch began; for n in $(seq 600); do test -e began || break; sleep 0.2; done; exit 1');
    await type(`raft-inspector upgrade plan --to ${from} ${cluster} --hook-restart ${hook} -o restart.yaml`);
    const planned = await type(`raft-inspector upgrade plan --to ${to} ${turn.replace(/ --(step|execute)/g, '')}`);
    const [save = '', , execute = ''] = planned.next;
    assert.equal((await type(save)).exit.code, 0);

    const first = type('raft-inspector upgrade run restart.yaml --execute');
    await until('the hook', () => fs.existsSync(path.join(root, 'began')), 60_000);
    assert.match((await type(execute)).error?.message ?? '', /^upgrade-running/);
    assert.match(
      (await type(`raft-inspector leader stepdown ${cluster} --execute`)).error?.message ?? '',
      /^upgrade-running/,
    );
    fs.rmSync(path.join(root, 'began'));
    assert.equal((await first).exit.code, 8);
    assert.deepEqual([await lock(), agent.restarts], [null, []]);

    await type('raft-inspector upgrade abort restart.yaml --execute');
    const stepped = await type(`${execute} --step`);
    assert.deepEqual([stepped.exit.code, agent.restarts.length, await lock()], [0, 1, null], stepped.error?.message);
    const status = await type(`raft-inspector upgrade status upgrade-${to}.yaml`);
    assert.ok(fs.existsSync(status.data.snapshot?.file ?? ''));
  });
});
