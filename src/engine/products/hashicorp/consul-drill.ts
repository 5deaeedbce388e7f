import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { InspectorError } from '../../errors.ts';
import type { Connection } from '../../live/connection.ts';
import { askOthersWith } from '../../workflows/connect/ask-others.ts';
import { openLiveCluster } from '../../workflows/connect/registry.ts';
import type { RecoveryPlan } from '../../model/plan.ts';
import { REAL_WORLD } from '../../workflows/recover/apply/world.ts';
import {
  consulFind,
  consulGet,
  type ConsulPorts,
  findConsul,
  freeConsulPorts,
  startConsul,
  type StartedConsul,
} from './consul-server.ts';
import { DRILL_PREFIX, type KvPort } from '../../workflows/drill/traffic.ts';
import { DrillStage } from '../../workflows/drill/stage/drill-stage.ts';
import { CouldNotRunError, type MemberState, type Signal, type Standing } from '../../workflows/drill/stage/stage.ts';

const ASK_MS = 1000;
const UP_MS = 60_000;
const NO_TLS = { tls: null, endpoints: [], user: null, token: null };
/** What Consul advises for production, and its own default, which waits five times as long for a leader. */
const TIMING = { fast: 1, calm: 5 } as const;

interface Server {
  readonly ports: ConsulPorts;
  /** Settles when it is up; null: it does not run. */
  process: Promise<StartedConsul> | null;
}

interface AgentSelf {
  readonly Stats: {
    readonly consul?: { readonly leader_addr?: string };
    readonly raft?: {
      readonly state?: string;
      readonly term?: string;
      readonly commit_index?: string;
      readonly applied_index?: string;
    };
  };
}

interface Pair {
  readonly Key: string;
  readonly Value: string | null;
  readonly CreateIndex: number;
  readonly ModifyIndex: number;
}

/** Real Consul servers on loopback, which hear of each other only. */
export class ConsulStage extends DrillStage {
  readonly kind = 'consul';
  readonly flags = '';
  readonly environment = {};
  readonly gap = { gapMs: 400, withinMs: 4000 };
  private readonly servers = new Map<string, Server>();
  /** Names by the id that each server gave itself at its first start. */
  private readonly nodeIds = new Map<string, string>();
  private consul = { binary: '', version: '' };

  get software(): string {
    return `Consul ${this.consul.version}`;
  }

  connection(): Connection {
    const running = [...this.servers.values()].filter(({ process }) => process !== null);
    return { endpoints: running.map(({ ports }) => urlOf(ports.http)), clusterId: null, tls: null };
  }

  async standings(): Promise<Standing[]> {
    return Promise.all(
      [...this.servers].map(async ([id, { ports, process }]) => {
        const self = process && (await consulGet<AgentSelf>(urlOf(ports.http), '/v1/agent/self', ASK_MS).catch(silent));
        const { raft = {}, consul = {} } = self?.Stats ?? {};
        const leader = [...this.servers].find(([, other]) => consul.leader_addr === `127.0.0.1:${other.ports.server}`);
        const role = self && raft.state ? (raft.state.toLowerCase() as Standing['role']) : null;
        const count = (text: string | undefined): number | null => (text === undefined ? null : Number(text));
        return {
          id,
          role,
          leader: leader?.[0] ?? null,
          term: count(raft.term),
          commitIndex: count(raft.commit_index),
          appliedIndex: count(raft.applied_index),
        };
      }),
    );
  }

  dataOf(id: string): string {
    return path.join(this.options.scratch, id);
  }

  /** @param awaitLeader False: answering is enough. */
  async start(id: string, more: readonly string[] = [], awaitLeader = true): Promise<void> {
    const server = this.server(id);
    const extra = [...more, '-hcl', `performance { raft_multiplier = ${TIMING[this.file.timing]} }`];
    const shown = extra.map((word) => (word.includes(' ') ? `'${word}'` : word));
    await this.recorder.step(['consul agent -server -node', id, '-data-dir', id, ...shown].join(' '), async () => {
      this.checkSignal();
      const dataDir = this.dataOf(id);
      server.process = startConsul({ ...this.consul, dataDir, name: id, ports: server.ports, extra, awaitLeader });
      await server.process;
    });
  }

  /** In place, as an operator with one disk does it. */
  recovery(plan: RecoveryPlan): ReturnType<DrillStage['recovery']> {
    const askOthers = askOthersWith(NO_TLS);
    return { id: plan.source, into: null, world: { ...REAL_WORLD, clientAddresses: () => new Map(), askOthers } };
  }

