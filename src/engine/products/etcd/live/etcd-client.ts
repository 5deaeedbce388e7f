import net from 'node:net';
import { checkServerIdentity as checkIdentity } from 'node:tls';
import {
  Client,
  connectivityState,
  credentials,
  Metadata,
  status,
  type ChannelCredentials,
  type ServiceError,
} from '@grpc/grpc-js';
import { toBuffer, toPlain } from '../../../raft/adapters/grpc/bytes.ts';
import { type ConnectionTrouble, connectionTrouble } from '../../../raft/adapters/grpc/connection-trouble.ts';
import { UsageError } from '../../../errors.ts';
import type { PemTexts } from '../../../live/connection.ts';
import { knock } from '../../../live/others/hear.ts';
import { type EtcdEndpoint, parseEtcdEndpoint } from './endpoint.ts';
import { type EtcdMethod, METHODS } from './methods.ts';
import { commandText, placeholder } from '../../../model/command.ts';

/** A call that failed: what gRPC says, and whether the request can have reached the server. */
export class EtcdCallError extends Error {
  constructor(
    readonly code: status,
    message: string,
    readonly endpoint: string,
    /** False: no connection was made, so nothing can have happened. */
    readonly wasSent: boolean,
    /** What kept it from a connection. */
    readonly trouble: ConnectionTrouble | null = null,
  ) {
    super(message);
    this.name = 'EtcdCallError';
  }

  /** Something else than etcd answered, or an etcd that is older than the call. */
  get isUnknownCall(): boolean {
    return this.code === status.UNIMPLEMENTED;
  }
}

interface EtcdClientOptions {
  /** Null: plain connections where the endpoint has no scheme of its own. */
  readonly tls: PemTexts | null;
  readonly user: { readonly name: string; readonly password: string } | null;
  /** True: calls over plain connections are made without the user. */
  readonly requiresTls?: boolean;
  /** Only to find out what runs there: takes a certificate for any host name, and so makes its calls without the user. */
  readonly anyHostName?: boolean;
}

/** Bounds of what is taken from the network: a member list, a range of one key, a piece of a snapshot. */
const MAX_MESSAGE_BYTES = 16 * 1024 * 1024;

// No keepalive pings: etcd takes more than one in 5 s for an attack and closes the connection. Every call has a
// deadline.
const CHANNEL_OPTIONS = {
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_http_proxy': 0,
  'grpc.enable_retries': 0,
  'grpc.enable_channelz': 0,
  'grpc.service_config_disable_resolution': 1,
  'grpc.max_receive_message_length': MAX_MESSAGE_BYTES,
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1_000,
} as const;

/**
 * Said in the handshake instead of an address, which may not be said there; the certificate is compared with the
 * address anyway.
 */
const NO_NAME = 'etcd.internal';

/** What a token that is no longer good is refused with: a new one is asked for once. */
const STALE_TOKEN = /invalid auth token|revision of auth store is old/;

const MUTE: ConnectionTrouble = {
  says: 'accepts connections but does not answer in time',
  isSilent: true,
  check:
    'etcd behaves like this when it was started without a majority of its cluster. Start the other members. ' +
    `If they are lost, stop this one and run on its host: ${commandText('recover pick', [placeholder('data directory')])}`,
};

/** Calls to etcd members, each to the endpoint that is named. */
export class EtcdClient {
  private readonly channels = new Map<string, Client>();
  private readonly tokens = new Map<string, string>();

  constructor(private readonly options: EtcdClientOptions) {}

  /** The same without a name and password. */
  withoutUser(): EtcdClient {
    return new EtcdClient({ ...this.options, user: null });
  }

  /** @throws {EtcdCallError} */
  async call<Request, Response>(
    endpoint: string,
    method: EtcdMethod<Request, Response>,
    request: Request,
    timeoutMs: number,
  ): Promise<Response> {
    const endsAt = performance.now() + timeoutMs;
    try {
      return await this.unary(endpoint, method, request, timeoutMs, await this.token(endpoint, timeoutMs));
    } catch (error) {
      // Names are checked by a majority. Without one, older releases say this much to anybody.
      if (String(error).endsWith('no leader') && this.options.user !== null && isAnsweredAlone(method.path))
        return this.unary(endpoint, method, request, Math.max(1, endsAt - performance.now()), null).catch(() => {
          throw error;
        });
      if (!(error instanceof EtcdCallError) || !STALE_TOKEN.test(error.message) || this.options.user === null)
        throw error;
      this.tokens.delete(endpoint);
      const leftMs = Math.max(1, endsAt - performance.now());
      return this.unary(endpoint, method, request, leftMs, await this.token(endpoint, leftMs));
    }
  }

