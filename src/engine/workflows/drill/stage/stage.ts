import os from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { InspectorError } from '../../../errors.ts';
import type { ClusterKind, LiveCluster } from '../../../live/cluster.ts';
import type { Tool } from '../../../live/servers/child-server.ts';
import type { MemberState } from '../../../live/servers/driver.ts';
import type { LaneState } from '../../../model/drill-record.ts';
import type { LabMemberStatus } from '../../lab/orders.ts';
import type { DrillFile } from '../drill-file.ts';
import type { HistoryFile } from '../history-file.ts';
import { pickOne } from '../random.ts';
import type { Recorder } from '../recorder.ts';
import { type KvPort, type ProbePort, Traffic } from '../traffic.ts';

const SAMPLE_MS = 150;
const POLL_MS = 25;
const ARRANGED_MS = 60_000;
const STATE_MS = 5000;
/** Under load a member is a few entries behind at any moment. */
const CAUGHT_UP_ENTRIES = 100;

/** The run says nothing about the cluster: something it needs is missing. */
export class CouldNotRunError extends Error {}

/** Something did not come about in time. */
export class TooLateError extends Error {}

/** The operator ended the run. */
export class InterruptedError extends Error {}

/** How the tool is started, for the processes of the practice cluster. */
export interface ToolPlace extends Tool {
  readonly supervisor: string;
}

export interface StageOptions {
  readonly file: Omit<DrillFile, 'nodes'> & {
    readonly nodes: number;
    readonly timing: 'fast' | 'calm';
    readonly seed: string;
  };
  /** A directory of the run's own. */
  readonly scratch: string;
  readonly tool: ToolPlace;
  readonly recorder: Recorder;
  readonly history: HistoryFile;
  readonly random: () => number;
  readonly signal: AbortSignal;
  /** Entries after which members take snapshots; undefined: the usual. */
  readonly snapshotEntries?: number | undefined;
}

/** What a member says of itself; its role is null where it does not run or does not answer. */
export type Standing = Pick<LabMemberStatus, 'id' | 'role' | 'leader' | 'term' | 'commitIndex' | 'appliedIndex'>;

export type Signal = 'SIGKILL' | 'SIGTERM';

/**
 * The cluster of a drill, its clients, and everything that is done to it, timed and recorded. What differs between
 * clusters is the part of a driver: a subclass that starts, ends and asks the members.
 */
export abstract class ClusterStage {
  readonly file: StageOptions['file'];
  readonly recorder: Recorder;
  readonly nowMs: () => number;
  readonly traffic: Traffic;
  /** Members that take part; those that are lost are not in it. */
  members: string[];
  voting: Set<string>;
  /** Shown as rebuilding, whatever its process does. */
  protected readonly rebuilding = new Set<string>();
  /** Whether others than the drill write to it. */
  readonly isShared: boolean = false;
  /** Whether its clients write keys; without any they only ask whether it serves. */
  readonly hasKeys: boolean = true;
  private isUp = false;
  private sampleFailure: unknown = null;

  constructor(readonly options: StageOptions) {
    this.file = options.file;
    this.recorder = options.recorder;
    this.nowMs = options.recorder.nowMs;
    this.members = Array.from({ length: options.file.nodes }, (_, at) => `n${at + 1}`);
    this.voting = new Set(this.members);
    this.traffic = new Traffic(options.file.load, options.history, this.nowMs, options.random);
  }

  abstract readonly kind: ClusterKind;
  /** The servers and their version, for people. */
  abstract get software(): string;
  /** For commands of the operator's own. */
  abstract readonly environment: Readonly<Record<string, string>>;

  /** What shows its clients that it serves. */
  get answer(): string {
    return this.hasKeys ? 'acknowledged write' : 'answered request';
  }

  /** Makes and starts the members. @param clusterId Of a backup that is to be taken in. */
  protected abstract create(clusterId?: string): Promise<unknown>;
  /** Ends whatever runs, at once. */
  protected abstract destroy(): Promise<void>;
  /** How every member stands, those that are down included. */
  abstract standings(): Promise<readonly Standing[]>;
  /** Where clients reach it. */
  abstract endpoints(): readonly string[];
  /** Opens the cluster the way the live commands do, and closes what it opened however the work ends. */
  abstract live<T>(work: (cluster: LiveCluster) => Promise<T>): Promise<T>;
  protected abstract clients(): KvPort | ProbePort | Promise<KvPort>;
  abstract start(id: string): Promise<unknown>;
  protected abstract end(ids: readonly string[], signal: Signal): Promise<unknown>;

