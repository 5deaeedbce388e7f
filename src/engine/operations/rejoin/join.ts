import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { findClashes, isAtAddress, provenMember } from '../../cluster/identify.ts';
import { CheckFailedError, InspectorError, PartialError, RefusedError, UnreachableError } from '../../errors.ts';
import type { MembershipChange } from '../../model/raft.ts';
import { findInterruptedSetAside, finishInterruptedChange, installData, setDataAside } from '../../sites/data.ts';
import { listData } from '../../sites/data/listing.ts';
import { HostError } from '../../sites/host.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import type { Connection } from '../../live/connection.ts';
import { isTransient, SEE_MEMBERS, unlessUnreachable } from '../../live/failures.ts';
import type { ConfiguredIdentity, Issuing, JoinedCluster, JoinRules, NewSettings } from '../../live/join-rules.ts';
import { type LiveMember, type MemberList, memberOf, toleranceOf } from '../../live/member-list.ts';
import type { NewMember } from '../../live/membership-rules.ts';
import { commandText } from '../../model/command.ts';
import { retry, waitUntil } from '../../system/wait.ts';
import { isLockRefusal } from '../change/gate.ts';
import { makeChangeId, planMembership } from '../members/plan.ts';
import { changeSettings } from '../../sites/platforms.ts';
import { explainFailedStart } from '../../sites/servers/server-end.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { installedServer } from '../../sites/servers/installed-server.ts';
import {
  ASK_MS,
  type MembersWatch,
  POLL_MS,
  ServerEndedError,
  type StartOptions,
  waitUntilServing,
  watchMembers,
  watchProcess,
} from '../restart/start-server.ts';
import { withConnection } from '../../live/with-connection.ts';
import { configuredIdentity } from '../observe/probes.ts';
import { retryChange } from '../../live/retry-change.ts';
import { voteWatch } from '../members/futile-waits.ts';
import { ANSWER_MS, isStalled } from './stalled-learner.ts';

export interface JoinOptions extends StartOptions {
  /** The servers that are healthy members now. */
  readonly members: readonly HostServer[];
  /** Under this id the host keeps the settings that are changed. */
  readonly changeId: string;
  /** Called while the cluster refuses the new member, which it may do because another member is down. */
  readonly makeRoom?: (() => Promise<void>) | undefined;
  /** The servers that have been let in, and wait to be started together with this one. */
  readonly beside?: readonly HostServer[] | undefined;
  /** Awaited before each start of the server, when its settings are in place. */
  readonly beforeStart?: (() => Promise<void>) | undefined;
  /** Called once the server serves, and before this tool gives it a vote. */
  readonly onServing?: () => Promise<void>;
  /** The id and name of the new member, if they should not come from its settings. */
  readonly wanted?: JoinedCluster['wanted'];
}

export interface Joined {
  memberId: string;
  changedFiles: string[];
}

/**
 * Makes the server on a host a healthy voter. Its earlier data must have been set aside. A member that the cluster still
 * lists for this host is removed first. It continues from whatever an interrupted call has left.
 */
export async function joinHost(server: HostServer, options: JoinOptions): Promise<Joined> {
  const rules = await server.product.loadJoinRules();
  const [identity, cluster] = await Promise.all([
    rules.identity(installedServer(server)),
    options.access.open(options.members),
  ]);
  const join = new Join(server, options, rules, identity, cluster);
  return join.run().finally(() => join.close());
}

/**
 * Changes the settings of a server that is about to start on recovered or restored data as a cluster of one, if they
 * would get in its way now or at a later restart. Returns the files that were changed.
 * @param first The id that the data now has, for products whose settings name it.
 */
export async function prepareFirstMember(
  server: HostServer,
  changeId: string,
  first: Issuing & { readonly memberId?: string | null | undefined } = {},
): Promise<string[]> {
  const rules = await server.product.loadJoinRules();
  return applySettings(server, changeId, await rules.firstSettings(installedServer(server), first));
}

