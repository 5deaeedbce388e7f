// The shipped code for saving, following, pruning and choosing a restore, on stand-ins for the cluster, the store and
// the clocks. It replaces the clocks of its process, so it needs a process of its own.
import { CorruptDataError, InspectorError, RefusedError, UnknownStoreError } from '../../../src/engine/errors.ts';
import { finding } from '../../../src/engine/model/finding.ts';
import { ClockDoubtError } from '../../../src/engine/operations/replay/clock-doubt.ts';
import { findEntriesBefore, type Mark } from '../../../src/engine/operations/replay/times.ts';
import { type Descent, recordInStore, recordOnHosts } from '../../../src/engine/workflows/repository/descent.ts';
import { UNCHANGED } from '../../../src/engine/workflows/repository/encryption.ts';
import { chooseAroundDamage, readStoredSnapshot, tryBackups } from '../../../src/engine/workflows/repository/fetch.ts';
import type { Retention } from '../../../src/engine/workflows/repository/history/retention.ts';
import type { Choice, Target } from '../../../src/engine/workflows/repository/history/target.ts';
import type { Backup } from '../../../src/engine/workflows/repository/history/types.ts';
import { PinnedStore } from '../../../src/engine/workflows/repository/pinned-store.ts';
import { prune } from '../../../src/engine/workflows/repository/prune.ts';
import { readLog } from '../../../src/engine/workflows/repository/read-log.ts';
import { saveToRepository } from '../../../src/engine/workflows/repository/save.ts';
import { decodeEntries } from '../../../src/engine/workflows/repository/segment.ts';
import { ClusterLink } from '../../../src/engine/workflows/repository/shipping/cluster-link.ts';
import { Follower } from '../../../src/engine/workflows/repository/shipping/follow.ts';
import { MemoryStore, STORE_KINDS } from './memory-store.ts';
import type { Outcome, Restored, World } from './world.ts';

/** The ways in which products restore: with a new index or the old one, and with new ids or the old ones. */
const STYLES = [
  { kind: 'etcd', keepsIndex: false, keepsId: true },
  { kind: 'etcd', keepsIndex: true, keepsId: false },
  { kind: 'consul', keepsIndex: true, keepsId: true },
] as const;
/** Its id is a part of its data, and its members are named by the operator. */
const VAULT = { kind: 'vault', keepsIndex: true, keepsId: true } as const;
const JOINED_SEGMENTS = 3;

interface State {
  index: number;
  term: number;
  keys: string[];
  clusterId: string;
  member: string;
}

interface Shipper {
  readonly follower: Follower;
  clockErrorMs: number;
  readonly host: number;
}

export class SimulatedWorld implements World {
  readonly store: MemoryStore;
  readonly slackMs = 0;
  tellsTime = true;
  private readonly style: (typeof STYLES)[number] | typeof VAULT;
  /** Otherwise the only endpoint is that of a follower. */
  private readonly namesLeader: boolean;
  private elapsedMs = 0;
  private clockErrorMs = 0;
  private clusters = 1;
  private host = 1;
  private state: State = { index: 0, term: 1, keys: [], clusterId: 'c1', member: 'm1' };
  /** The files beside the servers, which outlast their data. */
  private readonly files = new Map<string, string>();
  private readonly place = {
    name: 'm1',
    read: async () => this.files,
    write: async (name: string, text: string) => void this.files.set(name, text),
  };
  private log: { index: number; term: number; kind: string; data: Buffer }[] = [];
  /** The state of the member that answers while the others are gone. */
  private survivor: State | null = null;
  /** The state of the member beside the first shipper while it is cut off. It still believes in its leader. */
  private isolated: { state: State; shippers: readonly Shipper[] } | null = null;
  private restored: { state: State; backup: Backup } | null = null;
  private shippers: Shipper[] = [];

  constructor(seed: number) {
    this.store = new MemoryStore(STORE_KINDS[Math.floor(seed / 12) % STORE_KINDS.length]);
    this.style = seed % 30 === 2 || seed % 30 === 5 || seed % 30 === 17 ? VAULT : STYLES[seed % STYLES.length]!;
    this.namesLeader = seed % 4 !== 0;
    Date.now = () => this.nowMs() + this.clockErrorMs;
    performance.now = () => this.elapsedMs;
    this.elect();
  }

  sample = <T>(cases: readonly T[]): readonly T[] => cases;
  nowMs = (): number => 1_800_000_000_250 + this.elapsedMs;
  pause = async (): Promise<void> => void (this.elapsedMs += 2000);
  index = async (): Promise<number> => this.state.index;
  compact = async (): Promise<void> => void (this.log = this.log.slice(-1));
  end = async (): Promise<void> => undefined;

