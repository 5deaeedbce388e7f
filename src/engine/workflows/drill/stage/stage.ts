import os from 'node:os';
import type { CheckTarget } from '../../../operations/rehearse/operator-checks.ts';
import { InspectorError } from '../../../errors.ts';
import { unlessFailed, unlessRejected } from '../../../live/failures.ts';
import type { ClusterKind, LiveCluster } from '../../../live/cluster.ts';
import type { Tool } from '../../../live/servers/child-server.ts';
import type { MemberState } from '../../../live/servers/driver.ts';
import type { DrillRecord, LaneState, ReportHost } from '../../../model/drill-record.ts';
import { sleep, waitUntil } from '../../../system/wait.ts';
import type { LabMemberStatus } from '../../lab/orders.ts';
import type { DrillFile } from '../drill-file.ts';
import { type HistoryFile, type KvPort, type ProbePort, Traffic, pickOne } from '../traffic.ts';
import { electionAfter, type Measure, type Recorder } from '../timeline.ts';
import { counted } from '../../../model/measure-words.ts';

const PRECONDITION_MS = 60_000;
const STATE_MS = 5000;
/** Under load a member is a few entries behind at any moment. */
const CAUGHT_UP_ENTRIES = 100;

/** Something that the drill needs is missing, so the run proves nothing about the cluster. */
export class CouldNotRunError extends Error {}

/** A condition was not met in time. */
export class TooLateError extends Error {}

/** The operator ended the run. */
export class InterruptedError extends Error {}

/** This tool, and the script of a practice cluster's supervisor. */
export interface ToolPlace extends Tool {
  readonly supervisor: string;
}

export interface StageOptions {
  readonly file: Omit<DrillFile, 'nodes'> & {
    readonly nodes: number;
    readonly timing: 'fast' | 'calm';
    readonly seed: string;
  };
  /** The temporary directory of this run. */
  readonly scratch: string;
  readonly tool: ToolPlace;
  readonly recorder: Recorder;
  readonly history: HistoryFile;
  readonly random: () => number;
  readonly signal: AbortSignal;
  /** The number of entries between two snapshots, if it differs from the default. */
  readonly snapshotEntries?: number | undefined;
}

/** The status that a member reports. `role` is null if it is not running or does not answer. */
export type MemberStatus = Pick<LabMemberStatus, 'id' | 'role' | 'leader' | 'term' | 'commitIndex' | 'appliedIndex'>;

export type Signal = 'SIGKILL' | 'SIGTERM';

/**
 * The cluster of a drill and its clients. Every action on them is timed and recorded. A subclass starts, stops and
 * queries the members of one type of cluster.
 */
export abstract class ClusterStage {
  readonly file: StageOptions['file'];
  readonly recorder: Recorder;
  readonly nowMs: () => number;
  readonly traffic: Traffic;
  /** The members that take part. Lost members are removed from this list. */
  members: string[];
  voting: Set<string>;
  /** Members that the timeline shows as rebuilding, regardless of their process. */
  readonly rebuilding = new Set<string>();
  /** Whether other clients may also write to the cluster. */
  readonly isShared: boolean = false;
  /** Whether a server that was to be killed could only be shut down, as in a pod without a shell. */
  onlyShutsDown = false;
  /** Whether the drill's clients write keys. If not, they only check that the cluster answers. */
  readonly hasKeys: boolean = true;
  /** How a member is stopped if it is not killed. */
  readonly stopKind: NonNullable<DrillRecord['leaderLoss']> = 'graceful';
  /** What was broken and done, for the report of a scenario that fails before its end. */
  story: { readonly broken: string; readonly done: string } | null = null;
  /** Each runs once when the cluster is down, to remove what a scenario made outside the scratch directory. */
  readonly cleanups: (() => Promise<void>)[] = [];
  protected readonly sampleMs: number = 150;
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
  /** The name and version of the servers. */
  abstract get software(): string;

  /** The report's term for a successful operation. */
  get answer(): string {
    return this.hasKeys ? 'acknowledged write' : 'answered request';
  }

  /** The members of the operator's own cluster, for the report. */
  describeHosts(): ReportHost[] {
    return [];
  }

