// The protocol of `kubectl port-forward`, which is SPDY/3.1 without flow control. kubectl itself can only offer a port
// that every user of this machine may connect to, so the tool speaks it through the private socket of `kubectl proxy`.
import http from 'node:http';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import zlib from 'node:zlib';

const CONTROL = 0x8003_0000;
const [SYN_STREAM, SYN_REPLY, RST_STREAM, PING, GOAWAY] = [1, 2, 3, 6, 7];
const FIN = 1;
const HEADER_BYTES = 8;
const MAX_DATA_BYTES = 1 << 20;
/** Load balancers drop a connection that is idle. */
const PING_MS = 5000;

/** One connection to the pod, which takes a stream for its data and one for a complaint. */
interface Carried {
  readonly stream: Duplex;
  /** Lets the first write go on, once the data stream is accepted. */
  onAccepted: (() => void) | null;
  isAccepted: boolean;
  hasEnded: boolean;
}

/** Returns null if the API server or the kubelet does not agree in time. */
export function openForwardLink(socketPath: string, path: string, timeoutMs: number): Promise<ForwardLink | null> {
  const headers = { connection: 'Upgrade', upgrade: 'SPDY/3.1', 'x-stream-protocol-version': 'portforward.k8s.io' };
  return new Promise((resolve) => {
    const request = http.request({ socketPath, path, method: 'POST', headers, agent: false });
    const timer = setTimeout(() => request.destroy(), timeoutMs);
    request.once('upgrade', (_response, socket, head) => resolve(new ForwardLink(socket, head)));
    request.once('response', () => request.destroy()).on('error', () => undefined);
    request.once('close', () => (clearTimeout(timer), resolve(null))).end();
  });
}

/** A connection to the kubelet of one pod, which carries any number of connections to that pod's loopback. */
export class ForwardLink {
  /** By the id of the data stream. That of its complaints is lower by two. */
  private readonly carried = new Map<number, Carried>();
  private readonly full = new Set<Duplex>();
  private lastId = -1;
  private hasComplaint = false;

  constructor(
    private readonly socket: Socket,
    private unread: Buffer,
  ) {
    let pings = -1;
    const timer = setInterval(() => this.send(CONTROL + PING, 0, words((pings += 2))), PING_MS).unref();
    socket.on('error', () => undefined).on('data', (chunk: Buffer) => this.receive(chunk));
    socket.once('end', () => socket.destroy()).unref();
    socket.once('close', () => {
      clearInterval(timer);
      for (const each of this.carried.values()) this.endData(each);
    });
  }

  /** False once a connection has failed. The pod may then be gone, or its server. */
  get isWorking(): boolean {
    return !this.hasComplaint && !this.socket.destroyed;
  }

  end(): void {
    this.socket.destroy();
  }

  /** The caller has to read the stream to its end, because a reset can end all other connections with it. */
  connect(port: number): Duplex {
    const request = { port: String(port), requestid: String(this.lastId + 1) };
    this.openStream({ ...request, streamtype: 'error' });
    const id = this.openStream({ ...request, streamtype: 'data' });
    const whenAccepted = (work: () => void): void => {
      if (carried.isAccepted || carried.hasEnded) work();
      else carried.onAccepted = work;
    };
    const stream: Duplex = new Duplex({
      allowHalfOpen: false,
      read: () => this.makeRoom(stream),
      write: (chunk: Buffer, _encoding, done) =>
        whenAccepted(() => {
          for (let at = 0; at < chunk.length; at += MAX_DATA_BYTES)
            this.send(id, 0, chunk.subarray(at, at + MAX_DATA_BYTES));
          this.socket.write('', () => done());
        }),
      final: (done) => whenAccepted(() => (this.send(id, FIN), done())),
    });
    const carried: Carried = { stream, onAccepted: null, isAccepted: false, hasEnded: false };
    this.carried.set(id, carried);
    if (this.socket.destroyed) this.endData(carried);
    return stream.once('close', () => {
      this.carried.delete(id);
      this.makeRoom(stream);
    });
  }

  private openStream(headers: Readonly<Record<string, string>>): number {
    const id = (this.lastId += 2);
    const texts = Object.entries(headers).flat();
    const block = [words(texts.length / 2), ...texts.flatMap((text) => [words(text.length), Buffer.from(text)])];
    // All headers of a link form one zlib stream, which never ends.
    const deflate = id === 1 ? zlib.deflateSync : zlib.deflateRawSync;
    const packed = deflate(Buffer.concat(block), { finishFlush: zlib.constants.Z_SYNC_FLUSH });
    this.send(CONTROL + SYN_STREAM, 0, Buffer.concat([words(id, 0), Buffer.alloc(2), packed]));
    return id;
  }

  private send(first: number, flags: number, body: Buffer = Buffer.alloc(0)): void {
    this.socket.write(Buffer.concat([words(first, flags * 2 ** 24 + body.length), body]));
  }

  private receive(chunk: Buffer): void {
    this.unread = this.unread.length === 0 ? chunk : Buffer.concat([this.unread, chunk]);
    while (this.unread.length >= HEADER_BYTES) {
      const { unread } = this;
      const end = HEADER_BYTES + unread.readUIntBE(5, 3);
      if (unread.length < end) return;
      this.unread = unread.subarray(end);
      const [first, body] = [unread.readUInt32BE(0), unread.subarray(HEADER_BYTES, end)];
      if (first < 2 ** 31) this.receiveData(first, body, (unread.readUInt8(4) & FIN) !== 0);
      else if (body.length >= 4) this.receiveControl(first - CONTROL, body.readUInt32BE(0));
    }
  }

  private receiveData(id: number, body: Buffer, isLast: boolean): void {
    const isComplaint = id % 4 === 1;
    if (isComplaint && body.length === 0) return;
    this.hasComplaint ||= isComplaint;
    const carried = this.carried.get(isComplaint ? id + 2 : id);
    if (carried === undefined || carried.hasEnded) return;
    if (!isComplaint && body.length > 0 && !carried.stream.push(body)) {
      this.full.add(carried.stream);
      this.socket.pause();
    }
    if (isLast || isComplaint) this.endData(carried);
  }

  private receiveControl(type: number, id: number): void {
    // Even pings are the server's, and odd ones are answers.
    if (type === PING && id % 2 === 0) this.send(CONTROL + PING, 0, words(id));
    if (type === GOAWAY) this.hasComplaint = true;
    const carried = this.carried.get(id);
    if (carried === undefined) return;
    if (type === RST_STREAM) this.endData(carried);
    if (type !== SYN_REPLY) return;
    carried.isAccepted = true;
    this.send(id - 2, FIN);
    release(carried);
  }

  private endData(carried: Carried): void {
    if (!carried.hasEnded) carried.stream.push(null);
    carried.hasEnded = true;
    release(carried);
  }

  private makeRoom(stream: Duplex): void {
    if (this.full.delete(stream) && this.full.size === 0) this.socket.resume();
  }
}

function release(carried: Carried): void {
  const { onAccepted } = carried;
  carried.onAccepted = null;
  onAccepted?.();
}

function words(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length);
  for (const [at, value] of values.entries()) bytes.writeUInt32BE(value, 4 * at);
  return bytes;
}