  override memberMeant(word: string): string {
    return this.nodeIds.get(word) ?? word;
  }

  /** A dead server joins again with an empty directory, its node id included. */
  async prepare(id: string): Promise<string> {
    fs.rmSync(this.dataOf(id), { recursive: true, force: true });
    return `127.0.0.1:${this.server(id).ports.server}`;
  }

  /** It finds the others by gossip; what a plan says of their host is the same here with the ports of the drill. */
  join(id: string): Promise<void> {
    const others = this.members.filter((other) => other !== id && this.server(other).process !== null);
    return this.start(
      id,
      others.flatMap((other) => this.joinFlags(other)),
    );
  }

  /** Consul has no hash of its state: every server is asked for all keys of the drill as it has them itself. */
  override async states(): Promise<MemberState[]> {
    const states = await Promise.all(
      this.members.map(async (id) => {
        const pairs = await this.pairsBelow(DRILL_PREFIX, 'stale', 10 * ASK_MS, urlOf(this.server(id).ports.http));
        const all = pairs.map(({ Key, Value, ModifyIndex }) => [Key, Value, ModifyIndex]);
        const hash = createHash('sha256').update(JSON.stringify(all)).digest('hex').slice(0, 12);
        return { hash, at: `of ${pairs.length} keys` };
      }),
    );
    return states;
  }

  /** @throws {CouldNotRunError} Without Consul. */
  protected async create(): Promise<void> {
    const found = await findConsul();
    if (found === null) throw new CouldNotRunError('Consul was not found: put it on PATH, or name it in CONSUL_BINARY');
    this.consul = found;
    for (const [at, ports] of (await freeConsulPorts(this.members.length)).entries())
      this.servers.set(this.members[at] ?? '', { ports, process: null });
    const expect = ['-bootstrap-expect', String(this.members.length)];
    const [first = ''] = this.members;
    await Promise.all(
      this.members.map((id) => this.start(id, [...expect, ...(id === first ? [] : this.joinFlags(first))], false)),
    );
    await this.leader(UP_MS);
    for (const id of this.members)
      this.nodeIds.set(fs.readFileSync(path.join(this.dataOf(id), 'node-id'), 'utf8').trim(), id);
  }

  protected async destroy(): Promise<void> {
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

  /** A list is a range of keys, one a mark, in the order of their entries. */
  protected async clients(): Promise<KvPort> {
    const cluster = await openLiveCluster('consul', this.connection());
    const kv = cluster.kv();
    return {
      append: async (key, mark, value, timeoutMs) =>
        (await kv.put(Buffer.from(`${key}/${mark}`), value, { timeoutMs })).revision,
      read: async (key, timeoutMs) => {
        const pairs = await this.pairsBelow(`${key}/`, 'consistent', timeoutMs);
        return { marks: marksIn(pairs).get(key) ?? null, index: Math.max(0, ...pairs.map((pair) => pair.ModifyIndex)) };
      },
      readAll: async (timeoutMs) => marksIn(await this.pairsBelow(DRILL_PREFIX, 'consistent', timeoutMs)),
      close: () => void cluster.close(),
    };
  }

  private async pairsBelow(
    prefix: string,
    mode: 'consistent' | 'stale',
    timeoutMs: number,
    url = this.connection().endpoints[0] ?? '',
  ): Promise<Pair[]> {
    return (await consulFind<Pair[]>(url, `/v1/kv/${prefix}?recurse&${mode}`, timeoutMs)) ?? [];
  }

  private joinFlags(id: string): string[] {
    return ['-retry-join', `127.0.0.1:${this.server(id).ports.serf}`, '-retry-interval', '1s'];
  }

  private server(id: string): Server {
    const found = this.servers.get(id);
    if (found === undefined) throw new Error(`${id} is not a member of the drill`);
    return found;
  }
}

/** Marks by key in the order of their entries; one that was written again is there twice. */
function marksIn(pairs: readonly Pair[]): Map<string, string[]> {
  const state = new Map<string, string[]>();
  for (const { Key, CreateIndex, ModifyIndex } of pairs.toSorted((a, b) => a.ModifyIndex - b.ModifyIndex)) {
    const [, list = '', mark = ''] = /^(.*)\/(.*)$/.exec(Key) ?? [];
    const marks = CreateIndex === ModifyIndex ? [mark] : [mark, mark];
    state.set(list, [...(state.get(list) ?? []), ...marks]);
  }
  return state;
}

function silent(error: unknown): null {
  if (error instanceof InspectorError) return null;
  throw error;
}

function urlOf(port: number): string {
  return `http://127.0.0.1:${port}`;
}
