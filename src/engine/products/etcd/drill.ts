import fs from 'node:fs';
import path from 'node:path';
import type { Connection } from '../../live/connection.ts';
import { EtcdCallError, EtcdClient } from './live/etcd-client.ts';
import { toEtcdFailure } from './live/etcd-failures.ts';
import { toEtcdStatus } from './live/merge-members.ts';
import { METHODS } from './live/methods.ts';
import { askOthersWith } from '../../workflows/connect/ask-others.ts';
import { openLiveCluster } from '../../workflows/connect/registry.ts';
import type { RecoveryPlan } from '../../model/plan.ts';
import { freePorts } from '../../raft/adapters/free-ports.ts';
import { etcdClientAddresses } from '../../workflows/recover/apply/others.ts';
import { REAL_WORLD } from '../../workflows/recover/apply/world.ts';
import { findEtcd, startEtcd, type StartedEtcd } from './server.ts';
import { DRILL_PREFIX, type KvPort } from '../../workflows/drill/traffic.ts';
import { DrillStage } from '../../workflows/drill/stage/drill-stage.ts';
import { CouldNotRunError, type Signal, type Standing } from '../../workflows/drill/stage/stage.ts';

const ASK_MS = 500;
const UP_MS = 30_000;
const NO_TLS = { tls: null, endpoints: [], user: null, token: null };
/** A new cluster comes in fast elections as the practice cluster does; calm is etcd's own default. */
const TIMING = { fast: ['--heartbeat-interval', '30', '--election-timeout', '300'], calm: [] } as const;

interface Server {
  readonly ports: { readonly client: number; readonly peer: number };
  /** Settles when it is up; null: it does not run. */
  process: Promise<StartedEtcd> | null;
}

/** Real etcd servers on loopback. */
export class EtcdStage extends DrillStage {
  readonly kind = 'etcd';
  readonly flags = '';
  readonly environment = {};
  readonly gap = { gapMs: 100, withinMs: 2000 };
  private readonly servers = new Map<string, Server>();
  private readonly client = new EtcdClient({ tls: null, user: null });
  private etcd = { binary: '', version: '' };

  get software(): string {
    return `etcd ${this.etcd.version}`;
  }

  connection(): Connection {
    const running = [...this.servers.values()].filter(({ process }) => process !== null);
    return { endpoints: running.map(({ ports }) => urlOf(ports.client)), clusterId: null, tls: null };
  }

  async standings(): Promise<Standing[]> {
    const answers = await Promise.all(
      [...this.servers].map(async ([id, { ports, process }]) => {
        const url = urlOf(ports.client);
        const said = process && (await this.client.call(url, METHODS.status, {}, ASK_MS).catch(noAnswer));
        return { id, status: said && toEtcdStatus(said, url) };
      }),
    );
    return answers.map(({ id, status }) => {
      const leader = status && answers.find((other) => other.status?.memberId === status.leader);
      const { term = null, commitIndex = null, appliedIndex = null } = status ?? {};
      const role = status && (leader?.id === id ? 'leader' : 'follower');
      // Older versions do not say what they have applied.
      return { id, role, leader: leader?.id ?? null, term, commitIndex, appliedIndex: appliedIndex ?? commitIndex };
    });
  }

  dataOf(id: string): string {
    return path.join(this.options.scratch, id);
  }

  /** Without more flags it starts the usual way, on the data it has. @param awaitLeader False: serving is enough. */
  async start(id: string, more: readonly string[] = [], awaitLeader = true): Promise<void> {
    const server = this.server(id);
    const extra = [...more, ...TIMING[this.file.timing]];
    await this.recorder.step(['etcd --name', id, '--data-dir', id, ...extra].join(' '), async () => {
      this.checkSignal();
      const dataDir = this.dataOf(id);
      server.process = startEtcd({ ...this.etcd, dataDir, name: id, ports: server.ports, extra, awaitLeader });
      await server.process;
    });
  }

  /** In place, as an operator with one disk does it. */
  recovery(plan: RecoveryPlan): ReturnType<DrillStage['recovery']> {
    const askOthers = askOthersWith(NO_TLS);
    return { id: plan.source, into: null, world: { ...REAL_WORLD, clientAddresses: etcdClientAddresses, askOthers } };
  }

