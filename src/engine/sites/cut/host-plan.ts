// Decides what passes the cut of each host, and what cannot be promised about it.
import net from 'node:net';
import { type InspectorError, UsageError } from '../../errors.ts';
import { printable } from '../../model/control-characters.ts';
import { showList } from '../../model/measure-words.ts';
import type { AllowedAddress, CutRequest } from './cut.ts';
import type { Passage, ServerCut } from './firewall.ts';
import type { CutSurvey } from './host-survey.ts';
import { matchNetworks, refuseSharedHost } from './shared-host.ts';

export interface HostCutPlan {
  readonly survey: CutSurvey;
  /** Null if the whole host is cut off. */
  readonly ofServer: ServerCut | null;
  readonly passages: readonly Passage[];
  /** The allowed addresses that are among them. */
  readonly open: readonly AllowedAddress[];
  /** An address that the cut has to bar, and that is no server of production. Null if all candidates may be reached. */
  readonly probeAddress: string | null;
  readonly exceptions: readonly string[];
  readonly gap: string | null;
  readonly warnings: readonly string[];
  readonly obstacles: readonly InspectorError[];
}

/** These are reserved for documentation (RFC 5737 and RFC 3849), so no machine has them. */
const UNUSED_ADDRESSES = ['192.0.2.1', '2001:db8::1'];

/** A host loses its address without DHCP. Without VRRP, also inside AH, it would claim a virtual address of production. */
const UPKEEP: readonly Passage[] = [
  { protocol: 'udp', localPort: 68, peerPort: 67 },
  { protocol: 'udp', localPort: 546, peerPort: 547 },
  { protocol: 'udp', peerPort: 123 },
  { protocol: 'vrrp' },
  { protocol: 'ah' },
];

const distinct = <T>(values: readonly T[]): T[] => [...new Set(values)];
const isLocal = (address: string): boolean => /^(?:127\.|::1?$|0\.0\.0\.0$)/.test(address);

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

