import crypto from 'node:crypto';
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { AwsV4Signer } from 'aws4fetch';
import { HttpClient, type HttpRequest, NoAnswerError } from '../../../system/http.ts';
import { NoTunnelError } from '../../../system/proxy-agent.ts';
import type { Credentials } from './credential-format.ts';
import type { RenewingCredentials } from './credentials.ts';
import {
  Failure,
  judgeNoAnswer,
  judgeRejection,
  malformedFailure,
  NETWORK_HINT,
  type Rejection,
  silentFailure,
  STALE_CODES,
} from './failure.ts';
import { judgeNoTunnel, nameProxy } from './proxy.ts';
import { DEFAULT_REGION, type Settings } from './settings.ts';

/** A page of a listing has 1,000 keys of up to 1 KiB. */
const MAX_ANSWER_BYTES = 8 << 20;
/** S3 may take several minutes to join the parts of an upload, and sends spaces meanwhile. */
const MAX_ANSWER_MS = 15 * 60_000;
const PIECE_BYTES = 64 << 10;

export interface Call {
  readonly method: NonNullable<HttpRequest['method']>;
  /** The name without the prefix. It is absent for a call about the bucket. */
  readonly name?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** The server may be silent this many times as long as usual. */
  readonly patience?: number;
}

export interface Answer<Body> {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Body;
}

/** Signs and sends single attempts. Every method throws a `Failure`, and repeating it is left to the caller. */
export class S3Client {
  private readonly http: HttpClient;
  private readonly signingKeys = new WeakMap<Credentials, Map<string, ArrayBuffer>>();

  constructor(
    public settings: Settings,
    private readonly credentials: RenewingCredentials,
  ) {
    const { ca, proxies, silenceMs: timeoutMs } = settings;
    const tls = ca === null ? null : { ca, certificate: null, key: null };
    const tunnels = proxies.s3 && { proxy: proxies.s3, timeoutMs, ca };
    this.http = new HttpClient({ tls, ...(tunnels && { tunnels }) });
  }

  /** @param root The element that a complete answer ends with. S3 can also report an error with the status 200. */
  async ask(call: Call, root?: string): Promise<Answer<string>> {
    const opened = await this.open(call);
    const answer = { ...opened, body: await readText(opened.body) };
    if (root !== undefined && answer.body.includes(`</${root}>`)) return answer;
    const isError = /^\s*(?:<\?[^>]*>\s*)?<Error[ >]/.test(answer.body);
    if (isError) throw judgeRejection({ ...answer, request: describeCall(call) }, this.settings);
    if (root === undefined) return answer;
    throw malformedFailure('its answer is incomplete, or not that of an S3 server');
  }

  /** Returns a successful answer, whose body the caller has to read or discard. */
  async open(call: Call): Promise<Answer<AsyncGenerator<Buffer>>> {
    const used = await this.credentials.get();
    const openAs = (credentials: Credentials) =>
      this.openAs(credentials, call).catch((error: unknown) =>
        Promise.reject(nameProxy(error, this.settings.proxies.s3)),
      );
    try {
      return await openAs(used);
    } catch (error) {
      if (!(error instanceof Failure) || !STALE_CODES.has(error.facts.code ?? '')) throw error;
      const renewed = await this.credentials.replace(used);
      if (renewed === null) throw error;
      return await openAs(renewed);
    }
  }

  /** Servers reject a wrong region in many ways, so any rejection counts. A region that works is kept. */
  private async openAs(credentials: Credentials, call: Call): Promise<Answer<AsyncGenerator<Buffer>>> {
    const { settings } = this;
    try {
      return await this.openIn(settings, credentials, call);
    } catch (error) {
      const region = isRejection(error) ? (error.facts.region ?? DEFAULT_REGION) : settings.region;
      const other = region === settings.region ? undefined : settings.inRegion?.(region);
      if (other === undefined) throw error;
      const answer = await this.openIn(other, credentials, call).catch((again: unknown) => {
        throw isRejection(again) ? error : again;
      });
      this.settings = other;
      return answer;
    }
  }

  private async openIn(
    settings: Settings,
    credentials: Credentials,
    call: Call,
  ): Promise<Answer<AsyncGenerator<Buffer>>> {
    const response = await this.send(settings, credentials, call);
    const { statusCode: status = 0, headers } = response;
    const chunks = readChunks(response, this.settings.silenceMs * (call.patience ?? 1));
    if (status < 300) return { status, headers, body: chunks };
    let body = await readText(chunks);
    // Some servers quote the request in their errors.
    for (const secret of [credentials.sessionToken, credentials.secretAccessKey])
      if (secret) body = body.replace(/(?<=<Message>)[^<]*/, (text) => text.replaceAll(secret, '[secret]'));
    throw judgeRejection({ status, headers, body, request: describeCall(call) }, settings);
  }

