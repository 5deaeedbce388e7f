import path from 'node:path';
import { comparePositions, type LogIndex, type MemberId } from '../../../raft/core/types.ts';
import { type Assessment } from '../../../model/assessment.ts';
import { assessMember } from '../../inspect/verdict.ts';
import { canonicalJson, type Evidence } from '../../../model/evidence.ts';
import { finding, type Finding } from '../../../model/finding.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import type { OperatorFacts } from './facts.ts';
import type { ConfigurationView, SurveyedMember } from './surveyed-member.ts';

/** A disk as surveyed, with the words for why it counts or not. */
export interface Survey {
  evidence: Evidence;
  member: SurveyedMember;
  assessment: Assessment;
  /** Completes "does not count: ..."; null when it counts in full. */
  whyNot: string | null;
  /** What it holds is not what the others hold: it must not be started beside them. */
  isApart?: boolean;
}

/** Turns evidence into what ranking and proof need. `foreign` holds members of other clusters. */
export function surveyOf(
  evidence: Evidence,
  facts: OperatorFacts,
  foreign: ReadonlyMap<string, string>,
): { survey: Survey; findings: Finding[] } {
  const { report } = evidence;
  const findings: Finding[] = [];
  const configurations = viewsOf(evidence);
  const serverId = serverIdOf(evidence, configurations, facts, findings);
  const assessment = assessMember(report, evidence.findings);
  const isRestored = facts.restored?.includes(report.label) === true;
  const whyNot = isRestored
    ? 'it is a restored copy: what it acknowledged later is not on it'
    : assessment.whyNotCounted;
  const role = roleOf(report, serverId);
  const snapshot = newestSnapshot(report);
  const member: SurveyedMember = {
    label: report.label,
    serverId,
    last: report.lastEntry,
    end: assessment.end ?? report.lastEntry,
    floor: floorOf(evidence, serverId, configurations),
    appliedIndex: assessment.isStateLost ? null : report.appliedIndex,
    ...(report.heldTo && { heldTo: report.heldTo }),
    isStateLost: assessment.isStateLost,
    runs: report.log.termRuns,
    snapshot: snapshot && { term: snapshot.term, index: snapshot.index },
    // A genuine snapshot is of committed entries; only one of a lone server, which a recovery made, lies above the
    // floor.
    recoveredAt:
      snapshot !== null && snapshot.index > report.commitFloor && snapshot.confState?.voters.length === 1
        ? snapshot.index
        : null,
    configurations,
    standing: isRestored ? 'missing' : assessment.standing,
    role,
    barred: barredBy(evidence, serverId, role, facts, foreign),
    findings: evidence.findings.filter((finding) => finding.severity !== 'info').length,
  };
  return { survey: { evidence, member, assessment, whyNot }, findings };
}

function viewsOf(evidence: Evidence): ConfigurationView[] {
  const views = evidence.configurations
    .filter((configuration) => configuration.effective && configuration.voters.length > 0)
    .map(({ index, voters }) => ({ index, voters }));
  const newest = evidence.report.confState;
  if (views.length === 0 && newest && newest.voters.length > 0)
    views.push({ index: newest.index, voters: newest.voters });
  return views.sort((a, b) => a.index - b.index);
}

/**
 * What is written in a cluster of one is committed: no other server has to agree. So the log of its voter proves
 * itself, once the configuration that left it alone is in force (hashicorp/raft: as soon as it is written; others: once
 * it is committed).
 */
function floorOf({ report }: Evidence, serverId: MemberId | null, views: readonly ConfigurationView[]): LogIndex {
  const { confState, commitFloor, lastEntry } = report;
  const isAlone = confState?.voters.length === 1 && confState.voters[0] === serverId;
  const isInForce =
    confState?.pending === false || isOfHashicorp(report) || views.every((view) => view.voters.length === 1);
  return isAlone && isInForce ? Math.max(commitFloor, lastEntry.index) : commitFloor;
}

function isOfHashicorp({ store }: MemberReport): boolean {
  return store === 'raft-boltdb' || store === 'raft-wal';
}

/** The one server that a log knows from its first entry on: no other server can have written it. */
function onlyServerEver({ report, configurations }: Evidence): MemberId | null {
  const only = report.confState?.voters[0];
  const isAlone =
    only !== undefined &&
    configurations.some((configuration) => configuration.index <= 1) &&
    configurations.every(({ voters, learners }) => voters.length === 1 && voters[0] === only && learners.length === 0);
  return isAlone ? only : null;
}

/**
 * The id by which configurations name this server: the operator's word where the store has no id, its own, or a label
 * that is a server's id.
 */
function serverIdOf(
  evidence: Evidence,
  views: readonly ConfigurationView[],
  facts: OperatorFacts,
  findings: Finding[],
): MemberId | null {
  const { report } = evidence;
  const known = new Set([...views.flatMap((view) => view.voters), ...(report.confState?.learners ?? [])]);
  const id = toldId(report, facts);
  if (id !== undefined) return id;
  if (report.memberId !== null && (known.has(report.memberId) || !idsAreAddresses(report))) return report.memberId;
  if (report.memberId !== null) findings.push(unusedId(report, report.memberId));
  const guess = [report.label, report.name ?? '', path.basename(report.path)].find((name) => known.has(name));
  if (guess === undefined) return onlyServerEver(evidence);
  const message =
    `${report.label} is taken for server ${guess}: the store keeps no id of its ` +
    'own, and the name is that of a server in its configuration';
  findings.push(
    finding('server-id-by-name', 'info', message, {
      member: report.label,
      fix: `If it is another server, say so with --id ${report.label}=<server id>`,
    }),
  );
  return guess;
}

