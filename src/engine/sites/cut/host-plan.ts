// Decides what passes the cut of each host, and what cannot be promised about it.
import net from 'node:net';
import { type InspectorError, UsageError } from '../../errors.ts';
import { printable } from '../../model/control-characters.ts';
import { showList } from '../../model/measure-words.ts';
import type { CutRequest } from './cut.ts';
import type { Passage } from './firewall.ts';
import type { CutSurvey } from './host-survey.ts';

export interface HostCutPlan {
  readonly survey: CutSurvey;
  readonly passages: readonly Passage[];
  /** An address that the cut has to bar, and that is no server of production. Null if all candidates may be reached. */
  readonly probeAddress: string | null;
  readonly exceptions: readonly string[];
  readonly gap: string | null;
  readonly warnings: readonly string[];
  readonly obstacles: readonly InspectorError[];
}

/** These are reserved for documentation (RFC 5737 and RFC 3849), so no machine has them. */
const UNUSED_ADDRESSES = ['192.0.2.1', '2001:db8::1'];

/** A host loses its address without DHCP. Without VRRP, it would claim a virtual address that production holds. */
const UPKEEP: readonly Passage[] = [
  { protocol: 'udp', localPort: 68, peerPort: 67 },
  { protocol: 'udp', localPort: 546, peerPort: 547 },
  { protocol: 'udp', peerPort: 123 },
  { protocol: 'vrrp' },
];

const distinct = <T>(values: readonly T[]): T[] => [...new Set(values)];
const isLocal = (address: string): boolean => /^(?:127\.|::1?$|0\.0\.0\.0$)/.test(address);
const familyOf = (address: string): 'ipv4' | 'ipv6' => (net.isIPv4(address) ? 'ipv4' : 'ipv6');

/** The addresses of a host that no other has. One that all have, as on `docker0`, may be production's too. */
function findUnshared(survey: CutSurvey, all: readonly CutSurvey[]): string[] {
  return survey.own.filter((address) => all.every((other) => other === survey || !other.own.includes(address)));
}

/**
 * The addresses at which the others may connect to a member. A virtual address can move to production, so a host's other
 * addresses count only if its settings name none.
 */
function findMemberAddresses(survey: CutSurvey, all: readonly CutSurvey[]): string[] {
  const advertisedBy = ({ peerAddresses, clientAddresses }: CutSurvey) => [...peerAddresses, ...clientAddresses];
  const ofOthers = all.filter((other) => other !== survey).flatMap(advertisedBy);
  const unshared = findUnshared(survey, all).filter((address) => !ofOthers.includes(address));
  // Behind NAT, a member advertises an address that its host does not have. Only the operator can vouch for that.
  const vouched = Object.values(survey.allowed).flat();
  const isUsable = (address: string): boolean =>
    unshared.includes(address) || (vouched.includes(address) && !ofOthers.includes(address));
  const named = [...advertisedBy(survey), ...(survey.login === null ? [] : [survey.login.to])].filter(isUsable);
  if (survey.peerAddresses.some(isUsable)) return distinct(named);
  const lasting = unshared.filter((address) => !survey.added.includes(address));
  return distinct([...named, ...(lasting.length + named.length > 0 ? lasting : unshared)]);
}

function passInwards(localPort: number): Passage {
  return { protocol: 'tcp', localPort, opener: 'peer' };
}

function passOutwards(peer: string | null, port: number | null): Passage[] {
  const target = { ...(peer !== null && { peer }), ...(port !== null && { peerPort: port }) };
  return [
    { ...target, protocol: 'tcp', opener: 'host' },
    { ...target, protocol: 'udp' },
  ];
}

function planDns({ resolvers }: CutSurvey): { passages: Passage[]; exceptions: string[] } {
  const remote = resolvers.filter((address) => !isLocal(address));
  if (remote.length > 0)
    return {
      passages: remote.flatMap((address) => passOutwards(address, 53)),
      exceptions: [`the DNS servers of the hosts (${remote.join(', ')})`],
    };
  // A resolver on the host itself does not tell which servers it asks.
  return resolvers.length === 0
    ? { passages: [], exceptions: [] }
    : { passages: passOutwards(null, 53), exceptions: ['DNS on port 53 of any address'] };
}

