// Writes the rules of a cut for nftables or iptables. They keep no state, so they treat a connection that was open before
// the cut like a new one, and need no connection tracking.
import net from 'node:net';
import { type FirewallProgram, frameRules } from '../kept-rules/kept-rules.ts';

/** Traffic that passes the cut, in both directions. */
export interface Passage {
  /** An IP address or a network. Any, if absent. */
  readonly peer?: string;
  /** Set if it stays on the host. */
  readonly isOnLoopback?: true;
  readonly protocol?: keyof typeof PROTOCOL_NUMBERS;
  readonly localPort?: number;
  readonly peerPort?: number;
  /** The only side that may open a TCP connection. */
  readonly opener?: 'host' | 'peer';
}

/** A cut that applies only to the user of a server. */
export interface ServerCut {
  readonly uid: number;
  /** The users through which the operator reaches the server. */
  readonly trusted: readonly number[];
  readonly ports: readonly number[];
  /** The connections to the copy, which no other program of the host may open. */
  readonly barred: readonly Passage[];
}

/** The port of the discard service. Connections to it have a rule of their own, which counts them. */
export const PROBE_PORT = 9;

/** These lead only to the host itself and to its containers, whose way out is cut where the host forwards it. */
const LOCAL_INTERFACES = ['lo', 'docker0', 'podman0'];
/** Multicast listeners and neighbour discovery, without which IPv6 stops working (RFC 4890, 4.4.1). */
const NEIGHBOUR_TYPES = [130, 131, 132, 133, 134, 135, 136, 143];
/** Errors, among them those that find the largest packet of a path. */
const ERROR_TYPES = { 4: [3, 11], 6: [1, 2, 3] };
const PROTOCOL_NUMBERS = { tcp: 6, udp: 17, ah: 51, vrrp: 112 };

type Direction = 'in' | 'out';

interface Dialect {
  match(passage: Passage, direction: Direction): string;
  matchUser(uid: number): string;
  passInterface(name: string, direction: Direction): string;
  passIcmp(family: 4 | 6, type: number): string;
  readonly accept: string;
  readonly countProbe: string;
  /** For a rule that matches only TCP. */
  readonly reset: string;
  readonly reject: readonly string[];
  readonly drop: string;
}

function familyOf(peer: string): 4 | 6 {
  const [, address = ''] = /^([\da-f:.]+)(?:\/\d{1,3})?$/i.exec(peer) ?? [];
  if (net.isIP(address) === 0) throw new Error(`"${peer}" is not an IP address or a network`);
  return net.isIPv4(address) ? 4 : 6;
}

/** The ports of a packet, and whether it may not be the first of a connection. */
function orient({ localPort, peerPort, opener }: Passage, direction: Direction) {
  return direction === 'out'
    ? { from: localPort, to: peerPort, isReply: opener === 'peer' }
    : { from: peerPort, to: localPort, isReply: opener === 'host' };
}

const joinWords = (...words: (string | false)[]): string => words.filter((word) => word !== false).join(' ');

const NFT: Dialect = {
  match(passage, direction) {
    const { peer, protocol, isOnLoopback } = passage;
    const { from, to, isReply } = orient(passage, direction);
    return joinWords(
      isOnLoopback === true && `${direction === 'out' ? 'oifname' : 'iifname'} "lo"`,
      peer !== undefined && `${familyOf(peer) === 4 ? 'ip' : 'ip6'} ${direction === 'out' ? 'daddr' : 'saddr'} ${peer}`,
      protocol !== undefined && `meta l4proto ${PROTOCOL_NUMBERS[protocol]}`,
      from !== undefined && `${protocol} sport ${from}`,
      to !== undefined && `${protocol} dport ${to}`,
      isReply && 'tcp flags & (syn | ack) != syn',
    );
  },
  matchUser: (uid) => `meta skuid ${uid}`,
  accept: 'accept',
  reset: 'reject with tcp reset',
  passInterface: (name, direction) => `${direction === 'out' ? 'oifname' : 'iifname'} "${name}" accept`,
  passIcmp: (family, type) => `${family === 4 ? 'icmp' : 'icmpv6'} type ${type} accept`,
  countProbe: `tcp dport ${PROBE_PORT} counter reject with tcp reset`,
  reject: ['meta l4proto 6 reject with tcp reset', 'reject'],
  drop: 'drop',
};

