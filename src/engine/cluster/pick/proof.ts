import { comparePositions, quorumOf, type LogIndex, type MemberId } from '../../model/raft.ts';
import type { Standing } from '../../model/assessment.ts';
import type { IndexRange, LossProof } from '../../model/pick-report.ts';
import { storeNamed } from '../../products/index.ts';
import type { OperatorFacts } from './facts.ts';
import type { Floor, Ranking } from './rank.ts';
import { isStateUnchecked, type StateComparison } from './states.ts';
import { lastHeld, termAt, type ConfigurationView, type Survey, type SurveyedMember } from './survey.ts';

/** The operator's statements that the proof can use. */
export interface Attestation {
  /** No membership change was started after the newest one visible. */
  noMembershipChange: boolean;
  /** The number of voters, if no configuration can be read. */
  voters: number | null;
}

export interface ProofReport {
  proof: Exclude<LossProof, 'certain-loss'>;
  /** The configuration that is hardest to satisfy; null when none is known. */
  weakest: { index: LogIndex; voters: number; quorum: number; counted: number } | null;
  /** Whether an attestation would improve the result to `conditional`. */
  attestable: boolean;
  /** Set if the source is intact, and every configuration has only it and at most one other voter. */
  isInEveryQuorum?: true;
  /** The labels of the members that counted. */
  counted: string[];
  /** For `bounded`, the entries that the source may lack. */
  missing: IndexRange | null;
  /**
   * Members with entries that were left later by the recovery from which the source descends. The source's
   * configuration proves nothing about those entries.
   */
  leftBehind?: string[];
  /** Set if the state machines differ and it is unknown which is right, so that the source may be the corrupt one. */
  unclear?: string;
  /**
   * Set if the majority of the states outvoted others, which makes the proof conditional. Completes "this holds if …".
   */
  outvoted?: string;
  /** The places that were named but could not be opened, which makes the proof conditional. */
  unopened?: string[];
  /** Set if nothing confirms that the only voter's log is its newest, which makes the proof conditional. */
  isLogUnconfirmed?: true;
  /** Set if some writes are only in the source's unchecked database, which makes the proof conditional. */
  isStateUnchecked?: true;
}

const UNOPENED_RULES = new Set(['place-unreachable', 'place-unreadable', 'place-corrupt', 'unknown-store']);

/** Runs the proof for one source, and weakens the result if states differ or a place could not be opened. */
export function proveFrom(
  source: Survey,
  inCluster: readonly Survey[],
  known: { ranking: Ranking; states: StateComparison },
  facts: OperatorFacts,
): ProofReport {
  const proof = prove(
    inCluster.map((survey) => survey.member),
    source.member,
    known.ranking.floor,
    { noMembershipChange: facts.noMembershipChange === true, voters: facts.voters ?? null },
  );
  const { unclear, outvoted } = known.states;
  if (unclear !== null) return { ...proof, proof: 'best-effort', attestable: false, missing: null, unclear };
  const isProven = proof.proof === 'proven' || proof.proof === 'proven-if-torn';
  if (outvoted !== null && isProven) return { ...proof, proof: 'conditional', outvoted };
  const unopened = inCluster.filter(isUnopened).map(({ member }) => member.label);
  if (unopened.length > 0 && isProven) return { ...proof, proof: 'conditional', unopened };
  if (isProven && !hasIntactCopy(source, inCluster) && isStateUnchecked(source, inCluster))
    return { ...proof, proof: 'conditional', isStateUnchecked: true };
  const isLogUnconfirmed = isProven && proof.weakest?.voters === 1 && isAppliedIndexLost(source);
  return isLogUnconfirmed ? { ...proof, proof: 'conditional', isLogUnconfirmed } : proof;
}

/** Whether an intact disk reaches past the damage in the source's log. */
function hasIntactCopy({ evidence: { report } }: Survey, inCluster: readonly Survey[]): boolean {
  const needed = report.damage.at(-1)?.toIndex ?? report.appliedIndex ?? 0;
  return inCluster.some(({ assessment, member }) => assessment.isWhole && member.last.index >= needed);
}