  override whyNoGrowth(): string | null {
    const [major = 0, minor = 0] = this.etcd.version.split('.').map(Number);
    if (major > 3 || minor >= 4) return null;
    return `etcd ${this.etcd.version} has no learners, so lost members cannot join again: take etcd 3.4 or newer`;
  }

  /** A dead member joins again with an empty directory. */
  async prepare(id: string): Promise<string> {
    fs.rmSync(this.dataOf(id), { recursive: true, force: true });
    return urlOf(this.server(id).ports.peer);
  }

  join(id: string, settings: readonly string[]): Promise<void> {
    const flags = settings.filter((line) => line.startsWith('--initial-cluster')).flatMap((line) => line.split(' '));
    return this.start(id, flags);
  }

  /** @throws {CouldNotRunError} Without etcd. */
  protected async create(): Promise<void> {
    const found = await findEtcd();
    if (found === null) throw new CouldNotRunError('etcd was not found: put it on PATH, or name it in ETCD_BINARY');
    this.etcd = found;
    const ports = await freePorts(this.members.length * 2);
    for (const [at, id] of this.members.entries())
      this.servers.set(id, { ports: { client: ports[at * 2] ?? 0, peer: ports[at * 2 + 1] ?? 0 }, process: null });
    const members = [...this.servers].map(([id, server]) => `${id}=${urlOf(server.ports.peer)}`).join(',');
    await Promise.all(this.members.map((id) => this.start(id, ['--initial-cluster', members], false)));
    await this.leader(UP_MS);
  }

  protected async destroy(): Promise<void> {
    this.client.close();
    await this.end([...this.servers.keys()], 'SIGKILL');
  }

  protected async end(ids: readonly string[], signal: Signal): Promise<void> {
    await Promise.all(
      ids.map(async (id) => {
        const server = this.server(id);
        // One on its way up can be ended only when it is there; one that did not come up is gone.
        const started = await server.process?.catch(() => null);
        await (signal === 'SIGKILL' ? started?.kill() : started?.stop());
        server.process = null;
      }),
    );
  }

  /** A list is a range of keys, one a mark, in the order of their revisions. */
  protected async clients(): Promise<KvPort> {
    const cluster = await openLiveCluster('etcd', this.connection());
    const kv = cluster.kv();
    return {
      append: async (key, mark, value, timeoutMs) =>
        (await kv.put(Buffer.from(`${key}/${mark}`), value, { timeoutMs })).revision,
      read: async (key, timeoutMs) => {
        const { state, revision } = await this.marksBelow(`${key}/`, timeoutMs);
        return { marks: state.get(key) ?? null, index: revision };
      },
      readAll: async (timeoutMs) => (await this.marksBelow(DRILL_PREFIX, timeoutMs)).state,
      close: () => void cluster.close(),
    };
  }

  /**
   * Marks by key below a prefix that ends with a slash, each as often as it was written, and the revision read. Without
   * their values all keys of a drill fit into one answer.
   */
  private async marksBelow(prefix: string, timeoutMs: number) {
    const rangeEnd = Buffer.from(prefix.replace(/\/$/, '0')); // the character after the slash
    const options = { limit: 0, revision: 0, serializable: false, keysOnly: true, countOnly: false };
    const request = { ...options, key: Buffer.from(prefix), rangeEnd };
    const [endpoint = ''] = this.connection().endpoints;
    const answer = this.client.call(endpoint, METHODS.range, request, timeoutMs);
    const { header, kvs } = await answer.catch((error: unknown) => {
      throw toEtcdFailure(error, 'read', 'none', '');
    });
    const state = new Map<string, string[]>();
    for (const { key, version } of kvs.sort((a, b) => a.modRevision - b.modRevision)) {
      const [, list = '', mark = ''] = /^(.*)\/(.*)$/.exec(Buffer.from(key).toString('utf8')) ?? [];
      state.set(list, [...(state.get(list) ?? []), ...Array.from({ length: version }, () => mark)]);
    }
    return { state, revision: header?.revision ?? 0 };
  }

  private server(id: string): Server {
    const found = this.servers.get(id);
    if (found === undefined) throw new Error(`${id} is not a member of the drill`);
    return found;
  }
}

function noAnswer(error: unknown): null {
  if (error instanceof EtcdCallError) return null;
  throw error;
}

function urlOf(port: number): string {
  return `http://127.0.0.1:${port}`;
}
