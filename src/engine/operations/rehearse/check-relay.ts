// A check's client knows nothing of routes, and often cannot be told which name a certificate has. It therefore gets one
// port on the loopback for each server, from which this process carries its connections on.
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import net from 'node:net';
import { pipeline } from 'node:stream';
import tls from 'node:tls';
import type { Connection } from '../../live/connection.ts';
import { checkServerName } from '../../system/certificate-name.ts';
import { listenPrivately, type PrivateListener } from '../../system/private-listener.ts';
import { addressOf, splitAddress } from '../../system/route.ts';
import { sharedContext } from '../../system/tls-context.ts';
import type { LoopbackPair } from '../../system/x509.ts';

const DIAL_MS = 15_000;

export interface RelayOptions {
  readonly connection: Connection;
  /**
   * If set, the relay ends TLS with this pair, and opens TLS to the server with the certificates of the connection. If
   * those include a client's, it admits only a client that has one of the two keys.
   */
  readonly pair: LoopbackPair | null;
  /** If set, the requests are HTTP, and a redirect to another server is turned towards the endpoint that this returns. */
  readonly findLeader: (() => Promise<string | null>) | null;
}

export class CheckRelay {
  /** The local endpoint for each endpoint of the connection. */
  private readonly local = new Map<string, string>();
  private readonly servers: PrivateListener[] = [];
  private readonly sockets = new Set<net.Socket>();
  private isClosed = false;
  /** Why a connection could not be carried on, which its client sees only as a reset. */
  problem: string | null = null;

  constructor(private readonly options: RelayOptions) {}

  /** Returns the local endpoints, in the order of the connection's. */
  async open(): Promise<string[]> {
    for (const endpoint of this.options.connection.endpoints) {
      const server = await this.listen(endpoint);
      this.servers.push(server);
      const scheme = /^https?:\/\//i.exec(endpoint)?.[0] ?? '';
      this.local.set(endpoint, `${scheme}${server.address}`);
    }
    return [...this.local.values()];
  }

  close(): void {
    this.isClosed = true;
    for (const server of this.servers) server.close();
    for (const socket of this.sockets) socket.destroy();
  }

  private listen(endpoint: string): Promise<PrivateListener> {
    const { pair, findLeader, connection } = this.options;
    const requests = http.createServer({ requestTimeout: 0 }, (request, response) => {
      this.passRequest(endpoint, request, response).catch(() => response.destroy());
    });
    const accept = (client: net.Socket): void => {
      if (findLeader === null) this.passBytes(endpoint, client).catch(() => client.destroy());
      else requests.emit('connection', client.resume());
    };
    const onRefused = (): void =>
      void (this.problem = 'a client was turned away, because it was not seen to run as your user');
    if (pair === null || /^http:/i.test(endpoint))
      return listenPrivately((client) => accept(this.hold(client)), { onRefused });
    const shown = connection.tls?.certificate ?? null;
    const admitted = shown === null ? null : [pair.certificate, shown].map((pem) => new X509Certificate(pem).raw);
    const options = {
      cert: pair.certificate,
      key: pair.key,
      requestCert: admitted !== null,
      // The certificate is compared below. The handshake has proven that the client holds its key.
      rejectUnauthorized: false,
      // Every server speaks the first. Only gRPC, which offers nothing else, gets the second.
      ALPNProtocols: ['http/1.1', 'h2'],
    };
    const server = tls.createServer(options, (client) => {
      const raw = this.hold(client).getPeerX509Certificate()?.raw;
      if (admitted === null || admitted.some((each) => raw?.equals(each))) accept(client);
      else {
        this.problem = 'a client did not show the certificate that its variables name';
        client.destroy();
      }
    });
    return listenPrivately((client) => server.emit('connection', this.hold(client)), {
      demandsKey: admitted !== null,
      onRefused,
    });
  }

  private async passBytes(endpoint: string, client: net.Socket): Promise<void> {
    const protocol = client instanceof tls.TLSSocket ? client.alpnProtocol : null;
    const server = await this.connect(endpoint, protocol || 'http/1.1');
    if (client.destroyed) server.destroy();
    client.once('close', () => server.destroySoon());
    server.once('close', () => client.destroySoon());
    client.pipe(server).pipe(client);
  }

  private async passRequest(endpoint: string, request: http.IncomingMessage, response: http.ServerResponse) {
    const socket = await this.connect(endpoint, 'http/1.1');
    response.once('close', () => socket.destroy());
    const { method, url: path = '/' } = request;
    const headers = { ...request.headers, host: addressOf(endpoint) };
    const passed = http.request({ method, path, headers, createConnection: () => socket });
    request.pipe(passed.on('error', () => undefined));
    const [answer] = (await once(passed, 'response')) as [http.IncomingMessage];
    const { statusCode = 502, headers: answered } = answer;
    // A standby names the address that the leader advertises. With settings from a template, that can be production's.
    if ([307, 308].includes(statusCode) && /^(?:https?:)?\/\//i.test(answered.location ?? '')) {
      const leader = this.local.get((await this.options.findLeader?.()) ?? '');
      if (leader === undefined) {
        this.problem = `${endpoint} redirects to another server, and none of the cluster leads`;
        response.writeHead(503, { connection: 'close' }).end(JSON.stringify({ errors: [this.problem] }));
        return;
      }
      answered.location = `${leader}${path}`;
    }
    pipeline(answer, response.writeHead(statusCode, answered), () => undefined);
  }

  private async connect(endpoint: string, protocol: string): Promise<net.Socket> {
    const { route, serverName, tls: pem } = this.options.connection;
    const address = addressOf(endpoint);
    const signal = AbortSignal.timeout(DIAL_MS);
    try {
      const socket = this.hold(net.connect({ ...splitAddress((await route?.dial(address, signal)) ?? address) }));
      await once(socket.setNoDelay(), 'connect', { signal });
      if (this.options.pair === null || /^http:/i.test(endpoint)) return socket;
      const name = serverName ?? route?.certificateName(address) ?? splitAddress(address).host;
      const secured = tls.connect({
        socket,
        ...(pem !== null && { secureContext: sharedContext(pem, route) }),
        servername: net.isIP(name) === 0 ? name : '',
        checkServerIdentity: (_dialled, certificate) => checkServerName(name, certificate),
        rejectUnauthorized: true,
        ALPNProtocols: [protocol],
      });
      await once(this.hold(secured), 'secureConnect', { signal });
      return secured;
    } catch (error) {
      this.problem = `no connection to ${endpoint} (${(error as Error).message})`;
      throw error;
    }
  }

  private hold<T extends net.Socket>(socket: T): T {
    this.sockets.add(socket);
    socket.on('error', () => undefined).once('close', () => this.sockets.delete(socket));
    if (this.isClosed) socket.destroy();
    return socket;
  }
}
