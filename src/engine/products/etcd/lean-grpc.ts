import net from 'node:net';
import tls from 'node:tls';
import type { BenchTls } from '../../live/servers/driver.ts';
import { toPlain } from '../../model/bytes.ts';
import type { EtcdMethod } from './live/methods.ts';

/** Frames, flags and settings of HTTP/2 (RFC 9113, section 6). */
const FRAME = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, goAway: 7, windowUpdate: 8 } as const;
const FLAG = { endStream: 1, ack: 1, endHeaders: 4 } as const;
const INITIAL_WINDOW_SETTING = 4;
const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
const HEAD_BYTES = 9;
const MAX_FRAME_BYTES = 16_384;
const DEFAULT_WINDOW = 65_535;
const OWN_WINDOW = 2 ** 30;
/** The length of the prefix that gRPC puts before a message. */
const PREFIX_BYTES = 5;

interface Call {
  readonly id: number;
  unsent: Buffer;
  window: number;
  readonly received: Buffer[];
  /** Receives null if the call ended without an answer. */
  readonly end: (answer: Buffer | null) => void;
}

/**
 * Makes unary gRPC calls to a server that the benchmark has started. The gRPC library, and even Node's
 * HTTP/2 alone, use more CPU per call than etcd needs to answer it, so on shared cores a benchmark would mostly measure
 * them. Response headers are not decoded, so a failed call has no message.
 */
export class LeanGrpc {
  private connection: Connection | null = null;

  constructor(
    private readonly port: number,
    private readonly pems: BenchTls['client'] | undefined,
  ) {}

  call<Request, Response>(
    method: EtcdMethod<Request, Response>,
    request: Request,
    timeoutMs: number,
  ): Promise<Response> {
    const message = method.request.encode(request).finish();
    const body = Buffer.concat([Buffer.of(0), u32(message.length), message]);
    if (this.connection?.isOpen !== true) this.connection = new Connection(this.port, this.pems);
    const { connection } = this;
    return new Promise<Buffer>((resolve, reject) => {
      const timer = setTimeout(() => connection.cancel(id), timeoutMs);
      const id = connection.begin(method.path, body, (answer) => {
        clearTimeout(timer);
        if (answer === null) reject(new Error(`127.0.0.1:${this.port} did not answer ${method.path}`));
        else resolve(answer);
      });
    }).then((answer) => method.response.decode(toPlain(answer.subarray(PREFIX_BYTES))));
  }

  close(): void {
    this.connection?.close();
  }
}

class Connection {
  private readonly socket: net.Socket;
  private readonly calls = new Map<number, Call>();
  private readonly sending = new Set<Call>();
  private readonly headers = new Map<string, Buffer>();
  private outgoing: Buffer[] = [PREFACE];
  private isFlushDue = false;
  private rest: Buffer = Buffer.alloc(0);
  private nextId = 1;
  private window = DEFAULT_WINDOW;
  private initialWindow = DEFAULT_WINDOW;
  private receivedBytes = 0;

  constructor(port: number, pems: BenchTls['client'] | undefined) {
    const address = { host: '127.0.0.1', port };
    this.socket =
      pems === undefined
        ? net.connect(address)
        : tls.connect({
            ...address,
            ca: pems.ca,
            cert: pems.certificate,
            key: pems.key,
            minVersion: 'TLSv1.3',
            ALPNProtocols: ['h2'],
          });
    this.socket.setNoDelay(true);
    this.socket.on('data', (bytes: Buffer) => this.take(bytes));
    // The close that follows ends every call.
    this.socket.on('error', () => undefined).on('close', () => this.calls.forEach((call) => this.end(call, null)));
    this.send(FRAME.settings, 0, 0, Buffer.concat([Buffer.of(0, INITIAL_WINDOW_SETTING), u32(OWN_WINDOW)]));
    this.send(FRAME.windowUpdate, 0, 0, u32(OWN_WINDOW));
  }

  get isOpen(): boolean {
    return !this.socket.destroyed;
  }

  begin(path: string, body: Buffer, end: Call['end']): number {
    const call = { id: this.nextId, unsent: body, window: this.initialWindow, received: [], end };
    this.nextId += 2;
    this.calls.set(call.id, call);
    this.sending.add(call);
    const headers =
      this.headers.get(path) ?? encodeHeaders(this.socket instanceof tls.TLSSocket ? 'https' : 'http', path);
    this.headers.set(path, headers);
    this.send(FRAME.headers, FLAG.endHeaders, call.id, headers);
    this.sendBodies();
    return call.id;
  }

