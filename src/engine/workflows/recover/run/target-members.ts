// What --target-members asks of a run. The run adds every host that it is given, and removes no voter by itself.
import { adviseRemoval } from '../../../cluster/situation/lost-members.ts';
import type { Decision } from '../../../cluster/situation/decision.ts';
import { UsageError } from '../../../errors.ts';
import { helpText } from '../../../model/command.ts';
import { counted } from '../../../model/measure-words.ts';

type Planned = Pick<Decision, 'situation' | 'voters' | 'health' | 'lostMembers' | 'extraMembers'> & {
  readonly hosts: readonly unknown[];
};

export interface TargetAdvice {
  /** The members whose removal is the next step. */
  readonly extraMembers: readonly string[];
  readonly notes: readonly string[];
}

/**
 * @param missing The number of named hosts that cannot be reached.
 * @throws {UsageError} If the run would end with more voters than the target.
 */
export function judgeTarget(course: Planned, missing: number, target: number | undefined): TargetAdvice {
  const { hosts, health, voters, lostMembers = [], extraMembers = [] } = course;
  const lostVoters = lostMembers.filter(({ isVoter }) => isVoter).map(({ name }) => name);
  const healthy = health?.healthyVoters ?? 0;
  if (course.situation === 'conflict') return { extraMembers, notes: [] };
  if (target === undefined) {
    const isKept = lostVoters.some((name) => !extraMembers.includes(name));
    const ways = `If a host is lost for good, name a new one in its place. To go on without it, add --target-members ${healthy}.`;
    return { extraMembers, notes: isKept ? [ways] : [] };
  }
  const flag = `--target-members ${target}`;
  if (healthy > target)
    throw new UsageError(
      `${flag} asks for fewer than the ${healthy} voters that serve, and this command removes none of those`,
      `Remove them one at a time: ${helpText('member remove')}`,
    );
  if (hosts.length > target)
    throw new UsageError(
      `${flag} asks for fewer voters than the ${hosts.length} hosts that answer, and each of those becomes one`,
      'Name only the hosts to keep, or leave out --target-members',
    );
  const lacking = target - Math.max(healthy, hosts.length + missing);
  const shortage = lacking > 0 ? [`${flag} needs ${counted(lacking, 'more host')} in --host.`] : [];
  const surplus = lostVoters.slice(0, Math.max(0, voters - target));
  const others = surplus.filter((name) => !extraMembers.includes(name));
  const learners = extraMembers.filter((name) => !lostVoters.includes(name));
  const isBlocked = health !== null && lostMembers.length === 0 && voters > target;
  return {
    extraMembers: [...surplus, ...learners],
    notes: [
      ...shortage,
      ...(others.length > 0 ? [`With ${flag}: ${adviseRemoval(others)}`] : []),
      ...(isBlocked
        ? [`If more than ${target} voters are left afterwards, the same command shows which to remove.`]
        : []),
    ],
  };
}
