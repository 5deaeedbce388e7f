import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { RecoveryPlan } from '../../src/engine/model/plan.ts';
import { freePorts } from '../../src/engine/system/free-ports.ts';
import type { RestoreReport } from '../../src/engine/operations/restore/restore.ts';
import { ensureBuilt, runCli, runJson } from '../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { etcdctl, LoneEtcd } from '../helpers/etcd-server.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { until } from '../helpers/until.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const BINARIES = etcdBinaries('3.5');
const FAST = ['--heartbeat-interval', '10', '--election-timeout', '100'];
/** A member that the cluster no longer has. */
const REMOVED_MEMBER = '4711';

describe('live: what a restored or recovered etcd member starts with', function () {
  this.timeout(180_000);
  let root: string;
  let server: LoneEtcd | undefined;
  let child: ChildProcess | undefined;

  before(function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
  });
  beforeEach(() => void (root = temporaryDirectory('raft-inspector-restore-')));
  afterEach(async () => {
    child?.kill('SIGKILL');
    await server?.stop();
    fs.rmSync(root, { recursive: true, force: true });
  });

  async function start(name: string): Promise<LoneEtcd> {
    await server?.stop();
    return (server = await LoneEtcd.start(path.join(root, name), { name: 'n1', binaries: BINARIES, flags: FAST }));
  }

  /** Leaves `backup.db` and the directory `old`, with one key at revision 2 and these alarms. */
  async function backUp(key: string, ...alarms: string[]): Promise<void> {
    const old = await start('old');
    await old.put(key, 'value');
    for (const alarm of alarms)
      await old.call('maintenance/alarm', { action: 'ACTIVATE', memberID: REMOVED_MEMBER, alarm });
    etcdctl([old.clientUrl], ['snapshot', 'save', path.join(root, 'backup.db')], BINARIES);
    await old.stop();
  }

  function restore(into: string, ...words: string[]) {
    const line = ['snapshot', 'restore', 'backup.db', '--into', into, '--name', 'n1', '--execute', ...words];
    const { code, envelope } = runJson<RestoreReport>(line, { cwd: root });
    assert.equal(code, 0, JSON.stringify(envelope.error));
    return { ...envelope, rules: envelope.findings.map(({ rule }) => rule) };
  }

  it('raises the revision of Kubernetes data unless that is turned off, and leads to the other hosts', async () => {
    await backUp('/registry/namespaces/default');
    const { rules, next, data } = restore('bumped');
    assert.deepEqual(rules, ['restart-kubernetes', 'snapshot-age-unknown']);
    assert.match(next.at(-1) ?? '', /^raft-inspector member add /);
    assert.deepEqual(await (await start('bumped')).count(), { keys: 1, revision: data.bumpedRevision });
    assert.ok(restore('again').data.bumpedRevision! > data.bumpedRevision!);
    assert.deepEqual(restore('kept', '--bump-revision', '0').rules, [
      'revision-may-go-back',
      'restart-kubernetes',
      'snapshot-age-unknown',
    ]);
    assert.equal((await (await start('kept')).count()).revision, 2);
    const { stdout } = runCli(['snapshot', 'restore', 'backup.db', '--into', 'preview'], { cwd: root });
    assert.match(
      stdout.replaceAll(/\s+/g, ' '),
      /on each other host .* Keep the server from starting.*restart kube-apiserver/,
    );
  });

  it('clears NOSPACE in a restore, and says so', async () => {
    await backUp('key', 'NOSPACE');
    assert.match(restore('new').data.notes.join(), /NOSPACE was raised\. The restore clears the alarm/);
    await (await start('new')).put('key', 'accepted');
  });

  it('warns of CORRUPT in a restore, and the printed command clears it permanently', async () => {
    await backUp('key', 'NOSPACE', 'CORRUPT');
    const { data, findings } = restore('new');
    assert.deepEqual(data.alarms, ['CORRUPT']);
    assert.match(findings[0]?.fix ?? '', /"etcdctl alarm disarm"/);
    // Under this alarm etcd refuses reads too.
    server = await LoneEtcd.start(path.join(root, 'new'), {
      name: 'n1',
      binaries: BINARIES,
      flags: FAST,
      isLearner: true,
    });
    etcdctl([server.clientUrl], ['--command-timeout', '60s', 'alarm', 'disarm'], BINARIES);
    await server.call('maintenance/defragment'); // commits the db
    await (await start('new')).put('key', 'accepted');
  });

  it("warns of a removed member's alarm in a recovery, and the printed command clears it", async () => {
    await backUp('key', 'NOSPACE');
    const bootstrap = ['recover', 'bootstrap', 'old', '--bump-revision', '10'];
    const { envelope } = runJson<{ plan: RecoveryPlan }>(bootstrap, { cwd: root });
    assert.deepEqual(envelope.data.plan.alarms, ['NOSPACE']);
    const { code, stdout } = runCli(envelope.next[0]?.split(' ').slice(1) ?? [], { cwd: root });
    assert.equal(code, 0);
    assert.match(
      stdout.replaceAll(/\s+/g, ' '),
      /APPLIED .* warn the alarm NOSPACE stays raised.*etcdctl alarm disarm/,
    );
    const recovered = await start('old');
    await assert.rejects(recovered.put('key', 'refused'), /space exceeded/);
    etcdctl([recovered.clientUrl], ['alarm', 'disarm'], BINARIES);
    await recovered.put('key', 'accepted');
  });

  it('applies a later plan without an override, once the server has run on the result of an earlier one', async () => {
    await backUp('key');
    const recover = (by: string) => {
      const preview = runJson(['recover', 'bootstrap', 'old', '--bump-revision', by], { cwd: root });
      return preview.code === 0 ? runJson(preview.envelope.next[0]?.split(' ').slice(1) ?? [], { cwd: root }) : preview;
    };
    assert.equal(recover('100').code, 0);
    assert.ok(recover('200').envelope.findings.some(({ rule }) => rule === 'other-plan'));
    await (await start('old')).put('since', 'written');
    await server?.stop();
    assert.equal(recover('1000').code, 0);
    assert.deepEqual(await (await start('old')).count(), { keys: 2, revision: 1103 });
  });

  it('prints a start command that works with an https address', async () => {
    await backUp('key');
    const [peer, client] = await freePorts(2);
    const { start: command } = restore('new', '--address', `https://127.0.0.1:${peer}`).data;
    // The command leaves the client port at its default, which may be in use here.
    const url = `http://127.0.0.1:${client}`;
    const env = {
      PATH: `${BINARIES}:${process.env['PATH']}`,
      ETCD_LISTEN_CLIENT_URLS: url,
      ETCD_ADVERTISE_CLIENT_URLS: url,
    };
    const started = (child = spawn('sh', ['-c', `exec ${command}`], { env, stdio: ['ignore', 'ignore', 'pipe'] }));
    let log = '';
    started.stderr.on('data', (chunk: Buffer) => (log += chunk.toString()));
    await until(
      'etcd serves or ends',
      () => log.includes('serving client traffic') || started.exitCode !== null,
      60_000,
    );
    assert.equal(started.exitCode, null, log.slice(-1000));
    assert.equal(etcdctl([url], ['get', 'key', '--print-value-only'], BINARIES), 'value\n');
  });
});
