import fs from 'node:fs';
import path from 'node:path';
import {
  type BenchCluster,
  type BenchTls,
  CALL_MS,
  type ReadConsistency,
  START_MS,
  type StartBench,
} from '../../live/servers/driver.ts';
import type { FoundProgram } from '../../live/servers/child-server.ts';
import { freePorts } from '../../system/free-ports.ts';
import { LeanGrpc } from './lean-grpc.ts';
import { METHODS } from './live/methods.ts';
import { findEtcd, startEtcd, type StartedEtcd } from './server.ts';

const ONE_KEY = { rangeEnd: new Uint8Array(0), limit: 0, revision: 0, keysOnly: false, countOnly: false };
/** The election timeouts of the embedded engine. etcd's own are a second or more. */
const COMPARABLE_TIMING = ['--heartbeat-interval', '30', '--election-timeout', '150'];

export async function openBench(): Promise<StartBench | null> {
  const etcd = await findEtcd();
  if (etcd === null) return null;
  return async (directory, { nodes, kind }, tls) => {
    const free = await freePorts(2 * nodes);
    const ports = free.slice(nodes).map((peer, at) => ({ client: free[at] ?? 0, peer }));
    const flags = [...(kind === 'election' ? COMPARABLE_TIMING : []), ...(tls ? writeTls(directory, tls.member) : [])];
    const cluster = new EtcdBench(etcd, directory, ports, flags, tls?.client);
    await Promise.all(ports.map((_, at) => cluster.restart(at)));
    return cluster;
  };
}

/** Writes the members' certificate, and returns the flags that make clients and peers show theirs. */
function writeTls(directory: string, { ca, certificate, key }: BenchTls['member']): string[] {
  const files = Object.entries({ 'trusted-ca-file': ca, 'cert-file': certificate, 'key-file': key });
  for (const [name, text] of files) fs.writeFileSync(path.join(directory, name), text, { mode: 0o600 });
  return ['--', '--peer-'].flatMap((prefix) => [
    `${prefix}client-cert-auth`,
    ...files.map(([name]) => `${prefix}${name}=${path.join(directory, name)}`),
  ]);
}

/** etcd servers. Calls go to the leader, and to the next member after a failure. */
class EtcdBench implements BenchCluster {
  readonly software: string;
  readonly snapshotClient = null;
  private readonly servers: StartedEtcd[] = [];
  private readonly clients: LeanGrpc[];
  private current = 0;

  constructor(
    private readonly etcd: FoundProgram,
    private readonly directory: string,
    private readonly ports: readonly StartedEtcd['ports'][],
    private readonly flags: readonly string[],
    private readonly tls: BenchTls['client'] | undefined,
  ) {
    this.software = `etcd ${etcd.version}${tls ? ' with TLS' : ''}`;
    this.clients = ports.map(({ client }) => new LeanGrpc(client, tls));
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
    const scheme = this.tls ? 'https' : 'http';
    this.servers[member] = await startEtcd({
      binary: this.etcd.binary,
      name: `e${member}`,
      dataDir: path.join(this.directory, `e${member}`),
      ports: this.ports[member],
      initialCluster: this.ports.map(({ peer }, at) => `e${at}=${scheme}://127.0.0.1:${peer}`).join(','),
      extra: this.flags,
      tls: this.tls,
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