  /** Creates and starts the members. @param clusterId The cluster id of the backup that the drill starts from. */
  /** What it means if `create` fails. */
  protected readonly notUp: string = 'the practice cluster did not start';
  protected abstract create(clusterId?: string): Promise<unknown>;
  /** Stops all processes immediately. */
  protected abstract destroy(): Promise<void>;
  /** The status of every member, including those that are down. */
  abstract statuses(): Promise<readonly MemberStatus[]>;
  /** How the operator's own checks reach the cluster. */
  abstract checkTarget(): Promise<Omit<CheckTarget, 'product'>>;
  /** Connects to the cluster as the live commands do, and closes the connection when `work` has finished or failed. */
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
      throw new CouldNotRunError(`${this.notUp}: ${reason}`, { cause: error });
    }
    this.isUp = true;
    // The error is thrown between steps. An unhandled rejection would end the process without stopping the members.
    void this.sample().catch((error: unknown) => (this.sampleFailure = error));
  }

  /**
   * Starts the clients, and waits until they reach their rate.
   * @throws {CouldNotRunError} When they stay below the rate that a valid run needs.
   */
  async load(): Promise<void> {
    const { warmupMs, minRate } = this.file.load;
    await this.openTraffic();
    await this.pause(warmupMs);
    const isReached = await this.becomesTrue('traffic', () => this.traffic.rate(1000) >= minRate, 10_000);
    if (!isReached) throw new CouldNotRunError(tooFew(this.traffic.rate(1000), minRate));
  }

  async openTraffic(): Promise<void> {
    this.traffic.open(await this.clients());
  }

  /** Reads all marks of this drill, by key. Returns null if its clients wrote nothing. */
  async readAll(timeoutMs: number): Promise<Map<string, string[]> | null> {
    const port = await this.clients();
    if ('probe' in port) return null;
    return port.readAll(timeoutMs).finally(() => port.close());
  }

  /** The state of each member that answers. Null if the servers do not report a hash. */
  async states(): Promise<MemberState[] | null> {
    const hashes = await this.live(async (cluster) => cluster.stateHashes?.(null, { timeoutMs: STATE_MS }));
    if (hashes === undefined) return null;
    return hashes.map(({ hash, revision, index }) => ({
      hash: String(hash),
      at: `at ${revision === null ? 'entry' : 'revision'} ${revision ?? index}`,
    }));
  }

  /** Stops members, records this as a fault, and returns the time at which it began. */
  async kill(ids: readonly string[], signal: Signal = 'SIGKILL', label?: string): Promise<number> {
    const words = signal === 'SIGKILL' ? 'kill -9' : 'stop';
    const atMs = this.recorder.fault(label ?? `${words} ${ids.join(', ')}`);
    this.options.history.fault(words, ids.join(','), 'start');
    await this.end(ids, signal);
    return atMs;
  }

  /** The leader that a majority of the voters follows. */
  leader(timeoutMs = 20_000): Promise<string> {
    const check = async (): Promise<string | null> => {
      const { leader, followers } = this.leadership(await this.statuses());
      return followers > this.voting.size / 2 ? leader : null;
    };
    return this.until('a leader that a majority follows', check, timeoutMs);
  }

  async follower(): Promise<string> {
    return this.pickVoterExcept([await this.leader()]);
  }

  /** Picks a random voter that is not in `others`. */
  pickVoterExcept(others: readonly string[]): string {
    return this.pickMemberExcept([...others, ...this.members.filter((id) => !this.voting.has(id))]);
  }

  /** Picks a random member that is not in `others`. */
  pickMemberExcept(others: readonly string[]): string {
    const left = this.members.filter((id) => !others.includes(id));
    return pickOne(left, this.options.random);
  }

  /** Waits until these members are seen to be down. */
  async waitUntilDown(ids: readonly string[], timeoutMs = 60_000): Promise<void> {
    const areDown = async (): Promise<boolean> =>
      (await this.statuses()).every(({ id, role }) => !ids.includes(id) || role === null);
    await this.until(`${ids.join(', ')} to be down`, areDown, timeoutMs);
  }

  /** Waits until every member follows one leader and has caught up. */
  async waitUntilHealthy(timeoutMs = 180_000): Promise<void> {
    const isHealthy = async (): Promise<boolean> => {
      const statuses = (await this.statuses()).filter(({ id }) => this.members.includes(id));
      const committed = Math.max(...statuses.map(({ commitIndex }) => commitIndex ?? 0));
      const { followers } = this.leadership(statuses);
      return (
        followers === this.voting.size &&
        statuses.every(({ appliedIndex }) => appliedIndex === null || committed - appliedIndex < CAUGHT_UP_ENTRIES)
      );
    };
    await this.until('all members to be healthy', isHealthy, timeoutMs);
  }

  /** Measures from the loss of the leader to the first write that another acknowledged. `untilMs` is the next fault. */
  election(faultMs: number, from = 'leader killed', untilMs?: number): Measure {
    const took = electionAfter(this.traffic.endings, this.recorder.leaders, faultMs, untilMs);
    return { ms: took === null ? null : Math.round(took), from, to: 'first write acknowledged by another leader' };
  }

  /** Waits for the first acknowledgement after `atMs`, and returns its time. */
  acknowledgedAfter(atMs: number, timeoutMs = 30_000): Promise<number> {
    return this.until(`an ${this.answer}`, () => this.traffic.firstAckAfter(atMs), timeoutMs);
  }

  /**
   * Polls until `check` returns something other than null or false.
   * @throws {TooLateError}
   * @throws {InterruptedError} When the operator ends the run.
   */
  async until<T>(what: string, check: Poll<T>, timeoutMs = 20_000): Promise<T> {
    let problem = '';
    const attempt = async (): Promise<Polled<T>> => {
      this.checkSignal();
      try {
        return await check();
      } catch (error) {
        if (!(error instanceof InspectorError)) throw error;
        problem = ` (${error.message})`;
        return null;
      }
    };
    const found = await waitUntil(attempt, { timeoutMs, intervalMs: 25, clock: this });
    if (found !== null) return found;
    throw new TooLateError(`gave up after ${(timeoutMs / 1000).toFixed(1)} s waiting for ${what}${problem}`);
  }

  /** Waits for a condition that the scenario's fault depends on. @throws {CouldNotRunError} When it is not met. */
  async waitForPrecondition<T>(what: string, check: Poll<T>): Promise<T> {
    return this.until(what, check, PRECONDITION_MS).catch((error: unknown) => {
      throw error instanceof TooLateError ? new CouldNotRunError(error.message, { cause: error }) : error;
    });
  }

  /** Returns whether the condition is met within the timeout. */
  async becomesTrue(what: string, check: Poll<true>, timeoutMs?: number): Promise<boolean> {
    return (await unlessRejected(TooLateError, this.until(what, check, timeoutMs))) ?? false;
  }

  /** @throws {InterruptedError} As soon as the operator ends the run. */
  readonly pause = async (ms: number): Promise<void> => {
    await sleep(ms, this.options.signal);
    this.checkSignal();
  };

  /** The progress message that is shown when the operator ends the run. */
  describeShutdown(): string {
    return `stopping ${counted(this.members.length, 'member')} ...`;
  }

  /** Stops the clients and the members. The directory is kept. */
  async down(): Promise<void> {
    this.isUp = false;
    this.traffic.close();
    await this.destroy().finally(() => Promise.all(this.cleanups.splice(0).map((cleanup) => cleanup())));
  }

  protected checkSignal(): void {
    if (this.options.signal.aborted) throw new InterruptedError('interrupted');
    if (this.sampleFailure !== null) throw this.sampleFailure;
  }

  /** Finds the leader with the highest term, and counts the voters that follow it. A new leader is recorded. */
  private leadership(statuses: readonly MemberStatus[]): { leader: string | null; followers: number } {
    const leading = statuses.filter(({ id, role }) => role === 'leader' && this.members.includes(id));
    const leader = leading.sort((a, b) => (b.term ?? 0) - (a.term ?? 0))[0]?.id ?? null;
    const followers = statuses.filter((member) => member.leader === leader && this.voting.has(member.id));
    if (leader !== null && followers.length > this.voting.size / 2)
      this.recorder.sawLeader(leader, leading[0]?.term ?? null);
    return { leader, followers: leader === null ? 0 : followers.length };
  }

  /** Records the status of the members at intervals, for as long as the cluster is up. */
  private async sample(): Promise<void> {
    // On the operator's cluster, a slow round is followed by a pause as long, so that watching does not slow a recovery.
    for (let askedMs = 0; this.isUp; await sleep(Math.max(this.sampleMs, this.isShared ? this.nowMs() - askedMs : 0))) {
      askedMs = this.nowMs();
      // A busy cluster is asked again in the next round.
      const statuses = await unlessFailed(this.statuses());
      if (statuses === null || !this.isUp) continue;
      const atMs = this.nowMs();
      this.recorder.samples.push({
        atMs,
        tookMs: atMs - askedMs,
        lanes: new Map(statuses.map((member) => [member.id, this.laneState(member)] as const)),
        hasMargin: this.leadership(statuses).followers > Math.floor(this.voting.size / 2) + 1,
      });
    }
  }

  private laneState({ id, role }: MemberStatus): LaneState {
    if (this.rebuilding.has(id)) return 'rebuilding';
    // A process that is not part of the cluster counts as down.
    if (role === null || role === 'removed' || !this.members.includes(id)) return 'down';
    if (!this.voting.has(id)) return 'learner';
    return role === 'leader' ? 'leader' : 'voter';
  }
}

/** The result of a poll. Null or false means that the condition is not met yet. */
type Polled<T> = T | null | false;
type Poll<T> = () => Polled<T> | Promise<Polled<T>>;

/** Explains why a run with so little traffic is void, and what to do about it. */
function tooFew(rate: number, needed: number): string {
  const [[load = 0], cores] = [os.loadavg(), os.availableParallelism()];
  const advice =
    load > cores
      ? `This machine is busy (load ${Math.round(load)} on ${cores} cores): try again later`
      : 'Raise rate or clients under load in the drill file';
  return `Only ${Math.round(rate)} operations/s before the fault; a valid drill needs ${needed}. ${advice}`;
}
