import { findOddMember } from '../../live/cluster-checks.ts';
import { observed } from '../../cluster/fact.ts';
import { notCompared } from '../../cluster/history.ts';
import { findClashes, findExpectedMember, findNamedHost, provenMember } from '../../cluster/identify.ts';
import { findHostToStop } from '../../cluster/may-stop.ts';
import { isBlank } from '../../cluster/situation/judge.ts';
import { describeRisk } from '../../cluster/verdicts.ts';
import { DriftError, InspectorError, RefusedError, UsageError } from '../../errors.ts';
import { unknownServiceError } from '../../sites/services/command-service.ts';
import { measureData } from '../../sites/data.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { resultOrError } from '../../live/failures.ts';
import { type LiveMember, type MemberList, memberNamed } from '../../live/member-list.ts';
import type { NewMember } from '../../live/membership-rules.ts';
import { command } from '../../model/command.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { type Forecast, mergeForecasts } from '../../model/forecast.ts';
import { showList } from '../../model/measure-words.ts';
import { REAL_CLOCK } from '../../system/wait.ts';
import type { ClusterAccess } from '../../sites/servers/access.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { Rejoin, type RejoinOutcome } from '../../operations/rejoin/rejoin.ts';
import { enableAtBoot } from '../../operations/restart/autostart.ts';
import type { StartOptions } from '../../operations/restart/start-server.ts';
import { identifyServers, type SeenHost } from '../../operations/observe/probes.ts';
import { answersWithoutCase } from '../../operations/install/read-disk.ts';
import type { BlockOptions } from '../../operations/rejoin/blocks.ts';
import { forecastAdmission } from './admission.ts';
import { type ChangedServers, forecastHosts, forecastStops } from './forecast-hosts.ts';
import { newChangeId, servesOtherCluster, stopLeaving, stopsFirst, takeOut } from './leaving.ts';
import type { MembershipPlan, MembershipRequest, PlannedStep } from '../../operations/members/plan.ts';
import { type MembershipReport, type StepJournal, type StepReport, takeSteps } from '../../operations/members/run.ts';
import type { ForecastOptions } from '../../operations/rejoin/forecast.ts';

const LIST_MS = 10_000;
const HASH_MS = 60_000;

/** A member that the operator named. Its address may be left to the settings of its host. */
export interface NamedMember {
  readonly id: string;
  readonly name: string | undefined;
  readonly address: string | undefined;
}

/** The part of `member add` or `member replace` that happens on hosts. */
export interface MemberChangeOnHosts extends ChangedServers {
  readonly request: MembershipRequest;
  readonly isRunning: boolean;
  /** The size of the earlier data that is set aside, or null if there is none. */
  readonly oldBytes: number | null;
  /** The hosts of members that still block the new member's host as an old voter. */
  readonly blockedOn: readonly string[];
  readonly forecast: Forecast;
  /** The old voters that the new member is going to block, as the others do. */
  readonly blocks: readonly string[];
  /** Why the operator has to confirm what happens on the hosts, or null. */
  readonly severe: string | null;
}

/**
 * Finds the host of the new member by its address, else by its name or the name of the host. It only reads.
 * @returns Null if the member belongs to none of these hosts.
 * @throws {UsageError} When the settings on that host describe another member.
 * @throws {RefusedError} `mixed-clusters`, when the server there serves another cluster, and `ambiguous-server`.
 */