  cancel(id: number): void {
    const call = this.calls.get(id);
    if (call === undefined) return;
    this.send(FRAME.reset, 0, id, u32(8));
    this.end(call, null);
  }

  close(): void {
    this.socket.destroy();
  }

  private end(call: Call, answer: Buffer | null): void {
    this.calls.delete(call.id);
    this.sending.delete(call);
    call.end(answer);
  }

  private take(bytes: Buffer): void {
    let rest = this.rest.length === 0 ? bytes : Buffer.concat([this.rest, bytes]);
    while (rest.length >= HEAD_BYTES && rest.length >= HEAD_BYTES + rest.readUIntBE(0, 3)) {
      const end = HEAD_BYTES + rest.readUIntBE(0, 3);
      this.frame(rest.readUInt8(3), rest.readUInt8(4), rest.readUInt32BE(5), rest.subarray(HEAD_BYTES, end));
      rest = rest.subarray(end);
    }
    this.rest = rest;
    this.sendBodies();
  }

  private frame(type: number, flags: number, id: number, payload: Buffer): void {
    const call = this.calls.get(id);
    if (type === FRAME.data) {
      call?.received.push(payload);
      this.receivedBytes += payload.length;
      if (this.receivedBytes < OWN_WINDOW / 2) return;
      this.send(FRAME.windowUpdate, 0, 0, u32(this.receivedBytes));
      this.receivedBytes = 0;
    } else if (type === FRAME.headers && flags & FLAG.endStream && call !== undefined)
      this.end(call, call.received.length === 0 ? null : Buffer.concat(call.received));
    else if (type === FRAME.reset && call !== undefined) this.end(call, null);
    else if (type === FRAME.windowUpdate && id === 0) this.window += payload.readUInt32BE(0);
    else if (type === FRAME.windowUpdate && call !== undefined) call.window += payload.readUInt32BE(0);
    else if (type === FRAME.ping && !(flags & FLAG.ack)) this.send(FRAME.ping, FLAG.ack, 0, payload);
    else if (type === FRAME.settings && !(flags & FLAG.ack)) this.adopt(payload);
    else if (type === FRAME.goAway) this.close();
  }

  private adopt(settings: Buffer): void {
    for (let at = 0; at < settings.length; at += 6) {
      if (settings.readUInt16BE(at) !== INITIAL_WINDOW_SETTING) continue;
      const window = settings.readUInt32BE(at + 2);
      for (const call of this.sending) call.window += window - this.initialWindow;
      this.initialWindow = window;
    }
    this.send(FRAME.settings, FLAG.ack, 0, Buffer.alloc(0));
  }

  /** Sends as much as the server's flow-control windows allow. */
  private sendBodies(): void {
    for (const call of this.sending) {
      if (this.window <= 0) return;
      while (call.unsent.length > 0 && Math.min(call.window, this.window) > 0) {
        const piece = call.unsent.subarray(0, Math.min(MAX_FRAME_BYTES, call.window, this.window));
        call.unsent = call.unsent.subarray(piece.length);
        call.window -= piece.length;
        this.window -= piece.length;
        this.send(FRAME.data, call.unsent.length === 0 ? FLAG.endStream : 0, call.id, piece);
      }
      if (call.unsent.length === 0) this.sending.delete(call);
    }
  }

  /** All frames of one turn of the event loop are sent in one write. */
  private send(type: number, flags: number, id: number, payload: Buffer): void {
    const head = Buffer.allocUnsafe(HEAD_BYTES);
    head.writeUInt32BE(id, head.writeUInt8(flags, head.writeUInt8(type, head.writeUIntBE(payload.length, 0, 3))));
    this.outgoing.push(head, payload);
    if (this.isFlushDue) return;
    this.isFlushDue = true;
    setImmediate(() => {
      this.socket.write(Buffer.concat(this.outgoing));
      [this.outgoing, this.isFlushDue] = [[], false];
    });
  }
}

/** HPACK literals without indexing (RFC 7541, section 6.2.2); every text is shorter than 127 bytes. */
function encodeHeaders(scheme: 'http' | 'https', path: string): Buffer {
  const headers = { ':method': 'POST', ':scheme': scheme, ':path': path, ':authority': 'localhost' };
  const literal = (text: string): string => String.fromCharCode(text.length) + text;
  const fields = Object.entries({ ...headers, 'content-type': 'application/grpc', te: 'trailers' });
  return Buffer.from(fields.map(([name, value]) => `\0${literal(name)}${literal(value)}`).join(''), 'latin1');
}

function u32(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeUInt32BE(value);
  return bytes;
}
