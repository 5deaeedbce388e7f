import { type Fact, observed } from '../../cluster/fact.ts';
import { findHostToStop } from '../../cluster/may-stop.ts';
import { RefusedError, UnreachableError } from '../../errors.ts';
import { startingAnew } from '../../sites/services/service.ts';
import { refusalHint } from '../../live/failures.ts';
import type { LiveMember } from '../../live/member-list.ts';
import type { Forecast } from '../../model/forecast.ts';
import { compareVersions } from '../../model/version.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { kindNamed } from '../../sites/servers/find/kinds.ts';
import { forecastServer } from '../../operations/rejoin/forecast.ts';
import { type StartOptions, startServers } from '../../operations/restart/start-server.ts';
import { identifyServers, type SeenHost } from '../../operations/observe/probes.ts';
import type { FoundServers } from '../../sites/servers/usable-servers.ts';
import { runChecks } from '../../operations/steps/forecasts.ts';
import type { UpgradePlan } from './upgrade-plan.ts';
import type { ServiceRestarts } from './upgrade-run.ts';

const VERSION_MS = 60_000;

/** Restarts the members of a plan through the services on their hosts. Making it changes nothing. */
export async function serviceRestarts(
  plan: UpgradePlan,
  { servers, unusable }: FoundServers,
  options: Omit<StartOptions, 'gate'>,
): Promise<ServiceRestarts> {
  const hosts = await identifyServers(servers, options.access);
  const members = plan.members.map(({ id, name, address }) => ({ id, name, addresses: [address] }));
  const findHost = (id: string): Fact<SeenHost | null> => {
    const member = members.find((each) => each.id === id);
    return member === undefined ? observed(null) : findHostToStop(members, hosts, member);
  };
  const serverOf = (id: string): HostServer => {
    const name = plan.members.find((member) => member.id === id)?.name ?? id;
    const found = findHost(id);
    if (!found.isKnown)
      throw new RefusedError('no-host', found.reason, 'Name each host once, and give each server its own name and id');
    const server = found.value?.server;
    if (server === undefined)
      throw new RefusedError(
        'no-host',
        [`none of the hosts runs the member ${name}`, ...unusable.map(({ error }) => error.message)].join('; '),
        unusable[0]?.error.hint ?? 'Name the host of every member with --host',
      );
    if (server.owner !== undefined) throw server.owner.refuse();
    if (server.service.kind === 'unknown')
      throw new RefusedError(
        'no-service',
        `no systemd unit or static pod runs the member ${name} on ${server.host.name}`,
        'Give the commands that stop and start it with --service-stop and --service-start',
      );
    return server;
  };
  const forecastMember = (member: LiveMember): Promise<Forecast> => {
    const server = serverOf(member.id);
    return runChecks([
      () => checkProgram(server, plan),
      () =>
        forecastServer(server, 'restart', { ...options, purpose: 'upgrade', isOnlyMember: plan.members.length === 1 }),
      async () => (member.healthy ? checkAnswers(server, options) : undefined),
    ]);
  };
  return {
    unsealer: { by: 'flag', command: options.unsealCommand },
    forecast: (left, next) =>
      runChecks(
        left.map((member) => async () => (next.includes(member) ? forecastMember(member) : void serverOf(member.id))),
      ),
    serviceOf: (id) => serverOf(id).service,
    start(id, gate) {
      const server = serverOf(id);
      return startServers([{ ...server, service: startingAnew(server.service) }], { ...options, gate });
    },
    findService(id) {
      const found = findHost(id);
      return found.isKnown && found.value !== null ? found.value.server.service : null;
    },
  };
}

/**
 * After its start, a server is asked directly whether it serves. That can fail for one server alone, for example if its
 * host does not forward connections and a firewall is in front of it.
 */
async function checkAnswers(server: HostServer, { access }: Pick<StartOptions, 'access'>): Promise<void> {
  const [host] = await identifyServers([server], access);
  const answer = host?.state;
  if (answer == null || !['denied', 'closed', 'silent'].includes(answer.state)) return;
  const where = `${server.product.title} on ${server.host.name}`;
  const problem = `${where} cannot be asked at ${answer.endpoint}, so its restart could not be checked: ${answer.problem}`;
  throw answer.state === 'denied'
    ? new RefusedError('not-authorized', problem, refusalHint('not-authorized'))
    : new UnreachableError(
        problem,
        'Let sshd there forward connections, or run the tool where that address is reachable',
      );
}

/** @throws {RefusedError} If a restart would start another version than the planned one. */
async function checkProgram(
  { host, product, program, service, foundIn }: HostServer,
  { from, to }: UpgradePlan,
): Promise<void> {
  if (service.kind === 'static-pod' && from !== to)
    throw new RefusedError(
      'wrong-program',
      `${foundIn} on ${host.name} names the version of ${product.title}, so a restart cannot change it`,
      'Upgrade it with the tool that wrote the manifest, or plan with a --hook-restart that changes the image',
    );
  await service.forecastUpgrade?.(from !== to);
  if (program === null) return;
  const words = [...program, ...kindNamed(product.name).installation.versionArguments];
  const { code, stdout, stderr } = await host.run('cd / && exec "$@"', words, { timeoutMs: VERSION_MS });
  const version = code === 0 ? /\d+\.\d+\.\d+(?:-[\w.]+)?/.exec(stdout)?.[0] : undefined;
  if (version !== undefined && compareVersions(version, to) === 0) return;
  const said = stderr.trim().split('\n')[0] || `exit ${code}`;
  const problem = version === undefined ? `does not tell its version (${said})` : `is version ${version}, not ${to}`;
  throw new RefusedError(
    'wrong-program',
    `${program.at(-1)} on ${host.name} ${problem}`,
    `Install ${product.title} ${to} there without restarting it, then run the same command again`,
  );
}