  /** @throws {CouldNotRunError} When the cluster does not come up. */
  async up(clusterId?: string): Promise<void> {
    try {
      await this.create(clusterId);
    } catch (error) {
      if (error instanceof CouldNotRunError || error instanceof InterruptedError) throw error;
      const reason = error instanceof Error ? error.message : String(error);
      throw new CouldNotRunError(`the practice cluster did not start: ${reason}`, { cause: error });
    }
    this.isUp = true;
    // Looked at between steps: an exception that is not awaited would end the run without its members.
    void this.sample().catch((error: unknown) => (this.sampleFailure = error));
  }

  /**
   * Lets clients in and waits until they are at work.
   * @throws {CouldNotRunError} Below the rate that a valid run needs.
   */
  async load(): Promise<void> {
    const { warmupMs, minRate } = this.file.load;
    await this.openTraffic();
    await this.pause(warmupMs);
    await this.until('traffic', () => this.traffic.rate(1000) >= minRate, 10_000).catch((error: unknown) => {
      throw error instanceof TooLateError ? new CouldNotRunError(tooFew(this.traffic.rate(1000), minRate)) : error;
    });
  }

  async openTraffic(): Promise<void> {
    this.traffic.open(await this.clients());
  }

  /** Every write of this drill that the cluster holds: marks by key. Null: its clients wrote nothing. */
  async readAll(timeoutMs: number): Promise<Map<string, string[]> | null> {
    const port = await this.clients();
    if ('probe' in port) return null;
    return port.readAll(timeoutMs).finally(() => port.close());
  }

  /** The state of each member that answers; null where the servers do not tell. */
  async states(): Promise<MemberState[] | null> {
    const hashes = await this.live(async (cluster) => cluster.stateHashes?.(null, { timeoutMs: STATE_MS }));
    if (hashes === undefined) return null;
    return hashes.map(({ hash, revision, index }) => ({
      hash: String(hash),
      at: `at ${revision === null ? 'entry' : 'revision'} ${revision ?? index}`,
    }));
  }

  /** Ends members, noted with the command that does the same; gives when it began. */
  async kill(ids: readonly string[], signal: Signal = 'SIGKILL', label?: string): Promise<number> {
    const words = signal === 'SIGKILL' ? 'kill -9' : 'stop';
    const atMs = this.recorder.fault(label ?? `${words} ${ids.join(', ')}`);
    this.options.history.fault(words, ids.join(','), 'start');
    await this.end(ids, signal);
    return atMs;
  }

  /** The leader that a majority of the voters follows. */
  leader(timeoutMs = 20_000): Promise<string> {
    const look = async (): Promise<string | null> => {
      const { leader, followers } = this.leadership(await this.standings());
      return followers > this.voting.size / 2 ? leader : null;
    };
    return this.until('a leader that a majority follows', look, timeoutMs);
  }

  async follower(): Promise<string> {
    return this.voterBut([await this.leader()]);
  }

  /** Any voter but these. */
  voterBut(others: readonly string[]): string {
    const left = this.members.filter((id) => this.voting.has(id) && !others.includes(id));
    return pickOne(left, this.options.random);
  }

  /** Any member that takes part, but none of these. */
  memberBut(others: readonly string[]): string {
    const left = this.members.filter((id) => !others.includes(id));
    return pickOne(left, this.options.random);
  }

  /** Waits until these members are seen to be down. */
  async gone(ids: readonly string[], timeoutMs = 60_000): Promise<void> {
    const areGone = async (): Promise<boolean> =>
      (await this.standings()).every(({ id, role }) => !ids.includes(id) || role === null);
    await this.until(`${ids.join(', ')} to be down`, areGone, timeoutMs);
  }

  /** Waits until every member follows one leader and has caught up. */
  async whole(timeoutMs = 180_000): Promise<void> {
    const isWhole = async (): Promise<boolean> => {
      const standings = (await this.standings()).filter(({ id }) => this.members.includes(id));
      const committed = Math.max(...standings.map(({ commitIndex }) => commitIndex ?? 0));
      const { followers } = this.leadership(standings);
      return (
        followers === this.voting.size &&
        standings.every(({ appliedIndex }) => appliedIndex === null || committed - appliedIndex < CAUGHT_UP_ENTRIES)
      );
    };
    await this.until('all members to be well', isWhole, timeoutMs);
  }

  /** The first write acknowledged after this moment. */
  acknowledgedAfter(atMs: number, timeoutMs = 30_000): Promise<number> {
    return this.until(`an ${this.answer}`, () => this.traffic.firstAckAfter(atMs), timeoutMs);
  }

