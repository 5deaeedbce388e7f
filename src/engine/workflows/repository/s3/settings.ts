import { isIP } from 'node:net';
import { S3Client } from '@aws-sdk/client-s3';
import { UsageError } from '../../../errors.ts';
import { parseDuration } from '../../../model/measure-words.ts';
import { orElse } from '../../../system/or-else.ts';
import { readPem } from '../../../system/pem-file.ts';
import { NotTextError } from '../../../system/text-file.ts';
import { type Profile, readProfile } from './profiles.ts';

export const DEFAULT_REGION = 'us-east-1';
const ATTEMPTS = 5;
const SILENT_ATTEMPTS = 3;
const SILENCE_MS = 15_000;
const MAX_SILENCE_MS = 3_600_000;

// The SDK warns that its later versions need a newer Node, which does not concern the bundled one.
process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] = 'true';

export interface Settings {
  readonly bucket: string;
  /** The address of the bucket, without a slash at its end. */
  readonly bucketUrl: string;
  readonly isVirtualHost: boolean;
  /** Empty, or with a slash at its end. */
  readonly prefix: string;
  readonly region: string;
  /** Set if only the default profile names the region, which may then be meant for another store. */
  readonly inRegion?: (region: string) => Promise<Settings>;
  /** Absent for AWS's own. */
  readonly stsEndpoint: string | undefined;
  /** The trusted authorities as PEM text, or null for those of Node. */
  readonly ca: string | null;
  /** Null if the bucket's default applies. */
  readonly serverEncryption: { readonly kind: string; readonly keyId: string | null } | null;
  readonly maxAttempts: number;
  /** How many of the attempts may end in a timeout. */
  readonly maxSilentAttempts: number;
  /** A request is given up when no byte has moved for this long. */
  readonly silenceMs: number;
}

/** A setting, with the name under which the operator gave it. */
interface Given {
  readonly name: string;
  readonly value: string;
}

/** Returns the first of these settings that is set. Variables are in upper case, and the keys of a profile are not. */
type Find = (...names: string[]) => Given | undefined;

function hasKeysInEnvironment(env: NodeJS.ProcessEnv): boolean {
  return Boolean(env['AWS_ACCESS_KEY_ID'] && env['AWS_SECRET_ACCESS_KEY']);
}

/** @throws {UsageError} If the location or a setting is malformed. */
export async function readSettings(location: string, env: NodeJS.ProcessEnv): Promise<Settings> {
  // Other stores, and old buckets of AWS, allow more than AWS does today.
  const [, bucket, path = ''] = /^s3:\/\/([A-Za-z0-9][\w.-]{1,254})(\/.*)?$/.exec(location) ?? [];
  const parts = path.split('/').filter((part) => part !== '');
  if (bucket === undefined || parts.some((part) => /^\.\.?$/.test(part)))
    throw new UsageError('--repo does not name a bucket and a prefix', 'Write s3://bucket/prefix');
  // Keys in the environment are enough, even if the files belong to another user. A file of this one may name the server.
  const profile: Profile = await readProfile(env).catch((error: Error) =>
    hasKeysInEnvironment(env) && !(error.cause instanceof NotTextError) ? {} : Promise.reject(error),
  );
  const find: Find = (...names) =>
    names
      .map((name) =>
        /^[A-Z]/.test(name)
          ? { name, value: env[name] ?? '' }
          : { name: `${name} in the AWS profile`, value: profile[name] ?? '' },
      )
      .find(({ value }) => value !== '');

  const endpoint = readEndpoint(find, 's3');
  const named = find('AWS_REGION', 'AWS_DEFAULT_REGION', 'region');
  // Other servers choose the names of their regions freely.
  const region =
    check(named, endpoint ? /^[ -~]+$/ : /^[a-zA-Z0-9-]+$/, 'Write a region such as eu-west-1') ?? DEFAULT_REGION;
  const attempts = check(find('AWS_MAX_ATTEMPTS', 'max_attempts'), /^[1-9]\d*$/, 'Write a whole number, at least 1');
  const authority = find('AWS_CA_BUNDLE', 'ca_bundle');
  const isGuess = named !== undefined && find('AWS_REGION', 'AWS_DEFAULT_REGION', 'AWS_PROFILE') === undefined;
  return {
    bucket,
    ...addressBucket(find, bucket, region, endpoint),
    prefix: parts.map((part) => `${part}/`).join(''),
    region,
    ...(isGuess && { inRegion: (other: string) => readSettings(location, { ...env, AWS_REGION: other }) }),
    stsEndpoint: readEndpoint(find, 'sts'),
    ca: authority ? readPem(authority.value) : null,
    serverEncryption: readEncryption(find),
    maxAttempts: Number(attempts ?? ATTEMPTS),
    maxSilentAttempts: Number(attempts ?? SILENT_ATTEMPTS),
    silenceMs: readSilenceMs(find),
  };
}

