import fs from 'node:fs';
import path from 'node:path';
import type { RecoveryPlan } from '../../../model/plan.ts';
import { RaftClient } from '../../../raft/client/raft-client.ts';
import { OFFLINE_WORLD } from '../../../operations/install/world.ts';
import { giveOrder, labDown } from '../../lab/control.ts';
import { isLabRunning, labConnection, type LabConnection, labPaths, readLabFile } from '../../lab/lab-file.ts';
import type { LabMemberStatus, LabStatus, Order } from '../../lab/orders.ts';
import { allLinks } from '../../lab/partition.ts';
import { labUp } from '../../lab/up.ts';
import { type KvPort, DRILL_PREFIX, parseMarks } from '../traffic.ts';
import { DrillStage } from './drill-stage.ts';
import { CouldNotRunError, type Signal, type MemberStatus } from './stage.ts';
import { commandText } from '../../../model/command.ts';
import { decodeAnswer, encodeJson, type JsonObject } from '../../../raft/client/json-client.ts';
import { KvClient } from '../../../raft/client/kv-client.ts';
import type { MachineName } from '../../../model/machine-names.ts';

const PAGE_ITEMS = 512;
const NAMESPACE = 'raft-inspector-drill';
const level = { kind: 'linearizable' } as const;

/** The item that one write created. Its name is `<key>/<mark>`, and `index` is the log index of the write. */
interface Item {
  readonly name: string;
  readonly index: number;
}

type Ask = (question: JsonObject) => Promise<JsonObject>;

/** Translates the operations of a drill for a state machine with JSON commands. */
interface Dialect {
  add(key: string, name: string, value: string): JsonObject;
  /** Lists the items of one key, or of all keys for null. */
  list(ask: Ask, key: string | null): Promise<Item[]>;
}

const DIALECTS: Readonly<Record<Exclude<MachineName, 'kv'>, Dialect>> = {
  jobs: {
    add: (_key, job, payload) => ({ op: 'add', job, payload }),
    list: (ask, key) => allPages(ask, key, 'jobs', 'id'),
  },
  config: {
    add: (_key, key, value) => ({ op: 'set', key, value }),
    list: (ask, key) => allPages(ask, key, 'items', 'key'),
  },
  registry: {
    add: (service, id) => ({ op: 'register', ns: NAMESPACE, service, id, address: '' }),
    async list(ask, key) {
      const names =
        key === null ? Object.keys((await ask({ op: 'services', ns: NAMESPACE }))['services'] ?? {}) : [key];
      const items: Item[] = [];
      for (const service of names) {
        const { instances } = await ask({ op: 'health', ns: NAMESPACE, service });
        for (const { id, created } of instances as { id: string; created: number }[])
          items.push({ name: id, index: created });
      }
      return items;
    },
  },
};

/** The clients of a drill. With `kv` they append to values; with the others they add jobs, values or instances. */
function machineClients(machine: MachineName, client: RaftClient): KvPort {
  if (machine === 'kv') return kvClients(client);
  const dialect = DIALECTS[machine];
  const read = async (key: string | null, timeoutMs: number) => {
    let index = 0;
    const items = await dialect.list(async (question) => {
      const answer = await client.query(encodeJson(question), { level, timeoutMs });
      index = answer.index;
      return decodeAnswer(answer.result, 'question');
    }, key);
    return { index, state: marksByKey(items) };
  };
  return {
    async append(key, mark, value, timeoutMs) {
      const command = dialect.add(key, `${key}/${mark}`, Buffer.from(value).toString());
      const { index, result } = await client.propose(encodeJson(command), { timeoutMs });
      decodeAnswer(result, 'command'); // a refusal ends the drill
      return index;
    },
    async read(key, timeoutMs) {
      const { index, state } = await read(key, timeoutMs);
      return { marks: state.get(key) ?? null, index };
    },
    readAll: async (timeoutMs) => (await read(null, timeoutMs)).state,
    close: () => client.close(),
  };
}

