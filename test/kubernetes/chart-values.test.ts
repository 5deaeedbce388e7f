// Renders the chart with the real Helm. It needs no cluster.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { loadAll } from 'js-yaml';
import { ROOT } from '../helpers/cli.ts';
import { HELM, helmMissing } from '../helpers/kubernetes.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe('the values of the Helm chart', function () {
  this.timeout(60_000);
  let chart: string;
  before(function () {
    skipWithout(this, helmMissing());
    chart = temporaryDirectory('raft-inspector-chart-');
    fs.cpSync(path.join(ROOT, 'deploy/helm/raft-protect'), chart, { recursive: true });
    // `helm template` leaves out the notes.
    const notes = 'notes: {{ include (print .Template.BasePath "/NOTES.txt") . | toJson }}';
    fs.writeFileSync(path.join(chart, 'templates/notes.yaml'), notes);
  });
  after(() => chart === undefined || fs.rmSync(chart, { recursive: true }));

  function runHelm(values: string[], decisions = ['keepWithin=7d,loginRole=backup'], ...flags: string[]) {
    const all = ['image=tool,statefulset=vault,repo=s3://backups/vault', ...decisions, ...values];
    const env = { HOME: chart, KUBECONFIG: '/nonexistent' };
    const words = ['template', 'backup', chart, ...all.flatMap((set) => ['--set', set]), ...flags];
    return spawnSync(HELM, words, { encoding: 'utf8', env });
  }

  function render(...values: string[]) {
    const { status, stdout, stderr } = runHelm(values);
    assert.equal(status, 0, stderr);
    const documents = loadAll(stdout) as any[];
    const { selector, template: pod } = documents.find(({ kind }) => kind === 'Deployment').spec;
    const [{ args, env, volumeMounts }] = pod.spec.containers;
    const notes: string = documents.find((document) => 'notes' in document).notes;
    return { args: args as string[], env, volumeMounts, pod, selector, notes };
  }

  it('states destination, retention and encryption, and knows all its own values', () => {
    const { notes, env } = render();
    assert.match(notes, /^Destination: s3:\/\/backups\/vault, at AWS.\nRetention: +the last 7d.*\n.*not encrypted/);
    assert.doesNotMatch(notes, /WARNING/);
    assert.equal(env, undefined);
    assert.match(render('repo=/backups/v,claim=disk,keepWithin=').notes, /on the claim disk.\n.*removes no backup/);
    assert.match(render('extraArgs={--keep,3,--recipient=age1c}').notes, /last 7d and --keep 3.*\n.*to age1c/);
  });

  it('refuses a misspelt retention or recipient, until the printed flag removes it', () => {
    const retentions = ['keep-within', 'keepwithin', 'keepWitin', 'kepWithin', 'keep', 'retention.days'];
    const recipients = ['recipent=x', 'reciepient=x', 'recipients={x}', 'encryption.key=age1a'];
    for (const value of retentions) assert.match(runHelm([`${value}=90d`]).stderr, /Set keepWithin instead/, value);
    for (const value of recipients) assert.match(runHelm([value]).stderr, /Set recipient instead/, value);
    render('keep-within=90d', /--set (\S+)\./.exec(runHelm(['keep-within=90d']).stderr)![1]!);
  });

  it('has no retention of its own, and takes those that it offers', () => {
    const { status, stderr } = runHelm([], ['loginRole=backup']);
    assert.equal(status, 1);
    const offered = Array.from(stderr.matchAll(/--set (\S+)/g), ([, value]) => render(value!).args);
    assert.deepEqual(
      offered.map((args) => args.filter((word) => word.startsWith('--keep'))),
      [['--keep-within=30d'], []],
    );
  });

  it('takes daily to yearly retention, also alone, and refuses what is no count or is misspelt', () => {
    const { args, notes } = render('keepWithin=null,keepMonthly=12,keepYearly=3');
    assert.deepEqual(
      args.filter((word) => word.startsWith('--keep')),
      ['--keep-monthly=12', '--keep-yearly=3'],
    );
    assert.match(notes, /Retention: +12 monthly snapshots and 3 yearly snapshots\. The pod removes/);
    for (const value of ['0', '-1', '12mo', 'true'])
      assert.match(runHelm([`keepMonthly=${value}`]).stderr, /has to be a number of snapshots/, value);
    for (const name of ['keep-monthly', 'keepMontly', 'keepweekly', 'keepYears', 'monthly'])
      assert.match(runHelm([`${name}=12`]).stderr, /keepMonthly or keepYearly instead/, name);
  });

  it('refuses a retention with a bare m, or without a unit', () => {
    assert.match(runHelm(['keepWithin=6m']).stderr, /6mo for months, or 6min for minutes/);
    assert.match(runHelm(['keepWithin=1y6M2d']).stderr, /1y6mo2d for months/);
    assert.match(runHelm(['keepWithin=', 'extraArgs={--keep-within,1h30m}']).stderr, /1h30min for minutes/);
    assert.match(runHelm(['keepWithin=7']).stderr, /is not a period/);
    assert.ok(render('keepWithin=1y6mo2w5min').args.includes('--keep-within=1y6mo2w5min'));
  });

  it('needs a decision about encryption for a bucket, and takes no empty recipient for one', () => {
    const run = (value: string, ...flags: string[]) => runHelm([value], ['keepWithin='], ...flags);
    assert.match(run('noEncryption=false').stderr, /Set recipient .* --set noEncryption=true/);
    assert.match(run('noEncryption=true').stdout, /- --no-encryption\n/);
    assert.match(run('noEncryption=true,recipient=age1a').stderr, /either recipient or noEncryption/);
    for (const { status, stdout } of [run('repo=/backups/v,claim=disk'), run('recipient=null', '--is-upgrade')])
      assert.deepEqual([status, stdout.includes('--no-encryption')], [0, false]);
    for (const value of ['recipient=', 'recipient={}', 'recipient={age1a,}', 'recipient=,repo=/backups/v,claim=disk'])
      assert.match(runHelm([value]).stderr, /A recipient is empty/, value);
  });

  it('takes a snapshot every hour where there is no log, unless a period is set', () => {
    const find = (...values: string[]) => render(...values).args.filter((word) => word.startsWith('--snapshot'));
    assert.deepEqual(find(), ['--snapshot-every=24h', '--snapshots-only-every=1h']);
    assert.deepEqual(find('statefulset=,endpoints={a:2379}'), ['--snapshot-every=1h']);
    assert.deepEqual(find('snapshotEvery=6h'), ['--snapshot-every=6h']);
  });

  it('only names other unknown values', () => {
    const { notes } = render('keepAlive=true,replicaCount=2,report=x,global.a=b');
    assert.match(notes, /ignores them: keepAlive, replicaCount, report\./);
  });

  it('passes on the checks of the rehearsals, hidden from the expansion of Kubernetes', () => {
    const { args, notes } = render('rehearseEvery=7d', 'checks={/checks/a.sh,test -n "$(etcdctl get a)"}');
    const checks = args.filter((word) => word.startsWith('--check'));
    assert.deepEqual(checks, ['--check=/checks/a.sh', '--check=test -n "$$(etcdctl get a)"']);
    assert.doesNotMatch(notes, /WARNING/);
    assert.match(runHelm(['checks={/checks/a.sh}']).stderr, /Set rehearseEvery/);
  });

  it('takes one recipient or a list', () => {
    const find = (value: string) => render(value).args.filter((word) => word.startsWith('--recipient'));
    assert.deepEqual(find('recipient=age1a'), ['--recipient=age1a']);
    assert.deepEqual(find('recipient={age1a,age1b}'), ['--recipient=age1a', '--recipient=age1b']);
    assert.deepEqual(find('recipient=null'), []);
  });

  it('mounts the authorities of the cluster and of the bucket without a client certificate', () => {
    const { args, env, volumeMounts } = render('caSecret=cluster,bucketCaSecret=storage');
    assert.deepEqual(
      args.filter((word) => /^--(?:cacert|cert|key)=/.test(word)),
      ['--cacert=/secrets/ca/ca.crt'],
    );
    assert.deepEqual(env, [{ name: 'AWS_CA_BUNDLE', value: '/secrets/bucket-ca/ca.crt' }]);
    assert.deepEqual(
      volumeMounts.map(({ mountPath }: any) => mountPath),
      ['/tmp', '/secrets/bucket-ca', '/secrets/ca'],
    );
  });

  it('adds labels as text, and leaves those of the selector alone', () => {
    const { pod, selector } = render('podLabels.egress=true', 'podLabels.app\\.kubernetes\\.io/name=other');
    assert.deepEqual(pod.metadata.labels, { ...selector.matchLabels, egress: 'true' });
    assert.equal(Object.keys(selector.matchLabels).length, 2);
  });

  it('keeps kubectl away from the proxy', () => {
    assert.deepEqual(render('httpsProxy=http://proxy.test:3128,noProxy={a.test,b.test}').env, [
      { name: 'HTTPS_PROXY', value: 'http://proxy.test:3128' },
      { name: 'NO_PROXY', value: '$(KUBERNETES_SERVICE_HOST),a.test,b.test' },
    ]);
  });
});
