import net from 'node:net';
import { pause } from './pause.ts';

interface Pair {
  readonly client: net.Socket;
  readonly server: net.Socket;
}

/** Carries bytes between a client and a server on 127.0.0.1, and cuts or holds them on demand. */
export class TcpProxy {
  readonly pairs: Pair[] = [];
  accepted = 0;
  /** One way; set it before anybody connects. */
  delayMs = 0;
  /** Limits what goes to the server. All connections wait in one queue, as they do on a real link. */
  bytesPerSecond: number | null = null;
  throttledBytes = 0;
  private freeAtMs = 0;
  private queue = Promise.resolve();
  private isHolding = false;

  private constructor(private readonly server: net.Server) {}

  static async open(targetPort: () => number): Promise<TcpProxy> {
    const server = net.createServer();
    const proxy = new TcpProxy(server);
    server.on('connection', (client) => proxy.join(client, net.connect({ host: '127.0.0.1', port: targetPort() })));
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    return proxy;
  }

  get address(): string {
    return `127.0.0.1:${(this.server.address() as net.AddressInfo).port}`;
  }

  /** Stops reading on every connection, of now and later, without closing any. */
  hold(): void {
    this.isHolding = true;
    for (const { client, server } of this.pairs) for (const socket of [client, server]) socket.pause();
  }

  /** Requests still arrive on the connections of now; what the server answers is lost. */
  dropReplies(): void {
    for (const { server } of this.pairs) server.removeAllListeners('data').resume();
  }

  resume(): void {
    this.isHolding = false;
    for (const { client, server } of this.pairs) for (const socket of [client, server]) socket.resume();
  }

  /** Ends every connection with a reset. */
  cut(): void {
    for (const { client, server } of this.pairs.splice(0))
      for (const socket of [client, server]) {
        // A reset fails on a socket that is shutting down, and Node then waits for it for ever when it exits.
        if (socket.writableEnded) socket.destroy();
        else socket.resetAndDestroy();
      }
  }

  async close(): Promise<void> {
    this.cut();
    await new Promise<void>((resolve) => this.server.close(() => resolve()));
  }

  private throttle(bytes: Buffer, to: net.Socket, bytesPerSecond: number): void {
    this.throttledBytes += bytes.length;
    const dueMs = Math.max(this.freeAtMs, performance.now()) + (1000 * bytes.length) / bytesPerSecond;
    this.freeAtMs = dueMs;
    this.queue = this.queue.then(async () => {
      if (dueMs > performance.now()) await pause(dueMs - performance.now());
      if (!to.destroyed) to.write(bytes);
    });
  }

  private join(client: net.Socket, server: net.Socket): void {
    const pair = { client, server };
    this.accepted += 1;
    this.pairs.push(pair);
    for (const [from, to] of [
      [client, server],
      [server, client],
    ] as const) {
      from.setNoDelay(true);
      from.on('data', (bytes) => {
        if (from === client && this.bytesPerSecond !== null) this.throttle(bytes, to, this.bytesPerSecond);
        else if (this.delayMs > 0) setTimeout(() => to.destroyed || to.write(bytes), this.delayMs);
        else if (!to.write(bytes)) from.pause();
      });
      to.on('drain', () => this.isHolding || from.resume());
      from.on('error', () => to.destroy());
      from.on('close', (hadError) => {
        // A server may close right after its answer, which is still on its way.
        if (from === server && from.readableEnded && !hadError && this.delayMs > 0)
          setTimeout(() => to.end(), this.delayMs);
        else to.destroy();
        const at = this.pairs.indexOf(pair);
        if (at >= 0) this.pairs.splice(at, 1);
      });
    }
    if (this.isHolding) for (const socket of [client, server]) socket.pause();
  }
}
