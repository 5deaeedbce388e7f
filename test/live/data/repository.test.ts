import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { freePorts } from '../../../src/engine/system/free-ports.ts';
import { chance } from '../../crash/recorded.ts';
import { RunningCli } from '../../helpers/cli-process.ts';
import { ensureBuilt } from '../../helpers/cli.ts';
import { etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { until } from '../../helpers/lab.ts';
import { Minio, minioMissing } from '../../helpers/minio.ts';
import { pause } from '../../helpers/pause.ts';
import { programMissing, skipWithout } from '../../helpers/skip-without.ts';
import { listLogFiles, RunningShipper } from './shipper.ts';
import { etcdStore, type Keys, type Store, tool } from './stores.ts';

const KILLS = process.env['RAFT_INSPECTOR_CRASH'] === 'long' ? 25 : 2;

function listFiles(directory: string): string[] {
  const entries = fs.readdirSync(directory, { recursive: true, withFileTypes: true });
  return entries.flatMap((entry) => (entry.isFile() ? [path.join(entry.parentPath, entry.name)] : [])).sort();
}

describe('live: a backup repository of etcd', function () {
  this.timeout(120_000 + KILLS * 30_000);
  const random = chance(1);
  const shippers: RunningShipper[] = [];
  const at = (name: string): string => path.join(trio.root, name);
  let trio: EtcdTrio;
  let store: Store;
  let written: number;

  function follow(options: ConstructorParameters<typeof RunningShipper>[2] = {}, repo = at('repo')): RunningShipper {
    shippers.push(new RunningShipper(store, repo, options));
    return shippers.at(-1)!;
  }

  async function write(count: number): Promise<void> {
    for (const end = written + count; written < end; written++)
      await until('a write', () => store.put(`app/${written}`, `secret-${written}`).catch(() => null));
  }

  /** Requires that the repository restores exactly the first writes, and returns their number. */
  async function countRestored(words = ['--repo', at('repo')], env?: Keys): Promise<number> {
    const keys = await store.readRestored(words, env);
    const { length } = Object.keys(keys);
    assert.deepEqual(keys, Object.fromEntries(Array.from({ length }, (_, n) => [`app/${n}`, `secret-${n}`])));
    return length;
  }

  /** Leaves a snapshot before each round of writes, and at least one segment for each round. */
  async function fill(rounds: number): Promise<RunningShipper> {
    const shipper = follow();
    await shipper.event('snapshot');
    for (let round = 0; round < rounds; round++) {
      if (round > 0) tool(['snapshot', 'save', '--repo', at('repo'), ...store.words]);
      for (let part = 0; part < 3; part++) await write(3).then(() => shipper.catchUp());
    }
    return shipper;
  }

  before(function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
  });
  beforeEach(async () => {
    trio = await EtcdTrio.start('3.5');
    [store, written] = [etcdStore(trio), 0];
    await write(1);
  });
  afterEach(async () => {
    await Promise.all(shippers.splice(0).map((shipper) => shipper.end()));
    await trio.end();
  });

  it(`never restores wrongly or less after the shipper is killed under load, ${KILLS} times`, async () => {
    let before = 0;
    for (let round = 0; round < KILLS; round++) {
      const shipper = follow({ member: round % 3 });
      await shipper.event('snapshot', 'resumed');
      // Every other kill is aimed at an upload.
      const watcher = round % 2 === 0 ? null : fs.watch(at('repo/unfinished'), () => random() < 0.3 && shipper.kill());
      setTimeout(() => shipper.kill(), 800 * random());
      while (shipper.child.signalCode === null) await write(1);
      watcher?.close();
      const restored = await countRestored();
      assert.ok(restored >= before, `${restored} writes after ${before}`);
      before = restored;
    }
    await follow().catchUp();
    assert.equal(await countRestored(), written);
    tool(['snapshot', 'verify', '--repo', at('repo')]);
  });

  it(`restores everything that it lists after prune is killed, ${KILLS} times`, async () => {
    await (await fill(5)).end();
    const repo = ['--repo', at('copy')];
    const words = ['snapshot', 'prune', ...repo, '--keep', '2'];
    const all = listFiles(at('repo'));
    const left: number[] = [];
    for (let round = 0; round < KILLS; round++) {
      fs.rmSync(at('copy'), { recursive: true, force: true });
      fs.cpSync(at('repo'), at('copy'), { recursive: true });
      const { objects } = tool(words).data.removed;
      assert.equal(listFiles(at('copy')).length, all.length);
      const pruning = new RunningCli([...words, '--execute']);
      let removals = Math.floor(random() * objects);
      const directories = new Set(listFiles(at('copy')).map((file) => path.dirname(file)));
      const watchers = [...directories].map((directory) =>
        fs.watch(directory, () => removals-- <= 0 && pruning.kill()),
      );
      await pruning.ended;
      for (const watcher of watchers) watcher.close();
      left.push(listFiles(at('copy')).length);
      tool(['snapshot', 'verify', ...repo]);
      assert.equal(await countRestored(repo), written);
      tool([...words, '--execute']);
      assert.equal(tool(['snapshot', 'list', ...repo]).data.snapshots.length, 2);
    }
    console.log(`      of ${all.length} files, the kills left ${left.join(' ')}`);
    const [{ firstIndex }] = tool(['snapshot', 'list', ...repo]).data.ranges;
    assert.equal(await countRestored([...repo, '--until', String(firstIndex + 1)]), written - 17);
  });

  it('admits one shipper, and a standby takes over when its host is lost', async () => {
    const first = await fill(1);
    const second = follow({ member: 1 });
    assert.equal(await second.ended, 4);
    assert.match(second.stdout + second.stderr, /shipper-running/);
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    const standby = follow({ member: 1, words: ['--standby', '--metrics', address] });
    await standby.event('standby');
    await Promise.all([first.end(), trio.kill('n1', { wipe: true })]);
    await write(5);
    await standby.event('resumed');
    await standby.catchUp();
    const metrics = await (await fetch(`http://${address}/metrics`)).text();
    assert.match(metrics, /^raft_backup_active\S* 1$/m);
    assert.match(metrics, /^raft_backup_newest_entry_age_seconds\S* \d/m);
    assert.equal(await countRestored(), written);
    for (const file of listFiles(at('repo'))) assert.equal(fs.statSync(file).mode & 0o077, 0, file);
    assert.equal(tool(['snapshot', 'rehearse', '--repo', at('repo')]).data.product, 'etcd');
  });

  it('refuses to cross a damaged or missing segment, and then begins with a new snapshot', async () => {
    await (await fill(1)).end();
    const repo = ['--repo', at('repo')];
    const restore = ['snapshot', 'restore', ...repo, '--into', at('never'), '--execute'];
    const segment = listLogFiles(at('repo')).at(-2)!;
    fs.appendFileSync(segment, 'x');
    tool(['snapshot', 'verify', ...repo], 3);
    const [advice = ''] = /--until \d+/.exec(tool(restore, 3).error?.hint ?? '') ?? [];
    assert.ok((await countRestored([...repo, ...advice.split(' ')])) < written);
    assert.equal(await countRestored([...repo, '--replay', at('n1')]), written);
    fs.rmSync(segment);
    assert.equal(tool(restore, 4).error?.rule, 'log-gap');
    assert.equal(fs.existsSync(at('never')), false);

    assert.equal((await follow().event('snapshot', 'resumed')).reason, 'gap');
    assert.equal(await countRestored(), written);
    await shippers.at(-1)?.end();
    const files = listFiles(at('repo'));
    for (const file of files) if (file.endsWith('.snap')) fs.truncateSync(file, 100);
    assert.equal(tool(['snapshot', 'prune', ...repo, '--keep', '1', '--execute'], 4).error?.rule, 'no-good-backup');
    assert.deepEqual(listFiles(at('repo')), files);
  });

  it('refuses another cluster, also an empty one that has the same members', async () => {
    await write(40);
    tool(['snapshot', 'save', '--repo', at('repo'), ...store.words]);
    tool(['snapshot', 'save', '-o', at('night.db'), ...store.words]);
    const other = await EtcdTrio.start('3.5', [], ['x1']);
    try {
      assert.equal(tool(['snapshot', 'save', '--repo', at('repo'), ...other.words], 4).error?.rule, 'other-cluster');
    } finally {
      await other.end();
    }
    await Promise.all(trio.names.map((name) => trio.kill(name, { wipe: true })));
    await Promise.all(trio.names.map((name) => trio.run(name, '3.5')));
    assert.equal(tool(['snapshot', 'save', '--repo', at('repo'), ...store.words], 4).error?.rule, 'other-cluster');
    await write(60);
    await store.kill();
    const words = ['snapshot', 'restore', at('night.db'), '--replay', at('n3'), '--into', at('never'), '--execute'];
    assert.equal(tool(words, 4).error?.rule, 'other-history');
  });

  it('encrypts so that age opens the files, and outlasts an outage of S3', async function () {
    skipWithout(this, minioMissing() ?? programMissing('age', '--version'));
    const identity = await generateX25519Identity();
    fs.writeFileSync(at('key.txt'), `# the key\n${identity}\n`);
    fs.writeFileSync(at('wrong.txt'), await generateX25519Identity());
    const words = ['--recipient', await identityToRecipient(identity)];
    tool(['snapshot', 'save', '--repo', at('repo'), ...words, ...store.words]);
    for (const file of listFiles(at('repo'))) assert.equal(fs.readFileSync(file).includes('secret-'), false);
    execFileSync('age', ['-d', '-i', at('key.txt'), '-o', at('plain.db'), listFiles(at('repo')).at(-1)!]);
    tool(['snapshot', 'verify', at('plain.db')]);

    const minio = await Minio.start();
    try {
      const [{ env }, repo] = [minio, ['--repo', 's3://backups/etcd & more']];
      const shipper = follow({ words, env }, repo[1]);
      await shipper.event('snapshot');
      await minio.kill();
      await write(5);
      await shipper.event('problem');
      await minio.run();
      await shipper.catchUp();
      assert.equal(await countRestored([...repo, '--identity', at('key.txt')], env), written);

      // A snapshot of this size is uploaded in parts.
      for (let count = 0; count < 20; count++) await store.put('large', 'x'.repeat(1 << 20));
      await store.delete('large');
      tool(['snapshot', 'save', ...repo, ...store.words], 0, env);
      await pause(100).then(() => write(5));
      await shipper.catchUp();
      assert.ok(tool(['snapshot', 'prune', ...repo, '--keep', '1', '--execute'], 0, env).data.removed.objects > 0);
      assert.equal(await countRestored([...repo, '--identity', at('key.txt')], env), written);
      const wrong = ['snapshot', 'restore', ...repo, '--identity', at('wrong.txt'), '--into', at('never')];
      assert.equal(tool(wrong, 4, env).error?.rule, 'wrong-key');
      tool(['snapshot', 'verify', ...repo], 11, env);
      tool(['snapshot', 'list', ...repo], 4, { ...env, AWS_SECRET_ACCESS_KEY: 'wrong' });
    } finally {
      await minio.end();
    }
  });
});
