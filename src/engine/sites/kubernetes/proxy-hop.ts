// `kubectl proxy` ignores the operator's proxy when it upgrades a connection, as a port-forward needs. Such a kubectl is
// therefore pointed at a private port, whose connections go through that proxy. TLS still ends at the API server.
import { once } from 'node:events';
import net from 'node:net';
import type { Duplex } from 'node:stream';
import { listenPrivately, type PrivateListener } from '../../system/private-listener.ts';
import { findProxy } from '../../system/proxy-variables.ts';
import { addressOf, splitAddress } from '../../system/route.ts';

const CONNECT_MS = 20_000;
const SOCKS_PORT = 1080;

/** @param proxy The URL of an HTTP or SOCKS5 proxy. */
export function openProxyHop(proxy: string, server: string): Promise<PrivateListener> {
  const address = addressOf(server);
  // Whether this server is exempt from the proxy has been decided already.
  const asHttp = /^socks5h?:/i.test(proxy) ? null : findProxy('https://any', { https_proxy: proxy });
  const dial = async (): Promise<Duplex> =>
    asHttp === null
      ? dialSocks(proxy, address)
      : (await import('../../system/proxy-agent.ts')).openTunnel(asHttp, address, CONNECT_MS);
  return listenPrivately((client) => {
    dial().then(
      (far) => {
        (far as net.Socket).unref().on('error', () => client.destroy());
        client
          .once('close', () => far.destroy())
          .pipe(far)
          .pipe(client);
      },
      () => client.destroy(),
    );
  });
}

/** RFC 1928, with the login of RFC 1929. */
async function dialSocks(proxy: string, address: string): Promise<Duplex> {
  const url = new URL(proxy);
  const at = splitAddress(url.host);
  const socket = net.connect({ host: at.host, port: at.port || SOCKS_PORT, noDelay: true });
  const signal = AbortSignal.timeout(CONNECT_MS);
  const read = async (bytes: number): Promise<Buffer> => {
    for (;;) {
      const got = socket.read(bytes) as Buffer | null;
      if (got !== null) return got;
      await once(socket, 'readable', { signal });
    }
  };
  const ask = async (request: readonly number[], bytes: number, expected = 0): Promise<Buffer> => {
    socket.write(Buffer.from(request));
    const answer = await read(bytes);
    if (answer[1] !== expected) throw new Error('the proxy refuses');
    return answer;
  };
  const counted = (text: string): number[] => [Buffer.byteLength(text), ...Buffer.from(text)];
  try {
    const method = url.username === '' ? 0 : 2;
    await ask([5, 1, method], 2, method);
    if (method === 2) await ask([1, ...[url.username, url.password].map(decodeURIComponent).flatMap(counted)], 2);
    const { host, port } = splitAddress(address);
    const [, , , type, length = 0] = await ask([5, 1, 0, 3, ...counted(host), port >> 8, port & 255], 5);
    // The rest of the address and the port that the proxy has bound.
    await read(type === 1 ? 5 : type === 4 ? 17 : length + 2);
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}
