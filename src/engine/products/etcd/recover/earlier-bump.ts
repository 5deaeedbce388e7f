import { type Finding, finding } from '../../../model/finding.ts';
import type { RecoveryPlan } from '../../../model/plan.ts';

/**
 * Earlier versions raised the revision in the db and kept the log. As long as that log is complete, a member that joins
 * replays it instead of receiving the db. It stays at the old revisions, and its transactions have other results.
 */
export function earlierBumpFindings({ target, parameters }: Pick<RecoveryPlan, 'target' | 'parameters'>): Finding[] {
  if (target !== 'etcd-append' || parameters['bump'] == null) return [];
  const message =
    'an earlier version made this plan, which raises the revision only in the db: ' +
    'members that join later can stay at the old revision and then hold other data';
  const fix =
    'Before you add a member, stop etcd, make a new plan with --bump-revision, and apply it. ' +
    'If members have joined already, compare their revisions with "etcdctl endpoint status --cluster -w json"';
  return [finding('bump-only-in-db', 'warn', message, { fix })];
}
