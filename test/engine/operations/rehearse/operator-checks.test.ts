import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import https from 'node:https';
import net from 'node:net';
import path from 'node:path';
import type { ClusterKind } from '../../../../src/engine/live/cluster.ts';
import type { Connection, PemTexts } from '../../../../src/engine/live/connection.ts';
import { isPortOpen } from '../../../../src/engine/live/probes.ts';
import { type CheckTarget, withOperatorChecks } from '../../../../src/engine/operations/rehearse/operator-checks.ts';
import { productNamed } from '../../../../src/engine/products/index.ts';
import { issueMember, makeAuthority } from '../../../../src/engine/raft/adapters/certificates.ts';
import { freePorts } from '../../../../src/engine/system/free-ports.ts';
import type { Route } from '../../../../src/engine/system/route.ts';
import { waitUntil } from '../../../../src/engine/system/wait.ts';
import { etcdMissing } from '../../../helpers/etcd-server.ts';
import { hashicorpBinary } from '../../../helpers/hashicorp-servers.ts';
import { skipWithout } from '../../../helpers/skip-without.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

const NAME = 'spare.invalid';
const portOf = (server: net.Server): number => (server.address() as net.AddressInfo).port;

/** Leads `spare.invalid:<port>` to that port on the loopback, as a tunnel does. */
const TUNNEL: Route = {
  dial: (address) => Promise.resolve(address.replace(NAME, '127.0.0.1')),
  certificateName: () => null,
};

function check(kind: ClusterKind, given: Partial<Connection>, command: string, more: Partial<CheckTarget> = {}) {
  const connection = { endpoints: [], clusterId: null, tls: null, ...given };
  return withOperatorChecks({ product: productNamed(kind), connection, ...more }, (runCheck) =>
    runCheck(command, { timeoutMs: 30_000 }),
  );
}

async function assertPasses(...words: Parameters<typeof check>): Promise<void> {
  const { ok, detail } = await check(...words);
  assert.equal(ok, true, detail);
}

