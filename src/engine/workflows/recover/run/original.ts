// A copy beside its living original acts on the same clients and systems, so a rebuild is refused while that serves.
import { showOldVoter } from '../../../cluster/situation/silent-majority.ts';
import { RefusedError } from '../../../errors.ts';
import { commandText } from '../../../model/command.ts';
import type { Forecast } from '../../../model/forecast.ts';
import { asSentence, showList } from '../../../model/measure-words.ts';
import { quorumOf } from '../../../model/raft.ts';
import type { Course } from './course.ts';
import type { Sources } from './gather.ts';
import type { Witnesses } from './unseen-hosts.ts';

/** @param feeder Says that another cluster feeds the repository. */
export async function judgeOriginal(
  course: Course,
  feeder: string | null,
  witnesses: Witnesses,
  { options, survey }: Sources,
): Promise<{ serves: boolean; forecast: Partial<Forecast> }> {
  const sign = feeder ?? (options.drill === undefined ? await describeAnswering(course, witnesses) : null);
  if (sign === null) return { serves: false, forecast: {} };
  const harm = [
    'A restore onto these hosts makes a copy beside it',
    ...(survey.hosts[0]?.server.product.recovery.copy.harmToOriginal ?? []),
    `To test the backup, use ${commandText('drill run', ['restore'])}, which cuts the copy off first`,
  ].join('. ');
  if (course.source === null || course.renewsLog || options.overrides?.includes('original-serves') === true)
    return { serves: true, forecast: { warnings: [`${asSentence(sign)} ${harm}.`] } };
  const hint = `${harm}. To replace that cluster, name its hosts or stop it. To run a copy beside it, add --override original-serves`;
  return { serves: true, forecast: { obstacles: [new RefusedError('original-serves', sign, hint)] } };
}

/** A recovery from a disk has asked the other voters who they are. A backup only has their addresses. */
async function describeAnswering({ situation, oldVoters }: Course, witnesses: Witnesses): Promise<string | null> {
  if (situation !== 'restore' || oldVoters === null) return null;
  const quorum = quorumOf(oldVoters.formerCount);
  const answering = oldVoters.voters.length < quorum ? [] : await witnesses.findListening(oldVoters.voters);
  if (answering.length < quorum) return null;
  return `the cluster of the backup may still serve: servers answer at the peer addresses of ${showList(answering.map(showOldVoter))}`;
}
