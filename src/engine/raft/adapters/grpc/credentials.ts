import { X509Certificate } from 'node:crypto';
import net from 'node:net';
import tls from 'node:tls';
import type { PeerCertificate } from 'node:tls';
import { CallCredentials, ChannelCredentials } from '@grpc/grpc-js';

/**
 * The identity in a certificate: `raft-inspector://<clusterId>/member/<memberId>` or
 * `raft-inspector://<clusterId>/client/<name>`.
 */
export interface Identity {
  readonly clusterId: string;
  readonly kind: 'member' | 'client';
  readonly name: string;
}

const NAME = '[A-Za-z0-9][A-Za-z0-9._~-]{0,127}';
const IDENTITY = new RegExp(`^URI:raft-inspector://(${NAME})/(member|client)/(${NAME})$`);
const WHOLE_NAME = new RegExp(`^${NAME}$`);

/** Cluster ids, member ids and client names that fit into a certificate: no character that needs quoting anywhere. */
export function isIdentityName(name: string): boolean {
  return WHOLE_NAME.test(name);
}

/** @throws {RangeError} When a name holds a character that a certificate could not carry unambiguously. */
export function formatIdentityUri(identity: Identity): string {
  for (const name of [identity.clusterId, identity.name]) {
    if (!isIdentityName(name))
      throw new RangeError(
        `"${name}" cannot be in a certificate: 1 to 128 letters, digits, dots, dashes, underscores, tildes`,
      );
  }
  return `raft-inspector://${identity.clusterId}/${identity.kind}/${identity.name}`;
}

/**
 * Returns the identity in a verified certificate, or null if it has none or several. Node prints the alternative names
 * as one string and quotes those with commas or quotes. Such a name could imitate another, so it is rejected.
 * @internal
 */
export function identityOf(certificate: Pick<PeerCertificate, 'subjectaltname'> | undefined): Identity | null {
  const names = certificate?.subjectaltname;
  if (names === undefined || names.includes('"')) return null;
  const found = names.split(', ').filter((name) => name.startsWith('URI:raft-inspector:'));
  const match = found.length === 1 ? IDENTITY.exec(found[0] ?? '') : null;
  if (match === null) return null;
  const [, clusterId, kind, name] = match as unknown as [string, string, Identity['kind'], string];
  return { clusterId, kind, name };
}

/** The cluster's certificate authority, and this side's certificate and key, as PEM. */
export interface TlsMaterial {
  readonly ca: string;
  readonly certificate: string;
  readonly key: string;
}

/**
 * How connections are protected. Plain text is for experiments on one machine: it refuses every address but loopback,
 * on both sides.
 */
export type Security =
  | { readonly kind: 'mtls'; readonly material: TlsMaterial }
  | { readonly kind: 'insecure-loopback' };

/** @throws {RangeError} When neither or both are given. A default could be weaker than the caller intended. */
export function securityOf(options: {
  readonly tls?: TlsMaterial | undefined;
  readonly insecureLoopback?: boolean | undefined;
}): Security {
  if (options.tls !== undefined && options.insecureLoopback !== true) return { kind: 'mtls', material: options.tls };
  if (options.tls === undefined && options.insecureLoopback === true) return { kind: 'insecure-loopback' };
  throw new RangeError('Give either TLS material or insecureLoopback: true, not both and not neither');
}

/** @internal */
export function contextOf(material: TlsMaterial): tls.SecureContext {
  return tls.createSecureContext({
    ca: material.ca,
    cert: material.certificate,
    key: material.key,
    minVersion: 'TLSv1.3',
  });
}

export function certificateEndsMs({ certificate }: TlsMaterial): number {
  return Date.parse(new X509Certificate(certificate).validTo);
}

export function isLoopback(address: string | undefined): boolean {
  // A name like 127.example.org is not a loopback address.
  if (address === undefined || net.isIP(address) === 0) return false;
  return address === '::1' || address.startsWith('127.') || address.startsWith('::ffff:127.');
}

/** A connection was refused before it was verified. `rule` is a stable id. */
class ConnectionRefusedError extends Error {
  constructor(
    readonly rule: string,
    message: string,
  ) {
    super(message);
    this.name = 'ConnectionRefusedError';
  }
}

