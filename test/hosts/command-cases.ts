// One case of every command that takes --host. commands.test.ts runs them, and test/cli/host-commands.test.ts fails if a command has none.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { LeaderView, MemberList } from '../../src/engine/live/member-list.ts';
import type { RunReport } from '../../src/engine/model/run-report.ts';
import type { Envelope } from '../helpers/cli.ts';
import { type Bed, type Running, waitFor } from './bed/bed.ts';
import { etcdctl, envelopeOf } from './drill-on-bed.ts';

/** Types commands on the laptop, always with `--host`, and remembers which ones. */
export class HostOperator {
  readonly typed = new Set<string>();
  /** The hosts that the commands name. */
  hosts: readonly number[];

  constructor(readonly bed: Bed) {
    this.hosts = bed.members;
  }

  start(command: string, ...words: string[]): Running {
    this.typed.add(command);
    return this.bed.spawnCli([...command.split(' '), ...words, ...this.bed.hostFlags(this.hosts), '--json']);
  }

  /** @throws Unless the command ends with one of these exit codes. */
  async expect<Data>(codes: readonly number[], command: string, ...words: string[]): Promise<Envelope<Data>> {
    const result = await this.start(command, ...words).ended;
    assert.ok(codes.includes(result.code), `${command} ended with ${result.code}:\n${result.stderr}${result.stdout}`);
    return envelopeOf<Data>(result);
  }

  async run<Data>(command: string, ...words: string[]): Promise<Data> {
    return (await this.expect<Data>([0], command, ...words)).data;
  }

  /** The flags that confirm a change. The cluster's id comes from etcd itself. */
  async confirmed(): Promise<string[]> {
    const [, id = ''] = /"ClusterID" : (\d+)/.exec(await etcdctl(this.bed, 'member', 'list', '-w', 'fields')) ?? [];
    return ['--execute', '--confirm', BigInt(id).toString(16).slice(0, 8)];
  }
}

export interface HostCase {
  readonly title: string;
  /** The commands that it runs with `--host`. */
  readonly commands: readonly string[];
  run(operator: HostOperator): Promise<void>;
}

/** Where the hosts have etcd 3.5. They start with 3.4. */
export const NEXT_RELEASE = '/opt/next';
const KEPT = { kept: 'yes' };

async function valueOf(bed: Bed, key: string): Promise<string> {
  return (await etcdctl(bed, 'get', key, '--print-value-only')).trim();
}

/** The endpoint, the version and the role of each member, as etcd reports them. */
async function statusOf(bed: Bed): Promise<{ endpoint: string; version: string; isLeader: boolean }[]> {
  const lines = (await etcdctl(bed, 'endpoint', 'status', '--cluster')).trim().split('\n');
  return lines
    .map((line) => line.split(', '))
    .map(([endpoint = '', , version = '', , leads]) => ({ endpoint, version, isLeader: leads === 'true' }));
}

async function leaderOf(bed: Bed): Promise<number> {
  const leader = (await statusOf(bed)).find(({ isLeader }) => isLeader);
  return bed.hosts.find((n) => bed.endpoint(n) === leader?.endpoint) ?? assert.fail('etcd has no leader');
}

async function look(operator: HostOperator): Promise<void> {
  const { bed } = operator;
  // On a busy machine, one of its checks may rightly find a member slow.
  await waitFor('a healthy report', () => operator.run('doctor'));
  const { members } = await operator.run<MemberList>('member list');
  assert.deepEqual(members.map(({ name }) => name).toSorted(), ['etcd-1', 'etcd-2', 'etcd-3']);
  assert.equal((await operator.run<LeaderView>('leader show')).name, bed.name(await leaderOf(bed)));
  const joining = await operator.run<{ state: string; name: string }>('doctor join', `https://${bed.address(4)}:2380`);
  assert.deepEqual([joining.state, joining.name], ['ready', 'etcd-4']);
}

async function changeKeys(operator: HostOperator): Promise<void> {
  const { bed } = operator;
  await operator.run('kv put', 'app/owner', 'first');
  await operator.run('kv cas', 'app/owner', 'second', '--value-is', 'first');
  assert.equal((await operator.run<{ value: string }>('kv get', 'app/owner')).value, 'second');
  // It reaches the cluster through the hosts, and finds a product that it cannot watch.
  assert.match((await operator.expect([2], 'kv watch', 'app/owner')).error?.message ?? '', /does not work with etcd/);

  await operator.run('snapshot save', '-o', 'backup.db');
  await operator.run('snapshot rehearse', 'backup.db', '--check', 'etcdctl get app/owner | grep -q second');
  await operator.run('kv delete', 'app/owner');
  assert.equal(await valueOf(bed, 'app/owner'), '');
  await operator.run('kv restore', '--prefix', 'app/', '--source', 'backup.db', ...(await operator.confirmed()));
  assert.equal(await valueOf(bed, 'app/owner'), 'second');
  await etcdctl(bed, 'del', 'app/owner');
}

