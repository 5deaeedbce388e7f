import net from 'node:net';

export interface Answer {
  readonly status: number;
  readonly index: number;
}

/**
 * A load generator's HTTP/1.1: one request at a time on connections that stay open, bodies counted and not read. Node's
 * own client takes more processor time than the server that is measured, on the same cores.
 */
export class LeanHttp {
  private readonly idle = new Map<number, net.Socket[]>();

  /** Every answer must state its Content-Length. */
  ask(port: number, method: string, place: string, body?: unknown): Promise<Answer> {
    const idle = this.idle.get(port) ?? [];
    this.idle.set(port, idle);
    while (idle.at(-1)?.destroyed) idle.pop();
    const socket = idle.pop() ?? net.connect({ host: '127.0.0.1', port, noDelay: true });
    const text = body === undefined ? '' : JSON.stringify(body);
    socket.write(
      `${method} ${place} HTTP/1.1\r\nhost: bench\r\ncontent-length: ${Buffer.byteLength(text)}\r\n\r\n${text}`,
    );
    return new Promise((resolve, reject) => {
      let [head, bytes] = ['', 0];
      const take = (piece: Buffer): void => {
        bytes += piece.length;
        if (head.length < 512) head += piece.toString('latin1', 0, 512);
        const end = head.indexOf('\r\n\r\n');
        if (end < 0) return;
        const length = /content-length: (\d+)/i.exec(head)?.[1];
        if (length === undefined) return reject(new Error(head));
        if (bytes < end + 4 + Number(length)) return;
        idle.push(socket.off('data', take).off('error', reject));
        resolve({ status: Number(head.slice(9, 12)), index: Number(/x-index: (\d+)/.exec(head)?.[1]) });
      };
      socket.on('data', take).on('error', reject);
    });
  }

  close(): void {
    for (const socket of [...this.idle.values()].flat()) socket.destroy();
  }
}
