import { comparePositions, quorumOf, type LogIndex, type MemberId } from '../../../raft/core/types.ts';
import type { Standing } from '../../../model/assessment.ts';
import type { IndexRange, LossProof } from '../../../model/pick-report.ts';
import type { OperatorFacts } from './facts.ts';
import type { Floor, Ranking } from './rank.ts';
import type { StateComparison } from './states.ts';
import type { Survey } from './survey.ts';
import { lastHeld, termAt, type ConfigurationView, type SurveyedMember } from './surveyed-member.ts';

/** What the operator vouches for, as far as the theorem uses it. */
export interface Attestation {
  /** No membership change was started after the newest one visible. */
  noMembershipChange: boolean;
  /** Number of voters, where no configuration can be read. */
  voters: number | null;
}

export interface ProofReport {
  proof: Exclude<LossProof, 'certain-loss'>;
  /** The configuration that is hardest to satisfy; null when none is known. */
  weakest: { index: LogIndex; voters: number; quorum: number; counted: number } | null;
  /** Whether an attestation would lift it to `conditional`. */
  attestable: boolean;
  /** Labels that counted. */
  counted: string[];
  /** For `bounded`: what the source lacks at most. */
  missing: IndexRange | null;
  /**
   * Disks with entries that a recovery, whose snapshot the source begins with, left behind: its configuration proves
   * nothing of those.
   */
  leftBehind?: string[];
  /** Set when the state machines differ and it is unknown which is right: then the source may be the corrupt one. */
  unclear?: string;
  /** Set when most disks agree against others, which makes what is proven conditional; completes "this holds if ". */
  outvoted?: string;
  /** Places that were named and could not be opened, which makes what is proven conditional. */
  unopened?: string[];
}

const UNOPENED_RULES = new Set(['place-unreachable', 'place-unreadable', 'place-corrupt', 'unknown-store']);

/** What can be proven of one disk as the source, its state machine included. */
export function proveFrom(
  source: Survey,
  kin: readonly Survey[],
  known: { ranking: Ranking; states: StateComparison },
  facts: OperatorFacts,
): ProofReport {
  const proof = prove(
    kin.map((survey) => survey.member),
    source.member,
    known.ranking.floor,
    { noMembershipChange: facts.noMembershipChange === true, voters: facts.voters ?? null },
  );
  const { unclear, outvoted } = known.states;
  if (unclear !== null) return { ...proof, proof: 'best-effort', attestable: false, missing: null, unclear };
  const isProven = proof.proof === 'proven' || proof.proof === 'proven-if-torn';
  if (outvoted !== null && isProven) return { ...proof, proof: 'conditional', outvoted };
  const unopened = kin.filter(isUnopened).map(({ member }) => member.label);
  return unopened.length > 0 && isProven ? { ...proof, proof: 'conditional', unopened } : proof;
}

/** Nothing is known of such a place: it may hold a member that was recovered alone and has gone on since. */
function isUnopened({ evidence }: Survey): boolean {
  return evidence.findings.some(({ rule }) => UNOPENED_RULES.has(rule));
}

/**
 * Configurations of the source that a committed entry may have been counted by: the one in force at the floor and all
 * later.
 */
export function configurationsFrom(source: SurveyedMember, floor: LogIndex): readonly ConfigurationView[] {
  const all = source.configurations;
  let inForce = 0;
  for (let i = 0; i < all.length; i++) if ((all[i] as ConfigurationView).index <= floor) inForce = i;
  return inForce === 0 ? all : all.slice(inForce);
}

/**
 * The theorem: the source holds every committed entry if a strict majority of the voters of *every* configuration
 * visible in it, from the one in force at the floor on, was surveyed whole and none of them ends later than the source.
 * Proof: a committed entry is on a quorum of one of those configurations, so on a surveyed disk v, which can have lost
 * it only to a leader that had it (Raft §5.4.3); so last(v), and with it last(source), lies at or after it, and the
 * leader that made the source's last entry had it. It needs the 2015 erratum to one-server changes and durable
 * acknowledgements.
 */
export function prove(
  members: readonly SurveyedMember[],
  source: SurveyedMember,
  floor: Floor,
  attested: Attestation,
): ProofReport {
  const views = configurationsFrom(source, floor.index);
  const halves = views.flatMap((view) =>
    view.outgoing ? [half(view, view.voters), half(view, view.outgoing)] : [half(view, view.voters)],
  );
  if (halves.length === 0 && attested.voters !== null) halves.push({ index: 0, voters: null, size: attested.voters });
  if (halves.length === 0)
    return { proof: 'best-effort', weakest: null, attestable: false, counted: [], missing: null };

  const standings = standingsFor(members, source, floor);
  const counts = halves.map((half) => countHalf(half, standings));
  // Of equally weak ones the newest: that is the one people know.
  const weakest = counts.reduce((worst, count) =>
    margin(count) < margin(worst) || (margin(count) === margin(worst) && count.index > worst.index) ? count : worst,
  );
  const base = {
    weakest: weakestOf(weakest),
    counted: [...standings.keys()].map((member) => member.label),
    attestable: false,
    missing: null,
  };
  const leftBehind = members.filter((member) => holdsMore(member, source)).map((member) => member.label);
  if (leftBehind.length > 0) return { ...base, leftBehind, proof: 'best-effort' };
  const holds = (of: (count: Count) => number): boolean => counts.every((count) => of(count) >= count.quorum);

  if (holds((count) => count.intact)) return { ...base, proof: 'proven' };
  if (holds((count) => count.intact + count.torn)) return { ...base, proof: 'proven-if-torn' };
  if (holds((count) => count.intact + count.torn + count.longer))
    return { ...base, proof: 'bounded', missing: bound(source, standings, floor) };
  const only = halves.length === 1 ? counts[0] : undefined;
  const attestable =
    only !== undefined &&
    only.size % 2 === 0 &&
    only.intact === only.size / 2 &&
    (halves[0] as Half).index <= floor.index;
  return { ...base, attestable, proof: attestable && attested.noMembershipChange ? 'conditional' : 'best-effort' };
}

