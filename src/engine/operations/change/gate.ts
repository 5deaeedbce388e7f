// The only way to stop, start, remove or overwrite a member. A change takes minutes, so nothing that was seen at its
// beginning is trusted here: the gate asks again just before each step.
import {
  refuseOtherServer,
  refuseRemoval,
  refuseServingMember,
  refuseStop,
  refuseUnsettled,
} from '../../cluster/may-stop.ts';
import { OvertakenError, RefusedError } from '../../errors.ts';
import type { ChangeOptions, ChangeOutcome, LiveCluster } from '../../live/cluster.ts';
import { listWithMajority, markSilent, SIGN_OF_LIFE_MS } from '../../live/confirm-voters.ts';
import type { EndpointState } from '../../live/endpoint-state.ts';
import { unlessFailed } from '../../live/failures.ts';
import { type LiveMember, type MemberList, memberOf, nameOf } from '../../live/member-list.ts';
import { withConnection } from '../../live/with-connection.ts';
import type { RunningHook } from '../../model/change-record.ts';
import type { Forecast } from '../../model/forecast.ts';
import type { MembershipChange } from '../../model/raft.ts';
import type { ClusterAccess } from '../../sites/servers/access.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import type { Autostart, Service } from '../../sites/services/service.ts';
import { startWatch, withoutPause } from '../../system/heartbeat.ts';
import { settleAll } from '../../system/parallel.ts';
import { type Clock, REAL_CLOCK, retry, type WaitOptions } from '../../system/wait.ts';

const ASK_MS = 2000;
const LIST_MS = 5000;
/** Long enough for an election. */
const LEADER_MS = 15_000;
/** The lock and the record take longer than this if a host has just failed, and the gate then looks again. */
const FRESH_MS = 1500;

/** Why a server may be stopped. */
export type Permit =
  /** Its cluster goes on serving, so the majority must not need it. */
  | {
      readonly kind: 'spare';
      readonly cluster: LiveCluster;
      readonly memberIn: (list: MemberList) => LiveMember | undefined;
      /** Set if the change needs more than a majority. It is given the members that are seen to work. */
      readonly findTrouble?: (list: MemberList) => string | null;
      /** Set if the gate is to wait for voters that are down, instead of refusing at once. */
      readonly wait?: Pick<WaitOptions, 'timeoutMs' | 'clock'>;
    }
  /** The operator was told that it serves no cluster, so it must still serve none. */
  | { readonly kind: 'idle'; readonly server: HostServer; readonly access: ClusterAccess }
  /** The operator has confirmed that the cluster which it serves goes down. */
  | {
      readonly kind: 'confirmed-outage';
      /** What the server has said about itself before that. It must not have become another one. */
      readonly seen?: { readonly server: HostServer; readonly access: ClusterAccess; readonly state: EndpointState };
    }
  /** A drill takes the majority away on purpose. */
  | { readonly kind: 'drill-fault' };

export interface Stop {
  readonly name: string;
  /** Null if the operator stops the server. */
  readonly service: (Service & { restart?(): Promise<void> }) | null;
  readonly permit: Permit;
}

export type HookToRun = Pick<RunningHook, 'memberId' | 'file'> & { readonly timeoutMs: number };

export interface StartChecks {
  /** Set if the operator's command starts the server. */
  readonly hook?: HookToRun;
  /** Finds out whether the settings on a host lead to another cluster. Absent where that is only a warning. */
  readonly checkJoins?: ((name: string) => Promise<Partial<Forecast>>) | undefined;
}

/** The permission to stop one server now. */
export interface Pass {
  stop(options?: { onKill?: (notice: string) => void; hook?: HookToRun }): Promise<void>;
  kill(): Promise<void | 'shut-down'>;
  /** Runs the operator's command that stops and starts it. */
  restart(hook: HookToRun): Promise<void>;
}

/** The change that a gate belongs to. */
export interface GateKeeper {
  /**
   * Throws unless this command still holds the lock.
   * @param isServing Whether the cluster serves, so that its key can be checked too.
   */
  confirmLock(isServing: boolean): Promise<void>;
  /** The hooks of earlier commands that may still stop their members. */
  listHooks(): readonly RunningHook[];
  /** Records a step before it is taken. */
  announce(step: string, hook?: HookToRun & { readonly name: string }): Promise<void>;
  /** The data of a member has been replaced, so the key may be gone with it. */
  noteNewData?(): void;
}

/** Whether an error means that another command holds the lock, or has taken it over. */
export function isLockRefusal(error: unknown): boolean {
  if (error instanceof OvertakenError) return true;
  return error instanceof RefusedError && ['hosts-locked', 'upgrade-running', 'change-running'].includes(error.rule);
}

