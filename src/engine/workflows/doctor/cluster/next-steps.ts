import type { ClusterKind } from '../../../live/cluster.ts';
import { parseHost } from '../../../system/route.ts';
import { joinSettings } from '../../../operations/members/join-settings.ts';
import { type LiveMember, type MemberList, nameOf, toleranceOf } from '../../../live/member-list.ts';
import { productNamed } from '../../../products/index.ts';
import { waitingLearners } from './checks.ts';
import { nextName } from '../join/examine-join.ts';
import { hostCommands, isLoopback } from './host-commands.ts';
import { command, type Command, type ConnectionFlags } from '../../../model/command.ts';
import { hasMovedMajority, isOutage } from './outage.ts';
import type { EndpointRow } from '../../../cluster/endpoints.ts';

const GUESSED = '# on its host; the name, the paths and the client port are guesses';

/** How the operator has named the cluster. */
export interface Naming {
  readonly connection: ConnectionFlags;
  /** Whether the flags or the profile name hosts. */
  readonly hasHosts: boolean;
}

/**
 * Returns the commands for the members that are down: the one that starts a member that never ran, and otherwise the
 * preview of `recover run`, which needs nothing from a lost host.
 */
export function nextOnHosts(list: MemberList, kind: ClusterKind, naming: Naming): Command[] {
  // The check of the addresses gives the command, which has to wait until all servers are stopped.
  if (hasMovedMajority(list)) return [];
  const unhealthy = list.members.filter(({ healthy }) => !healthy);
  const fresh = unhealthy.filter(isFresh);
  const before = unhealthy.filter((member) => !isFresh(member));
  if (unhealthy.length === 0) {
    if (list.leader !== null) {
      const [learner] = waitingLearners(list, productNamed(kind));
      return learner === undefined ? [] : [command('member promote', [nameOf(list, learner.id)], naming.connection)];
    }
    const recover = recoverMembers(list, naming);
    return recover.length > 0 ? recover : hostCommands(presentAddresses(list.members));
  }
  const recover = recoverMembers(list, naming);
  if (naming.hasHosts) return recover;
  return [
    ...startCommands(fresh, list, kind),
    ...(before.length > 0 && recover.length > 0 ? recover : hostCommands(presentAddresses(before))),
  ];
}

/** The old address of a member that has moved may belong to another machine by now. */
function presentAddresses(members: readonly LiveMember[]): string[] {
  return members.flatMap(({ movedTo, addresses }) => movedTo ?? addresses.slice(0, 1));
}

/** Returns `recover run` for the hosts of these members, unless they have only moved. */
export function recoverMembers(list: MemberList, naming: Naming): Command[] {
  return hasMovedMajority(list) ? [] : recoverCommand(presentAddresses(list.members), naming);
}

/**
 * Returns `recover run` for the hosts that were named, or else for those in these addresses. It returns nothing for a
 * cluster on one machine.
 */
function recoverCommand(addresses: readonly string[], { connection, hasHosts }: Naming): Command[] {
  const { lab, endpoint: _endpoint, ...flags } = connection;
  if (lab !== undefined) return [];
  if (hasHosts) return [command('recover run', [], flags)];
  const hosts = toHosts(addresses);
  return hosts.length === 0 ? [] : [command('recover run', [], { ...flags, host: hosts.join(',') })];
}

/** The machines of the members. There are none for a cluster on one machine. */
export function hostsOf({ members }: MemberList): string[] {
  return toHosts(presentAddresses(members));
}

function toHosts(addresses: readonly string[]): string[] {
  const hosts = [...new Set(addresses.map(parseHost))].toSorted();
  return hosts.some((host) => host === '' || isLoopback(host)) ? [] : hosts;
}

function isFresh({ hasStarted }: LiveMember): boolean {
  return hasStarted === false;
}

/** The cluster does not know the name of a member that never ran, so a name that is missing in the series is used. */
function startCommands(fresh: readonly LiveMember[], list: MemberList, kind: ClusterKind): Command[] {
  const taken = { ...list, members: list.members.filter((member) => !isFresh(member)) };
  return fresh.flatMap((member) => {
    const [address] = member.addresses;
    if (address === undefined) return [];
    const name = missingName(taken) ?? nextName(taken, parseHost(address));
    taken.members.push({ ...member, name });
    return { line: [kind, ...joinSettings(kind, list, { id: member.id, name, address }), GUESSED].join(' ') };
  });
}

/** Returns `cp2` for `cp1 cp3`, which is most likely being replaced. Null unless exactly one number is missing. */
function missingName({ members }: MemberList): string | null {
  const stem = members[0]?.name.replace(/\d+$/, '') ?? '';
  const series = Array.from({ length: members.length + 1 }, (_, at) => `${stem}${at + 1}`);
  const [missing = null, ...more] = series.filter((name) => !members.some((member) => member.name === name));
  return more.length === 0 ? missing : null;
}

/** Returns which members of a practice cluster to start, and whether cut links need healing. */
export function labNeeds({ members, leader }: MemberList): { start: string[]; needsHealing: boolean } {
  const answering = members.filter(({ version }) => version !== null);
  const hasMajority = answering.filter(({ role }) => role === 'voter').length >= toleranceOf(members).quorum;
  return {
    start: members.filter(({ healthy, version }) => !healthy && version === null).map(({ id }) => id),
    needsHealing: answering.some(({ healthy }) => !healthy) || (leader === null && hasMajority),
  };
}

/** The commands for an outage in which no member list can be read. One endpoint does not tell the other hosts. */
export function nextWithoutList(rows: readonly EndpointRow[], naming: Naming): Command[] {
  if (!isOutage(rows)) return [];
  const endpoints = rows.flatMap(({ endpoint }) => endpoint ?? []);
  const recover = naming.hasHosts || endpoints.length > 1 ? recoverCommand(endpoints, naming) : [];
  return recover.length > 0 || endpoints.length < 2 ? recover : hostCommands(endpoints);
}
