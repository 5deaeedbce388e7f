// Format 3 in real MinIO with versioning.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { readCatalog } from '../../../src/engine/workflows/repository/catalog.ts';
import { readDamage } from '../../../src/engine/workflows/repository/damage.ts';
import { S3Store } from '../../../src/engine/workflows/repository/s3/store.ts';
import { ensureBuilt } from '../../helpers/cli.ts';
import { etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { until } from '../../helpers/lab.ts';
import { Minio, minioMissing } from '../../helpers/minio.ts';
import { pause } from '../../helpers/pause.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { listNames } from '../s3/bench.ts';
import { RunningShipper } from './shipper.ts';
import { etcdStore, type Store, tool } from './stores.ts';

describe('live: a repository in a bucket with versioning', function () {
  this.timeout(300_000);
  const cleanups: (() => unknown)[] = [];
  let minio: Minio;
  let cluster: Store;
  let objects: S3Store;
  let written: number;
  const repo = (): string[] => ['--repo', objects.location];

  before(async function () {
    skipWithout(this, minioMissing() ?? etcdBinariesMissing());
    ensureBuilt();
    minio = await Minio.start({ MINIO_API_OBJECT_MAX_VERSIONS: '8' });
    await minio.ask(
      'PUT',
      '/backups?versioning',
      '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
    );
  });
  beforeEach(async () => {
    cluster = etcdStore(await EtcdTrio.start('3.5', [], ['n1']));
    cleanups.push(() => cluster.end());
    objects = new S3Store(`s3://backups/${crypto.randomUUID()}`, minio.env);
    written = 0;
    await write();
  });
  afterEach(async () => {
    for (const cleanUp of cleanups.splice(0).toReversed()) await cleanUp();
  });
  after(() => minio?.end());

  async function write(): Promise<void> {
    await cluster.put(`app/${written}`, `secret-${written}`);
    written++;
  }

  function follow(...words: string[]): RunningShipper {
    const shipper = new RunningShipper(cluster, objects.location, { words, env: minio.env, interval: '100ms' });
    cleanups.push(() => shipper.end());
    return shipper;
  }

  async function assertAllRestored(...words: string[]): Promise<void> {
    assert.deepEqual(await cluster.readRestored([...repo(), ...words], minio.env), await cluster.readAll());
  }

  it('joins encrypted segments, removes them, and restores all that it has shipped', async () => {
    const [identity, key] = [await generateX25519Identity(), path.join(cluster.root, 'key')];
    fs.writeFileSync(key, identity);
    const shipper = follow('--recipient', await identityToRecipient(identity));
    await shipper.event('snapshot');
    while (shipper.rows<any>().filter(({ event }) => event === 'shipped').length < 520)
      await write().then(() => pause(50));
    await shipper.catchUp();
    await until('the first group to go', async () => (await listNames(objects, 'recent')).length < 300);
    assert.deepEqual(
      (await listNames(objects, 'log')).map((name) => name.slice(-8)),
      ['.tgz.age', '.tgz.age'],
    );
    assert.deepEqual(
      shipper.rows<any>().filter(({ event }) => event === 'problem'),
      [],
    );
    await assertAllRestored('--identity', key);
    tool(['snapshot', 'verify', ...repo(), '--identity', key], 0, minio.env);

    tool(['snapshot', 'save', ...repo(), ...cluster.words], 0, minio.env);
    await write().then(() => shipper.catchUp());
    assert.deepEqual(await shipper.interrupt(), 0);
    tool(['snapshot', 'prune', ...repo(), '--keep', '1', '--execute'], 0, minio.env);
    assert.deepEqual(tool(['snapshot', 'verify', ...repo(), '--identity', key], 0, minio.env).findings, []);
    await assertAllRestored('--identity', key);
  });

  it('finds a damaged segment by itself, and is whole again after a new snapshot', async () => {
    const shipper = follow('--no-encryption');
    await shipper.event('snapshot');
    for (let n = 0; n < 3; n++) await write().then(() => shipper.catchUp());
    const [damaged] = await listNames(objects, 'recent');
    await objects.put(damaged!, [Buffer.from('not what was shipped')]);
    const { error } = tool(['inspect', 'keys', ...repo()], 3, minio.env);
    const last = /--until (\d+)/.exec(error!.hint)![1]!;
    assert.equal(Object.keys(await cluster.readRestored([...repo(), '--until', last], minio.env)).length, 2);
    await until('the damage to be recorded', async () => (await readDamage(objects)).has(damaged!), 120_000);
    await until('a new snapshot', async () => (await readCatalog(objects)).backups.length === 2, 60_000);
    await write().then(() => shipper.catchUp());
    await assertAllRestored();
  });
});
