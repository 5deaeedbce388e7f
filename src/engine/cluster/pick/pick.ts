import type { Evidence } from '../../model/evidence.ts';
import { finding, type Finding } from '../../model/finding.ts';
import { nameOf } from '../../model/member-report.ts';
import type { CommittedHistory, LossReport, PickReport, RankedMember } from '../../model/pick-report.ts';
import { voteFindings } from '../disks/votes.ts';
import { adviceFor } from './advice.ts';
import { comparePairs, findPair, type PairComparison } from './divergence.ts';
import { normalizeFacts, type OperatorFacts, UUID } from './facts.ts';
import {
  noteForcedAlone,
  discountRestored,
  countCopiesOnce,
  isNameless,
  isRunning,
  labels,
  surveyMember,
  type Survey,
  presentQuorum,
  isStateUnread,
  newestVoters,
} from './survey.ts';
import { committedHistories, describeHistory } from './histories.ts';
import { compareKeyrings } from './keyrings.ts';
import { groupByLineage, rankEachCluster, candidateCondition } from './lineage.ts';
import { clusterSurveys, type PickOutcome } from './pick-outcome.ts';
import { chooseLastResort, assessResortLoss, rankResort, describeResort, assessLoss } from './loss.ts';
import { assessSalvagedLoss, toLastResort, withSalvagedEntries } from './salvage-loss.ts';
import type { Salvage } from '../../model/salvage.ts';
import { factFindings } from './check-facts.ts';
import { type ProofReport, proveFrom } from './proof.ts';
import { rankMembers, type Ranking, revisionsDiffer, type SeenPosition } from './rank.ts';
import { compareStates, type StateComparison, uncheckedStateFindings } from './states.ts';
import { quorumOf, comparePositions } from '../../model/raft.ts';
import { commandText, placeholder } from '../../model/command.ts';
import { areInOneGroup } from '../disks/groups.ts';
import { counted } from '../../model/measure-words.ts';

export interface PickOptions {
  /** Comparisons that were made with the full readings. By default the logs are compared from the evidence alone. */
  pairs?: readonly PairComparison[];
  /** Formats a key from the data for display. By default keys are shown unchanged. */
  showKey?: (key: string) => string;
  /** Makes a damaged member the source, with what can be salvaged of it. */
  salvaged?: { readonly label: string; readonly salvage: Salvage } | undefined;
}

/** Chooses the source of a recovery and reports what would be lost. The result depends only on the arguments. */
export function pick(evidences: readonly Evidence[], facts: OperatorFacts = {}, options: PickOptions = {}): PickReport {
  return examine(evidences, facts, options).report;
}

/** Like `pick`, but also returns the findings and the intermediate results. */
export function examine(
  evidences: readonly Evidence[],
  given: OperatorFacts = {},
  options: PickOptions = {},
): PickOutcome {
  const facts = normalizeFacts(given, evidences);
  const allPairs = options.pairs ?? comparePairs(evidences);
  const lineage = groupByLineage(evidences, facts, allPairs);
  const findings: Finding[] = [...evidences.flatMap((evidence) => evidence.findings), ...lineage.findings];
  const surveyed = evidences.map((evidence) => surveyMember(evidence, facts, lineage.foreign));
  findings.push(...surveyed.flatMap((disk) => disk.findings));
  const surveys = surveyed.map((disk) => disk.survey);
  findings.push(...countCopiesOnce(surveys, facts));
  // Where the logs of different clusters diverge matters only if nothing else tells the clusters apart.
  const byCluster = lineage.clusters.map((cluster) => cluster.labels);
  const pairs = allPairs.filter(({ a, b }) => lineage.isSplitByLogs || areInOneGroup(byCluster, a, b));

  const inCluster = surveys.filter((survey) => !lineage.foreign.has(survey.member.label));
  const isMixed = lineage.conflict !== null;
  const { states, findings: ofStates } = isMixed ? notCompared() : compareMembers(inCluster);
  findings.push(...ofStates);
  noteForcedAlone(inCluster);
  const { ranking, resort } = rankSurveys(inCluster, isMixed ? lineage.clusters : null, { ...options, pairs }, facts);
  const source = surveys.find((survey) => survey.member === ranking.source);
  if (source) discountUnrelated(inCluster, source, pairs);
  const proof = source ? proveFrom(source, inCluster, { ranking, states }, facts) : NO_PROOF;
  const histories = isMixed ? [] : committedHistories(inCluster, pairs);
  const refused =
    lineage.conflict ??
    refuseTwoHistories(histories, findings) ??
    findRefusal(inCluster, pairs, ranking, source, findings) ??
    refuseUnknownVoters(source, facts, options);
  const unread = source ? unreadVoters(source, surveys, facts) : [];
  const running = labels(inCluster.filter(isRunning));
  const groups = isMixed
    ? lineage.clusters.map((group) => inCluster.filter((survey) => group.labels.includes(survey.member.label)))
    : [inCluster];
  findings.push(...groups.flatMap((group) => memberFindings(group, pairs)));

  const shown = refused === null ? source : undefined;
  const question = shown && { source: shown, inCluster, ranking, proof, facts, running, unread };
  const loss = question ? lossWithSource(question, resort, options) : lossWithoutSource(refused, ranking);
  if (shown) findings.push(...lossFindings(shown, loss, facts), ...uncheckedStateFindings(shown, inCluster));
  findings.push(...factFindings(inCluster, shown, facts));
  const outcome: Omit<PickOutcome, 'report'> = {
    findings,
    refused,
    surveys,
    pairs,
    ranking,
    proof,
    clusterId: lineage.clusterId,
    clusters: lineage.clusters,
    isMixed,
    unread,
    states,
    histories,
    resort,
  };
  return { ...outcome, report: buildReport(outcome, { source: shown, inCluster, loss, running }, facts) };
}

