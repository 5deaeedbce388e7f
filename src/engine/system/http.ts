import http from 'node:http';
import https from 'node:https';
import type { LookupFunction } from 'node:net';
import type { PemTexts } from '../live/connection.ts';
import { speaksTls } from '../products/hashicorp/live/speaks-tls.ts';

/** Who is asked, and as whom. */
export interface HttpIdentity {
  readonly tls: PemTexts | null;
  /** Name that the certificate has to carry, where that is not the host of the URL. */
  readonly serverName: string | null;
  /** Sent with every request, the token among them. */
  readonly headers: Readonly<Record<string, string>>;
  /**
   * URLs whose `http://` is only a guess, because the operator gave no scheme. Each is first asked whether it speaks
   * TLS, so that a token does not cross the network in plain text on its way to a TLS port.
   */
  readonly guessed?: readonly string[];
  /** Replaces the system's lookup of host names. */
  readonly lookup?: LookupFunction;
}

export interface HttpRequest {
  readonly method?: 'GET' | 'PUT' | 'POST' | 'DELETE';
  readonly body?: string;
  readonly timeoutMs: number;
}

export interface HttpAnswer {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: string;
}

/** A request without an answer. `wasSent`: the server may have acted on it all the same. */
export class NoAnswerError extends Error {
  constructor(
    message: string,
    readonly wasSent: boolean,
    cause: unknown,
  ) {
    super(message, { cause });
  }

  get isTimeout(): boolean {
    return isTimeout(this.cause);
  }
}

/** Lists of servers take a few hundred bytes each, a value at most 512 KiB before its base64. */
const MAX_ANSWER_BYTES = 8 * 1024 * 1024;

/** Reads a whole answer. @throws {NoAnswerError} */
export async function answerOf(response: http.IncomingMessage): Promise<HttpAnswer> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const piece of response as AsyncIterable<Buffer>) {
      bytes += piece.length;
      if (bytes > MAX_ANSWER_BYTES) throw new Error(`its answer is longer than ${MAX_ANSWER_BYTES >> 20} MiB`);
      pieces.push(piece);
    }
  } catch (cause) {
    throw new NoAnswerError(wordsOf(cause), true, cause);
  }
  return {
    status: response.statusCode ?? 0,
    headers: response.headers,
    body: Buffer.concat(pieces).toString('utf8'),
  };
}

/** Speaks to servers with an HTTP API. Every call is a connection of its own: these are few, and members come and go. */
export class HttpClient {
  private readonly isTlsAt = new Map<string, boolean>();

  constructor(private readonly identity: HttpIdentity) {}

  /** @throws {NoAnswerError} */
  async ask(url: string, request: HttpRequest): Promise<HttpAnswer> {
    return await answerOf(await this.open(url, request));
  }

  /** An answer whose body is still to come, within the same time limit. @throws {NoAnswerError} */
  async open(url: string, request: HttpRequest): Promise<http.IncomingMessage> {
    const signal = AbortSignal.timeout(Math.max(1, Math.ceil(request.timeoutMs)));
    return this.send(await this.withRealScheme(url, signal), request, signal);
  }

  private async withRealScheme(url: string, signal: AbortSignal): Promise<string> {
    const base = this.identity.guessed?.find((guess) => url.startsWith(`${guess}/`));
    if (base === undefined) return url;
    try {
      if (!this.isTlsAt.has(base)) this.isTlsAt.set(base, await speaksTls(new URL(base), signal));
    } catch (cause) {
      throw new NoAnswerError(wordsOf(cause), false, cause);
    }
    return this.isTlsAt.get(base) === true ? url.replace('http:', 'https:') : url;
  }

  private send(url: string, { method = 'GET', body }: HttpRequest, signal: AbortSignal): Promise<http.IncomingMessage> {
    const { tls, serverName, headers, lookup } = this.identity;
    const isSecure = /^https:/i.test(url);
    return new Promise((resolve, reject) => {
      let wasSent = false;
      const failed = (cause: unknown): void => reject(new NoAnswerError(wordsOf(cause), wasSent, cause));
      const options = { method, headers, agent: false as const, signal, lookup };
      try {
        const request = isSecure
          ? https.request(url, {
              ...options,
              // Stated here so that NODE_TLS_REJECT_UNAUTHORIZED cannot turn it off.
              rejectUnauthorized: true,
              ...(tls?.ca == null ? {} : { ca: tls.ca }),
              ...(tls?.certificate == null || tls.key === null ? {} : { cert: tls.certificate, key: tls.key }),
              ...(serverName === null ? {} : { servername: serverName }),
            })
          : http.request(url, options);
        request.once('socket', (socket) =>
          socket.once(isSecure ? 'secureConnect' : 'connect', () => {
            wasSent = true;
          }),
        );
        request.once('error', failed);
        request.once('response', resolve);
        request.end(body);
      } catch (cause) {
        failed(cause); // an address that is none, or a key that does not fit its certificate
      }
    });
  }
}

const REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'nothing listens there',
  ENOTFOUND: 'no such host',
  EAI_AGAIN: 'the name cannot be looked up now',
  EHOSTUNREACH: 'no route to the host',
  ENETUNREACH: 'no route to the network',
  ECONNRESET: 'the connection was cut: check whether it speaks http or https',
  EPROTO: 'it does not speak TLS: write http:// for a plain port',
  HPE_INVALID_CONSTANT: 'it does not speak HTTP: write https:// for a port with TLS',
  CERT_HAS_EXPIRED: 'its certificate has expired',
  DEPTH_ZERO_SELF_SIGNED_CERT: 'its certificate is self-signed: name the authority with --cacert',
  SELF_SIGNED_CERT_IN_CHAIN: 'its certificate is of an authority not known here: name it with --cacert',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: 'its certificate is of an authority not known here: name it with --cacert',
  ERR_TLS_CERT_ALTNAME_INVALID: 'its certificate is for another name',
};

function isTimeout(cause: unknown): boolean {
  return cause instanceof Error && (cause.name === 'TimeoutError' || cause.name === 'AbortError');
}

function wordsOf(cause: unknown): string {
  if (!(cause instanceof Error)) return String(cause);
  if (isTimeout(cause)) return 'no answer in time';
  const { code = '' } = cause as NodeJS.ErrnoException;
  if (/ALERT|HANDSHAKE/.test(code)) return 'it refused the client certificate, or wants one: --cert and --key';
  return REASONS[code] ?? cause.message;
}
