import net from 'node:net';
import {
  Client,
  connectivityState,
  credentials,
  Metadata,
  status,
  type ChannelCredentials,
  type ServiceError,
} from '@grpc/grpc-js';
import { checkServerName } from '../../../system/certificate-name.ts';
import { toPlain, asBuffer } from '../../../model/bytes.ts';
import { type ConnectionTrouble, connectionTrouble } from '../../../system/connection-trouble.ts';
import { unusableCertificates } from '../../../live/failures.ts';
import type { Connection, PemTexts } from '../../../live/connection.ts';
import { routedChannel } from '../../../live/grpc-route.ts';
import type { Route } from '../../../system/route.ts';
import { isPortOpen } from '../../../live/probes.ts';
import { type EtcdMethod, METHODS } from './methods.ts';
import { commandText, placeholder } from '../../../model/command.ts';
import { UsageError } from '../../../errors.ts';
import { sharedContext } from '../../../system/tls-context.ts';

/** A client endpoint of an etcd member. */
export interface EtcdEndpoint {
  /** The original text, for messages. */
  readonly text: string;
  /** `host:port`. */
  readonly authority: string;
  /** Taken from the scheme. If null, TLS is used when certificates were given, as in etcd's own tools. */
  readonly isSecure: boolean | null;
}

const SCHEME = /^(https?):\/\/(.*?)\/?$/i;
const HOST_PORT = /^(?:\[[0-9A-Fa-f:.%]+\]|[^\s:/@[\]]+):(\d{1,5})$/;

const SOCKET = /^unix:\/\/(\/[^\s]+)$/;

/** Parses `host:port`, `http(s)://host:port` or `unix:///path`. @throws {UsageError} For anything else. */
export function parseEtcdEndpoint(text: string): EtcdEndpoint {
  const socket = SOCKET.exec(text)?.[1];
  if (socket !== undefined) return { text, authority: `unix:${socket}`, isSecure: false };
  const [, scheme = null, rest = text] = SCHEME.exec(text) ?? [];
  const port = Number(HOST_PORT.exec(rest)?.[1] ?? 0);
  if (port < 1 || port > 65_535)
    throw new UsageError(`"${text}" is not an endpoint`, 'Write host:port, or with a scheme: https://10.0.0.11:2379');
  return { text, authority: rest, isSecure: scheme === null ? null : scheme.toLowerCase() === 'https' };
}

/** The URL of the HTTP pages that a member serves at this endpoint. */
export function toUrl(endpoint: string, tls: PemTexts | null): string {
  const { authority, isSecure } = parseEtcdEndpoint(endpoint);
  return `${(isSecure ?? tls !== null) ? 'https' : 'http'}://${authority}`;
}

export function hasScheme(text: string): boolean {
  return SCHEME.test(text);
}

/** A failed call, with its gRPC status and whether the request may have reached the server. */
export class EtcdCallError extends Error {
  constructor(
    readonly code: status,
    message: string,
    readonly endpoint: string,
    /** False if no connection was made, so that the call had no effect. */
    readonly wasSent: boolean,
    /** Why no connection was made. */
    readonly trouble: ConnectionTrouble | null = null,
  ) {
    super(message);
    this.name = 'EtcdCallError';
  }

  /** The server is not etcd, or is too old to know the call. */
  get isUnknownCall(): boolean {
    return this.code === status.UNIMPLEMENTED;
  }
}

/** Without `tls`, endpoints that have no scheme use plain connections. */
interface EtcdClientOptions extends Pick<Connection, 'tls' | 'user' | 'requiresTls' | 'route' | 'serverName'> {
  /** Where to log in for a learner. */
  readonly endpoints?: readonly string[];
  /** For detection only. Accepts a certificate for any host name, and therefore never sends the user. */
  readonly anyHostName?: boolean;
}

/** The largest response that is accepted: a member list, one key, or one chunk of a snapshot. */
const MAX_MESSAGE_BYTES = 16 * 1024 * 1024;

