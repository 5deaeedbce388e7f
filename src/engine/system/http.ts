import { X509Certificate } from 'node:crypto';
import http from 'node:http';
import https from 'node:https';
import { isIP, type LookupFunction } from 'node:net';
import tls from 'node:tls';
import { checkServerName } from './certificate-name.ts';
import { orElse } from './or-else.ts';
import { noteOwnSocket } from './private-listener.ts';
import { addressOf, type Route, splitAddress } from './route.ts';
import { type ClientCertificates, sharedContext } from './tls-context.ts';
import type { CertificateFlaw } from '../model/calls.ts';

export interface HttpClientOptions {
  readonly tls?: ClientCertificates | null;
  /** The name that the server's certificate must have, if it differs from the host in the URL. */
  readonly serverName?: string | null;
  /** Skips the check of the server's certificate. Only for requests that carry no secret. */
  readonly acceptsAnyCertificate?: boolean;
  /** Sent with every request. They may include a token. */
  readonly headers?: Readonly<Record<string, string>>;
  /**
   * URLs whose `http://` is only a guess, because the operator gave no scheme. Each is first tested for TLS, so that a
   * token does not cross the network in plain text on its way to a TLS port.
   */
  readonly guessed?: readonly string[];
  /** Replaces the system's lookup of host names. */
  readonly lookup?: LookupFunction;
  /** A Unix socket that takes all requests, whatever host their URLs name. */
  readonly socketPath?: string;
  /** With a route, any certificate in `tls.ca` is trusted, and not only a root. */
  readonly route?: Route | undefined;
}

export interface HttpRequest {
  readonly method?: 'GET' | 'PUT' | 'POST' | 'PATCH' | 'DELETE';
  readonly body?: string | Uint8Array;
  /** In addition to those of the client. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
  /** For a request that is made many times a second. It shares a connection with others of its kind. */
  readonly isFrequent?: boolean;
}

/** A request that is ended by a signal instead of a timeout. */
export type AbortableRequest = Omit<HttpRequest, 'timeoutMs'> & { readonly signal: AbortSignal };

type RoutedOptions = Omit<https.RequestOptions, 'headers'> & { readonly headers?: Record<string, string> };

export interface HttpAnswer {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: string;
}

/** A request got no complete answer. */
export class NoAnswerError extends Error {
  /**
   * @param wasSent If true, the server may have acted on the request.
   * @param wasConnected Something accepted the TCP connection, even if the TLS handshake then failed.
   */
  constructor(
    message: string,
    readonly wasSent: boolean,
    cause: unknown,
    readonly wasConnected = wasSent,
  ) {
    super(message, { cause });
  }

  get isTimeout(): boolean {
    return isTimeout(this.cause);
  }

  /** Whether a server is there, but the two sides do not agree on the protocol or on a certificate. */
  get isMismatch(): boolean {
    const { code = '' } = (this.cause ?? {}) as NodeJS.ErrnoException;
    return this.wasConnected && /^(?:ERR_SSL|ERR_TLS|EPROTO|HPE_|UNABLE_TO_)|CERT/.test(code);
  }

  /** Set if the mismatch is that the certificate of the server was not accepted. */
  get flaw(): CertificateFlaw | undefined {
    const { code = '' } = (this.cause ?? {}) as NodeJS.ErrnoException;
    // OpenSSL names the alerts of the other side, and its own protocol errors, with ERR_SSL.
    if (!this.isMismatch || !/^(?:ERR_TLS_CERT|(?!ERR_).*(?:CERT|UNABLE_TO_))/.test(code)) return undefined;
    return FLAWS[code] ?? 'authority';
  }
}

const FLAWS: Readonly<Record<string, CertificateFlaw>> = {
  CERT_HAS_EXPIRED: 'expired',
  CERT_NOT_YET_VALID: 'not-yet-valid',
  ERR_TLS_CERT_ALTNAME_INVALID: 'name',
};

/** A list of servers takes a few hundred bytes per server, and a value at most 512 KiB before base64 encoding. */
const MAX_ANSWER_BYTES = 8 * 1024 * 1024;

/** A shared connection is closed after this long without a request, before a server or a firewall would drop it. */
const IDLE_MS = 2000;