const NO_KEEPER: GateKeeper = {
  confirmLock: () => Promise.resolve(),
  listHooks: () => [],
  announce: () => Promise.resolve(),
};

export class Gate {
  /** Without a keeper there is no lock and no record, as on the servers that a local drill has started. */
  constructor(
    private readonly keeper: GateKeeper = NO_KEEPER,
    private readonly clock: Clock = REAL_CLOCK,
  ) {}

  /** Throws unless this command still holds the lock on its hosts. */
  confirmLock(): Promise<void> {
    return this.keeper.confirmLock(false);
  }

  /**
   * Looks at servers that are about to be stopped together, and returns a pass for each of them.
   * @param lastLook A check of the caller's own, which follows those of the gate.
   * @throws {InspectorError} `margin-lost`, `hosts-changed`, or why the cluster cannot be asked. None may be stopped then.
   */
  async admit<const Stops extends readonly Stop[]>(
    stops: Stops,
    lastLook?: () => Promise<void>,
  ): Promise<{ [At in keyof Stops]: Pass }> {
    await this.keeper.confirmLock(stops.some(({ permit }) => permit.kind === 'spare'));
    const look = (own: readonly Stop[]) =>
      settleAll([this.awaitMajority(stops), ...own.map((stop) => this.checkServer(stop))]);
    await look(stops);
    const isStale = this.noteLook();
    await lastLook?.();
    const passes = stops.map((stop) => this.passFor(stop, async () => isStale() && look([stop])));
    return passes as { [At in keyof Stops]: Pass };
  }

  async stop(stop: Stop, onKill?: (notice: string) => void): Promise<void> {
    const [pass] = await this.admit([stop]);
    await pass.stop(onKill && { onKill });
  }

  /** @throws {RefusedError} `joins-other-cluster`. */
  async start(name: string, service: Pick<Service, 'start'>, { hook, checkJoins }: StartChecks = {}): Promise<void> {
    const [found] = await Promise.all([checkJoins?.(name), this.begin(`start ${name}`, hook && { ...hook, name })]);
    if (found?.obstacles?.[0] !== undefined) throw found.obstacles[0];
    await this.keeper.confirmLock(false);
    await service.start();
  }

  async enable(name: string, autostart: Autostart): Promise<void> {
    await this.begin(`enable the unit of ${name}`);
    await autostart.enable();
  }

  /**
   * Changes the data of a stopped server. `work` has to be a swap of `sites/data`, which checks on the host, just before
   * it renames them, that no process uses the files and that they are still those that were read.
   */
  async overwrite<T>(name: string, work: () => Promise<T>): Promise<T> {
    await this.begin(`replace the data of ${name}`);
    return work().finally(() => this.keeper.noteNewData?.());
  }

  /** Removes what earlier changes have left. `work` must not touch the files of a member. */
  async discard(name: string, work: () => Promise<void>): Promise<void> {
    await this.begin(`clean up ${name}`);
    await work();
  }

  /**
   * Makes a call that changes the cluster. No host can check the lock for that, so it is repeated with its checks if
   * this process has been suspended before the request has left it.
   */
  request<T>(call: (beforeSend: () => void) => Promise<T>, admit = () => this.confirmLock()): Promise<T> {
    return withoutPause((beforeSend) => admit().then(() => call(beforeSend)));
  }

  /** Makes one attempt. @throws {RefusedError} `margin-lost`. */
  changeMembers(cluster: LiveCluster, change: MembershipChange, options: ChangeOptions): Promise<ChangeOutcome> {
    const admit = (): Promise<void> => this.admitChange(cluster, change, options);
    return this.request((beforeSend) => cluster.changeMembership(change, { ...options, beforeSend }), admit);
  }

  private async admitChange(cluster: LiveCluster, change: MembershipChange, options: ChangeOptions): Promise<void> {
    await this.keeper.confirmLock(change.kind === 'remove');
    if (change.kind !== 'remove') {
      await this.keeper.announce(`${change.kind} ${'name' in change ? change.name : change.id}`);
      return this.keeper.confirmLock(false);
    }
    const list = () => cluster.memberList({ timeoutMs: Math.min(LIST_MS, options.timeoutMs) });
    const first = await list();
    const isStale = this.noteLook();
    await this.keeper.announce(`remove ${nameOf(first, change.id)}`);
    await this.lookAndConfirm(async () => {
      const listed = isStale() ? await list() : first;
      const member = memberOf(listed, change.id);
      if (listed.leader === null || member?.role !== 'voter') return;
      // The majority that a working voter leaves behind may rest on one that has just failed. A voter that is called
      // down may work too, because a new leader has yet to hear from it.
      const refusal = member.healthy
        ? refuseRemoval(await confirmOthers(cluster, listed, [member]), member, this.keeper.listHooks())
        : refuseRemoval(listed, member, []);
      if (refusal !== null) throw refusal;
    });
  }

