import assert from 'node:assert/strict';
import dns from 'node:dns';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { pipeline } from 'node:stream';
import { mock } from 'node:test';
import tls from 'node:tls';
import { EXIT } from '../../../src/engine/errors.ts';
import { ChildServer } from '../../../src/engine/live/servers/child-server.ts';
import { issueMember, makeAuthority } from '../../../src/engine/raft/adapters/certificates.ts';
import { openProxyHop } from '../../../src/engine/sites/kubernetes/proxy-hop.ts';
import { freePorts } from '../../../src/engine/system/free-ports.ts';
import { until } from '../../helpers/lab.ts';
import { programMissing, skipWithout } from '../../helpers/skip-without.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';
import { isolationMissing } from '../../helpers/without-network.ts';
import { failure, LARGE, read, useMinio } from './bench.ts';

type Env = Record<string, string>;

/** Only the proxy knows this name, unless a test opens the direct way. */
const HOST = 'storage.test';
const { lookup } = dns;
const PASSWORD = 'hidden-word';
const ONCE = { AWS_MAX_ATTEMPTS: '1', RAFT_INSPECTOR_S3_TIMEOUT: '2s' };

describe('a bucket behind tinyproxy', () => {
  const bench = useMinio();
  const servers: net.Server[] = [];
  let directory: string;
  let proxy: ChildServer;
  let proxyPort: number;
  let identity: tls.TlsOptions;
  let secure: Env;
  let isDirectWayOpen: boolean;
  const at = (name: string) => path.join(directory, name);
  const proxyUrl = (password = PASSWORD) => `http://backup:${password}@127.0.0.1:${proxyPort}`;
  const countTunnels = () => fs.readFileSync(at('log'), 'utf8').match(/: CONNECT storage/g)?.length ?? 0;

  async function listen(server: net.Server): Promise<number> {
    servers.push(server);
    await once(server.listen(0, '127.0.0.1').unref(), 'listening');
    return (server.address() as net.AddressInfo).port;
  }
  const addTls = (port: number) =>
    listen(tls.createServer(identity, (socket) => pipeline(socket, net.connect(port, '127.0.0.1'), socket, () => {})));

  before(async function () {
    skipWithout(this, programMissing('tinyproxy', '-v') ?? isolationMissing());
    directory = temporaryDirectory('raft-inspector-proxy-');
    const authority = await makeAuthority('storage');
    const leaf = await issueMember(authority, { clusterId: 'c', memberId: 's3', hosts: [HOST, '127.0.0.1'] });
    identity = { cert: leaf.certificatePem, key: leaf.privateKeyPem };
    [proxyPort = 0] = await freePorts(1);
    fs.writeFileSync(at('ca.pem'), authority.certificatePem);
    fs.writeFileSync(at('hosts'), `127.0.0.1 ${HOST} other.test\n`);
    const settings = [
      `Port ${proxyPort}`,
      'Listen 127.0.0.1',
      `BasicAuth backup ${PASSWORD}`,
      `LogFile "${at('log')}"`,
    ];
    fs.writeFileSync(at('settings'), `${settings.join('\n')}\n`);
    const script = 'mount --bind hosts /etc/hosts && exec timeout 300 tinyproxy -d -c settings';
    proxy = ChildServer.start('tinyproxy', 'unshare', ['-rm', 'sh', '-c', script], { cwd: directory });
    await until('the proxy', async () => /Accepting connections/.test(fs.readFileSync(at('log'), { flag: 'a+' }) + ''));
  });
  beforeEach(async () => {
    secure = { AWS_ENDPOINT_URL_S3: `https://${HOST}:${await addTls(bench.proxy.port)}`, AWS_CA_BUNDLE: at('ca.pem') };
    isDirectWayOpen = false;
    mock.method(dns, 'lookup', (name: string, ...rest: any[]) => {
      if (isDirectWayOpen || net.isIP(name) !== 0) return Reflect.apply(lookup, dns, ['127.0.0.1', ...rest]);
      process.nextTick(rest.at(-1), Object.assign(new Error('unknown'), { code: 'ENOTFOUND' }));
    });
  });
  afterEach(() => {
    mock.restoreAll();
    for (const server of servers.splice(0)) server.close();
  });
  after(async () => {
    if (proxy === undefined) return;
    process.kill(proxy.pid);
    await until('the end of the proxy', async () => proxy.hasEnded);
    fs.rmSync(directory, { recursive: true });
  });

  async function assertWorks(env: Env, content = Buffer.from('a')): Promise<void> {
    const store = bench.open({ ...ONCE, ...env });
    assert.equal(await store.get('missing'), null);
    await store.put('a', [content]);
    assert.ok((await read(store, 'a'))?.equals(content));
  }

  /** The direct way has to be open. It is taken only after the advice has been followed. */
  async function assertNotBypassed(env: Env, message: RegExp): Promise<void> {
    const before = bench.proxy.seen.length;
    const error = await failure(bench.open({ ...ONCE, ...env }).put('a', [Buffer.from('a')]), EXIT.unreachable);
    assert.match(error.message, message);
    assert.doesNotMatch(error.message + error.hint, new RegExp(PASSWORD));
    assert.equal(bench.proxy.seen.length, before);
    const [, host = '', variable = ''] = /add (\S+) to (no_proxy)/i.exec(error.hint) ?? [];
    assert.match(error.hint, /NO_PROXY/);
    await assertWorks({ ...env, [variable]: host });
  }

  it('is reached with TLS, and one tunnel carries many requests', async () => {
    const before = countTunnels();
    await assertWorks({ ...secure, HTTPS_PROXY: proxyUrl(), RAFT_INSPECTOR_S3_TIMEOUT: '15s' }, LARGE);
    assert.ok(countTunnels() - before < bench.proxy.seen.length / 2);
  });

  it('is reached without TLS, and through a proxy that has TLS itself', async () => {
    await assertWorks({ AWS_ENDPOINT_URL_S3: `http://${HOST}:${bench.proxy.port}`, http_proxy: proxyUrl() });
    await assertWorks({ ...secure, https_proxy: `https://backup:${PASSWORD}@127.0.0.1:${await addTls(proxyPort)}` });
  });

  it('still needs a certificate for its name from a trusted authority', async () => {
    const otherName = { AWS_ENDPOINT_URL_S3: secure['AWS_ENDPOINT_URL_S3']!.replace(HOST, 'other.test') };
    for (const env of [{ AWS_CA_BUNDLE: '' }, otherName]) {
      const store = bench.open({ ...secure, ...ONCE, HTTPS_PROXY: proxyUrl(), ...env });
      assert.match((await failure(store.get('a'), EXIT.unreachable)).hint, /AWS_CA_BUNDLE/);
    }
    assert.deepEqual(bench.proxy.seen, []);
  });

  it('gets a role from STS in the same way', async () => {
    const { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret } = bench.minio.env;
    const role = 'role_arn = arn:aws:iam::123456789012:role/backup\nsource_profile = default';
    fs.writeFileSync(at('config'), `[default]\n${role}\naws_access_key_id = ${id}\naws_secret_access_key = ${secret}`);
    const keys = { AWS_ACCESS_KEY_ID: '', AWS_SECRET_ACCESS_KEY: '', AWS_CONFIG_FILE: at('config') };
    const env = { ...secure, ...keys, AWS_ENDPOINT_URL_STS: secure['AWS_ENDPOINT_URL_S3']! };
    await assertWorks({ ...env, HTTPS_PROXY: proxyUrl() });
    assert.equal(bench.proxy.seen[0]?.line, 'POST /');
    isDirectWayOpen = true;
    await assertNotBypassed({ ...env, HTTPS_PROXY: proxyUrl('wrong') }, /through the proxy .*HTTP 40[17]/);
  });

  it('uses the proxy also if there is a direct way, unless NO_PROXY names the server', async () => {
    isDirectWayOpen = true;
    const before = countTunnels();
    await assertWorks({ ...secure, HTTPS_PROXY: proxyUrl(), NO_PROXY: `example.test,${HOST}` });
    assert.equal(countTunnels(), before);
    await assertWorks({ ...secure, HTTPS_PROXY: proxyUrl() });
    assert.ok(countTunnels() > before);
  });

  it('shares its tunnels with the hop that kubectl takes', async () => {
    const hop = await openProxyHop(proxyUrl(), `http://${HOST}:${bench.proxy.port}`);
    const before = countTunnels();
    await assertWorks({ AWS_ENDPOINT_URL_S3: `http://${hop.address}` }).finally(() => hop.close());
    assert.ok(countTunnels() > before);
  });

  const forbid = (socket: net.Socket) => socket.resume().end('HTTP/1.1 403 Forbidden\r\n\r\n');
  const useless: Record<string, [() => string | Promise<string>, RegExp]> = {
    'is down': [() => `backup:${PASSWORD}@127.0.0.1:1`, /http:\/\/127.0.0.1:1 of HTTPS_PROXY.*ECONNREFUSED/],
    'rejects the login': [() => proxyUrl(`${PASSWORD}2`), /127.0.0.1:\d+ of HTTPS_PROXY.*HTTP 40[17]/],
    forbids: [async () => `127.0.0.1:${await listen(net.createServer(forbid))}`, /HTTP 403/],
    hangs: [async () => `127.0.0.1:${await listen(net.createServer((socket) => socket.resume()))}`, /in time/],
    'speaks SOCKS': [() => `socks5://backup:${PASSWORD}@127.0.0.1:1`, /HTTPS_PROXY, its value is not/],
  };
  for (const [fault, [locate, message]] of Object.entries(useless))
    it(`is not reached past a proxy that ${fault}, until NO_PROXY names it`, async () => {
      isDirectWayOpen = true;
      await assertNotBypassed({ ...secure, HTTPS_PROXY: await locate() }, message);
    });

  it('names the list in lower case if that is the one in use', async () => {
    isDirectWayOpen = true;
    await assertNotBypassed({ ...secure, HTTPS_PROXY: '127.0.0.1:1', no_proxy: 'a.test' }, /ECONNREFUSED/);
  });

  it('is not asked directly after it has denied a request from the proxy', async () => {
    isDirectWayOpen = true;
    bench.proxy.on(/./, (exchange) => exchange.reject(403, 'AccessDenied'));
    const error = await failure(bench.open({ ...secure, HTTPS_PROXY: proxyUrl() }).get('a'), EXIT.refused);
    assert.match(`${error.message} ${error.hint}`, /through the proxy .* NO_PROXY/);
    assert.equal(bench.proxy.seen.length, 1);
  });
});
