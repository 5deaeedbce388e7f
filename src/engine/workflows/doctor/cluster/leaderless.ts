import { type ClusterKind, JOINS_BY_ITSELF } from '../../../live/cluster.ts';
import { type LiveMember, type MemberList, nameOf, toleranceOf } from '../../../live/member-list.ts';
import { showDuration } from '../../../model/measure-words.ts';
import { type DoctorCheck, good, notKnown, wrong } from '../check.ts';
import { type ClusterFacts, inWords } from './facts.ts';
import { helpText } from '../../../model/command.ts';

/** A cluster without a leader: whether a majority answers, and whether elections are tried. */
export function leaderlessChecks(facts: ClusterFacts, kind: ClusterKind): DoctorCheck[] {
  const majority = majorityCheck(facts, kind);
  return [majority, termCheck(facts, majority.ok)];
}

function majorityCheck({ last, voices }: ClusterFacts, kind: ClusterKind): DoctorCheck {
  const name = 'majority';
  const { voters, quorum } = toleranceOf(last.members);
  if (JOINS_BY_ITSELF.has(kind)) {
    const answering = voices.filter(({ list }) => list !== null).length;
    const seen = voices.length === 0 ? '' : `; ${answering} of ${voices.length} endpoints answer`;
    return notKnown(
      name,
      `without a leader the servers do not say who is up; ${quorum} of ${voters} are needed${seen}`,
    );
  }
  const isVoter = ({ role }: LiveMember): boolean => role === 'voter';
  const up = last.members.filter((member) => isVoter(member) && member.healthy);
  const silent = last.members.filter((member) => isVoter(member) && !member.healthy);
  const detail = `${up.length} of ${voters} voters ${up.length === 1 ? 'answers' : 'answer'}, ${quorum} are needed`;
  return up.length >= quorum ? good(name, detail) : wrong(name, detail, waysBack(last, silent));
}

/** What was added and never ran is only to be started; what ran before may have lost its disk. */
function waysBack(list: MemberList, silent: readonly LiveMember[]): string {
  const names = (members: readonly LiveMember[]): string =>
    inWords(members.map(({ id }) => nameOf(list, id)).toSorted());
  const fresh = silent.filter(({ hasStarted }) => hasStarted === false);
  if (fresh.length > 0)
    return (
      `Start the member that was added at ${inWords(fresh.flatMap(({ addresses }) => addresses))}: ` +
      'it counts since it was added'
    );
  return (
    `Bring back ${names(silent)}; doctor host says there what is in the way. ` +
    `If too many disks are lost: ${helpText('recover')}`
  );
}

function termCheck({ first, last, betweenMs }: ClusterFacts, hasMajority: boolean | null): DoctorCheck {
  const name = 'term';
  const during = `in ${showDuration(betweenMs)}`;
  const isRising = last.term > first.term;
  const seen = isRising ? `rose from ${first.term} to ${last.term} ${during}` : `stays at ${last.term}`;
  if (hasMajority === false) return { name, ok: null, detail: `${seen}; no election can be won without a majority` };
  return isRising
    ? wrong(
        name,
        `${seen}: elections begin, and none is won`,
        'Votes come too late: a slow disk, a slow network, or members that do not reach each other',
      )
    : wrong(
        name,
        `${seen}: no member stands for election, or none hears it`,
        `Check that the members reach each other at ${inWords(last.members.flatMap(({ addresses }) => addresses))}`,
      );
}
