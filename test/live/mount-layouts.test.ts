import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { fingerprintTree } from '../../src/engine/system/tree.ts';
import type { ApplyReport } from '../../src/engine/model/apply-report.ts';
import type { RecoveryPlan } from '../../src/engine/model/plan.ts';
import type { FenceReport } from '../../src/engine/operations/install/fence.ts';
import { ensureBuilt, type Envelope, ROOT, runJson, type RunOptions } from '../helpers/cli.ts';
import { unpackCase, unpackMember } from '../helpers/corpus.ts';
import { describeWithMounts, Mounts } from '../helpers/mounts.ts';
import { copyOf } from '../helpers/read-cases.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const NOBODY = 65_534;

describeWithMounts('recover, on a data directory that is a mount point', import.meta.filename, () => {
  const mounts = new Mounts();
  let root: string;
  let dataDir: string;
  let options: RunOptions;
  before(() => ensureBuilt());
  beforeEach(() => {
    root = fs.realpathSync(temporaryDirectory('raft-inspector-mount-'));
    dataDir = path.join(root, 'lib/data');
    for (const name of ['lib', 'home']) fs.mkdirSync(path.join(root, name));
    // The suite has a network of its own, so no address of a fixture can be reached.
    options = { cwd: path.join(root, 'home'), members: 'own' };
  });
  afterEach(() => {
    mounts.unmountAll();
    fs.rmSync(root, { recursive: true, force: true });
  });

  function plant(from = unpackMember('etcd/quorum-loss-3516', 'n1')): void {
    execFileSync('cp', ['-a', '--sparse=always', from, dataDir]);
  }

  function run<T>(...words: string[]): Envelope<T> {
    const { code, envelope } = runJson<T>(words, options);
    assert.equal(code, 0, `${words.join(' ')}: ${JSON.stringify(envelope.error ?? envelope.findings)}`);
    return envelope;
  }

  const confirmed = (plan: RecoveryPlan): string[] => ['--execute', '--confirm', plan.cluster.clusterId ?? plan.planId];

  /** Plans, applies and undoes; returns the work directory. */
  async function recoverAndUndo(named: string, planWords: string[] = [], applyWords: string[] = []): Promise<string> {
    const original = await fingerprintTree(dataDir);
    const plan = run<RecoveryPlan>('recover', 'plan', named, ...planWords).data;
    const { state, backup } = run<ApplyReport>(
      'recover',
      'apply',
      '--data',
      named,
      ...applyWords,
      ...confirmed(plan),
    ).data;
    assert.equal(state, 'applied');
    assert.notDeepEqual(await fingerprintTree(dataDir), original);
    run('recover', 'undo', '--data', named, ...confirmed(plan));
    assert.deepEqual(await fingerprintTree(dataDir), original);
    return path.relative(root, path.dirname(backup?.path ?? ''));
  }

  it('etcd, named by a symbolic link, below a read-only directory', async () => {
    plant();
    mounts.bind(path.dirname(dataDir));
    mounts.bind(dataDir);
    execFileSync('mount', ['-o', 'remount,ro,bind', path.dirname(dataDir)]);
    fs.symlinkSync(dataDir, path.join(root, 'link'));
    const work = await recoverAndUndo(path.join(root, 'link'), ['--new-cluster-id', 'new']);
    assert.equal(work, 'lib/data/.raft-inspector');
  });

  for (const [below, work] of Object.entries({ '.': '.raft-inspector', raft: 'raft/.raft-inspector-raft' }))
    it(`Consul, whose plan covers a part of the data directory, with ${below}/ as the mount point`, async () => {
      plant(unpackMember('consul/quorum-loss-187', 'consul-2'));
      mounts.disk(path.join(dataDir, below));
      const found = await recoverAndUndo(dataDir, ['--id', 'data=5a898d6a-a0f4-4e29-8865-e01ca3b1129a']);
      assert.equal(found, `lib/data/${work}`);
    });

  it('the embedded engine, with its fence file on another filesystem than its log', async () => {
    plant(path.join(ROOT, 'fixtures/native/v1-healthy/n1'));
    mounts.disk(path.join(dataDir, 'raft'));
    await recoverAndUndo(dataDir);
    options = { ...options, cwd: root };
    assert.equal(run<FenceReport>('recover', 'fence', dataDir, '--execute').data.fence, path.join(dataDir, 'FENCED'));
    assert.equal(run<FenceReport>('recover', 'fence', dataDir, '--lift', '--execute').data.state, 'lifted');
  });

  it('node init fills an empty mount point, and node rekey works where raft/ is one too', () => {
    mounts.disk(dataDir);
    const config = { clusterId: 'c1', member: { id: 'n1' }, dataDir, listen: '127.0.0.1:1', join: true };
    const [file, keyFile] = [path.join(root, 'n1.json'), path.join(root, 'keys')];
    fs.writeFileSync(file, JSON.stringify({ ...config, insecureLoopback: true, ballastBytes: 0 }));
    run('node', 'init', '--config', file);
    assert.deepEqual(fs.readdirSync(dataDir).sort(), ['lost+found', 'raft', 'snapshots', 'state']);
    mounts.disk(path.join(dataDir, 'raft'));
    fs.writeFileSync(keyFile, `${Buffer.alloc(32, 7).toString('base64')}\n`, { mode: 0o600 });
    fs.writeFileSync(file, JSON.stringify({ ...config, insecureLoopback: true, encryption: { keyFile } }));
    assert.deepEqual(run<{ files: string[] }>('node', 'rekey', '--config', file).data.files, ['raft/data.mdb']);
    assert.deepEqual(run<{ files: string[] }>('node', 'rekey', '--config', file).data.files, []);
  });

  for (const isMountPoint of [true, false])
    it(`as the owner of ${isMountPoint ? 'a mount point' : 'a directory'} in a directory of root`, async function () {
      plant();
      execFileSync('chown', ['-R', `${NOBODY}:${NOBODY}`, dataDir, path.join(root, 'home')]);
      if (isMountPoint) mounts.disk(dataDir);
      fs.chmodSync(root, 0o755);
      options = { ...options, uid: NOBODY, env: { HOME: path.join(root, 'home') } };
      assert.equal(await recoverAndUndo(dataDir, ['--bump-revision', '1000']), 'lib/data/.raft-inspector');
    });

  it('as root: the files keep their owner, and that user can read the result and plan again', () => {
    plant();
    execFileSync('chown', ['-R', `${NOBODY}:${NOBODY}`, dataDir]);
    mounts.disk(dataDir);
    fs.chmodSync(root, 0o755);
    const { plan } = run<{ plan: RecoveryPlan }>('recover', 'bootstrap', dataDir, '--new-cluster-id', 'new').data;
    run('recover', 'bootstrap', dataDir, '--new-cluster-id', 'new', ...confirmed(plan));
    assert.equal(execFileSync('find', [path.join(dataDir, 'member'), '!', '-uid', String(NOBODY)]).length, 0);
    // An archive of the whole mount point holds the backup as well, and still one member.
    execFileSync('tar', ['-cSf', path.join(root, 'all.tar'), '-C', path.dirname(dataDir), 'data']);
    run('inspect', 'member', path.join(root, 'all.tar'));
    const again = run<RecoveryPlan>(
      'recover',
      'plan',
      dataDir,
      '--new-cluster-id',
      'new',
      '--override',
      'quorum-present',
    ).data;
    assert.deepEqual(
      again.files.filter((file) => !file.path.startsWith('member/')),
      [],
    );
    options = { ...options, uid: NOBODY };
    run('inspect', 'fsck', dataDir);
  });

  it('on a nearly full disk the plan warns, and the advice of the refusal works', async () => {
    plant();
    mounts.disk(dataDir, '16m');
    const ballast = path.join(dataDir, 'lost+found/ballast');
    const { bavail, bsize } = fs.statfsSync(dataDir);
    fs.writeFileSync(ballast, Buffer.alloc(bavail * bsize - 65_536, 1));
    const { data: plan, findings } = run<RecoveryPlan>('recover', 'plan', dataDir);
    assert.ok(findings.some(({ rule, severity }) => rule === 'no-space' && severity === 'warn'));
    assert.match(runJson(['recover', 'apply', ...confirmed(plan)], options).stdout, /no-space/);
    const elsewhere = ['--backup-dir', path.join(root, 'backups')];
    const { neededBytes } = runJson<ApplyReport>(['recover', 'apply', ...elsewhere], options).envelope.data;
    fs.truncateSync(ballast, bavail * bsize - neededBytes - bsize);
    run('recover', 'apply', ...elsewhere, ...confirmed(plan));
    run('recover', 'undo', ...confirmed(plan));
    assert.deepEqual(await fingerprintTree(dataDir), plan.files);
  });

  it('a fenced mount point counts as empty for snapshot restore and recover apply --into', () => {
    plant();
    mounts.disk(dataDir);
    const link = path.join(root, 'link');
    fs.symlinkSync(dataDir, link);
    run('recover', 'fence', dataDir, '--execute');
    const snapshot = path.join(unpackCase('etcd/snapshot-files-34'), 'good.snap.db');
    run('snapshot', 'restore', snapshot, '--into', link, '--execute');
    const { fence } = run<FenceReport>('recover', 'fence', dataDir, '--execute').data;
    assert.equal(fence, path.join(dataDir, '.raft-inspector/fenced-2'));
    const source = copyOf(unpackMember('etcd/quorum-loss-3516', 'n1'), root);
    const plan = run<RecoveryPlan>('recover', 'plan', source).data;
    run('recover', 'apply', '--into', link, ...confirmed(plan));
    assert.deepEqual(fs.readdirSync(dataDir).sort(), ['.raft-inspector', 'lost+found', 'member']);
  });
});
