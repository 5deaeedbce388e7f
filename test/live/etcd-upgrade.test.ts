import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { LiveCluster } from '../../src/engine/live/cluster.ts';
import { openEtcdCluster } from '../../src/engine/products/etcd/live/etcd-cluster.ts';
import { startEtcd } from '../../src/engine/products/etcd/server.ts';
import type { UpgradePlan } from '../../src/engine/workflows/upgrade/upgrade-plan.ts';
import type { UpgradeReport } from '../../src/engine/workflows/upgrade/upgrade-report.ts';
import { BUILT_PROGRAM, ensureBuilt, type Envelope } from '../helpers/cli.ts';
import {
  etcdBinaries,
  etcdBinariesMissing,
  type EtcdMinor,
  laterPatch,
  unpackagedEtcd,
} from '../helpers/etcd-binaries.ts';
import { etcdctl } from '../helpers/etcd-server.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { pause } from '../helpers/pause.ts';
import { until } from '../helpers/lab.ts';
import { RestartAgent } from '../helpers/restart-agent.ts';
import { RetryingWriter } from '../helpers/retrying-writer.ts';
import { skipSaying, skipWithout } from '../helpers/skip-without.ts';

const OLD = '3.4.23';
const NEW = '3.5.16';

describe('live: a rolling upgrade of etcd', function () {
  this.timeout(300_000);
  let trio: EtcdTrio;
  let agent: RestartAgent;

  before(function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
  });

  async function start(how: 'plain' | 'secured', minor: EtcdMinor = '3.4'): Promise<void> {
    trio = await (how === 'plain' ? EtcdTrio.start(minor) : EtcdTrio.startSecured(minor));
    agent = await RestartAgent.start(async (name, to) => {
      await trio.server(name)?.stop();
      await trio.run(name, to as EtcdMinor, { awaitLeader: false });
    });
  }
  afterEach(async () => {
    agent?.end();
    await trio?.end();
  });

  /** In a process of its own: the agent has to answer meanwhile. */
  async function tool<T = UpgradeReport>(words: readonly string[], user?: string): Promise<Envelope<T>> {
    const env = { ...process.env, ...(user === undefined ? {} : { ETCDCTL_USER: user }) };
    const child = spawn(BUILT_PROGRAM[0], [...BUILT_PROGRAM.slice(1), ...words, '--json'], { cwd: trio.root, env });
    let text = '';
    child.stdout.on('data', (piece: Buffer) => (text += piece.toString()));
    await new Promise((resolve) => child.once('close', resolve));
    return JSON.parse(text) as Envelope<T>;
  }

  const upgrade = (...words: string[]): Promise<Envelope<UpgradeReport>> => tool(['upgrade', ...words]);
  const QUICK = ['--soak', '0s', '--override', 'no-snapshot'];
  const messageOf = ({ error }: Envelope<unknown>): string => error?.message ?? '';

  function plan(to: string, minor: string, file: string, words = trio.words): Promise<Envelope<UpgradePlan>> {
    return tool(['upgrade', 'plan', '--to', to, ...QUICK, ...words, '--hook-restart', agent.hook(minor), '-o', file]);
  }

  const connect = (): Promise<LiveCluster> =>
    openEtcdCluster({ endpoints: trio.endpoints, clusterId: null, tls: trio.tls });

  /** Ends with its exit code, or null when it was killed after `lines` more lines in the journal. */
  async function runUntil(file: string, lines: number): Promise<number | null> {
    const journal = path.join(trio.root, `${file}.run/journal.ndjson`);
    const linesNow = (): number =>
      fs.existsSync(journal) ? fs.readFileSync(journal, 'utf8').split('\n').filter(Boolean).length : 0;
    const before = linesNow();
    const words = [...BUILT_PROGRAM.slice(1), 'upgrade', 'run', file, '--execute', '--json'];
    const child = spawn(BUILT_PROGRAM[0], words, { cwd: trio.root, stdio: 'ignore' });
    let code: number | null | undefined;
    child.once('exit', (exit) => (code = exit));
    while (code === undefined) {
      if (linesNow() >= before + lines) child.kill('SIGKILL');
      await pause(5);
    }
    return code;
  }

  it(`${OLD} to ${NEW} and its latest patch under load: no write fails, and killed at every journal entry nothing is done twice`, async () => {
    await start('plain');
    assert.equal((await plan(NEW, '3.5', 'up.yaml')).exit.code, 0);
    const writer = new RetryingWriter(await connect());
    // "run" and the next line, whatever it is: the tool is gone right after each of them.
    let code: number | null = null;
    for (let run = 0; code === null; run += 1) {
      assert.ok(run < 20, 'it never ends');
      code = await runUntil('up.yaml', 2);
    }
    assert.equal(code, 0);
    assert.deepEqual(agent.restarts.toSorted(), ['n1', 'n2', 'n3']);
    const { data } = await upgrade('status', 'up.yaml');
    assert.equal(data.state, 'done');
    console.log(`    ${OLD} to ${NEW}: longest gap ${data.longestGapMs} ms`);
    assert.ok(data.members.every(({ version }) => version === NEW));
    assert.match(data.wayBack, /^closed/);
    assert.equal((await tool<{ version: string }>(['upgrade', 'enable', ...trio.words])).data.version, NEW);

    const later = laterPatch();
    if ('missing' in later) console.error(`    without the step to a later patch: ${later.missing}`);
    else {
      assert.equal((await plan(later.version, 'sid', 'patch.yaml')).exit.code, 0);
      const patched = await upgrade('run', 'patch.yaml', '--execute');
      assert.equal(patched.exit.code, 0, JSON.stringify(patched));
      assert.ok(patched.data.members.every(({ version, gapMs }) => version === later.version && gapMs !== null));
      assert.match(patched.data.wayBack, /^open/);
      console.log(`    ${NEW} to ${later.version}: longest gap ${patched.data.longestGapMs} ms`);
    }
    await writer.end();
  });

  it('with certificates, half-way the old version comes back under load', async () => {
    await start('secured');
    const [file, expired] = ['ca.crt', 'expired'].map((name) => path.join(trio.root, name)) as [string, string];
    const stale = ['--cacert', file, '--cert', `${expired}.crt`, '--key', `${expired}.key`];
    const refused = await upgrade('plan', '--to', NEW, '--endpoint', trio.endpoints[0] ?? '', ...stale);
    assert.match(messageOf(refused), /refuses the client certificate/);
    assert.equal(refused.exit.code, 6);

    const writer = new RetryingWriter(await connect());
    // Whoever names one endpoint does not lose sight while that member is restarted.
    const [flag = '', , ...tls] = trio.words;
    const planned = await plan(NEW, '3.5', 'up.yaml', [flag, trio.endpoints[1] ?? '', ...tls]);
    assert.deepEqual([planned.data.connection['endpoint']].flat().toSorted(), trio.endpoints.toSorted());
    const half = await upgrade('run', 'up.yaml', '--execute', '--step');
    assert.equal(half.exit.code, 0, JSON.stringify(half));
    assert.deepEqual([half.data.state, half.data.members.filter(({ isDone }) => isDone).length], ['partial', 1]);
    assert.match(half.data.wayBack, /^open/);
    const aborted = await upgrade('abort', 'up.yaml', '--execute');
    assert.equal(aborted.data.state, 'aborted');
    assert.match(aborted.next[0] ?? '', /^raft-inspector upgrade abort up\.yaml --roll-back/);
    assert.match(messageOf(await upgrade('run', 'up.yaml', '--execute')), /^aborted/);

    assert.equal((await plan(OLD, '3.4', 'back.yaml')).exit.code, 0);
    const back = await upgrade('run', 'back.yaml', '--execute');
    assert.equal(back.exit.code, 0, JSON.stringify(back));
    assert.ok(back.data.members.every(({ version }) => version === OLD));
    assert.equal(agent.restarts.length, 2, 'only the one that was newer');
    await writer.end();
  });

  it(`${NEW} to 3.6 and back under load: etcd prepares the data for the way back`, async function () {
    const newest = unpackagedEtcd('3.6');
    if ('missing' in newest) return skipSaying(this, newest.missing);
    await start('plain', '3.5');
    assert.match(messageOf(await plan(newest.version, '3.6', 'up.yaml')), /^patch-too-old/);
    const writer = new RetryingWriter(await connect());
    const go = async (to: string, minor: string): Promise<UpgradeReport> => {
      const file = `to-${to}.yaml`;
      const words = ['--to', to, ...QUICK, ...trio.words, '--hook-restart', agent.hook(minor), '-o', file];
      const planned = await upgrade('plan', ...words, '--override', 'patch-too-old');
      assert.equal(planned.exit.code, 0, JSON.stringify(planned));
      const ran = await upgrade('run', file, '--execute');
      assert.equal(ran.exit.code, 0, JSON.stringify(ran));
      assert.ok(ran.data.members.every(({ version }) => version === to));
      return ran.data;
    };
    assert.match((await go(newest.version, '3.6')).wayBack, /^open: etcdctl downgrade enable 3\.5/);
    assert.equal((await tool<{ version: string }>(['upgrade', 'enable', ...trio.words])).data.version, newest.version);

    const refused = await plan(NEW, '3.5', 'early.yaml');
    assert.match(messageOf(refused), /^version-older: .* cannot start on its data/);
    etcdctl(trio.endpoints, ['downgrade', 'enable', '3.5'], etcdBinaries('3.6'));
    while ((await plan(NEW, '3.5', 'early.yaml')).exit.code !== 0) await pause(500);
    await go(NEW, '3.5');
    await writer.end();
  });

  it(`${NEW} to 3.6 to 3.7 with certificates and under load, and back to 3.6`, async function () {
    const [middle, newest] = [unpackagedEtcd('3.6'), unpackagedEtcd('3.7')];
    if ('missing' in middle) return skipSaying(this, middle.missing);
    if ('missing' in newest) return skipSaying(this, newest.missing);
    await start('secured', '3.5');
    assert.match(messageOf(await plan(newest.version, '3.7', 'far.yaml')), /^version-skipped/);
    const writer = new RetryingWriter(await connect());
    const go = async (to: string, minor: string, file: string, ...more: string[]): Promise<UpgradeReport> => {
      const planned = await plan(to, minor, file, [...trio.words, ...more]);
      assert.equal(planned.exit.code, 0, JSON.stringify(planned));
      const ran = await upgrade('run', file, '--execute');
      assert.equal(ran.exit.code, 0, JSON.stringify(ran));
      assert.ok(ran.data.members.every(({ version }) => version === to));
      return ran.data;
    };
    await go(middle.version, '3.6', 'middle.yaml', '--override', 'patch-too-old');
    // As the plan advises. Otherwise 3.7 replays the entries of 3.5, and panics.
    for (const name of trio.names) {
      await trio.server(name)?.stop();
      await trio.run(name, '3.6', { extra: [...trio.extra, '--snapshot-count=1'] });
    }
    assert.match((await go(newest.version, '3.7', 'up.yaml')).wayBack, /^open: etcdctl downgrade enable 3\.6/);

    assert.match(messageOf(await plan(middle.version, '3.6', 'early.yaml')), /^version-older/);
    etcdctl(trio.endpoints, [...trio.words.slice(2), 'downgrade', 'enable', '3.6'], etcdBinaries('3.7'));
    while ((await plan(middle.version, '3.6', 'early.yaml')).exit.code !== 0) await pause(500);
    await go(middle.version, '3.6', 'back.yaml');
    await writer.end();
  });

  it('with certificates all the way, and no write fails', async () => {
    await start('secured');
    const writer = new RetryingWriter(await connect());
    const later = laterPatch();
    const steps = [[NEW, '3.5'] as const, ...('missing' in later ? [] : [[later.version, 'sid'] as const])];
    for (const [to, minor] of steps) {
      assert.equal((await plan(to, minor, `${to}.yaml`)).exit.code, 0);
      const { data, exit } = await upgrade('run', `${to}.yaml`, '--execute');
      assert.deepEqual([exit.code, data.state], [0, 'done'], JSON.stringify(data));
      assert.ok(data.members.every(({ version }) => version === to));
      console.log(`    with certificates to ${to}: longest gap ${data.longestGapMs} ms`);
    }
    await writer.end();
  });

  it('what stands in its way is said in a sentence, and nothing is restarted', async () => {
    await start('plain');
    assert.match(messageOf(await plan('3.6.12', '3.6', 'a.yaml')), /^version-skipped/);
    assert.match(messageOf(await plan('3.5', '3.5', 'a.yaml')), /^--to "3\.5" is not a version/);
    const other = await startEtcd({
      binary: path.join(etcdBinaries('3.4'), 'etcd'),
      dataDir: path.join(trio.root, 'other'),
      name: 'other',
    });
    const both = `${trio.endpoints[0]},${other.clientUrl}`;
    assert.match(messageOf(await upgrade('plan', '--to', NEW, '--endpoint', both)), /^mixed-clusters/);
    await plan(NEW, '3.5', 'up.yaml');
    const run = async (...words: string[]): Promise<string> => {
      const envelope = await upgrade('run', 'up.yaml', '--execute', ...words);
      assert.equal(envelope.exit.code, 4, JSON.stringify(envelope));
      return messageOf(envelope);
    };
    assert.match(await run('--endpoint', other.clientUrl), /^wrong-cluster/);
    await other.kill();

    etcdctl(trio.endpoints, ['put', 'raft-inspector/upgrade', 'of somebody else'], etcdBinaries('3.4'));
    assert.match(await run(), /^upgrade-running: .* plan of somebody else/);
    etcdctl(trio.endpoints, ['del', 'raft-inspector/upgrade'], etcdBinaries('3.4'));

    const add = ['member', 'add', 'n4', '--learner', '--peer-urls', 'http://127.0.0.1:1'];
    // etcd takes no member before the others have been up for five seconds.
    const added = await until('etcd takes a member', () => etcdctl(trio.endpoints, add, etcdBinaries('3.4')));
    const [, id = ''] = /^Member +(\S+) added/.exec(added) ?? [];
    assert.match(await run(), /^membership-moved/);
    etcdctl(trio.endpoints, ['member', 'remove', id], etcdBinaries('3.4'));

    for (const words of [
      ['user', 'add', 'root:secret'],
      ['user', 'grant-role', 'root', 'root'],
      ['auth', 'enable'],
    ])
      etcdctl(trio.endpoints, words, etcdBinaries('3.4'));
    const asRoot = await tool(['upgrade', 'plan', '--to', NEW, ...trio.words, '-o', 'b.yaml'], 'root:secret');
    assert.match(messageOf(asRoot), /^auth-on: authentication is on/);

    await Promise.all(['n1', 'n2'].map((name) => trio.kill(name)));
    assert.match(await run('--timeout', '1s'), /^not-settled: .*(?:there is no leader|is down)/);
    assert.match(messageOf(await plan(NEW, '3.5', 'c.yaml')), /^no-leader/);
    assert.deepEqual(agent.restarts, []);
  });

  it('a restart command that fails, or leaves the old version, stops the upgrade and says so', async () => {
    await start('plain');
    await upgrade(
      'plan',
      '--to',
      NEW,
      ...QUICK,
      ...trio.words,
      '--hook-restart',
      'echo no such host; exit 7',
      '-o',
      'bad.yaml',
    );
    const envelope = await upgrade('run', 'bad.yaml', '--execute');
    assert.equal(envelope.exit.code, 8);
    assert.match(envelope.findings[0]?.message ?? '', /ended with 7: no such host/);
    assert.match(envelope.data.safeToStop, /^safe/);
    assert.equal((await upgrade('status', 'bad.yaml')).data.state, 'partial');

    // It may stop its member at any moment, when the run no longer waits for it: no other upgrade begins.
    const untilTestEnds = `for n in $(seq 300); do test -d '${trio.root}' || break; sleep 1; done`;
    await upgrade('plan', '--to', NEW, ...QUICK, ...trio.words, '--hook-restart', untilTestEnds, '-o', 'slow.yaml');
    const slow = await upgrade('run', 'slow.yaml', '--execute', '--restart-timeout', '1s');
    assert.match(slow.findings[0]?.message ?? '', /is still running after 1 s/);
    assert.equal((await plan(NEW, '3.5', 'up.yaml')).exit.code, 0);
    assert.match(messageOf(await upgrade('run', 'up.yaml', '--execute')), /^upgrade-running: another upgrade/);
    assert.match(messageOf(await upgrade('abort', 'slow.yaml', '--execute')), /^upgrade-running: the restart command/);
    assert.deepEqual(agent.restarts, []);
  });
});
