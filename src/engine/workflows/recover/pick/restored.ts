import type { MemberReport } from '../../../model/member-report.ts';
import type { Survey } from './survey.ts';

/**
 * Takes members that were restored from a snapshot out of the proof: what they acknowledged before is not on them. They
 * count where the whole cluster began with that restore and lived on since, for then its history begins there too.
 */
export function discountRestored(kin: readonly Survey[]): void {
  const reports = kin.map((survey) => survey.evidence.report).filter((report) => report.health !== 'unreadable');
  const isOlder = reports.some(isFromFirstEntry);
  const isFresh = reports.every((report) => !hasLivedOn(report));
  for (const survey of kin) {
    const { report } = survey.evidence;
    if (!isRestored(report) || survey.member.standing === 'missing') continue;
    if (!isOlder && (isFresh || hasLivedOn(report))) continue;
    survey.member.standing = 'missing';
    survey.whyNot = 'it was restored from a snapshot, or recovered: what it acknowledged before may not be on it';
    survey.isApart = true;
  }
}

/** A log of its own raises the revision by one an entry at most; what lies above that came with a snapshot. */
function isRestored({ restored, store, state, appliedIndex }: MemberReport): boolean {
  const isAbove = store === 'etcd' && state?.revision != null && (appliedIndex ?? 0) + 1 < state.revision;
  return restored === true || (isAbove && appliedIndex !== null);
}

/** Whether its log is that of a cluster from its very beginning, which no restore came before. */
function isFromFirstEntry(report: MemberReport): boolean {
  const { log, snapshots, confState } = report;
  const members = (confState?.voters.length ?? 0) + (confState?.learners.length ?? 0);
  // A restore begins with a snapshot behind the entries that name its members.
  return (
    log.entries > members &&
    log.firstIndex === 1 &&
    !isRestored(report) &&
    snapshots.every((snapshot) => snapshot.index > members)
  );
}

/** Whether it holds entries that came after its restore. */
function hasLivedOn({ snapshots, lastEntry }: MemberReport): boolean {
  return lastEntry.index > Math.min(lastEntry.index, ...snapshots.map((snapshot) => snapshot.index));
}
