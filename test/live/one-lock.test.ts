import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { shellQuote } from '../../src/engine/model/shell-quote.ts';
import { BUILT_PROGRAM, ensureBuilt, type Envelope } from '../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { etcdctl } from '../helpers/etcd-server.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { until } from '../helpers/lab.ts';
import { skipWithout } from '../helpers/skip-without.ts';

const KEY = 'raft-inspector/upgrade';
const TOOL = BUILT_PROGRAM.map(shellQuote).join(' ');

type Answer = Envelope<{ state: string; changed: boolean; clusterId: string }>;

describe('live: one change at a time, for commands that name only endpoints', function () {
  this.timeout(120_000);
  let trio: EtcdTrio;
  let upgrade: ChildProcess | undefined;

  const file = (name: string): string => path.join(trio.root, name);
  const ctl = (...words: string[]): string => etcdctl(trio.endpoints, words, etcdBinaries('3.5'));
  const readKey = (): string => ctl('get', KEY, '--print-value-only').trim();
  const rules = ({ findings }: Answer): string[] => findings.map(({ rule }) => rule);
  const start = (...words: string[]) =>
    spawn(BUILT_PROGRAM[0], [...BUILT_PROGRAM.slice(1), ...words, ...trio.words, '--json'], { cwd: trio.root });

  async function tool(...words: string[]): Promise<Answer & { stderr: string }> {
    const child = start(...words);
    const printed = { stdout: '', stderr: '' };
    for (const name of ['stdout', 'stderr'] as const) child[name].on('data', (piece) => (printed[name] += piece));
    await new Promise((resolve) => child.once('close', resolve));
    return { ...JSON.parse(printed.stdout), stderr: printed.stderr };
  }

  before(async function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
    trio = await EtcdTrio.start('3.5');
  });
  after(async () => {
    upgrade?.kill('SIGKILL');
    await trio?.end();
  });

  /** The value of the key while the upgrade ran, and the member whose hook it had started. */
  let claim: { hook: { name: string } };
  let confirm: string[];
  const other = (): string => ['n1', 'n2', 'n3'].find((name) => name !== claim.hook.name) ?? '';

  it('shares the lock of an upgrade with a command that its hook calls', async () => {
    const inner = `${TOOL} leader stepdown ${trio.words.join(' ')} --execute`;
    const hook = `${inner}; echo $? >inner.new; mv inner.new inner; for n in $(seq 600); do test -e inner || break; sleep 0.2; done; exit 1`;
    const { data } = await tool('upgrade', 'plan', '--to', '3.5.16', '--hook-restart', hook, '-o', 'up.yaml');
    confirm = ['--execute', '--confirm', data.clusterId];
    upgrade = start('upgrade', 'run', 'up.yaml', '--execute');
    await until('the hook has called the tool', () => fs.existsSync(file('inner')), 60_000);
    assert.equal(fs.readFileSync(file('inner'), 'utf8'), '0\n');
    claim = JSON.parse(readKey());
  });

  it('refuses other changes meanwhile, and doctor shows the upgrade first', async () => {
    for (const words of [
      ['leader', 'stepdown'],
      ['member', 'remove', other()],
    ])
      assert.match((await tool(...words, ...confirm)).error?.message ?? '', /^upgrade-running: .*, upgrade run since/);
    const doctor = await tool('doctor');
    assert.deepEqual([rules(doctor)[0], doctor.next], ['change-running', []]);
  });

  it('counts the member as down whose hook outlives the killed upgrade, and refuses nothing else', async () => {
    await new Promise((resolve) => upgrade?.once('exit', resolve).kill('SIGKILL'));
    const stepdown = await tool('leader', 'stepdown', '--execute');
    assert.equal(stepdown.exit.code, 0);
    assert.match(stepdown.stderr, /an upgrade is not finished.* may still be running/);
    const removal = await tool('member', 'remove', other(), ...confirm);
    assert.match(removal.error?.message ?? '', /^margin-lost: .* may still be running/);
    assert.equal(rules(await tool('doctor'))[0], 'change-unfinished');
  });

  it('leaves no key once that hook has ended', async () => {
    fs.rmSync(file('inner'));
    await until('the key is gone', async () => (await tool('leader', 'stepdown', '--execute'), readKey() === ''));
  });

  it('takes over the key of another machine that is not renewed, as after a restore', async () => {
    ctl('put', KEY, JSON.stringify({ ...claim, origin: '0@elsewhere', hook: null }));
    assert.equal((await tool('leader', 'stepdown', '--execute')).exit.code, 0);
    assert.equal(readKey(), '');
  });

  it('leaves the key of a07ea5fc, which holds back only upgrades and drills', async () => {
    ctl('put', KEY, 'other-plan on laptop:/up.yaml.run');
    const stepdown = await tool('leader', 'stepdown', '--execute');
    assert.equal(stepdown.exit.code, 0);
    assert.match(stepdown.stderr, /running or was interrupted: plan other-plan/);
    assert.match((await tool('upgrade', 'run', 'up.yaml', '--execute')).error?.message ?? '', /^upgrade-running/);
    assert.equal(readKey(), 'other-plan on laptop:/up.yaml.run');
    ctl('del', KEY);
  });

  it('says ALREADY when a removal is repeated, and still refuses a name that was never a member', async () => {
    const results = [];
    for (const name of ['n3', 'n3', 'n33']) results.push(await tool('member', 'remove', name, ...confirm));
    assert.deepEqual(
      results.map(({ exit, data }) => [exit.code, data?.state, data?.changed]),
      [
        [0, 'done', true],
        [0, 'already', false],
        [4, undefined, undefined],
      ],
    );
  });
});
