import crypto from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { AwsV4Signer } from 'aws4fetch';
import { RefusedError, UnreachableError, UsageError } from '../../errors.ts';
import { HttpClient, type HttpRequest, NoAnswerError, readAnswer } from '../../system/http.ts';
import { readPem } from '../../system/pem-file.ts';
import { sleep } from '../../system/wait.ts';
import type { Chunks, ListedObject, ObjectStore, Removal } from './object-store.ts';

/** S3 takes up to 10,000 parts, so an object can have 160 GiB. */
const PART_BYTES = 16 << 20;
const ATTEMPTS = 3;
const PAUSE_MS = 300;
/** A request is given up if its answer does not begin or continue within this time, plus the time for its body. */
const SILENCE_MS = 15_000;
const SLOWEST_BYTES_PER_MS = 50;

interface Call {
  readonly method: NonNullable<HttpRequest['method']>;
  /** Absent for a call about the bucket. */
  readonly name?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
}

/** A repository in S3-compatible storage. Its settings come from the environment, and never from an instance role. */
export class S3Store implements ObjectStore {
  private readonly bucketUrl: string;
  private readonly prefix: string;
  private readonly client: HttpClient;
  private readonly signing: Omit<ConstructorParameters<typeof AwsV4Signer>[0], 'url'>;