interface MemberComparison {
  readonly states: StateComparison;
  readonly findings: readonly Finding[];
}

/** Members of different clusters are not compared. */
function notCompared(): MemberComparison {
  return { states: { findings: [], unclear: null, outvoted: null }, findings: [] };
}

/** Compares the states, votes and keyrings of the members of one cluster, and marks those that cannot count. */
function compareMembers(inCluster: readonly Survey[]): MemberComparison {
  const states = compareStates(inCluster);
  const votes = voteFindings(inCluster.map(({ evidence }) => evidence.report));
  // Two leaders in one term must have been elected by two separate clusters, and no proof covers both.
  states.unclear ??= votes.find(({ rule }) => rule === 'two-leaders-in-term')?.message ?? null;
  discountRestored(inCluster);
  const keyrings = compareKeyrings(inCluster);
  for (const survey of keyrings.leftOut) survey.hasOtherKeys = true;
  for (const survey of keyrings.needed) survey.needsOtherKeys = true;
  return { states, findings: [...states.findings, ...votes, ...keyrings.findings] };
}

/** @param clusters Set if the members are of several clusters, which are then ranked each by itself. */
function rankSurveys(
  inCluster: readonly Survey[],
  clusters: PickOutcome['clusters'] | null,
  { pairs, salvaged }: PickOptions & { pairs: readonly PairComparison[] },
  facts: OperatorFacts,
): Pick<PickOutcome, 'ranking' | 'resort'> {
  const members = inCluster.map((survey) => survey.member);
  if (clusters !== null) return { ranking: rankEachCluster(members, clusters, seenBy(facts)), resort: null };
  const usual = rankMembers(members, seenBy(facts));
  const damaged = inCluster.find(({ member }) => member.label === salvaged?.label);
  const resort =
    damaged && salvaged ? toLastResort(damaged, salvaged.salvage) : chooseLastResort(inCluster, usual, pairs, facts);
  const ranking = salvaged ? withSalvagedEntries(usual, salvaged) : usual;
  return { ranking: resort === null ? ranking : rankResort(ranking, resort), resort };
}

function lossWithSource(
  given: Omit<Parameters<typeof assessLoss>[0], 'showKey'>,
  resort: PickOutcome['resort'],
  { showKey = (key) => key, salvaged }: PickOptions,
): LossReport {
  const question = { ...given, showKey };
  if (resort && salvaged) return assessSalvagedLoss(resort, salvaged.salvage, question);
  return resort ? assessResortLoss(resort, question) : assessLoss(question);
}

interface Choice {
  readonly source: Survey | undefined;
  readonly inCluster: readonly Survey[];
  readonly loss: LossReport;
  /** The labels of the members that still run. */
  readonly running: readonly string[];
}

function buildReport(outcome: Omit<PickOutcome, 'report'>, choice: Choice, facts: OperatorFacts): PickReport {
  const { ranking, proof, pairs, states, histories, resort } = outcome;
  const { source, inCluster, loss, running } = choice;
  const isUndisputed =
    resort === null && loss.verdict !== 'certain' && states.unclear === null && (proof.leftBehind ?? []).length === 0;
  const present = source && isUndisputed ? presentQuorum(inCluster, source) : null;
  return {
    ranking: rankingRows(outcome),
    source: source?.member.label ?? null,
    decidedBy: ranking.decidedBy,
    quorum: summariseQuorum(proof, facts),
    loss,
    preliminary: running.length > 0,
    advice: adviceFor(outcome, source, { loss, present }, facts),
    divergence: listDivergences(pairs),
    ...(present === null ? {} : { nothingToRecover: present }),
    ...(histories.length === 0 ? {} : { histories }),
  };
}

