import fs from 'node:fs';
import path from 'node:path';
import type { RecoveryPlan } from '../../../model/plan.ts';
import { RaftClient } from '../../../raft/client/raft-client.ts';
import { OFFLINE_WORLD } from '../../recover/apply/world.ts';
import { giveOrder } from '../../lab/control.ts';
import { labDown } from '../../lab/down.ts';
import { isLabRunning, labConnection, type LabConnection, labPaths, readLabFile } from '../../lab/lab-file.ts';
import type { LabMemberStatus, LabStatus, Order } from '../../lab/orders.ts';
import { labUp } from '../../lab/up.ts';
import type { KvPort } from '../traffic.ts';
import { DrillStage } from './drill-stage.ts';
import { machineClients } from './machine-clients.ts';
import { CouldNotRunError, type Signal, type Standing } from './stage.ts';
import { commandText } from '../../../model/command.ts';

const LIFETIME_MS = 3_600_000;
const UP_MS = 60_000;
const ORDER_MS = 60_000;
const STATUS_MS = 2000;
/** The share of its time that a client waits for one member while others could answer. */
const ATTEMPT_SHARE = 0.15;
const LEAST_ATTEMPT_MS = 200;
/** What leaders send to replicate entries is held back; their heartbeats are not, so that they go on leading. */
export const NO_APPENDS = { messages: [{ action: 'hold' as const, kinds: ['append'] }] };

/** A practice cluster of the embedded engine. Its links, disks, clocks and messages can be made to fail. */
export class LabStage extends DrillStage {
  readonly kind = 'native';
  readonly flags = { lab: 'lab' };
  readonly gap = { gapMs: 60, withinMs: 400 };
  readonly dir = path.join(this.options.scratch, 'lab');
  readonly machine = this.file.machine ?? 'kv';
  readonly environment = { RAFT_INSPECTOR_LAB: this.dir };

  get software(): string {
    return `native ${this.options.tool.version}${this.machine === 'kv' ? '' : `, state machine ${this.machine}`}`;
  }

  /** Of the members that take part, and of those alone. */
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

  /** Whether members stand as they are wanted, for `until` and `arranged`. */
  seen(ids: readonly string[], isWanted: (member: LabMemberStatus) => boolean): () => Promise<boolean> {
    return async () => {
      const { members } = await this.status();
      return ids.every((id) => members.some((member) => member.id === id && isWanted(member)));
    };
  }

  /** The terms of members, for people. */
  async termsOf(ids: readonly string[]): Promise<string> {
    const { members } = await this.status();
    return members.flatMap(({ id, term }) => (ids.includes(id) ? [term] : [])).join(' ');
  }

  async standings(): Promise<readonly Standing[]> {
    return (await this.order({ kind: 'status' }, STATUS_MS)).members;
  }

  /** Sets the faults of members and settles when each of them is under its own. */
  async afflict(ids: readonly string[], faults: Extract<Order, { kind: 'faults' }>['faults']): Promise<void> {
    for (const id of ids) await this.order({ kind: 'faults', id, faults });
    // A member hears its orders in turn: one that answers now has heard of the faults.
    const haveHeard = this.seen(ids, ({ pid, state }) => pid === null || state === 'running');
    await this.arranged(`${ids.join(', ')} under faults`, haveHeard);
  }

  /** Cuts every link between these members and the others: the beginning of a drill. Gives when. */
  async cut(apart: readonly string[], label: string, what = label): Promise<number> {
    const links = this.members.flatMap((from) =>
      this.members.flatMap((to) => (apart.includes(from) === apart.includes(to) ? [] : [{ from, to }])),
    );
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

  dataOf(id: string): string {
    return labPaths.data(this.dir, id);
  }

  /** Starts a member again, or for the first time. */
  async start(id: string): Promise<LabStatus> {
    this.checkSignal();
    return this.recorder.step(commandText('lab start', [id], { dir: 'lab' }), () => this.order({ kind: 'start', id }));
  }

  recovery(plan: RecoveryPlan): ReturnType<DrillStage['recovery']> {
    const id = plan.outcome.memberId ?? '';
    return { id, into: this.dataOf(id), world: OFFLINE_WORLD };
  }

  async prepare(id: string): Promise<string> {
    await this.start(id);
    return (await this.member(id)).address;
  }

  /** It runs already, and waits to be let in. */
  async join(): Promise<void> {}

  /** Of a cluster that takes in a backup one member makes the beginning, and is ended again. */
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
    // Their data is thrown away: an orderly shutdown would only take time.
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
