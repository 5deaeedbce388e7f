import net from 'node:net';
import { type LinkFault, NO_FAULT } from './faults.ts';

/** Reading pauses when this many bytes are buffered in one direction of a connection. */
const MAX_HELD_BYTES = 4 * 1024 * 1024;
const MAX_THROTTLED_CHUNK_BYTES = 16 * 1024;

interface QueuedChunk {
  /** The time at which the bytes may be sent, by `performance.now()`. */
  due: number;
  /** Null marks the end of the stream. */
  bytes: Buffer | null;
}

/**
 * One direction of a proxied connection. Bytes keep their order. A stall stops reading, so that the sender sees a full
 * window and not an error. When the fault ends, all buffered bytes are sent at once.
 */
class ByteFlow {
  private readonly held: QueuedChunk[] = [];
  private heldBytes = 0;
  private isBlocked = false;
  private timer: NodeJS.Timeout | undefined;
  private lastDue = 0;

  constructor(
    private readonly from: net.Socket,
    private readonly to: net.Socket,
    private readonly way: 'forward' | 'backward',
    private fault: LinkFault,
  ) {
    from.on('data', (bytes: Buffer) => this.take(bytes));
    from.on('end', () => this.take(null));
    to.on('drain', () => {
      this.isBlocked = false;
      this.pump();
    });
    if (this.isStalled) from.pause();
  }

  setFault(fault: LinkFault): void {
    this.fault = fault;
    const isPlain = !this.isStalled && fault.delayMs === 0 && fault.jitterMs === 0 && fault.bytesPerSecond === null;
    if (isPlain) {
      for (const piece of this.held) piece.due = 0;
      this.lastDue = 0;
    }
    this.pump();
  }

  stop(): void {
    clearTimeout(this.timer);
    this.held.length = 0;
    this.heldBytes = 0;
  }

  private get isStalled(): boolean {
    return this.fault.mode === 'stall' && (this.fault.stalls === 'both' || this.fault.stalls === this.way);
  }

  private take(bytes: Buffer | null): void {
    const { delayMs, jitterMs, bytesPerSecond } = this.fault;
    // Throttled bytes are sent in small pieces, so that the rate is even instead of one burst per second.
    const pieces =
      bytes === null || bytesPerSecond === null
        ? [bytes]
        : slices(bytes, Math.min(MAX_THROTTLED_CHUNK_BYTES, Math.max(1, Math.floor(bytesPerSecond / 20))));
    const now = performance.now();
    for (const piece of pieces) {
      const travel = delayMs + (jitterMs > 0 ? Math.random() * jitterMs : 0);
      const sending = bytesPerSecond === null || piece === null ? 0 : (piece.length * 1000) / bytesPerSecond;
      this.lastDue = Math.max(now + travel, this.lastDue) + sending;
      this.held.push({ due: travel === 0 && sending === 0 && this.held.length === 0 ? 0 : this.lastDue, bytes: piece });
      this.heldBytes += piece?.length ?? 0;
    }
    this.pump();
  }

  private pump(): void {
    clearTimeout(this.timer);
    if (this.isStalled) {
      this.from.pause();
      return;
    }
    for (let head = this.held[0]; head !== undefined && !this.isBlocked; head = this.held[0]) {
      const wait = head.due - performance.now();
      if (wait > 0) {
        this.timer = setTimeout(() => this.pump(), wait);
        break;
      }
      this.held.shift();
      this.heldBytes -= head.bytes?.length ?? 0;
      if (head.bytes === null) this.to.end();
      else if (!this.to.destroyed) this.isBlocked = !this.to.write(head.bytes);
    }
    if (this.isBlocked || this.heldBytes > MAX_HELD_BYTES) this.from.pause();
    else this.from.resume();
  }
}

function slices(bytes: Buffer, size: number): Buffer[] {
  const pieces: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += size) pieces.push(bytes.subarray(at, at + size));
  return pieces;
}

const HOST = '127.0.0.1';

interface Connection {
  readonly client: net.Socket;
  readonly upstream: net.Socket;
  readonly forward: ByteFlow;
  readonly backward: ByteFlow;
}

/**
 * One directed link between two members: a TCP proxy on loopback that can be cut, stalled, slowed and healed at any
 * moment.
 */
export class LinkProxy {
  private readonly connections = new Set<Connection>();
  private fault: LinkFault = NO_FAULT;
  private readonly server = net.createServer({ allowHalfOpen: true, noDelay: true }, (client) => this.accept(client));

  /** @param targetPort The port of the member that accepts the connections. */
  constructor(private readonly targetPort: number) {}

  /** Listens on this port of 127.0.0.1, or on a free one for 0, and returns the port. */
  listen(port: number): Promise<number> {
    return new Promise((resolve, reject) => {
      this.server.once('error', reject);
      this.server.listen(port, HOST, () => {
        this.server.off('error', reject);
        this.server.on('error', () => undefined); // accept failures (file limit): the dialling side sees them
        resolve((this.server.address() as net.AddressInfo).port);
      });
    });
  }

  get openConnections(): number {
    return this.connections.size;
  }

  get currentFault(): LinkFault {
    return this.fault;
  }

  /** Takes effect immediately, including on open connections. */
  setFault(fault: LinkFault): void {
    this.fault = fault;
    if (fault.mode === 'cut') {
      for (const connection of this.connections) reset(connection);
      return;
    }
    for (const connection of this.connections) {
      connection.forward.setFault(fault);
      connection.backward.setFault(fault);
    }
  }

  async stop(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.server.close(() => resolve()));
    for (const connection of this.connections) reset(connection);
    await closed;
  }

  private accept(client: net.Socket): void {
    if (this.fault.mode === 'cut') {
      client.on('error', () => undefined);
      resetSocket(client);
      return;
    }
    const upstream = net.connect({ host: HOST, port: this.targetPort, allowHalfOpen: true, noDelay: true });
    const connection: Connection = {
      client,
      upstream,
      forward: new ByteFlow(client, upstream, 'forward', this.fault),
      backward: new ByteFlow(upstream, client, 'backward', this.fault),
    };
    this.connections.add(connection);
    const end = (): void => {
      if (!this.connections.delete(connection)) return;
      connection.forward.stop();
      connection.backward.stop();
    };
    // An error on one side (the member was killed, refused, or reset it) is passed on as a reset.
    client.on('error', () => {
      resetSocket(upstream);
      end();
    });
    upstream.on('error', () => {
      resetSocket(client);
      end();
    });
    const endIfBothClosed = (): void => {
      if (client.destroyed && upstream.destroyed) end();
    };
    client.on('close', endIfBothClosed);
    upstream.on('close', endIfBothClosed);
  }
}

function reset({ client, upstream }: Connection): void {
  resetSocket(client);
  resetSocket(upstream);
}

/** A reset fails on a socket that is shutting down, and Node then waits for that socket when it exits. */
function resetSocket(socket: net.Socket): void {
  if (socket.writableEnded) socket.destroy();
  else socket.resetAndDestroy();
}
