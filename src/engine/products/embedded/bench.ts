import fs from 'node:fs';
import path from 'node:path';
import { issueClient, type IssuedCertificate, issueMember, makeAuthority } from '../../raft/adapters/certificates.ts';
import { freePorts } from '../../raft/adapters/free-ports.ts';
import { KvClient } from '../../raft/client/kv-client.ts';
import { RaftClient } from '../../raft/client/raft-client.ts';
import { readNodeConfig } from '../../raft/node/config.ts';
import { initMember } from '../../raft/node/init.ts';
import type { NodeStatus } from '../../raft/ports/node-api.ts';
import type { ChildServer } from '../../live/servers/child-server.ts';
import { type Program, runNativeMember } from './server.ts';
import { type BenchCluster, CALL_MS, type ReadConsistency, START_MS } from '../../live/servers/bench-cluster.ts';

const CLUSTER_ID = 'bench';

export interface NativeBenchOptions {
  readonly program: Program;
  readonly version: string;
  /** An empty directory; the caller removes it. */
  readonly directory: string;
  readonly nodes: number;
  /** More keys for the configuration of each member. */
  readonly settings?: object;
}

/** Members as in production: mutual TLS, default settings, and none of the proxies of a practice cluster. */
export class NativeBench implements BenchCluster {
  readonly software: string;
  private readonly servers: ChildServer[] = [];
  private readonly kv: KvClient;

  private constructor(
    private readonly options: NativeBenchOptions,
    private readonly addresses: readonly string[],
    readonly client: RaftClient,
  ) {
    this.software = `raft-inspector ${options.version}`;
    this.kv = new KvClient(client);
  }

  static async start(options: NativeBenchOptions): Promise<NativeBench> {
    const { directory, nodes, settings } = options;
    const addresses = (await freePorts(nodes)).map((port) => `127.0.0.1:${port}`);
    const initialMembers = addresses.map((address, at) => ({ id: idOf(at), address }));
    const authority = await makeAuthority('benchmark');
    const pemsOf = ({ certificatePem: certificate, privateKeyPem: key }: IssuedCertificate) => ({
      ca: authority.certificatePem,
      certificate,
      key,
    });
    for (const { id, address } of initialMembers) {
      const pems = pemsOf(await issueMember(authority, { clusterId: CLUSTER_ID, memberId: id, hosts: ['127.0.0.1'] }));
      for (const [ending, text] of Object.entries(pems))
        fs.writeFileSync(path.join(directory, `${id}.${ending}`), text);
      const tls = { ca: `${id}.ca`, cert: `${id}.certificate`, key: `${id}.key` };
      const own = { clusterId: CLUSTER_ID, member: { id }, dataDir: id, listen: address, initialMembers, tls };
      const file = path.join(directory, `${id}.json`);
      fs.writeFileSync(file, JSON.stringify({ ...own, ballastBytes: 0, ...settings }));
      await initMember(readNodeConfig(file));
    }
    const tls = pemsOf(await issueClient(authority, { clusterId: CLUSTER_ID, name: 'bench' }));
    const cluster = new NativeBench(options, addresses, new RaftClient({ endpoints: addresses, tls }));
    await Promise.all(addresses.map((_, at) => cluster.restart(at)));
    return cluster;
  }

  get pids(): number[] {
    return this.servers.map(({ pid }) => pid);
  }

  put(key: Uint8Array, value: Uint8Array, timeoutMs: number): Promise<unknown> {
    return this.kv.put(key, value, { timeoutMs });
  }

  async get(key: Uint8Array, kind: ReadConsistency): Promise<number> {
    return (await this.kv.get(key, { level: { kind }, timeoutMs: CALL_MS })).found?.value.length ?? 0;
  }

  async settledLeader(): Promise<number | null> {
    const statuses = await this.statuses();
    const views = new Set(statuses.map(({ leader, appliedIndex }) => `${leader} ${appliedIndex}`));
    const leader = this.addresses.findIndex((_, at) => idOf(at) === statuses[0]?.leader);
    return statuses.length === this.addresses.length && views.size === 1 && leader >= 0 ? leader : null;
  }

  async eventLoopDelayMs(): Promise<number> {
    return Math.max(0, ...(await this.statuses()).map(({ eventLoopDelayMs }) => eventLoopDelayMs));
  }

  async kill(member: number): Promise<void> {
    await this.servers[member]?.kill();
  }

  async restart(member: number): Promise<void> {
    const { program, directory } = this.options;
    this.servers[member] = await runNativeMember(program, path.join(directory, `${idOf(member)}.json`), START_MS);
  }

  async close(): Promise<void> {
    this.client.close();
    await Promise.all(this.servers.map((server) => server.kill()));
  }

  private async statuses(): Promise<NodeStatus[]> {
    return (await this.client.statuses({ timeoutMs: CALL_MS })).flatMap(({ status }) => status ?? []);
  }
}

function idOf(member: number): string {
  return `n${member + 1}`;
}