/** Lists where each pair of logs diverges. */
function listDivergences(pairs: readonly PairComparison[]): PickReport['divergence'] {
  return pairs.flatMap(({ a, b, divergesAt, aTerm, bTerm, onlyInA, onlyInB }) =>
    divergesAt === null ? [] : [{ a, b, index: divergesAt, aTerm: aTerm ?? 0, bTerm: bTerm ?? 0, onlyInA, onlyInB }],
  );
}

/** Reports a certain loss, and a revision that the operator saw but that cannot be compared with the source. */
function lossFindings({ member, evidence }: Survey, loss: LossReport, facts: OperatorFacts): Finding[] {
  const { label } = member;
  const found: Finding[] = [];
  if (loss.verdict === 'certain') {
    const message = `Recovering from ${label} loses committed data. ${loss.statement}`;
    const fix = 'Look for another disk before anything else';
    found.push(finding('certain-loss', 'error', message, { member: label, fix }));
  }
  if (facts.seenRevision !== undefined && evidence.report.revisionAtEnd === null) {
    const message = `--seen-revision cannot be compared: ${label} shows no revision`;
    found.push(finding('revision-unknown', 'warn', message, { member: label, fix: 'Use --seen-commit or --acked' }));
  }
  return found;
}

const NO_PROOF: ProofReport = { proof: 'best-effort', weakest: null, attestable: false, counted: [], missing: null };

function seenBy(facts: OperatorFacts): SeenPosition[] {
  const seen: SeenPosition[] = (facts.acked ?? []).map(({ term, index }) => ({ term, index }));
  if (facts.seenCommit !== undefined) seen.push({ index: facts.seenCommit, term: null });
  return seen;
}

/**
 * Excludes members from the proof that may belong to another cluster. If the store has no cluster id, only equal
 * entries at a shared index show that two members belong together.
 */
function discountUnrelated(inCluster: readonly Survey[], source: Survey, pairs: readonly PairComparison[]): void {
  if (source.evidence.report.clusterId !== null) return;
  for (const survey of inCluster) {
    if (survey === source || survey.evidence.report.clusterId !== null) continue;
    const pair = findPair(pairs, survey.member.label, source.member.label);
    const related = pair !== undefined && pair.commonPrefixEnd !== null;
    // Consul servers may list their first configuration in different orders. The entries after it still match.
    const reordered =
      pair !== undefined && pair.reordered.length > 0 && pair.conflict === null && pair.common > pair.reordered.length;
    if (related || reordered || listEachOther(survey, source)) continue;
    survey.member.standing = 'missing';
    survey.whyNot =
      `nothing shows that it belongs to ${source.member.label}'s cluster: the ` +
      'store has no cluster id, and their logs share no entry';
  }
}

/**
 * Two clusters never share random ids. Servers that list each other's UUIDs therefore belong together, even if
 * compaction has left them no entry in common.
 */
function listEachOther(a: Survey, b: Survey): boolean {
  const lists = (survey: Survey, id: string | null): boolean =>
    id !== null && UUID.test(id) && newestVoters(survey.member).includes(id);
  return lists(a, b.member.serverId) && lists(b, a.member.serverId);
}

function refuseTwoHistories(histories: readonly CommittedHistory[], findings: Finding[]): string | null {
  const [first, second] = histories;
  if (first === undefined || second === undefined) return null;
  const message =
    'this cluster has two histories that were both committed, and writes in either may ' +
    `have been acknowledged: ${describeHistory(first)} and ${describeHistory(second)}`;
  const fix =
    'Choose one of them, and name only its disks. Keep the disks of the other, and manually copy over the data that only they hold';
  findings.push(finding('two-histories', 'error', message, { fix }));
  return message;
}

