import assert from 'node:assert/strict';
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import { HttpClient, NoAnswerError } from '../../../src/engine/system/http.ts';
import { localHttp } from '../../helpers/local-http.ts';

describe('HttpClient', () => {
  let server: http.Server;
  let url = '';
  let connections = 0;
  beforeEach(async () => {
    connections = 0;
    server = http.createServer((request, response) =>
      request.url === '/cut' ? request.destroy() : response.end('ok'),
    );
    server.on('connection', () => (connections += 1));
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  });
  afterEach(() => {
    server.close();
    server.closeAllConnections();
  });

  for (const [isFrequent, expected] of [
    [false, 3],
    [true, 1],
  ] as const)
    it(
      isFrequent ? 'shares a connection between frequent requests' : 'opens a connection for each request',
      async () => {
        const client = new HttpClient();
        for (let left = 3; left > 0; left -= 1) await client.ask(url, { timeoutMs: 30_000, isFrequent });
        assert.equal(connections, expected);
      },
    );

  it('knows that a request on a shared connection may have arrived', async () => {
    const [client, request] = [new HttpClient(), { timeoutMs: 30_000, isFrequent: true }];
    await client.ask(url, request);
    await assert.rejects(client.ask(`${url}/cut`, request), (error) => error instanceof NoAnswerError && error.wasSent);
    assert.equal(connections, 1);
  });
});