  async write(keys: readonly string[]): Promise<void> {
    for (const [at, key] of keys.entries()) {
      this.append('command', key);
      this.state.keys.push(key);
      if (at % 8 === 7 && this.store.fault === null) await this.runShippers();
    }
  }

  private append(kind: string, data: string): void {
    this.elapsedMs++;
    this.log.push({ index: ++this.state.index, term: this.state.term, kind, data: Buffer.from(data) });
  }

  private elect(): void {
    this.state.term++;
    this.append('noop', '');
  }

  private get source(): any {
    const { kind } = this.style;
    const revision = ({ keys }: State) => (kind === 'etcd' ? keys.length + 1 : null);
    return {
      kind,
      endpoints: ['m1'],
      readMembers: async () => [{ id: this.state.member, addresses: ['m1:2380'] }],
      readClock: async () => (this.tellsTime ? Math.floor(this.nowMs() / 1000) * 1000 : null),
      findRecordPlaces: async () => [this.place],
      ask: async (endpoint: string, _timeoutMs: number, isolated?: State | null) => {
        const [own, hasLeader] = [isolated ?? this.survivor ?? this.state, this.survivor === null];
        const ids = { endpoint, memberId: own.member, clusterId: own.clusterId, problem: null };
        const position = { index: own.index, term: own.term, revision: revision(own) };
        return {
          ...ids,
          ...position,
          state: hasLeader ? 'serving' : 'no-leader',
          isLeader: hasLeader && this.namesLeader,
        };
      },
      withSnapshot: (work: any) => {
        this.elapsedMs++;
        const own = this.survivor ?? this.state;
        const report = {
          ...own,
          state: { revision: revision(own) },
          confState: { voters: [own.member], learners: [] },
        };
        const taken = {
          report,
          origin: {},
          member: own.member,
          takenAtMs: Date.now(),
          isCurrent: this.survivor === null,
        };
        return work(taken, () => [Buffer.from(JSON.stringify(own))]);
      },
    };
  }

  private async withClock<T>(errorMs: number, work: () => Promise<T>): Promise<T> {
    this.clockErrorMs = errorMs;
    return work().finally(() => (this.clockErrorMs = 0));
  }

  private trySaving({ clockErrorMs = 0, overrides = [] as string[] }) {
    const save = () => saveToRepository(this.store, this.source, { recipients: undefined, overrides });
    return this.withClock(clockErrorMs, save).catch((error: unknown) => {
      if (error instanceof RefusedError && error.rule === 'other-cluster') return null;
      throw error;
    });
  }

  async save(options: { clockErrorMs?: number; overrides?: string[] }): Promise<Outcome> {
    return (await this.trySaving(options)) === null ? 'refused' : 'complete';
  }

  async saveLagging(whileCutOff: () => Promise<void>) {
    const frozen = structuredClone(this.state);
    await whileCutOff();
    this.survivor = frozen;
    const saved = await this.trySaving({});
    this.survivor = null;
    this.elect();
    return saved?.findings ?? null;
  }

  async startShipper(clockErrorMs: number): Promise<void> {
    const { host } = this;
    const isolatedState = () => (this.isolated?.shippers.includes(shipper) ? this.isolated.state : null);
    const check = async (): Promise<void> => {
      if (host !== this.host) throw new UnknownStoreError(`host${host} holds no Raft data`, 'Check it');
    };
    const entries = (from: number) =>
      this.log.filter(
        ({ index }) => host === this.host && from <= index && index <= (isolatedState() ?? this.state).index,
      );
    const member: any = {
      place: `host${host}`,
      rules: { needsSnapshot: () => false, isUndecodable: () => false },
      tail: { entries },
      check,
    };
    const members = { findObstacle: async () => null, choose: () => check().then(() => member), avoid() {} };
    const askCommit = async (endpoint: string) => {
      const own = isolatedState();
      const state = await this.source.ask(endpoint, 0, own);
      return { state, proof: own === null && state.state === 'serving' ? { index: state.index, ageMs: 0 } : null };
    };
    const link = ClusterLink.fixed({ ...this.source, askCommit });
    const options = { recipients: [], overrides: [], isStandby: true, joinedSegments: JOINED_SEGMENTS };
    const shipper = { follower: new Follower(new PinnedStore(this.store), link, members, options), clockErrorMs, host };
    this.shippers.push(shipper);
  }