function findRefusal(
  inCluster: readonly Survey[],
  pairs: readonly PairComparison[],
  ranking: Ranking,
  source: Survey | undefined,
  findings: Finding[],
): string | null {
  const members = new Set(labels(inCluster));
  for (const { a, b, conflict } of pairs) {
    if (!conflict || !members.has(a) || !members.has(b)) continue;
    const where =
      conflict.upTo === conflict.index
        ? `entry ${conflict.index}`
        : `an entry within ${conflict.index}-${conflict.upTo}`;
    const message =
      `${a} and ${b} hold different content in ${where} of term ` +
      `${conflict.term}: one of them is corrupt, or they belong to different clusters`;
    findings.push(
      finding('same-position-other-content', 'error', message, {
        fix: `Compare the entry: ${commandText('inspect log', [placeholder('place')], { around: placeholder('index') })}; leave the wrong disk out`,
      }),
    );
    return message;
  }
  if (ranking.floorConflict)
    return (
      `two disks prove different entries committed at ${ranking.floor.index}: they belong to ` +
      `different clusters, or one is corrupt`
    );
  if (!source)
    return inCluster.length === 0 ? 'no disk was read' : 'no disk can be the source: see the reason for each';
  return null;
}

/** The number of voters serves the proof, and a salvaged member counts for none. */
function refuseUnknownVoters(
  source: Survey | undefined,
  { voters }: OperatorFacts,
  { salvaged }: PickOptions,
): string | null {
  if (source?.member.configurations.length !== 0 || voters !== undefined || salvaged !== undefined) return null;
  return 'no configuration can be read, so the number of voters is unknown (--voters <n>)';
}

