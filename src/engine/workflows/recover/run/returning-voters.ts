import net from 'node:net';
import { showList } from '../../../model/measure-words.ts';
import type { OldVoter } from '../../../model/run-report.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import { BLOCK_PRIORITY, hostPart } from '../../../operations/rejoin/lift-blocks.ts';
import type { Product } from '../../../products/product.ts';
import { quorumOf } from '../../../model/raft.ts';

export interface ReturningVotersFacts {
  readonly product: Product;
  readonly voters: readonly OldVoter[];
  /** The number of voters that the old cluster had. */
  readonly formerVoterCount: number;
  readonly rebuild: 'recover' | 'restore';
  /** Set if `recover run` is about to start the new cluster, and so can set the blocks. */
  readonly run?: 'blocks' | 'offers' | undefined;
  /** The hosts of the new cluster with their peer addresses, which are never blocked. */
  readonly members?: readonly { readonly host: string; readonly address: string | null }[];
}

/**
 * Tells the operator which old voters are unaccounted for, what they do if they return, and how to block them. Each
 * element is either prose or one shell command, which `isBlockCommand` recognises so that a screen does not wrap it.
 */
export function describeReturningVoters(facts: ReturningVotersFacts): string[] {
  const { product, voters, formerVoterCount, rebuild } = facts;
  if (voters.length === 0) return [];
  const { areIgnored, effect } = product.recovery.returningVoters[rebuild];
  const names = showList(voters.map(showVoter));
  const who =
    voters.length === 1
      ? `The old voter ${names} is unaccounted for. Keep it switched off until its data has been set aside.`
      : `The old voters ${names} are unaccounted for. Keep them switched off until their data has been set aside.`;
  const clients =
    voters.length >= quorumOf(formerVoterCount)
      ? 'This is a majority of the old cluster, which can elect a leader and accept writes that the new cluster never gets.'
      : 'Without a majority, an old voter accepts no writes, but it may answer reads with old data.';
  return [`${who} ${clients} ${effect}`, ...(areIgnored ? [] : describeBlock(facts))];
}

/**
 * The same if every pod of an orchestrator was reached. A pod has a new address at each start, so nothing proves that
 * a voter which is known only by its address was one of them.
 * @param title For example `the StatefulSet consul`.
 */
export function describeEarlierPods({ product, voters, rebuild }: ReturningVotersFacts, title: string): string {
  const names = showList(voters.map(showVoter));
  const who =
    voters.length === 1
      ? `No pod has the data of the old voter ${names}. If it was an earlier pod of ${title}, never give its volume`
      : `No pod has the data of the old voters ${names}. If they were earlier pods of ${title}, never give their volumes`;
  const { areIgnored, effect } = product.recovery.returningVoters[rebuild];
  return `${who} to a pod again. Stop any old server that still runs elsewhere.${areIgnored ? '' : ` ${effect}`}`;
}

/** Whether an element of `describeReturningVoters` is a command. */
export function isBlockCommand(line: string): boolean {
  return line.startsWith('sudo ip ');
}

function showVoter({ id, name, addresses }: OldVoter): string {
  const hosts = [...new Set(addresses.flatMap((address) => hostPart(address) ?? []))];
  const label = name ?? id;
  return hosts.length === 0 || hosts.includes(label) ? label : `${label} (${hosts.join(', ')})`;
}

/** The names and IP addresses that belong only to old voters. */
export function listMachinesToBlock({
  voters,
  members = [],
}: Pick<ReturningVotersFacts, 'voters' | 'members'>): string[] {
  const own = new Set(members.flatMap(({ host, address }) => [host.toLowerCase(), hostPart(address ?? '')]));
  const machines = voters.flatMap(({ addresses }) => addresses.flatMap((address) => hostPart(address) ?? []));
  return [...new Set(machines.filter((host) => !own.has(host) && !isLocal(host)))];
}

function describeBlock({ voters, members = [], run }: ReturningVotersFacts): string[] {
  const targets = listMachinesToBlock({ voters, members });
  const others = voters
    .filter((voter) => listMachinesToBlock({ voters: [voter], members }).length === 0)
    .map(({ id, name }) => name ?? id);
  const unblocked =
    others.length === 0
      ? []
      : [`No address is known that belongs only to ${showList(others, 'or')}, so there is no command to block it.`];
  if (targets.length === 0) return unblocked;
  const where = members.length === 0 ? 'every host of the new cluster' : showList(members.map(({ host }) => host));
  return [
    run === 'blocks'
      ? `Because of --block-old-voters, this is run on ${where} before the new cluster starts:`
      : `Unless you are sure that no old voter can start, run this on ${where} as soon as the recovery has ended:`,
    ...targets.map(blockCommand),
    ...(targets.every((host) => net.isIP(host) !== 0)
      ? []
      : ['Check first that no name leads to a new member by now.']),
    'This blocks all traffic to those machines, also that of other programs, and lasts until the host reboots. ' +
      'Before you add such a machine again, stop its server and lift its block with "del" in place of "add".',
    ...(run === 'offers' ? ['With --block-old-voters, the run does this itself before the new cluster starts.'] : []),
    ...unblocked,
  ];
}

/** A routing rule needs only iproute2, is independent of the host's firewall, and replaces none of its routes. */
function blockCommand(host: string): string {
  const rule = `rule add priority ${BLOCK_PRIORITY} unreachable to`;
  if (net.isIP(host) !== 0) return `sudo ip ${net.isIPv6(host) ? '-6 ' : ''}${rule} ${host}`;
  return `sudo ip ${rule} "$(getent ahostsv4 ${shellQuote(host)} | head -n 1 | cut -d ' ' -f 1)"`;
}

function isLocal(host: string): boolean {
  return /^(?:localhost|127(?:\.\d+){3}|0\.0\.0\.0|::1?)$/.test(host);
}