async function stepDown(operator: HostOperator): Promise<void> {
  const { bed } = operator;
  const next = ((await leaderOf(bed)) % 3) + 1;
  await operator.run('leader stepdown', '--to', bed.name(next), ...(await operator.confirmed()));
  assert.equal(await leaderOf(bed), next);
}

async function upgrade(operator: HostOperator): Promise<void> {
  const { bed } = operator;
  const [to = ''] = /\d+\.\d+\.\d+/.exec(await bed.root(1, `${NEXT_RELEASE}/etcd --version`)) ?? [];
  const confirmed = await operator.confirmed();
  await operator.run('upgrade plan', '--to', to, '-o', 'given-up.yaml');
  await operator.run('upgrade abort', 'given-up.yaml', ...confirmed);
  await operator.run('upgrade plan', '--to', to, '--soak', '0s', '-o', 'upgrade.yaml');
  await Promise.all(bed.hosts.map((n) => bed.root(n, `ln -sfn ${NEXT_RELEASE}/etcd /usr/bin/etcd`)));
  await operator.run('upgrade run', 'upgrade.yaml', ...confirmed);
  assert.deepEqual(
    (await statusOf(bed)).map(({ version }) => version),
    [to, to, to],
  );
  assert.equal((await operator.run<{ state: string }>('upgrade status', 'upgrade.yaml')).state, 'done');
  await operator.run('upgrade enable', ...confirmed);
  await bed.waitHealthy();
  assert.deepEqual(await bed.readAll(3), KEPT);
}

async function changeMembers(operator: HostOperator): Promise<void> {
  const { bed } = operator;
  const confirmed = await operator.confirmed();
  operator.hosts = bed.hosts;
  await operator.run('member add', 'etcd-4', ...confirmed);
  await operator.run('member wait', 'etcd-4');
  assert.equal((await operator.run<{ state: string }>('member promote', 'etcd-4', ...confirmed)).state, 'already');
  await bed.waitHealthy(bed.hosts);
  assert.deepEqual(await bed.readAll(4), KEPT);

  const address = `https://${bed.name(4)}:2380`;
  await operator.run('member update', 'etcd-4', address, ...confirmed);
  assert.ok((await etcdctl(bed, 'member', 'list')).includes(address));
  await operator.run('member remove', 'etcd-4', ...confirmed);
  await bed.stopService(4);
  await bed.waitHealthy();

  operator.hosts = bed.members;
  await bed.stopService(2);
  await bed.root(2, 'rm -r /var/lib/etcd/member');
  await operator.run('member replace', 'etcd-2', 'etcd-2', ...confirmed);
  await bed.waitHealthy();
  assert.deepEqual(await bed.readAll(2), KEPT);
}

async function cleanUp(operator: HostOperator): Promise<void> {
  const { bed } = operator;
  const listSnapshots = async (): Promise<string> =>
    (await Promise.all(bed.members.map((n) => bed.root(n, 'find /var/lib/raft-inspector -name "*.snap"')))).join('');
  assert.notEqual(await listSnapshots(), '');
  await operator.run('recover clean', ...(await operator.confirmed()));
  assert.equal(await listSnapshots(), '');
}

/** The hosts have no Node, so the shipper reads a copy of the first one's files on the laptop. */
async function copyFirstMember(bed: Bed): Promise<void> {
  const copy = 'ssh etcd-1 sudo tar cSf - --exclude "\\*.tmp" -C /var/lib/etcd member | tar xf - --overwrite -C copy';
  await bed.client(['sh', '-c', `mkdir -p copy && ${copy}`]);
}

