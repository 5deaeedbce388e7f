import { finding, type Finding } from '../../../model/finding.ts';
import type { EtcdStatus } from './merge-members.ts';

/** Releases that do not store a promotion in their database (etcd CHANGELOG-3.5, 3.5.20). */
const FORGETS_PROMOTION = /^3\.5\.1?\d$/;

/** What a promotion leaves behind in the databases of some releases; null where it leaves nothing. */
export function staleLearnerFlag(statuses: readonly EtcdStatus[], name: string): Finding | null {
  const version = statuses.find((member) => FORGETS_PROMOTION.test(member.version))?.version;
  if (version === undefined) return null;
  return finding(
    'stale-learner-flag',
    'warn',
    `${name} is a voter now, but etcd ${version} still stores it as a learner, and etcd 3.6 would read that`,
    {
      fix: 'Nothing to do now. Before an upgrade to 3.6, run every member with etcd 3.5.26 or later: it corrects this',
    },
  );
}
