import type { Evidence } from '../../../model/evidence.ts';
import { finding, type Finding } from '../../../model/finding.ts';
import { nameOf } from '../../../model/member-report.ts';
import type { CommittedHistory, LossReport, PickReport } from '../../../model/pick-report.ts';
import { voteFindings } from '../../inspect/votes.ts';
import { adviceFor } from './advice.ts';
import { comparePairs, type PairComparison } from './divergence.ts';
import { asServersSpell, type OperatorFacts } from './facts.ts';
import { noteForcedAlone } from './forced-alone.ts';
import { committedHistories, historyWords } from './histories.ts';
import { lineageOf } from './lineage.ts';
import type { PickOutcome } from './pick-outcome.ts';
import { lastResortOf, lossOfResort, rankResort } from './last-resort.ts';
import { assessLoss } from './loss.ts';
import { describeMembers } from './member-notes.ts';
import { ofOneCluster, rankApart } from './pick-clusters.ts';
import { factFindings } from './pick-facts.ts';
import { presentQuorum } from './present-quorum.ts';
import { type ProofReport, proveFrom } from './proof.ts';
import { rankMembers, type Ranking, type SeenPosition } from './rank.ts';
import { rankingOf } from './reasons.ts';
import { discountRestored } from './restored.ts';
import { compareStates, type StateComparison } from './states.ts';
import { countCopiesOnce, surveyOf, type Survey } from './survey.ts';
import { commandText, placeholder } from '../../../model/command.ts';

export interface PickOptions {
  /** Pairs compared beforehand with the readings at hand; default: from the evidence alone. */
  pairs?: readonly PairComparison[];
  /** How a key from the data may be shown in sentences. Default: as it is. */
  showKey?: (key: string) => string;
}

/** Chooses the recovery source and says what would be lost. Pure: evidence and the operator's word in, report out. */
export function pick(evidences: readonly Evidence[], facts: OperatorFacts = {}, options: PickOptions = {}): PickReport {
  return examine(evidences, facts, options).report;
}

/** As `pick`, with the findings and the working. */
export function examine(
  evidences: readonly Evidence[],
  given: OperatorFacts = {},
  options: PickOptions = {},
): PickOutcome {
  const facts = asServersSpell(given, evidences);
  const lineage = lineageOf(evidences, facts);
  const findings: Finding[] = [...evidences.flatMap((evidence) => evidence.findings), ...lineage.findings];
  const surveyed = evidences.map((evidence) => surveyOf(evidence, facts, lineage.foreign));
  findings.push(...surveyed.flatMap((disk) => disk.findings));
  const surveys = surveyed.map((disk) => disk.survey);
  findings.push(...countCopiesOnce(surveys, facts));
  // Logs of two clusters have nothing to agree on: where they part means nothing.
  const pairs = (options.pairs ?? comparePairs(evidences)).filter((pair) => ofOneCluster(pair, lineage.clusters));

  const kin = surveys.filter((survey) => !lineage.foreign.has(survey.member.label));
  const seen = seenBy(facts);
  const isMixed = lineage.conflict !== null;
  const states: StateComparison = isMixed ? { findings: [], unclear: null, outvoted: null } : compareStates(kin);
  const votes = isMixed ? [] : voteFindings(kin.map(({ evidence }) => evidence.report));
  // Two leaders of one term were elected by two clusters, and no proof covers both.
  states.unclear ??= votes.find(({ rule }) => rule === 'two-leaders-in-term')?.message ?? null;
  findings.push(...states.findings, ...votes);
  if (!isMixed) discountRestored(kin);
  noteForcedAlone(kin);
  const members = kin.map((survey) => survey.member);
  const usual = isMixed ? rankApart(members, lineage.clusters, seen) : rankMembers(members, seen);
  const resort = isMixed ? null : lastResortOf(kin, usual, pairs, facts);
  const ranking = resort === null ? usual : rankResort(usual, resort);
  const source = surveys.find((survey) => survey.member === ranking.source);
  if (source) weighLineage(kin, source, pairs);
  const proof = source ? proveFrom(source, kin, { ranking, states }, facts) : NO_PROOF;
  const histories = isMixed ? [] : committedHistories(kin, pairs);
  const refused =
    lineage.conflict ??
    refusalOfHistories(histories, findings) ??
    refusalOf(kin, pairs, ranking, source, facts, findings);
  const unread = source ? unreadVoters(source, surveys, facts) : [];
  const running = kin.filter((survey) => survey.evidence.report.running !== null).map((survey) => survey.member.label);
  for (const group of isMixed ? lineage.clusters : [null])
    describeMembers(
      group === null ? kin : kin.filter((survey) => group.labels.includes(survey.member.label)),
      running,
      pairs,
      findings,
    );

  const shown = refused === null ? source : undefined;
  const showKey = options.showKey ?? ((key: string) => key);
  const question = shown && {
    source: shown,
    kin,
    ranking,
    proof,
    facts,
    running,
    unread: unread.map((member) => member.name),
    nameless: kin.filter((survey) => survey.member.serverId === null && survey.member.barred === null).length,
    showKey,
  };
  const loss = !question ? noLoss(refused, ranking) : resort ? lossOfResort(resort, question) : assessLoss(question);
  if (shown) findings.push(...lossFindings(shown, loss, facts));
  findings.push(...factFindings(kin, shown, facts));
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
  const present =
    shown &&
    resort === null &&
    loss.verdict !== 'certain' &&
    states.unclear === null &&
    (proof.leftBehind ?? []).length === 0
      ? presentQuorum(kin, votersOf(shown))
      : null;
  const report: PickReport = {
    ranking: rankingOf(outcome),
    source: shown?.member.label ?? null,
    decidedBy: ranking.decidedBy,
    quorum: quorumOf(proof, facts),
    loss,
    preliminary: running.length > 0,
    advice: adviceFor(outcome, shown, { loss, present }, facts),
    divergence: divergenceOf(pairs),
    ...(present === null ? {} : { nothingToRecover: present }),
    ...(histories.length === 0 ? {} : { histories }),
  };
  return { ...outcome, report };
}