  /** The lock is checked last. If that is slow, a host may have just failed, so both are done once more. */
  private async lookAndConfirm(look: () => Promise<unknown>): Promise<void> {
    await look();
    const isStale = this.noteLook();
    await this.keeper.confirmLock(false);
    if (!isStale()) return;
    await look();
    await this.keeper.confirmLock(false);
  }

  private async begin(step: string, hook?: Parameters<GateKeeper['announce']>[1]): Promise<void> {
    await this.keeper.confirmLock(false);
    await this.keeper.announce(step, hook);
  }

  /** Returns whether what has just been seen is too old by then. */
  private noteLook(): () => boolean {
    const sinceMs = startWatch(this.clock);
    return () => sinceMs() > FRESH_MS;
  }

  private passFor({ name, service, permit }: Stop, lookAgain: () => Promise<unknown>): Pass {
    const reason = permit.kind === 'drill-fault' ? ', as a fault of the drill' : '';
    return {
      stop: async ({ onKill, hook } = {}) => {
        await this.begin(`stop ${name}${reason}`, hook && { ...hook, name });
        await this.lookAndConfirm(lookAgain);
        await service?.stop(onKill);
      },
      // The time of a kill is measured, so it is not held up by the record.
      kill: async () => {
        await this.keeper.confirmLock(false);
        return (await Promise.all([service?.kill(), this.keeper.announce(`kill ${name}${reason}`)]))[0];
      },
      restart: async (hook) => {
        await this.begin(`restart ${name}`, { ...hook, name });
        await this.lookAndConfirm(lookAgain);
        await service?.restart?.();
      },
    };
  }

  private awaitMajority(stops: readonly Stop[]): Promise<void> {
    const [wait] = stops.flatMap(({ permit }) => (permit.kind === 'spare' ? (permit.wait ?? []) : []));
    const retryOn = (error: unknown): boolean => error instanceof RefusedError && error.rule === 'margin-lost';
    return retry(() => this.checkMajority(stops), { timeoutMs: 0, ...wait, retryOn });
  }

  private async checkMajority(stops: readonly Stop[]): Promise<void> {
    const spares = stops.flatMap(({ permit, service }) => (permit.kind === 'spare' ? [{ ...permit, service }] : []));
    // A server that does not run takes nothing away. Some products call it healthy for a while.
    const running = await Promise.all(
      spares.map(async ({ service }) => service === null || service.kind === 'hooks' || service.isRunning()),
    );
    const leaving = spares.filter((_, at) => running[at]);
    const cluster = leaving[0]?.cluster;
    if (cluster === undefined) return;
    const listed = await listWithMajority(cluster, LEADER_MS, this.clock);
    const members = leaving.flatMap(({ memberIn }) => memberIn(listed) ?? []).filter(({ role }) => role === 'voter');
    if (members.length === 0) return;
    const confirmed = await confirmOthers(cluster, listed, members);
    const refusal = refuseStop(confirmed, members, this.keeper.listHooks());
    if (refusal !== null) throw refusal;
    const [trouble] = leaving.flatMap(({ findTrouble }) => findTrouble?.(confirmed) ?? []);
    if (trouble !== undefined) throw refuseUnsettled(trouble);
  }

  private async checkServer({ name, permit }: Stop): Promise<void> {
    const seen = permit.kind === 'confirmed-outage' ? permit.seen : undefined;
    const asked = permit.kind === 'idle' ? permit : seen;
    if (asked === undefined) return;
    const { access, server } = asked;
    const now = await access.ask(server, ASK_MS);
    const refusal = seen && refuseOtherServer(name, seen.state, now);
    if (refusal != null) throw refusal;
    if (seen !== undefined || now.state !== 'serving') return;
    // A server names its leader for a while after the majority is lost.
    const probe = withConnection(access.open([server]), (cluster) => cluster.probe({ timeoutMs: ASK_MS }));
    if ((await unlessFailed(probe)) !== null) throw refuseServingMember(name);
  }
}

/** Marks the voters as down, apart from those that leave, unless they are seen to work now. */
async function confirmOthers(
  cluster: LiveCluster,
  list: MemberList,
  leaving: readonly LiveMember[],
): Promise<MemberList> {
  const others = list.members
    .filter((member) => member.role === 'voter' && member.healthy && !member.isLeader && !leaving.includes(member))
    .map(({ id }) => id);
  if (others.length === 0 || list.leader === null) return list;
  return markSilent(
    list,
    (await cluster.findSilent?.(list, others, { timeoutMs: SIGN_OF_LIFE_MS, mayWrite: true })) ?? [],
  );
}
