import { PartialError, RefusedError, UnreachableError, UsageError } from '../../../errors.ts';
import type { ClusterKind, LiveCluster } from '../../../live/cluster.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { type LiveMember, type MemberList, memberOf, nameOf } from '../../../live/member-list.ts';
import type { ReportHost } from '../../../model/drill-record.ts';
import { type HookedMember, hookLine } from '../../../operations/restart/hook-service.ts';
import { type Presence, watchPresence } from '../../../operations/restart/watch-presence.ts';
import { productNamed } from '../../../products/index.ts';
import { Gate, type Pass } from '../../../operations/change/gate.ts';
import type { Service } from '../../../sites/services/service.ts';
import { waitUntil } from '../../../system/wait.ts';
import { writesKeys } from '../engines.ts';
import { CouldNotRunError, type MemberStatus } from '../stage/stage.ts';
import type { DrillJournal } from './drill-journal.ts';
import type { MemberControl } from './own-cluster.ts';
import { type Hooks, hookService, noteStillDown, runStartHook, runStopHook } from './run-hooks.ts';
import { removeDrillKeys } from './staging-keys.ts';

const STATUS_MS = 5000;
const ASK_MS = 10_000;
const WELL_MS = 180_000;
/** A member whose start command failed may be running anyway. */
const BY_HAND_MS = 5000;
/** Consul promotes a server 10 to 20 s after it has joined. */
const VOTE_MS = 30_000;

interface DrillHookOptions {
  readonly cluster: LiveCluster;
  /** The members when the drill was planned. */
  readonly list: MemberList;
  readonly endpoints: readonly string[];
  readonly hooks: Hooks;
  /** Called before a member is stopped, with the command that starts it by hand. */
  readonly onStop: (name: string, line: string) => void;
}

/** Controls members with the operator's hooks. Their hosts are out of reach, so the cluster has to show the effect. */
export class DrillHooks implements MemberControl {
  readonly reach = 'hooks';
  /** The processes of members that were stopped and are not known to be back, by name. */
  private readonly watched = new Map<string, Presence>();

  constructor(
    private readonly options: DrillHookOptions,
    readonly journal: DrillJournal,
    readonly gate: Gate,
  ) {}

  service(name: string): Service {
    const { hooks, cluster } = this.options;
    return hookService(this.journal, this.member(name), hooks, process.cwd(), cluster);
  }

  /** The operator's command decides which signal the process gets. */
  stopMember(name: string, pass: Pass): Promise<void> {
    return runStopHook(this.journal, this.member(name), this.options.hooks, pass);
  }

  startMember(name: string): Promise<void> {
    return runStartHook(this.journal, this.member(name), this.gate);
  }

  commandLine(name: string, verb: keyof Hooks): string {
    return hookLine(this.member(name), this.options.hooks[verb]);
  }

  async beforeStop(name: string): Promise<void> {
    const { cluster, list, endpoints, onStop } = this.options;
    const live = memberOf(list, this.member(name).id);
    if (live !== undefined) this.watched.set(name, await watchPresence({ cluster, list, endpoints }, live));
    onStop(name, this.commandLine(name, 'start'));
  }

  describeMembers(): ReportHost[] {
    const { list } = this.options;
    return list.members.map(({ id, addresses, version, isLeader, role }) => ({
      host: null,
      member: nameOf(list, id),
      address: addresses[0] ?? null,
      dataDir: null,
      version,
      found: isLeader ? 'leader' : role,
      role: null,
    }));
  }

  live<T>(work: (cluster: LiveCluster) => Promise<T>): Promise<T> {
    return work(this.options.cluster);
  }

  /**
   * A member also counts as down while it is paused or cut off, so its process has to show that it is a new one.
   * @throws {CouldNotRunError} When it is the same process as before.
   */
  async settle(onUnobserved: (name: string) => void): Promise<void> {
    for (const [name, presence] of this.watched) {
      const sign = await presence.sign();
      presence.close();
      this.watched.delete(name);
      if (sign === 'same')
        throw new CouldNotRunError(`the stop command for ${name} ended with 0, but its process was not stopped`);
      if (sign === 'unknown') onUnobserved(name);
    }
  }

  async statuses(): Promise<MemberStatus[]> {
    const list = await this.options.cluster.memberList({ timeoutMs: STATUS_MS });
    // Use the names from the start of the drill, because a server that is down may be listed by its id only.
    const called = (id: string): string => nameOf(this.options.list, id);
    const leader = list.leader === null ? null : called(list.leader);
    // Consul demotes a server that is away for long, and promotes it again some time after it returns.
    const isBack = ({ id, healthy, role }: LiveMember): boolean =>
      healthy && (role === 'voter' || memberOf(this.options.list, id)?.role !== 'voter');
    return list.members.map((member) => ({
      id: called(member.id),
      role: roleOf(member),
      leader: isBack(member) ? leader : null,
      term: list.term,
      commitIndex: list.commitIndex,
      appliedIndex: member.lag === null ? null : list.commitIndex - member.lag,
    }));
  }

