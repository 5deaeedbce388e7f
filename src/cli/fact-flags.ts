import type { LogPosition } from '../engine/raft/core/types.ts';
import { UsageError } from '../engine/errors.ts';
import type { OperatorFacts } from '../engine/workflows/recover/pick/facts.ts';
import { flagsIn, listOf, type Values } from './flags.ts';

const { count, text, texts, toggle } = flagsIn('WHAT YOU KNOW');

/** Facts that the operator knows and the data does not show. Every command that chooses a source takes them. */
export const factFlags = {
  'allow-learner': toggle('Allow a learner as the source'),
  'allow-removed': toggle('Allow a member that was removed from its cluster as the source'),
  'cluster-id': text('<id>', 'The cluster to recover, when the data is from several'),
  'seen-revision': count(0, 'Highest revision that a client or your monitoring has seen'),
  'seen-commit': count(0, 'Highest commit index that your monitoring has seen'),
  acked: texts('<term:index>', 'Term and index of a write that a client saw acknowledged; may be repeated'),
  restored: texts(
    '<label>',
    'Mark this data as an old or restored copy: it can be the source, but proves nothing about loss',
  ),
  attest: texts(
    'no-membership-change',
    'Confirm that no membership change was started after the newest one in the data',
    ['no-membership-change'],
  ),
  voters: count(1, 'Number of voters, if no configuration can be read'),
  dead: text('<a,b>', 'Members that will not come back'),
  id: texts('<label>=<server id>', 'The server that this data belongs to, if the data does not say'),
};

export type FactFlagValues = Values<typeof factFlags>;

/**
 * The flags as facts.
 * @throws {UsageError} On a malformed position or id, or a label that no place has.
 */
export function factsFrom(flags: FactFlagValues, labels: readonly string[]): OperatorFacts {
  const ids: Record<string, string> = {};
  for (const word of flags.id ?? []) {
    const at = word.indexOf('=');
    if (at < 1 || at === word.length - 1)
      throw new UsageError(
        `--id ${word} is not <label>=<server id>`,
        'Write the label, then the id: --id n1=<server id>. recover pick --explain lists the ids',
      );
    ids[known(word.slice(0, at), '--id', labels)] = word.slice(at + 1);
  }
  return {
    clusterId: flags['cluster-id'],
    allowLearner: flags['allow-learner'] === true,
    allowRemoved: flags['allow-removed'] === true,
    seenRevision: flags['seen-revision'],
    seenCommit: flags['seen-commit'],
    acked: (flags.acked ?? []).map(positionFrom),
    restored: (flags.restored ?? []).map((label) => known(label, '--restored', labels)),
    noMembershipChange: (flags.attest ?? []).includes('no-membership-change'),
    ids,
    voters: flags.voters,
    dead: listOf([flags.dead ?? '']),
  };
}

function positionFrom(word: string): LogPosition {
  const [term, index] = /^\d+:\d+$/.test(word) ? word.split(':').map(Number) : [];
  if (Number.isSafeInteger(term) && Number.isSafeInteger(index))
    return { term: term as number, index: index as number };
  throw new UsageError(`--acked ${word} is not <term>:<index>`, 'Write it like this: --acked 7:48211');
}

function known(label: string, flag: string, labels: readonly string[]): string {
  if (labels.includes(label)) return label;
  throw new UsageError(`${flag} ${label}: no member here has that name`, `Names here: ${labels.join(', ')}`);
}