function kvClients(client: RaftClient): KvPort {
  const kv = new KvClient(client);
  return {
    append: async (key, _mark, value, timeoutMs) => (await kv.append(Buffer.from(key), value, { timeoutMs })).revision,
    async read(key, timeoutMs) {
      const { found, index } = await kv.get(Buffer.from(key), { level, timeoutMs });
      return { marks: found === null ? null : parseMarks(found.value), index };
    },
    async readAll(timeoutMs) {
      const state = new Map<string, string[]>();
      const pairs = kv.range(Buffer.from(DRILL_PREFIX), { level, timeoutMs, pageItems: PAGE_ITEMS });
      for await (const { key, value } of pairs) state.set(Buffer.from(key).toString('utf8'), parseMarks(value));
      return state;
    },
    close: () => client.close(),
  };
}

async function allPages(ask: Ask, key: string | null, list: string, name: string): Promise<Item[]> {
  const items: Item[] = [];
  for (;;) {
    const page = await ask({ op: 'list', prefix: key === null ? DRILL_PREFIX : `${key}/`, after: items.at(-1)?.name });
    for (const item of page[list] as JsonObject[])
      items.push({ name: String(item[name]), index: Number(item['index']) });
    if (page['more'] !== true) return items;
  }
}

function marksByKey(items: readonly Item[]): Map<string, string[]> {
  const state = new Map<string, string[]>();
  for (const { name } of items.toSorted((a, b) => a.index - b.index)) {
    const key = name.slice(0, name.lastIndexOf('/'));
    state.set(key, [...(state.get(key) ?? []), name.slice(key.length + 1)]);
  }
  return state;
}

const LIFETIME_MS = 3_600_000;
const UP_MS = 60_000;
const ORDER_MS = 60_000;
const STATUS_MS = 2000;
/** The fraction of its timeout that a client spends on one member before it tries another. */
const ATTEMPT_SHARE = 0.15;
const LEAST_ATTEMPT_MS = 200;
/** Holds back the messages that replicate entries. Heartbeats get through, so a leader stays the leader. */
export const NO_APPENDS = { messages: [{ action: 'hold' as const, kinds: ['append'] }] };

/** A practice cluster of the embedded engine. Its links, disks, clocks and messages can be made to fail. */
export class LabStage extends DrillStage {
  readonly world = OFFLINE_WORLD;
  readonly kind = 'native';
  readonly flags = { lab: 'lab' };
  readonly dir = path.join(this.options.scratch, 'lab');
  readonly machine = this.file.machine ?? 'kv';
  protected override readonly checkVariables = { RAFT_INSPECTOR_LAB: this.dir };

  get software(): string {
    return `native ${this.options.tool.version}${this.machine === 'kv' ? '' : `, state machine ${this.machine}`}`;
  }

  /** Includes only the members that take part. */
  connection(): LabConnection {
    const all = labConnection(this.dir, readLabFile(this.dir));
    const members = all.members.filter(({ id }) => this.members.includes(id));
    return { ...all, members, endpoints: members.map(({ address }) => address) };
  }

  order(order: Order, timeoutMs = ORDER_MS): Promise<LabStatus> {
    return giveOrder(this.dir, order, timeoutMs);
  }

  status(): Promise<LabStatus> {
    return this.order({ kind: 'status' });
  }

  async member(id: string): Promise<LabMemberStatus> {
    const found = (await this.status()).members.find((member) => member.id === id);
    if (found === undefined) throw new CouldNotRunError(`${id} is not a member of the practice cluster`);
    return found;
  }

  /** Returns a check for `until` or `waitForPrecondition`: do all of these members satisfy `isWanted`? */
  allMatch(ids: readonly string[], isWanted: (member: LabMemberStatus) => boolean): () => Promise<boolean> {
    return async () => {
      const { members } = await this.status();
      return ids.every((id) => members.some((member) => member.id === id && isWanted(member)));
    };
  }

