import { InspectorError, RefusedError, UsageError } from '../../errors.ts';
import { unknownServiceError } from '../../hosts/command-service.ts';
import { measureData, setDataAside } from '../../hosts/data.ts';
import { lockHosts } from '../../hosts/lock.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import type { ConfiguredIdentity } from '../../live/join-rules.ts';
import { type LiveMember, type MemberList, memberNamed } from '../../live/member-list.ts';
import type { NewMember } from '../../live/membership-rules.ts';
import { command } from '../../model/command.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { Forecast } from '../../model/forecast.ts';
import { showList } from '../../model/measure-words.ts';
import { REAL_CLOCK } from '../../system/wait.ts';
import type { ClusterAccess } from '../hosts/access.ts';
import type { HostServer } from '../hosts/find-server.ts';
import { configuredIdentity, joinHost, type StartOptions } from '../hosts/join.ts';
import { ASK_MS } from '../hosts/start-server.ts';
import { findBlocks, liftBlocks } from '../recover/run/lift-blocks.ts';
import { type ChangedServers, forecastHosts } from './forecast-hosts.ts';
import type { MembershipPlan, MembershipRequest, PlannedStep } from './plan.ts';
import { type MembershipReport, runMembership, type StepJournal, type StepReport, takeSteps } from './run.ts';
import { NO_JOURNAL } from './step-journal.ts';
import type { ForecastOptions } from '../hosts/forecast.ts';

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
  /** Why the operator has to confirm what happens on the hosts, or null. */
  readonly severe: string | null;
}

function isMemberOf({ id, name, address }: ConfiguredIdentity, member: LiveMember): boolean {
  return member.id === id || member.name === name || member.addresses.includes(address ?? '');
}

/**
 * Finds the host of the new member by its address, else by its name or the name of the host. It only reads.
 * @returns Null if the member belongs to none of these hosts.
 * @throws {UsageError} When the settings on that host describe another member.
 * @throws {RefusedError} `mixed-clusters`, when the server there serves another cluster.
 */
export async function planOnHosts(
  named: NamedMember,
  old: string | null,
  list: MemberList,
  { servers, access, ...options }: ForecastOptions & { servers: readonly HostServer[]; access: ClusterAccess },
): Promise<MemberChangeOnHosts | null> {
  const all = await Promise.all(servers.map(async (server) => ({ server, ...(await configuredIdentity(server)) })));
  const found =
    all.find(({ address }) => address !== null && address === named.address) ??
    all.find(({ name, id }) => name === named.id || id === named.id) ??
    all.find(({ server }) => server.host.name === named.id);
  if (found === undefined) return null;
  const { server } = found;
  const { host, product, service } = server;
  if (server.owner !== undefined)
    throw server.owner.refuse([
      command('recover run', [], { host: servers.map((each) => each.host.target).join(','), replace: host.name }),
    ]);
  if (service.kind === 'unknown') throw unknownServiceError(host, service.title);
  const member = describeMember(named, found, list);
  const [own, isRunning, { files, bytes }] = await Promise.all([
    access.ask(server, ASK_MS),
    service.isRunning(),
    measureData(server.data),
  ]);
  const listed = list.members.filter((other) => isMemberOf(found, other));
  if (own.state === 'serving' && listed.length === 0 && own.isLeader)
    throw new RefusedError(
      'mixed-clusters',
      `${product.title} on ${host.name} serves another cluster`,
      'If that cluster is no longer needed, stop the server there and run the command again. Its data is then set aside',
    );
  const { request, replaced } = describeRequest(member, old, list, all);
  const isUnderWay = listed.some(
    (other) =>
      (other.role === 'learner' || other.hasStarted === false) &&
      (product.membership.assignsIds || other.id === member.id),
  );
  const others = all.filter((other) => other !== found);
  const oldBytes = isUnderWay || files === 0 ? null : bytes;
  const parts = {
    member,
    access,
    server,
    members: healthyServers(others, list),
    isUnderWay,
    isInPlace: replaced === undefined ? old === named.id : listed.includes(replaced),
    leaving: await runningServerOf(replaced, others),
  };
  // A replaced member that is down is removed before the new one starts.
  const staying = list.members.filter((other) => !listed.includes(other) && (other !== replaced || other.healthy));
  return {
    ...parts,
    request,
    isRunning,
    oldBytes,
    blockedOn: await findBlocks({ server, address: member.address }, parts.members),
    severe: oldBytes === null ? null : `the data on ${host.name} is set aside`,
    forecast: await forecastHosts(parts, { ...list, members: staying }, options),
  };
}

type ConfiguredServer = ConfiguredIdentity & { readonly server: HostServer };