export async function planOnHosts(
  named: NamedMember,
  old: string | null,
  list: MemberList,
  {
    servers,
    access,
    ...options
  }: ForecastOptions & BlockOptions & { servers: readonly HostServer[]; access: ClusterAccess },
): Promise<MemberChangeOnHosts | null> {
  const all = await identifyServers(servers, access);
  const meant = findNamedHost(all, named.id, named.address);
  if (!meant.isKnown) throw ambiguousServerError(meant.reason);
  const found = meant.value;
  if (found === null) return null;
  const { server, isRunning } = found;
  const { host, product, service } = server;
  if (server.owner !== undefined)
    throw server.owner.refuse([
      command('recover run', [], { host: servers.map((each) => each.host.target).join(','), replace: host.name }),
    ]);
  if (service.kind === 'unknown') throw unknownServiceError(host, service.title);
  const member = describeMember(named, found, list);
  const { files, bytes } = await measureData(server.data);
  const listed = findClashes(list.members, found.identity);
  const { request, replaced } = describeRequest(member, old, list, all);
  await refuseOtherServer(found, list, replaced, access);
  // The successor of a member that is still listed may have got its vote already.
  const isSuccessor = replaced !== undefined && !listed.includes(replaced);
  const isUnderWay = listed.some(
    (other) =>
      (other.role === 'learner' || other.hasStarted === false || (isSuccessor && other.healthy)) &&
      (product.membership.assignsIds || other.id === member.id),
  );
  const healthy = findHealthyHosts(
    all.filter((other) => other !== found),
    list,
  );
  const oldBytes = isUnderWay || files === 0 ? null : bytes;
  const parts = {
    member,
    access,
    server,
    members: healthy.map((each) => each.server),
    isUnderWay,
    isInPlace: replaced === undefined ? old === named.id : listed.includes(replaced),
    leaving: findLeaving(replaced, list, all, found),
  };
  // A replaced member that is down is removed before the new one starts.
  const staying = list.members.filter((other) => !listed.includes(other) && (other !== replaced || other.healthy));
  const [forecast, stops, warnings, isElsewhere, admission] = await Promise.all([
    forecastHosts(parts, { ...list, members: staying }, options, all),
    forecastStops(parts, list, all),
    oldBytes === null ? ([] as string[]) : describeOldData(found, healthy, list, access),
    servesOtherCluster(found, list, access),
    forecastAdmission({ server, address: member.address }, parts.members, staying, options),
  ]);
  if (isElsewhere) warnings.unshift(`${product.title} on ${host.name} serves another cluster, which may stop with it.`);
  return {
    ...parts,
    request,
    isRunning,
    oldBytes,
    blockedOn: admission.blockedOn,
    blocks: admission.blocks,
    severe: oldBytes === null ? null : `the data on ${host.name} is set aside`,
    forecast: mergeForecasts([forecast, stops, { warnings }, admission]),
  };
}

function describeRequest(
  member: NewMember,
  old: string | null,
  list: MemberList,
  all: readonly SeenHost[],
): { request: MembershipRequest; replaced: LiveMember | undefined } {
  if (old === null) return { request: { kind: 'add', promotes: true, ...member }, replaced: undefined };
  // The old member may be named by its host too.
  const host = all.find(({ name }) => name === old);
  const replaced = memberNamed(list, old) ?? (host && findExpectedMember(list.members, host, all));
  const word = host?.identity.name ?? old;
  return { request: { kind: 'replace', old: replaced?.id ?? word, ...member }, replaced };
}

/** @throws {UsageError} If there is none. */
function findHealthyHosts(hosts: readonly SeenHost[], { members }: MemberList): SeenHost[] {
  const healthy = hosts.filter((host) => provenMember(members, host)?.healthy === true);
  if (healthy.length > 0) return healthy;
  throw new UsageError(
    'none of the hosts runs a healthy member',
    'Name the hosts of the running members with --host too',
  );
}

/**
 * Returns the running server of the replaced member, unless it is on the host of the new one.
 * @throws {RefusedError} `ambiguous-server`.
 */
function findLeaving(
  member: LiveMember | undefined,
  { members }: MemberList,
  hosts: readonly SeenHost[],
  joiner: SeenHost,
): HostServer | null {
  if (member === undefined) return null;
  const found = findHostToStop(
    members,
    hosts.filter(({ isRunning }) => isRunning),
    member,
  );
  if (!found.isKnown) throw ambiguousServerError(found.reason);
  return found.value === joiner ? null : (found.value?.server ?? null);
}

