import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { PemTexts } from '../../src/engine/live/connection.ts';
import { HttpClient, type HttpRequest } from '../../src/engine/system/http.ts';
import { normalizeKeys, HEALTH, APIS } from '../../src/engine/products/hashicorp/live/api.ts';
import { ChildServer } from '../../src/engine/live/servers/child-server.ts';
import { freePorts } from '../../src/engine/system/free-ports.ts';
import { ROOT } from './cli.ts';
import { ClusterCertificates } from './cluster-certificates.ts';
import { consulBinary } from './consul-server.ts';
import { temporaryDirectory } from './temporary-directory.ts';

export type HashicorpProduct = 'consul' | 'nomad' | 'vault';

/** Where the program of a product is, or why it cannot be had here. */
export function hashicorpBinary(product: HashicorpProduct): { binary: string } | { missing: string } {
  return product === 'consul' ? consulBinary() : unpackedBinary(product, []);
}

/** A version to upgrade from. */
export function olderBinary(product: HashicorpProduct): { binary: string } | { missing: string } {
  return unpackedBinary(product, ['older']);
}

/** Vault 2. Only tests of the release tier may ask for it, because `.ci/run` does not download it. */
export function newerVault(): { binary: string } | { missing: string } {
  return unpackedBinary('vault', ['newer']);
}

function unpackedBinary(product: HashicorpProduct, words: string[]): { binary: string } | { missing: string } {
  try {
    const script = [path.join(ROOT, 'scripts/nomad-vault-binaries.sh'), ...words];
    const directory = execFileSync('sh', script, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] }).trim();
    return { binary: path.join(directory, product) };
  } catch (error) {
    const reason = ((error as { stderr?: string }).stderr ?? '').trim().split('\n').at(-1);
    return { missing: `${product} cannot be had (scripts/nomad-vault-binaries.sh: ${reason ?? ''})` };
  }
}

interface Ports {
  readonly http: number;
  readonly server: number;
  readonly serf: number;
}

/** What differs from three servers with the product's default settings. */
export interface ServerOptions {
  /** The number of servers that form the cluster. */
  readonly size?: number;
  /** The authority, where several clusters share one. */
  readonly certificates?: ClusterCertificates;
  /** Failures are noticed and servers are trusted within seconds, and autopilot removes no server. */
  readonly isQuick?: boolean;
  /** More lines for the storage block of Vault. */
  readonly storage?: string;
}

/** The last two settings keep a server healthy on a busy machine, and leave a dead one to the operator. */
const QUICK_AUTOPILOT = `autopilot {
  server_stabilization_time = "1s"
  last_contact_threshold = "5s"
  cleanup_dead_servers = false
}`;
const QUICK_VAULT =
  'performance_multiplier = 1\nautopilot_reconcile_interval = "1s"\nautopilot_update_interval = "1s"\n';

const READY_MS = 60_000;
const POLL_MS = 200;

/** Three real servers of one cluster on loopback, started and stopped one by one. */
export class HashicorpServers {
  readonly root = temporaryDirectory('raft-inspector-servers-');
  private readonly running = new Map<number, ChildServer>();
  /** Of Vault, which has no clusters without one, or of a Consul with access control. */
  token: string | null;
  private unsealKey = '';
  /** What a client shows to servers that use TLS. */
  private tls: PemTexts | null = null;

  private constructor(
    private readonly product: HashicorpProduct,
    private readonly binary: string,
    private readonly ports: readonly Ports[],
    token: string | null,
    private readonly options: ServerOptions,
  ) {
    this.token = token;
  }

  /**
   * @param token Of the operator of a Consul or Nomad that lets nobody else in. Nomad needs a UUID.
   * @param spare Servers that have a place and are not started yet.
   * @param transport With `tls`, clients and servers have to show a certificate of the cluster's authority.
   */
  static async start(
    product: HashicorpProduct,
    binary: string,
    token: string | null = null,
    spare = 0,
    transport: 'plain' | 'tls' = 'plain',
    options: ServerOptions = {},
  ): Promise<HashicorpServers> {
    const { size = 3 } = options;
    const free = await freePorts(3 * (size + spare));
    const ports = Array.from({ length: size + spare }, (_, at) => {
      const [http = 0, server = 0, serf = 0] = free.slice(3 * at);
      return { http, server, serf };
    });
    const servers = new HashicorpServers(product, binary, ports, token, options);
    try {
      if (transport === 'tls') await servers.writeCertificates();
      for (const at of servers.founders) await servers.run(at);
      if (product === 'vault') await servers.openVault();
      if (product === 'nomad' && token !== null) await servers.bootstrapAcl(token);
      await servers.until('a leader', async () => (await servers.voters()) === size);
      await servers.until('healthy servers', async () => (await servers.healthy()) === size);
    } catch (error) {
      await servers.end();
      throw error;
    }
    return servers;
  }