/** Reads the body of a response to its end. @throws {NoAnswerError} */
export async function readAnswer(response: http.IncomingMessage, maxBytes = MAX_ANSWER_BYTES): Promise<HttpAnswer> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const piece of response as AsyncIterable<Buffer>) {
      bytes += piece.length;
      if (bytes > maxBytes) throw new Error(`its answer is longer than ${maxBytes >> 20} MiB`);
      pieces.push(piece);
    }
  } catch (cause) {
    throw new NoAnswerError(describeFailure(cause), true, cause);
  }
  return {
    status: response.statusCode ?? 0,
    headers: response.headers,
    body: Buffer.concat(pieces).toString('utf8'),
  };
}

/**
 * The tool's only HTTP client. It does not follow redirects. A request opens its own connection unless it is
 * frequent, because requests are few and members come and go.
 */
export class HttpClient {
  private readonly isTlsAt = new Map<string, boolean>();
  private readonly pools: { http?: http.Agent; https?: http.Agent } = {};

  constructor(private readonly options: HttpClientOptions = {}) {}

  /** Sends a request and reads the whole answer. @throws {NoAnswerError} */
  async ask(url: string, request: HttpRequest | AbortableRequest): Promise<HttpAnswer> {
    return await readAnswer(await this.open(url, request));
  }

  /** Sends a request and returns the body as a stream, to which the time limit still applies. @throws {NoAnswerError} */
  async open(url: string, request: HttpRequest | AbortableRequest): Promise<http.IncomingMessage> {
    const signal =
      'timeoutMs' in request ? AbortSignal.timeout(Math.max(1, Math.ceil(request.timeoutMs))) : request.signal;
    const real = await this.withRealScheme(url, signal);
    return this.send(real, { ...request, signal }, await this.routed(real, signal));
  }

  /** Returns the URL with `https://` if its `http://` was a guess that an earlier request has shown to be wrong. */
  urlInUse(base: string): string {
    return this.isTlsAt.get(base) === true ? base.replace('http:', 'https:') : base;
  }

  /** Returns the options that send a request by the route, and still check the certificate of its real target. */
  private async routed(url: string, signal: AbortSignal): Promise<RoutedOptions> {
    const { route, serverName } = this.options;
    if (route === undefined) return {};
    const address = addressOf(url);
    const dialled = await route.dial(address, signal).catch((cause: unknown) => {
      throw new NoAnswerError(describeFailure(cause), false, cause);
    });
    const { host: hostname, port } = splitAddress(dialled);
    const name = serverName ?? route.certificateName(address) ?? splitAddress(address).host;
    return {
      hostname,
      port,
      headers: { host: address },
      ...verifiedAs(name),
      allowPartialTrustChain: true,
    };
  }

  private async withRealScheme(url: string, signal: AbortSignal): Promise<string> {
    const base = this.options.guessed?.find((guess) => url.startsWith(`${guess}/`));
    if (base === undefined) return url;
    try {
      if (!this.isTlsAt.has(base)) this.isTlsAt.set(base, await speaksTls(new URL(base), signal));
    } catch (cause) {
      throw new NoAnswerError(describeFailure(cause), false, cause);
    }
    return this.isTlsAt.get(base) === true ? url.replace('http:', 'https:') : url;
  }

  /** An idle connection does not keep the process alive. */
  private pool(isSecure: boolean): http.Agent {
    const options = { keepAlive: true, timeout: IDLE_MS };
    const scheme = isSecure ? 'https' : 'http';
    return (this.pools[scheme] ??= isSecure ? new https.Agent(options) : new http.Agent(options));
  }

