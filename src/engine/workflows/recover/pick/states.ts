import { comparisonRules } from '../../../model/comparison-rules.ts';
import { type Finding, finding } from '../../../model/finding.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import type { Survey } from './survey.ts';

/** What the state machines of the disks say of each other. */
export interface StateComparison {
  findings: Finding[];
  /** Set when some differ and nothing tells which is right; completes "nothing can be proven: ". */
  unclear: string | null;
  /** Set when most disks agree against others; completes "this holds if ". */
  outvoted: string | null;
}

/**
 * State machines that applied the same entries are equal (Raft §5.4.3). Where they are not, one is corrupt, however
 * whole the files are. What most disks hold is taken for right, and the others cannot be the source.
 */
export function compareStates(kin: readonly Survey[]): StateComparison {
  const comparable = kin.filter(
    ({ evidence }) => evidence.report.state !== null && evidence.report.appliedIndex !== null,
  );
  const apart = comparable.flatMap((a, at) =>
    comparable.slice(at + 1).flatMap((b) => {
      const how = stateDifference(a.evidence.report, b.evidence.report);
      return how === null ? [] : [{ a, b, how }];
    }),
  );
  if (apart.length === 0) {
    const isAlarmed = kin.some(({ evidence }) => evidence.report.alarms?.includes('CORRUPT') === true);
    const hasWitness = comparable.some((a, at) => comparable.slice(at + 1).some((b) => isComparable(a, b)));
    const unclear = 'the alarm CORRUPT is raised: a member holds other data, and what was read does not show which';
    return { findings: [], unclear: isAlarmed && !hasWitness ? unclear : null, outvoted: null };
  }
  const findings = apart.map(({ a, b, how }) =>
    finding('states-differ', 'error', `${a.member.label} and ${b.member.label} ${how}`, {
      fix:
        'Read the third disk too, or compare keys that you know: raft-inspector recover ' +
        'compare says where they stand',
    }),
  );
  const differs = (a: Survey, b: Survey): boolean =>
    apart.some((pair) => (pair.a === a && pair.b === b) || (pair.a === b && pair.b === a));
  const involved = comparable.filter((survey) => apart.some(({ a, b }) => survey === a || survey === b));
  // Agreement has to be seen: a disk that can be compared with no other takes no side.
  const friends = (survey: Survey): number =>
    comparable.filter((other) => other !== survey && !differs(survey, other) && isComparable(survey, other)).length;
  const most = Math.max(...involved.map(friends));
  const right = involved.filter((survey) => friends(survey) === most);
  const isClear = most > 0 && right.every((a) => right.every((b) => !differs(a, b)));
  const labels = involved.map((survey) => survey.member.label).join(' and ');
  if (!isClear)
    return {
      findings,
      outvoted: null,
      unclear: `${labels} hold data that cannot come from the same entries: one is corrupt or from another history`,
    };
  const witnesses = right.map((survey) => survey.member.label).join(' and ');
  const wrong = involved.filter((survey) => !right.includes(survey));
  for (const survey of wrong) {
    survey.member.barred ??= `holds other data than ${witnesses}: it is corrupt or from another history`;
    survey.isApart = true;
  }
  const outvoted =
    `the data of ${witnesses} is right, not that of ` + `${wrong.map((survey) => survey.member.label).join(' and ')}`;
  return { findings, unclear: null, outvoted };
}

function isComparable(a: Survey, b: Survey): boolean {
  return isStateComparable(a.evidence.report, b.evidence.report);
}

/** Whether equal hashes are to be expected of two state machines. */
export function isStateComparable(a: MemberReport, b: MemberReport): boolean {
  return a.state?.hash != null && b.state?.hash != null && isSameMoment(a, b);
}

function isSameMoment(a: MemberReport, b: MemberReport): boolean {
  if (a.appliedIndex === b.appliedIndex) return true;
  // A compaction between the two changes the hash and not the revision.
  return (
    a.state?.revision != null &&
    a.state.revision === b.state?.revision &&
    a.state.compactRevision !== undefined &&
    a.state.compactRevision === b.state.compactRevision
  );
}

/** Completes "n1 and n2 "; null when they may well be of one history. */
export function stateDifference(a: MemberReport, b: MemberReport): string | null {
  const [first, second] = (a.appliedIndex ?? 0) <= (b.appliedIndex ?? 0) ? [a, b] : [b, a];
  const [low, high] = [first.state?.revision ?? null, second.state?.revision ?? null];
  if (first.appliedIndex === second.appliedIndex && low !== high && low !== null && high !== null)
    return (
      `both applied entry ${first.appliedIndex}, and stand at the revisions ` +
      `${a.state?.revision} and ${b.state?.revision}: one of them is corrupt`
    );
  const areCounters = low !== null && high !== null && comparisonRules(a).countsRevisions;
  if (areCounters && high < low)
    return (
      `do not share one history: ${first.label} stands at revision ${low} after entry ` +
      `${first.appliedIndex}, ${second.label} at ${high} after ${second.appliedIndex}`
    );
  // An entry makes one revision at most: a database that grew by more did not come from that log.
  const applied = (second.appliedIndex ?? 0) - (first.appliedIndex ?? 0);
  if (areCounters && high - low > applied)
    return (
      `do not share one history: ${second.label} is ${high - low} revisions further, ` +
      `and applied ${applied} ${applied === 1 ? 'entry' : 'entries'} more`
    );
  const [mine, theirs] = [a.state?.hash ?? null, b.state?.hash ?? null];
  if (mine === null || theirs === null || mine === theirs || !isSameMoment(a, b)) return null;
  return (
    `hold different data at ` +
    `${high === null ? `entry ${first.appliedIndex}` : `revision ${high}`}: one of them is corrupt`
  );
}