  get endpoints(): string[] {
    return this.ports.map(({ http }) => `${this.tls === null ? 'http' : 'https'}://127.0.0.1:${http}`);
  }

  /** The flags that name the client's certificates. */
  get tlsWords(): string[] {
    return ['--cacert', this.file('ca.crt'), '--cert', this.file('client.crt'), '--key', this.file('client.key')];
  }

  /** Where a server is reached by the others. */
  address(at: number): string {
    return `127.0.0.1:${this.ports[at]?.server ?? 0}`;
  }

  /** The data directory of a server. */
  directory(at: number): string {
    return path.join(this.root, `s${at + 1}`);
  }

  server(at: number): ChildServer | undefined {
    return this.running.get(at);
  }

  /** Replaces the certificate of one server. It reads the files again when it starts, and on SIGHUP. */
  writeCertificate(at: number, { certificate, key }: { certificate: string; key: string }): void {
    fs.writeFileSync(this.file(`s${at + 1}.crt`), certificate);
    fs.writeFileSync(this.file(`s${at + 1}.key`), key, { mode: 0o600 });
  }

  /** As a service manager does, in another version where one is given. A Vault is unsealed again. */
  async restart(at: number, binary = this.binary): Promise<void> {
    await this.running.get(at)?.stop();
    await this.run(at, binary);
    if (this.product === 'vault') await this.unseal(at);
  }