  async cutOffShippers(during: () => Promise<void>, afterwards: () => Promise<void>): Promise<number> {
    this.isolated = { state: structuredClone(this.state), shippers: [...this.shippers] };
    await during();
    for (let round = 0; round < 4; round++) await this.runShippers(6000);
    const claim = await this.readClaim();
    await afterwards();
    this.isolated = null;
    return claim;
  }

  async unmount(during: () => Promise<void>): Promise<{ claimedMs: number; written: string[] }> {
    const { objects } = this.store;
    const volume = new Map(objects);
    objects.clear();
    await during();
    for (let round = 0; round < 4; round++) await this.runShippers(6000);
    const result = { claimedMs: await this.readClaim(), written: [...objects.keys()] };
    for (const [name, content] of volume) objects.set(name, content);
    return result;
  }

  async stopShipper(isKilled: boolean): Promise<void> {
    for (const { follower, clockErrorMs } of isKilled ? [] : this.shippers)
      await this.withClock(clockErrorMs, () => follower.release());
    this.shippers = [];
  }

  /** Lets each shipper run a round if one is due. Returns whether the one beside the cluster was refused. */
  async runShippers(afterMs = 1000): Promise<boolean> {
    this.elapsedMs += afterMs;
    let isRefused = false;
    for (const shipper of this.shippers) {
      const { follower, clockErrorMs, host } = shipper;
      if (follower.nextRoundAt > this.elapsedMs) continue;
      // An unchanged problem is reported only once.
      Object.assign((follower as any).reported ?? {}, { message: '' });
      await this.withClock(clockErrorMs, async () => {
        try {
          for await (const event of follower.step())
            isRefused ||= host === this.host && 'message' in event && event.message.startsWith('other-cluster');
        } catch (error) {
          if (!(error instanceof InspectorError)) throw error;
          // It has ended at its start, and its service starts it again.
          isRefused ||= error instanceof RefusedError;
          await follower.release();
        }
        await follower.settle();
      });
    }
    return isRefused;
  }

  /** The alerts go by the shipper that claims the most. */
  private async readClaim(): Promise<number> {
    let latestMs = 0;
    for (const { follower, clockErrorMs } of this.shippers) {
      const claimedMs = await this.withClock(clockErrorMs, async () => follower.progress.completeAtMs);
      latestMs = Math.max(latestMs, claimedMs - clockErrorMs);
    }
    return latestMs;
  }

  async catchUp(afterLoss: boolean): Promise<Outcome> {
    for (let round = 0; afterLoss && round < 20; round++) await this.runShippers(15_000);
    const sinceMs = this.nowMs();
    for (let round = 0; round < 40; round++) {
      if (await this.runShippers(5000)) return 'refused';
      if ((await this.readClaim()) <= sinceMs) continue;
      // The lease tells how far the log goes, and is renewed a little later.
      await this.runShippers(10_500);
      return 'complete';
    }
    return 'failed';
  }

  async outage(losesAnswers: boolean, during: () => Promise<void>): Promise<number> {
    this.store.fault = losesAnswers ? 'loses-answers' : 'down';
    await during();
    for (let round = 0; round < 3; round++) await this.runShippers(6000);
    // An upload whose answer was lost has arrived, and a shipper that finds it is right to count it.
    const claim = losesAnswers ? 0 : await this.readClaim();
    this.store.fault = null;
    return claim;
  }

  private found(state: State): void {
    this.state = structuredClone(state);
    this.log = [];
    this.elect();
  }

  private drawIds(): Pick<State, 'clusterId' | 'member'> {
    const number = ++this.clusters;
    const { kind } = this.style;
    return { clusterId: kind === 'consul' ? 'c1' : `c${number}`, member: kind === 'vault' ? 'm1' : `m${number}` };
  }

  /** Servers that found a cluster from the same settings get the same ids, except those of Vault. */
  async createAgain(hasNewIds: boolean): Promise<boolean> {
    const keepsIds = !hasNewIds && this.style.kind !== 'vault';
    this.found({ ...this.state, index: 0, term: 1, keys: [], ...(!keepsIds && this.drawIds()) });
    return keepsIds;
  }

