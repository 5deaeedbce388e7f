import assert from 'node:assert/strict';
import http from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import net, { type AddressInfo } from 'node:net';
import { openCluster } from '../../../src/cli/cluster/live-command.ts';
import { EtcdClient } from '../../../src/engine/products/etcd/live/etcd-client.ts';
import { METHODS } from '../../../src/engine/products/etcd/live/methods.ts';
import { ClusterCertificates } from '../../helpers/cluster-certificates.ts';

const SECRET = 'made-up-secret';

// The servers here are stand-ins that only record what reaches them.
describe('tokens and passwords on the network', () => {
  const servers: net.Server[] = [];
  let received = '';
  const listen = async (server: net.Server): Promise<string> => {
    servers.push(server);
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    return `127.0.0.1:${(server.address() as AddressInfo).port}`;
  };
  const record: http.RequestListener = (request, response) => {
    received += JSON.stringify(request.headers);
    response.writeHead(500).end();
  };
  const ownCertificate = async (): Promise<{ cert: string; key: string }> => {
    const { certificate, key } = await (await ClusterCertificates.make('other')).member('n1');
    return { cert: certificate, key };
  };
  /** A TLS server with a certificate of an unknown authority. It also records the bytes before they are decrypted. */
  const unknownTlsServer = async (): Promise<string> => {
    const port = Number((await listen(https.createServer(await ownCertificate(), record))).split(':')[1]);
    return listen(
      net.createServer((socket) => {
        const onward = net.connect(port, '127.0.0.1').on('error', () => socket.destroy());
        socket.on('data', (bytes) => (received += bytes.toString('latin1'))).on('error', () => onward.destroy());
        socket.pipe(onward).pipe(socket);
      }),
    );
  };
  const listMembers = async (kind: string, endpoint: string, env: Record<string, string>): Promise<string> => {
    const { cluster } = await openCluster({ 'cluster-kind': kind, endpoint: [endpoint] }, { env });
    return cluster.memberList({ timeoutMs: 10_000 }).then(String, (error: Error) => error.message);
  };
  beforeEach(() => (received = ''));
  afterEach(() => {
    for (const server of servers.splice(0)) server.close();
  });

  for (const [kind, variable] of [
    ['consul', 'CONSUL_HTTP_TOKEN'],
    ['nomad', 'NOMAD_TOKEN'],
    ['vault', 'VAULT_TOKEN'],
  ] as const) {
    it(`${kind}: an endpoint without a scheme that speaks TLS gets no token until it is verified`, async () => {
      assert.match(await listMembers(kind, await unknownTlsServer(), { [variable]: SECRET }), /--cacert/);
      assert.ok(received.length > 0 && !received.includes(SECRET));
    });

    it(`${kind}: an endpoint without a scheme that speaks plain HTTP still gets the token`, async () => {
      await listMembers(kind, await listen(http.createServer(record)), { [variable]: SECRET });
      assert.ok(received.includes(SECRET));
    });
  }

  it('CONSUL_HTTP_SSL keeps the token from a plain port, with or without http://', async () => {
    const address = await listen(http.createServer(record));
    for (const endpoint of [address, `http://${address}`])
      assert.match(
        await listMembers('consul', endpoint, { CONSUL_HTTP_TOKEN: SECRET, CONSUL_HTTP_SSL: 'true' }),
        /https:.*does not speak TLS/,
      );
    assert.equal(received, '');
  });

  it('etcd: with TLS endpoints, a plain address that a member announces gets no password', async () => {
    const plain = http2.createServer((request, response) => {
      received += request.url;
      request.on('data', (bytes) => (received += String(bytes))).on('end', () => response.writeHead(503).end());
    });
    const announced = `http://${await listen(plain)}`;
    const ask = async (named: string): Promise<void> => {
      const env = { ETCDCTL_USER: `root:${SECRET}` };
      const cluster = await (
        await openCluster({ 'cluster-kind': 'etcd', endpoint: [named] }, { env })
      ).through([announced]);
      await assert.rejects(cluster.memberList({ timeoutMs: 10_000 }));
      await cluster.close();
    };
    await ask('https://127.0.0.1:1');
    assert.ok(received.includes('Status') && !received.includes(SECRET), received);
    await ask(announced);
    assert.ok(received.includes(SECRET), 'an operator who names a plain endpoint has chosen that');
  });

  it('etcd: a client that accepts any host name sends no password', async () => {
    const { ca, certificate, key } = await (await ClusterCertificates.make('own')).member('n1');
    const address = await listen(
      http2.createSecureServer({ cert: certificate, key }, (request, response) => {
        received += request.url;
        response.writeHead(503).end();
      }),
    );
    const tls = { ca, certificate: null, key: null };
    const client = new EtcdClient({ tls, user: { name: 'root', password: SECRET }, anyHostName: true });
    await assert.rejects(client.call(address, METHODS.status, {}, 10_000));
    client.close();
    assert.equal(received, METHODS.status.path);
  });
});
