import path from 'node:path';
import { parseHost } from '../../engine/system/route.ts';
import { isLoopback } from '../../engine/workflows/doctor/cluster/host-commands.ts';
import { isAmong } from '../../engine/workflows/doctor/cluster/checks.ts';
import type { ClusterKind } from '../../engine/live/cluster.ts';
import type { LiveMember, MemberList } from '../../engine/live/member-list.ts';
import { productNamed } from '../../engine/products/index.ts';
import type { MemberId } from '../../engine/model/raft.ts';
import type { Profile } from '../../engine/workflows/profiles/profile.ts';
import { clientEnvironment } from './client-environment.ts';
import type { LiveFlagValues } from './live-command.ts';

/**
 * Selects the given endpoints that will still work later and on other hosts. It drops those that could not be read,
 * those of members that are down or about to leave, and loopback addresses if the cluster spans several hosts. If none
 * is left, it returns the endpoints that the other members advertise, which may be none.
 * @param leaving The member that is being replaced.
 */
export function lastingEndpoints(
  { members, unreadEndpoints = [] }: Pick<MemberList, 'members' | 'unreadEndpoints'>,
  kind: ClusterKind,
  given: readonly string[],
  leaving: MemberId | null = null,
): string[] {
  const announced = ({ clientUrls, addresses }: LiveMember): readonly string[] =>
    clientUrls ?? (productNamed(kind).client.usesPeerAddress ? addresses : []);
  const isOnManyHosts = members.some(({ addresses }) => addresses.some((address) => !isLoopback(parseHost(address))));
  const isOwn = (endpoint: string): boolean => isOnManyHosts && isLoopback(parseHost(endpoint));
  const isAt = ({ addresses }: LiveMember, endpoint: string): boolean =>
    addresses.some((address) => parseHost(address) === parseHost(endpoint));
  const leadsTo = (member: LiveMember, endpoint: string): boolean =>
    announced(member).length > 0
      ? isAmong(announced(member), endpoint)
      : members.every((other) => isAt(other, endpoint) === (other === member));
  const stay = members.filter(({ id, healthy }) => healthy && id !== leaving);
  const gone = members.filter((member) => !stay.includes(member));
  const unread = unreadEndpoints.map(({ endpoint }) => endpoint);
  const good = given.filter(
    (endpoint) => !isOwn(endpoint) && !isAmong(unread, endpoint) && !gone.some((member) => leadsTo(member, endpoint)),
  );
  return good.length > 0 ? good : stay.flatMap(announced).filter((endpoint) => !isOwn(endpoint));
}

/**
 * Makes the flags usable in another shell and directory, by adding the profile, region and certificates from the
 * environment and making paths absolute. A variable is left out if the profile comes before it. The contents of keys and tokens are never included.
 */
export function lastingFlags(
  flags: LiveFlagValues,
  kind: ClusterKind,
  profile: Profile | null,
  env: NodeJS.ProcessEnv = process.env,
): LiveFlagValues {
  const client = clientEnvironment(kind, env);
  const choose = (
    key: 'region' | 'cacert' | 'cert' | 'key' | 'tls-server-name' | 'token-file',
    variable: string | null,
  ) => flags[key] ?? (profile?.[key] === undefined ? (variable ?? undefined) : undefined);
  const absolute = (file: string | null | undefined): string | undefined => (file ? path.resolve(file) : undefined);
  return {
    ...flags,
    profile: flags.profile ?? (env['RAFT_INSPECTOR_PROFILE'] || undefined),
    from:
      flags.host === undefined && (flags.profile ?? env['RAFT_INSPECTOR_PROFILE']) === undefined
        ? absolute(flags.from)
        : flags.from,
    kubeconfig: absolute(flags.kubeconfig),
    region: choose('region', client.scope.region),
    cacert: absolute(choose('cacert', client.cacert)),
    cert: absolute(choose('cert', client.cert)),
    key: absolute(choose('key', client.key)),
    'tls-server-name': choose('tls-server-name', client.serverName),
    'token-file': absolute(choose('token-file', client.tokenFile)),
  };
}