// There are no keepalive pings, because etcd closes a connection that sends more than one in 5 s. Every call has a
// deadline instead, or is ended by its caller.
const CHANNEL_OPTIONS = {
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_http_proxy': 0,
  'grpc.enable_retries': 0,
  'grpc.enable_channelz': 0,
  'grpc.service_config_disable_resolution': 1,
  'grpc.max_receive_message_length': MAX_MESSAGE_BYTES,
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1_000,
  // Only one window arrives in each round trip. With HTTP/2's default of 64 KB, 80 ms would allow less than 1 MB/s.
  // It is renewed when half of it is used, so this much keeps at least 16 MB under way.
  'grpc-node.flow_control_window': 32 * 1024 * 1024,
} as const;

/**
 * Sent as the TLS server name in place of an IP address, which is not allowed there. The certificate is still checked
 * against the address.
 */
const PLACEHOLDER_NAME = 'etcd.internal';

/** The errors for an expired token. After one of them, a new token is requested once. */
const STALE_TOKEN = /invalid auth token|revision of auth store is old/;

const NOT_ANSWERING: ConnectionTrouble = {
  says: 'accepts connections but does not answer in time',
  isSilent: true,
  check:
    'etcd behaves like this when it was started without a majority of its cluster. Start the other members. ' +
    `If they are lost, stop this one and run on its host: ${commandText('recover pick', [placeholder('data directory')])}`,
};

/** A gRPC client for etcd. Each call goes to the endpoint that the caller names. */
export class EtcdClient {
  private readonly channels = new Map<string, Client>();
  private readonly tokens = new Map<string, string>();

  constructor(private readonly options: EtcdClientOptions) {}

  withoutUser(): EtcdClient {
    return new EtcdClient({ ...this.options, user: null });
  }