/** One file serves both families: each program skips the rules that are marked for the other. */
const IPTABLES: Dialect = {
  match(passage, direction) {
    const { peer, protocol, isOnLoopback } = passage;
    const { from, to, isReply } = orient(passage, direction);
    return joinWords(
      isOnLoopback === true && `${direction === 'out' ? '-o' : '-i'} lo`,
      peer !== undefined && `-${familyOf(peer)} ${direction === 'out' ? '-d' : '-s'} ${peer}`,
      protocol !== undefined && `-p ${PROTOCOL_NUMBERS[protocol]}`,
      from !== undefined && `--sport ${from}`,
      to !== undefined && `--dport ${to}`,
      isReply && '! --tcp-flags SYN,ACK SYN',
    );
  },
  matchUser: (uid) => `-m owner --uid-owner ${uid}`,
  // The host's own rules still apply.
  accept: '-j RETURN',
  reset: '-j REJECT --reject-with tcp-reset',
  passInterface: (name, direction) => `${direction === 'out' ? '-o' : '-i'} ${name} -j RETURN`,
  passIcmp: (family, type) => `${family === 4 ? '-4 -p icmp --icmp-type' : '-6 -p 58 --icmpv6-type'} ${type} -j RETURN`,
  countProbe: `-p tcp --dport ${PROBE_PORT} -j REJECT --reject-with tcp-reset`,
  reject: ['-p tcp -j REJECT --reject-with tcp-reset', '-j REJECT'],
  drop: '-j DROP',
};

const dialectOf = (program: FirewallProgram): Dialect => (program === 'nft' ? NFT : IPTABLES);

function listRules(dialect: Dialect, passages: readonly Passage[], direction: Direction, verdict = dialect.accept) {
  return [...new Set(passages.map((each) => `${dialect.match(each, direction)} ${verdict}`))];
}

/** Only the server's user is held to the passages. Of the rest of the host, only the ways to the copy are barred. */
export function renderServerRules(program: FirewallProgram, passages: readonly Passage[], cut: ServerCut): string {
  const dialect = dialectOf(program);
  const ofServer = [...listRules(dialect, passages, 'out'), dialect.countProbe, ...dialect.reject];
  const doors = cut.ports.flatMap((localPort) =>
    (['tcp', 'udp'] as const).map((protocol) => ({ protocol, localPort })),
  );
  const bar = (barred: readonly Passage[]): string[] => [
    // The last packets of a connection belong to no user.
    ...listRules(dialect, [{ protocol: 'tcp', opener: 'peer' }], 'out'),
    ...listRules(dialect, barred, 'out', dialect.reset),
  ];
  return frameRules(program, 'cut', {
    input: [
      dialect.passInterface('lo', 'in'),
      ...listRules(dialect, passages, 'in'),
      ...listRules(dialect, doors, 'in', dialect.drop),
    ],
    output: [
      ...ofServer.map((rule) => `${dialect.matchUser(cut.uid)} ${rule}`),
      ...cut.trusted.map((uid) => `${dialect.matchUser(uid)} ${dialect.accept}`),
      ...bar(cut.barred),
    ],
    forward: bar(cut.barred.filter(({ peer }) => peer !== undefined)),
  });
}

/** What leaves is rejected, so that no program waits. What arrives is dropped, because an answer would be a packet. */
export function renderHostRules(program: FirewallProgram, passages: readonly Passage[]): string {
  const dialect = dialectOf(program);
  const pass = (direction: Direction): string[] => listRules(dialect, passages, direction);
  const local = (direction: Direction): string[] => [
    ...LOCAL_INTERFACES.map((name) => dialect.passInterface(name, direction)),
    ...NEIGHBOUR_TYPES.map((type) => dialect.passIcmp(6, type)),
  ];
  const errors = ([4, 6] as const).flatMap((family) =>
    ERROR_TYPES[family].map((type) => dialect.passIcmp(family, type)),
  );
  const forwarded = passages
    .filter(({ peer }) => peer !== undefined)
    .flatMap((each) => [...listRules(dialect, [each], 'out'), ...listRules(dialect, [each], 'in')]);
  return frameRules(program, 'cut', {
    input: [...local('in'), ...pass('in'), ...errors, dialect.drop],
    output: [...local('out'), ...pass('out'), dialect.countProbe, ...dialect.reject],
    forward: [...new Set(forwarded), ...dialect.reject],
  });
}

/** Adds up the packets in the lines that nft or iptables prints for the rule that counts probes. */
export function parseProbeCount(lines: readonly string[]): number | null {
  const counts = lines.flatMap((line) => /(?:packets|-c) (\d+)/.exec(line)?.[1] ?? []);
  return counts.length === 0 ? null : counts.reduce((sum, count) => sum + Number(count), 0);
}