  /**
   * Polls until `look` gives something.
   * @throws {TooLateError}
   * @throws {InterruptedError} When the operator ends it.
   */
  async until<T>(what: string, look: () => Look<T> | Promise<Look<T>>, timeoutMs = 20_000): Promise<T> {
    const endsAt = this.nowMs() + timeoutMs;
    let problem = '';
    for (;;) {
      this.checkSignal();
      try {
        const found = await look();
        if (found !== null && found !== false) return found;
      } catch (error) {
        if (!(error instanceof InspectorError)) throw error;
        problem = ` (${error.message})`;
      }
      if (this.nowMs() > endsAt)
        throw new TooLateError(`gave up after ${(timeoutMs / 1000).toFixed(1)} s waiting for ${what}${problem}`);
      await this.pause(POLL_MS);
    }
  }

  /** Waits for what the fault of a scenario needs. @throws {CouldNotRunError} Without it the run says nothing. */
  async arranged<T>(what: string, look: () => Look<T> | Promise<Look<T>>): Promise<T> {
    return this.until(what, look, ARRANGED_MS).catch((error: unknown) => {
      throw error instanceof TooLateError ? new CouldNotRunError(error.message, { cause: error }) : error;
    });
  }

  /** Whether it comes about in time. */
  async comesAbout(what: string, look: () => Look<true> | Promise<Look<true>>, timeoutMs?: number): Promise<boolean> {
    return this.until(what, look, timeoutMs).catch((error: unknown) => {
      if (error instanceof TooLateError) return false;
      throw error;
    });
  }

  async pause(ms: number): Promise<void> {
    await sleep(ms, null, { signal: this.options.signal }).catch(() => null); // an interrupted one is found out next
    this.checkSignal();
  }

  /** What is done first when the operator ends the run. */
  lastAct(): string {
    const { length } = this.members;
    return `stopping ${length} ${length === 1 ? 'member' : 'members'} ...`;
  }

  /** Ends whatever runs; the directory stays. */
  async down(): Promise<void> {
    this.isUp = false;
    this.traffic.close();
    await this.destroy();
  }

  protected checkSignal(): void {
    if (this.options.signal.aborted) throw new InterruptedError('interrupted');
    if (this.sampleFailure !== null) throw this.sampleFailure;
  }

  /** Who leads by the highest term, and how many voters follow. */
  private leadership(standings: readonly Standing[]): { readonly leader: string | null; readonly followers: number } {
    const leading = standings.filter(({ id, role }) => role === 'leader' && this.members.includes(id));
    const leader = leading.sort((a, b) => (b.term ?? 0) - (a.term ?? 0))[0]?.id ?? null;
    const followers = standings.filter((member) => member.leader === leader && this.voting.has(member.id));
    return { leader, followers: leader === null ? 0 : followers.length };
  }

  /** Notes how the members stand, over and over, for as long as the cluster is up. */
  private async sample(): Promise<void> {
    for (; this.isUp; await sleep(SAMPLE_MS)) {
      const askedMs = this.nowMs();
      const standings = await this.standings().catch((error: unknown) => {
        // A cluster that is busy is asked again.
        if (error instanceof InspectorError) return null;
        throw error;
      });
      if (standings === null || !this.isUp) continue;
      const atMs = this.nowMs();
      this.recorder.samples.push({
        atMs,
        tookMs: atMs - askedMs,
        lanes: new Map(standings.map((member) => [member.id, this.laneOf(member)] as const)),
        hasMargin: this.leadership(standings).followers > Math.floor(this.voting.size / 2) + 1,
      });
    }
  }

  private laneOf({ id, role }: Standing): LaneState {
    if (this.rebuilding.has(id)) return 'rebuilding';
    // A member that runs outside the cluster is of no use to it.
    if (role === null || role === 'removed' || !this.members.includes(id)) return 'down';
    if (!this.voting.has(id)) return 'learner';
    return role === 'leader' ? 'leader' : 'voter';
  }
}

/** What a look finds; null or false: nothing yet. */
type Look<T> = T | null | false;

/** Why a run with so little traffic is void, and what to do about it. */
function tooFew(rate: number, needed: number): string {
  const [[load = 0], cores] = [os.loadavg(), os.availableParallelism()];
  const advice =
    load > cores
      ? `This machine is busy (load ${Math.round(load)} on ${cores} cores): try again later`
      : 'Raise rate or clients under load in the drill file';
  return `Only ${Math.round(rate)} operations/s before the fault; a valid drill needs ${needed}. ${advice}`;
}