function describeRequest(
  member: NewMember,
  old: string | null,
  list: MemberList,
  all: readonly ConfiguredServer[],
): { request: MembershipRequest; replaced: LiveMember | undefined } {
  if (old === null) return { request: { kind: 'add', promotes: true, ...member }, replaced: undefined };
  // The old member may be named by its host too.
  const word = all.find(({ server }) => server.host.name === old && memberNamed(list, old) === undefined)?.name ?? old;
  const replaced = memberNamed(list, word);
  return { request: { kind: 'replace', old: replaced?.id ?? word, ...member }, replaced };
}

/** @throws {UsageError} If there is none. */
function healthyServers(servers: readonly ConfiguredServer[], { members }: MemberList): HostServer[] {
  const healthy = servers.filter((other) => members.some((live) => live.healthy && isMemberOf(other, live)));
  if (healthy.length > 0) return healthy.map(({ server }) => server);
  throw new UsageError(
    'none of the hosts runs a healthy member',
    'Name the hosts of the running members with --host too',
  );
}

async function runningServerOf(
  member: LiveMember | undefined,
  servers: readonly ConfiguredServer[],
): Promise<HostServer | null> {
  const server = servers.find((other) => member !== undefined && isMemberOf(other, member))?.server;
  return server !== undefined && (await server.service.isRunning()) ? server : null;
}

function describeMember(named: NamedMember, found: ConfiguredServer, list: MemberList): NewMember {
  const { host, foundIn, product } = found.server;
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

export interface HostRunOptions extends Omit<StartOptions, 'access'> {
  /** Is called before the first change. */
  readonly onLocked: () => void;
  readonly journal: StepJournal;
  /** Who is told to another operator. */
  readonly holder: string;
}

/** What a run has left on the host of the new member. */
export interface HostOutcome {
  keptIn: string | null;
  changedFiles: readonly string[];
  /** The hosts on which its block as an old voter was lifted. */
  unblockedOn: readonly string[];
}

/**
 * Runs the steps of a plan with the hosts locked. The first step that concerns the new member does all of them, from
 * setting the earlier data aside to the promotion.
 */
export async function runOnHosts(
  cluster: LiveCluster,
  plan: MembershipPlan,
  change: MemberChangeOnHosts,
  options: HostRunOptions,
): Promise<MembershipReport & { outcome: HostOutcome }> {
  const { server, leaving, member } = change;
  const hosts = new Set([server, leaving, ...change.members].flatMap((other) => other?.host ?? []));
  const lock = await lockHosts([...hosts], options.holder);
  options.onLocked();
  const changeId = `member-${new Date().toISOString().replaceAll(/\D/g, '').slice(0, 17)}`;
  const outcome: HostOutcome = { keptIn: null, changedFiles: [], unblockedOn: [] };
  const given = new Map<string, string>();
  let isCleared = change.isUnderWay;

  const clear = async (): Promise<void> => {
    if (isCleared) return;
    options.progress?.(`stopping ${server.product.title} on ${server.host.name}`);
    await server.service.stop();
    ({ keptIn: outcome.keptIn } = await setDataAside(server.data, changeId));
    isCleared = true;
  };
  const remove = async (step: PlannedStep): Promise<void> => {
    // A server that gossips would join again, and any other one hands over the leadership when it is removed.
    const stopsFirst = server.product.membership.beforeRemoval !== null;
    if (stopsFirst) await leaving?.service.stop();
    const isHere = plan.members.some(({ id, addresses }) => id === step.target && addresses.includes(member.address));
    if (isHere) await clear();
    const controlsServer = isHere || leaving !== null;
    const only = { ...options, journal: NO_JOURNAL, progress: () => undefined, controlsServer, ...REAL_CLOCK };
    const { failure } = await runMembership(cluster, { ...plan, steps: [step] }, only);
    if (failure !== null) throw failure;
    if (!stopsFirst) await leaving?.service.stop();
  };
  const join = async (step: PlannedStep): Promise<void> => {
    if (given.has(step.target)) return;
    await clear();
    outcome.unblockedOn = await liftBlocks({ server, address: member.address }, change.members);
    const wanted = { id: member.id, name: member.name };
    const joined = await joinHost(server, {
      ...options,
      access: change.access,
      members: change.members,
      changeId,
      wanted,
    });
    outcome.changedFiles = joined.changedFiles;
    given.set(step.target, joined.memberId);
  };

  const take = (step: PlannedStep) => (step.kind === 'remove' ? remove : join)(step).then(() => null);
  const taken = await takeSteps(plan, { ...options, ...REAL_CLOCK }, take).finally(() => lock.release());
  const { failure } = taken;
  if (failure !== null && !(failure instanceof InspectorError)) throw failure;
  // What an earlier run has done on a host is reported as done, even after a step that has failed now.
  const steps = taken.steps.map((step, at): StepReport =>
    plan.steps[at]?.isDone ? { ...step, status: 'already' } : step,
  );
  const touched = failure === null ? [] : [server, leaving ?? []].flat();
  return { steps, failure, given, warnings: (await Promise.all(touched.map(findStopped))).flat(), outcome };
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
