import { showList } from '../../model/measure-words.ts';
import { inDoubtAfter } from '../../model/member-report.ts';
import type { BackupReplay, LossReport, PickReport, RankedBackup, RankedMember } from '../../model/pick-report.ts';
import { type SnapshotFileReport, serversOf } from '../../model/snapshot-file.ts';
import { STORES } from '../../products/index.ts';
import type { OperatorFacts } from './facts.ts';
import { highestHeldIndex } from './loss.ts';
import type { PickOutcome } from './pick-outcome.ts';
import type { Survey } from './survey.ts';

/** A snapshot file that was named among the members. */
export interface Backup {
  readonly label: string;
  readonly report: SnapshotFileReport;
  readonly replay?: BackupReplay;
  /** Why later entries of the members are not replayed on it. */
  readonly obstacle?: string;
}

/**
 * Adds backups to the result of a pick. A backup becomes the source if no member can be, or if it holds committed
 * entries that the best member lacks, by itself or with a replay. It never counts for the proof, because it
 * does not show what came after it.
 */
export function withBackups(outcome: PickOutcome, backups: readonly Backup[], facts: OperatorFacts): PickReport {
  const { report } = outcome;
  if (backups.length === 0) return report;
  const surveys = outcome.surveys.filter(({ member }) => outcome.ranking.order.some((each) => each.member === member));
  const member = surveys.find((survey) => survey.member.label === report.source);
  const servers = surveys.flatMap(({ evidence }) => [
    ...evidence.configurations.flatMap(({ voters, learners }) => [...voters, ...learners]),
    ...(evidence.report.confState?.voters ?? []),
  ]);
  const judged = backups
    .map((backup) => ({ ...backup, disqualified: disqualify(backup.report, servers, member !== undefined) }))
    .sort((a, b) => Number(a.disqualified !== null) - Number(b.disqualified !== null) || newestFirst(a, b));
  const usable = judged.filter(({ disqualified }) => disqualified === null);
  const [newest] = usable;
  const areMixed = servers.length === 0 && usable.some((other) => newest && areStrangers(newest.report, other.report));
  const isUndecided = member === undefined && isContested(outcome);
  const isComplete = report.nothingToRecover !== undefined || report.loss.verdict === 'none';
  const isBetter = ({ report, replay }: Backup): boolean =>
    member === undefined ||
    isNewer(report, member) ||
    (replay !== undefined && !isComplete && endsAfter(replay, member));
  const chosen = areMixed || isUndecided || (newest && !isBetter(newest)) ? undefined : newest;
  const obstacles = newest?.obstacle === undefined ? [] : [newest.obstacle];

  const reasonFor = (backup: Backup): string => {
    if (backup === chosen && backup.replay) return `a backup, with the log of ${showList(backup.replay.labels)}`;
    if (backup === chosen) return member ? `holds committed entries that ${report.source} lacks` : 'the newest backup';
    if (chosen !== undefined) return `not newer than ${chosen.label}`;
    return member ? `a backup that is not newer than ${report.source}` : 'a candidate, but no source can be named';
  };
  const listed = judged.map((backup): RankedBackup => {
    const { path, format, verdict, term, index, state, takenAt } = backup.report;
    const { label, disqualified, replay } = backup;
    const facts = { label, path, format, verdict, term, index, revision: state?.revision ?? null, takenAt };
    return { ...facts, disqualified, reason: disqualified ?? reasonFor(backup), ...(replay && { replay }) };
  });
  const rows = listed.map(toRow);
  const ranking = (chosen ? [...rows.slice(0, 1), ...report.ranking, ...rows.slice(1)] : [...report.ranking, ...rows])
    .map((row) => (chosen && row.label === report.source ? { ...row, reason: `ends before ${chosen.label}` } : row))
    .sort((a, b) => Number(a.disqualified !== null) - Number(b.disqualified !== null))
    .map((row, at) => ({ ...row, rank: at + 1 }));
  if (chosen === undefined) {
    const advice = areMixed
      ? ['These backups are of different clusters: name only those of one']
      : outcome.surveys.length > 0
        ? report.advice
        : [];
    return { ...report, ranking, backups: listed, advice: [...advice, ...(isComplete ? [] : obstacles)] };
  }
  const { nothingToRecover: _, ...rest } = report;
  return {
    ...rest,
    ranking,
    backups: listed,
    source: chosen.label,
    decidedBy: usable.length > 1 || member ? 'last-index' : 'only-candidate',
    loss: lossOf(chosen, outcome.ranking.floor.index, facts),
    advice: adviceForBackup(chosen, obstacles, member === undefined && surveys.length > 0 ? report.advice : []),
  };
}

/** @param aboutMembers The advice for members of which none can be the source. */
function adviceForBackup(chosen: Backup, obstacles: readonly string[], aboutMembers: readonly string[]): string[] {
  if (chosen.replay)
    return ['Name every member that still has a log, even a damaged one: it may hold later entries', ...obstacles];
  return [
    ...obstacles,
    'Read the disks of the members too, even those of machines that will not boot: ' +
      'they usually hold more than a backup',
    ...aboutMembers,
  ];
}

