import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import dns from 'node:dns';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { pipeline } from 'node:stream';
import { mock } from 'node:test';
import tls from 'node:tls';
import { EXIT, RefusedError } from '../../../src/engine/errors.ts';
import { inParallel } from '../../../src/engine/system/parallel.ts';
import { S3Store } from '../../../src/engine/workflows/repository/s3/store.ts';
import { ClusterCertificates } from '../../helpers/cluster-certificates.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';
import { failure, LARGE, limitTo, listNames, putAll, read, readPolicies, useMinio } from './bench.ts';

const VERSIONING = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';

describe('the S3 store on MinIO', () => {
  const bench = useMinio({
    MINIO_DOMAIN: 's3.localhost',
    MINIO_SITE_REGION: 'us-east-1',
    MINIO_KMS_SECRET_KEY: `backup-key:${crypto.randomBytes(32).toString('base64')}`,
  });
  afterEach(() => mock.restoreAll());

  it('stores, lists, reads and removes objects with awkward names', async () => {
    const store = new S3Store(`s3://backups/${bench.prefix}/pro d+(x) & <é>'"`, bench.minio.env);
    const names = ['log/a b', 'log/a&<b>', 'log/a+b', 'log/ü%20'];
    await putAll(store, names);
    await store.put('empty', []);
    assert.deepEqual(await listNames(store, 'log'), names);
    assert.deepEqual(await listNames(store, 'log', names[1]), names.slice(2));
    for (const name of names) assert.equal(String(await read(store, name)), name);
    assert.deepEqual(await read(store, 'empty'), Buffer.alloc(0));
    assert.equal(await store.get('log/missing'), null);
    await store.remove(names);
    assert.deepEqual(await listNames(store, 'log'), []);
  });

  it('signs again if the store rejects a region that only the default profile has named', async () => {
    const directory = temporaryDirectory('raft-inspector-region-');
    const env = { ...bench.minio.env, AWS_CONFIG_FILE: path.join(directory, 'config') };
    fs.writeFileSync(env.AWS_CONFIG_FILE, '[default]\nregion = eu-west-1\n');
    const guessing = new S3Store(`s3://backups/${bench.prefix}`, env);
    const told = new S3Store(guessing.location, { ...env, AWS_REGION: 'eu-west-1' });
    assert.equal(await guessing.get('log/a'), null);
    await putAll(guessing, ['log/a']);
    assert.deepEqual(await listNames(guessing, 'log'), ['log/a']);
    await assert.rejects(putAll(told, ['log/b']), /region/);
    fs.rmSync(directory, { recursive: true });
  });

  it('lists more than a page, and removes 1,000 objects in one request', async () => {
    const names = Array.from({ length: 1002 }, (_, at) => `log/${String(at).padStart(4, '0')}`);
    for await (const _ of inParallel(names, 8, (name) => bench.direct.put(name, [])));
    const store = bench.open();
    assert.deepEqual(await listNames(store, 'log'), names);
    assert.deepEqual(await store.remove([...names.slice(0, 999), 'log/missing']), { keepsVersions: false });
    assert.deepEqual(await store.remove([]), { keepsVersions: false });
    assert.deepEqual(
      bench.proxy.seen.map(({ request }) => request.method),
      ['GET', 'GET', 'POST'],
    );
    assert.deepEqual(await listNames(store, 'log'), names.slice(999));
  });

  it('sends MD5 as its only checksum, and nothing that only AWS knows', async () => {
    const store = bench.open();
    await store.put('log/large', [LARGE]);
    await putAll(store, ['log/small']);
    await read(store, 'log/small');
    await store.remove(await listNames(store, 'log'));
    for (const exchange of bench.proxy.seen) {
      const { line, request } = exchange;
      assert.doesNotMatch(`${line} ${Object.keys(request.headers)}`, /x-id|checksum|trailer|expect|encoding|optional/);
      const body = await exchange.readBody();
      if (body.length > 0) assert.equal(request.headers['content-md5'], crypto.hash('md5', body, 'base64'), line);
    }
    assert.equal(bench.proxy.seen.length, 8);
  });

  it('reports that a versioned bucket keeps what was removed', async () => {
    await bench.minio.ask('PUT', '/versioned');
    await bench.minio.ask('PUT', '/versioned?versioning', VERSIONING);
    const store = bench.open({}, 'versioned');
    await putAll(store, ['log/1', 'log/2', 'log/3']);
    assert.deepEqual(await store.remove(['log/1', 'log/2']), { keepsVersions: true });
    assert.deepEqual(await store.remove(['log/3']), { keepsVersions: true });
    assert.deepEqual(await listNames(store, 'log'), []);
  });

  it('addresses a bucket as a virtual host', async () => {
    const { lookup } = dns;
    mock.method(dns, 'lookup', (_name: string, options: dns.LookupOptions, done: () => void) =>
      lookup('127.0.0.1', options, done),
    );
    const host = `s3.localhost:${bench.proxy.port}`;
    const store = bench.open({ AWS_ENDPOINT_URL_S3: `http://${host}`, RAFT_INSPECTOR_S3_ADDRESSING_STYLE: 'virtual' });
    await putAll(store, ['log/1', 'log/2']);
    await store.put('log/large', [LARGE]);
    await store.remove(['log/1', 'log/2']);
    assert.deepEqual(await listNames(store, 'log'), ['log/large']);
    assert.ok((await read(bench.direct, 'log/large'))?.equals(LARGE));
    assert.deepEqual([...new Set(bench.proxy.seen.map(({ request }) => request.headers.host))], [`backups.${host}`]);
  });

  for (const [env, kind, key] of [
    [{}, null, null],
    [{ RAFT_INSPECTOR_S3_SSE: 'AES256' }, 'AES256', null],
    [
      { RAFT_INSPECTOR_S3_SSE: 'aws:kms', RAFT_INSPECTOR_S3_SSE_KMS_KEY_ID: 'backup-key' },
      'aws:kms',
      'arn:aws:kms:backup-key',
    ],
  ] as const)
    it(`stores single and multipart uploads with the encryption ${kind}`, async () => {
      for (const content of [Buffer.from('small'), LARGE]) {
        await bench.open(env).put('object', [content]);
        const { headers } = await bench.minio.ask('HEAD', `/backups/${bench.prefix}/object`);
        assert.equal(headers.get('x-amz-server-side-encryption'), kind);
        assert.equal(headers.get('x-amz-server-side-encryption-aws-kms-key-id'), key);
        assert.ok((await read(bench.direct, 'object'))?.equals(content));
      }
      const parts = bench.proxy.matching(/partNumber/);
      assert.deepEqual(
        parts.map(({ request }) => request.headers['x-amz-server-side-encryption']),
        [undefined, undefined],
      );
    });

  it('takes an unknown KMS key for a mistake in the settings', async () => {
    const { hint } = await failure(
      putAll(bench.open({ RAFT_INSPECTOR_S3_SSE_KMS_KEY_ID: 'other' }), ['a']),
      EXIT.usage,
    );
    assert.match(hint, /RAFT_INSPECTOR_S3_SSE_KMS_KEY_ID/);
  });

  it('refuses a wrong key at once, and does not show it', async () => {
    const error = await failure(bench.open({ AWS_SECRET_ACCESS_KEY: 'wrong-secret' }).get('a'), EXIT.refused);
    assert.equal(error instanceof RefusedError && error.rule, 'not-authorized');
    assert.doesNotMatch(error.message, /wrong-secret/);
    assert.equal(bench.proxy.seen.length, 1);
  });

  it('does not take a missing bucket for a missing object', async () => {
    assert.match((await failure(bench.open({}, 'absent').get('a'), EXIT.unreachable)).hint, /name of the bucket/);
  });

  it('names the right region', async () => {
    const { hint } = await failure(bench.open({ AWS_REGION: 'our_site.1' }).get('a'), EXIT.unreachable);
    assert.match(bench.proxy.seen[0]?.request.headers.authorization ?? '', /\/our_site\.1\/s3\//);
    assert.equal(hint, 'Set AWS_REGION to us-east-1');
  });

  it('says how far the clock is off', async () => {
    mock.timers.enable({ apis: ['Date'], now: Date.now() + 3_600_000 });
    const { message, hint } = await failure(bench.open().get('a'), EXIT.refused).finally(() => mock.timers.reset());
    assert.match(message, /is 3[56]\d\d s ahead/);
    assert.match(hint, /clock/);
  });

  it('trusts a private authority only if AWS_CA_BUNDLE names it', async () => {
    const { ca, certificate: cert, key } = await (await ClusterCertificates.make('storage')).member('s3');
    const front = tls.createServer({ cert, key }, (socket) =>
      pipeline(socket, net.connect(bench.proxy.port, '127.0.0.1'), socket, () => undefined),
    );
    await once(front.listen(0, '127.0.0.1').unref(), 'listening');
    const directory = temporaryDirectory('raft-inspector-aws-');
    try {
      const env = { AWS_ENDPOINT_URL_S3: `https://127.0.0.1:${(front.address() as net.AddressInfo).port}` };
      assert.match((await failure(bench.open(env).get('a'), EXIT.unreachable)).hint, /AWS_CA_BUNDLE/);
      fs.writeFileSync(path.join(directory, 'ca.pem'), ca);
      const store = bench.open({ ...env, AWS_CA_BUNDLE: path.join(directory, 'ca.pem') });
      await store.put('a', [LARGE]);
      assert.ok((await read(store, 'a'))?.equals(LARGE));
    } finally {
      front.close();
      fs.rmSync(directory, { recursive: true });
    }
  });

  it('points to the scheme when a port has no TLS', async () => {
    const store = bench.open({ AWS_ENDPOINT_URL_S3: `https://${bench.minio.address}` });
    assert.match((await failure(store.get('a'), EXIT.unreachable)).hint, /scheme/);
  });

  describe('with the examples of docs/reference/s3.md', () => {
    const [shipper = '', restore = ''] = readPolicies();
    const openWith = async (policy: string) => new S3Store('s3://backups/etcd', await limitTo(bench.minio, policy));

    it('lets a shipper do everything, and a restore only read', async () => {
      const [writer, reader] = [await openWith(shipper), await openWith(restore)];
      await putAll(writer, ['log/1', 'log/2']);
      await writer.put('snapshots/1', [LARGE]);
      for (const store of [writer, reader]) {
        assert.deepEqual(await listNames(store, 'log'), ['log/1', 'log/2']);
        assert.equal(String(await read(store, 'log/1')), 'log/1');
        assert.equal(await store.get('shipper.json'), null);
      }
      await failure(putAll(reader, ['log/3']), EXIT.refused);
      await failure(reader.remove(['log/1', 'log/2']), EXIT.refused);
      await writer.remove(['log/1', 'log/2']);
      assert.deepEqual(await listNames(reader, 'log'), []);
    });
  });
});
