import { type Fact, observed } from '../../cluster/fact.ts';
import { isAtAddress } from '../../cluster/identify.ts';
import { findHostToStop } from '../../cluster/may-stop.ts';
import { mayBeLost } from '../../cluster/view.ts';
import { RefusedError } from '../../errors.ts';
import { unlessFailed } from '../../live/failures.ts';
import { identifyServers, type SeenHost } from '../../operations/observe/probes.ts';
import { findServer } from '../../sites/platforms.ts';
import type { ClusterAccess } from '../../sites/servers/access.ts';
import type { HostServer, ServerHints } from '../../sites/servers/find-server.ts';
import type { FoundServers } from '../../sites/servers/usable-servers.ts';
import { RefusedPasswordError } from '../../sites/sudo-password.ts';
import type { UpgradePlan } from './upgrade-plan.ts';

type NamedHosts = FoundServers & { readonly access: ClusterAccess; readonly hints: ServerHints };

/** The servers on the named hosts, by the ids that their members have in a plan. */
export class MemberHosts {
  private readonly refreshed = new Map<HostServer, HostServer>();

  private constructor(
    private readonly plan: UpgradePlan,
    private readonly named: NamedHosts,
    private readonly seen: readonly SeenHost[],
  ) {}

  /** @throws {InspectorError} If a host cannot be used. */
  static async identify(plan: UpgradePlan, named: NamedHosts): Promise<MemberHosts> {
    return new MemberHosts(plan, named, await identifyServers(named.servers, named.access));
  }

  get servers(): readonly HostServer[] {
    return this.named.servers;
  }

  get access(): ClusterAccess {
    return this.named.access;
  }

  /** Null if the member is not found on exactly one host. */
  find(id: string): HostServer | null {
    const found = this.locate(id);
    return found.isKnown && found.value !== null ? this.latest(found.value.server) : null;
  }

  /** Whether the member is on none of the hosts that answer, while there is one that does not. */
  isOutOfReach(id: string): boolean {
    const found = this.locate(id);
    return found.isKnown && found.value === null && this.named.unusable.some(({ error }) => mayBeLost(error));
  }

  /**
   * @throws {RefusedError} Unless the member has a host, and a service that stops and starts it.
   * @throws {RefusedPasswordError} If that may be why it has no host.
   */
  serverOf(id: string): HostServer {
    const { unusable } = this.named;
    const name = this.plan.members.find((member) => member.id === id)?.name ?? id;
    const found = this.locate(id);
    if (!found.isKnown)
      throw new RefusedError('no-host', found.reason, 'Name each host once, and give each server its own name and id');
    const server = found.value?.server;
    // Which hosts were reached before the refusal is a matter of timing, and must not change the exit code.
    const refusal = unusable.find(({ error }) => error instanceof RefusedPasswordError);
    if (server === undefined && refusal !== undefined) throw refusal.error;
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
    return this.latest(server);
  }

  /** Names the process of a member. Null if it has none, or if that cannot be found out. */
  identifyProcess(id: string): Promise<string | null> {
    return unlessFailed(this.find(id)?.service.identify?.() ?? Promise.resolve(null));
  }

  /** The files of a member's settings that are newer than its process. Null if that cannot be found out. */
  listEditedFiles(id: string): Promise<readonly string[] | null> {
    return unlessFailed(this.find(id)?.nextStart?.listEditedFiles?.() ?? Promise.resolve(null));
  }

  /** Reads the program and the settings of a member again, after a hook may have changed them. */
  async refresh(id: string): Promise<void> {
    const found = this.locate(id);
    if (!found.isKnown || found.value === null) return;
    const { server } = found.value;
    this.refreshed.set(server, await findServer(server.host, this.named.hints));
  }

  private latest(server: HostServer): HostServer {
    return this.refreshed.get(server) ?? server;
  }

  private locate(id: string): Fact<SeenHost | null> {
    const members = this.plan.members.map((each) => ({ id: each.id, name: each.name, addresses: [each.address] }));
    const member = members.find((each) => each.id === id);
    if (member === undefined) return observed(null);
    const found = findHostToStop(members, this.seen, member);
    if (this.plan.rollBack?.rebuilds !== true || (found.isKnown && found.value !== null)) return found;
    // A server that has been rebuilt may have a new id.
    const [host, rival] = this.seen.filter((each) => isAtAddress(each, member));
    return host === undefined || rival !== undefined ? found : observed(host);
  }
}