/** If members could be the source and contradict each other, the operator has to settle that first. */
function isContested({ clusters, isMixed, ranking }: PickOutcome): boolean {
  return (clusters.length > 1 && isMixed) || ranking.order.some(({ disqualified }) => disqualified === null);
}

function disqualify(backup: SnapshotFileReport, servers: readonly string[], needsProof: boolean): string | null {
  if (backup.verdict === 'bad')
    return `is damaged: ${backup.checks.find(({ ok }) => ok === false)?.detail ?? 'a check failed'}`;
  if (backup.index === null)
    return `cannot be read: ${backup.checks.find(({ ok }) => ok === null)?.detail ?? 'it names no entry'}`;
  const own = serversOf(backup);
  if (own.length === 0) return needsProof ? 'names no servers, so it may be of another cluster' : null;
  return servers.length > 0 && !own.some((id) => servers.includes(id))
    ? 'is of another cluster: it shares no server with the members that were read'
    : null;
}

function areStrangers(a: SnapshotFileReport, b: SnapshotFileReport): boolean {
  const [ours, theirs] = [serversOf(a), serversOf(b)];
  return ours.length > 0 && theirs.length > 0 && !ours.some((id) => theirs.includes(id));
}

/** The revision comes first, because a restore of etcd keeps it, while the index starts again. */
function newestFirst({ report: a }: Backup, { report: b }: Backup): number {
  const [first, second] = [a.state?.revision, b.state?.revision];
  const byRevision = a.format === b.format && hasRevisions(a) && first != null && second != null ? second - first : 0;
  return (
    byRevision || (b.index ?? 0) - (a.index ?? 0) || Number(b.verdict === 'verified') - Number(a.verdict === 'verified')
  );
}

function isNewer(backup: SnapshotFileReport, survey: Survey): boolean {
  const { state } = backup;
  const { revisionAtEnd } = survey.evidence.report;
  if (hasRevisions(backup) && state?.revision != null && revisionAtEnd !== null) {
    if (state.revision !== revisionAtEnd) return state.revision > revisionAtEnd;
  }
  return endsAfter(backup, survey);
}

/** Whether a history that ends at this entry holds more than a member of the same cluster. */
export function endsAfter({ index, term }: Pick<SnapshotFileReport, 'index' | 'term'>, survey: Survey): boolean {
  const { last, floor } = survey.member;
  return (
    (index ?? 0) > Math.max(highestHeldIndex(survey), last.index) || ((term ?? 0) > last.term && (index ?? 0) > floor)
  );
}

function hasRevisions({ format }: SnapshotFileReport): boolean {
  return STORES.some(({ snapshots, traits }) => traits.hasRevisions && snapshots?.formats[format] !== undefined);
}

function toRow({ label, path, term, index, verdict, disqualified, reason, replay }: RankedBackup): RankedMember {
  return {
    rank: 0,
    label,
    path,
    role: 'unknown',
    lastEntry: { term: replay?.term ?? term ?? 0, index: replay?.index ?? index ?? 0 },
    currentTerm: term ?? 0,
    commitFloor: index ?? 0,
    health: verdict === 'bad' ? 'damaged' : index === null ? 'unreadable' : 'ok',
    disqualified,
    reason,
  };
}

/** @param known The highest index that the members or the operator know to be committed. */
function lossOf({ label, report, replay }: Backup, known: number, { seenRevision = 0 }: OperatorFacts): LossReport {
  const own = report.index ?? 0;
  const index = replay?.index ?? own;
  // An entry raises the revision by at most one.
  const revision = (report.state?.revision ?? Infinity) + index - own;
  const holds = replay
    ? `${label} and the log of ${showList(replay.labels)} hold the state up to entry ${index}`
    : `${label} holds the state up to entry ${index}${report.takenAt === null ? '' : `, as of ${report.takenAt}`}`;
  const floor = Math.max(known, own);
  const base = {
    floor,
    safeTo: Math.min(floor, index),
    inDoubt: inDoubtAfter(floor, index),
  };
  if (known <= index && seenRevision <= revision) {
    const why = replay
      ? 'the logs that were read may lack the last entries'
      : 'a backup does not show what was written after it';
    const statement = `${holds}; whatever was written after that is lost.`;
    return { ...base, verdict: 'unknown', proof: 'best-effort', statement, why, missing: null };
  }
  const why =
    known > index
      ? `entry ${known} is known to be committed`
      : `revision ${seenRevision} was seen, and it ends at ${revision}${replay ? ' at most' : ''}`;
  const missing = { from: index + 1, to: known > index ? known : null };
  return { ...base, verdict: 'certain', proof: 'certain-loss', statement: `${holds}, but ${why}.`, why, missing };
}
