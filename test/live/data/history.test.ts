// The history of a repository, as the commands write it and judge from it.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { freePorts } from '../../../src/engine/system/free-ports.ts';
import { RunningCli } from '../../helpers/cli-process.ts';
import { BIN, ensureBuilt, runCli, runJson } from '../../helpers/cli.ts';
import { etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { until } from '../../helpers/lab.ts';
import { Minio, minioMissing } from '../../helpers/minio.ts';
import { pause } from '../../helpers/pause.ts';
import { skipSaying, skipWithout } from '../../helpers/skip-without.ts';
import { listLogFiles, RunningShipper } from './shipper.ts';
import { ETCD, etcdStore, type Store, tool } from './stores.ts';

const NOBODY = 65534;

function listFiles(directory: string): string[] {
  const entries = fs.readdirSync(directory, { recursive: true, withFileTypes: true });
  return entries.flatMap((entry) => (entry.isFile() ? [path.join(entry.parentPath, entry.name)] : [])).sort();
}

/** Returns the function that puts the file back. */
function flipBit(file: string): () => void {
  const bytes = fs.readFileSync(file);
  fs.writeFileSync(
    file,
    bytes.map((byte, at) => (at === bytes.length >> 1 ? byte ^ 1 : byte)),
  );
  return () => fs.writeFileSync(file, bytes);
}

describe('live: the history of a repository of etcd', function () {
  this.timeout(240_000);
  const cleanups: (() => unknown)[] = [];
  const at = (name: string): string => path.join(trio.root, name);
  let trio: EtcdTrio;
  let store: Store;
  let repo: string[];
  let metrics: string;

  const save = (...words: string[]) => tool(['snapshot', 'save', ...repo, ...store.words, ...words]);
  const rehearsal = (...words: string[]) => ['snapshot', 'rehearse', ...repo, '--history', at('drills'), ...words];
  const rehearse = (code: number, ...words: string[]) => tool(rehearsal(...words), code);
  const history = (code: number) => tool(['drill', 'history', ...repo, '--due'], code);
  const protection = (code = 0) => tool(['doctor', ...repo], code).data.protection;
  const check = (name: string, code = 0) => protection(code).checks.find((each: any) => each.name === name);
  const headline = (): string => runCli(['doctor', ...repo]).stdout.split('\n  ')[0]!;
  const outcomes = (kind = 'rehearsal'): string[] =>
    fs.readdirSync(at(`repo/history/${kind}`)).map((name) => name.split('.').slice(1, 3).join(' '));
  const segments = (): string[] => listLogFiles(at('repo'));

  function started<Running extends RunningCli>(running: Running): Running {
    cleanups.push(() => (running.kill(), running.ended));
    return running;
  }

  function follow(...words: string[]): RunningShipper {
    const options = { words: ['--metrics', metrics, ...words], env: { ETCD_BINARY: ETCD } };
    return started(new RunningShipper(store, at('repo'), options));
  }

  async function ship(...words: string[]): Promise<RunningShipper> {
    const shipper = follow(...words);
    await shipper.event('snapshot');
    for (const n of [1, 2, 3, 4]) await store.put(`app/${n}`, `secret-${n}`).then(() => shipper.catchUp());
    return shipper;
  }

  async function readMetric(name: string): Promise<number> {
    const text = await (await fetch(`http://${metrics}/metrics`)).text();
    return Number(new RegExp(`^raft_backup_${name}\\S* (\\S+)$`, 'm').exec(text)?.[1]);
  }

  const untilMetric = (name: string, holds: (value: number) => boolean) =>
    until(name, async () => holds(await readMetric(name).catch(() => Number.NaN)), 90_000);

  async function makeKey(name: string): Promise<string[]> {
    const identity = await generateX25519Identity();
    fs.writeFileSync(at(name), identity);
    return ['--recipient', await identityToRecipient(identity)];
  }

  before(function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
  });
  beforeEach(async () => {
    trio = await EtcdTrio.start('3.5', [], ['n1']);
    cleanups.push(() => trio.end());
    store = etcdStore(trio);
    repo = ['--repo', at('repo')];
    metrics = `127.0.0.1:${(await freePorts(1))[0]}`;
    await store.put('app/0', 'secret-0');
  });
  afterEach(async () => {
    for (const cleanUp of cleanups.splice(0).toReversed()) await cleanUp();
  });

  it('counts a manual rehearsal, and lets no mistake in a command spoil it', async () => {
    await (await ship(...(await makeKey('key')))).interrupt();
    await makeKey('wrong');
    const key = ['--identity', at('key')];
    assert.deepEqual(history(10).data.due, ['snapshot-rehearsal']);
    const { drillId } = rehearse(0, ...key).data;
    const { provenAt } = protection(3);
    assert.ok(Date.now() - Date.parse(provenAt) < 60_000);
    assert.deepEqual([history(0).data.standings[0].lastId, outcomes()], [drillId, ['manual begun', 'manual passed']]);

    rehearse(4);
    rehearse(4, '--identity', at('wrong'));
    rehearse(3, '--identity', fs.readFileSync(at('key'), 'utf8'));
    rehearse(4, ...key, '--until', '99999');
    rehearse(4, ...key, '--timeline', '7');
    assert.notEqual(runJson(rehearsal(...key, '--binary', at('missing'))).code, 0);
    tool(['snapshot', 'verify', ...repo, '--identity', at('wrong')], 4);
    assert.equal(outcomes().filter((each) => each.endsWith('incomplete')).length, 6);
    assert.deepEqual([protection(3).provenAt, check('restore', 3).ok], [provenAt, true]);
    assert.equal(history(0).data.runs.length, 8);
    tool(['drill', 'history', '--history', at('drills'), '--due']);

    follow();
    await untilMetric('proven_timestamp_seconds', (seconds) => seconds === Date.parse(provenAt) / 1000);
    rehearse(3, ...key, '--check', 'echo secret-1; false');
    assert.match(check('restore').detail, /did not pass: --check/);
    history(10);
    for (const file of listFiles(at('repo/history')))
      assert.doesNotMatch(fs.readFileSync(file, 'utf8'), /secret-|AGE-SECRET/i);
  });

  it('does not count a proof from before new recipients or a new timeline', async () => {
    for (let n = 0; n < 20; n++) await store.put('app/0', String(n));
    save();
    rehearse(0);
    save(...(await makeKey('key')));
    assert.equal(protection().provenAt, null);
    assert.match(check('restore').detail, /recipients have changed/);
    assert.match(history(10).next[0]!, /snapshot rehearse .*--identity/);
    rehearse(0, '--identity', at('key'));
    assert.equal(check('restore').ok, true);

    await trio.kill('n1', { wipe: true });
    await trio.run('n1', '3.5');
    await store.put('app/0', 'again');
    save('--override', 'other-cluster');
    assert.match(check('restore').detail, /another timeline/);
    rehearse(0, '--identity', at('key'), '--timeline', '1');
    history(10);
    rehearse(0, '--identity', at('key'));
    history(0);
  });

  it('is unprotected from the finding of damage until a new snapshot, and has then lost earlier points', async () => {
    await (await ship()).interrupt();
    rehearse(0);
    const [whole] = tool(['snapshot', 'verify', ...repo]).data.ranges;
    const putBack = flipBit(segments().at(-3)!);
    const [left] = tool(['snapshot', 'verify', ...repo], 3).data.ranges;
    assert.equal(left.lastIndex, whole.lastIndex - 3);
    assert.deepEqual(tool(['snapshot', 'list', ...repo], 3).data.ranges, [left]);
    assert.match(check('backup', 3).detail, /cannot be restored/);

    const [advice = ''] = /--until \d+/.exec(rehearse(3).error!.hint) ?? [];
    assert.equal(rehearse(0, ...advice.split(' ')).data.asOf.index, left.lastIndex);
    assert.equal(rehearse(0, '--before', left.to).data.verdict, 'pass');
    assert.equal(check('restore', 3).ok, false);
    history(10);
    const { runs } = tool(['drill', 'history', '--history', at('drills'), '--due'], 10).data;
    assert.deepEqual(
      runs.map(({ verdict }: any) => verdict),
      ['pass', 'fail', 'pass', 'pass'],
    );
    tool(['drill', 'report', at(`drills/${runs[1].drillId}.json`), '--history', at('drills'), '-o', at('failed.html')]);

    const shipper = follow();
    assert.equal((await shipper.event('snapshot', 'resumed')).event, 'snapshot');
    await untilMetric('damaged_objects', (count) => count > 0);
    assert.equal(await readMetric('newest_damaged'), 0);
    assert.equal(check('restore').ok, null);
    rehearse(0);
    assert.match(headline(), /^PROTECTED .*earlier points lost/s);
    assert.doesNotMatch(JSON.stringify(tool(['snapshot', 'list', ...repo], 3)), /Take a new snapshot/);
    assert.equal(check('read-back').ok, true);

    putBack();
    tool(['snapshot', 'verify', ...repo]);
    assert.deepEqual(tool(['doctor', ...repo]).findings, []);
  });

  it('records the damage that a rehearsal meets, and the shipper then heals and proves the backup', async () => {
    const shipper = await ship();
    flipBit(segments().at(-3)!);
    rehearse(3);
    assert.equal(listFiles(at('repo/history/damage')).length, 1);
    await until('a new snapshot', async () => shipper.stdout.split('"event":"snapshot"').length > 2, 90_000);
    await shipper.interrupt();
    await follow('--rehearse-every', '7d').event('rehearsed');
    assert.match(headline(), /^PROTECTED/);
  });

  it('says that earlier points are lost with their snapshots, until a prune removes their remains', async () => {
    await (await ship()).interrupt();
    const { oldestAt } = protection(3);
    for (const file of listFiles(at('repo/snapshots'))) fs.rmSync(file);
    rehearse(3);
    const shipper = follow('--keep', '5');
    await shipper.event('pruned');
    assert.match(check('repository').detail, /^protected, earlier points lost/);
    await untilMetric('oldest_restorable_timestamp_seconds', (seconds) => seconds * 1000 > Date.parse(oldestAt));
    tool(['snapshot', 'prune', ...repo, '--keep', '1', '--remove-unexplained', '--execute']);
    assert.equal(check('repository'), undefined);
  });

  it('shows a rehearsal that was killed, and one that was interrupted', async () => {
    save();
    rehearse(0);
    async function begin(mark: string): Promise<RunningCli> {
      const words = rehearsal('--check', `touch '${at(mark)}'; sleep 20`, '--scratch', trio.root);
      const running = started(new RunningCli(words, { ETCD_BINARY: ETCD }));
      await until('the check', async () => fs.existsSync(at(mark)), 60_000);
      return running;
    }
    const first = await begin('first');
    assert.deepEqual([check('restore').ok, /has not ended/.test(check('restore').detail)], [true, true]);
    assert.equal(await first.interrupt(), 5);
    assert.deepEqual([check('restore').ok, outcomes()[1]], [true, 'manual interrupted']);
    assert.deepEqual(
      fs.readdirSync(trio.root).filter((name) => name.startsWith('raft-inspector-')),
      [],
    );

    const second = await begin('second');
    second.kill();
    await new Promise((resolve) => second.child.once('exit', resolve));
    assert.deepEqual([check('restore').ok, /was killed/.test(check('restore').detail)], [null, true]);
    const { data, findings } = history(0);
    assert.deepEqual([data.standings[0].lastVerdict, findings[0]!.rule], ['could-not-run', 'drill-unfinished']);
    rehearse(0);
    assert.equal(check('restore').ok, true);
  });

  it('keeps the evidence of a scheduled rehearsal, and starts none after a manual one', async () => {
    const first = follow('--rehearse-every', '7d', '--keep-within', '7d', '--snapshot-every', '24h');
    await first.event('rehearsed');
    const [{ event, place, retention }] = first.rows<any>();
    assert.deepEqual([event, place, retention.keepWithinMs], ['destination', at('repo'), 7 * 86_400_000]);
    assert.equal((await fetch(`http://${metrics}/ready`)).status, 200);
    assert.ok((await readMetric('read_back_timestamp_seconds')) > 0);
    assert.deepEqual(outcomes(), ['scheduled begun', 'scheduled passed']);
    assert.ok(history(0).data.runs[0].rtoMs > 0);
    assert.match(headline(), /^PROTECTED/);
    await first.interrupt();

    fs.rmSync(at('repo/history'), { recursive: true });
    rehearse(0);
    follow('--rehearse-every', '7d');
    await untilMetric('task_success_timestamp_seconds\\{task="rehearsal"', (seconds) => seconds > 0);
    await pause(2000);
    assert.deepEqual(outcomes(), ['manual begun', 'manual passed']);
    assert.equal(protection().tasks.rehearsal.succeededAt, protection().provenAt);
  });

  it("runs the operator's checks in each scheduled rehearsal, and shows one that fails", async () => {
    tool(['snapshot', 'follow', ...repo, ...store.words, '--check', 'true'], 2);
    tool(['snapshot', 'follow', ...repo, ...store.words, '--rehearse-every', '7d', '--check', ' '], 2);
    await (await ship()).interrupt();
    // This one has run no checks, so it puts nothing off.
    rehearse(0);
    const etcdctl = path.join(path.dirname(ETCD), 'etcdctl');
    const checks = [`${etcdctl} put smoke a,b`, `${etcdctl} get app/5 | grep secret-5`].flatMap((each) => [
      '--check',
      each,
    ]);
    const env = { ETCD_BINARY: ETCD, ETCDCTL_ENDPOINTS: trio.endpoints.join(',') };
    const words = ['--metrics', metrics, '--rehearse-every', '7d', ...checks];
    const failing = started(new RunningShipper(store, at('repo'), { words, env }));
    await untilMetric('task_failed\\{task="rehearsal"', (failed) => failed === 1);
    await until('the warning', async () => /grep secret-5: exit 1/.test(failing.stdout), 30_000);
    assert.deepEqual(outcomes().slice(0, 2), ['scheduled begun', 'scheduled failed']);
    const { ok, detail, fix } = check('restore', 3);
    assert.equal(ok, false);
    assert.match(fix, /^Read the log of snapshot follow/);
    assert.match(detail, /did not pass: --check/);
    history(10);
    await store.put('app/5', 'secret-5');
    await failing.catchUp();
    await failing.interrupt();
    rehearse(0);
    assert.match(check('restore', 3).detail, /own check 2: etcdctl.* has not passed since/);

    await started(new RunningShipper(store, at('repo'), { words, env })).event('rehearsed');
    await untilMetric('task_failed\\{task="rehearsal"', (failed) => failed === 0);
    assert.equal(check('restore').ok, true);
    assert.equal(execFileSync(etcdctl, ['get', 'smoke'], { env, encoding: 'utf8' }), '');
  });

  it('does not repeat at once a rehearsal that has ended together with its shipper', async () => {
    const script = `#!/bin/sh\ncase "$1" in --version) exec '${ETCD}' --version;; esac\ntouch '${at('begun')}'\nexec sleep 20\n`;
    fs.writeFileSync(at('slow-etcd'), script, { mode: 0o755 });
    const first = follow('--rehearse-every', '7d', '--binary', at('slow-etcd'), '--scratch', trio.root);
    await until('the rehearsal', async () => fs.existsSync(at('begun')), 60_000);
    await first.end();
    for (const _ of [1, 2]) {
      const again = follow('--rehearse-every', '7d');
      await untilMetric('task_failed\\{task="rehearsal"', (failed) => failed === 1);
      await pause(3000);
      assert.deepEqual(outcomes(), ['scheduled begun', 'scheduled killed']);
      assert.match(check('restore').detail, /was killed/);
      await again.end();
    }
  });

  it('replaces a damaged snapshot where only snapshots are stored', async () => {
    save();
    flipBit(listFiles(at('repo/snapshots')).find((file) => file.endsWith('.snap'))!);
    rehearse(3);
    assert.match(check('backup', 3).detail, /cannot be used/);
    const shipper = started(new RunningCli(['snapshot', 'follow', ...repo, ...store.words, '--timeout', '5m']));
    await until('a snapshot', async () => shipper.stdout.includes('"scheduled"'), 60_000);
    // The snapshot is announced before its schedule is recorded, and doctor needs both.
    await until('the schedule', async () => fs.existsSync(at('repo/tasks/snapshot.json')), 60_000);
    assert.equal(protection().checks[0].ok, true);
  });

  it('works as before without the right to write, and creates no repository', async function () {
    const canRead = spawnSync('test', ['-r', BIN], process.getuid?.() === 0 ? { uid: NOBODY } : {}).status === 0;
    if (!canRead) skipSaying(this, 'the user nobody cannot read the checkout');
    await (await ship()).interrupt();
    fs.mkdirSync(at('drills'));
    execFileSync('chmod', ['-R', 'a-w,a+rX', at('repo')]);
    execFileSync('chmod', ['a+rwx', trio.root, at('drills')]);
    cleanups.push(() => execFileSync('chmod', ['-R', 'u+w', at('repo')]));
    const user = process.getuid?.() === 0 ? { uid: NOBODY } : {};
    const run = (words: string[]) => runJson<any>(words, { ...user, cwd: '/', env: { ETCD_BINARY: ETCD } });
    const before = listFiles(at('repo'));
    for (const words of [['snapshot', 'verify', ...repo], rehearsal()]) {
      const { code, envelope } = run(words);
      assert.deepEqual([code, envelope.findings.map(({ rule }) => rule)], [0, ['not-recorded']]);
      assert.match(envelope.findings[0]!.message, /^nothing was recorded/);
    }
    fs.chmodSync(segments().at(-3)!, 0o644);
    flipBit(segments().at(-3)!);
    const { code, envelope } = run(['snapshot', 'verify', ...repo]);
    assert.deepEqual([code, envelope.data.ranges[0].lastIndex], [3, (await store.appliedIndex()) - 3]);
    const failed = run(rehearsal());
    assert.deepEqual([failed.code, /nothing was recorded/.test(failed.stderr)], [3, true]);
    assert.deepEqual(listFiles(at('repo')), before);

    fs.mkdirSync(at('empty'));
    for (const place of [at('empty'), at('none')]) {
      tool(['snapshot', 'verify', '--repo', place], 3);
      tool(['snapshot', 'rehearse', '--repo', place, '--history', at('drills')], 3);
      tool(['drill', 'history', '--repo', place], 3);
    }
    assert.deepEqual([fs.readdirSync(at('empty')), fs.existsSync(at('none'))], [[], false]);
  });

  it("adds nothing that the repository's owner could not read", function () {
    if (process.getuid?.() !== 0) skipSaying(this, 'only root can run the tool as another user');
    save();
    execFileSync('chown', ['-R', String(NOBODY), at('repo')]);
    assert.match(tool(['snapshot', 'verify', ...repo]).findings[0]!.message, /nothing was recorded.*belongs to/);
    assert.equal(fs.existsSync(at('repo/history')), false);
  });

  it('is kept in a bucket with versioning, where the scheduled prune says that it frees nothing', async function () {
    skipWithout(this, minioMissing());
    const minio = await Minio.start();
    cleanups.push(() => minio.end());
    const versioning = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
    await minio.ask('PUT', '/backups?versioning', versioning);
    repo = ['--repo', 's3://backups/etcd'];
    for (const _ of [1, 2]) tool(['snapshot', 'save', ...repo, '--no-encryption', ...store.words], 0, minio.env);
    const words = ['--keep', '1', '--snapshot-every', '24h', '--rehearse-every', '7d'];
    const env = { ...minio.env, ETCD_BINARY: ETCD };
    const shipper = started(new RunningShipper(store, 's3://backups/etcd', { words, env }));
    assert.match((await shipper.event('destination')).endpoint, new RegExp(minio.address));
    assert.match((await shipper.event('pruned')).message, /no space was freed/);
    assert.match(shipper.stdout, /"problem".*lifecycle rule/);
    await shipper.event('rehearsed');
    tool(['snapshot', 'verify', ...repo], 0, env);
    const { runs, due } = tool(['drill', 'history', ...repo, '--due'], 0, env).data;
    assert.deepEqual(
      [runs.map(({ scenario }: any) => scenario), due],
      [['snapshot-rehearsal', 'snapshot-verification'], []],
    );
    assert.deepEqual(tool(['doctor', ...repo], 0, env).findings, []);
  });
});
