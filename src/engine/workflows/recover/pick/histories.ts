import { comparePositions, quorumOf, type LogIndex, type LogPosition } from '../../../raft/core/types.ts';
import type { CommittedHistory } from '../../../model/pick-report.ts';
import type { PairComparison } from './divergence.ts';
import type { Survey } from './survey.ts';
import { type SurveyedMember, termAt } from './surveyed-member.ts';

/**
 * Two histories of one cluster that were both committed: Raft never makes them (§5.4.3). They arise when a member is
 * forced into a cluster of its own while others go on, or come back later; clients were promised what is in either.
 * Empty when there is one history only.
 */
export function committedHistories(
  kin: readonly Survey[],
  pairs: readonly Pick<PairComparison, 'a' | 'b' | 'conflict'>[],
): CommittedHistory[] {
  const committed = new Map(kin.map((survey) => [survey, committedBy(survey.member, kin)]));
  for (const [at, a] of kin.entries()) {
    for (const b of kin.slice(at + 1)) {
      const known = [committed.get(a) ?? 0, committed.get(b) ?? 0] as const;
      const rewritten = rewrittenAt(a, b, known, pairs);
      const parts = partsAt(a.member, b.member, known) ?? rewritten;
      // A member that is forced to be alone removes the others in the old term: they part before the terms do.
      if (parts !== null) return describe(kin, a, b, parts, Math.min(parts, rewritten ?? parts));
    }
  }
  return [];
}

/**
 * The last entry that a disk knows committed, or that a majority of its voters holds. The latter proves it only where
 * the store keeps no commit index: else the disk would know.
 */
function committedBy(member: SurveyedMember, kin: readonly Survey[]): LogIndex {
  const voters = member.configurations.at(-1)?.voters ?? [];
  if (member.floor >= member.last.index || !isSilentOnCommits(kin)) return member.floor;
  const holders = kin.filter(
    (survey) =>
      survey.member.serverId !== null &&
      voters.includes(survey.member.serverId) &&
      termAt(survey.member, member.last.index) === member.last.term,
  );
  const servers = new Set(holders.map((holder) => holder.member.serverId));
  return servers.size >= quorumOf(voters.length) ? member.last.index : member.floor;
}

function isSilentOnCommits(kin: readonly Survey[]): boolean {
  return kin.every(({ evidence }) => evidence.report.hardState.commitIndex === null);
}

/** First index at which both know another entry committed; null when what they know fits together. */
function partsAt(a: SurveyedMember, b: SurveyedMember, [ofA, ofB]: readonly [LogIndex, LogIndex]): LogIndex | null {
  const upTo = Math.min(ofA, ofB);
  for (const index of turningPoints(a, b).filter((turningPoint) => turningPoint <= upTo)) {
    const [mine, theirs] = [termAt(a, index), termAt(b, index)];
    if (mine !== null && theirs !== null && mine !== theirs) return index;
  }
  return behindCompaction(a, ofA, b, ofB) ?? behindCompaction(b, ofB, a, ofA);
}

/** Where the terms of either log may begin to differ. */
function turningPoints(a: SurveyedMember, b: SurveyedMember): LogIndex[] {
  const points = [a, b].flatMap((member) => [
    ...member.runs.map((run) => run.first),
    ...(member.snapshot === null ? [] : [member.snapshot.index]),
  ]);
  return [...new Set(points)].sort((x, y) => x - y);
}

/**
 * Terms never fall along one history. A committed entry of a later term than what another disk knows committed behind
 * it is of another one, even where compaction left no index that both still hold.
 */
function behindCompaction(early: SurveyedMember, known: LogIndex, late: SurveyedMember, lateKnown: LogIndex) {
  const term = termAt(early, known);
  const next = firstBehind(late, known);
  if (term === null || next === null || next.index > lateKnown || next.term >= term) return null;
  return early.runs.find((run) => run.term > next.term && run.first <= known)?.first ?? known;
}

function firstBehind({ runs, snapshot }: SurveyedMember, index: LogIndex): LogPosition | null {
  const places = runs
    .filter((run) => run.last > index)
    .map((run): LogPosition => ({ term: run.term, index: Math.max(run.first, index + 1) }));
  if (snapshot !== null && snapshot.index > index) places.push(snapshot);
  return places.sort((x, y) => x.index - y.index)[0] ?? null;
}

/**
 * Two leaders of one term, each of a cluster of its own: terms and indexes are equal, and every entry from there on is
 * another one.
 */
function rewrittenAt(
  a: Survey,
  b: Survey,
  known: readonly [LogIndex, LogIndex],
  pairs: readonly Pick<PairComparison, 'a' | 'b' | 'conflict'>[],
): LogIndex | null {
  const names = [a.member.label, b.member.label];
  const conflict = pairs.find((pair) => names.includes(pair.a) && names.includes(pair.b))?.conflict ?? null;
  return conflict !== null && conflict.goesOn && conflict.upTo <= Math.min(...known) ? conflict.index : null;
}

function describe(kin: readonly Survey[], a: Survey, b: Survey, parts: LogIndex, from: LogIndex): CommittedHistory[] {
  const sides = [a, b].map((first) => {
    const other = first === a ? b : a;
    const isOn = ({ member }: Survey): boolean => {
      const term = termAt(member, parts);
      return term !== null && term === termAt(first.member, parts) && term !== termAt(other.member, parts);
    };
    return kin.filter((survey) => survey === first || (survey !== other && isOn(survey)));
  });
  return sides.map((members): CommittedHistory => {
    const last = members
      .map((member) => member.member.last)
      .sort(comparePositions)
      .at(-1) as LogPosition;
    const written = members.flatMap((member) => member.evidence.report.lastWritten ?? []).sort();
    return {
      members: members.map((member) => member.member.label),
      from,
      to: last.index,
      entries: Math.max(0, last.index - from + 1),
      lastWritten: written.at(-1) ?? null,
    };
  });
}

/** `cp-1 and cp-2 (62-159, 98 entries, last written 2026-12-18 15:36 UTC)`. */
export function historyWords({ members, from, to, entries, lastWritten }: CommittedHistory): string {
  const count = `${entries} ${entries === 1 ? 'entry' : 'entries'}`;
  const when = lastWritten === null ? '' : `, last written ${lastWritten.slice(0, 16).replace('T', ' ')} UTC`;
  return `${members.join(' and ')} (${from}-${to}, ${count}${when})`;
}
