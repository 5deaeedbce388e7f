import path from 'node:path';
import { METHODS } from './live/methods.ts';
import { freePorts } from '../../raft/adapters/free-ports.ts';
import { startEtcd, type StartedEtcd } from './server.ts';
import { type BenchCluster, CALL_MS, type ReadConsistency, START_MS } from '../../live/servers/bench-cluster.ts';
import { LeanGrpc } from './lean-grpc.ts';

const ONE_KEY = { rangeEnd: new Uint8Array(0), limit: 0, revision: 0, keysOnly: false, countOnly: false };

export interface EtcdBenchOptions {
  readonly etcd: { readonly binary: string; readonly version: string };
  /** An empty directory; the caller removes it. */
  readonly directory: string;
  readonly nodes: number;
  /** More of each server's command line. */
  readonly extra?: readonly string[];
}

/** etcd servers without TLS. Calls go to the leader, and to the next member once one fails. */
export class EtcdBench implements BenchCluster {
  readonly software: string;
  private readonly servers: StartedEtcd[] = [];
  private readonly clients: LeanGrpc[];
  private current = 0;

  private constructor(
    private readonly options: EtcdBenchOptions,
    private readonly ports: readonly { readonly client: number; readonly peer: number }[],
  ) {
    this.software = `etcd ${options.etcd.version}`;
    this.clients = ports.map(({ client }) => new LeanGrpc(client));
  }

  static async start(options: EtcdBenchOptions): Promise<EtcdBench> {
    const free = await freePorts(2 * options.nodes);
    const ports = free.slice(options.nodes).map((peer, at) => ({ client: free[at] ?? 0, peer }));
    const cluster = new EtcdBench(options, ports);
    await Promise.all(ports.map((_, at) => cluster.restart(at)));
    return cluster;
  }

  get pids(): number[] {
    return this.servers.map(({ pid }) => pid);
  }

  async put(key: Uint8Array, value: Uint8Array, timeoutMs: number): Promise<void> {
    const asked = this.current;
    try {
      await this.client.call(METHODS.put, { key, value, lease: 0, prevKv: false }, timeoutMs);
    } catch (error) {
      this.current = (asked + 1) % this.clients.length;
      throw error;
    }
  }

  async get(key: Uint8Array, consistency: ReadConsistency): Promise<number> {
    const request = { ...ONE_KEY, key, serializable: consistency === 'stale' };
    return (await this.client.call(METHODS.range, request, CALL_MS)).kvs[0]?.value.length ?? 0;
  }

  async settledLeader(): Promise<number | null> {
    const statuses = await Promise.all(
      this.clients.map((client) => client.call(METHODS.status, {}, CALL_MS).catch(() => null)),
    );
    const views = new Set(statuses.map((status) => status && `${status.leader} ${status.raftIndex}`));
    const leader = statuses.findIndex((status) => status !== null && status.header?.memberId === status.leader);
    if (views.size > 1 || leader < 0) return null;
    return (this.current = leader);
  }

  eventLoopDelayMs(): Promise<null> {
    return Promise.resolve(null);
  }

  async kill(member: number): Promise<void> {
    await this.servers[member]?.kill();
  }

  async restart(member: number): Promise<void> {
    const { etcd, directory, extra } = this.options;
    this.servers[member] = await startEtcd({
      ...etcd,
      name: `e${member}`,
      dataDir: path.join(directory, `e${member}`),
      ports: this.ports[member],
      initialCluster: this.ports.map(({ peer }, at) => `e${at}=http://127.0.0.1:${peer}`).join(','),
      extra,
      readyMs: START_MS,
    });
  }

  async close(): Promise<void> {
    for (const client of this.clients) client.close();
    await Promise.all(this.servers.map((server) => server.kill()));
  }

  private get client(): LeanGrpc {
    return this.clients[this.current] as LeanGrpc;
  }
}
