import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { type FileOps, REAL_FILES } from '../../src/engine/system/file-ops.ts';
import { fingerprintTree } from '../../src/engine/system/tree.ts';
import type { ApplyReport, RecoveryStatus, UndoReport } from '../../src/engine/model/apply-report.ts';
import type { RecoveryPlan } from '../../src/engine/model/plan.ts';
import { applyPlan } from '../../src/engine/operations/install/apply.ts';
import type { FenceReport } from '../../src/engine/operations/install/fence.ts';
import { MOVED_ON } from '../../src/engine/operations/install/work-area.ts';
import { OFFLINE_WORLD } from '../../src/engine/operations/install/world.ts';
import { ensureBuilt, type Envelope, runJson } from '../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { EtcdCluster, etcdMissing, LoneEtcd } from '../helpers/etcd-server.ts';
import { FAKE_OPTIONS } from '../helpers/fake-recovery.ts';
import { describeWithMounts, Mounts } from '../helpers/mounts.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { undoPlan } from '../helpers/undo-plan.ts';

const FAST = ['--heartbeat-interval', '10', '--election-timeout', '100'];

describeWithMounts('live: etcd on a recovered mount point', import.meta.filename, function () {
  this.timeout(240_000);
  const mounts = new Mounts();
  const servers: LoneEtcd[] = [];
  let cluster: EtcdCluster | undefined;
  let root: string;

  before(async function () {
    skipWithout(this, etcdMissing() ?? etcdBinariesMissing());
    ensureBuilt();
    cluster = await EtcdCluster.start(3);
    await cluster.put('kept', 'before the loss');
    await cluster.kill();
  });
  after(() => cluster?.stop());
  beforeEach(() => {
    root = fs.realpathSync(temporaryDirectory('raft-inspector-mount-'));
  });
  afterEach(async () => {
    for (const server of servers.splice(0)) await server.stop();
    mounts.unmountAll();
    fs.rmSync(root, { recursive: true, force: true });
  });

  /** The data of the member that acknowledged the write. */
  function survivor(): string {
    const dataDir = path.join(root, 'etcd');
    execFileSync('cp', ['-a', '--sparse=always', cluster?.members[0]?.directory ?? '', dataDir]);
    return dataDir;
  }

  function run<T>(...words: string[]): Envelope<T> {
    const { code, envelope } = runJson<T>(words, { cwd: root });
    assert.equal(code, 0, `${words.join(' ')}: ${JSON.stringify(envelope.error ?? envelope.findings)}`);
    return envelope;
  }

  async function start(dataDir: string, flags: string[] = [], binaries?: string): Promise<LoneEtcd> {
    const options = { name: 'n1', flags: [...FAST, ...flags], ...(binaries === undefined ? {} : { binaries }) };
    const server = await LoneEtcd.start(dataDir, options);
    servers.push(server);
    return server;
  }

  const confirmed = ({ cluster }: RecoveryPlan): string[] => ['--execute', '--confirm', cluster.clusterId ?? ''];

  for (const words of [[], ['--bump-revision', '1000'], ['--new-cluster-id', 'new']])
    it(`serves the data, and undo works after the disk is mounted elsewhere: ${['plan', ...words].join(' ')}`, async () => {
      const dataDir = survivor();
      mounts.disk(dataDir);
      const original = await fingerprintTree(dataDir);
      const plan = run<RecoveryPlan>('recover', 'plan', dataDir, ...words).data;
      const { backup } = run<ApplyReport>('recover', 'apply', ...confirmed(plan)).data;
      assert.equal(backup?.path, plan.steps[0]?.target);
      assert.equal(path.dirname(backup?.path ?? ''), path.join(dataDir, '.raft-inspector'));
      const server = await start(dataDir);
      assert.equal(await server.get('kept'), 'before the loss');
      await server.put('later', 'after the recovery');
      await server.stop();

      const moved = path.join(root, 'elsewhere');
      mounts.move(dataDir, moved);
      assert.match(runJson(['recover', 'status'], { cwd: root }).envelope.error?.hint ?? '', /--data/);
      assert.equal(run<RecoveryStatus>('recover', 'status', '--data', moved).data.state, 'applied');
      const undo = ['recover', 'undo', '--data', moved, ...confirmed(plan)];
      assert.equal(runJson(undo, { cwd: root }).code, 7);
      const { setAside } = run<UndoReport>(...undo, '--override', MOVED_ON).data;
      assert.deepEqual(await fingerprintTree(moved), original);
      assert.equal(await (await start(setAside ?? '')).get('later'), 'after the recovery');
    });

  it('with the log on a second disk, and the backup on a third', async () => {
    const [data, wal, backups] = [survivor(), path.join(root, 'wal'), path.join(root, 'backups')];
    fs.renameSync(path.join(data, 'member/wal'), wal);
    for (const directory of [data, wal, backups]) mounts.disk(directory);
    const hint = runJson(['recover', 'plan', data, '--wal-dir', wal], { cwd: root }).envelope.error?.hint ?? '';
    const advice = hint.split('\n').at(-1) ?? '';
    execFileSync('sh', ['-c', advice.replace('<data directory>', data).replace('<WAL directory>', wal)], { cwd: root });
    const both = path.join(root, 'both');
    mounts.adopt(path.join(both, 'data'), path.join(both, 'wal'));
    const original = await fingerprintTree(both);
    const plan = run<RecoveryPlan>('recover', 'plan', both, '--new-cluster-id', 'new').data;
    run('recover', 'apply', '--backup-dir', backups, ...confirmed(plan));
    const server = await start(data, ['--wal-dir', wal]);
    assert.equal(await server.get('kept'), 'before the loss');
    assert.match(runJson(['recover', 'undo', '--data', both], { cwd: root }).stdout, /process-running/);
    await server.stop();
    run('recover', 'undo', '--data', both, '--override', MOVED_ON, ...confirmed(plan));
    assert.deepEqual(await fingerprintTree(both), original);
  });

  it('does not start after any rename in the middle of a swap, and the swap is finished afterwards', async () => {
    const dataDir = survivor();
    mounts.bind(dataDir);
    const plan = run<RecoveryPlan>('recover', 'plan', dataDir, '--new-cluster-id', 'new').data;
    const member = path.join(dataDir, 'member');
    let stops = 0;
    for (let isDone = false; !isDone;) {
      // Each run gets one change further: then the disk fails.
      let changes = 0;
      const counted = (file: string): void => {
        if (file.startsWith(member) && (changes += 1) > 1) throw Object.assign(new Error('EIO'), { code: 'EIO' });
      };
      const ops: FileOps = {
        ...REAL_FILES,
        rename: (from, to) => (counted(to), REAL_FILES.rename(from, to)),
        unlink: (file) => (counted(file), REAL_FILES.unlink(file)),
      };
      isDone = await applyPlan(plan, FAKE_OPTIONS, { ...OFFLINE_WORLD, ops }).then(
        () => true,
        (error: unknown) => (assert.match(String(error), /I\/O error/), false),
      );
      if (isDone) break;
      const before = await fingerprintTree(dataDir);
      const minor = (['3.5', '3.4', '3.3'] as const)[stops % 3] ?? '3.5';
      await assert.rejects(start(dataDir, [], etcdBinaries(minor)), /did not come up[^]*(?:database|backend)/, minor);
      assert.deepEqual(await fingerprintTree(dataDir), before, minor);
      assert.match(runJson(['inspect', 'member', dataDir]).stdout, /was interrupted here/);
      stops += 1;
    }
    assert.ok(stops >= 3, String(stops));
    assert.match(runJson(['recover', 'status'], { cwd: root }).stdout, /"applied"/);
    const server = await start(dataDir);
    assert.equal(await server.get('kept'), 'before the loss');
    await server.stop();
    await undoPlan(plan, { ...FAKE_OPTIONS, overrides: [MOVED_ON] });
    assert.deepEqual(await fingerprintTree(dataDir), plan.files);
  });

  for (const isMountPoint of [true, false])
    it(`starts fresh after a fence of ${isMountPoint ? 'a mount point' : 'an ordinary directory'}`, async () => {
      const dataDir = survivor();
      if (isMountPoint) mounts.disk(dataDir);
      execFileSync('chown', ['-R', '4711:4712', dataDir]);
      fs.chmodSync(dataDir, 0o700);
      const original = await fingerprintTree(dataDir);
      const { fence } = run<FenceReport>('recover', 'fence', dataDir, '--execute').data;
      const { uid, gid, mode } = fs.statSync(dataDir);
      assert.deepEqual([uid, gid, mode & 0o777], [4711, 4712, 0o700]);
      const peer = 'http://127.0.0.1:1';
      const server = await start(dataDir, ['--initial-advertise-peer-urls', peer, '--initial-cluster', `n1=${peer}`]);
      assert.equal(await server.get('kept'), null);
      await server.stop();
      assert.deepEqual(await fingerprintTree(fence), original);
      const lift = ['recover', 'fence', dataDir, '--lift', '--execute'];
      assert.match(runJson(lift, { cwd: root }).envelope.error?.message ?? '', /^not-empty: .* holds new data/);
      fs.renameSync(path.join(dataDir, 'member'), path.join(fence, '../new-member'));
      run(...lift);
      assert.deepEqual(await fingerprintTree(dataDir), original);
    });
});