/** Handshake errors caused by certificates or versions. Any other error is a network problem and is retried at once. */
const CERTIFICATE_ERROR = /^(CERT_|UNABLE_TO_|SELF_SIGNED|DEPTH_ZERO|INVALID_|PATH_LENGTH|ERR_SSL|ERR_TLS|EPROTO)/;

/** Reports what a channel's connector found to the code that decides on the next attempt. */
interface DialWatch {
  /** Returns null to accept the server, or the reason to refuse it. It is not called on plain connections. */
  accepts(identity: Identity | null): string | null;
  refused(rule: string, message: string): void;
  connected?(identity: Identity | null): void;
}

/**
 * Credentials of one channel. The library would keep a connection attempt that hangs in its handshake forever; this
 * connector knows the sockets it was given and destroys them with the channel. Host names are not compared: members are
 * known by the URI in their certificates, whatever address or proxy leads to them.
 * @internal
 */
export class DialCredentials extends ChannelCredentials {
  private readonly sockets = new Set<net.Socket>();
  private isDestroyed = false;

  constructor(
    private readonly security: Security,
    private readonly context: tls.SecureContext | null,
    private readonly watch: DialWatch,
  ) {
    super();
  }

  _isSecure(): boolean {
    return this.security.kind === 'mtls';
  }

  _equals(other: ChannelCredentials): boolean {
    return this === other;
  }

  _createSecureConnector(): ReturnType<ChannelCredentials['_createSecureConnector']> {
    return {
      connect: async (socket) => {
        this.hold(socket);
        const secured = this.context === null ? this.plain(socket) : await this.secure(socket, this.context);
        return { socket: secured, secure: this.context !== null };
      },
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => CallCredentials.createEmpty(),
      destroy: () => undefined,
    };
  }

  /** Ends whatever is connected or connecting. */
  destroy(): void {
    this.isDestroyed = true;
    for (const socket of this.sockets) socket.destroy();
  }

  private hold(socket: net.Socket): void {
    if (this.isDestroyed) {
      socket.destroy();
      throw new ConnectionRefusedError('closed', 'the channel was closed while it connected');
    }
    this.sockets.add(socket);
    socket.once('close', () => this.sockets.delete(socket));
  }

  private plain(socket: net.Socket): net.Socket {
    if (isLoopback(socket.remoteAddress)) {
      this.watch.connected?.(null);
      return socket;
    }
    return this.refuse(
      socket,
      'loopback-only',
      `${socket.remoteAddress} is not a loopback address: connections without certificates stay on one machine`,
    );
  }

  private async secure(socket: net.Socket, secureContext: tls.SecureContext): Promise<net.Socket> {
    const secured = tls.connect({
      socket,
      secureContext,
      ALPNProtocols: ['h2'],
      rejectUnauthorized: true,
      servername: 'member.raft-inspector.internal',
      checkServerIdentity: () => undefined,
    });
    await new Promise<void>((resolve, reject) => {
      secured.once('secureConnect', resolve);
      secured.once('error', reject);
      secured.once('close', () => reject(new Error('closed during the TLS handshake')));
    }).catch((error: NodeJS.ErrnoException) => {
      secured.on('error', () => undefined);
      secured.destroy();
      if (CERTIFICATE_ERROR.test(error.code ?? ''))
        this.refuse(secured, 'tls-handshake', `TLS handshake: ${error.code}`);
      throw error;
    });
    secured.on('error', () => undefined); // the HTTP/2 session reports the end of the connection
    if (secured.alpnProtocol !== 'h2') this.refuse(secured, 'tls-handshake', 'the server does not speak HTTP/2');
    const identity = identityOf(secured.getPeerCertificate());
    const objection = this.watch.accepts(identity);
    if (objection !== null) this.refuse(secured, 'server-identity', objection);
    this.watch.connected?.(identity);
    return secured;
  }

  private refuse(socket: net.Socket, rule: string, message: string): never {
    socket.destroy();
    if (!this.isDestroyed) this.watch.refused(rule, message);
    throw new ConnectionRefusedError(rule, message);
  }
}
