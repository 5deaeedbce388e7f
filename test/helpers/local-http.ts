import { once } from 'node:events';
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

/** A server on loopback that answers every request with JSON text. */
export async function localHttp(answer: (body: string) => string): Promise<{ url: string; close(): void }> {
  const server = http.createServer((request, response) => {
    text(request).then(
      (body) => response.setHeader('content-type', 'application/json').end(answer(body)),
      () => response.destroy(),
    );
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: () => server.close().closeAllConnections(),
  };
}
