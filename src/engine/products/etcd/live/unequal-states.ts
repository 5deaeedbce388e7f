import { showList } from '../../../model/measure-words.ts';
import type { EtcdStatus } from './merge-members.ts';

type Position = Pick<EtcdStatus, 'memberId' | 'commitIndex' | 'appliedIndex' | 'revision'>;

/**
 * Describes the members that have applied the same entries and are at different revisions, or returns null. etcd does
 * not read the two numbers in the same instant, so only a member that reports the same position twice is believed.
 */
export async function findUnequalStates(
  positions: readonly Position[],
  readAgain: () => Promise<readonly Position[]>,
  nameOf: (id: string) => string,
): Promise<string | null> {
  if (contradicting(positions).length === 0) return null;
  const known = new Set(positions.map(keyOf));
  const apart = contradicting((await readAgain()).filter((position) => known.has(keyOf(position))));
  if (apart.length === 0) return null;
  const revisions = apart.map(({ memberId, revision }) => `${nameOf(memberId)} is at ${revision}`).sort();
  return `the same entries have led to different revisions: ${showList(revisions)}`;
}

function contradicting(positions: readonly Position[]): Position[] {
  const idle = positions.filter(({ appliedIndex, commitIndex }) => appliedIndex === commitIndex);
  return idle.filter((a) => idle.some((b) => a.appliedIndex === b.appliedIndex && a.revision !== b.revision));
}

function keyOf({ memberId, commitIndex, appliedIndex, revision }: Position): string {
  return `${memberId} ${commitIndex} ${appliedIndex} ${revision}`;
}