/** An older copy of a log is intact in itself. It shows only in a database that has applied more. */
function isAppliedIndexLost({ assessment, evidence: { report } }: Survey): boolean {
  const hasDatabase = storeNamed(report.store).traits.lastResort === 'state-file';
  return hasDatabase && assessment.isStateLost && (report.appliedIndex ?? 0) === 0;
}

/** A place that could not be opened may hold a member that was recovered alone and has accepted writes since. */
function isUnopened({ evidence }: Survey): boolean {
  return evidence.findings.some(({ rule }) => UNOPENED_RULES.has(rule));
}

/**
 * Returns the source's configurations under which a further entry could have been committed: the one in force at the
 * floor, and all later ones.
 */
export function configurationsFrom(source: SurveyedMember, floor: LogIndex): readonly ConfigurationView[] {
  const all = source.configurations;
  const inForce = all.findLastIndex(({ index }) => index <= floor);
  return inForce <= 0 ? all : all.slice(inForce);
}

/**
 * Decides whether the source holds every committed entry.
 * Theorem: consider every configuration in the source from the one in force at the floor onwards. If in each of them a
 * strict majority of the voters was read intact, and none of those logs ends later than the source's, then the source
 * holds every committed entry.
 * Proof: a committed entry was stored by a quorum of one of those configurations, and therefore by some member v that
 * was read. v can have lost the entry only to a leader that had it (Raft §5.4.3), so v's last entry is at or after it.
 * The source's last entry is then at or after it too, and the leader that wrote that last entry had it.
 * This assumes the 2015 correction to single-server membership changes, and that members sync before they acknowledge.
 */
export function prove(
  members: readonly SurveyedMember[],
  source: SurveyedMember,
  floor: Floor,
  attested: Attestation,
): ProofReport {
  const views = configurationsFrom(source, floor.index);
  const sets = views.flatMap(({ index, voters, outgoing }) =>
    (outgoing ? [voters, outgoing] : [voters]).map((ids): VoterSet => ({ index, voters: ids, size: ids.length })),
  );
  if (sets.length === 0 && attested.voters !== null) sets.push({ index: 0, voters: null, size: attested.voters });
  if (sets.length === 0) return { proof: 'best-effort', weakest: null, attestable: false, counted: [], missing: null };

  const weights = weighMembers(members, source, floor);
  const counts = sets.map((set) => countVoters(set, weights));
  // Among equally weak configurations, report the newest, because that is the one the operator knows.
  const weakest = counts.reduce((worst, count) =>
    margin(count) < margin(worst) || (margin(count) === margin(worst) && count.index > worst.index) ? count : worst,
  );
  const { index, size, quorum, intact, torn } = weakest;
  const base = {
    weakest: { index, voters: size, quorum, counted: intact + torn },
    counted: [...weights.keys()].map((member) => member.label),
    attestable: false,
    missing: null,
  };
  const leftBehind = members.filter((member) => holdsMore(member, source)).map((member) => member.label);
  if (leftBehind.length > 0) return { ...base, leftBehind, proof: 'best-effort' };
  const holds = (of: (count: Count) => number): boolean => counts.every((count) => of(count) >= count.quorum);

  if (holds((count) => count.intact)) return { ...base, proof: 'proven' };
  if (holds((count) => count.intact + count.torn)) return { ...base, proof: 'proven-if-torn' };
  if (holds((count) => count.intact + count.torn + count.longer))
    return { ...base, proof: 'bounded', missing: missingAtMost(source, weights, floor) };
  const only = sets.length === 1 ? counts[0] : undefined;
  const attestable =
    only !== undefined &&
    only.size % 2 === 0 &&
    only.intact === only.size / 2 &&
    (sets[0] as VoterSet).index <= floor.index;
  const proof = attestable && attested.noMembershipChange ? 'conditional' : 'best-effort';
  const isInEveryQuorum = weights.get(source) === 'intact' && sets.every((set) => isNeededBy(set, source));
  return { ...base, attestable, proof, ...(isInEveryQuorum && { isInEveryQuorum }) };
}