/** Stops the server on the host of a new member, unless it is a voter by now that the majority needs. */
export async function stopJoiner(
  server: HostServer,
  { access, members, gate }: JoinOptions,
  patience?: Pick<Connection, 'memberMs'>,
): Promise<void> {
  const identity = await configuredIdentity(server);
  const memberIn = (list: MemberList) => provenMember(list.members, { identity });
  await withConnection(access.open(members, patience), (cluster) =>
    gate.stop({ name: server.host.name, service: server.service, permit: { kind: 'spare', cluster, memberIn } }),
  );
}

/** Returns what the operator should know before the server gets a new id, as a sentence, or null. It only reads. */
export async function checkNewIdentity(server: HostServer, issuing: Issuing): Promise<string | null> {
  return (await server.product.loadJoinRules()).newIdentityRisk(installedServer(server), issuing);
}

export function runsElsewhereError(
  { host, foundIn }: HostServer,
  { name, addresses }: LiveMember,
  rule: 'address-in-use' | 'name-in-use',
): RefusedError {
  return new RefusedError(
    rule,
    `the settings on ${host.name} describe the member ${name} at ${addresses.join(', ')}, which runs elsewhere`,
    `Give the server its own name and address in ${foundIn} on ${host.name}`,
  );
}

async function applySettings(server: HostServer, changeId: string, changes: NewSettings): Promise<string[]> {
  return changes.size === 0 ? [] : changeSettings(server, changeId, changes);
}

function isGateRefusal(error: InspectorError): boolean {
  return isLockRefusal(error) || (error instanceof RefusedError && error.rule === 'joins-other-cluster');
}

/** The first attempt usually succeeds, and need not pay for the call. */
function exceptFirst(call: (() => Promise<void>) | undefined): () => Promise<void> {
  let calls = 0;
  return async () => (calls++ === 0 ? undefined : call?.());
}

/** The way of one host into the cluster. It keeps no journal: each step is decided by what the host and the cluster show. */
class Join {
  private changedFiles: string[] = [];
  private readonly watch: MembersWatch;

  constructor(
    private readonly server: HostServer,
    private readonly options: JoinOptions,
    private readonly rules: JoinRules,
    private identity: ConfiguredIdentity,
    private cluster: LiveCluster,
  ) {
    this.watch = watchMembers(
      options.members.filter(({ host }) => host.name !== server.host.name),
      options,
    );
  }

  async run(): Promise<Joined> {
    if (this.needsFirstData) await this.overwrite(() => finishInterruptedChange(this.server.data));
    const memberId = (await this.continueAttempt()) ?? (await this.begin());
    return { memberId, changedFiles: this.changedFiles };
  }

  close(): Promise<void> {
    return this.cluster.close();
  }

  /**
   * The server may have been started since its data was set aside, by an earlier call or by its supervisor.
   * Returns null if it has to begin from an empty directory.
   */
  private async continueAttempt(): Promise<string | null> {
    const [isRunning, listing] = await Promise.all([this.server.service.isRunning(), listData(this.server.data)]);
    if (findInterruptedSetAside(listing) !== undefined) {
      await this.giveUpAttempt();
      return null;
    }
    return isRunning || listing.files.length > 0 ? this.resume() : null;
  }

  private async giveUpAttempt(): Promise<void> {
    await stopJoiner(this.server, this.options);
    await this.overwrite(() => setDataAside(this.server.data, `${this.options.changeId}-attempt-${Date.now()}`));
  }

  private overwrite<T>(work: () => Promise<T>): Promise<T> {
    return this.options.gate.overwrite(this.server.host.name, work);
  }

  /** Finishes an earlier attempt. If its data is of no use, that is set aside too, and the result is null. */
  private async resume(): Promise<string | null> {
    const { server, options } = this;
    const { joinsByItself, startsBeforeAdd } = server.product.membership;
    const [list, own] = await Promise.all([this.list(), options.access.ask(server, ASK_MS)]);
    const listed = this.findOwn(list);
    const isMember = own.state === 'serving' && listed.some(({ id }) => id === own.memberId);
    const isStray =
      own.state === 'removed' ||
      (own.isLeader && !listed.some(({ isLeader }) => isLeader)) ||
      (await this.rules.mayFoundCluster(installedServer(server))) ||
      (listed.length === 0 && !joinsByItself) ||
      (startsBeforeAdd && !listed.some(({ id }) => id === this.identity.id));
    if (isMember || !isStray)
      try {
        await this.start();
        return await this.finish();
      } catch (error) {
        if (!(error instanceof ServerEndedError)) throw error;
      }
    await this.giveUpAttempt();
    return null;
  }