function findGap({ host, program, isIpv6Open, unit }: CutSurvey, probeAddress: string | null): string | null {
  if (program === null) return `${host} has neither a working nft nor iptables`;
  if (isIpv6Open) return `${host} has IPv6, but neither nft nor ip6tables`;
  if (probeAddress === null) return `the allowed addresses leave none with which ${host} could test the cut`;
  return unit === null
    ? `no systemd unit that can be held starts the server on ${host}, so after a reboot it could start without the cut`
    : null;
}

/** The operator's address comes first, because the host is known to have a route to it. */
function chooseProbeAddress(survey: CutSurvey, passages: readonly Passage[]): string | null {
  const open = new net.BlockList();
  for (const { peer, peerPort, opener } of passages) {
    if (peer === undefined || peerPort !== undefined || opener === 'peer') continue;
    const [address = '', bits = net.isIPv4(address) ? '32' : '128'] = peer.split('/');
    open.addSubnet(address, Number(bits), familyOf(address));
  }
  const isBarred = (address: string): boolean =>
    !isLocal(address) && !survey.own.includes(address) && !open.check(address, familyOf(address));
  const candidates = [...(survey.login === null ? [] : [survey.login.from]), ...UNUSED_ADDRESSES];
  return candidates.find((address) => !address.startsWith('fe80:') && isBarred(address)) ?? null;
}

function listWarnings(survey: CutSurvey, request: CutRequest, members: readonly string[]): string[] {
  const { host, login, networkMounts, own } = survey;
  const foreign = distinct(survey.peerAddresses).filter(
    (each) => !isLocal(each) && ![...own, ...members].includes(each),
  );
  const names = request.allowed.map((each) => each.host).filter((name) => net.isIP(name.replace(/\/.*/, '')) === 0);
  return [
    login !== null &&
      isLocal(login.from) &&
      `The login to ${host} comes through an agent on that host. The cut ends that agent's connection, unless --allow-address names its service.`,
    networkMounts.length > 0 &&
      `${host} uses storage on the network (${printable(showList(networkMounts))}), which hangs during the cut unless --allow-address names its servers.`,
    foreign.length > 0 &&
      `The server on ${host} advertises ${showList(foreign)}, which that host does not have. The other members reach it there only if --allow-address names it.`,
    names.length > 0 &&
      `The cut allows the addresses that ${showList(distinct(names))} ${distinct(names).length === 1 ? 'has' : 'have'} when it is made. If they change often, allow their network.`,
  ].filter((warning) => warning !== false);
}

/** @param ofThisMachine The addresses of the machine on which the tool runs. */
export function planHostCuts(
  all: readonly CutSurvey[],
  request: CutRequest,
  ofThisMachine: readonly string[],
): HostCutPlan[] {
  const members = all.flatMap((survey) => findMemberAddresses(survey, all));
  // A member with several addresses may connect from any of them.
  const sources = all.flatMap((survey) => findUnshared(survey, all)).filter((address) => !members.includes(address));
  return all.map((survey) => {
    const { host, login, clientPort } = survey;
    // Where sshd forbids forwarding, the tool connects directly, and thus not from the address of a jump host.
    const operator = login !== null && ofThisMachine.includes(login.from) ? [] : [...ofThisMachine];
    if (login !== null && !isLocal(login.from)) operator.push(login.from);
    const dns = planDns(survey);
    const passages: Passage[] = [
      ...members.map((peer) => ({ peer })),
      ...sources.map((peer) => ({ peer, protocol: 'tcp', opener: 'peer' }) as const),
      ...distinct([22, login?.port ?? 22]).map(passInwards),
      ...(clientPort === null ? [] : operator.map((peer) => ({ peer, ...passInwards(clientPort) }))),
      ...request.allowed.flatMap((each) =>
        (survey.allowed[each.host] ?? []).flatMap((peer) => passOutwards(peer, each.port)),
      ),
      ...dns.passages,
      ...UPKEEP,
    ];
    const probeAddress = chooseProbeAddress(survey, passages);
    const unknown = request.allowed.filter((each) => (survey.allowed[each.host] ?? []).length === 0);
    return {
      survey,
      passages,
      probeAddress,
      exceptions: ['ssh logins to the hosts', ...dns.exceptions, 'DHCP, NTP, VRRP and neighbour discovery'],
      gap: findGap(survey, probeAddress),
      warnings: listWarnings(survey, request, members),
      obstacles: unknown.map(
        (each) =>
          new UsageError(
            `${host} finds no address for --allow-address ${printable(each.host)}`,
            'Correct the name, or give its IP address or its network',
          ),
      ),
    };
  });
}
