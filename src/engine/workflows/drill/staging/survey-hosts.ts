import { provenMember } from '../../../cluster/identify.ts';
import { findHostToStop } from '../../../cluster/may-stop.ts';
import { type InspectorError, RefusedError, UsageError } from '../../../errors.ts';
import { CLOSED, endpointState } from '../../../live/endpoint-state.ts';
import { type MemberList, nameOf } from '../../../live/member-list.ts';
import { commandText } from '../../../model/command.ts';
import { counted, showList } from '../../../model/measure-words.ts';
import type { ClusterAccess } from '../../../sites/servers/access.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { identifyServers } from '../../../operations/observe/probes.ts';
import type { RunOptions } from '../../recover/run/options.ts';
import type { DrillFile } from '../drill-file.ts';
import type { Scenario } from '../scenario.ts';
import { planDrill, refuseUnhealthy } from './plan-drill.ts';
import { reportForecast, runChecks } from '../../../operations/steps/forecasts.ts';
import { forecastCluster, forecastRecovery, forecastRestarts } from './forecast-drill.ts';
import { confirmMembers } from './drill-hosts.ts';
import type { HostDrillPlan } from './drill-plan.ts';

export interface HostSurvey {
  readonly plan: HostDrillPlan;
  /** The members, under the names of their hosts. */
  readonly list: MemberList;
  /** The first obstacle of the plan's forecast, with which the drill has to end. */
  readonly obstacle: InspectorError | null;
}

/**
 * Checks that the hosts are exactly the voters of one healthy cluster, and finds what would keep the drill from bringing
 * it back. It changes nothing.
 * @throws {RefusedError} `no-leader`, `not-settled`, `margin-lost` or `alarm`.
 * @throws {UsageError} If hosts and members do not match.
 */
export async function surveyHosts(
  servers: readonly HostServer[],
  scenario: Scenario,
  file: DrillFile & { readonly seed: string },
  runId: string,
  options: Pick<RunOptions, 'access' | 'authorityKey' | 'unsealCommand'> & {
    readonly history: string;
    readonly mayWrite?: boolean;
  },
): Promise<HostSurvey> {
  const { product } = servers[0] as HostServer;
  const found = await confirmMembers(servers, options.access, options.mayWrite ?? false);
  // A member that is down could not be matched with its host, so it is reported first.
  refuseUnhealthy(found);
  const hosts = await matchMembers(servers, found, options.access);
  const list = {
    ...found,
    members: found.members.map((member) => ({
      ...member,
      name: hosts.find(({ id }) => id === member.id)?.row.host ?? '',
    })),
  };
  const { seed, load, checks } = file;
  const planned = planDrill(product.name, list, scenario, { load, runId, seed });
  const { isRecovery, steps, prefix } = planned;
  const survivors = servers.filter(({ host }) => !steps[0]?.members.includes(host.name));
  const unsealer = { by: 'flag', command: options.unsealCommand } as const;
  const cluster = await options.access.open(servers);
  const forecast = await runChecks([
    () => forecastRestarts(servers, options),
    async () => (isRecovery ? forecastRecovery(servers, survivors, options) : undefined),
    () => forecastCluster(cluster, { runId, writesKeys: prefix !== null, unsealer, checks }),
  ]).finally(() => cluster.close());
  const plan: HostDrillPlan = {
    state: 'preview',
    ...planned,
    hosts: hosts.map(({ row }) => row),
    forecast: reportForecast(forecast),
  };
  return { plan, list, obstacle: forecast.obstacles[0] ?? null };
}

/** Finds the member of each host. A member without a host could not be stopped before the cluster is rebuilt. */
async function matchMembers(servers: readonly HostServer[], list: MemberList, access: ClusterAccess) {
  const hosts = await identifyServers(servers, access);
  const nameAll = 'Name the host of every member, and no other, with --host';
  const matched = hosts.map((seen) => {
    const { server } = seen;
    const { host, data, service } = server;
    const { state, problem, clusterId, version } = seen.state ?? endpointState('', CLOSED);
    if (state !== 'serving')
      throw new RefusedError(
        'not-settled',
        `the server on ${host.name} does not serve (${problem ?? state})`,
        `Check the cluster first: ${commandText('doctor')}`,
      );
    const member = provenMember(list.members, seen);
    if (member?.role !== 'voter' || (clusterId !== null && clusterId !== list.clusterId))
      throw new UsageError(`the server on ${host.name} is not a voter of cluster ${list.clusterId}`, nameAll);
    const stopped = findHostToStop(list.members, hosts, member);
    if (!stopped.isKnown) throw new UsageError(stopped.reason, nameAll);
    const row = {
      host: host.name,
      member: nameOf(list, member.id),
      address: access.endpoint(server),
      dataDir: data.dataDir,
      version: version ?? member.version,
      found: member.isLeader ? 'leader' : 'follower',
      role: null,
      service: service.title,
    };
    return { id: member.id, row };
  });
  const left = list.members.filter(({ id }) => matched.every((host) => host.id !== id));
  if (left.length > 0)
    throw new UsageError(`no host is named for ${showList(left.map(({ id }) => nameOf(list, id)))}`, nameAll);
  if (matched.length > list.members.length)
    throw new UsageError(`${matched.length} hosts are named for ${counted(list.members.length, 'member')}`, nameAll);
  return matched;
}
