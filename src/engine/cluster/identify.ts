// The one rule for which member is on which host.
import type { EndpointState } from '../live/endpoint-state.ts';
import type { ConfiguredIdentity } from '../live/join-rules.ts';
import { showList } from '../model/measure-words.ts';
import { parseHost } from '../system/route.ts';
import { type Fact, observed, unknown } from './fact.ts';

/** A member as a running cluster, a disk or a plan lists it. */
export interface ListedMember {
  readonly id: string;
  readonly name: string | null;
  readonly addresses: readonly string[];
}

/** Everything that shows who a server is. */
export interface Claimant {
  readonly identity: ConfiguredIdentity;
  /** What it says about itself, if it runs. */
  readonly state?: Pick<EndpointState, 'memberId' | 'name' | 'peerAddress'> | null;
  /** The id in its data, if that was read and has one. */
  readonly storedId?: string | null | undefined;
  /** The names and addresses of its machine. They are only good enough for a screen. */
  readonly machines?: readonly string[];
}

/** What a match rests on, from the strongest to the weakest. */
const BASES = ['id', 'address', 'name', 'machine'] as const;

export interface Match<Member> {
  readonly member: Member;
  readonly basis: (typeof BASES)[number];
}

/**
 * Finds the member that a server is, or null if it is none of them. What it reports comes before its data, and that
 * comes before its settings. A name counts late, because settings are copied and etcd accepts a name twice.
 */
export function identify<Member extends ListedMember>(
  members: readonly Member[],
  server: Claimant,
): Fact<Match<Member> | null> {
  const { identity, state, storedId, machines = [] } = server;
  const ownId = state?.memberId ?? storedId ?? null;
  const name = state?.name ?? identity.name;
  const fits: Record<Match<Member>['basis'], (member: Member) => boolean> = {
    id: ({ id }) => id === (ownId ?? identity.id),
    address: (member) => isAtAddress(server, member),
    name: (member) => name !== null && member.name === name,
    machine: (member) =>
      [member.name, ...member.addresses.map(parseHost)].some((each) => each && machines.includes(each)),
  };
  // An old protocol lists servers under their addresses, whatever ids they have.
  const candidates = members.filter(({ id, addresses }) => ownId === null || id === ownId || addresses.includes(id));
  for (const basis of BASES) {
    const found = candidates.filter(fits[basis]);
    if (found.length > 1) return unknown(`its ${basis} fits the members ${showList(found.map(({ id }) => id))}`);
    if (found[0] !== undefined) return observed({ member: found[0], basis });
  }
  return observed(null);
}

/** The member that a server is shown to be. Without a result, it may still be one of them. */
export function provenMember<Member extends ListedMember>(
  members: readonly Member[],
  server: Claimant,
): Member | undefined {
  const match = identify(members, server);
  return match.isKnown ? match.value?.member : undefined;
}

export function isAtAddress({ identity, state }: Claimant, { addresses }: Pick<ListedMember, 'addresses'>): boolean {
  const own = [state?.peerAddress, ...(identity.address?.split(',') ?? [])];
  return addresses.some((address) => own.includes(address));
}

/** The servers that claim to be one member on equally strong grounds. */
export interface Claims<Server> {
  readonly basis: Match<unknown>['basis'];
  readonly servers: readonly Server[];
  /** The only one of them, or else the only one at the member's address. The others are copies of it. */
  readonly original: Server | undefined;
}

/** Returns the strongest claims to each member, by its id. */
export function placeMembers<Server extends Claimant>(
  members: readonly ListedMember[],
  all: readonly Server[],
): Map<string, Claims<Server>> {
  const matches = all.flatMap((server) => {
    const match = identify(members, server);
    return match.isKnown && match.value !== null ? [{ ...match.value, server }] : [];
  });
  const placed = new Map<string, Claims<Server>>();
  for (const member of members) {
    const own = matches.filter((match) => match.member === member);
    const basis = BASES.find((each) => own.some((match) => match.basis === each));
    if (basis === undefined) continue;
    const servers = own.filter((match) => match.basis === basis).map(({ server }) => server);
    const best = servers.length === 1 ? servers : servers.filter((server) => isAtAddress(server, member));
    placed.set(member.id, { basis, servers, original: best.length === 1 ? best[0] : undefined });
  }
  return placed;
}

/** The member that a server is, or else the one that the cluster expects in its place, as after the loss of its data. */
export function findExpectedMember<Member extends ListedMember>(
  members: readonly Member[],
  server: Claimant,
  all: readonly Claimant[],
): Member | undefined {
  const placed = placeMembers(members, all);
  const vacant = members.filter(({ id }) => placed.get(id)?.original === undefined);
  const own = members.find(({ id }) => placed.get(id)?.original === server);
  return own ?? provenMember(vacant, { ...server, state: null, storedId: null });
}

/** The members that stand in the way of a new one with these settings, because they have its id, address or name. */
export function findClashes<Member extends ListedMember>(
  members: readonly Member[],
  identity: ConfiguredIdentity,
): Member[] {
  return members.filter((member) => provenMember([member], { identity }) !== undefined);
}

/** Finds the host that an operator means by an address or a word, which may be its own name or that of its server. */
export function findNamedHost<Host extends Claimant & { readonly name: string }>(
  hosts: readonly Host[],
  word: string,
  address: string | undefined,
): Fact<Host | null> {
  const atAddress = hosts.filter(({ identity }) => identity.address === address);
  const configured = hosts.filter(({ identity }) => identity.name === word || identity.id === word);
  const called = hosts.filter(({ name }) => name === word);
  const found = [atAddress, configured, called].find(({ length }) => length > 0) ?? [];
  const best = found.length > 1 ? found.find((host) => called.includes(host)) : (found[0] ?? null);
  if (best !== undefined) return observed(best);
  return unknown(`the settings on ${showList(found.map(({ name }) => name))} all describe ${word}`);
}
