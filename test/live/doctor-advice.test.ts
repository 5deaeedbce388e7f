import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { DoctorCheck } from '../../src/engine/model/doctor-check.ts';
import { splitWords } from '../../src/engine/sites/settings/launch.ts';
import { type StartedEtcd, startEtcd } from '../../src/engine/products/etcd/server.ts';
import { freePorts } from '../../src/engine/system/free-ports.ts';
import { ensureBuilt, runJson } from '../helpers/cli.ts';
import { ClusterCertificates } from '../helpers/cluster-certificates.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { etcdctl } from '../helpers/etcd-server.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { until } from '../helpers/lab.ts';
import { skipWithout } from '../helpers/skip-without.ts';

interface Report {
  readonly state: string;
  readonly checks: DoctorCheck[];
  readonly steps: { id: string }[];
}

const HAS_ROOM = ['--override', 'room-unknown'];

describe('live: the advice of doctor works on etcd', function () {
  this.timeout(240_000);
  let trio: EtcdTrio;
  let added: StartedEtcd | undefined;

  before(function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
  });
  afterEach(async () => {
    await added?.kill();
    added = undefined;
    await trio?.end();
  });

  function run(...words: string[]) {
    const { code, envelope } = runJson<Report>(words, { members: 'own', cwd: trio.root });
    const check = (name: string): DoctorCheck =>
      envelope.data?.checks.find((each) => each.name === name) ?? assert.fail(`${name}: ${JSON.stringify(envelope)}`);
    return { code, envelope, check, steps: () => envelope.data.steps.map(({ id }) => id) };
  }

  /** Runs the command that ends a text. etcd refuses changes to its membership for 5 s after a member has connected. */
  async function follow(text: string | undefined, ...more: string[]): Promise<void> {
    const words = splitWords(text?.split('raft-inspector ').at(-1) ?? '');
    await until(words.join(' '), () => {
      const { code, envelope } = run(...words, ...more);
      assert.equal(code, 0, JSON.stringify(envelope));
      return true;
    });
  }

  async function post(page: string, body: object): Promise<Record<string, any>> {
    const answer = await fetch(`${trio.endpoints[0]}/v3/${page}`, { method: 'POST', body: JSON.stringify(body) });
    return (await answer.json()) as Record<string, any>;
  }

  for (const minor of ['3.5', '3.4'] as const)
    it(`${minor}: frees space before the quota is reached, and keeps the history if it can`, async () => {
      trio = await EtcdTrio.start(minor, ['--quota-backend-bytes', '4000000', '--backend-batch-limit', '1'], ['n1']);
      const put = () => post('kv/put', { key: 'aw==', value: 'eHh4'.repeat(10_000) });
      const fillTo = async (bytes: number): Promise<void> => {
        while (Number((await post('maintenance/status', {}))['dbSize']) < bytes) assert.ok((await put())['header']);
      };
      assert.match(run('doctor', ...trio.words).check('database').detail, /4 MiB allowed$/);

      await fillTo(2_850_000);
      const inUse = run('doctor', ...trio.words);
      assert.deepEqual([inUse.code, inUse.check('database').ok, inUse.steps()], [0, null, []]);
      await post('kv/compaction', { revision: (await put())['header'].revision, physical: true });
      await put();
      await put();
      assert.deepEqual(run('doctor', ...trio.words).steps(), ['defragment n1']);
      const blind = run('doctor', ...trio.words, '--execute');
      assert.deepEqual([blind.code, blind.envelope.error?.rule], [4, 'room-unknown']);
      assert.equal(run(...splitWords(blind.envelope.next[0] ?? '').slice(1)).check('database').ok, true);

      await fillTo(3_500_000);
      const full = run('doctor', ...trio.words, ...HAS_ROOM);
      assert.deepEqual([full.code, full.check('alarms').ok, full.steps()], [3, true, ['compact', 'defragment n1']]);
      assert.equal(run('doctor', ...trio.words, '--execute', ...HAS_ROOM).code, 2);
      assert.equal(run(...splitWords(full.envelope.next[0] ?? '').slice(1)).envelope.data.state, 'done');
    });

  it('a corrupt member is removed, its alarm ended, and its host joins again', async () => {
    trio = await EtcdTrio.start('3.5');
    const binaries = etcdBinaries('3.5');
    const two = ['--endpoint', trio.endpoints.slice(0, 2).join(',')];
    const { members } = await post('cluster/member/list', {});
    const memberID = (members as { name: string; ID: string }[]).find(({ name }) => name === 'n3')?.ID;
    const write = (): string => etcdctl(trio.endpoints.slice(0, 1), ['put', 'a', 'b'], binaries);

    await post('maintenance/alarm', { action: 'ACTIVATE', alarm: 'CORRUPT' });
    const nameless = run('doctor', ...trio.words);
    assert.deepEqual(nameless.steps(), []);
    assert.match(nameless.check('round-trip').detail, /\d ms/);
    const [, disarm = ''] = /equal data now.*: etcdctl (.+)$/.exec(nameless.check('alarms').fix ?? '') ?? [];
    etcdctl(trio.endpoints, disarm.split(' '), binaries);
    write();

    await post('maintenance/alarm', { action: 'ACTIVATE', memberID, alarm: 'NOSPACE' });
    await post('maintenance/alarm', { action: 'ACTIVATE', memberID, alarm: 'CORRUPT' });
    const raised = run('doctor', ...trio.words, '--execute');
    assert.deepEqual([raised.code, raised.steps()], [3, []], 'the alarm of a member stays');
    const { clusterId } = raised.envelope.data as Report & { clusterId: string };
    await follow(raised.check('alarms').fix, '--execute', '--confirm', clusterId);
    await trio.kill('n3', { wipe: true });
    const stale = await until('the removal', () => {
      const seen = run('doctor', ...two, ...HAS_ROOM);
      return seen.steps().length > 0 && seen;
    });
    assert.match(stale.check('alarms').fix ?? '', /was removed, and the others hold equal data/);
    assert.equal(run(...splitWords(stale.envelope.next[0] ?? '').slice(1)).code, 0);
    assert.match(write(), /OK/);

    // The host comes back at another port, with settings that know only one of the members.
    const [client = 0, peer = 0] = await freePorts(2);
    const [url, dataDir, from] = [`http://127.0.0.1:${peer}`, path.join(trio.root, 'new'), path.join(trio.root, 'env')];
    fs.mkdirSync(dataDir, { mode: 0o700 });
    const settings = (initialCluster: string): DoctorCheck => {
      const lines = [`NAME=n3`, `DATA_DIR=${dataDir}`, `INITIAL_ADVERTISE_PEER_URLS=${url}`];
      lines.push(`INITIAL_CLUSTER=${initialCluster}`, 'INITIAL_CLUSTER_STATE=existing');
      fs.writeFileSync(from, lines.map((line) => `ETCD_${line}\n`).join(''));
      return run('doctor', 'host', '--from', from, '--no-write').check('initial-cluster');
    };
    const start = (initialCluster: string): Promise<StartedEtcd> => {
      const binary = path.join(binaries, 'etcd');
      return startEtcd({ binary, dataDir, name: 'n3', ports: { client, peer }, initialCluster, state: 'existing' });
    };
    const old = `n1=${trio.peerUrl('n1')},n3=${url}`;
    await follow(settings(old).fix?.replace('<endpoint>', two[1] ?? ''), '--execute', '--no-wait');
    assert.match(run('doctor', ...two).envelope.next[0] ?? '', /^etcd --name n3 /);
    await assert.rejects(start(old), /member count is unequal/);
    const unequal = settings(old);
    assert.deepEqual([unequal.ok, /member count is unequal/.test(unequal.detail)], [false, true]);
    const current = unequal.fix?.replace('Set --initial-cluster=', '') ?? '';
    assert.equal(settings(current).ok, true);
    added = await start(current);

    const waiting = await until('a learner', () => run('doctor', ...two).check('learners'));
    await follow(waiting.fix, '--execute');
    assert.equal(run('doctor', ...two).check('margin').ok, true);

    // With its data it only has to be started. Without, it has to be replaced.
    await added.kill();
    const join = () => run('doctor', 'join', url, '--data', dataDir, ...two);
    assert.deepEqual(join().envelope.next, []);
    fs.renameSync(path.join(dataDir, 'member'), path.join(trio.root, 'lost'));
    const [replace = ''] = join().envelope.next;
    assert.equal(replace, `raft-inspector member replace n3 n3 ${url} ${two.join(' ')}`);
    assert.match(settings(current).fix ?? '', new RegExp(`member replace n3 n3 ${url} --endpoint`));
    // The command ends with its timeout while it waits for the new server, which may then join.
    await until('the replacement', () => {
      run(...splitWords(replace).slice(1), '--execute', '--timeout', '4s', '--confirm', clusterId);
      return settings(current).ok === true;
    });
  });

  it('sees the peer certificate behind a port that wants one, and says when --cacert is the wrong file', async () => {
    const certificates = await ClusterCertificates.make('etcd');
    trio = await EtcdTrio.startSecured('3.4', { certificates, names: ['n1'] });
    const file = (name: string): string => path.join(trio.root, name);
    const short = await certificates.member('server', { days: 3 });
    fs.writeFileSync(file('peer.crt'), short.certificate);
    fs.writeFileSync(file('peer.key'), short.key, { mode: 0o600 });
    await trio.kill('n1');
    const flags = (prefix: string, name: string): string[] => [
      ...[`--${prefix}client-cert-auth`, `--${prefix}trusted-ca-file`, file('ca.crt')],
      ...[`--${prefix}cert-file`, file(`${name}.crt`), `--${prefix}key-file`, file(`${name}.key`)],
    ];
    await trio.run('n1', '3.4', { extra: [...flags('', 'server'), ...flags('peer-', 'peer')] });
    const { check } = run('doctor', ...trio.words);
    assert.equal(check('certificates').ok, true);
    assert.match(check('peer-certificates').detail, /expires on .+, in 2 days$/);
    assert.match(
      run('doctor', 'host', file('n1'), '--no-write').check('peer-certificate').fix ?? '',
      /^Renew .*peer\.crt/,
    );

    const other = await (await ClusterCertificates.make('kubernetes')).client('admin');
    fs.writeFileSync(file('other.crt'), other.ca);
    const { error } = run('doctor', ...trio.words.map((word) => word.replace('ca.crt', 'other.crt'))).envelope;
    assert.match(error?.message ?? '', /a certificate that no trusted authority has issued/);
  });
});