  async rewind(hasRepository: boolean): Promise<() => Promise<void>> {
    const [old, oldLog, { state, backup }] = [this.state, this.log, this.restored!];
    const { kind: product } = this.style;
    const record = async (kind: Descent['kind'], from: Descent['from'], to: State): Promise<void> => {
      const { member, index } = to;
      const facts = { format: 1, id: `run-${++this.clusters}`, kind, at: '', product, from } as const;
      const descent = { ...facts, to: { members: [member], index, revision: null }, leavesEntries: true };
      await recordOnHosts(hasRepository && this.clusters % 2 === 0 ? [] : [this.place], descent);
      if (hasRepository) await recordInStore(async () => this.store, descent);
    };
    // Only etcd gets new ids. The others keep those in the settings of their host.
    const rewound = { ...state, ...(product === 'etcd' ? this.drawIds() : { member: old.member }) };
    await record('rewind', { members: [state.member], index: state.index, timeline: backup.timeline }, rewound);
    this.found(rewound);
    return async () => {
      await record('undo', { members: [rewound.member], index: state.index }, old);
      [this.state, this.log] = [old, oldLog];
      this.elect();
    };
  }

  setShipperClocks(errorMs: number): void {
    for (const shipper of this.shippers) shipper.clockErrorMs = errorMs;
  }

  async replaceCluster(from: 'restored' | 'nothing', movesHost: boolean): Promise<void> {
    const { keepsIndex, keepsId, kind } = this.style;
    if (from === 'nothing') await this.createAgain(false);
    else {
      const { state } = this.restored!;
      const { clusterId, member } = keepsId ? this.state : this.drawIds();
      const ids = { member, clusterId: kind === 'vault' ? state.clusterId : clusterId };
      this.found({ ...state, ...ids, ...(!keepsIndex && { index: 0, term: 1 }) });
    }
    if (!movesHost) return;
    this.host++;
    await this.startShipper(0);
  }

  async prune(retention: Retention, failsAt: number): Promise<void> {
    this.store.changesLeft = failsAt === 0 ? 0 : failsAt + 1;
    await this.store
      .asOwner(() => prune(this.store, { ...retention, act: true }))
      .catch((error: unknown) => {
        if (!(error instanceof InspectorError)) throw error;
      });
    this.store.changesLeft = Infinity;
  }

  async lose(names: readonly string[]): Promise<void> {
    await this.store.asOwner(() => this.store.remove(names));
  }

  restore(target: Target): Promise<Restored> {
    return chooseAroundDamage(this.store, target, (choice, damage) => this.replay(target, choice, damage)).catch(
      (error: unknown) => {
        if (!(error instanceof InspectorError)) throw error;
        return { keys: null, error: error.message, ...(error instanceof ClockDoubtError && { offers: error.targets }) };
      },
    );
  }

  /** Stands for `planReplay` and the server, which need real files. */
  private async replay(target: Target, choice: Choice, damage: Map<string, string>): Promise<Restored> {
    const { store } = this;
    const { backup, result, warnings } = await tryBackups(
      choice.backups,
      async ({ record }) => {
        let text = '';
        for await (const chunk of readStoredSnapshot(store, record, {})) text += Buffer.from(chunk).toString();
        const state = JSON.parse(text) as State;
        if (state.index !== record.index) throw new CorruptDataError(record.object, 0, 'ends at another entry');
        return state;
      },
      damage,
    );
    const findings = [...choice.findings, ...warnings];
    const marks: Mark[] = [{ index: result.index, atMs: backup.fromMs, isExact: true, source: 'backup' }];
    const entries = [];
    for await (const { segment, content } of readLog(store, backup, UNCHANGED, target, damage)) {
      entries.push(...decodeEntries(content));
      marks.push({ index: segment.tip.index, atMs: segment.atMs, isExact: true, source: 'backup' });
    }
    let last = target.until ?? backup.shippedTo;
    if (target.beforeMs !== undefined) {
      const found = findEntriesBefore(marks, target.beforeMs, backup.doubts);
      if (found.disputedTo !== null) {
        const [from, to] = [found.last ?? result.index, found.disputedTo];
        const sides = { from: Math.min(from, backup.lastIndex), to: Math.min(to, backup.lastIndex) };
        throw new ClockDoubtError(target.beforeMs, {
          ...sides,
          isBounded: found.last !== null,
          timeline: backup.timeline,
        });
      }
      last = found.last!;
      if (Math.min(found.doubtfulTo, backup.shippedTo) > last) findings.push(finding('time-imprecise', 'warn', ''));
    }
    for (const { index, term, kind, data } of entries) {
      if (index !== result.index + 1 || index > last) continue;
      Object.assign(result, { index, term });
      if (kind === 'command') result.keys.push(Buffer.from(data).toString());
    }
    if (result.index < last) throw new RefusedError('log-gap', `entry ${result.index + 1} is missing`, '');
    this.restored = { state: result, backup };
    return { keys: result.keys, findings };
  }
}