function isNeededBy({ voters, size }: VoterSet, { serverId }: SurveyedMember): boolean {
  return quorumOf(size) === size && serverId !== null && voters?.includes(serverId) === true;
}

/** Whether a member holds an entry that the source lacks, after the index at which the source was recovered. */
function holdsMore(member: SurveyedMember, source: SurveyedMember): boolean {
  const from = source.recoveredAt ?? null;
  if (from === null || member === source) return false;
  const later = member.runs.filter((run) => run.last > from);
  return later.some((run) =>
    [Math.max(run.first, from + 1), run.last].some((index) => termAt(source, index) !== run.term),
  );
}

/** The voters of a configuration, or of one side of a joint configuration. Each set needs its own majority. */
interface VoterSet {
  index: LogIndex;
  /** Null if only the number of voters is known, in which case every member counts. */
  voters: readonly MemberId[] | null;
  size: number;
}

interface Count extends Pick<VoterSet, 'index' | 'size'>, Record<Weight, number> {
  quorum: number;
}

/**
 * How a member counts for the proof:
 * - `intact`: its log is known to end no later than the source's.
 * - `torn`: the same, provided that its unfinished last record was never acknowledged.
 * - `longer`: its log is damaged, and is known to have ended later than the source's.
 */
type Weight = 'intact' | 'torn' | 'longer';

/** Returns the weight of each member against this source. Members that do not count are left out. */
function weighMembers(
  members: readonly SurveyedMember[],
  source: SurveyedMember,
  floor: Floor,
): Map<SurveyedMember, Weight> {
  const seen = new Map<MemberId, number>();
  for (const { serverId } of members) if (serverId !== null) seen.set(serverId, (seen.get(serverId) ?? 0) + 1);
  const weights = new Map<SurveyedMember, Weight>();
  for (const member of members) {
    const weight = weigh(member, source, floor);
    // Of two copies of one server, one is old, and it is unknown which.
    const doubled = member.serverId !== null && seen.get(member.serverId) !== 1;
    if (weight !== null && !doubled) weights.set(member, weight);
  }
  return weights;
}

function weigh(member: SurveyedMember, source: SurveyedMember, floor: Floor): Weight | null {
  // A member that knows of a commit beyond its last entry has lost the end of its log.
  const standing: Standing =
    member.floor > member.last.index && member.standing !== 'descriptor' ? 'missing' : member.standing;
  switch (standing) {
    case 'missing':
      return null;
    case 'descriptor':
      return comparePositions(member.end, lastHeld(source)) <= 0 ? 'intact' : 'longer';
    case 'torn':
      // A torn record at or below the floor may have been committed, so it cannot be assumed unacknowledged.
      if (floor.index > member.last.index) return null;
      return comparePositions(member.last, lastHeld(source)) <= 0 ? 'torn' : null;
    case 'intact':
      return comparePositions(member.last, lastHeld(source)) <= 0 ? 'intact' : null;
  }
}

function countVoters(set: VoterSet, weights: ReadonlyMap<SurveyedMember, Weight>): Count {
  const count: Count = { index: set.index, size: set.size, quorum: quorumOf(set.size), intact: 0, torn: 0, longer: 0 };
  for (const [member, weight] of weights) {
    if (set.voters === null || (member.serverId !== null && set.voters.includes(member.serverId))) count[weight] += 1;
  }
  return count;
}

function margin(count: Count): number {
  return count.intact + count.torn - count.quorum;
}

/**
 * The source lacks at most the entries from the last one it shares with a longer damaged log to the end of that log.
 */
function missingAtMost(source: SurveyedMember, weights: ReadonlyMap<SurveyedMember, Weight>, floor: Floor): IndexRange {
  const longer = [...weights].filter(([, weight]) => weight === 'longer').map(([member]) => member);
  let from = Number.MAX_SAFE_INTEGER;
  let to = 0;
  for (const member of longer) {
    from = Math.min(from, Math.max(floor.index, lastCommon(source, member)) + 1);
    to = Math.max(to, member.end.index);
  }
  return { from, to };
}

/**
 * Returns the last entry that both hold. By log matching, two logs that end in the same term are equal up to the end of
 * the shorter one.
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