  private async send(settings: Settings, credentials: Credentials, call: Call): Promise<IncomingMessage> {
    const { url, headers } = await this.sign(settings, credentials, call);
    const { method, body = new Uint8Array() } = call;
    const silenceMs = this.settings.silenceMs * (call.patience ?? 1);
    const silence = new AbortController();
    const startedAtMs = performance.now();
    let timer: NodeJS.Timeout | undefined;
    let isWaiting = true;
    const allow = (ms: number): void => {
      clearTimeout(timer);
      if (isWaiting) timer = setTimeout(() => silence.abort(), ms);
    };
    function* pieces(): Generator<Uint8Array> {
      for (let at = 0; at < body.length; at += PIECE_BYTES) {
        allow(silenceMs);
        yield body.subarray(at, at + PIECE_BYTES);
      }
      // The last pieces are still in buffers, which a slow link takes longer to empty.
      allow(silenceMs + performance.now() - startedAtMs);
    }
    allow(silenceMs);
    try {
      const sent = body.length > PIECE_BYTES ? pieces() : body;
      return await this.http.open(url, { method, body: sent, headers, signal: silence.signal, isFrequent: true });
    } catch (error) {
      if (!(error instanceof NoAnswerError)) throw error;
      throw error.cause instanceof NoTunnelError ? judgeNoTunnel(error.cause) : judgeNoAnswer(error, this.settings);
    } finally {
      isWaiting = false;
      clearTimeout(timer);
    }
  }

  private async sign(settings: Settings, credentials: Credentials, { method, name, query = {}, headers, body }: Call) {
    const { bucketUrl, prefix, region } = settings;
    const path = name === undefined ? '' : `/${(prefix + name).split('/').map(encodeURIComponent).join('/')}`;
    const search = Object.entries(query).map(([key, value]) => `${key}=${encodeURIComponent(value)}`);
    const url = `${bucketUrl}${path}${search.length === 0 ? '' : `?${search.join('&')}`}`;
    // With these, the server rejects a body that was damaged on the way. Object lock and DeleteObjects require the MD5.
    const digests = {
      'x-amz-content-sha256': crypto.hash('sha256', body ?? '', 'hex'),
      ...(body && { 'content-md5': crypto.hash('md5', body, 'base64'), 'content-length': String(body.length) }),
    };
    const cache = this.signingKeys.get(credentials) ?? new Map<string, ArrayBuffer>();
    this.signingKeys.set(credentials, cache);
    const { accessKeyId, secretAccessKey, sessionToken } = credentials;
    const signing = { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }), region, cache };
    const request = { method, url, headers: { ...headers, ...digests } };
    const signed = await new AwsV4Signer({ ...signing, ...request, service: 's3' }).sign();
    return { url, headers: Object.fromEntries(signed.headers) };
  }
}

function describeCall({ method, name, headers }: Call): Rejection['request'] {
  return {
    name: name ?? 'an object',
    isRemoval: method === 'DELETE',
    isEncrypted: headers?.['x-amz-server-side-encryption'] !== undefined,
  };
}

function isRejection(error: unknown): error is Failure {
  return (
    error instanceof Failure &&
    error.facts.isTransient !== true &&
    [301, 400, 401, 403].includes(error.facts.status ?? 0)
  );
}

/** Ends a body that is not needed. A generator cleans up only after it has started. */
export async function discard(body: AsyncGenerator<Buffer>): Promise<void> {
  await body.next().catch(() => null);
  await body.return(undefined);
}

/** Only the time spent waiting for the server counts as silence, and not the time that the reader takes. */
async function* readChunks(response: IncomingMessage, silenceMs: number): AsyncGenerator<Buffer> {
  let isSilent = false;
  const watch = (): NodeJS.Timeout =>
    setTimeout(() => {
      isSilent = true;
      response.destroy(new Error('silence'));
    }, silenceMs);
  let timer = watch();
  try {
    for await (const chunk of response as AsyncIterable<Buffer>) {
      clearTimeout(timer);
      yield chunk;
      timer = watch();
    }
  } catch {
    if (isSilent) throw silentFailure('its answer stalled');
    throw new Failure('its answer broke off', NETWORK_HINT, { isTransient: true });
  } finally {
    clearTimeout(timer);
  }
}

async function readText(chunks: AsyncIterable<Buffer>): Promise<string> {
  const endsAtMs = performance.now() + MAX_ANSWER_MS;
  const held: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    held.push(chunk);
    if ((bytes += chunk.length) > MAX_ANSWER_BYTES) throw malformedFailure('its answer is too long');
    if (performance.now() > endsAtMs) throw silentFailure('its answer does not end');
  }
  return Buffer.concat(held).toString('utf8');
}