  private send(
    url: string,
    { method = 'GET', body, headers: own, signal, isFrequent = false }: AbortableRequest,
    routed: RoutedOptions,
  ): Promise<http.IncomingMessage> {
    const { tls: pem, serverName, acceptsAnyCertificate, headers, lookup, socketPath } = this.options;
    const isSecure = /^https:/i.test(url);
    return new Promise((resolve, reject) => {
      let wasConnected = false;
      let wasSent = false;
      const fail = (cause: unknown): void =>
        reject(new NoAnswerError(describeFailure(cause, pem?.certificate ?? null), wasSent, cause, wasConnected));
      const agent = isFrequent && this.pool(isSecure);
      const options = {
        method,
        agent,
        signal,
        lookup,
        socketPath,
        ...routed,
        headers: { ...headers, ...routed.headers, ...own },
      };
      try {
        const request = isSecure
          ? https.request(url, {
              checkServerIdentity: checkServerName,
              ...options,
              // Always stated, so that NODE_TLS_REJECT_UNAUTHORIZED cannot turn it off.
              rejectUnauthorized: acceptsAnyCertificate !== true,
              ...(pem == null ? {} : { secureContext: sharedContext(pem, this.options.route) }),
              ...(serverName == null ? {} : verifiedAs(serverName)),
            })
          : http.request(url, options);
        request.once('socket', (socket) => {
          noteOwnSocket(socket);
          wasConnected = wasSent = request.reusedSocket;
          if (wasSent) return;
          socket.once('connect', () => (wasConnected = true));
          socket.once(isSecure ? 'secureConnect' : 'connect', () => (wasSent = true));
        });
        request.on('error', fail);
        request.once('response', resolve);
        request.end(body);
      } catch (cause) {
        fail(cause); // The address is invalid, or the key does not match its certificate.
      }
    });
  }
}

/** Checks the certificate against this name. An IP address may not be sent as the server name. */
function verifiedAs(name: string): RoutedOptions {
  return {
    servername: isIP(name) === 0 ? name : '',
    checkServerIdentity: (_dialled, certificate) => checkServerName(name, certificate),
  };
}

/** The errors that OpenSSL reports when a server answers its handshake in plain text. */
const PLAIN_ANSWER = /WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/;

/**
 * Starts a handshake to find out whether a port speaks TLS. Nothing else is sent, so any certificate is accepted.
 * @throws The connection error, if the port answers neither with TLS nor in plain text.
 */
export function speaksTls({ hostname, port }: URL, signal: AbortSignal): Promise<boolean> {
  return new Promise<boolean>((resolve, reject) => {
    const host = hostname.replace(/^\[(.*)\]$/, '$1');
    const socket = tls.connect({ host, port: Number(port || 80), rejectUnauthorized: false });
    const giveUp = (): void => void socket.destroy(signal.reason as Error);
    signal.addEventListener('abort', giveUp, { once: true });
    socket.once('close', () => signal.removeEventListener('abort', giveUp));
    socket.once('secureConnect', () => {
      resolve(true);
      socket.destroy();
    });
    socket.on('error', (error: NodeJS.ErrnoException) => {
      const code = String(error.code);
      if (code.startsWith('ERR_SSL_')) resolve(!PLAIN_ANSWER.test(code));
      else reject(error);
    });
  });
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
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: 'its certificate is of an authority not known here: name it with --cacert',
  ERR_TLS_CERT_ALTNAME_INVALID: 'its certificate is for another name: give that name with --tls-server-name',
};

function isTimeout(cause: unknown): boolean {
  return cause instanceof Error && (cause.name === 'TimeoutError' || cause.name === 'AbortError');
}

export function describeFailure(cause: unknown, own: string | null = null): string {
  if (!(cause instanceof Error)) return String(cause);
  if (isTimeout(cause)) return 'no answer in time';
  const { code = '' } = cause as NodeJS.ErrnoException;
  if (/ALERT|HANDSHAKE/.test(code) && hasExpired(own)) return 'it refused the client certificate, which has expired';
  if (/ALERT|HANDSHAKE/.test(code)) return 'it refused the client certificate, or wants one: --cert and --key';
  return REASONS[code] ?? cause.message;
}

export function hasExpired(certificate: string | null = null): boolean {
  return certificate !== null && orElse(() => Date.parse(new X509Certificate(certificate).validTo) < Date.now(), false);
}

/** The time in the Date header of an answer. Null if there is no answer, or it has none. */
export async function readDateHeader(client: HttpClient, url: string, timeoutMs: number): Promise<number | null> {
  const answer = await client.ask(url, { timeoutMs }).catch(() => null);
  return Date.parse(answer?.headers.date ?? '') || null;
}
