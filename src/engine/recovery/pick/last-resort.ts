import type { LogPosition } from '../../raft/core/types.ts';
import type { LossReport } from '../../model/pick-report.ts';
import type { OperatorFacts } from './facts.ts';
import { lostWords } from './loss.ts';
import type { Ranking } from './rank.ts';
import type { Survey } from './survey.ts';

/** A disk whose log cannot be used, and whose newest snapshot can: what lies behind that is given up. */
export interface LastResort {
  label: string;
  /** The snapshot's last entry. */
  from: LogPosition;
  /** Why its log cannot be used. */
  why: string;
}

/**
 * The disk to go on from where none qualifies: a recovery can cut the log of hashicorp/raft at a snapshot. Where the
 * known committed entry is all that a healthy disk lacks, that one holds more, and nothing is named here.
 */
export function lastResortOf(kin: readonly Survey[], ranking: Ranking, facts: OperatorFacts): LastResort | null {
  if (ranking.source !== null || ranking.floorConflict || ranking.order.some((candidate) => candidate.gated))
    return null;
  const found = kin.flatMap((survey) => resortOf(survey, facts) ?? []);
  return found.sort((a, b) => b.from.term - a.from.term || b.from.index - a.from.index)[0] ?? null;
}

function resortOf({ member, evidence: { report } }: Survey, facts: OperatorFacts): LastResort | null {
  if (report.startable.ok) return null;
  // Vault's state is in a file of its own, which has moved on with the log.
  if (!report.store.startsWith('raft-') || report.software?.name === 'vault') return null;
  if (member.role === 'learner' && facts.allowLearner !== true) return null;
  if (member.role === 'none' && facts.allowRemoved !== true) return null;
  const newest = report.snapshots.find(({ status }) => status !== 'bad');
  if (newest?.status !== 'verified') return null;
  const { label } = member;
  return { label, from: { term: newest.term, index: newest.index }, why: report.startable.reason };
}

/** The ranking with that disk as its only candidate. */
export function rankResort(ranking: Ranking, { label }: LastResort): Ranking {
  const isIt = ({ member }: Ranking['order'][number]): boolean => member.label === label;
  const order = [
    ...ranking.order.filter(isIt).map((candidate) => ({ ...candidate, disqualified: null })),
    ...ranking.order.filter((candidate) => !isIt(candidate)),
  ];
  return { ...ranking, order, source: order[0]?.member ?? null, decidedBy: 'only-candidate' };
}

/** Everything behind the snapshot is given up, readable or not: that is never less than certain. */
export function lossOfResort({ label, from, why }: LastResort, source: Survey, { floor }: Ranking): LossReport {
  const { member } = source;
  const first = from.index + 1;
  const last = Math.max(member.last.index, member.end.index, floor.index);
  const isKnown = last >= first;
  const voters = member.configurations.at(-1)?.voters ?? [];
  const other = voters.length === 1 && voters[0] === member.serverId ? 'A copy of its data' : 'Another disk';
  const reason = `${label} continues from its snapshot at ${from.index}`;
  return {
    verdict: 'certain',
    proof: 'certain-loss',
    statement: isKnown
      ? lostWords('Entry', first, last, other)(reason)
      : `Everything written after entry ${from.index} is lost: ${reason}. ${other} may still hold it.`,
    why: `no disk can be started with its log, and this snapshot is the newest that is whole. ${label}: ${why}`,
    floor: floor.index,
    safeTo: from.index,
    inDoubt: null,
    // Where the log ended, one that cannot be read does not tell.
    missing: { from: first, to: isKnown ? last : null },
  };
}