  /** @throws {UsageError} If the location, the endpoint or the credentials are missing or malformed. */
  constructor(
    readonly location: string,
    env: NodeJS.ProcessEnv,
  ) {
    const [, bucket, path = ''] = /^s3:\/\/([a-z0-9][a-z0-9.-]{1,62})(\/.*)?$/.exec(location) ?? [];
    const parts = path.split('/').filter((part) => part !== '');
    if (bucket === undefined || parts.some((part) => /^\.\.?$/.test(part)))
      throw new UsageError('--repo does not name a bucket and a prefix', 'Write s3://bucket/prefix');
    const {
      AWS_ACCESS_KEY_ID: accessKeyId,
      AWS_SECRET_ACCESS_KEY: secretAccessKey,
      AWS_SESSION_TOKEN: sessionToken,
      AWS_CA_BUNDLE: authority,
    } = env;
    if (!accessKeyId || !secretAccessKey)
      throw new UsageError(
        `there are no credentials for ${location}`,
        'Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
      );
    const region = env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || 'us-east-1';
    const endpoint = env['AWS_ENDPOINT_URL_S3'] || env['AWS_ENDPOINT_URL'] || `https://s3.${region}.amazonaws.com`;
    if (!/^https?:\/\/[^@?#]+$/.test(endpoint) || !URL.canParse(endpoint))
      throw new UsageError('AWS_ENDPOINT_URL is not the URL of a server', 'Write https://host:port');
    this.bucketUrl = `${endpoint.replace(/\/+$/, '')}/${bucket}`;
    this.prefix = parts.map((part) => `${part}/`).join('');
    this.signing = {
      accessKeyId,
      secretAccessKey,
      ...(sessionToken && { sessionToken }),
      region,
      service: 's3',
      cache: new Map(),
    };
    this.client = new HttpClient(authority ? { tls: { ca: readPem(authority), certificate: null, key: null } } : {});
  }

  async *list(folder: string, after = ''): AsyncGenerator<ListedObject> {
    let position: Record<string, string> = after === '' ? {} : { 'start-after': this.prefix + after };
    for (;;) {
      const query = { 'list-type': '2', prefix: `${this.prefix}${folder}/`, ...position };
      const { body } = await this.ask({ method: 'GET', query }, 'ListBucketResult');
      for (const [item] of body.matchAll(/<Contents>.*?<\/Contents>/gs))
        yield { name: readElement(item, 'Key').slice(this.prefix.length), bytes: Number(readElement(item, 'Size')) };
      if (readElement(body, 'IsTruncated') !== 'true') return;
      const token = readElement(body, 'NextContinuationToken');
      if (token === '' || token === position['continuation-token']) throw this.failure('its listing does not continue');
      position = { 'continuation-token': token };
    }
  }

  async get(name: string): Promise<AsyncIterable<Uint8Array> | null> {
    const response = await this.send({ method: 'GET', name });
    return response && this.download(response);
  }

  async put(name: string, content: Chunks): Promise<void> {
    let uploadId: string | undefined;
    const tags: string[] = [];
    try {
      for await (const { body, isLast } of splitIntoParts(content)) {
        if (isLast && uploadId === undefined) return void (await this.upload({ method: 'PUT', name, body }));
        uploadId ??= readElement(
          (await this.ask({ method: 'POST', name, query: { uploads: '' } }, 'UploadId')).body,
          'UploadId',
        );
        const query = { partNumber: String(tags.length + 1), uploadId };
        tags.push(await this.upload({ method: 'PUT', name, query, body }));
      }
      const parts = tags.map((tag, at) => `<Part><PartNumber>${at + 1}</PartNumber><ETag>${tag}</ETag></Part>`);
      const body = Buffer.from(`<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`);
      await this.ask(
        { method: 'POST', name, query: { uploadId: uploadId ?? '' }, body },
        'CompleteMultipartUploadResult',
      );
    } catch (error) {
      if (uploadId !== undefined) await this.ask({ method: 'DELETE', name, query: { uploadId } }).catch(() => null);
      throw error;
    }
  }

  async remove(names: readonly string[]): Promise<Removal> {
    let keepsVersions = false;
    for (const name of names) {
      const response = (await this.send({ method: 'DELETE', name }))?.resume();
      keepsVersions ||= response?.headers['x-amz-delete-marker'] === 'true';
    }
    return { keepsVersions };
  }

  private async *download(response: IncomingMessage): AsyncGenerator<Uint8Array> {
    try {
      yield* response as AsyncIterable<Buffer>;
    } catch (cause) {
      throw this.failure('a download broke off', cause);
    }
  }

  /** Returns the ETag, without which the answer may be that of a proxy. */
  private async upload(call: Call): Promise<string> {
    const { etag } = (await this.ask(call)).headers;
    if (etag === undefined) throw this.failure('it did not confirm an upload');
    return etag;
  }

  /** @param expected An element that the answer must have. S3 can also report an error with the status 200. */
  private async ask(call: Call, expected?: string) {
    const response = await this.send(call);
    const answer = await (response && readAnswer(response).catch(() => null));
    if (answer !== null && (expected === undefined || answer.body.includes(`</${expected}>`))) return answer;
    throw this.failure(readElement(answer?.body ?? '', 'Message') || 'it does not answer like S3');
  }

  /** Returns null if the object does not exist. */
  private async send(call: Call, attempt = 1): Promise<IncomingMessage | null> {
    let problem: string;
    try {
      const response = await this.open(call);
      if ((response.statusCode ?? 0) < 300) return response;
      const { status, body } = await readAnswer(response);
      if (readElement(body, 'Code') === 'NoSuchKey') return null;
      problem = `${readElement(body, 'Message').slice(0, 300) || 'it does not answer like S3'} (HTTP ${status})`;
      if (status === 401 || status === 403)
        throw new RefusedError(
          'not-authorized',
          `${this.location}: ${problem}`,
          'Check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and the policy of the bucket',
        );
      if (status < 500 && status !== 429) throw this.failure(problem);
    } catch (error) {
      if (!(error instanceof NoAnswerError)) throw error;
      problem = error.message;
    }
    if (attempt === ATTEMPTS) throw this.failure(problem);
    await sleep(attempt * PAUSE_MS);
    return this.send(call, attempt + 1);
  }

  private async open({ method, name, query = {}, body = new Uint8Array() }: Call): Promise<IncomingMessage> {
    const path = name === undefined ? '' : `/${(this.prefix + name).split('/').map(encodeURIComponent).join('/')}`;
    const search = Object.entries(query).map(([key, value]) => `${key}=${encodeURIComponent(value)}`);
    const url = `${this.bucketUrl}${path}${search.length === 0 ? '' : `?${search.join('&')}`}`;
    // With these, the server rejects a body that was damaged on the way. A bucket with object lock requires the MD5.
    const digests = {
      'x-amz-content-sha256': crypto.hash('sha256', body, 'hex'),
      ...(method === 'PUT' && { 'content-md5': crypto.hash('md5', body, 'base64') }),
    };
    const signed = await new AwsV4Signer({ ...this.signing, method, url, headers: digests }).sign();
    const silence = new AbortController();
    const timer = setTimeout(() => silence.abort(), SILENCE_MS + body.length / SLOWEST_BYTES_PER_MS);
    try {
      const headers = Object.fromEntries(signed.headers);
      const response = await this.client.open(url, { method, body, headers, signal: silence.signal, isFrequent: true });
      return response.setTimeout(SILENCE_MS, () => silence.abort());
    } finally {
      clearTimeout(timer);
    }
  }

  private failure(problem: string, cause?: unknown): UnreachableError {
    return new UnreachableError(
      `the repository ${this.location} at ${new URL(this.bucketUrl).host} cannot be used: ${problem}`,
      'Check that the bucket exists and has room, and check AWS_ENDPOINT_URL, AWS_REGION and AWS_CA_BUNDLE',
      { cause },
    );
  }
}

/** All parts but the last have the same size, which some servers require. */
async function* splitIntoParts(content: Chunks): AsyncGenerator<{ body: Buffer; isLast: boolean }> {
  let held: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of content) {
    held.push(chunk);
    for (bytes += chunk.length; bytes > PART_BYTES; bytes -= PART_BYTES) {
      const joined = Buffer.concat(held);
      held = [Buffer.from(joined.subarray(PART_BYTES))];
      yield { body: joined.subarray(0, PART_BYTES), isLast: false };
    }
  }
  yield { body: Buffer.concat(held), isLast: true };
}

const ENTITIES: Readonly<Record<string, string>> = {
  amp: '&',
  lt: '<',
  gt: '>',
  quot: '"',
  apos: "'",
  '#34': '"',
  '#39': "'",
};

/** The text of the first element with this name, or an empty text. The elements that are read have no attributes. */
function readElement(xml: string, name: string): string {
  const [, text = ''] = new RegExp(`<${name}>([^<]*)</${name}>`).exec(xml) ?? [];
  return text.replaceAll(/&(#?\w+);/g, (whole, entity: string) => ENTITIES[entity] ?? whole);
}
