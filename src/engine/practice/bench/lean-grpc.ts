import http2 from 'node:http2';
import { toPlain } from '../../raft/adapters/grpc/bytes.ts';
import type { EtcdMethod } from '../../live/etcd/methods.ts';

const PREFIX_BYTES = 5;

/**
 * Unary gRPC calls straight over HTTP/2, in plain text. The gRPC library takes several times the processor time that
 * etcd needs to answer; on shared cores a benchmark would measure the library.
 */
export class LeanGrpc {
  private session: http2.ClientHttp2Session | null = null;

  constructor(private readonly url: string) {}

  call<Request, Response>(
    method: EtcdMethod<Request, Response>,
    request: Request,
    timeoutMs: number,
  ): Promise<Response> {
    const message = method.request.encode(request).finish();
    const framed = Buffer.allocUnsafe(PREFIX_BYTES + message.length);
    framed.writeUInt8(0, 0);
    framed.writeUInt32BE(message.length, 1);
    framed.set(message, PREFIX_BYTES);
    return new Promise((resolve, reject) => {
      const headers = { ':method': 'POST', ':path': method.path, 'content-type': 'application/grpc', te: 'trailers' };
      const stream = this.open().request(headers);
      const timer = setTimeout(() => stream.close(http2.constants.NGHTTP2_CANCEL), timeoutMs);
      const pieces: Buffer[] = [];
      let isOk = false;
      stream.on('data', (piece: Buffer) => pieces.push(piece));
      stream.on('trailers', (trailers: http2.IncomingHttpHeaders) => (isOk = trailers['grpc-status'] === '0'));
      stream.on('error', reject);
      stream.on('close', () => {
        clearTimeout(timer);
        if (isOk) resolve(method.response.decode(toPlain(Buffer.concat(pieces).subarray(PREFIX_BYTES))));
        else reject(new Error(`${this.url} did not answer ${method.path}`));
      });
      stream.end(framed);
    });
  }

  close(): void {
    this.session?.destroy();
  }

  private open(): http2.ClientHttp2Session {
    // What ends the session also ends each of its calls, and is reported there.
    if (this.session === null || this.session.closed || this.session.destroyed)
      this.session = http2.connect(this.url).on('error', () => undefined);
    return this.session;
  }
}
