import assert from 'node:assert/strict';
import https from 'node:https';
import type net from 'node:net';
import { openHosts } from '../../../../src/cli/flags/hosts.ts';
import { HostError } from '../../../../src/engine/sites/host.ts';
import type { Connection } from '../../../../src/engine/live/connection.ts';
import { readSettings } from '../../../../src/engine/sites/settings/read-settings.ts';
import { productNamed } from '../../../../src/engine/products/index.ts';
import { issueMember, makeAuthority } from '../../../../src/engine/raft/adapters/certificates.ts';
import { HttpClient } from '../../../../src/engine/system/http.ts';
import { accessThroughHosts, type ReachedServer } from '../../../../src/engine/sites/servers/access.ts';
import { configuredHosts } from '../../../helpers/configured-host.ts';
import { onlyOnLinux, HOST_SCRIPTS } from '../../../helpers/linux-only.ts';

const NOTHING: Connection = { endpoints: [], clusterId: null, tls: null };

describe('access through hosts', () => {
  onlyOnLinux(HOST_SCRIPTS);
  const configured = configuredHosts();

  async function serverOf(kind: string, text: string, more: Record<string, string> = {}): Promise<ReachedServer> {
    const file = { etcd: 'etcd.env', native: 'member.yaml' }[kind] ?? 'server.hcl';
    const machine = configured({ [file]: text, ...more });
    const { settings, locate } = await readSettings(machine.at(file));
    return { host: machine.host, product: productNamed(kind), settings, locate, foundIn: file };
  }

  const etcd = (listen: string, advertise: string): string =>
    `ETCD_LISTEN_CLIENT_URLS=${listen}\nETCD_ADVERTISE_CLIENT_URLS=${advertise}\n`;
  const vault = (api: string): string =>
    `listener "tcp" { address = "0.0.0.0:8200" }\napi_addr = "${api}"\ncluster_addr = "https://v1.test:8201"`;
  const ENDPOINTS = [
    ['etcd', 'ETCD_NAME=a\n', 'http://db-1:2379'],
    ['etcd', etcd('http://127.0.0.1:2379,https://0.0.0.0:2479', 'https://e1.test:2479'), 'https://e1.test:2479'],
    ['etcd', etcd('https://[2001:db8::1]:2379', 'https://[2001:db8::1]:2379'), 'https://[2001:db8::1]:2379'],
    ['etcd', etcd('https://127.0.0.1:2379', 'https://e1.test:2379'), 'https://db-1:2379'],
    ['consul', 'server = true', 'http://db-1:8500'],
    [
      'consul',
      'ports { http = -1\n https = 8501 }\nclient_addr = "0.0.0.0"\nbind_addr = "192.0.2.1"',
      'https://192.0.2.1:8501',
    ],
    ['nomad', 'bind_addr = "{{ GetPrivateIP }}"\nports { http = 5656 }\ntls { http = true }', 'https://db-1:5656'],
    ['vault', vault('https://v1.test:8200'), 'https://v1.test:8200'],
    ['vault', vault('https://balancer.test'), 'https://v1.test:8200'],
    ['vault', 'listener "tcp" { tls_disable = 1 }', 'http://db-1:8200'],
    ['vault', `listener "tcp" { tls_disable = 1 }\n${vault('https://v1.test:8200')}`, 'https://v1.test:8200'],
    ['native', 'member: { id: n1, listen: "0.0.0.0:7001", advertise: "n1.test:7001" }', 'n1.test:7001'],
  ] as const;

  it('takes the endpoint from the settings', async () => {
    for (const [kind, text, endpoint] of ENDPOINTS)
      assert.equal(accessThroughHosts(() => NOTHING).endpoint(await serverOf(kind, text)), endpoint, text);
  });

  it('keeps two servers apart that advertise one address', async () => {
    const access = accessThroughHosts(() => NOTHING);
    const first = await serverOf('etcd', etcd('http://0.0.0.0:2379', 'http://balancer.test:2379'));
    const second = { ...first, host: { ...first.host, name: 'db-2' } };
    assert.notEqual(access.endpoint(first), access.endpoint(second));
  });

  it('says so if a server has no TCP port', async () => {
    const server = await serverOf('consul', 'addresses { http = "unix:///run/consul.sock" }');
    await assert.rejects(accessThroughHosts(() => NOTHING).open([server]), /db-1 name no TCP port/);
  });

  it('counts no voter as silent if the host cannot be asked', async () => {
    const server = await serverOf('etcd', 'ETCD_NAME=a\n');
    const reach = () => Promise.reject(new HostError('db-1', 'forwarding', 'no forwarding', ''));
    const voters = [{ id: '1', name: 'b', addresses: ['http://127.0.0.1:1'], clientAddresses: [] }];
    const lives = async (from: ReachedServer): Promise<string[]> => {
      const ask = await accessThroughHosts(() => NOTHING).askOthersFrom(from);
      return (await ask({ store: 'etcd', product: 'etcd', clusterId: 'a', voters, timeoutMs: 1000 })).map(
        ({ life }) => life,
      );
    };
    assert.deepEqual(await lives(server), ['silent']);
    assert.deepEqual(await lives({ ...server, host: { ...server.host, reach } }), ['unidentified']);
  });

  it('refuses a host that is named twice', async () => {
    await assert.rejects(openHosts({ host: ['a,b', 'ops@A'] }, {}), /the host A is named twice/);
    assert.equal(await openHosts({}, {}), null);
  });

  describe('with TLS', () => {
    // A stand-in that only shows a certificate.
    let standIn: https.Server;
    let port: number;
    let files: Record<string, string>;
    let otherCa: string;
    before(async () => {
      const authority = await makeAuthority('one');
      otherCa = (await makeAuthority('two')).certificatePem;
      const issue = (memberId: string) => issueMember(authority, { clusterId: 'one', memberId, hosts: ['right.test'] });
      const [own, check] = await Promise.all([issue('own'), issue('check')]);
      files = {
        'ca.crt': authority.certificatePem,
        'server.crt': own.certificatePem,
        'server.key': own.privateKeyPem,
        'healthcheck-client.crt': check.certificatePem,
        'healthcheck-client.key': check.privateKeyPem,
      };
      standIn = https.createServer({ cert: own.certificatePem, key: own.privateKeyPem }, (_, answer) =>
        answer.end('hello'),
      );
      await new Promise<void>((resolve) => standIn.listen(0, '127.0.0.1', resolve));
      ({ port } = standIn.address() as net.AddressInfo);
    });
    after(() => standIn.close());

    const secured = (name: string, ca = 'ETCD_TRUSTED_CA_FILE=@/ca.crt\n'): Promise<ReachedServer> =>
      serverOf(
        'etcd',
        `${etcd(`https://0.0.0.0:${port}`, `https://${name}:${port}`)}ETCD_CERT_FILE=@/server.crt\nETCD_KEY_FILE=@/server.key\n${ca}`,
        files,
      );
    const connect = (server: ReachedServer, given = NOTHING) => accessThroughHosts(() => given).connection([server]);
    const greeting = async ({ endpoints, tls, route }: Connection): Promise<string> =>
      (await new HttpClient({ tls, route }).ask(`${endpoints[0]}/`, { timeoutMs: 20_000 })).body;

    it('checks the certificate against the advertised name, and not against the tunnel', async () => {
      assert.equal(await greeting(await connect(await secured('right.test'))), 'hello');
      await assert.rejects(greeting(await connect(await secured('wrong.test'))), /for another name/);
    });

    it('trusts the certificate in the settings if they name no authority, and then reads no key', async () => {
      const connection = await connect(await secured('right.test', ''));
      assert.deepEqual([await greeting(connection), connection.tls?.key], ['hello', null]);
    });

    it('finds the port of a server whose address is a template', async () => {
      const text = `bind_addr = "{{ GetPrivateIP }}"\nports { http = ${port} }\ntls { http = true\n cert_file = "@/server.crt" }`;
      assert.equal(await greeting(await connect(await serverOf('nomad', text, files))), 'hello');
    });

    it("prefers the operator's certificates, and then the host's client certificate", async () => {
      const server = await secured('right.test');
      assert.equal((await connect(server)).tls?.key, files['healthcheck-client.key']);
      const tls = { ca: otherCa, certificate: files['server.crt']!, key: files['server.key']! };
      const connection = await connect(server, { ...NOTHING, tls });
      assert.deepEqual(connection.tls, tls);
      await assert.rejects(greeting(connection), /authority not known/);
    });
  });
});
