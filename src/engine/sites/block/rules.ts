// Writes the rules that keep old voters away from the peer and gossip ports. They keep no state, so they also end
// connections that are open.
import net from 'node:net';
import type { BlockedVoter } from '../../model/block.ts';
import { type FirewallProgram, frameRules } from '../kept-rules/kept-rules.ts';

/** `ip` stands for routing rules. */
export type BlockProgram = FirewallProgram | 'ip';

type Verdict = 'pass' | 'drop' | 'reject';

interface Rule {
  readonly direction: 'in' | 'out';
  readonly ip: string;
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
  /** `pass` is only for the first packet of a connection. */
  readonly verdict: Verdict;
}

const FIRST_PACKET = { nft: 'tcp flags & (syn | ack) == syn accept', iptables: '--tcp-flags SYN,ACK SYN -j RETURN' };

function renderRule(program: FirewallProgram, { direction, ip, protocol, port, verdict }: Rule): string {
  const isSix = net.isIPv6(ip);
  const isReset = protocol === 'tcp';
  if (program === 'nft') {
    const action = { pass: FIRST_PACKET.nft, drop: 'drop', reject: isReset ? 'reject with tcp reset' : 'reject' };
    return `${isSix ? 'ip6' : 'ip'} ${direction === 'out' ? 'daddr' : 'saddr'} ${ip} ${protocol} dport ${port} ${action[verdict]}`;
  }
  const reject = `-j REJECT${isReset ? ' --reject-with tcp-reset' : ''}`;
  const action = { pass: FIRST_PACKET.iptables, drop: '-j DROP', reject };
  return `${isSix ? '-6' : '-4'} ${direction === 'out' ? '-d' : '-s'} ${ip} -p ${protocol} --dport ${port} ${action[verdict]}`;
}

/**
 * The first packet to the peer port of an old voter passes, and no later one. Its answer shows whether that server
 * runs again, and no connection comes about.
 */
function listRules({ ip, port: peerPort }: BlockedVoter, ports: readonly number[]): Rule[] {
  const probe = { direction: 'out', ip, protocol: 'tcp', port: peerPort } as const;
  const barred = [...new Set([peerPort, ...ports])].flatMap((port) =>
    (['tcp', 'udp'] as const).flatMap((protocol): Rule[] => [
      { direction: 'in', ip, protocol, port, verdict: 'drop' },
      { direction: 'out', ip, protocol, port, verdict: port === peerPort && protocol === 'tcp' ? 'drop' : 'reject' },
    ]),
  );
  return [{ ...probe, verdict: 'pass' }, ...barred];
}

/** @param ports Those on which the server of this host talks to other servers. */
export function renderBlock(
  program: BlockProgram,
  name: string,
  voters: readonly BlockedVoter[],
  ports: readonly number[],
): string {
  const rules = voters.flatMap((voter) => listRules(voter, ports));
  if (program === 'ip') {
    // A routing rule sees only what leaves, so it stops a caller by keeping the answer back.
    const lines = rules.map(
      ({ direction, ip, port }) =>
        `route ${net.isIPv6(ip) ? '-6' : '-4'} ${ip} ${direction === 'out' ? 'dport' : 'sport'} ${port}`,
    );
    return [...new Set(lines)].join('\n');
  }
  const render = (direction: Rule['direction']): string[] => [
    ...new Set(rules.filter((rule) => rule.direction === direction).map((rule) => renderRule(program, rule))),
  ];
  const [input, output] = [render('in'), render('out')];
  // The packets of a container are forwarded.
  return frameRules(program, name, { input, output, forward: [...input, ...output] });
}