/**
 * What the operator says, where the id is not in the store itself: a file beside it can be an option of the server that
 * it does not use.
 */
function toldId(report: MemberReport, facts: OperatorFacts): MemberId | undefined {
  return report.memberId === null || report.clusterId === null ? facts.ids?.[report.label] : undefined;
}

function idsAreAddresses({ confState }: MemberReport): boolean {
  const members = confState?.members ?? [];
  return members.length > 0 && members.every(({ id, addresses }) => id === addresses[0]);
}

function unusedId({ label }: MemberReport, id: MemberId): Finding {
  const message = `${label} has the id ${id} in a file, but the ids of its cluster are addresses: nothing says which of them is its own`;
  return finding('server-id-unused', 'info', message, {
    member: label,
    fix: `Say which server it is with --id ${label}=<address>`,
  });
}

/**
 * Two stores that are equal byte for byte are one disk and a copy of it. Where the servers they are of were only
 * guessed, that disk counts once; which server it is of is unknown. The operator's word for each of them lifts this.
 */
export function countCopiesOnce(surveys: readonly Survey[], facts: OperatorFacts): Finding[] {
  const groups = new Map<string, Survey[]>();
  for (const survey of surveys) {
    const { report, storeDigest, log } = survey.evidence;
    if (storeDigest === undefined || survey.member.serverId === null || survey.member.serverId === report.memberId)
      continue;
    const mark = canonicalJson([storeDigest, log, report.hardState, report.snapshots]);
    groups.set(mark, [...(groups.get(mark) ?? []), survey]);
  }
  return [...groups.values()].flatMap((group) => (isWholeCluster(group, surveys) ? [] : noteCopies(group, facts)));
}

/**
 * Servers that were bootstrapped alike and took one write at a time do have equal stores. Where each disk bears the id
 * of another server and no voter's disk is left to be read, that is what they are.
 */
function isWholeCluster(group: readonly Survey[], surveys: readonly Survey[]): boolean {
  const voters = group[0]?.member.configurations.at(-1)?.voters ?? [];
  const ids = new Set(group.map((survey) => survey.member.serverId));
  return ids.size === group.length && voters.every((id) => surveys.some((survey) => survey.member.serverId === id));
}

function noteCopies(group: readonly Survey[], facts: OperatorFacts): Finding[] {
  const isTold = ({ evidence }: Survey): boolean => toldId(evidence.report, facts) !== undefined;
  if (group.length < 2 || group.every(isTold)) return [];
  const kept = group.find(isTold) ?? (group[0] as Survey);
  const others = group.filter((survey) => survey !== kept);
  for (const other of others) {
    Object.assign(other.member, {
      standing: 'missing',
      serverId: null,
      role: 'unknown',
    } satisfies Partial<SurveyedMember>);
    other.whyNot = `its store is a copy of ${kept.member.label}'s, byte for byte: one disk counts once`;
  }
  const labels = group.map((survey) => survey.member.label);
  const message = `${labels.join(' and ')} hold one store, byte for byte: they are copies of one disk, which counts once`;
  const fix = `Leave the copy out. If each is a server's own disk, say so: ${labels.map((label) => `--id ${label}=<server id>`).join(' ')}`;
  return [finding('copies-of-one-disk', 'warn', message, { fix })];
}

/** One past the last entry is none that a start would use: etcd may have one that its log never reached. */
function newestSnapshot(report: MemberReport): MemberReport['snapshots'][number] | null {
  const usable = report.snapshots.filter(
    (snapshot) => snapshot.status !== 'bad' && comparePositions(snapshot, report.lastEntry) <= 0,
  );
  return usable.sort((a, b) => comparePositions(b, a))[0] ?? null;
}

function roleOf(report: MemberReport, serverId: MemberId | null): SurveyedMember['role'] {
  const { confState } = report;
  if (!confState || serverId === null) return 'unknown';
  if (confState.voters.includes(serverId)) return 'voter';
  return confState.learners.includes(serverId) ? 'learner' : 'none';
}

function barredBy(
  evidence: Evidence,
  serverId: MemberId | null,
  role: SurveyedMember['role'],
  facts: OperatorFacts,
  foreign: ReadonlyMap<string, string>,
): string | null {
  const { report } = evidence;
  const other = foreign.get(report.label);
  if (other !== undefined) return other;
  if (report.health === 'unreadable')
    return report.startable.ok ? 'cannot be read' : `cannot be read: ${report.startable.reason}`;
  if (!report.startable.ok) return `cannot be started: ${report.startable.reason}`;
  if (role === 'none' && facts.allowRemoved !== true)
    return 'is not in its own newest configuration: it was removed (--allow-removed lifts this)';
  if (role === 'learner' && facts.allowLearner !== true)
    return `is a learner${learnerSince(evidence, serverId)} (--allow-learner lifts this)`;
  return null;
}

function learnerSince({ report, configurations }: Evidence, serverId: MemberId | null): string {
  const wasVoter = configurations.some(({ effective, voters }) => effective && voters.some((id) => id === serverId));
  if (!wasVoter || report.confState === null) return ': its cluster never counted on it';
  const { index, pending } = report.confState;
  return (
    `: the configuration at ${index} made it ` +
    `one${pending ? ', which may not have been committed' : ', so its cluster counts on it no longer'}`
  );
}
