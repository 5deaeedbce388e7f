import { RefusedError } from '../../errors.ts';
import { compareVersions } from '../../model/version.ts';
import type { HostServer } from '../hosts/find-server.ts';
import { kindNamed } from '../hosts/find/kinds.ts';
import { configuredIdentity, type StartOptions, startServers } from '../hosts/join.ts';
import type { FoundServers } from '../hosts/usable-servers.ts';
import type { UpgradePlan } from './upgrade-plan.ts';
import type { ServiceRestarts } from './upgrade-run.ts';

const ASK_MS = 3000;
const VERSION_MS = 60_000;

type Planned = UpgradePlan['members'][number];

/** Restarts the members of a plan through the services on their hosts. Making it changes nothing. */
export async function serviceRestarts(
  plan: UpgradePlan,
  { servers, unusable }: FoundServers,
  options: StartOptions,
): Promise<ServiceRestarts> {
  const owners = await Promise.all(servers.map((server) => findMember(server, plan, options)));
  const serverOf = (id: string): HostServer => {
    const name = plan.members.find((member) => member.id === id)?.name ?? id;
    const [server, other] = servers.filter((_, at) => owners[at]?.id === id);
    if (server === undefined)
      throw new RefusedError(
        'no-host',
        [`none of the hosts runs the member ${name}`, ...unusable.map(({ error }) => error.message)].join('; '),
        unusable[0]?.error.hint ?? 'Name the host of every member with --host',
      );
    if (other !== undefined)
      throw new RefusedError(
        'no-host',
        `both ${server.host.name} and ${other.host.name} claim to run the member ${name}`,
        'Name each host once',
      );
    if (server.service.kind === 'unknown')
      throw new RefusedError(
        'no-service',
        `no systemd unit or static pod runs the member ${name} on ${server.host.name}`,
        'Give the commands that stop and start it with --service-stop and --service-start',
      );
    return server;
  };
  return {
    async check(left, next) {
      for (const id of left) serverOf(id);
      await Promise.all(next.map((id) => checkProgram(serverOf(id), plan)));
    },
    stop: (id) => serverOf(id).service.stop(),
    start: (id) => startServers([serverOf(id)], options),
    isRunning: (id) => serverOf(id).service.isRunning(),
  };
}

/** A server that runs says which member it is. For any other, its settings have to tell. */
async function findMember(
  server: HostServer,
  { members }: UpgradePlan,
  { access }: StartOptions,
): Promise<Planned | undefined> {
  const { memberId } = await access.ask(server, ASK_MS);
  const told = members.find(({ id }) => id === memberId);
  if (told !== undefined) return told;
  const { id, name, address } = await configuredIdentity(server);
  const atAddress = members.find((member) => member.address === address);
  // Another cluster may use the same names.
  return (
    atAddress ?? (memberId === null ? members.find((member) => member.id === id || member.name === name) : undefined)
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
