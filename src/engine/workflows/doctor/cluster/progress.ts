import { nameOf } from '../../../live/member-list.ts';
import { showDuration } from '../../../model/measure-words.ts';
import { type DoctorCheck, good, notKnown, warning, wrong } from '../check.ts';
import { type ClusterFacts, inWords } from './facts.ts';
import { commandText } from '../../../model/command.ts';

/** Behind by more, a member is not just a heartbeat late. */
const FAR_BEHIND = 1000;

/** A cluster with a leader: whether all see the same one, entries are committed, and the others keep up. */
export function progressChecks(facts: ClusterFacts): DoctorCheck[] {
  return [...agreementCheck(facts), commitCheck(facts), lagCheck(facts)];
}

function agreementCheck({ first, last, voices }: ClusterFacts): DoctorCheck[] {
  const name = 'agreement';
  const heard = voices.flatMap((voice) => (voice.list === null ? [] : [voice]));
  if (heard.length < 2) return [];
  const called = (id: string | null): string => (id === null ? 'no leader' : nameOf(last, id));
  if (first.leader !== last.leader)
    return [{ name, ok: null, detail: `the leadership moved from ${called(first.leader)} to ${called(last.leader)}` }];
  const apart = heard.filter(({ list }) => list.leader !== last.leader);
  if (apart.length === 0) return [good(name, `${heard.length} endpoints see the same leader`)];
  const shown = apart.map(({ endpoint, list }) => `${endpoint} sees ${called(list.leader)}, term ${list.term}`);
  return [
    wrong(
      name,
      `${shown.join('; ')}; the others see ${called(last.leader)}, term ${last.term}`,
      'It is cut off from the others: check the network between their peer addresses',
    ),
  ];
}

function commitCheck({ first, last, betweenMs, majorityAnswers }: ClusterFacts): DoctorCheck {
  const name = 'commit';
  const during = showDuration(betweenMs);
  if (last.commitIndex > first.commitIndex)
    return good(name, `moves: ${first.commitIndex} to ${last.commitIndex} in ${during}`);
  const stands = `stands at ${last.commitIndex} for ${during}`;
  if (majorityAnswers === null) return notKnown(name, `it ${stands}, and a read was not permitted or not possible`);
  return majorityAnswers
    ? good(name, `${stands}: no writes; a majority answers reads`)
    : wrong(
        name,
        `${stands}, and no request that needs a majority is answered`,
        `Writes wait as well. Examine the hosts of the members: ${commandText('doctor host')}`,
      );
}

function lagCheck({ first, last }: ClusterFacts): DoctorCheck {
  const name = 'lag';
  const lagOf = (list: typeof last, id: string): number => list.members.find((member) => member.id === id)?.lag ?? 0;
  const behind = last.members.filter(({ id, lag }) => (lag ?? 0) > FAR_BEHIND && (lag ?? 0) >= lagOf(first, id));
  if (behind.length > 0)
    return warning(
      name,
      `${inWords(behind.map(({ id, lag }) => `${nameOf(last, id)} is ${lag} entries behind`))}, and not catching up`,
      `Examine its host: ${commandText('doctor host')}`,
    );
  const known = last.members.filter(({ lag }) => lag !== null);
  if (known.length === 0) return notKnown(name, 'the members do not tell');
  const most = Math.max(...known.map(({ lag }) => lag ?? 0));
  return good(name, most === 0 ? 'none' : `at most ${most} entries`);
}