  /** A snapshot of the member's database, as it comes: the pages, then their sha256. */
  async *snapshot(endpoint: string, timeoutMs: number): AsyncGenerator<Uint8Array> {
    const { request, response, path } = METHODS.snapshot;
    const metadata = this.metadata(await this.token(endpoint, timeoutMs), false);
    const stream = this.channel(endpoint).makeServerStreamRequest(
      path,
      (bytes: Buffer) => bytes,
      (bytes: Buffer) => response.decode(toPlain(bytes)),
      toBuffer(request.encode({}).finish()),
      metadata,
      { deadline: Date.now() + timeoutMs },
    );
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
    timeoutMs: number,
    token: string | null,
  ): Promise<Response> {
    // What needs a leader ends at once where the endpoint sees none.
    const metadata = this.metadata(token, !isAnsweredAlone(method.path));
    const channel = this.channel(endpoint);
    return new Promise((resolve, reject) => {
      const port = watchPort(endpoint, channel, timeoutMs);
      channel.makeUnaryRequest(
        method.path,
        (bytes: Buffer) => bytes,
        (bytes: Buffer) => method.response.decode(toPlain(bytes)),
        toBuffer(method.request.encode(request).finish()),
        metadata,
        { deadline: Date.now() + timeoutMs },
        (error, response) => {
          port.stop();
          if (error === null && response !== undefined) return resolve(response);
          if (error !== null && error.code === status.UNAVAILABLE) this.forget(endpoint, channel);
          const failure = toCallError(error ?? { code: status.INTERNAL, details: 'no answer' }, endpoint);
          const isMute = failure.code === status.DEADLINE_EXCEEDED && !failure.wasSent && port.isOpen();
          reject(isMute ? new EtcdCallError(failure.code, failure.message, endpoint, false, MUTE) : failure);
        },
      );
    });
  }

  /** The next call makes a new connection and does not wait out the pause between two attempts of this one. */
  private forget(endpoint: string, channel: Client): void {
    if (this.channels.get(endpoint) !== channel) return;
    this.channels.delete(endpoint);
    channel.close();
  }

  private async token(endpoint: string, timeoutMs: number): Promise<string | null> {
    const { user, requiresTls, anyHostName } = this.options;
    if (user === null || anyHostName === true) return null;
    if (requiresTls === true && !this.isSecure(parseEtcdEndpoint(endpoint))) return null;
    const known = this.tokens.get(endpoint);
    if (known !== undefined) return known;
    try {
      const { token } = await this.unary(endpoint, METHODS.authenticate, user, timeoutMs, null);
      this.tokens.set(endpoint, token);
      return token;
    } catch (error) {
      // A user was given, and the cluster asks for none: as good as a token.
      if (error instanceof EtcdCallError && /authentication is not enabled/.test(error.message)) return null;
      // A learner gives no tokens, and takes those of the voters.
      if (error instanceof EtcdCallError && /not supported for learner/.test(error.message))
        return [...this.tokens.values()].at(-1) ?? null;
      throw error;
    }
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
    const made = new Client(parsed.authority, this.credentialsOf(parsed), {
      ...CHANNEL_OPTIONS,
      ...(net.isIP(hostOf(parsed)) === 0 ? {} : { 'grpc.ssl_target_name_override': NO_NAME }),
    });
    this.channels.set(endpoint, made);
    return made;
  }

  private isSecure(endpoint: EtcdEndpoint): boolean {
    return endpoint.isSecure ?? this.options.tls !== null;
  }

  private credentialsOf(endpoint: EtcdEndpoint): ChannelCredentials {
    const { tls, anyHostName } = this.options;
    if (!this.isSecure(endpoint)) return credentials.createInsecure();
    const host = hostOf(endpoint);
    const checkServerIdentity: typeof checkIdentity =
      anyHostName === true ? () => undefined : (_name, certificate) => checkIdentity(host, certificate);
    const pem = (text: string | null | undefined): Buffer | null =>
      text === null || text === undefined ? null : Buffer.from(text);
    try {
      return credentials.createSsl(pem(tls?.ca), pem(tls?.key), pem(tls?.certificate), { checkServerIdentity });
    } catch (cause) {
      throw new UsageError(
        `the certificates cannot be used: ${cause instanceof Error ? cause.message : String(cause)}`,
        'Use PEM files that belong together: --cacert, --cert, --key',
        { cause },
      );
    }
  }
}

/** Halfway through a call that still has no connection, checks whether the port accepts connections at all. */
function watchPort(endpoint: string, channel: Client, timeoutMs: number): { isOpen(): boolean; stop(): void } {
  const stopped = new AbortController();
  let isOpen = false;
  const timer = setTimeout(() => {
    if (channel.getChannel().getConnectivityState(false) !== connectivityState.CONNECTING) return;
    void knock(parseEtcdEndpoint(endpoint).authority, stopped.signal).then((found) => (isOpen = found));
  }, timeoutMs / 2);
  return {
    isOpen: () => isOpen,
    stop() {
      clearTimeout(timer);
      stopped.abort();
    },
  };
}

/** What a member says without a leader: it is how one is looked for. */
function isAnsweredAlone(path: string): boolean {
  return path === METHODS.status.path || path === METHODS.memberList.path;
}

/** `[::1]:2379` is `::1`. */
function hostOf({ authority }: EtcdEndpoint): string {
  return authority.slice(0, authority.lastIndexOf(':')).replace(/^\[(.*)\]$/, '$1');
}

function toCallError(error: Pick<ServiceError, 'code' | 'details'>, endpoint: string): EtcdCallError {
  const message = error.details || status[error.code] || 'failed';
  const trouble = connectionTrouble(message);
  return new EtcdCallError(error.code ?? status.UNKNOWN, message, endpoint, trouble === null, trouble);
}
