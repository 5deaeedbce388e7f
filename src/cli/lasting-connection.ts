import path from 'node:path';
import { isLoopback, hostOf } from '../engine/workflows/doctor/cluster/host-commands.ts';
import { isAmong } from '../engine/workflows/doctor/cluster/standing.ts';
import type { ClusterKind } from '../engine/live/cluster.ts';
import type { LiveMember, MemberList } from '../engine/live/member-list.ts';
import type { MemberId } from '../engine/raft/core/types.ts';
import { clientEnvironment } from './client-environment.ts';
import type { LiveFlagValues } from './live-flags.ts';

/**
 * The endpoints among those given that commands may still use later and on other hosts: not those of members that are
 * down or are about to leave, none that could not be read, and none that leads every host to its own server. Where no given one is left, the ones
 * that the other members announce; empty where these are not known either.
 * @param leaving The member that is replaced.
 */
export function lastingEndpoints(
  { members, unreadEndpoints = [] }: Pick<MemberList, 'members' | 'unreadEndpoints'>,
  kind: ClusterKind,
  given: readonly string[],
  leaving: MemberId | null = null,
): string[] {
  const announced = ({ clientUrls, addresses }: LiveMember): readonly string[] =>
    clientUrls ?? (kind === 'native' ? addresses : []);
  const isOnManyHosts = members.some(({ addresses }) => addresses.some((address) => !isLoopback(hostOf(address))));
  const isOwn = (endpoint: string): boolean => isOnManyHosts && isLoopback(hostOf(endpoint));
  const isAt = ({ addresses }: LiveMember, endpoint: string): boolean =>
    addresses.some((address) => hostOf(address) === hostOf(endpoint));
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
 * The same flags for another shell and another directory: with the profile, the region and the certificates that the environment
 * names, never with what a key or a token holds.
 */
export function lastingFlags(
  flags: LiveFlagValues,
  kind: ClusterKind,
  env: NodeJS.ProcessEnv = process.env,
): LiveFlagValues {
  const client = kind === 'native' ? null : clientEnvironment(kind, env);
  const place = (file: string | null | undefined): string | undefined => (file ? path.resolve(file) : undefined);
  return {
    ...flags,
    profile: flags.profile ?? (env['RAFT_INSPECTOR_PROFILE'] || undefined),
    region: flags.region ?? client?.scope.region ?? undefined,
    cacert: place(flags.cacert ?? client?.cacert),
    cert: place(flags.cert ?? client?.cert),
    key: place(flags.key ?? client?.key),
    'token-file': place(flags['token-file'] ?? client?.tokenFile),
  };
}