/** Whether a disk holds an entry behind the recovery that the source begins with, and the source does not. */
function holdsMore(member: SurveyedMember, source: SurveyedMember): boolean {
  const from = source.recoveredAt ?? null;
  if (from === null || member === source) return false;
  const behind = member.runs.filter((run) => run.last > from);
  return behind.some((run) =>
    [Math.max(run.first, from + 1), run.last].some((index) => termAt(source, index) !== run.term),
  );
}

interface Half {
  index: LogIndex;
  /** Null: any member counts. */
  voters: readonly MemberId[] | null;
  size: number;
}

interface Count {
  index: LogIndex;
  size: number;
  quorum: number;
  intact: number;
  torn: number;
  longer: number;
}

type Weight = 'intact' | 'torn' | 'longer';

function half(view: ConfigurationView, voters: readonly MemberId[]): Half {
  return { index: view.index, voters, size: voters.length };
}

/** How each member counts against this source; members that do not count are left out. */
function standingsFor(
  members: readonly SurveyedMember[],
  source: SurveyedMember,
  floor: Floor,
): Map<SurveyedMember, Weight> {
  const seen = new Map<MemberId, number>();
  for (const { serverId } of members) if (serverId !== null) seen.set(serverId, (seen.get(serverId) ?? 0) + 1);
  const standings = new Map<SurveyedMember, Weight>();
  for (const member of members) {
    const weight = weigh(member, source, floor);
    // Two disks of one server: one of them is an old copy, and nothing tells which.
    const doubled = member.serverId !== null && seen.get(member.serverId) !== 1;
    if (weight !== null && !doubled) standings.set(member, weight);
  }
  return standings;
}

function weigh(member: SurveyedMember, source: SurveyedMember, floor: Floor): Weight | null {
  const standing: Standing =
    member.floor > member.last.index && member.standing !== 'descriptor' ? 'missing' : member.standing;
  switch (standing) {
    case 'missing':
      return null;
    case 'descriptor':
      return comparePositions(member.end, lastHeld(source)) <= 0 ? 'intact' : 'longer';
    case 'torn':
      // A tear at or below the floor is not "after everything known committed".
      if (floor.index > member.last.index) return null;
      return comparePositions(member.last, lastHeld(source)) <= 0 ? 'torn' : null;
    case 'intact':
      return comparePositions(member.last, lastHeld(source)) <= 0 ? 'intact' : null;
  }
}

function countHalf(half: Half, standings: ReadonlyMap<SurveyedMember, Weight>): Count {
  const count: Count = {
    index: half.index,
    size: half.size,
    quorum: quorumOf(half.size),
    intact: 0,
    torn: 0,
    longer: 0,
  };
  for (const [member, weight] of standings) {
    if (half.voters === null || (member.serverId !== null && half.voters.includes(member.serverId))) count[weight] += 1;
  }
  return count;
}

function margin(count: Count): number {
  return count.intact + count.torn - count.quorum;
}

function weakestOf(count: Count): ProofReport['weakest'] {
  return { index: count.index, voters: count.size, quorum: count.quorum, counted: count.intact + count.torn };
}

/** At most what the longest unreadable member holds past the last entry both share. */
function bound(source: SurveyedMember, standings: ReadonlyMap<SurveyedMember, Weight>, floor: Floor): IndexRange {
  const longer = [...standings].filter(([, weight]) => weight === 'longer').map(([member]) => member);
  let from = Number.MAX_SAFE_INTEGER;
  let to = 0;
  for (const member of longer) {
    from = Math.min(from, Math.max(floor.index, lastCommon(source, member)) + 1);
    to = Math.max(to, member.end.index);
  }
  return { from, to };
}

/**
 * Last entry both hold: by log matching a member whose log ends in the source's last term has all of the source up to
 * there.
 */
function lastCommon(source: SurveyedMember, member: SurveyedMember): LogIndex {
  const last = lastHeld(source);
  if (member.end.term === last.term) return Math.min(last.index, member.end.index);
  let common = 0;
  for (const ours of source.runs) {
    for (const theirs of member.runs) {
      if (ours.term === theirs.term && theirs.first <= ours.last && ours.first <= theirs.last)
        common = Math.max(common, Math.min(ours.last, theirs.last));
    }
  }
  return common;
}
