import { labelOf, showOldVoter } from '../../../cluster/situation/silent-majority.ts';
import { type BlockedVoter, showVoter } from '../../../model/block.ts';
import { showList } from '../../../model/measure-words.ts';
import { quorumOf } from '../../../model/raft.ts';
import type { OldVoter } from '../../../model/run-report.ts';
import type { Product } from '../../../products/product.ts';

export interface ReturningVotersFacts {
  readonly product: Product;
  readonly voters: readonly OldVoter[];
  /** The number of voters that the old cluster had. */
  readonly formerVoterCount: number;
  readonly rebuild: 'recover' | 'restore';
}

/** Tells the operator which old voters are unaccounted for, what they do if they return, and whether they are blocked. */
export function describeReturningVoters(facts: ReturningVotersFacts, blocks: readonly BlockedVoter[]): string[] {
  const { product, voters, formerVoterCount, rebuild } = facts;
  if (voters.length === 0) return [];
  const { effect } = product.recovery.returningVoters[rebuild];
  const names = showList(voters.map(showOldVoter));
  const who =
    voters.length === 1
      ? `The old voter ${names} is unaccounted for. Keep it switched off until its data has been set aside.`
      : `The old voters ${names} are unaccounted for. Keep them switched off until their data has been set aside.`;
  const clients =
    voters.length >= quorumOf(formerVoterCount)
      ? 'This is a majority of the old cluster, which can elect a leader and accept writes that the new cluster never gets.'
      : 'Without a majority, an old voter accepts no writes, but it may answer reads with old data.';
  const labels = voters.map(labelOf);
  const blocked = blocks.filter(({ name, isBlocked }) => isBlocked && labels.includes(name));
  if (blocked.length === 0) return [`${who} ${clients} ${effect}`];
  const open = labels.filter((label) => !blocked.some(({ name }) => name === label));
  return [
    `${who} ${clients}`,
    `Every member blocks ${showList(blocked.map(showVoter))} on the peer and gossip ports, also after a reboot. ` +
      'The tool lifts that when it adds such a machine again, or undoes the recovery.',
    ...(open.length === 0 ? [] : [`No address is known that belongs only to ${showList(open, 'or')}. ${effect}`]),
  ];
}

/**
 * The same if every pod of an orchestrator was reached. A pod has a new address at each start, so nothing proves that
 * a voter which is known only by its address was one of them.
 * @param title For example `the StatefulSet consul`.
 */
export function describeEarlierPods({ product, voters, rebuild }: ReturningVotersFacts, title: string): string {
  const names = showList(voters.map(showOldVoter));
  const who =
    voters.length === 1
      ? `No pod has the data of the old voter ${names}. If it was an earlier pod of ${title}, never give its volume`
      : `No pod has the data of the old voters ${names}. If they were earlier pods of ${title}, never give their volumes`;
  const { areIgnored, effect } = product.recovery.returningVoters[rebuild];
  return `${who} to a pod again. Stop any old server that still runs elsewhere.${areIgnored ? '' : ` ${effect}`}`;
}