/** Where each pair of logs parts. */
function divergenceOf(pairs: readonly PairComparison[]): PickReport['divergence'] {
  return pairs.flatMap(({ a, b, divergesAt, aTerm, bTerm, onlyInA, onlyInB }) =>
    divergesAt === null ? [] : [{ a, b, index: divergesAt, aTerm: aTerm ?? 0, bTerm: bTerm ?? 0, onlyInA, onlyInB }],
  );
}

/** What is lost for certain, and what the operator saw that cannot be compared with this disk. */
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

/** Without a cluster id in the store, only equal entries at a common index show that two disks are of one cluster. */
function weighLineage(kin: readonly Survey[], source: Survey, pairs: readonly PairComparison[]): void {
  if (source.evidence.report.clusterId !== null) return;
  for (const survey of kin) {
    if (survey === source || survey.evidence.report.clusterId !== null) continue;
    const pair = pairs.find(
      (pair) => [pair.a, pair.b].includes(survey.member.label) && [pair.a, pair.b].includes(source.member.label),
    );
    const related = pair !== undefined && pair.commonPrefixEnd !== null;
    // Consul's servers may order their first configuration differently; entries after it still show kinship.
    const reordered =
      pair !== undefined && pair.reordered.length > 0 && pair.conflict === null && pair.common > pair.reordered.length;
    if (related || reordered || nameEachOther(survey, source)) continue;
    survey.member.standing = 'missing';
    survey.whyNot =
      `nothing shows that it is of ${source.member.label}'s cluster: the ` +
      'store has no cluster id, and their logs share no entry';
  }
}

const UUID = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

/**
 * Random ids are never those of two clusters: servers that list each other are of one, even where a compaction left
 * them no common entry.
 */
function nameEachOther(a: Survey, b: Survey): boolean {
  const lists = (survey: Survey, id: string | null): boolean =>
    id !== null && UUID.test(id) && (survey.member.configurations.at(-1)?.voters.includes(id) ?? false);
  return lists(a, b.member.serverId) && lists(b, a.member.serverId);
}

function refusalOfHistories(histories: readonly CommittedHistory[], findings: Finding[]): string | null {
  const [first, second] = histories;
  if (first === undefined || second === undefined) return null;
  const message =
    'this cluster has two histories that were both committed, and writes in either may ' +
    `have been acknowledged: ${historyWords(first)} and ${historyWords(second)}`;
  findings.push(
    finding('two-histories', 'error', message, {
      fix:
        'Choose one of them, and name only its disks. Keep the disks of the other: copy ' +
        'over by hand what only they hold',
    }),
  );
  return message;
}

/** The voters of the configuration in force, by id and name. */
function votersOf({ evidence }: Survey): { id: string; name: string }[] {
  const { confState } = evidence.report;
  return (confState?.voters ?? []).map((id) => ({
    id,
    name: nameOf(id, confState?.members),
  }));
}

function refusalOf(
  kin: readonly Survey[],
  pairs: readonly PairComparison[],
  ranking: Ranking,
  source: Survey | undefined,
  facts: OperatorFacts,
  findings: Finding[],
): string | null {
  const labels = new Set(kin.map((survey) => survey.member.label));
  for (const { a, b, conflict } of pairs) {
    if (!conflict || !labels.has(a) || !labels.has(b)) continue;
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
  if (!source) return kin.length === 0 ? 'no disk was read' : 'no disk can be the source: see the reason for each';
  if (source.member.configurations.length === 0 && facts.voters === undefined)
    return 'no configuration can be read, so the number of voters is unknown (--voters <n>)';
  return null;
}

function unreadVoters(source: Survey, surveys: readonly Survey[], facts: OperatorFacts): PickOutcome['unread'] {
  const newest = source.member.configurations.at(-1);
  // While a disk's server is not known, any voter may be the one.
  if (surveys.some((survey) => survey.member.serverId === null && survey.member.barred === null)) return [];
  const read = new Set(surveys.map((survey) => survey.member.serverId));
  return (newest?.voters ?? [])
    .filter((id) => !read.has(id))
    .map((id) => {
      const name = nameOf(id, source.evidence.report.confState?.members);
      return { id, name, dead: (facts.dead ?? []).some((text) => text === id || text === name) };
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

function quorumOf(proof: ProofReport, facts: OperatorFacts): PickReport['quorum'] {
  const weakest = proof.weakest;
  if (!weakest)
    return {
      voters: facts.voters ?? 0,
      quorum: facts.voters ? Math.floor(facts.voters / 2) + 1 : 0,
      surveyed: 0,
      needed: 0,
    };
  return {
    voters: weakest.voters,
    quorum: weakest.quorum,
    surveyed: weakest.counted,
    needed: Math.max(0, weakest.quorum - weakest.counted),
  };
}

function noLoss(refused: string | null, ranking: Ranking): LossReport {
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