/** The server on the host of the new member is stopped too. @throws {RefusedError} If it is not the one that is meant. */
async function refuseOtherServer(
  host: SeenHost,
  list: MemberList,
  replaced: LiveMember | undefined,
  access: ClusterAccess,
): Promise<void> {
  const { name, state, identity, server } = host;
  const { members } = list;
  if (state?.state !== 'serving') return;
  const running = provenMember(members, host);
  const isStranger = running === undefined && findClashes(members, identity).length === 0;
  if (isStranger && (await servesOtherCluster(host, list, access)))
    throw new RefusedError(
      'mixed-clusters',
      `${server.product.title} on ${name} serves another cluster`,
      'If that cluster is no longer needed, stop the server there and run the command again. Its data is then set aside',
    );
  if (running !== undefined && running !== replaced && running !== provenMember(members, { identity }))
    throw ambiguousServerError(
      `the server on ${name} runs as the member ${running.id}, but its settings describe another`,
    );
}

function ambiguousServerError(reason: string): RefusedError {
  return new RefusedError(
    'ambiguous-server',
    reason,
    'Nothing was changed. Give each server its own name, id and address, or stop the right one yourself',
  );
}

/** Says which writes are only in the data that is set aside. */
async function describeOldData(
  joiner: SeenHost,
  members: readonly SeenHost[],
  list: MemberList,
  access: ClusterAccess,
): Promise<string[]> {
  if (joiner.state?.state === 'serving' && provenMember(list.members, joiner)?.healthy === true) return [];
  const leader = members.find(({ state }) => state?.isLeader) ?? (members[0] as SeenHost);
  const hosts = [joiner, { ...leader, cluster: observed({ list, contents: null }) }];
  const answers = answersWithoutCase(hosts, joiner.server.product, access);
  const disk = await resultOrError(answers.disk({ host: joiner.name }));
  if (!(disk instanceof InspectorError) && isBlank(disk)) return [];
  const { unshared } =
    disk instanceof InspectorError
      ? notCompared(disk.message)
      : await answers.history({ host: joiner.name, survivor: leader.name });
  const writes = unshared.isKnown ? unshared.value && observed(unshared.value) : unshared;
  return writes === null ? [] : [...describeRisk({ host: joiner.name, writes, keptBy: 'set-aside' }).lines];
}

function describeMember(named: NamedMember, { identity: found, server }: SeenHost, list: MemberList): NewMember {
  const { host, foundIn, product } = server;
  const where = `${foundIn} on ${host.name}`;
  const { assignsIds, joinsByItself } = product.membership;
  const address = found.address ?? named.address ?? memberNamed(list, found.name ?? '')?.addresses[0];
  if (address === undefined)
    throw new UsageError(`${where} does not give the address of the server`, 'Add the address after the name');
  if (named.address !== undefined && named.address !== address)
    throw new UsageError(
      `${where} gives the server the address ${address}`,
      'Leave out the address, or correct it there',
    );
  const isByHost = assignsIds && named.id === host.name;
  const id = (joinsByItself || isByHost ? found.name : null) ?? named.id;
  if (joinsByItself && !isByHost && ![named.id, `${named.id}.${list.clusterId}`].includes(id))
    throw new UsageError(`${where} gives the server the name ${id}`, 'Use that name, or correct it there');
  return { id, name: joinsByItself ? id : (named.name ?? id), address };
}

export interface HostRunOptions extends Omit<StartOptions, 'access'>, BlockOptions {
  readonly journal: StepJournal;
}

/** What a run has left on the host of the new member. */
export interface HostOutcome extends RejoinOutcome {
  /** See `enableAtBoot`. */
  readonly bootNote: string | null;
}

/**
 * Runs the steps of a plan while the caller holds the lock. The first step that concerns the new member does all of them, from
 * setting the earlier data aside to the promotion.
 */