function unreadVoters(source: Survey, surveys: readonly Survey[], facts: OperatorFacts): PickOutcome['unread'] {
  // While any member is unidentified, it could be any of the voters.
  if (surveys.some(isNameless)) return [];
  const read = new Set(surveys.map((survey) => survey.member.serverId));
  return newestVoters(source.member)
    .filter((id) => !read.has(id))
    .map((id) => {
      const name = nameOf(id, source.evidence.report.confState?.members);
      return { id, name, dead: (facts.dead ?? []).some((text) => text === id || text === name) };
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

function summariseQuorum({ weakest }: ProofReport, facts: OperatorFacts): PickReport['quorum'] {
  if (weakest === null)
    return { voters: facts.voters ?? 0, quorum: facts.voters ? quorumOf(facts.voters) : 0, surveyed: 0, needed: 0 };
  const { voters, quorum, counted } = weakest;
  return { voters, quorum, surveyed: counted, needed: Math.max(0, quorum - counted) };
}

function lossWithoutSource(refused: string | null, ranking: Ranking): LossReport {
  const floor = ranking.floor.index;
  return {
    verdict: 'unknown',
    proof: 'best-effort',
    statement: `No source can be named: ${refused ?? 'no disk qualifies'}.`,
    why: refused ?? '',
    floor,
    safeTo: 0,
    inDoubt: null,
    missing: null,
  };
}

/** Returns what an operator should know about the members of one cluster besides their ranks. */
function memberFindings(inCluster: readonly Survey[], pairs: readonly PairComparison[]): Finding[] {
  const findings: Finding[] = [];
  const note = (...said: Parameters<typeof finding>): void => void findings.push(finding(...said));
  const members = new Set(labels(inCluster));
  for (const member of labels(inCluster.filter(isRunning)))
    note('member-running', 'warn', `${member} is running: the answer is preliminary`, {
      member,
      fix: 'Stop it and ask again',
    });
  for (const { a, b, reordered } of pairs) {
    if (reordered.length === 0 || !members.has(a) || !members.has(b)) continue;
    const at = reordered.map((configuration) => configuration.index).join(', ');
    const message = `${a} and ${b} list the same servers in another order in the configuration at ${at}`;
    note('configuration-order', 'info', `${message}: harmless, each server wrote its own`);
  }
  for (const id of new Set(inCluster.map(({ member }) => member.serverId))) {
    const copies = inCluster.filter(({ member }) => member.serverId === id);
    if (id === null || copies.length < 2) continue;
    const message = `${labels(copies).join(' and ')} are both disks of member ${id}`;
    // An id that the store itself records cannot be overridden.
    const canBeCloned = copies.every(({ evidence }) => evidence.report.clusterId === null);
    const ids = labels(copies).map((label) => `--id ${label}=<server id>`);
    const cause = canBeCloned ? 'one is an old copy, or a machine was cloned with its id' : 'one is an old copy';
    const fix = `Leave the older copy out${canBeCloned ? `. If each ran as a server of its own, say which: ${ids.join(' ')}` : ''}`;
    note('duplicate-member', 'warn', `${message}: ${cause}, so none of them counts for the proof`, { fix });
  }
  for (const { member } of inCluster.filter(isStateUnread)) {
    const message = `only the log of ${member.label} was read, not its state, so damage to the state would go unnoticed`;
    const fix = 'Name its data directory instead of the evidence, or collect the evidence again';
    note('state-not-read', 'warn', message, { member: member.label, fix });
  }
  for (const { member, evidence } of inCluster) {
    const { currentTerm } = evidence.report.hardState;
    if (currentTerm <= member.last.term) continue;
    const message =
      `${member.label} has seen term ${currentTerm}, its last entry is of term ${member.last.term}: ` +
      'it campaigned or heard of a later leader, which does not affect its rank';
    note('later-term-seen', 'info', message, { member: member.label });
  }
  return findings;
}

/**
 * Returns the rows of the ranking: the candidates in order, then the disqualified members, then those of other
 * clusters.
 */
function rankingRows(outcome: Omit<PickOutcome, 'report'>): RankedMember[] {
  const { surveys, ranking, refused, pairs, clusters, isMixed, resort } = outcome;
  const inCluster = clusterSurveys(outcome);
  const source = inCluster.find((survey) => survey.member === ranking.source);
  const order = [...inCluster, ...surveys.filter((survey) => !inCluster.includes(survey))];
  const explain = (survey: Survey): string => {
    const { label } = survey.member;
    if (refused !== null || source === undefined)
      return `a candidate, ${(isMixed ? candidateCondition(label, clusters) : null) ?? 'but no source can be named'}`;
    if (resort?.label === label) return describeResort(resort);
    return survey === source ? reasonToWin(survey, inCluster, ranking) : reasonToLose(survey, source, pairs);
  };
  return order.map((survey, at) => {
    const { member, evidence } = survey;
    const candidate = ranking.order.find((candidate) => candidate.member === member);
    const disqualified = candidate ? candidate.disqualified : member.barred;
    return {
      rank: at + 1,
      label: member.label,
      path: evidence.report.path,
      role: member.role,
      lastEntry: member.last,
      currentTerm: evidence.report.hardState.currentTerm,
      commitFloor: member.floor,
      health: evidence.report.health,
      disqualified,
      reason: disqualified ?? explain(survey),
    };
  });
}

function reasonToWin(source: Survey, inCluster: readonly Survey[], ranking: Ranking): string {
  const rivals = ranking.order.filter(
    (candidate) => candidate.disqualified === null && candidate.member !== source.member,
  );
  switch (ranking.decidedBy) {
    case 'only-candidate':
      return inCluster.length === 1 ? 'the only disk that was read' : 'the only disk that qualifies';
    case 'floor-gate':
      return `newest last entry among those that hold ${ranking.floor.index}, known committed`;
    case 'tie': {
      const equal = labels(rivals.filter((rival) => comparePositions(rival.member.last, source.member.last) === 0));
      return `newest last entry, as has ${equal.join(', ')}: ${tieBreak(source, inCluster, equal)}`;
    }
    default:
      return 'newest last entry';
  }
}

function tieBreak(source: Survey, inCluster: readonly Survey[], equal: readonly string[]): string {
  const rival = inCluster.find((survey) => survey.member.label === equal[0]);
  if (!rival) return 'equally good';
  if (rival.member.findings !== source.member.findings) return 'fewer findings';
  if ((rival.member.appliedIndex ?? 0) !== (source.member.appliedIndex ?? 0))
    return 'its state machine has applied more';
  if (revisionsDiffer(rival.member, source.member)) return `the highest revision, ${source.member.revision}`;
  if (rival.member.role !== source.member.role) return 'a voter';
  return 'equally good';
}

/** Points out the usual mistakes: neither a longer log nor a higher current term counts. */
function reasonToLose(survey: Survey, source: Survey, pairs: readonly PairComparison[]): string {
  const order = comparePositions(survey.member.last, source.member.last);
  if (order === 0 && revisionsDiffer(survey.member, source.member))
    return `same last entry as ${source.member.label}, but other data: revision ${survey.member.revision}, not ${source.member.revision}`;
  if (order === 0) return `same last entry as ${source.member.label}: equally good`;
  const longer = survey.member.last.index > source.member.last.index;
  const terms = survey.evidence.report.hardState.currentTerm;
  const higherTerm = terms > source.evidence.report.hardState.currentTerm;
  if (longer && higherTerm) return 'longer, higher term: neither counts';
  if (longer) return `longer, but its last entry is of the older term ${survey.member.last.term}`;
  const pair = findPair(pairs, survey.member.label, source.member.label);
  const parted =
    pair?.divergesAt != null && pair.reordered.length === 0 ? `, diverges from it at ${pair.divergesAt}` : '';
  const behind = source.member.last.index - survey.member.last.index;
  const ends =
    behind > 0 ? `ends ${counted(behind, 'entry', 'entries')} earlier` : 'its last entry is of an older term';
  return `${ends}${parted}${higherTerm ? `; current term ${terms} does not count` : ''}`;
}