/** The message leaves out the value, because a secret may have been put into the wrong variable. */
function check(given: Given | undefined, pattern: RegExp, hint: string): string | undefined {
  if (given === undefined || pattern.test(given.value)) return given?.value;
  throw new UsageError(`${given.name} does not have a valid value`, hint);
}

function readEndpoint(find: Find, service: 's3' | 'sts'): string | undefined {
  const own = `AWS_ENDPOINT_URL_${service.toUpperCase()}`;
  const given = find(own, 'AWS_ENDPOINT_URL', `${service}.endpoint_url`, 'endpoint_url');
  if (given === undefined || (/^https?:\/\/[^@?#]+$/.test(given.value) && URL.canParse(given.value)))
    return given?.value;
  throw new UsageError(`${given.name} is not the URL of a server`, 'Write https://host:port');
}

function findAwsEndpoint(find: Find, region: string): string {
  const isOn = (key: string) => find(`AWS_${key.toUpperCase()}`, key)?.value.toLowerCase() === 'true';
  const wanted = { Region: region, UseFIPS: isOn('use_fips_endpoint'), UseDualStack: isOn('use_dualstack_endpoint') };
  const { endpointProvider } = new S3Client({ defaultsMode: 'standard' }).config;
  const url = orElse(() => endpointProvider(wanted).url, null);
  if (url !== null) return url.origin;
  throw new UsageError(
    'AWS has no such endpoint of S3',
    'Check AWS_REGION, AWS_USE_FIPS_ENDPOINT and AWS_USE_DUALSTACK_ENDPOINT',
  );
}

function addressBucket(find: Find, bucket: string, region: string, endpoint: string | undefined) {
  const given = find('RAFT_INSPECTOR_S3_ADDRESSING_STYLE', 's3.addressing_style', 'addressing_style');
  const style = check(given, /^(?:auto|path|virtual)$/, 'Write auto, path or virtual') ?? 'auto';
  const url = new URL(endpoint ?? findAwsEndpoint(find, region));
  // The wildcard in AWS's certificate does not cover a name with dots.
  const fitsAws = endpoint === undefined && /^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$/.test(bucket);
  const isVirtualHost = style === 'auto' ? fitsAws : style === 'virtual';
  const base = url.pathname.replace(/\/+$/, '');
  if (!isVirtualHost) return { isVirtualHost, bucketUrl: `${url.origin}${base}/${bucket}` };
  const bucketUrl = `${url.protocol}//${bucket}.${url.host}${base}`;
  // A host name has no capitals, so it would name another bucket.
  if (isIP(url.hostname) === 0 && !/[A-Z]/.test(bucket) && URL.canParse(bucketUrl)) return { isVirtualHost, bucketUrl };
  throw new UsageError(
    `${given?.name} asks for virtual-host addresses, but ${bucket}.${url.hostname} is not a host name`,
    'Choose the style path, or give the endpoint by its name',
  );
}

function readEncryption(find: Find): Settings['serverEncryption'] {
  const keyId = check(find('RAFT_INSPECTOR_S3_SSE_KMS_KEY_ID'), /^[!-~]+$/, 'Write the id, alias or ARN of a KMS key');
  const kind =
    check(find('RAFT_INSPECTOR_S3_SSE'), /^(?:AES256|aws:kms)$/, 'Write AES256 for SSE-S3, or aws:kms for SSE-KMS') ??
    (keyId && 'aws:kms');
  if (keyId && kind !== 'aws:kms')
    throw new UsageError(
      'RAFT_INSPECTOR_S3_SSE_KMS_KEY_ID names a key, but AES256 does not use one',
      'Set RAFT_INSPECTOR_S3_SSE to aws:kms, or remove the key',
    );
  return kind ? { kind, keyId: keyId ?? null } : null;
}

function readSilenceMs(find: Find): number {
  const given = find('RAFT_INSPECTOR_S3_TIMEOUT');
  if (given === undefined) return SILENCE_MS;
  const ms = orElse(() => parseDuration(given.value), 0);
  if (ms > 0 && ms <= MAX_SILENCE_MS) return ms;
  throw new UsageError(`${given.name} does not have a valid value`, 'Write a duration such as 30s, up to 1h');
}
