import { comparisonRules } from '../../../model/comparison-rules.ts';
import type { Evidence } from '../../../model/evidence.ts';
import { finding, type Finding } from '../../../model/finding.ts';
import type { PairComparison } from './divergence.ts';
import { compareMembers, type CompareReport, type Invariant } from './invariants.ts';
import { lineageOf } from './lineage.ts';
import { ofOneCluster } from './pick-clusters.ts';
import { examine } from './pick.ts';
import { listOf } from './present-quorum.ts';
import { isStateComparable, stateDifference } from './states.ts';

/** Whether several disks fit together. Every command that reads more than one takes this answer. */
export interface Agreement {
  /** Errors: disks that belong to another cluster, or to an older generation of this one. */
  strangers: Finding[];
  /** What cannot be true of the members of one cluster. */
  conflicts: Finding[];
  /** The comparisons that these disks do not allow, each as a sentence. */
  notChecked: string[];
}

/** The findings of `recover pick` that are about two or more disks. */
const CONFLICT_RULES = new Set([
  'states-differ',
  'two-histories',
  'same-position-other-content',
  'two-votes-in-term',
  'two-leaders-in-term',
  'duplicate-member',
]);
const LOG_INVARIANTS = new Set(['log-matching', 'committed-entries-agree']);

export function checkAgreement(all: readonly Evidence[], allPairs: readonly PairComparison[]): Agreement {
  const evidences = all.filter(({ report }) => report.health !== 'unreadable');
  if (evidences.length < 2) return { strangers: [], conflicts: [], notChecked: [] };
  const lineage = lineageOf(evidences, {});
  const kin = evidences.filter(({ report }) => !lineage.foreign.has(report.label));
  const labels = new Set(kin.map(({ report }) => report.label));
  const pairs = allPairs.filter(
    (pair) => labels.has(pair.a) && labels.has(pair.b) && ofOneCluster(pair, lineage.clusters),
  );
  const { findings, ranking } = examine(evidences, {}, { pairs });
  const conflicts = findings.filter(({ rule }) => CONFLICT_RULES.has(rule));
  if (conflicts.every(({ severity }) => severity !== 'error')) {
    const broken = compareMembers(kin, pairs).invariants.filter(
      ({ name, holds }) => holds === false && LOG_INVARIANTS.has(name),
    );
    const messages = broken.map(({ where }) => where);
    if (ranking.floorConflict) messages.push(`two disks prove different entries committed at ${ranking.floor.index}`);
    const fix = 'Do not start these members together. recover pick says which one to trust';
    conflicts.push(...messages.slice(0, 1).map((message) => finding('logs-conflict', 'error', message, { fix })));
  }
  const notChecked = lineage.conflict === null ? [...logsNotCompared(pairs), ...statesNotCompared(kin)] : [];
  return { strangers: lineage.findings, conflicts, notChecked };
}

/** The report of `recover compare`, with the conflicts that none of its own invariants shows. */
export function withAgreement(
  report: CompareReport,
  { strangers, conflicts }: Agreement,
  pairs: readonly PairComparison[],
): CompareReport {
  const isCompared = pairs.some(({ common }) => common > 0);
  const invariants = report.invariants.map((invariant): Invariant => {
    const { name, holds } = invariant;
    if (name === 'one-cluster' && holds !== false && strangers.length > 0)
      return { name, holds: false, where: strangers.map(({ message }) => message).join('; ') };
    if (LOG_INVARIANTS.has(name) && holds === true && !isCompared)
      return { name, holds: null, where: 'the logs have no entry in common' };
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

/** Only the products that keep their state in a file of its own have one to compare. */
function statesNotCompared(kin: readonly Evidence[]): string[] {
  const reports = kin.map(({ report }) => report);
  const unread = reports.filter((report) => comparisonRules(report).isStateUnread(report));
  const read = reports.filter((report) => report.state !== null && !unread.includes(report));
  const alone = read.filter((a) =>
    read.every((b) => a === b || (!isStateComparable(a, b) && stateDifference(a, b) === null)),
  );
  const names = (found: typeof reports): string => listOf(found.map(({ label }) => label));
  return [
    ...(unread.length === 0 ? [] : [`the state of ${names(unread)} was not read`]),
    ...(alone.length === 0
      ? []
      : [`the state of ${names(alone)} was not compared: no other state is known to be at the same entry`]),
  ];
}
