// Follows "A protected bucket" of docs/reference/s3.md, with its policies, a real etcd and a real MinIO.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { AwsClient } from 'aws4fetch';
import { EXIT } from '../../../src/engine/errors.ts';
import { startEtcd } from '../../../src/engine/products/etcd/server.ts';
import { JOINED_SEGMENTS } from '../../../src/engine/workflows/repository/join.ts';
import { S3Store } from '../../../src/engine/workflows/repository/s3/store.ts';
import { RunningCli } from '../../helpers/cli-process.ts';
import { ensureBuilt } from '../../helpers/cli.ts';
import { etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { FaultyProxy } from '../../helpers/faulty-proxy.ts';
import { until } from '../../helpers/lab.ts';
import { Minio, minioMissing } from '../../helpers/minio.ts';
import { pause } from '../../helpers/pause.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { ALL_KEYS, EtcdApi } from '../data/etcd-api.ts';
import { ETCD, etcdStore, type Keys, type Store } from '../data/stores.ts';
import { failure, limitTo, listNames, putAll, readPolicies } from './bench.ts';

const LOCATION = 's3://backups/etcd';
const REPO = ['--repo', LOCATION];
const LOCK =
  '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>' +
  '<Mode>COMPLIANCE</Mode><Days>30</Days></DefaultRetention></Rule></ObjectLockConfiguration>';

/** The gateway runs in this process, so nothing may block it. */
async function tool(words: string[], env: Keys, code = 0): Promise<any> {
  const cli = new RunningCli([...words, '--json'], { ...env, ETCD_BINARY: ETCD });
  assert.equal(await cli.ended, code, `${words.join(' ')}: ${cli.stdout.slice(-2500)} ${cli.stderr}`);
  return JSON.parse(cli.stdout);
}

/** Answers as a bucket with a retention policy does. It retains each object until it is taken out of the result. */
function retainObjects(gateway: FaultyProxy): Set<string> {
  const retained = new Set<string>();
  gateway.on(
    /^(?:PUT|DELETE|POST \S+\?delete)/,
    async (exchange) => {
      const { method, url = '' } = exchange.request;
      const names =
        method === 'POST'
          ? [...String(await exchange.readBody()).matchAll(/<Key>(.*?)<\/Key>/g)].map(([, key]) => `/backups/${key}`)
          : [decodeURIComponent(url)];
      if (names.some((name) => retained.has(name))) return exchange.reject(403, 'RetentionPolicyNotMet');
      const reply = await exchange.forward();
      if (method === 'PUT' && reply.status === 200) retained.add(names[0]!);
      exchange.send(reply);
    },
    Infinity,
  );
  return retained;
}

describe('live: etcd in a protected bucket', function () {
  this.timeout(900_000);
  let minio: Minio;
  let gateway: FaultyProxy;
  let cluster: Store;
  let shipper: RunningCli | undefined;
  let written: Keys;
  const at = (name: string): string => path.join(cluster.root, name);
  const events = (kind: string) => shipper!.rows<any>().filter(({ event }) => event === kind);

  before(function () {
    skipWithout(this, etcdBinariesMissing() ?? minioMissing());
    ensureBuilt();
  });
  beforeEach(async () => {
    minio = await Minio.start();
    gateway = await FaultyProxy.start(minio.address);
    cluster = etcdStore(await EtcdTrio.start('3.5'));
    written = {};
    await write();
  });
  afterEach(async () => {
    shipper?.kill();
    gateway?.close();
    await Promise.all([shipper?.ended, cluster?.end(), minio?.end()]);
  });

  async function write(): Promise<void> {
    const key = `app/${Object.keys(written).length}`;
    await until('a write', () => cluster.put(key, `secret of ${key}`).catch(() => null));
    written[key] = `secret of ${key}`;
  }

  async function writeUntil(what: string, isDone: () => unknown): Promise<void> {
    for (const endsAt = Date.now() + 120_000; !(await isDone()); await pause(15)) {
      if (Date.now() > endsAt || shipper!.child.exitCode !== null) {
        const others = shipper!.rows<any>().filter(({ event }) => event !== 'shipped');
        assert.fail(`no ${what} after ${events('shipped').length} segments: ${JSON.stringify(others)}`);
      }
      await write();
    }
  }

  /** The limit of time is for each segment, because a busy machine ships only one or two in a second. */
  async function shipSegments(count: number): Promise<void> {
    for (let shipped; (shipped = events('shipped').length) < count;)
      await writeUntil('further segment', () => events('shipped').length > shipped);
  }

  async function catchUp(): Promise<void> {
    const index = await cluster.appliedIndex();
    await until('the last segment', async () => events('shipped').at(-1)?.index >= index, 60_000);
  }

  /** Ships until segments were joined, of which the shipper could remove none, and across a restart. */
  async function protect(env: Keys): Promise<void> {
    const identity = await generateX25519Identity();
    fs.writeFileSync(at('key.txt'), identity);
    const flags = ['--interval', '50ms', '--snapshot-every', '10s', '--timeout', '5m', '--verbose', '--json'];
    const words = ['snapshot', 'follow', cluster.directories[0]!, ...REPO, ...flags, ...cluster.words];
    shipper = new RunningCli([...words, '--recipient', await identityToRecipient(identity)], env);
    const hasJoined = async () => (await listNames(openAsOwner(), 'log')).some((name) => name.includes('.tgz'));
    await shipSegments(JOINED_SEGMENTS + 1);
    await writeUntil('joined object', hasJoined);
    await writeUntil('third snapshot', () => events('snapshot').length >= 3);
    assert.deepEqual(events('problem'), []);
    await shipper.interrupt();

    shipper = new RunningCli(words, env);
    await writeUntil('warning', () => events('problem').length > 0 && events('shipped').length > 0);
    assert.equal(events('resumed').length, 1);
  }

  async function destroyAndRestore(env: Keys): Promise<void> {
    await write();
    await catchUp();
    assert.deepEqual(
      events('problem').map(({ message }) => /does not let this shipper delete/.test(message) || message),
      [true],
    );
    await tool(['doctor', ...REPO], env);
    shipper!.kill();
    await cluster.kill();
    for (const directory of cluster.directories) fs.rmSync(directory, { recursive: true });

    const key = ['--identity', at('key.txt')];
    await tool(['snapshot', 'verify', ...REPO, ...key], env);
    const member = ['--name', 'r1', '--address', 'http://127.0.0.1:1', '--into', at('restored')];
    await tool(['snapshot', 'restore', ...REPO, ...key, ...member, '--execute'], env);
    const server = await startEtcd({ binary: ETCD, dataDir: at('restored'), name: 'r1' });
    const { kvs } = await new EtcdApi(server.clientUrl).call('kv/range', ALL_KEYS).finally(() => server.kill());
    assert.deepEqual(Object.fromEntries(kvs.map(({ key, value }: Keys) => [atob(key!), atob(value!)])), written);
  }

  const openAsOwner = () => new S3Store(LOCATION, minio.env);
  const prune = (env: Keys, code?: number) =>
    tool(['snapshot', 'prune', ...REPO, '--keep', '1', '--execute'], env, code);

  async function issueKeys(endpoint = `http://${minio.address}`) {
    const issue = async (policy: string) => ({ ...(await limitTo(minio, policy)), AWS_ENDPOINT_URL_S3: endpoint });
    const [pruner, reader, writer] = await Promise.all(readPolicies().map(issue));
    return { pruner: pruner!, reader: reader!, writer: writer! };
  }

  it('is protected without the right to delete under Object Lock, pruned, destroyed and restored', async () => {
    const { AWS_ACCESS_KEY_ID: accessKeyId = '', AWS_SECRET_ACCESS_KEY: secretAccessKey = '' } = minio.env;
    await minio.ask('DELETE', '/backups');
    const owner = new AwsClient({ accessKeyId, secretAccessKey, service: 's3', region: 'us-east-1' });
    const headers = { 'x-amz-bucket-object-lock-enabled': 'true' };
    await owner.fetch(`http://${minio.address}/backups`, { method: 'PUT', headers });
    await minio.ask('PUT', '/backups?object-lock', LOCK);
    const { pruner, reader, writer } = await issueKeys();
    await protect(writer);

    const snapshots = await listNames(openAsOwner(), 'snapshots');
    const stored = await minio.ask('HEAD', `/backups/etcd/${snapshots[0]}`);
    assert.equal(stored.headers.get('x-amz-object-lock-mode'), 'COMPLIANCE');
    for (const name of ['expired.json', 'expired/1.json', 'pruned/1.json'])
      await failure(putAll(new S3Store(LOCATION, writer), [name]), EXIT.refused);
    assert.match((await prune(writer, EXIT.refused)).error.hint, /may not delete/);
    const left = await listNames(openAsOwner(), 'snapshots');
    assert.ok(snapshots.every((name) => left.includes(name)));

    const { data, findings } = await prune(pruner);
    assert.ok(data.removed.objects > JOINED_SEGMENTS);
    assert.ok(findings.some(({ rule }: any) => rule === 'versions-kept'));
    await destroyAndRestore(reader);
  });

  it('ends at its start if its policy leaves out a folder of the log', async () => {
    const policy = readPolicies()[2]!.replace('etcd/recent/', 'etcd/other/');
    const words = ['snapshot', 'follow', cluster.directories[0]!, ...REPO, ...cluster.words, '--timeout', '1m'];
    shipper = new RunningCli([...words, '--no-encryption'], await limitTo(minio, policy));
    assert.equal(await shipper.ended, EXIT.refused);
    assert.match(shipper.stderr, /recent\//);
    assert.deepEqual(await listNames(openAsOwner(), 'snapshots'), []);
  });

  it('is the same behind a gateway that refuses to replace or delete an object', async () => {
    const retained = retainObjects(gateway);
    const { pruner, reader, writer } = await issueKeys(gateway.url);
    await protect(writer);
    assert.match((await prune(pruner, EXIT.refused)).error.hint, /--keep-within/);

    // The retention of the backups ends. What the prune and the shipper write from now on is retained.
    for (const name of retained) if (/\/(?:snapshots|log|recent)\//.test(name)) retained.delete(name);
    assert.ok((await prune(pruner)).data.removed.objects > JOINED_SEGMENTS);
    await destroyAndRestore(reader);
  });
});
