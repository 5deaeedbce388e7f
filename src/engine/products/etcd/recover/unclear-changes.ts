import type { LogIndex } from '../../../raft/core/types.ts';
import { followMembership } from '../disk/membership.ts';
import type { MemberParts } from '../disk/member-parts.ts';

/** More changes than this are not looked at one by one: the log is then made anew. */
const MOST_CHANGES = 200;

/**
 * Why the log names a change that releases of etcd answer differently, so that what they hold for a voter is not
 * certain; null when there is none up to `keepTo`. A second learner is refused (its number is a setting since 3.6), and
 * so is an address in use; an update of a learner makes it a voter for the store and not for raft, before 3.5.31 and
 * 3.6.12.
 * @see etcd v3.5.30, server/etcdserver/api/membership/cluster.go (ValidateConfigurationChange, UpdateRaftAttributes)
 */
export function unclearChange({ log: { survey }, usable }: MemberParts, keepTo: LogIndex): string | null {
  const start = usable[0]?.position.index ?? 0;
  const asked = survey.confChanges.filter(
    ({ index, change }) =>
      index > start && index <= keepTo && (change?.type === 'update' || change?.type === 'add-learner'),
  );
  if (asked.length > MOST_CHANGES) return 'its log holds too many changes of members to follow each';
  for (const { index, change } of asked) {
    if (change === null) continue;
    const sources = { snaps: usable, changes: survey.confChanges, writes: survey.memberWrites };
    const { learners, members } = followMembership(sources, index - 1).membership;
    if (change.type === 'add-learner') {
      if (learners.size > 0) return `entry ${index} adds a second learner, which etcd refuses by its settings`;
      continue;
    }
    const isLearner = learners.has(change.id) || members.get(change.id)?.isLearner === true;
    if (isLearner) return `entry ${index} updates a learner, which makes it a voter in some releases of etcd`;
    const others = [...members.values()].filter(({ id }) => id !== change.id).flatMap(({ peerUrls }) => peerUrls);
    if (change.peerUrls.some((url) => others.includes(url)))
      return `entry ${index} gives a member the address of another one, which etcd refuses`;
  }
  return null;
}
