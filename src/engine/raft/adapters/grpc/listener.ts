import { once } from 'node:events';
import net from 'node:net';
import tls from 'node:tls';
import { ServerCredentials, type Server } from '@grpc/grpc-js';
import { isLoopback, type Security, type TlsMaterial, identityOf } from './credentials.ts';
import { adaptWindows } from './receive-window.ts';

/** Called for each refused connection, with the rule and the remote address. */
export type RefusalObserver = (rule: string, from: string) => void;

const HANDSHAKE_TIMEOUT_MS = 5_000;
/** Room beyond the limit for clients, for handshakes and for members: a full member must still hear its peers. */
const RESERVED_CONNECTIONS = 1_024;
const TOO_MANY = 'too-many-connections';

/**
 * The single TCP port of a member. It terminates TLS itself and hands verified connections to the gRPC server, because
 * the library cannot require TLS 1.3 or report a failed handshake. Nothing unverified reaches the HTTP/2 parser.
 */
export class Listener {
  private readonly sockets = new Set<net.Socket>();
  private clients = 0;

  private constructor(
    private readonly server: net.Server,
    private readonly injector: ReturnType<Server['createConnectionInjector']>,
    private readonly onRefused: RefusalObserver,
  ) {}

  /**
   * @throws {Error} With the system's `code` if the port is unavailable, or a `RangeError` for plain text off loopback.
   */
  static async open(options: {
    host: string;
    port: number;
    security: Security;
    grpc: Server;
    /** Without certificates, clients cannot be told from members, and may use the reserve too. */
    maxClients: number;
    onRefused: RefusalObserver;
  }): Promise<Listener> {
    const { security } = options;
    if (security.kind === 'insecure-loopback' && options.host !== 'localhost' && !isLoopback(options.host))
      throw new RangeError(
        `${options.host} is not a loopback address: without certificates only 127.0.0.0/8 and ::1 are served`,
      );
    const injector = options.grpc.createConnectionInjector(ServerCredentials.createInsecure());
    const server = security.kind === 'mtls' ? tls.createServer(serverOptions(security.material)) : net.createServer();
    const listener = new Listener(server, injector, options.onRefused);
    server.maxConnections = options.maxClients + RESERVED_CONNECTIONS;
    server.on('drop', (from) => options.onRefused(TOO_MANY, from?.remoteAddress ?? 'unknown'));
    server.on('connection', (socket: net.Socket) => listener.hold(socket));
    if (security.kind === 'mtls') listener.serveTls(server as tls.Server, options.maxClients);
    else server.on('connection', (socket: net.Socket) => listener.servePlain(socket));
    await once(server.listen({ host: options.host, port: options.port }), 'listening');
    server.on('error', () => options.onRefused('accept-failed', 'listener'));
    server.once('close', adaptWindows(options.grpc));
    return listener;
  }

  get port(): number {
    const address = this.server.address();
    return typeof address === 'object' && address !== null ? address.port : 0;
  }

  renew(material: TlsMaterial): void {
    if (this.server instanceof tls.Server) this.server.setSecureContext(serverOptions(material));
  }

  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.server.close(() => resolve()));
    this.injector.destroy();
    for (const socket of this.sockets) socket.destroy();
    await closed;
  }

  private serveTls(server: tls.Server, maxClients: number): void {
    server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
      this.onRefused(handshakeRule(error, socket), formatRemoteAddress(socket));
      socket.destroy();
    });
    server.on('secureConnection', (socket) => {
      socket.on('error', () => undefined); // the HTTP/2 session reports the end of the connection
      const identity = socket.authorized ? identityOf(socket.getPeerCertificate()) : null;
      if (identity === null) return this.refuse(socket, 'certificate-identity');
      if (socket.alpnProtocol !== 'h2') return this.refuse(socket, 'not-http2');
      if (identity.kind !== 'member') {
        if (this.clients >= maxClients) return this.refuse(socket, TOO_MANY);
        this.clients += 1;
        socket.once('close', () => (this.clients -= 1));
      }
      this.inject(socket);
    });
  }

  private servePlain(socket: net.Socket): void {
    socket.on('error', () => undefined);
    if (!isLoopback(socket.remoteAddress)) return this.refuse(socket, 'loopback-only');
    this.inject(socket);
  }

  private inject(socket: net.Socket): void {
    socket.setNoDelay(true);
    this.injector.injectConnection(socket);
  }

  private refuse(socket: net.Socket, rule: string): void {
    this.onRefused(rule, formatRemoteAddress(socket));
    socket.destroy();
  }

  private hold(socket: net.Socket): void {
    this.sockets.add(socket);
    socket.once('close', () => this.sockets.delete(socket));
  }
}

function serverOptions(material: TlsMaterial): tls.TlsOptions {
  return {
    ca: material.ca,
    cert: material.certificate,
    key: material.key,
    minVersion: 'TLSv1.3',
    requestCert: true,
    rejectUnauthorized: true,
    ALPNProtocols: ['h2'],
    handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
  };
}

/** Why a handshake failed, as a stable rule. An unverified chain ends as a reset, with the reason on the socket. */
function handshakeRule(error: NodeJS.ErrnoException, socket: tls.TLSSocket): string {
  const reason = String(socket.authorizationError ?? error.code ?? '');
  if (reason === 'CERT_HAS_EXPIRED' || reason === 'CERT_NOT_YET_VALID') return 'certificate-expired';
  if (reason === 'ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE') return 'certificate-missing';
  if (socket.authorizationError !== undefined && socket.authorizationError !== null) return 'certificate-unknown';
  return 'tls-handshake';
}

function formatRemoteAddress(socket: net.Socket): string {
  return `${socket.remoteAddress ?? 'unknown'}:${socket.remotePort ?? 0}`;
}