  async run(at: number, binary = this.binary): Promise<void> {
    const args = this.argumentsOf(at);
    const env = Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !/^(?:CONSUL|NOMAD|VAULT)_/.test(name)),
    );
    this.running.set(at, ChildServer.start(this.product, binary, args, { env }));
    await this.until(`an answer of server ${at + 1}`, async () => (await this.get(at, '/v1/agent/health')) !== 0);
  }

  async stop(at: number): Promise<void> {
    await this.running.get(at)?.kill();
    this.running.delete(at);
  }

  /** A server dies with its disk. Settles once the leader knows that it is down; autopilot leaves it to the operator. */
  async lose(at: number): Promise<void> {
    if (this.product !== 'vault') {
      const route = '/v1/operator/autopilot/configuration';
      const body = JSON.stringify({ ...(await this.call(0, route)), CleanupDeadServers: false });
      const reply = await this.fetch(`${this.endpoints[0] ?? ''}${route}`, { method: 'PUT', body });
      if (!reply.ok) throw new Error(`${route}: ${reply.status} ${await reply.text()}`);
    }
    await this.stop(at);
    fs.rmSync(this.directory(at), { recursive: true });
    await this.until('server that is seen to be down', async () => (await this.healthy()) === 2);
  }

  /** As `consul leave` does: the others drop it, and it ends by itself. */
  async leave(at: number): Promise<void> {
    const headers: Record<string, string> = this.token === null ? {} : { Authorization: `Bearer ${this.token}` };
    const reply = await this.fetch(`${this.endpoints[at] ?? ''}/v1/agent/leave`, { method: 'PUT', headers });
    if (!reply.ok) throw new Error(`leave: ${reply.status} ${await reply.text()}`);
    while (this.running.get(at)?.hasEnded === false) await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    this.running.delete(at);
  }

  async end(): Promise<void> {
    await Promise.all([...this.running.values()].map((server) => server.kill()));
    fs.rmSync(this.root, { recursive: true, force: true });
  }

  async call(at: number, route: string, body?: unknown): Promise<Record<string, unknown>> {
    // Consul and Vault both take it so.
    const headers: Record<string, string> = this.token === null ? {} : { Authorization: `Bearer ${this.token}` };
    const request = body === undefined ? { headers } : { method: 'PUT', headers, body: JSON.stringify(body) };
    const reply = await this.fetch(`${this.endpoints[at] ?? ''}${route}`, request);
    // 429 is how autopilot says that a server is unhealthy.
    if (!reply.ok && reply.status !== 429) throw new Error(`${route}: ${reply.status} ${await reply.text()}`);
    const text = await reply.text();
    return (text === '' ? {} : JSON.parse(text)) as Record<string, unknown>;
  }

  private get founders(): number[] {
    return Array.from({ length: this.options.size ?? 3 }, (_, at) => at);
  }

  private async bootstrapAcl(secret: string): Promise<void> {
    const request = { method: 'POST', body: JSON.stringify({ BootstrapSecret: secret }) };
    await this.until('first token', async () => {
      const reply = await this.fetch(`${this.endpoints[0] ?? ''}/v1/acl/bootstrap`, request);
      return reply.ok || (await reply.text()).includes('already done');
    });
  }

  private file(name: string): string {
    return path.join(this.root, name);
  }

  private async writeCertificates(): Promise<void> {
    const certificates = this.options.certificates ?? (await ClusterCertificates.make(this.product));
    const [server, client] = [await certificates.member('server'), await certificates.client('operator')];
    fs.writeFileSync(this.file('ca.crt'), server.ca);
    for (const [name, { certificate, key }] of Object.entries({ server, client })) {
      fs.writeFileSync(this.file(`${name}.crt`), certificate);
      fs.writeFileSync(this.file(`${name}.key`), key, { mode: 0o600 });
    }
    for (const at of this.ports.keys()) this.writeCertificate(at, server);
    this.tls = client;
  }

  /** Settings that name the authority, the certificate and the key, and `more`; empty without TLS. */
  private tlsSettings(at: number, names: readonly [ca: string, cert: string, key: string], ...more: string[]): string {
    const files = ['ca.crt', `s${at + 1}.crt`, `s${at + 1}.key`].map(
      (name, nth) => `${names[nth]} = "${this.file(name)}"`,
    );
    return this.tls === null ? '' : `${[...files, ...more].join('\n')}\n`;
  }

  /** The global `fetch` cannot show a client certificate. */
  private async fetch(
    url: string,
    { headers = {}, ...request }: { headers?: Record<string, string>; method?: string; body?: string } = {},
  ): Promise<Response> {
    const client = new HttpClient({ tls: this.tls, serverName: null, headers });
    const { status, body } = await client.ask(url, { ...request, timeoutMs: READY_MS } as HttpRequest);
    return new Response(body === '' ? null : body, { status });
  }

  private argumentsOf(at: number): string[] {
    const { http, server, serf } = this.ports[at] as Ports;
    const name = `s${at + 1}`;
    const data = this.directory(at);
    fs.mkdirSync(data, { recursive: true });
    if (this.product === 'consul')
      return [
        ...[
          'agent',
          '-server',
          `-bootstrap-expect=${this.founders.length}`,
          `-data-dir=${data}`,
          `-node=${name}`,
          '-bind=127.0.0.1',
        ],
        ...[
          '-client=127.0.0.1',
          `-http-port=${this.tls === null ? http : -1}`,
          `-server-port=${server}`,
          `-serf-lan-port=${serf}`,
        ],
        ...['-serf-wan-port=-1', '-dns-port=-1', '-grpc-port=-1', '-hcl=performance { raft_multiplier = 1 }'],
        '-hcl=disable_update_check = true',
        ...(this.options.isQuick
          ? [`-hcl=${QUICK_AUTOPILOT}`, '-hcl=gossip_lan { probe_interval = "500ms" probe_timeout = "300ms" }']
          : []),
        ...(this.tls === null
          ? []
          : [
              `-hcl=ports { https = ${http} }`,
              `-hcl=${this.tlsSettings(at, ['ca_file', 'cert_file', 'key_file'], 'verify_incoming = true', 'verify_outgoing = true')}`,
            ]),
        ...this.ports.map((other) => `-retry-join=127.0.0.1:${other.serf}`),
        ...(this.token === null
          ? []
          : [
              `-hcl=acl { enabled = true default_policy = "deny" tokens { master = "${this.token}" agent = "${this.token}" } }`,
            ]),
      ];
    const file = path.join(this.root, `${name}.hcl`);
    fs.writeFileSync(file, this.product === 'nomad' ? this.nomadFile(at, data) : this.vaultFile(at, data));
    return this.product === 'nomad' ? ['agent', `-config=${file}`] : ['server', `-config=${file}`];
  }

  private nomadFile(at: number, data: string): string {
    const { http, server, serf } = this.ports[at] as Ports;
    const join = this.ports.map((other) => `"127.0.0.1:${other.serf}"`).join(', ');
    return [
      `data_dir = "${data}"`,
      'bind_addr = "127.0.0.1"',
      `name = "s${at + 1}"`,
      'disable_update_check = true',
      `tls {\n${this.tlsSettings(at, ['ca_file', 'cert_file', 'key_file'], 'http = true', 'rpc = true', 'verify_https_client = true')}}`,
      `ports {\n  http = ${http}\n  rpc = ${server}\n  serf = ${serf}\n}`,
      'advertise {\n  http = "127.0.0.1"\n  rpc = "127.0.0.1"\n  serf = "127.0.0.1"\n}',
      `server {\n  enabled = true\n  bootstrap_expect = ${this.founders.length}\n  server_join {\n    retry_join = [${join}]\n  }\n}`,
      'consul {\n  auto_advertise = false\n  server_auto_join = false\n  client_auto_join = false\n}',
      ...(this.token === null ? [] : ['acl {\n  enabled = true\n}']),
      ...(this.options.isQuick ? [QUICK_AUTOPILOT] : []),
    ].join('\n');
  }

  private vaultFile(at: number, data: string): string {
    const { http, server } = this.ports[at] as Ports;
    const asClient = this.tlsSettings(at, ['leader_ca_cert_file', 'leader_client_cert_file', 'leader_client_key_file']);
    const asServer = this.tlsSettings(
      at,
      ['tls_client_ca_file', 'tls_cert_file', 'tls_key_file'],
      'tls_require_and_verify_client_cert = true',
    );
    const join = this.endpoints
      .filter((_, other) => other !== at)
      .map((url) => `  retry_join {\n    leader_api_addr = "${url}"\n${asClient}  }`);
    return [
      `storage "raft" {\n  path = "${data}"\n  node_id = "s${at + 1}"\n${this.options.isQuick ? QUICK_VAULT : ''}${this.options.storage ?? ''}\n${join.join('\n')}\n}`,
      `listener "tcp" {\n  address = "127.0.0.1:${http}"\n  cluster_address = "127.0.0.1:${server}"\n  ${asServer || 'tls_disable = true'}\n}`,
      `api_addr = "${this.endpoints[at] ?? ''}"`,
      `cluster_addr = "https://127.0.0.1:${server}"`,
      'disable_mlock = true',
    ].join('\n');
  }

  /** A new Vault gets its keys from the first node; the others are opened with them. */
  private async openVault(): Promise<void> {
    const made = await this.call(0, '/v1/sys/init', { secret_shares: 1, secret_threshold: 1 });
    this.token = made['root_token'] as string;
    [this.unsealKey = ''] = made['keys'] as string[];
    await this.unseal(0);
    if (this.options.isQuick) {
      const settings = { server_stabilization_time: '1s' };
      const configure = () => this.call(0, '/v1/sys/storage/raft/autopilot/configuration', settings);
      await this.until('active node', () => configure().then(Boolean, () => false));
    }
    for (const at of this.founders.slice(1)) await this.unseal(at);
  }

  async unseal(at: number, withinMs = READY_MS): Promise<void> {
    await this.until(
      `server ${at + 1} unsealed`,
      async () => {
        try {
          return (await this.call(at, '/v1/sys/unseal', { key: this.unsealKey }))['sealed'] === false;
        } catch {
          return false; // it has not heard of the others yet
        }
      },
      withinMs,
    );
  }

  private async voters(): Promise<number> {
    const route = this.product === 'vault' ? '/v1/sys/storage/raft/configuration' : '/v1/operator/raft/configuration';
    try {
      const answer = JSON.stringify(await this.call(0, route));
      return /"leader":\s*true/i.test(answer) ? [...answer.matchAll(/"voter":\s*true/gi)].length : 0;
    } catch {
      return 0;
    }
  }

  /** The leader's view of the others lags by seconds, and commands refuse a cluster that is not well by that view. */
  private async healthy(): Promise<number> {
    try {
      const { servers } = HEALTH.parse(normalizeKeys(await this.call(0, APIS[this.product].health)));
      return servers?.filter(({ healthy, isAlive }) => healthy && isAlive).length ?? 0;
    } catch {
      return 0;
    }
  }

  private async get(at: number, route: string): Promise<number> {
    try {
      return (await this.fetch(`${this.endpoints[at] ?? ''}${route}`)).status;
    } catch {
      return 0;
    }
  }

  private async until(what: string, holds: () => Promise<boolean>, withinMs = READY_MS): Promise<void> {
    const endsAt = performance.now() + withinMs;
    while (!(await holds())) {
      const ended = [...this.running.values()].find((server) => server.hasEnded);
      if (ended !== undefined || performance.now() > endsAt)
        throw new Error(
          `${this.product}: no ${what}: ${(ended ?? this.running.get(0))?.outputTail().slice(-500) ?? ''}`,
        );
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
  }
}
