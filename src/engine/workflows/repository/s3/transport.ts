import http from 'node:http';
import https from 'node:https';
import { Readable } from 'node:stream';
import tls from 'node:tls';
import type { HttpRequest, HttpResponse } from '@smithy/core/protocols';
import { NodeHttpHandler } from '@smithy/node-http-handler';
import { checkServerName } from '../../../system/certificate-name.ts';
import { NoTunnelError, TunnelAgent } from '../../../system/proxy-agent.ts';
import { findProxy, type HttpProxy } from '../../../system/proxy-variables.ts';
import { Failure, judgeNoAnswer, malformedFailure, NETWORK_HINT, silentFailure } from './failure.ts';
import { judgeNoTunnel, nameProxy } from './proxy.ts';
import type { Settings } from './settings.ts';

/** A page of a listing has 1,000 keys of up to 1 KiB. */
const MAX_ANSWER_BYTES = 8 << 20;
/** S3 may take several minutes to join the parts of an upload, and sends spaces meanwhile. */
const MAX_ANSWER_MS = 15 * 60_000;
const PIECE_BYTES = 64 << 10;
/** A connection is closed after this long without a request, before a server or a firewall would drop it. */
const IDLE_MS = 2000;

/** What the SDK passes on from the options of `send`. */
export interface Reading {
  /** The server may be silent this many times as long as usual. */
  readonly patience?: number;
  /** The caller reads the body of a successful answer, with `readChunks`. */
  readonly isStreamed?: boolean;
  /** Checks and changes a successful answer before the SDK parses it. */
  readonly prepare?: (text: string) => string;
}

/**
 * The SDK's HTTP handler for one service, with limits. Its own timeout would take a slow reader for a silent server,
 * and it would hold an answer of any length.
 */
export class Transport {
  private way: { origin: string; proxy: HttpProxy | null; handler?: NodeHttpHandler } | null = null;

  constructor(
    private readonly settings: Settings,
    private readonly env: NodeJS.ProcessEnv,
  ) {}

  /** The value for the option `requestHandler`. */
  get forSdk(): Record<string, unknown> {
    return { handle: (request: HttpRequest, reading?: Reading) => this.handle(request, reading) };
  }

  /** @throws {Failure} */
  private async handle(request: HttpRequest, { patience = 1, isStreamed = false, prepare }: Reading = {}) {
    const silenceMs = this.settings.silenceMs * patience;
    const response = await this.send(request, silenceMs);
    // It is not needed, and the SDK rejects the whole answer if another store writes it differently.
    delete response.headers['last-modified'];
    if (!isStreamed || response.statusCode >= 300)
      response.body = await readWhole(readChunks(response.body as Readable, silenceMs));
    if (prepare && response.statusCode < 300) response.body = Buffer.from(prepare(String(response.body)));
    return { response };
  }

  /** Adds the proxy, if there is one, to a failure that it may have caused. */
  explain(error: unknown): unknown {
    return nameProxy(error, this.way?.proxy ?? null);
  }

  private async send(request: HttpRequest, silenceMs: number): Promise<HttpResponse> {
    const silence = new AbortController();
    const startedAtMs = performance.now();
    let timer: NodeJS.Timeout | undefined;
    let isWaiting = true;
    const allow = (ms: number): void => {
      clearTimeout(timer);
      if (isWaiting) timer = setTimeout(() => silence.abort(), ms);
    };
    function* pieces(body: Uint8Array): Generator<Uint8Array> {
      for (let at = 0; at < body.length; at += PIECE_BYTES) {
        allow(silenceMs);
        yield body.subarray(at, at + PIECE_BYTES);
      }
      // The last pieces are still in buffers, which a slow link takes longer to empty.
      allow(silenceMs + performance.now() - startedAtMs);
    }
    if (request.body instanceof Uint8Array && request.body.length > PIECE_BYTES)
      request.body = Readable.from(pieces(request.body), { objectMode: false });
    allow(silenceMs);
    try {
      return (await this.findHandler(request).handle(request, { abortSignal: silence.signal })).response;
    } catch (error) {
      if (error instanceof NoTunnelError) throw judgeNoTunnel(error);
      throw silence.signal.aborted ? silentFailure() : judgeNoAnswer(error, this.settings);
    } finally {
      isWaiting = false;
      clearTimeout(timer);
    }
  }

  private findHandler({ protocol, hostname, port }: HttpRequest): NodeHttpHandler {
    const origin = `${protocol}//${hostname}${port ? `:${port}` : ''}`;
    if (this.way?.origin !== origin) this.way = { origin, proxy: findProxy(origin, this.env) };
    return (this.way.handler ??= this.createHandler(protocol, this.way.proxy));
  }

  private createHandler(protocol: string, proxy: HttpProxy | null): NodeHttpHandler {
    const { ca, silenceMs } = this.settings;
    const options = {
      protocol,
      keepAlive: true,
      timeout: IDLE_MS,
      checkServerIdentity: checkServerName,
      // Always stated, so that NODE_TLS_REJECT_UNAUTHORIZED cannot turn it off.
      rejectUnauthorized: true,
      ...(ca !== null && { secureContext: tls.createSecureContext({ ca }) }),
    };
    const agent =
      proxy === null
        ? new (protocol === 'https:' ? https : http).Agent(options)
        : // Without the protocol, the package would guess it from the stack.
          Object.assign(new TunnelAgent(proxy, silenceMs, options), { protocol });
    return new NodeHttpHandler({ httpAgent: agent, httpsAgent: agent as https.Agent });
  }
}

/** Only the time spent waiting for the server counts as silence, and not the time that the reader takes. */
export async function* readChunks(body: Readable, silenceMs: number): AsyncGenerator<Buffer> {
  let isSilent = false;
  const watch = (): NodeJS.Timeout =>
    setTimeout(() => {
      isSilent = true;
      body.destroy(new Error('silence'));
    }, silenceMs);
  let timer = watch();
  try {
    for await (const chunk of body as AsyncIterable<Buffer>) {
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

async function readWhole(chunks: AsyncIterable<Buffer>): Promise<Buffer> {
  const endsAtMs = performance.now() + MAX_ANSWER_MS;
  const held: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    held.push(chunk);
    if ((bytes += chunk.length) > MAX_ANSWER_BYTES) throw malformedFailure('its answer is too long');
    if (performance.now() > endsAtMs) throw silentFailure('its answer does not end');
  }
  const whole = Buffer.concat(held);
  // The SDK sees an error in an answer with the status 200 only if no line break follows it.
  return whole.subarray(0, whole.findLastIndex((byte) => byte > 32) + 1);
}