  private async begin(): Promise<string> {
    const { server, options, rules } = this;
    const { joinsByItself, startsBeforeAdd } = server.product.membership;
    // A pod that has been made anew since the stop would start by itself.
    if (this.needsFirstData) await stopJoiner(server, options);
    await this.removeOld();
    const installed = installedServer(server);
    const cluster = await this.describeCluster();
    const { member, changes, precautions = [] } = await rules.joinSettings(installed, cluster);
    const files = await applySettings(server, options.changeId, changes);
    for (const precaution of precautions)
      try {
        files.push(...(await changeSettings(server, options.changeId, new Map([precaution]))));
      } catch (error) {
        if (!(error instanceof CheckFailedError || error instanceof PartialError)) throw error;
      }
    this.changedFiles = [...new Set(files)];
    if (startsBeforeAdd) this.identity = member;
    else if (!joinsByItself) this.identity = { ...this.identity, name: member.name };
    await rules.initialise?.(installed, cluster);
    if (!joinsByItself && !startsBeforeAdd) await this.add(member, exceptFirst(options.makeRoom));
    if (this.needsFirstData) await this.installFirstData();
    await this.startEmpty();
    if (!joinsByItself && startsBeforeAdd) await this.add(member, watchProcess(server));
    return this.finish();
  }

  /** Whether the server learns from its data who it is, because its settings cannot tell it. */
  private get needsFirstData(): boolean {
    return !this.server.host.abilities.changesSettings && this.rules.writeFirstData !== undefined;
  }

