import fs from 'node:fs';
import path from 'node:path';
import type { ClusterKind } from '../../../live/cluster.ts';
import type { Connection } from '../../../live/connection.ts';
import type { ConfiguredIdentity } from '../../../live/join-rules.ts';
import type { StartedServer } from '../../../live/servers/child-server.ts';
import type { DrillDriver, DrillMember, DrillStart, MemberState } from '../../../live/servers/driver.ts';
import type { RecoveryPlan } from '../../../model/plan.ts';
import { productNamed } from '../../../products/index.ts';
import { freePorts } from '../../../system/free-ports.ts';
import { askOthersWith } from '../../../sites/endpoints/ask-others.ts';
import { REAL_WORLD } from '../../../operations/install/world.ts';
import { drillKeyStore } from '../staging/staging-keys.ts';
import { DRILL_PREFIX, type KvPort } from '../traffic.ts';
import { DrillStage } from './drill-stage.ts';
import { CouldNotRunError, type Signal, type MemberStatus } from './stage.ts';

const ASK_MS = 5000;
const NO_CREDENTIALS = { tls: null, endpoints: [], user: null, token: null };

interface Server extends DrillMember {
  readonly endpoint: string;
  /** Settles when the server has started. Null while it is not running. */
  process: Promise<StartedServer> | null;
}

/** A cluster of real servers on loopback, which the product's driver starts. */
export class ServerStage extends DrillStage {
  readonly kind: ClusterKind = this.file.engine;
  readonly flags = {};
  readonly world = { ...REAL_WORLD, askOthers: askOthersWith(NO_CREDENTIALS) };
  private readonly product = productNamed(this.kind);
  private servers: Server[] = [];
  private opened: DrillDriver | null = null;
  /** Member names by the ids that recovery plans use. */
  private readonly namesByPlanName = new Map<string, string>();

  get software(): string {
    return this.opened?.software ?? this.product.title;
  }

  connection(): Connection {
    const endpoints = this.running().map(({ endpoint }) => endpoint);
    return { endpoints, clusterId: null, tls: null, token: this.opened?.token() ?? null };
  }

  async statuses(): Promise<MemberStatus[]> {
    const answers = await Promise.all(
      this.servers.map(async (server) => ({
        id: server.name,
        status: server.process && (await this.driver.status(server.endpoint, server)),
      })),
    );
    return answers.map(({ id, status }) => {
      const leader = status && answers.find((other) => other.status?.self === status.leader);
      const { role = null, term = null, commitIndex = null, appliedIndex = null } = status ?? {};
      return { id, role, leader: leader?.id ?? null, term, commitIndex, appliedIndex };
    });
  }

  dataDir(id: string): string {
    return path.join(this.options.scratch, id);
  }

  /** Starts a member on its existing data. */
  start(id: string): Promise<void> {
    return this.launch(id, { kind: 'restart', timing: this.file.timing });
  }

  /** Recovers in place, as an operator with one surviving member does. */
  recovery(plan: RecoveryPlan): ReturnType<DrillStage['recovery']> {
    return { id: plan.source, into: null };
  }

  override identity(name: string): ConfiguredIdentity {
    return { name, id: null, ...this.restoredIdentity(name) };
  }

  override memberName(planName: string): string {
    return this.namesByPlanName.get(planName) ?? planName;
  }

  override requireGrowth(): void {
    if (this.driver.whyNoGrowth !== null) throw new CouldNotRunError(this.driver.whyNoGrowth);
  }

  /** A lost member rejoins with an empty data directory. */
  async prepare(id: string): Promise<string> {
    fs.rmSync(this.dataDir(id), { recursive: true, force: true });
    return this.driver.peerAddress(this.server(id));
  }

  join(id: string, settings: readonly string[]): Promise<void> {
    const others = this.members.map((name) => this.server(name)).filter(({ name, process }) => name !== id && process);
    return this.launch(id, { kind: 'join', running: others, settings, timing: this.file.timing });
  }

  /** The flags with which `snapshot restore` makes the data directory of this member. */
  restoredIdentity(name: string): { name?: string; id?: string; address: string } {
    const address = this.driver.peerAddress(this.server(name));
    if (this.driver.restoresBy === 'name') return { name, address };
    const [id = name] = [...this.namesByPlanName].find(([, known]) => known === name) ?? [];
    return { id, address };
  }

  override states(): Promise<MemberState[] | null> {
    const { hashKeys } = this.driver;
    if (hashKeys === null) return super.states();
    return Promise.all(this.members.map((id) => hashKeys(this.server(id).endpoint, DRILL_PREFIX)));
  }