function planDns({ resolvers }: CutSurvey, isWholeHost: boolean): { passages: Passage[]; exceptions: string[] } {
  // If only the server is cut off, a resolver on the host goes on as it is.
  const remote = resolvers.filter((address) => !isWholeHost || !isLocal(address));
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

function findGap(survey: CutSurvey, probeAddress: string | null, open: readonly AllowedAddress[]): string | null {
  const { host, program, isIpv6Open, unit, actsOutside, neighbours } = survey;
  const unmeant = open.filter(({ isForServer }) => isForServer !== true).map((each) => printable(each.host));
  if (program === null) return `${host} has neither a working nft nor iptables`;
  if (isIpv6Open) return `${host} has IPv6, but neither nft nor ip6tables`;
  if (probeAddress === null) return `the allowed addresses leave none with which ${host} could test the cut`;
  if (actsOutside && unmeant.length > 0 && typeof neighbours.account === 'string')
    return `the server on ${host} could reach ${showList(unmeant)}, which is allowed only for its host. The rules cannot tell the two apart, because ${neighbours.account}`;
  return unit === null
    ? `no systemd unit that can be held starts the server on ${host}, so after a reboot it could start without the cut`
    : null;
}

/** The operator's address comes first, because the host is known to have a route to it. */
function chooseProbeAddress(survey: CutSurvey, passages: readonly Passage[]): string | null {
  const isOpen = matchNetworks(
    passages.flatMap(({ peer, peerPort, opener, localPort }) =>
      peer === undefined || peerPort !== undefined || localPort !== undefined || opener === 'peer' ? [] : peer,
    ),
  );
  const isBarred = (address: string): boolean => !isLocal(address) && !survey.own.includes(address) && !isOpen(address);
  const candidates = [...(survey.login === null ? [] : [survey.login.from]), ...UNUSED_ADDRESSES];
  return candidates.find((address) => !address.startsWith('fe80:') && isBarred(address)) ?? null;
}

function listWarnings(survey: CutSurvey, open: readonly AllowedAddress[], members: readonly string[]): string[] {
  const { host, login, networkMounts, own } = survey;
  const isWholeHost = isCutWhole(survey);
  const foreign = distinct(survey.peerAddresses).filter(
    (each) => !isLocal(each) && ![...own, ...members].includes(each),
  );
  const names = open.map((each) => each.host).filter((name) => net.isIP(name.replace(/\/.*/, '')) === 0);
  return [
    isWholeHost &&
      login !== null &&
      isLocal(login.from) &&
      `The login to ${host} comes through an agent on that host. The cut ends that agent's connection, unless --allow-address names its service.`,
    isWholeHost &&
      networkMounts.length > 0 &&
      `${host} uses storage on the network (${printable(showList(networkMounts))}), which hangs during the cut unless --allow-address names its servers.`,
    !isWholeHost &&
      survey.loginUid !== 0 &&
      listRootPrograms(survey).length > 0 &&
      `On ${host}, a command cannot connect to the copy through sudo, because root also runs ${showList(listRootPrograms(survey))} there.`,
    foreign.length > 0 &&
      `The server on ${host} advertises ${showList(foreign)}, which that host does not have. The other members reach it there only if --allow-address names it.`,
    names.length > 0 &&
      `The cut allows the addresses that ${showList(distinct(names))} ${distinct(names).length === 1 ? 'has' : 'have'} when it is made. If they change often, allow their network.`,
  ].filter((warning) => warning !== false);
}

const isCutWhole = ({ neighbours }: CutSurvey): boolean => typeof neighbours.account === 'string';

/** Such a program may be a proxy or a client of the local server. Without one, the operator can use sudo for a check. */
function listRootPrograms({ neighbours }: CutSurvey): string[] {
  return distinct((neighbours.sockets ?? []).filter(({ uid }) => uid === 0).map(({ program }) => printable(program)));
}

/** The traffic of the copy alone, for hosts whose other programs are not cut off. */
function passCopy({ ports }: CutSurvey, all: readonly CutSurvey[], callers: readonly string[]) {
  const doors = all.flatMap((member) =>
    findMemberAddresses(member, all).flatMap((peer) => member.ports.flatMap((port) => passOutwards(peer, port))),
  );
  const local = ports.flatMap((port) =>
    passOutwards(null, port).map((each) => ({ ...each, isOnLoopback: true as const })),
  );
  const answers = [{ isOnLoopback: true as const }, ...callers.map((peer) => ({ peer }))].flatMap((side) =>
    ports.flatMap((localPort): Passage[] => [
      { ...side, ...passInwards(localPort) },
      { ...side, protocol: 'udp', localPort },
    ]),
  );
  return { passages: [...doors, ...local, ...answers], barred: [...doors, ...local].filter(({ opener }) => opener) };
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
  const amongHosts: Passage[] = [
    ...members.map((peer) => ({ peer })),
    ...sources.map((peer) => ({ peer, protocol: 'tcp', opener: 'peer' }) as const),
  ];
  return all.map((survey) => {
    const { host, login, clientPort, ports, loginUid } = survey;
    const { account } = survey.neighbours;
    const isWholeHost = isCutWhole(survey);
    // Where sshd forbids forwarding, the tool connects directly, and thus not from the address of a jump host.
    const operator = login !== null && ofThisMachine.includes(login.from) ? [] : [...ofThisMachine];
    if (login !== null && !isLocal(login.from)) operator.push(login.from);
    const dns = planDns(survey, isWholeHost);
    const copy = passCopy(survey, all, [...members, ...sources]);
    const open = request.allowed.filter(({ isForServer }) => isWholeHost || isForServer === true);
    const passages: Passage[] = [
      ...(all.every(isCutWhole) ? amongHosts : copy.passages),
      ...(clientPort === null ? [] : operator.map((peer) => ({ peer, ...passInwards(clientPort) }))),
      ...open.flatMap((each) => (survey.allowed[each.host] ?? []).flatMap((peer) => passOutwards(peer, each.port))),
      ...dns.passages,
      ...(isWholeHost ? [...distinct([22, login?.port ?? 22]).map(passInwards), ...UPKEEP] : []),
    ];
    const probeAddress = chooseProbeAddress(survey, passages);
    const unknown = request.allowed.filter((each) => (survey.allowed[each.host] ?? []).length === 0);
    const trusted = distinct([...(listRootPrograms(survey).length === 0 ? [0] : []), loginUid ?? 0]);
    return {
      survey,
      ofServer: typeof account === 'string' ? null : { uid: account.uid, trusted, ports, barred: copy.barred },
      passages,
      open,
      probeAddress,
      exceptions: isWholeHost
        ? ['ssh logins to the hosts', ...dns.exceptions, 'DHCP, NTP, VRRP and neighbour discovery']
        : [
            ...dns.exceptions,
            'the Unix sockets of the hosts',
            `connections to the copy by ${trusted.includes(0) ? 'root and ' : ''}the login user on the hosts`,
          ],
      gap: findGap(survey, probeAddress, open),
      warnings: listWarnings(survey, open, members),
      obstacles: [
        ...unknown.map(
          (each) =>
            new UsageError(
              `${host} finds no address for ${each.isForServer === true ? '--allow-server-address' : '--allow-address'} ${printable(each.host)}`,
              'Correct the name, or give its IP address or its network',
            ),
        ),
        ...refuseSharedHost(survey, request),
      ],
    };
  });
}