  private async installFirstData(): Promise<void> {
    const findAdded = async (): Promise<{ memberId: string; clusterId: string } | null> => {
      const list = await this.list();
      const added = this.findOwn(list).find((member) => this.isUnstarted(member));
      return added === undefined ? null : { memberId: added.id, clusterId: list.clusterId };
    };
    const ids = await waitUntil(findAdded, { timeoutMs: this.options.timeoutMs, intervalMs: POLL_MS });
    if (ids === null) throw new UnreachableError(`the cluster does not list ${this.server.host.name}`, SEE_MEMBERS);
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'raft-inspector-join-'));
    try {
      await this.rules.writeFirstData?.(directory, ids);
      const changeId = `${this.options.changeId}-member-${ids.memberId}`;
      await this.overwrite(() => installData(this.server.data, changeId, directory));
    } finally {
      fs.rmSync(directory, { recursive: true, force: true });
    }
  }

  /**
   * The server is stopped and has no data. A member that was added for it and has never run is kept, unless it may have
   * acknowledged entries on first data that is gone.
   */
  private async removeOld(): Promise<void> {
    const { product } = this.server;
    const findOld = (list: MemberList): LiveMember[] =>
      this.findOwn(list).filter((member) => this.needsFirstData || !this.isUnstarted(member));
    // A leader needs a moment to notice that a server was stopped. Autopilot needs up to 40 s, so at this host's address
    // the stopped service is proof enough. A member elsewhere that merely has the same name must be seen to be down.
    const isDown = (member: LiveMember): boolean =>
      !member.isLeader && (!member.healthy || (product.membership.joinsByItself && this.isAtAddress(member)));
    let list = await this.list();
    await waitUntil(async () => findOld(list).every(isDown) || findOld((list = await this.list())).every(isDown), {
      timeoutMs: Math.min(this.options.timeoutMs, 2 * product.membership.rejoinMs),
      intervalMs: POLL_MS,
    });
    // If the cluster lists this server by its id or address, a member that only shares its name is another one.
    const own = findClashes(list.members, { ...this.identity, name: null });
    const namesake = findOld(list).find(
      (member) => own.length > 0 && !own.includes(member) && !own.some((each) => this.isUnstarted(each)),
    );
    if (namesake !== undefined) throw runsElsewhereError(this.server, namesake, 'name-in-use');
    for (const old of findOld(list)) {
      if (!isDown(old))
        throw runsElsewhereError(this.server, old, this.isAtAddress(old) ? 'address-in-use' : 'name-in-use');
      this.options.progress?.(`removing the old member ${old.name}`);
      // The plan refuses a removal that leaves no majority. A new leader has yet to hear from the others.
      const check = async (): Promise<unknown> => {
        const now = await this.list();
        return (
          now.members.some(({ id }) => id === old.id) &&
          planMembership({ kind: 'remove', id: old.id }, now, product.name)
        );
      };
      await retry(check, {
        timeoutMs: Math.min(this.options.timeoutMs, product.membership.rejoinMs),
        retryOn: (error) => error instanceof RefusedError && error.rule === 'margin-lost',
      });
      await this.change({ kind: 'remove', id: old.id }, list.clusterId);
    }
  }

  private async add(member: NewMember, checkProcess?: () => Promise<void>): Promise<void> {
    this.options.progress?.(`adding ${member.name}`);
    await this.change({ kind: 'add-learner', ...member }, (await this.list()).clusterId, checkProcess);
  }

  /** Restarts a learner that has stalled on its snapshot. Only a systemd unit is known to be quick enough for that. */
  private async startEmpty(): Promise<void> {
    const { server, options } = this;
    const { measureAppliedSnapshot } = this.rules;
    if (measureAppliedSnapshot === undefined || server.service.kind !== 'systemd') return this.start();
    // Before 3.4, etcd adds a new member as a voter.
    const isLearner = this.findOwn(await this.list()).some(({ role }) => role === 'learner');
    await this.start();
    if (!isLearner || !(await isStalled(server, measureAppliedSnapshot, options.access))) return;
    options.progress?.(`restarting ${server.product.title} on ${server.host.name}, which has received its snapshot`);
    await stopJoiner(server, options, { memberMs: ANSWER_MS });
    await this.start();
  }

  /** A service that reports a failed start is treated like a server that ends a moment later. */
  private async start(): Promise<void> {
    const { host, product, service } = this.server;
    await this.options.beforeStart?.();
    this.options.progress?.(`starting ${product.title} on ${host.name}`);
    await this.options.gate.start(host.name, service, this.options).catch(async (failure: unknown) => {
      const error = await explainFailedStart(failure, this.server);
      if (!(error instanceof InspectorError) || error instanceof HostError || isGateRefusal(error)) throw error;
      throw new ServerEndedError(error.message, error.hint, { cause: error });
    });
  }

  /** Waits for the running server, and promotes it unless the cluster does that. Returns its id. */
  private async finish(): Promise<string> {
    const { server, options } = this;
    const { access } = options;
    const { introduce } = this.rules;
    const { memberId } = await waitUntilServing(server, options, {
      watch: this.watch,
      introduce:
        introduce === null
          ? undefined
          : async () =>
              introduce(installedServer(server), await access.connection([server]), await this.describeCluster()),
    });
    await options.onServing?.();
    // A server may choose its id at its first start.
    if (memberId === null && this.identity.id === null)
      this.identity = await this.rules.identity(installedServer(server));
    // The address that the new member advertises may be reachable only through its host.
    const wider = await access.open([...options.members.filter(({ host }) => host.name !== server.host.name), server]);
    await this.cluster.close();
    this.cluster = wider;
    const checkProcess = watchProcess(server);
    const explainVote = voteWatch(wider, options.timeoutMs);
    let seen = 'the cluster does not list it';
    const check = async (): Promise<string | null> => {
      await checkProcess();
      const list = await this.list();
      const member =
        memberId === null
          ? this.findOwn(list).find(({ healthy }) => healthy)
          : list.members.find(({ id }) => id === memberId);
      if (member?.healthy === true && member.role === 'voter') return member.id;
      if (member !== undefined)
        seen =
          member.problem ?? (await explainVote(server.host.name, member, performance.now())) ?? 'it has no vote yet';
      options.progress?.(`waiting for ${server.host.name} to become a voter: ${(await this.watch()) ?? seen}`);
      if (member?.healthy === true && !server.product.membership.joinsByItself)
        await this.change({ kind: 'promote', id: member.id }, list.clusterId, () =>
          checkProcess().then(() => this.refuseOtherState(member.id)),
        );
      return null;
    };
    const id = await waitUntil(check, { timeoutMs: options.timeoutMs, intervalMs: POLL_MS });
    if (id !== null) return id;
    throw new UnreachableError(
      `the server on ${server.host.name} is not a healthy voter after ${Math.round(options.timeoutMs / 1000)} s: ${seen}`,
      `Read its log on ${server.host.name}, and run the command again`,
    );
  }

  /** With a vote, a second member that differs from the first would make it unclear whose data is right. */
  private async refuseOtherState(id: string): Promise<void> {
    const isLevel = async (): Promise<boolean> => {
      const list = await this.list();
      if (toleranceOf(list.members).voters > 1) return true;
      if (list.unequalStates === undefined) return (memberOf(list, id)?.lag ?? 0) === 0;
      throw new CheckFailedError(
        `${this.server.host.name} gets no vote, because ${list.unequalStates}`,
        `Keep clients away from it. ${commandText('recover run')} on the same hosts gives the voter a new log, and adds it again`,
      );
    };
    await waitUntil(isLevel, { timeoutMs: ASK_MS, intervalMs: POLL_MS });
  }

  /** Repeats a change for as long as the cluster only asks for patience, as etcd does for 5 s after a member has joined. */
  private async change(change: MembershipChange, clusterId: string, checkProcess?: () => Promise<void>): Promise<void> {
    const request = { changeId: makeChangeId(clusterId, change), expectedIndex: null, controlsServer: true };
    const attempt = async (timeoutMs: number): Promise<unknown> => {
      await checkProcess?.();
      return this.options.gate.changeMembers(this.cluster, change, {
        ...request,
        timeoutMs: Math.max(timeoutMs, ASK_MS),
      });
    };
    await retryChange(attempt, {
      timeoutMs: this.options.timeoutMs,
      intervalMs: POLL_MS,
      retryOn: (error) =>
        error instanceof RefusedError
          ? error.rule === 'learner-lagging' || error.rule === 'change-pending'
          : isTransient(error) && !(error instanceof HostError),
    });
  }

  /** The members as the leader sees them. A cluster of one that has added a voter has no leader until that voter runs. */
  private async list(): Promise<MemberList> {
    let trouble = '';
    const read = async (): Promise<MemberList | null> => {
      const list = await unlessUnreachable(this.cluster.memberList({ timeoutMs: 2 * ASK_MS }));
      const isUsable =
        list !== null && (list.leader !== null || this.findOwn(list).some((own) => this.isUnstarted(own)));
      if (isUsable) return list;
      const problem = await this.watch();
      trouble = problem === null ? '' : `: ${problem}`;
      this.options.progress?.(`waiting for a leader, so that ${this.server.host.name} can join${trouble}`);
      return null;
    };
    const list = await waitUntil(read, { timeoutMs: this.options.timeoutMs, intervalMs: POLL_MS });
    if (list !== null) return list;
    throw new UnreachableError(
      `${this.server.host.name} cannot join, because the cluster has no leader${trouble}`,
      SEE_MEMBERS,
    );
  }

  private async describeCluster(): Promise<JoinedCluster> {
    const { access, members, authorityKey, wanted } = this.options;
    const [list, connection] = await Promise.all([this.list(), access.connection(members)]);
    const own = this.findOwn(list);
    const others = list.members.filter((member) => !own.includes(member));
    return { list: { ...list, members: others }, connection, authorityKey, wanted };
  }

  /** The members that have the id, the name or the address of this server. */
  private findOwn({ members }: MemberList): LiveMember[] {
    return findClashes(members, this.identity);
  }

  private isAtAddress(member: LiveMember): boolean {
    return isAtAddress({ identity: this.identity }, member);
  }

  private isUnstarted(member: LiveMember): boolean {
    return member.hasStarted === false && [...member.addresses].sort().join(',') === this.identity.address;
  }
}
