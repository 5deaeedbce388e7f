import { type Finding, finding } from '../../model/finding.ts';
import type { MemberReport } from '../../model/member-report.ts';
import { commandText } from '../../model/command.ts';
import { hasCorruptAlarm, labels, type Survey } from './survey.ts';
import { storeNamed } from '../../products/index.ts';
import { counted, showList } from '../../model/measure-words.ts';
import { listPairs } from './divergence.ts';

/** The result of comparing the members' state machines. */
export interface StateComparison {
  findings: Finding[];
  /** Set if some differ and it is unknown which is right. Completes "nothing can be proven: …". */
  unclear: string | null;
  /** Set if the states that agree outnumber the others. Completes "this holds if …". */
  outvoted: string | null;
}

/**
 * State machines that applied the same entries are equal (Raft §5.4.3). If they are not, one is corrupt, even if its
 * files are intact. The state that most members share is taken to be right, and the other members are barred.
 */
export function compareStates(inCluster: readonly Survey[]): StateComparison {
  const comparable = inCluster.filter(
    ({ evidence }) => evidence.report.state !== null && evidence.report.appliedIndex !== null,
  );
  const differences = listPairs(comparable).flatMap(([a, b]) => {
    const how = stateDifference(a.evidence.report, b.evidence.report);
    return how === null ? [] : [{ a, b, how }];
  });
  if (differences.length === 0) {
    const isAlarmed = inCluster.some(hasCorruptAlarm);
    const hasWitness = listPairs(comparable).some(([a, b]) => isComparable(a, b));
    const unclear =
      'the alarm CORRUPT is raised: one member holds different data, and the members that were read do not show which';
    return { findings: [], unclear: isAlarmed && !hasWitness ? unclear : null, outvoted: null };
  }
  const fix = `Read the other disks too, if there are any, or compare keys that you know: ${commandText('recover compare')} shows their revisions`;
  const findings = differences.map(({ a, b, how }) =>
    finding('states-differ', 'error', `${a.member.label} and ${b.member.label} ${how}`, { fix }),
  );
  const differs = (a: Survey, b: Survey): boolean =>
    differences.some((pair) => (pair.a === a && pair.b === b) || (pair.a === b && pair.b === a));
  const involved = comparable.filter((survey) => differences.some(({ a, b }) => survey === a || survey === b));
  // Only observed agreement counts, so a member that cannot be compared with any other supports neither side.
  const countAgreeing = (survey: Survey): number =>
    comparable.filter((other) => other !== survey && !differs(survey, other) && isComparable(survey, other)).length;
  const most = Math.max(...involved.map(countAgreeing));
  const right = involved.filter((survey) => countAgreeing(survey) === most);
  const isClear = most > 0 && right.every((a) => right.every((b) => !differs(a, b)));
  const names = (surveys: readonly Survey[]): string => showList(labels(surveys));
  if (!isClear) {
    const unclear = `${names(involved)} hold data that cannot come from the same entries: one is corrupt or from another history`;
    return { findings, unclear, outvoted: null };
  }
  const witnesses = names(right);
  const wrong = involved.filter((survey) => !right.includes(survey));
  for (const survey of wrong) {
    survey.member.barred ??= `holds different data from ${witnesses}: it is corrupt or from another history`;
    survey.isApart = true;
  }
  return { findings, unclear: null, outvoted: `the data of ${witnesses} is right, not that of ${names(wrong)}` };
}

/** Whether the source's database, which has no checksums, is the only record of some writes. */
export function isStateUnchecked(source: Survey, inCluster: readonly Survey[]): boolean {
  const { store, log, appliedIndex } = source.evidence.report;
  const { isWhole, isStateLost } = source.assessment;
  if (storeNamed(store).traits.lastResort !== 'state-file' || isWhole || isStateLost || appliedIndex === null)
    return false;
  if (log.entries > 0 && log.lastIndex >= appliedIndex) return false;
  return !inCluster.some((other) => other !== source && isComparable(source, other));
}

export function uncheckedStateFindings(source: Survey, inCluster: readonly Survey[]): Finding[] {
  if (!isStateUnchecked(source, inCluster)) return [];
  const { label } = source.evidence.report;
  const message =
    `the values in the db of ${label} are unchecked: it has no checksums, and neither its log nor another member ` +
    'confirms them';
  const fix = 'After the recovery, compare the keys that matter with a backup';
  return [finding('state-unchecked', 'warn', message, { member: label, fix })];
}

function isComparable(a: Survey, b: Survey): boolean {
  return isStateComparable(a.evidence.report, b.evidence.report);
}

/** Whether two state machines should have equal hashes. */
export function isStateComparable(a: MemberReport, b: MemberReport): boolean {
  return a.state?.hash != null && b.state?.hash != null && isAtSamePoint(a, b);
}

function isAtSamePoint(a: MemberReport, b: MemberReport): boolean {
  if (a.appliedIndex === b.appliedIndex) return true;
  // A compaction changes the hash but not the revision.
  return (
    a.state?.revision != null &&
    a.state.revision === b.state?.revision &&
    a.state.compactRevision !== undefined &&
    a.state.compactRevision === b.state.compactRevision
  );
}

/**
 * Describes how two states contradict each other, to follow "n1 and n2". Returns null if they may share one history.
 */
export function stateDifference(a: MemberReport, b: MemberReport): string | null {
  const [first, second] = (a.appliedIndex ?? 0) <= (b.appliedIndex ?? 0) ? [a, b] : [b, a];
  const [low, high] = [first.state?.revision ?? null, second.state?.revision ?? null];
  if (low !== null && high !== null) {
    if (first.appliedIndex === second.appliedIndex && low !== high)
      return (
        `both applied entry ${first.appliedIndex}, but are at revisions ` + `${low} and ${high}: one of them is corrupt`
      );
    const growth = storeNamed(a.store).traits.hasRevisions ? impossibleGrowth(first, second, low, high) : null;
    if (growth !== null) return `do not share one history: ${growth}`;
  }
  if (!isStateComparable(a, b) || a.state?.hash === b.state?.hash) return null;
  return (
    `hold different data at ` +
    `${high === null ? `entry ${first.appliedIndex}` : `revision ${high}`}: one of them is corrupt`
  );
}

/** Says why no log leads from the revision `low` of the first member to the revision `high` of the second. */
function impossibleGrowth(first: MemberReport, second: MemberReport, low: number, high: number): string | null {
  if (high < low)
    return (
      `${first.label} is at revision ${low} after entry ` +
      `${first.appliedIndex}, ${second.label} at ${high} after ${second.appliedIndex}`
    );
  // Each entry adds at most one revision, so a database that grew by more did not come from that log.
  const applied = (second.appliedIndex ?? 0) - (first.appliedIndex ?? 0);
  if (high - low <= applied) return null;
  return `${second.label} is ${high - low} revisions further, and applied ${counted(applied, 'entry', 'entries')} more`;
}