describe("an operator's checks", function () {
  this.timeout(120_000);
  const shell = { ...process.env };
  let directory: string;
  let tls: PemTexts & { ca: string; certificate: string; key: string };
  /** Stands for production, and counts the connections that reach it. */
  let decoy: net.Server;
  let reached = 0;
  const at = (name: string): string => path.join(directory, name);

  before(async () => {
    directory = temporaryDirectory('checks-');
    const authority = await makeAuthority('spares');
    const issued = await issueMember(authority, { clusterId: 'spares', memberId: 'spare', hosts: [NAME] });
    tls = { ca: authority.certificatePem, certificate: issued.certificatePem, key: issued.privateKeyPem };
    for (const [name, text] of Object.entries(tls)) fs.writeFileSync(at(name), text);
    decoy = net.createServer((socket) => {
      reached += 1;
      socket.destroy();
    });
    await once(decoy.listen(0, '127.0.0.1'), 'listening');
  });
  beforeEach(() => {
    reached = 0;
    const url = `http://127.0.0.1:${portOf(decoy)}`;
    const names = ['ADDR', 'AGENT_ADDR', 'PROXY_ADDR', 'HTTP_PROXY'].flatMap((name) => [
      `VAULT_${name}`,
      `BAO_${name}`,
    ]);
    for (const name of [...names, 'ETCDCTL_ENDPOINTS', 'RAFT_INSPECTOR_ENDPOINTS', 'https_proxy', 'http_proxy'])
      process.env[name] = url;
    Object.assign(process.env, { VAULT_TLS_SERVER_NAME: 'production.invalid', no_proxy: '', NO_PROXY: '' });
  });
  afterEach(() => {
    for (const name of Object.keys(process.env)) delete process.env[name];
    Object.assign(process.env, shell);
    assert.equal(reached, 0, 'a check reached the cluster that the shell names');
  });
  after(() => {
    decoy.close();
    fs.rmSync(directory, { recursive: true });
  });

  it('do not inherit a profile, a practice cluster, a discovery or a region', async () => {
    Object.assign(process.env, { RAFT_INSPECTOR_PROFILE: 'production', RAFT_INSPECTOR_LAB: '/lab' });
    Object.assign(process.env, { ETCDCTL_DISCOVERY_SRV: 'production.invalid', NOMAD_REGION: 'production' });
    const endpoints = ['http://127.0.0.1:1'];
    await assertPasses(
      'etcd',
      { endpoints },
      'test -z "$RAFT_INSPECTOR_PROFILE$RAFT_INSPECTOR_LAB$ETCDCTL_DISCOVERY_SRV"',
    );
    await assertPasses('nomad', { endpoints }, 'test -z "$NOMAD_REGION"');
  });

  it("keep the namespace and the separate password of the operator's own cluster", async () => {
    Object.assign(process.env, { VAULT_NAMESPACE: 'team', ETCDCTL_USER: 'root', ETCDCTL_PASSWORD: 'a:b' });
    const own = { endpoints: ['http://127.0.0.1:1'], scope: {}, user: { name: 'root', password: 'a:b' } };
    await assertPasses('vault', own, 'test "$VAULT_NAMESPACE" = team');
    await assertPasses('vault', { endpoints: own.endpoints }, 'test -z "$VAULT_NAMESPACE"');
    await assertPasses('etcd', own, 'test "$ETCDCTL_USER $ETCDCTL_PASSWORD" = "root a:b"');
  });

  it('end when their signal is aborted', async () => {
    const connection = { endpoints: ['127.0.0.1:1'], clusterId: null, tls: null };
    const { ok, detail } = await withOperatorChecks({ product: productNamed('etcd'), connection }, (runCheck) =>
      runCheck('sleep 100', { timeoutMs: 100_000, signal: AbortSignal.timeout(100) }),
    );
    assert.deepEqual([ok, detail], [false, '--check sleep 100: SIGKILL']);
  });

  it("get the embedded engine's key only while they run", async () => {
    const command = `cmp "$RAFT_INSPECTOR_KEY" ${at('key')} && printf %s "$RAFT_INSPECTOR_CERT" > ${at('named')}`;
    const onDisk = 'grep -rq "PRIVATE KEY" "$(dirname "$RAFT_INSPECTOR_CERT")"';
    const connection = { endpoints: [`${NAME}:1`], tls, route: TUNNEL };
    await assertPasses('native', connection, process.platform === 'linux' ? `${command} && ! ${onDisk}` : command);
    assert.equal(fs.existsSync(path.dirname(fs.readFileSync(at('named'), 'utf8'))), false);
  });

  describe('on a real etcd that demands certificates, and whose own does not name the loopback', () => {
    let server: ChildProcess | undefined;
    let port: number;
    const routed = () => ({ endpoints: [`https://${NAME}:${port}`], tls, route: TUNNEL });

    before(async function () {
      skipWithout(this, etcdMissing());
      const [client = 0, peer = 0] = await freePorts(2);
      port = client;
      const [url, peerUrl] = [`https://127.0.0.1:${client}`, `http://127.0.0.1:${peer}`];
      const flags = Object.entries({
        'data-dir': at('data'),
        'listen-client-urls': url,
        'advertise-client-urls': url,
        'listen-peer-urls': peerUrl,
        'initial-advertise-peer-urls': peerUrl,
        'initial-cluster': `default=${peerUrl}`,
        'cert-file': at('certificate'),
        'key-file': at('key'),
        'trusted-ca-file': at('ca'),
        'client-cert-auth': 'true',
      }).map(([name, value]) => `--${name}=${value}`);
      server = spawn('etcd', flags, { stdio: 'ignore', timeout: 300_000 });
      assert.ok(
        await waitUntil(() => isPortOpen(`127.0.0.1:${client}`, AbortSignal.timeout(1000)), { timeoutMs: 60_000 }),
      );
    });
    after(async () => {
      if (server?.kill('SIGKILL')) await once(server, 'exit');
    });

    it("lead etcdctl through the tunnel, without the host's key", async () => {
      const command = `etcdctl --dial-timeout 20s put a b && etcdctl get a | grep -x b && ! cmp "$ETCDCTL_KEY" ${at('key')}`;
      await assertPasses('etcd', routed(), command);
    });

    it('lead etcdctl to a server that needs --tls-server-name', async () => {
      await assertPasses('etcd', { endpoints: [`127.0.0.1:${port}`], tls, serverName: NAME }, 'etcdctl get a');
    });

    it('admit no client that lacks the key', async () => {
      const curl = 'curl -fsS "$ETCDCTL_ENDPOINTS/version"';
      await assertPasses('etcd', routed(), `${curl} --cert "$ETCDCTL_CERT" --key "$ETCDCTL_KEY"`);
      const other = `openssl req -x509 -newkey ed25519 -nodes -subj "/CN=raft-inspector relay" -keyout ${at('k')} -out ${at('c')}`;
      for (const command of [curl, `${other} 2>/dev/null; ${curl} --cert ${at('c')} --key ${at('k')}`])
        assert.match((await check('etcd', routed(), command)).detail, /did not show the certificate/);
    });

    it('refuse a server with another name, and say so', async () => {
      const connection = { ...routed(), serverName: 'other.invalid' };
      const { ok, detail } = await check('etcd', connection, 'etcdctl --command-timeout 2s get a');
      assert.equal(ok, false);
      assert.match(detail, /no connection to https:\/\/spare\.invalid.*other\.invalid/);
    });

    it("keep the shell's own certificate, and accept flags on the operator's own cluster only", async () => {
      Object.assign(process.env, { ETCDCTL_CERT: at('certificate'), ETCDCTL_KEY: at('key') });
      const command = `test "$ETCDCTL_KEY" = ${at('key')} && etcdctl --endpoints="$ETCDCTL_ENDPOINTS" get a`;
      await assertPasses('etcd', routed(), command, { isOwnCluster: true });
      const asReleased = `test "$RAFT_INSPECTOR_ENDPOINTS" = ${routed().endpoints.join(',')}`;
      await assertPasses('etcd', routed(), asReleased, { isOwnCluster: true });
      const elsewhere = `etcdctl --endpoints 127.0.0.1:${portOf(decoy)} put a b`;
      assert.match((await check('etcd', routed(), elsewhere)).detail, /shadowed by corresponding command-line flag/);
    });
  });

  describe('on a Vault standby that redirects to production', () => {
    const servers: https.Server[] = [];
    let vault: string;
    /** The index of the active server. */
    let active: number;
    const urls = (host = NAME): string[] => servers.map((server) => `https://${host}:${portOf(server)}`);

    before(async function () {
      const found = hashicorpBinary('vault');
      skipWithout(this, 'missing' in found ? found.missing : null);
      vault = 'binary' in found ? found.binary : '';
      for (const index of [0, 1]) {
        const server = https.createServer(
          { cert: tls.certificate, key: tls.key },
          ({ url = '', headers }, response) => {
            const isActive = index === active;
            const state = { initialized: true, sealed: false, standby: !isActive, version: '1.21.4', type: 'shamir' };
            const leader = { ha_enabled: true, is_self: isActive, leader_address: 'https://production.invalid' };
            if (url.startsWith('/v1/sys/')) response.end(JSON.stringify({ ...state, ...leader }));
            // The check itself moves the leadership.
            else if (url === '/step-down') response.end(String((active = 1 - active)));
            else if (isActive) response.end(JSON.stringify({ data: { token: headers['x-vault-token'] } }));
            else response.writeHead(307, { location: `https://127.0.0.1:${portOf(decoy)}${url}` }).end();
          },
        );
        await once(server.listen(0, '127.0.0.1'), 'listening');
        servers.push(server);
      }
    });
    after(() => servers.forEach((server) => server.close().closeAllConnections()));
    beforeEach(() => void (active = 1));
    const connection = () => ({ tls: { ca: tls.ca, certificate: null, key: null }, token: 'of-the-copy' });

    it('are turned towards the leader of the copy, with any client', async () => {
      const command =
        `curl -fsS "$VAULT_ADDR/step-down" && ${vault} read -field token secret/a | grep -x of-the-copy && ` +
        'curl -fsSL "$VAULT_ADDR/v1/secret/a"';
      await assertPasses('vault', { ...connection(), endpoints: urls(), route: TUNNEL }, command);
    });

    it('fail if no server of the copy leads', async () => {
      active = -1;
      const command = `VAULT_MAX_RETRIES=0 ${vault} read secret/a`;
      const { detail } = await check('vault', { ...connection(), endpoints: urls(), route: TUNNEL }, command);
      assert.match(detail, /exit 2.*none of the cluster leads/s);
    });

    it('begin at the leader without a tunnel, and follow no redirect', async () => {
      const direct = { ...connection(), endpoints: urls('127.0.0.1'), serverName: NAME };
      await assertPasses('vault', direct, `${vault} read secret/a`);
      active = -1;
      assert.equal((await check('vault', direct, `${vault} read -field token secret/a`)).ok, false);
    });
  });
});
