import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import { AwsClient } from 'aws4fetch';
import { InspectorError } from '../../../src/engine/errors.ts';
import { type ObjectStore, readObject } from '../../../src/engine/workflows/repository/object-store.ts';
import { S3Store } from '../../../src/engine/workflows/repository/s3/store.ts';
import { FaultyProxy } from '../../helpers/faulty-proxy.ts';
import { readPage } from '../../helpers/manual.ts';
import { Minio, minioMissing } from '../../helpers/minio.ts';
import { skipWithout } from '../../helpers/skip-without.ts';

/** Large enough to be uploaded in two parts. */
export const LARGE = crypto.randomBytes(17 << 20);

export interface Bench {
  minio: Minio;
  proxy: FaultyProxy;
  prefix: string;
  /** Reaches the same objects without the proxy. */
  direct: S3Store;
  /** Returns a store that goes through the proxy. */
  open(env?: Record<string, string>, bucket?: string): S3Store;
}

/** Gives a `describe` block a real MinIO, and each of its tests a proxy and a prefix of its own. */
export function useMinio(settings: Record<string, string> = {}): Bench {
  const bench = {
    open: (env = {}, bucket = 'backups') =>
      new S3Store(`s3://${bucket}/${bench.prefix}`, {
        ...bench.minio.env,
        AWS_ENDPOINT_URL_S3: bench.proxy.url,
        ...env,
      }),
  } as Bench;
  before(async function () {
    skipWithout(this, minioMissing());
    bench.minio = await Minio.start(settings);
  });
  beforeEach(async () => {
    bench.proxy = await FaultyProxy.start(bench.minio.address);
    bench.prefix = crypto.randomUUID();
    bench.direct = new S3Store(`s3://backups/${bench.prefix}`, bench.minio.env);
  });
  afterEach(() => bench.proxy?.close());
  after(() => bench.minio?.end());
  return bench;
}

/** The policies of the manual: all rights, those of a restore, and those of a shipper that cannot delete. */
export function readPolicies(): string[] {
  return [...readPage('docs/reference/s3.md').matchAll(/```json\n(\{\s+"Version".*?)```/gs)].map(([, text]) => text!);
}

/** Returns variables with keys from MinIO's own STS, which may do only what the policy allows. */
export async function limitTo({ env, address }: Minio, policy: string): Promise<Record<string, string>> {
  const { AWS_ACCESS_KEY_ID: accessKeyId = '', AWS_SECRET_ACCESS_KEY: secretAccessKey = '' } = env;
  const sts = new AwsClient({ accessKeyId, secretAccessKey, service: 'sts', region: 'us-east-1' });
  const body = String(new URLSearchParams({ Action: 'AssumeRole', Version: '2011-06-15', Policy: policy }));
  const headers = { 'content-type': 'application/x-www-form-urlencoded' };
  const xml = await (await sts.fetch(`http://${address}/`, { method: 'POST', headers, body })).text();
  const readElement = (name: string) => new RegExp(`<${name}>(.*?)<`).exec(xml)![1]!;
  return {
    ...env,
    AWS_ACCESS_KEY_ID: readElement('AccessKeyId'),
    AWS_SECRET_ACCESS_KEY: readElement('SecretAccessKey'),
    AWS_SESSION_TOKEN: readElement('SessionToken'),
  };
}

export function read(store: ObjectStore, name: string): Promise<Buffer | null> {
  return readObject(store, name, Infinity);
}

export async function listNames(store: ObjectStore, folder: string, after?: string): Promise<string[]> {
  const names: string[] = [];
  for await (const { name } of store.list(folder, after)) names.push(name);
  return names;
}

export async function putAll(store: ObjectStore, names: readonly string[]): Promise<void> {
  for (const name of names) await store.put(name, [Buffer.from(name)]);
}

/** Returns the error with which a call ends, after checking its exit code. */
export async function failure(call: Promise<unknown>, exitCode: number): Promise<InspectorError> {
  const error = await call.then(
    () => assert.fail('the call succeeded'),
    (thrown: unknown) => thrown,
  );
  if (!(error instanceof InspectorError)) throw error;
  assert.equal(error.exitCode, exitCode, error.message);
  return error;
}
