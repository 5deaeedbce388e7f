import { isLoopback, isWildcard } from '../../live/client-listener.ts';
import { addressOf, joinAddress, splitAddress, hostOf } from '../../system/route.ts';
import type { HostFacts } from '../view.ts';
import type { Move } from './decision.ts';
import type { Deliberation } from './deliberation.ts';
import type { NetworkFacts } from './facts.ts';

// The members of a cluster know each other by the addresses in their data. These have to lead to the hosts.

/** A host, and the peer addresses that a configuration records for a member. */
export interface Placement {
  readonly host: HostFacts;
  readonly addresses: readonly string[];
}

/** The address at which a server expects the others. Null if its settings have a template, and it does not tell. */
export function presentAddress({ identity, state }: HostFacts): string | null {
  const address = state?.peerAddress ?? identity.address;
  return address === null || isWildcard(hostOf(address)) ? null : address;
}

/**
 * Notes the hosts to which the recorded addresses of their members no longer lead.
 * @param needsProof Whether a name that cannot be resolved is left in doubt, because the name service may only be down.
 */
export function noteMoves(notes: Deliberation, placements: readonly Placement[], needsProof = true): void {
  const doubtful = placements.filter((each) => each.addresses.length > 0 && !isAsRecorded(each));
  const networks = askNetworks(notes, doubtful);
  for (const [at, placement] of doubtful.entries()) {
    const network = networks[at] as NetworkFacts;
    const move = findMove(placement, network);
    if (move === null) continue;
    const { name } = placement.host;
    if (needsProof && placement.addresses.some((address) => leadsToHost(address, network) === null)) {
      notes.risks.push(
        `The member on ${name} is recorded at ${move.from}, which that host cannot resolve. Its settings say ${move.to}.`,
      );
      continue;
    }
    notes.moves.set(placement.host, move);
    notes.risks.push(
      move.to === null
        ? `The member on ${name} is recorded at ${move.from}, which is not an address of that host.`
        : `The member on ${name} is recorded at ${move.from}, and now has the address ${move.to}.`,
    );
  }
}

/** A server has no recorded address if it was removed, or its database is lost. It gets the one in its settings. */
export function noteUnlistedAddress(notes: Deliberation, host: HostFacts): void {
  const [present] = presentAddress(host)?.split(',') ?? [];
  if (present !== undefined && !isLoopback(hostOf(present))) notes.moves.set(host, { from: present, to: present });
}

/** Returns those of the members whose recorded address belongs to none of the hosts. */
export function withoutHost<Member extends Pick<Placement, 'addresses'>>(
  notes: Deliberation,
  members: readonly Member[],
): Member[] {
  const open = members.filter(({ addresses }) => !notes.hosts.some((host) => isAsRecorded({ host, addresses })));
  const addresses = open.flatMap((member) => member.addresses);
  if (addresses.length === 0) return open;
  const placements = notes.hosts.map((host) => ({ host, addresses }));
  const networks = askNetworks(notes, placements);
  const isOnHost = (address: string): boolean =>
    !isLoopback(hostOf(address)) &&
    notes.hosts.some((host, at) => leadsToServer(address, host, networks[at] as NetworkFacts));
  return open.filter((member) => !member.addresses.some(isOnHost));
}

function askNetworks({ inquiry }: Deliberation, placements: readonly Placement[]): NetworkFacts[] {
  return inquiry.askAll(
    'network',
    placements.map(({ host, addresses }) => ({
      host: host.name,
      names: [...new Set([...addresses, presentAddress(host) ?? []].flat().map(hostOf))],
    })),
  );
}

export function isAsRecorded({ host, addresses }: Placement): boolean {
  const present = presentAddress(host);
  const plain = (address: string): string => addressOf(address).toLowerCase();
  return present !== null && addresses.some((address) => plain(address) === plain(present));
}

function portOf(address: string): number {
  return splitAddress(addressOf(address)).port;
}

/** Null if the name cannot be resolved, or the host does not list its addresses. */
function leadsToHost(address: string, { own, resolved }: NetworkFacts): boolean | null {
  const found = resolved[hostOf(address)] ?? [];
  if (found.some((ip) => isLoopback(ip) || own.includes(ip))) return true;
  return found.length === 0 || own.length === 0 ? null : false;
}

/** A name in the data and an IP address in the settings, or the reverse, may mean the same. */
function leadsToServer(address: string, host: HostFacts, network: NetworkFacts): boolean {
  const present = presentAddress(host);
  if (present !== null && portOf(address) !== portOf(present)) return false;
  // Behind address translation, neither is an address of the host.
  const ips = (each: string): readonly string[] => network.resolved[hostOf(each)] ?? [];
  const isSameIp = present !== null && ips(address).some((ip) => ips(present).includes(ip));
  return isSameIp || leadsToHost(address, network) === true;
}

function findMove({ host, addresses }: Placement, network: NetworkFacts): Move | null {
  const [from = ''] = addresses;
  const present = presentAddress(host);
  if (addresses.some((address) => leadsToServer(address, host, network))) return null;
  // Other machines cannot use a loopback address, which is only a default in the settings.
  if (present !== null && !isLoopback(hostOf(present))) return { from, to: present };
  // Without an address in the settings, only proof that the recorded one leads elsewhere counts.
  if (addresses.some((address) => leadsToHost(address, network) !== false)) return null;
  const isSix = hostOf(from).includes(':');
  const [only, ...more] = network.own.filter((ip) => ip.includes(':') === isSix);
  if (only === undefined || more.length > 0) return { from, to: null };
  return { from, to: `${/^\w+:\/\//.exec(from)?.[0] ?? ''}${joinAddress(only, portOf(from))}` };
}