  async putBack(): Promise<string[]> {
    for (const presence of this.watched.values()) presence.close();
    const down = this.journal.stoppedByHooks();
    const starts = await Promise.allSettled(down.map(({ member }) => runStartHook(this.journal, member, this.gate)));
    const failures = starts.flatMap((start) => (start.status === 'rejected' ? [(start.reason as Error).message] : []));
    if (failures.length > 0) await this.noteRunning();
    else if (this.watched.size > 0) failures.push(...(await this.findStillDown(down.length > 0 ? WELL_MS : STATUS_MS)));
    if (this.journal.changes() !== null) throw new PartialError(failures.join('; '), '');
    return [];
  }

  /** A start command that exits with 0 does not prove that the member runs. */
  private async findStillDown(timeoutMs: number): Promise<string[]> {
    const list = await waitUntilAllHealthy(this.options.cluster, timeoutMs).catch(() => null);
    const down = [...this.watched.keys()]
      .map((name) => this.member(name))
      .filter(({ id }) => list === null || memberOf(list, id)?.healthy !== true);
    for (const member of down) noteStillDown(this.journal, member);
    return down.map(({ name }) => `the start command for ${name} ended with 0, but ${name} is not back`);
  }

  /** A member may run although its start command has failed, for example because its stop command failed too. */
  private async noteRunning(): Promise<void> {
    for (const { member } of this.journal.stoppedByHooks())
      if (await unlessFailed(this.service(member.name).isRunning())) this.journal.noteStarted(member);
  }

  private member(name: string): HookedMember {
    const { list } = this.options;
    const found = list.members.find(({ id }) => nameOf(list, id) === name);
    if (found === undefined) throw new Error(`${name} is not a member of the cluster`);
    return { name, id: found.id };
  }
}

function roleOf({ healthy, isLeader }: LiveMember): MemberStatus['role'] {
  if (!healthy) return null;
  return isLeader ? 'leader' : 'follower';
}

/** An earlier drill that was killed, or could not start a member again. */
export interface EarlierDrill {
  /** The kind of the cluster, which cannot be detected from a member that is still starting. */
  readonly kind: ClusterKind | undefined;
}

/**
 * Starts the members that an earlier drill left down. This comes before any request, because the cluster may not answer
 * without them. Returns null if there is nothing to undo.
 * @param start The current start command, which is tried if the earlier drill's command fails.
 */
export async function startEarlier(
  journal: DrillJournal,
  start: string,
  tell: (line: string) => void,
): Promise<EarlierDrill | null> {
  const down = journal.stoppedByHooks();
  const keys = journal.keys();
  if (down.length === 0) return keys === null ? null : { kind: keys.kind };
  const names = down.map(({ member }) => member.name).join(', ');
  tell(`An earlier drill left ${names} down. Starting ${names} ...`);
  // A member whose command fails may have been started by hand. That is checked later.
  // The cluster's key cannot be taken yet, and a start takes nothing away.
  await Promise.allSettled(down.map(({ member }) => runStartHook(journal, member, new Gate(), start)));
  return { kind: keys?.kind };
}

/**
 * Waits until the restarted members are healthy, and removes the keys of the earlier drill.
 * @throws {RefusedError} `not-settled` while a member is down.
 * @throws {UsageError} When the earlier drill ran on another cluster.
 */
export async function undoEarlier(
  cluster: LiveCluster,
  journal: DrillJournal,
  tell: (line: string) => void,
): Promise<void> {
  const list = await waitUntilAllHealthy(cluster, journal.stoppedByHooks().length > 0 ? BY_HAND_MS : WELL_MS);
  for (const { member, start } of journal.stoppedByHooks()) {
    if (memberOf(list, member.id)?.healthy !== true)
      throw new RefusedError(
        'not-settled',
        `${member.name} is still down after an earlier drill, and its start command fails`,
        `Start it by hand, then run this again: ${hookLine(member, start)}`,
      );
    journal.noteStarted(member);
  }
  const keys = journal.keys();
  if (keys !== null && writesKeys(keys.kind) && keys.clusterId !== list.clusterId)
    throw new UsageError(
      `an earlier drill was killed and left keys in cluster ${keys.clusterId}, below ${keys.prefix}`,
      'Run a drill on that cluster again to remove them, or use another --history',
    );
  const problem = await removeDrillKeys(cluster, journal);
  const removed = writesKeys(cluster.kind) ? ', and its keys are removed' : '';
  const down = list.members.filter(({ healthy }) => !healthy).map(({ id }) => nameOf(list, id));
  const outcome =
    down.length === 0 ? 'is undone: all members run' : `is not fully undone: ${down.join(', ')} did not come back`;
  tell(problem ?? `The earlier drill ${outcome}${removed}.`);
}

/**
 * Returns the members once all are healthy, or as they are after the timeout. If servers become voters by themselves,
 * it also waits for that.
 */
async function waitUntilAllHealthy(cluster: LiveCluster, timeoutMs: number): Promise<MemberList> {
  const { joinsByItself } = productNamed(cluster.kind).membership;
  let votesBy = Number.POSITIVE_INFINITY;
  let last!: MemberList;
  const isSettled = async (): Promise<boolean> => {
    last = await cluster.memberList({ timeoutMs: ASK_MS });
    if (last.leader === null || last.members.some(({ healthy }) => !healthy)) return false;
    votesBy = Math.min(votesBy, performance.now() + VOTE_MS);
    return !joinsByItself || last.members.every(({ role }) => role !== 'learner') || performance.now() > votesBy;
  };
  await waitUntil(isSettled, { timeoutMs, retryOn: (error) => error instanceof UnreachableError });
  return last;
}
