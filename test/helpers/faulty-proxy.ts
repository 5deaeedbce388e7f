import { once } from 'node:events';
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

export interface Reply {
  readonly status: number;
  readonly headers?: http.IncomingHttpHeaders;
  readonly body: Buffer | string;
}

/** One request on its way through the proxy. A fault that does nothing with it makes the server seem to hang. */
export class Exchange {
  private body: Promise<Buffer> | undefined;

  constructor(
    readonly request: http.IncomingMessage,
    private readonly response: http.ServerResponse,
    private readonly target: string,
  ) {}

  /** Such as `POST /backups?delete=`. */
  get line(): string {
    return `${this.request.method} ${this.request.url}`;
  }

  /** @param read Replaces the way in which the body is read. Only the first call reads it. */
  readBody(read: (request: http.IncomingMessage) => Promise<Buffer> = buffer): Promise<Buffer> {
    return (this.body ??= read(this.request));
  }

  /** Returns the answer of the real server. The `Host` header stays, because it is signed. */
  async forward(change = (body: Buffer) => body): Promise<Reply & { body: Buffer; headers: http.IncomingHttpHeaders }> {
    const { method, url, headers } = this.request;
    const body = change(await this.readBody());
    const reply = await new Promise<http.IncomingMessage>((resolve, reject) =>
      http
        .request(`http://${this.target}${url}`, { method, headers, agent: false }, resolve)
        .on('error', reject)
        .end(body),
    );
    return { status: reply.statusCode ?? 0, headers: reply.headers, body: await buffer(reply) };
  }

  async pass(): Promise<void> {
    this.send(await this.forward());
  }

  send(reply: Reply): void {
    this.begin(reply).end(reply.body);
  }

  /** Sends only the first bytes of the body, and then closes the connection or keeps silent. */
  sendPart(reply: Reply, bytes: number, then: 'cut' | 'stall'): void {
    this.begin(reply).write(Buffer.from(reply.body).subarray(0, bytes), () => then === 'cut' && this.cut());
  }

  async reject(status: number, code: string, headers: http.IncomingHttpHeaders = {}): Promise<void> {
    await this.readBody();
    const body = `<?xml version="1.0"?>\n  <Error><Code>${code}</Code><Message>Made by the proxy</Message></Error>`;
    this.send({ status, headers, body });
  }

  cut(): void {
    this.request.socket.end();
  }

  private begin({ status, headers, body }: Reply): http.ServerResponse {
    const { 'transfer-encoding': _encoding, connection: _connection, ...kept } = headers ?? {};
    return this.response.writeHead(status, { ...kept, 'content-length': Buffer.byteLength(body) });
  }
}

export type Fault = (exchange: Exchange) => unknown;

/** An HTTP proxy on loopback, which passes requests on unless a fault applies to them. */
export class FaultyProxy {
  readonly seen: Exchange[] = [];
  private readonly rules: { pattern: RegExp; fault: Fault; times: number }[] = [];

  private constructor(private readonly server: http.Server) {}

  /** @param target The `host:port` of the real server. */
  static async start(target: string): Promise<FaultyProxy> {
    const proxy: FaultyProxy = new FaultyProxy(
      http.createServer((request, response) => {
        proxy.handle(new Exchange(request, response, target)).catch(() => response.destroy());
      }),
    );
    await once(proxy.server.listen(0, '127.0.0.1').unref(), 'listening');
    return proxy;
  }

  get port(): number {
    return (this.server.address() as AddressInfo).port;
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  /** Applies a fault to the next requests whose line matches. Earlier faults are used up first. */
  on(pattern: RegExp, fault: Fault, times = 1): this {
    this.rules.push({ pattern, fault, times });
    return this;
  }

  matching(pattern: RegExp): Exchange[] {
    return this.seen.filter(({ line }) => pattern.test(line));
  }

  close(): void {
    this.server.close().closeAllConnections();
  }

  private async handle(exchange: Exchange): Promise<void> {
    this.seen.push(exchange);
    const rule = this.rules.find(({ pattern, times }) => times > 0 && pattern.test(exchange.line));
    if (rule === undefined) return await exchange.pass();
    rule.times--;
    await rule.fault(exchange);
  }
}
