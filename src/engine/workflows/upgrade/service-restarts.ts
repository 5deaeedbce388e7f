import { RefusedError, UnreachableError } from '../../errors.ts';
import { startingAnew } from '../../sites/services/service.ts';
import { refusalHint } from '../../live/failures.ts';
import type { LiveMember } from '../../live/member-list.ts';
import type { Forecast } from '../../model/forecast.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { forecastServer } from '../../operations/rejoin/forecast.ts';
import { type StartOptions, startServers } from '../../operations/restart/start-server.ts';
import { identifyServers } from '../../operations/observe/probes.ts';
import { runChecks } from '../../operations/steps/forecasts.ts';
import { forecastProgram } from './forecast-program.ts';
import type { MemberHosts } from './member-hosts.ts';
import type { UpgradePlan } from './upgrade-plan.ts';
import type { ServiceRestarts } from './upgrade-run.ts';
import { isRefused } from '../../live/endpoint-state.ts';

/** Restarts the members of a plan through the services on their hosts. Making it changes nothing. */
export function serviceRestarts(
  plan: UpgradePlan,
  hosts: MemberHosts,
  options: Omit<StartOptions, 'gate'>,
): ServiceRestarts {
  // With a hook, the program is tried once the hook has installed it.
  const isInstalled = plan.hookPrepare === undefined && plan.hookRestart === null;
  const ahead = new Map<string, Promise<Forecast>>();
  const forecastMember = (member: LiveMember): Promise<Forecast> => {
    const server = hosts.serverOf(member.id);
    const program = ahead.get(member.id);
    ahead.delete(member.id);
    return runChecks([
      async () => (isInstalled ? (program ?? forecastProgram(server, plan)) : undefined),
      () =>
        forecastServer(server, 'restart', { ...options, purpose: 'upgrade', isOnlyMember: plan.members.length === 1 }),
      // A member that has just failed in the new version may still be called healthy.
      async () => (member.healthy && plan.rollBack === undefined ? checkAnswers(server, options) : undefined),
    ]);
  };
  return {
    unsealer: { by: 'flag', command: options.unsealCommand },
    startOptions: options,
    lookAhead(ids) {
      for (const id of isInstalled ? ids : []) {
        const found = runChecks([async () => forecastProgram(hosts.serverOf(id), plan)]);
        found.catch(() => undefined);
        ahead.set(id, found);
      }
    },
    forecast: (left, next) =>
      runChecks(
        left.map(
          (member) => async () => (next.includes(member) ? forecastMember(member) : void hosts.serverOf(member.id)),
        ),
      ),
    serviceOf: (id) => hosts.serverOf(id).service,
    start(id, gate) {
      const server = hosts.serverOf(id);
      return startServers([{ ...server, service: startingAnew(server.service) }], { ...options, gate });
    },
    findService: (id) => hosts.find(id)?.service ?? null,
  };
}

/**
 * After its start, a server is asked directly whether it serves. That can fail for one server alone, for example if its
 * host does not forward connections and a firewall is in front of it.
 */
async function checkAnswers(server: HostServer, { access }: Pick<StartOptions, 'access'>): Promise<void> {
  const [host] = await identifyServers([server], access);
  const answer = host?.state;
  if (answer == null || !['denied', 'untrusted', 'closed', 'silent'].includes(answer.state)) return;
  const where = `${server.product.title} on ${server.host.name}`;
  const problem = `${where} cannot be asked at ${answer.endpoint}, so its restart could not be checked: ${answer.problem}`;
  throw isRefused(answer.state)
    ? new RefusedError('not-authorized', problem, refusalHint('not-authorized'))
    : new UnreachableError(
        problem,
        'Let sshd there forward connections, or run the tool where that address is reachable',
      );
}
