import type { Evidence } from '../../model/evidence.ts';
import { finding, type Finding } from '../../model/finding.ts';
import { areInOneGroup } from '../disks/groups.ts';
import type { PairComparison } from './divergence.ts';
import { compareMembers, type CompareReport, type Invariant } from './invariants.ts';
import { groupByLineage, groupComparable } from './lineage.ts';
import { examine } from './pick.ts';
import { showList } from '../../model/measure-words.ts';
import { isStateComparable, stateDifference } from './states.ts';
import { storeNamed } from '../../products/index.ts';

/**
 * Whether the data of several members is consistent. Every command that reads more than one member uses this result.
 */
export interface Agreement {
  /** The labels of the members that may be compared with each other, for each cluster. */
  groups: string[][];
  /** Errors about members of another cluster, or of an older generation of this one. */
  strangers: Finding[];
  /** Differences that are impossible between the members of one cluster. */
  conflicts: Finding[];
  /** One sentence for each comparison that could not be made. */
  notChecked: string[];
}

/** The findings of `recover pick` that concern two or more members. */
const CONFLICT_RULES = new Set([
  'states-differ',
  'two-histories',
  'same-position-other-content',
  'two-votes-in-term',
  'two-leaders-in-term',
  'duplicate-member',
]);
const LOG_INVARIANTS = new Set(['log-matching', 'committed-entries-agree', 'leader-completeness']);

export function checkAgreement(all: readonly Evidence[], pairs: readonly PairComparison[]): Agreement {
  const evidences = all.filter(({ report }) => report.health !== 'unreadable');
  const groups = groupComparable(evidences, pairs);
  const checked = groups.filter((group) => group.length > 1).map((group) => checkCluster(group, pairs));
  return {
    groups: groups.map((group) => group.map(({ report }) => report.label)),
    strangers: evidences.length < 2 ? [] : groupByLineage(evidences, {}, pairs).findings,
    conflicts: checked.flatMap(({ conflicts }) => conflicts),
    notChecked: checked.flatMap(({ notChecked }) => notChecked),
  };
}

function checkCluster(
  inCluster: readonly Evidence[],
  allPairs: readonly PairComparison[],
): Pick<Agreement, 'conflicts' | 'notChecked'> {
  const labels = new Set(inCluster.map(({ report }) => report.label));
  const pairs = allPairs.filter(({ a, b }) => labels.has(a) && labels.has(b));
  const { findings, ranking } = examine(inCluster, {}, { pairs });
  const conflicts = findings.filter(({ rule }) => CONFLICT_RULES.has(rule));
  if (conflicts.every(({ severity }) => severity !== 'error')) {
    const broken = compareMembers(inCluster, pairs).invariants.filter(
      ({ name, holds }) => holds === false && LOG_INVARIANTS.has(name),
    );
    const messages = broken.map(({ where }) => where);
    if (ranking.floorConflict) messages.push(`two disks prove different entries committed at ${ranking.floor.index}`);
    const fix = 'Do not start these members together. recover pick says which one to trust';
    conflicts.push(...messages.slice(0, 1).map((message) => finding('logs-conflict', 'error', message, { fix })));
  }
  return { conflicts, notChecked: [...logsNotCompared(pairs), ...statesNotCompared(inCluster)] };
}

/** Adds to the report of `recover compare` the conflicts that none of its own invariants shows. */
export function withAgreement(
  report: CompareReport,
  { groups, strangers, conflicts }: Agreement,
  pairs: readonly PairComparison[],
): CompareReport {
  const related = pairs.filter(({ a, b }) => areInOneGroup(groups, a, b));
  const isCompared = related.some(({ common }) => common > 0);
  const whyNot =
    related.length === 0 && strangers.length > 0
      ? 'no two members belong to one cluster'
      : 'the logs have no entry in common';
  const invariants = report.invariants.map((invariant): Invariant => {
    const { name, holds } = invariant;
    if (name === 'one-cluster' && holds !== false && strangers.length > 0)
      return { name, holds: false, where: strangers.map(({ message }) => message).join('; ') };
    if (LOG_INVARIANTS.has(name) && holds === true && !isCompared) return { name, holds: null, where: whyNot };
    return invariant;
  });
  const errors = conflicts.filter(({ severity }) => severity === 'error');
  if (errors.length > 0 && invariants.every(({ holds }) => holds !== false))
    invariants.push({ name: 'one-history', holds: false, where: errors.map(({ message }) => message).join('; ') });
  return { ...report, invariants };
}

function logsNotCompared(pairs: readonly PairComparison[]): string[] {
  return pairs
    .filter(({ common }) => common === 0)
    .map(({ a, b }) => `the logs of ${a} and ${b} were not compared: they have no entry in common`);
}

/** Only products that keep their state in a separate file have a state to compare. */
function statesNotCompared(inCluster: readonly Evidence[]): string[] {
  const reports = inCluster.map(({ report }) => report);
  const unread = reports.filter((report) => storeNamed(report.store).traits.isStateUnread(report));
  const read = reports.filter((report) => report.state !== null && !unread.includes(report));
  const alone = read.filter((a) =>
    read.every((b) => a === b || (!isStateComparable(a, b) && stateDifference(a, b) === null)),
  );
  const names = (found: typeof reports): string => showList(found.map(({ label }) => label));
  return [
    ...(unread.length === 0 ? [] : [`the state of ${names(unread)} was not read`]),
    ...(alone.length === 0
      ? []
      : [`the state of ${names(alone)} was not compared: no other state is known to be at the same entry`]),
  ];
}