async function restoreFromRepository(operator: HostOperator): Promise<void> {
  const { bed } = operator;
  const hasShipped = async (index: number): Promise<number | false> => {
    const listed = await bed.cli(['snapshot', 'list', '--repo', 'repo', '--json']);
    const last = envelopeOf<{ ranges: { lastIndex: number }[] }>(listed).data.ranges[0]?.lastIndex ?? 0;
    return last >= index && last;
  };
  await copyFirstMember(bed);
  const shipper = operator.start('snapshot follow', 'copy', '--repo', 'repo');
  try {
    const snapshotIndex = await waitFor('a snapshot in the repository', () => hasShipped(1), undefined, 1000);
    await bed.put('later', 'write', 1);
    await copyFirstMember(bed);
    await waitFor('the log in the repository', () => hasShipped(snapshotIndex + 1), undefined, 1000);
  } finally {
    await shipper.kill();
  }

  await Promise.all(bed.members.map((n) => bed.stopService(n)));
  await Promise.all(bed.members.map((n) => bed.root(n, 'rm -r /var/lib/etcd/member')));
  const source = ['--repo', 'repo', '--binary', `${NEXT_RELEASE}/etcd`];
  const preview = await operator.run<RunReport>('recover run', ...source);
  assert.equal(preview.situation, 'restore');
  await operator.run('recover run', ...source, '--execute', '--confirm', preview.confirm);
  await bed.waitHealthy();
  for (const n of bed.members) assert.deepEqual(await bed.readAll(n), { ...KEPT, later: 'write' });
}

async function recoverByHand(operator: HostOperator): Promise<void> {
  const { bed } = operator;
  const [keys, confirmed] = [await bed.readAll(1), await operator.confirmed()];
  await Promise.all(bed.members.map((n) => bed.stopService(n)));
  operator.hosts = [1];
  await bed.client(['raft-inspector', 'recover', 'plan', 'etcd-1:/var/lib/etcd', '--case', 'by-hand']);
  await operator.run('runbook render', '--case', 'by-hand', '-o', 'runbook.md');
  assert.match(fs.readFileSync(bed.laptopPath('runbook.md'), 'utf8'), /Do this on etcd-1\./);
  await bed.client(['raft-inspector', 'recover', 'apply', '--case', 'by-hand', ...confirmed]);
  await bed.startService(1);
  await bed.waitHealthy([1]);
  await operator.run('recover verify', '--case', 'by-hand');
  assert.deepEqual(await bed.readAll(1), keys);
}

/** These run in this order on one cluster, whose only key at first is `kept`. */
export const HOST_CASES: readonly HostCase[] = [
  { title: 'looks at the cluster', commands: ['doctor', 'doctor join', 'leader show', 'member list'], run: look },
  {
    title: 'changes a key, and puts it back from a backup',
    commands: [
      'kv cas',
      'kv delete',
      'kv get',
      'kv put',
      'kv restore',
      'kv watch',
      'snapshot rehearse',
      'snapshot save',
    ],
    run: changeKeys,
  },
  { title: 'moves the leadership', commands: ['leader stepdown'], run: stepDown },
  {
    title: 'upgrades the servers through their units',
    commands: ['abort', 'enable', 'plan', 'run', 'status'].map((verb) => `upgrade ${verb}`),
    run: upgrade,
  },
  {
    title: 'adds, moves, removes and replaces a member',
    commands: ['add', 'promote', 'remove', 'replace', 'update', 'wait'].map((verb) => `member ${verb}`),
    run: changeMembers,
  },
  { title: 'removes what the upgrade has left', commands: ['recover clean'], run: cleanUp },
  {
    title: 'ships the log to a repository, and restores from it after all disks are lost',
    commands: ['recover run', 'snapshot follow'],
    run: restoreFromRepository,
  },
  {
    title: 'writes the runbook for a recovery by hand, and verifies the result',
    commands: ['recover verify', 'runbook render'],
    run: recoverByHand,
  },
];

/** Cases that need a bed of their own: the command, or its variant, with the file and the title of its test. */
export const CASES_ELSEWHERE: Readonly<Record<string, readonly [file: string, title: string]>> = {
  'doctor host': ['host-paths', 'doctor host checks each host, and its fix works as printed'],
  'drill run': ['drill', 'kills the majority, recovers, and leaves the cluster at full strength'],
  'recover run, from a survivor': [
    'data-on-hosts',
    'recovers from parts of the data, leaves no value here, and is undone',
  ],
  'recover run, under kubeadm': [
    'kubeadm',
    'brings it back from a lagging survivor, after the two other hosts were reinstalled',
  ],
  'recover status': ['second-operator', 'takes no new write back without a warning, whoever undoes the run'],
  'recover undo': ['data-on-hosts', 'recovers from parts of the data, leaves no value here, and is undone'],
};