export async function runOnHosts(
  cluster: LiveCluster,
  plan: MembershipPlan,
  change: MemberChangeOnHosts,
  options: HostRunOptions,
): Promise<MembershipReport & { outcome: HostOutcome }> {
  const { server, leaving, member } = change;
  await refuseOutdatedPlan(cluster, plan);
  const changeId = newChangeId();
  let bootNote: string | null = null;
  const rejoin = new Rejoin({ server, address: member.address }, change.isUnderWay ? 'set-aside' : 'running', {
    ...options,
    access: change.access,
    members: change.members,
    changeId,
    wanted: { id: member.id, name: member.name },
    onServing: async () => void (bootNote = await enableAtBoot(server, options.gate)),
  });
  const given = new Map<string, string>();

  const remove = async (step: PlannedStep): Promise<void> => {
    const isHere = plan.members.some(({ id, addresses }) => id === step.target && addresses.includes(member.address));
    const { failure } = await takeOut(cluster, plan, step, leaving, {
      ...options,
      ...(isHere && { clearPlace: () => rejoin.setAside() }),
    });
    if (failure !== null) throw failure;
    if (leaving !== null && !stopsFirst(leaving, plan)) await stopLeaving(cluster, step.target, leaving, options);
  };
  const join = async (step: PlannedStep): Promise<void> => {
    if (given.has(step.target)) return;
    given.set(step.target, await rejoin.join());
  };

  const take = (step: PlannedStep) => (step.kind === 'remove' ? remove : join)(step).then(() => null);
  const taken = await takeSteps(plan, { ...options, ...REAL_CLOCK }, take);
  const { failure } = taken;
  if (failure !== null && !(failure instanceof InspectorError)) throw failure;
  // What an earlier run has done on a host is reported as done, even after a step that has failed now.
  const steps = taken.steps.map((step, at): StepReport =>
    plan.steps[at]?.isDone ? { ...step, status: 'already' } : step,
  );
  const touched = failure === null ? [] : [server, leaving ?? []].flat();
  const warnings = (await Promise.all(touched.map(findStopped))).flat();
  return { steps, failure, given, warnings, outcome: { ...rejoin.outcome, bootNote } };
}

/** Another operator may have replaced the member since the plan was made. Its successor must not be set aside. */
async function refuseOutdatedPlan(cluster: LiveCluster, { steps, members }: MembershipPlan): Promise<void> {
  const removed = steps.find(({ kind, isDone }) => kind === 'remove' && !isDone);
  const old = members.find(({ id }) => id === removed?.target);
  if (old === undefined) return;
  const list = await cluster.memberList({ timeoutMs: LIST_MS });
  const now = list.members.find(({ addresses }) => addresses.some((address) => old.addresses.includes(address)));
  if (now === undefined || (now.id === old.id && (old.healthy || !now.healthy))) return;
  if (now.id === old.id && (await findOddMember(cluster, list, HASH_MS)) === old.id) return;
  throw new DriftError(
    'hosts-changed',
    `${old.name} ${now.id === old.id ? 'is up again' : 'has been replaced'} since the preview`,
    'Nothing was changed. Run the command without --execute and --confirm to see the new preview',
  );
}

/** Says that a server is stopped, or that this cannot be found out. */
async function findStopped({ host, product, service }: HostServer): Promise<Finding[]> {
  const where = `${product.title} on ${host.name}`;
  const fix = 'The same command continues from here';
  try {
    if (await service.isRunning()) return [];
    const others = (await service.listStopped?.()) ?? [];
    const also = others.length === 0 ? '' : `, and so ${others.length === 1 ? 'is' : 'are'} ${showList(others)}`;
    return [finding('server-stopped', 'warn', `${where} is stopped now${also}`, { fix })];
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
    return [finding('server-stopped', 'warn', `${where} may be stopped now, and cannot be asked`, { fix })];
  }
}