  /** The terms of these members, separated by spaces. */
  async describeTerms(ids: readonly string[]): Promise<string> {
    const { members } = await this.status();
    return members.flatMap(({ id, term }) => (ids.includes(id) ? [term] : [])).join(' ');
  }

  async statuses(): Promise<readonly MemberStatus[]> {
    return (await this.order({ kind: 'status' }, STATUS_MS)).members;
  }

  /** Sets the faults of these members, and waits until they have taken effect. */
  async setFaults(ids: readonly string[], faults: Extract<Order, { kind: 'faults' }>['faults']): Promise<void> {
    for (const id of ids) await this.order({ kind: 'faults', id, faults });
    // A member handles messages in order, so one that answers now has received its faults.
    const haveHeard = this.allMatch(ids, ({ pid, state }) => pid === null || state === 'running');
    await this.waitForPrecondition(`${ids.join(', ')} under faults`, haveHeard);
  }

  /** Cuts all links between these members and the others. Returns the time, which becomes the timeline's origin. */
  async cut(apart: readonly string[], label: string, what = label): Promise<number> {
    const links = allLinks(this.members).filter(({ from, to }) => apart.includes(from) !== apart.includes(to));
    const atMs = this.recorder.setZero(this.recorder.fault(label), what);
    this.options.history.fault('partition', label, 'start');
    await this.order({ kind: 'links', links, fault: { mode: 'cut' } });
    return atMs;
  }

  async heal(): Promise<void> {
    this.recorder.fault('links healed');
    this.options.history.fault('partition', 'healed', 'end');
    await this.recorder.step(commandText('lab heal', [], { dir: 'lab' }), () => this.order({ kind: 'heal' }));
  }

  dataDir(id: string): string {
    return labPaths.data(this.dir, id);
  }

  /** Starts a member again, or for the first time. */
  async start(id: string): Promise<LabStatus> {
    this.checkSignal();
    return this.recorder.step(commandText('lab start', [id], { dir: 'lab' }), () => this.order({ kind: 'start', id }));
  }

  recovery(plan: RecoveryPlan): ReturnType<DrillStage['recovery']> {
    const id = plan.outcome.memberId ?? '';
    return { id, into: this.dataDir(id) };
  }

  async prepare(id: string): Promise<string> {
    await this.start(id);
    return (await this.member(id)).address;
  }

  /** The member is already running, and waits to be added. */
  async join(): Promise<void> {}

  /** For a drill that starts from a backup, the lab is created with a single member, which is then stopped. */
  protected async create(clusterId?: string): Promise<void> {
    const { dir, options, machine } = this;
    const { timing } = this.file;
    const nodes = clusterId === undefined ? this.file.nodes : 1;
    const { signal, snapshotEntries } = options;
    const times = { lifetimeMs: LIFETIME_MS, timeoutMs: UP_MS };
    await this.recorder.step(commandText('lab up', [], { dir: 'lab', members: nodes, timing, machine }), () =>
      labUp({ ...options.tool, ...times, dir, nodes, timing, machine, signal, snapshotEntries, clusterId }),
    );
    if (clusterId !== undefined) await this.end(['n1'], 'SIGTERM');
  }

  protected async destroy(): Promise<void> {
    if (!fs.existsSync(labPaths.file(this.dir))) return;
    // The data is discarded, so a graceful shutdown would only waste time.
    if (isLabRunning(this.dir)) {
      const ids = (await this.status()).members.map(({ id }) => id);
      await this.end(ids, 'SIGKILL');
    }
    await labDown(this.dir, 'purge');
  }

  protected end(ids: readonly string[], signal: Signal): Promise<LabStatus> {
    return this.order({ kind: 'kill', ids: [...ids], signal });
  }

  protected clients(): KvPort {
    const { endpoints, clusterId, tls } = this.connection();
    const attemptMs = Math.max(LEAST_ATTEMPT_MS, this.file.load.timeoutMs * ATTEMPT_SHARE);
    const client = new RaftClient({ endpoints, tls, clusterId, name: 'drill', attemptMs });
    return machineClients(this.machine, client);
  }
}