  protected override clientKey(storedKey: string): string {
    return this.driver.clientKey(storedKey);
  }

  /** @throws {CouldNotRunError} When the server's program is not installed. */
  protected async create(): Promise<void> {
    const { title, server } = this.product;
    this.opened = (await server?.openDrill?.()) ?? null;
    if (this.opened === null)
      throw new CouldNotRunError(`${title} was not found: put it on PATH, or name it in ${server?.binaryVariable}`);
    const free = await freePorts(this.members.length * 3);
    const servers = this.members.map((name, at): Server => {
      const [client = 0, peer = 0, gossip = 0] = free.slice(at * 3);
      const endpoint = `http://127.0.0.1:${client}`;
      return { name, dataDir: this.dataDir(name), ports: { client, peer, gossip }, endpoint, process: null };
    });
    this.servers = servers;
    const { driver } = this;
    const how = { kind: 'bootstrap', all: servers, timing: this.file.timing } as const;
    await Promise.all(servers.map(({ name }) => this.launch(name, how)));
    await this.leader(driver.firstLeaderMs);
    // Servers that join the first one get their votes only after some time.
    const haveVotes = async (): Promise<boolean> => {
      const { members } = await this.live((cluster) => cluster.memberList({ timeoutMs: ASK_MS }));
      return members.filter(({ role }) => role === 'voter').length === servers.length;
    };
    await this.until('the votes of all members', haveVotes, driver.firstLeaderMs);
    await driver.prepareKeys(this.endpoints());
    for (const one of servers) this.namesByPlanName.set(driver.readPlanName(one), one.name);
  }

  protected async destroy(): Promise<void> {
    this.opened?.close();
    const names = this.servers.map(({ name }) => name);
    await this.end(names, 'SIGKILL');
  }

  protected async end(ids: readonly string[], signal: Signal): Promise<void> {
    await Promise.all(
      ids.map(async (id) => {
        const server = this.server(id);
        // A server that is still starting can only be stopped once it is up. If it failed to start, it has exited.
        const started = await server.process?.catch(() => null);
        await (signal === 'SIGKILL' ? started?.kill() : started?.stop());
        server.process = null;
      }),
    );
  }

  /** These servers cannot append to a value, so each mark is written to a key of its own below the list's key. */
  protected async clients(): Promise<KvPort> {
    const cluster = await this.product.connect(this.connection());
    const kv = this.driver.openKeys?.(this.endpoints()) ?? drillKeyStore(cluster);
    return {
      append: async (key, mark, value, timeoutMs) =>
        (await kv.put(Buffer.from(`${key}/${mark}`), value, { timeoutMs })).revision,
      read: async (key, timeoutMs) => {
        const { lists, revision } = await this.readLists(`${key}/`, timeoutMs);
        return { marks: lists.get(key) ?? null, index: revision };
      },
      readAll: async (timeoutMs) => (await this.readLists(DRILL_PREFIX, timeoutMs)).lists,
      close: () => void cluster.close(),
    };
  }

  /** Reads the marks of each list in the order in which they were written. A mark that was written twice appears twice. */
  private async readLists(prefix: string, timeoutMs: number) {
    const { keys, revision } = await this.driver.listKeys(this.endpoints(), prefix, timeoutMs);
    const lists = new Map<string, string[]>();
    for (const { key, writes } of keys) {
      const [, list = '', mark = ''] = /^(.*)\/(.*)$/.exec(key) ?? [];
      lists.set(list, [...(lists.get(list) ?? []), ...Array.from({ length: writes }, () => mark)]);
    }
    return { lists, revision };
  }

  private async launch(id: string, how: DrillStart): Promise<void> {
    const server = this.server(id);
    const shown = this.driver.commandLine(server, how).map((word) => (word.includes(' ') ? `'${word}'` : word));
    await this.recorder.step(shown.join(' '), async () => {
      this.checkSignal();
      server.process = this.driver.start(server, how);
      await server.process;
    });
  }

  private get driver(): DrillDriver {
    if (this.opened === null) throw new Error('the cluster of the drill has not been created');
    return this.opened;
  }

  private running(): Server[] {
    return this.servers.filter(({ process }) => process !== null);
  }

  private server(id: string): Server {
    const found = this.servers.find(({ name }) => name === id);
    if (found === undefined) throw new Error(`${id} is not a member of the drill`);
    return found;
  }
}
