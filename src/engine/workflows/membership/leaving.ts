// What happens on the host of a member that is removed or replaced.
import { provenMember } from '../../cluster/identify.ts';
import { findHostToRetire } from '../../cluster/may-stop.ts';
import { InspectorError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { resultOrError, unlessFailed } from '../../live/failures.ts';
import { type MemberList, memberOf } from '../../live/member-list.ts';
import { withConnection } from '../../live/with-connection.ts';
import { type Forecast, mergeForecasts } from '../../model/forecast.ts';
import type { Gate } from '../../operations/change/gate.ts';
import { moveLeaderAway } from '../../operations/members/move-leader.ts';
import type { MembershipPlan, PlannedStep } from '../../operations/members/plan.ts';
import { type MembershipReport, runMembership } from '../../operations/members/run.ts';
import { NO_JOURNAL } from '../../operations/members/step-journal.ts';
import { identifyServers, type SeenHost } from '../../operations/observe/probes.ts';
import { setDataAside } from '../../sites/data.ts';
import type { ClusterAccess } from '../../sites/servers/access.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { REAL_CLOCK } from '../../system/wait.ts';
import { forecastLeaving, forecastStops } from './forecast-hosts.ts';

const LIST_MS = 10_000;

/** A server that is stopped for good, and whose data is set aside. */
export interface Retiring {
  readonly server: HostServer;
  readonly memberId: string;
  readonly isRunning: boolean;
  readonly forecast: Forecast;
}

/** What has been done on its host. */
export interface Retired {
  readonly host: string;
  /** Where its data is now. Null if it had none, or if that could not be set aside. */
  readonly keptIn: string | null;
  /** The command that lets it start again there, or null if it needs none. */
  readonly takeBack: string | null;
}

interface LeavingOptions {
  readonly gate: Gate;
  readonly timeoutMs: number;
  readonly progress?: ((text: string) => void) | undefined;
}

export function newChangeId(): string {
  return `member-${new Date().toISOString().replaceAll(/\D/g, '').slice(0, 17)}`;
}

/**
 * Finds the server of a member that leaves. It only reads. Returns null unless that server is certain and can be kept
 * down, because one that starts without its data may found a cluster.
 * @param leaver The member, which is no longer listed if an interrupted command has removed it.
 * @param joiner The host of its successor, whose server goes on.
 */
export async function findRetiring(
  leaver: { readonly id: string; readonly name: string },
  list: MemberList,
  { servers, access }: { readonly servers: readonly HostServer[]; readonly access: ClusterAccess },
  joiner: HostServer | null,
): Promise<Retiring | null> {
  const find = async (): Promise<Retiring | null> => {
    if (!servers.some(({ service }) => service.retirement !== undefined)) return null;
    const all = await identifyServers(servers, access);
    const host = findHostToRetire(leaver, list, all);
    if (host === null || host.server === joiner || host.server.owner !== undefined) return null;
    const { server, isRunning } = host;
    if ((await server.service.retirement?.isPossible()) !== true) return null;
    if (await servesOtherCluster(host, list, access)) return null;
    // A replacement on hosts has foreseen the stop already.
    const ofStop =
      joiner === null && isRunning
        ? [await forecastLeaving(server), await forecastStops({ server, leaving: server, isUnderWay: true }, list, all)]
        : [];
    return { server, memberId: leaver.id, isRunning, forecast: mergeForecasts(ofStop) };
  };
  return unlessFailed(find());
}

/** Whether a server that is no healthy member has a leader of its own, as after a forced start. */
export async function servesOtherCluster(host: SeenHost, list: MemberList, access: ClusterAccess): Promise<boolean> {
  if (host.state?.state !== 'serving' || provenMember(list.members, host)?.healthy === true) return false;
  if (host.state.isLeader) return true;
  const asked = withConnection(access.open([host.server]), (cluster) => cluster.memberList({ timeoutMs: LIST_MS }));
  const leader = (await unlessFailed(asked))?.leader;
  return leader != null && leader !== list.leader;
}

/** A server that gossips would join again. One of two voters is needed for its own removal. */
export function stopsFirst({ product }: HostServer, { after }: MembershipPlan): boolean {
  return product.membership.beforeRemoval !== null && after.voters.length > 1;
}

export function stopLeaving(
  cluster: LiveCluster,
  memberId: string,
  { host, product, service }: HostServer,
  { gate, progress }: LeavingOptions,
): Promise<void> {
  const memberIn = (list: MemberList) => memberOf(list, memberId);
  progress?.(`stopping ${product.title} on ${host.name}`);
  return gate.stop({ name: host.name, service, permit: { kind: 'spare', cluster, memberIn } });
}

/**
 * Takes the step that removes a member, after stopping its server if that has to come first.
 * @param leaving That server, if it is on one of the hosts.
 * @param clearPlace Set if its successor takes its host.
 */
export async function takeOut(
  cluster: LiveCluster,
  plan: MembershipPlan,
  step: PlannedStep,
  leaving: HostServer | null,
  { clearPlace, ...options }: LeavingOptions & { readonly clearPlace?: () => Promise<void> },
): Promise<MembershipReport> {
  if (leaving?.product.membership.beforeRemoval != null)
    await moveLeaderAway(cluster, step.target, { ...options, ...REAL_CLOCK });
  const stopped = leaving !== null && stopsFirst(leaving, plan) ? leaving : null;
  const wasRunning = await stopped?.service.isRunning();
  if (stopped !== null) await stopLeaving(cluster, step.target, stopped, options);
  await clearPlace?.();
  const controlsServer = clearPlace !== undefined || leaving !== null;
  const only = { ...options, journal: NO_JOURNAL, progress: () => undefined, controlsServer, ...REAL_CLOCK };
  const report = await runMembership(cluster, { ...plan, steps: [step] }, only);
  // Its data is intact, and the majority may need it. If it was removed after all, it only joins again.
  if (report.failure !== null && stopped !== null && wasRunning === true)
    await unlessFailed(options.gate.start(stopped.host.name, stopped.service));
  return report;
}

/**
 * Stops the server of a member that has been removed, keeps it down, and only then sets its data aside.
 * @returns Also why the data is still in place. A failed disk is a usual reason for a replacement, and must not end it.
 * @throws {InspectorError} If the server may start again.
 */
export async function retire(
  cluster: LiveCluster,
  { server, memberId }: Retiring,
  options: LeavingOptions,
): Promise<{ retired: Retired; problem: InspectorError | null }> {
  const { host, service, data } = server;
  await stopLeaving(cluster, memberId, server, options);
  const takeBack = (await service.retirement?.apply()) ?? null;
  const end = await resultOrError(options.gate.overwrite(host.name, () => setDataAside(data, newChangeId())));
  const [keptIn, problem] = end instanceof InspectorError ? [null, end] : [end.keptIn, null];
  return { retired: { host: host.name, keptIn, takeBack }, problem };
}