  /**
   * @param signal Cancels the call.
   * @throws {EtcdCallError}
   */
  async call<Request, Response>(
    endpoint: string,
    method: EtcdMethod<Request, Response>,
    request: Request,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<Response> {
    const endsAt = performance.now() + timeoutMs;
    const send = (limitMs: number, token: string | null): Promise<Response> =>
      this.unary(endpoint, method, request, { timeoutMs: limitMs, token, signal });
    try {
      return await send(timeoutMs, await this.token(endpoint, timeoutMs, { signal }));
    } catch (error) {
      // Authentication needs a majority. Without one, older releases still answer these calls anonymously.
      if (String(error).endsWith('no leader') && this.options.user != null && worksWithoutLeader(method.path))
        return send(Math.max(1, endsAt - performance.now()), null).catch(() => {
          throw error;
        });
      if (!(error instanceof EtcdCallError) || !STALE_TOKEN.test(error.message) || this.options.user == null)
        throw error;
      // A learner has the token of another member.
      if (!this.tokens.delete(endpoint)) this.tokens.clear();
      const leftMs = Math.max(1, endsAt - performance.now());
      return send(leftMs, await this.token(endpoint, leftMs, { signal }));
    }
  }

  /**
   * Streams a snapshot of the member's database: its pages, followed by their SHA-256.
   * @param timeoutMs Limits only the login. The stream goes on until `signal` ends it.
   */
  async *snapshot(endpoint: string, timeoutMs: number, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    const { request, response, path } = METHODS.snapshot;
    const metadata = this.metadata(await this.token(endpoint, timeoutMs), false);
    const stream = this.channel(endpoint).makeServerStreamRequest(
      path,
      (bytes: Buffer) => bytes,
      (bytes: Buffer) => response.decode(toPlain(bytes)),
      asBuffer(request.encode({}).finish()),
      metadata,
    );
    if (signal?.aborted === true) stream.cancel();
    else signal?.addEventListener('abort', () => stream.cancel());
    try {
      for await (const piece of stream) yield (piece as ReturnType<typeof response.decode>).blob;
    } catch (error) {
      throw toCallError(error as ServiceError, endpoint);
    } finally {
      stream.cancel();
    }
  }

  close(): void {
    for (const channel of this.channels.values()) channel.close();
    this.channels.clear();
  }

  private unary<Request, Response>(
    endpoint: string,
    method: EtcdMethod<Request, Response>,
    request: Request,
    { timeoutMs, token, signal }: { timeoutMs: number; token: string | null; signal: AbortSignal | undefined },
  ): Promise<Response> {
    // With this metadata, a call that needs a leader fails at once if the member has none.
    const metadata = this.metadata(token, !worksWithoutLeader(method.path));
    const channel = this.channel(endpoint);
    return new Promise((resolve, reject) => {
      const port = watchPort(endpoint, channel, timeoutMs, this.options.route);
      const call = channel.makeUnaryRequest(
        method.path,
        (bytes: Buffer) => bytes,
        (bytes: Buffer) => method.response.decode(toPlain(bytes)),
        asBuffer(method.request.encode(request).finish()),
        metadata,
        { deadline: Date.now() + timeoutMs },
        (error, response) => {
          port.stop();
          if (error === null && response !== undefined)
            return hasHeader(method.path, response)
              ? resolve(response)
              : reject(new EtcdCallError(status.UNIMPLEMENTED, 'the answer is not one of etcd', endpoint, true));
          if (error !== null && error.code === status.UNAVAILABLE) this.forget(endpoint, channel);
          const failure = toCallError(error ?? { code: status.INTERNAL, details: 'no answer' }, endpoint);
          const isMute = failure.code === status.DEADLINE_EXCEEDED && !failure.wasSent && port.isOpen();
          reject(isMute ? new EtcdCallError(failure.code, failure.message, endpoint, false, NOT_ANSWERING) : failure);
        },
      );
      if (signal?.aborted === true) call.cancel();
      else signal?.addEventListener('abort', () => call.cancel());
    });
  }

  /** Drops the channel, so that the next call connects at once and does not wait for the reconnect backoff. */
  private forget(endpoint: string, channel: Client): void {
    if (this.channels.get(endpoint) !== channel) return;
    this.channels.delete(endpoint);
    channel.close();
  }

  private async token(
    endpoint: string,
    timeoutMs: number,
    { mayBorrow = true, signal }: { mayBorrow?: boolean; signal?: AbortSignal | undefined } = {},
  ): Promise<string | null> {
    const { user, requiresTls, anyHostName } = this.options;
    if (user == null || anyHostName === true) return null;
    if (requiresTls === true && !this.isSecure(parseEtcdEndpoint(endpoint))) return null;
    const known = this.tokens.get(endpoint);
    if (known !== undefined) return known;
    try {
      const { token } = await this.unary(endpoint, METHODS.authenticate, user, { timeoutMs, token: null, signal });
      this.tokens.set(endpoint, token);
      return token;
    } catch (error) {
      // A user was given, but the cluster has authentication off, so no token is needed.
      if (error instanceof EtcdCallError && /authentication is not enabled/.test(error.message)) return null;
      // A learner issues no tokens, but accepts those of the voters.
      if (error instanceof EtcdCallError && /not supported for learner/.test(error.message))
        return mayBorrow ? this.borrowToken(endpoint, timeoutMs) : null;
      throw error;
    }
  }

  /** The calls to all members begin together, so no voter may have given a token yet. */
  private async borrowToken(learner: string, timeoutMs: number): Promise<string | null> {
    const known = [...this.tokens.values()].at(-1);
    if (known !== undefined) return known;
    const others = (this.options.endpoints ?? []).filter((endpoint) => endpoint !== learner);
    const logIn = async (endpoint: string): Promise<string> =>
      (await this.token(endpoint, timeoutMs, { mayBorrow: false })) ?? Promise.reject(new Error('no token'));
    return Promise.any(others.map(logIn)).catch(() => null);
  }

  private metadata(token: string | null, needsLeader: boolean): Metadata {
    const metadata = new Metadata();
    if (needsLeader) metadata.set('hasleader', 'true');
    if (token !== null) metadata.set('token', token);
    return metadata;
  }

  private channel(endpoint: string): Client {
    const open = this.channels.get(endpoint);
    if (open !== undefined) return open;
    const parsed = parseEtcdEndpoint(endpoint);
    const { target, options } = routedChannel(parsed.authority, this.options.route);
    const name = this.options.serverName ?? bareHost(parsed);
    const sent = net.isIP(name) === 0 ? name : PLACEHOLDER_NAME;
    const made = new Client(target, this.createCredentials(parsed), {
      ...CHANNEL_OPTIONS,
      ...options,
      ...(sent === bareHost(parsed) ? {} : { 'grpc.ssl_target_name_override': sent }),
    });
    this.channels.set(endpoint, made);
    return made;
  }

  private isSecure(endpoint: EtcdEndpoint): boolean {
    return endpoint.isSecure ?? this.options.tls !== null;
  }

  private createCredentials(endpoint: EtcdEndpoint): ChannelCredentials {
    const { tls, anyHostName, route, serverName } = this.options;
    if (!this.isSecure(endpoint)) return credentials.createInsecure();
    const host = serverName ?? route?.certificateName(endpoint.authority) ?? bareHost(endpoint);
    const checkServerIdentity: typeof checkServerName =
      anyHostName === true ? () => undefined : (_name, certificate) => checkServerName(host, certificate);
    const pem = (text: string | null | undefined): Buffer | null =>
      text === null || text === undefined ? null : Buffer.from(text);
    try {
      if (route !== undefined) {
        const context = sharedContext(tls ?? { ca: null, certificate: null, key: null }, route);
        return credentials.createFromSecureContext(context, { checkServerIdentity });
      }
      return credentials.createSsl(pem(tls?.ca), pem(tls?.key), pem(tls?.certificate), { checkServerIdentity });
    } catch (cause) {
      throw unusableCertificates(cause);
    }
  }
}

/** Halfway through a call that still has no connection, checks whether the port accepts connections at all. */
function watchPort(
  endpoint: string,
  channel: Client,
  timeoutMs: number,
  route: Route | undefined,
): { isOpen(): boolean; stop(): void } {
  const stopped = new AbortController();
  let isOpen = false;
  const timer = setTimeout(() => {
    if (channel.getChannel().getConnectivityState(false) !== connectivityState.CONNECTING) return;
    void isPortOpen(parseEtcdEndpoint(endpoint).authority, stopped.signal, route).then((found) => (isOpen = found));
  }, timeoutMs / 2);
  return {
    isOpen: () => isOpen,
    stop() {
      clearTimeout(timer);
      stopped.abort();
    },
  };
}

/** These calls are used to find the leader, so they must not require one. */
function worksWithoutLeader(path: string): boolean {
  return path === METHODS.status.path || path === METHODS.memberList.path;
}

/** These calls are the only ones that etcd may answer without a header. */
const WITHOUT_HEADER = [METHODS.moveLeader, METHODS.defragment, METHODS.alarm, METHODS.authenticate].map(
  ({ path }) => path,
);

/** Any empty message decodes as a valid answer, so it is the header that shows that a member has sent it. */
function hasHeader(path: string, response: unknown): boolean {
  return WITHOUT_HEADER.includes(path) || (response as { header?: unknown }).header !== undefined;
}

/** Returns `::1` for `[::1]:2379`. */
function bareHost({ authority }: EtcdEndpoint): string {
  return authority.slice(0, authority.lastIndexOf(':')).replace(/^\[(.*)\]$/, '$1');
}

function toCallError(error: Pick<ServiceError, 'code' | 'details'>, endpoint: string): EtcdCallError {
  const message = error.details || status[error.code] || 'failed';
  const trouble = connectionTrouble(message);
  return new EtcdCallError(error.code ?? status.UNKNOWN, message, endpoint, trouble === null, trouble);
}
