import { type LogIndex, comparePositions, type LogPosition } from '../../model/raft.ts';
import type { DoubtSummary, Evidence } from '../../model/evidence.ts';
import type { IndexRange, LossReport, LossVerdict } from '../../model/pick-report.ts';
import type { OperatorFacts } from './facts.ts';
import { counted, showList } from '../../model/measure-words.ts';
import { storeNamed } from '../../products/index.ts';
import type { ProofReport } from './proof.ts';
import type { Ranking, Floor } from './rank.ts';
import { isNameless, type Survey, lastHeld, type SurveyedMember, termAt, isRunning, isSoleVoter } from './survey.ts';
import { inDoubtAfter, type SalvageReport, salvageWords } from '../../model/member-report.ts';
import type { PairComparison } from './divergence.ts';

const VERDICTS: Record<ProofReport['proof'], LossVerdict> = {
  proven: 'none',
  'proven-if-torn': 'none',
  conditional: 'possible',
  bounded: 'possible',
  'best-effort': 'unknown',
};

/** Committed entries that the source certainly lacks. */
interface CertainLoss {
  from: LogIndex;
  to: LogIndex | null;
  statement: string;
}

export interface LossQuestion {
  source: Survey;
  /** All members of the cluster that were read, including the source. */
  inCluster: readonly Survey[];
  ranking: Ranking;
  proof: ProofReport;
  facts: OperatorFacts;
  running: readonly string[];
  /** The voters that were not read. */
  unread: readonly { name: string }[];
  /** Formats a key from the data for display. */
  showKey: (key: string) => string;
  /** The index up to which the source's entries are the committed ones, if the floor does not show that. */
  safeTo?: LogIndex;
}

/** Works out what a recovery from the source would lose, both as numbers and as sentences. */
export function assessLoss(question: LossQuestion): LossReport {
  const { source, ranking, facts, running } = question;
  const { member } = source;
  // Nothing is proven while a member is running, because it may be acknowledging more writes right now.
  const proof: ProofReport['proof'] = running.length > 0 ? 'best-effort' : question.proof.proof;
  const floor = ranking.floor.index;
  const reach = highestHeldIndex(source);
  const certain = certainLoss(source, ranking, facts);
  const safeTo = question.safeTo ?? Math.min(floor, reach);
  const last = Math.max(lastHeld(member).index, safeTo);
  const base = { floor, safeTo, inDoubt: inDoubtAfter(safeTo, last) };
  if (certain) {
    const { statement, ...missing } = certain;
    return { verdict: 'certain', proof: 'certain-loss', statement, why: certainWhy(question), ...base, missing };
  }
  const missing =
    proof === 'bounded'
      ? question.proof.missing
      : proof === 'best-effort' && question.proof.unclear === undefined
        ? { from: last + 1, to: null }
        : null;
  return {
    verdict: VERDICTS[proof],
    proof,
    statement: lossStatement(proof, question, base, missing),
    why: explainProof(proof, question),
    ...base,
    missing,
  };
}

/**
 * Returns the highest index that a member holds. Entries that an intact state machine has applied count even if the log
 * ends earlier, and so do intact entries after damage that connect to them.
 */
export function highestHeldIndex({ member }: Survey): LogIndex {
  return Math.max(lastHeld(member).index, member.appliedIndex ?? 0);
}

function certainLoss(source: Survey, ranking: Ranking, facts: OperatorFacts): CertainLoss | null {
  const { member, evidence } = source;
  const reach = highestHeldIndex(source);
  const { label } = member;
  const seen = facts.seenRevision;
  const end = evidence.report.revisionAtEnd;
  if (seen !== undefined && end !== null && seen > end) {
    const lost = describeLost('Revision', end + 1, seen);
    return { from: reach + 1, to: null, statement: lost(`you saw ${seen}, and ${label}'s log ends at ${end}`) };
  }
  for (const position of facts.acked ?? []) {
    const own = termAt(member, position.index);
    if (position.index > reach || (own !== null && own !== position.term)) {
      const lost = `Entry ${position.index} of term ${position.term} is lost`;
      const statement = `${lost}: a client saw it acknowledged, and ${label} does not hold it.`;
      return { from: Math.min(reach + 1, position.index), to: position.index, statement };
    }
  }
  const { floor } = ranking;
  const held = floor.index <= member.last.index ? termAt(member, floor.index) : null;
  if (floor.index <= reach && (held === null || floor.term === null || held === floor.term)) return null;
  const from = Math.min(reach + 1, floor.index);
  const lost = describeLost('Entry', from, floor.index);
  const by = floor.provenBy.length > 0 ? `${showList(floor.provenBy)} ${prove(floor.provenBy)}` : 'you saw';
  const has = reach < floor.index ? `ends at ${reach}` : 'holds another entry there';
  return { from, to: floor.index, statement: lost(`${by} ${floor.index} committed, and ${label} ${has}`) };
}

/** `Entries 71-92 are lost: <why>. Another disk may still hold them.` */
function describeLost(what: 'Entry' | 'Revision', from: number, to: number, other = 'Another disk') {
  const many = what === 'Entry' ? 'Entries' : 'Revisions';
  const [subject, it] = from === to ? [`${what} ${from} is`, 'it'] : [`${many} ${from}-${to} are`, 'them'];
  return (why: string): string => `${subject} lost: ${why}. ${other} may still hold ${it}.`;
}

function certainWhy({ ranking }: LossQuestion): string {
  const by = ranking.floor.provenBy;
  return by.length > 0
    ? `no disk that can be started holds all that ${showList(by)} ${prove(by)} committed`
    : 'no disk that was read holds all that you saw committed';
}

function prove(members: readonly string[]): string {
  return members.length === 1 ? 'proves' : 'prove';
}

function votersRead({ proof: { weakest }, inCluster }: LossQuestion): string {
  const nameless = inCluster.filter(isNameless).length;
  if (weakest?.counted === 0 && nameless > 0)
    return `${counted(nameless, 'disk')} read, but not which of the ${weakest.voters} voters wrote ${nameless === 1 ? 'it' : 'them'}`;
  return weakest ? `${weakest.counted} of ${weakest.voters} voters read` : 'no configuration could be read';
}

function explainSoleVoter({ member }: Survey): string {
  const from = aloneSince(member);
  return from === null
    ? `${member.label} is the only voter its data has ever known, so everything committed is on it`
    : `${member.label} is the only voter since ${from}: nothing committed from there on is missing. If ` +
        'a recovery made it so, only the disks of the earlier voters show whether they held more';
}

/** Returns the index at which the cluster shrank to one voter, or null if it always had only one. */
function aloneSince({ configurations }: SurveyedMember): LogIndex | null {
  const shared = configurations.findLast((configuration) => configuration.voters.length > 1);
  return shared === undefined
    ? null
    : (configurations.find((configuration) => configuration.index > shared.index)?.index ?? null);
}

/** Whether the source is the only voter, so that there is no other disk to read. */
function isOnlyVoter({ source, proof }: LossQuestion): boolean {
  return proof.weakest?.voters === 1 && source.member.role === 'voter' && proof.leftBehind === undefined;
}

/** Only a member that can be started is called intact. A member that cannot may still have a complete log. */
function describeLogs({ proof, inCluster }: LossQuestion, many: number): string {
  const isWhole = inCluster
    .filter((survey) => proof.counted.includes(survey.member.label))
    .every((survey) => survey.assessment.isWhole);
  if (isWhole) return many === 2 ? 'both intact' : 'all intact';
  return many === 2 ? 'and it is known where both logs ended' : 'and it is known where all their logs ended';
}

function explainProof(proof: ProofReport['proof'], question: LossQuestion): string {
  const { running, source } = question;
  if (running.length > 0)
    return (
      `${showList(running)} ${running.length === 1 ? 'is' : 'are'} running: the data may ` +
      `have changed since it was read`
    );
  const { label } = source.member;
  const { weakest, unclear, leftBehind } = question.proof;
  const many = weakest?.counted ?? 0;
  const read = votersRead(question);
  switch (proof) {
    case 'proven':
      if (weakest?.voters === 1) return explainSoleVoter(source);
      return (
        `${read}, ${describeLogs(question, many)}: no committed entry can ` +
        `be missing from the ${many === 2 ? 'newer' : 'newest'} one`
      );
    case 'proven-if-torn':
      return (
        `${read}; this holds if the unfinished last record was never acknowledged. ` +
        'That is the usual case, but damage to an acknowledged record looks the same'
      );
    case 'conditional':
      return explainCondition(question, read);
    case 'bounded':
      return `a majority shows how far its logs went, but a damaged disk went further than ${label}`;
    case 'best-effort':
      if (unclear !== undefined) return unclear;
      if (leftBehind) return explainLeftBehind(source, leftBehind);
      if (isOnlyVoter(question))
        return `${label} is the only voter, so no other disk holds more${source.whyNot === null ? '' : `; ${source.whyNot}`}`;
      return `${read}, ${weakest ? `${weakest.quorum} would prove it` : 'so nothing can be proven'}: no upper bound exists`;
  }
}

function explainCondition({ proof, source }: LossQuestion, read: string): string {
  const { label } = source.member;
  const { unopened, outvoted } = proof;
  if (unopened !== undefined)
    return (
      `${read}, which is enough for the proof, but ${showList(unopened)} ` +
      'could not be read. Fix that, or leave it out if its data is gone'
    );
  if (proof.isLogUnconfirmed)
    return `${label} is the only voter, but its db is too damaged to confirm where its log ended`;
  if (proof.isStateUnchecked)
    return `no committed entry is missing, but some are only in the db of ${label}, which has no checksums`;
  if (outvoted !== undefined)
    return `${read}, so no committed entry can be missing; this holds for the data if ${outvoted}`;
  return (
    `${read}, half of them, and you attest that no membership ` +
    'change was started: every quorum includes a disk that was read'
  );
}

function explainLeftBehind({ member: { label, recoveredAt } }: Survey, others: readonly string[]): string {
  const hold = `${others.join(', ')} ${others.length === 1 ? 'holds' : 'hold'}`;
  return recoveredAt === 0
    ? `${label} was made a cluster of its own, and its log no longer shows whether it had all that ${hold}`
    : `${hold} entries after ${recoveredAt} that ${label} was recovered without: ` +
        `whether they were committed is unknown`;
}

function lossStatement(
  proof: ProofReport['proof'],
  question: LossQuestion,
  base: Pick<LossReport, 'safeTo' | 'inDoubt'>,
  missing: LossReport['missing'],
): string {
  const { member, evidence } = question.source;
  const { label } = member;
  const { weakest, unopened, outvoted, unclear } = question.proof;
  const doubt = describeDoubt(evidence.doubt, base.inDoubt, question.showKey);
  const hasOnlyNoops = isOnlyNoops(evidence.doubt, base.inDoubt);
  const noLoss = `No acknowledged write is missing from ${label}`;
  switch (proof) {
    case 'proven':
    case 'proven-if-torn':
      if (weakest?.voters === 1 && aloneSince(member) !== null)
        return (
          `No write acknowledged since ${label} became the only voter is missing ` +
          'from it. Only the disks of the earlier voters show whether they held more.'
        );
      if (doubt === null || lacksCommitIndex(evidence) || hasOnlyNoops) return `${noLoss}.`;
      return `${noLoss}; ${doubt} is kept, though it may never have been acknowledged.`;
    case 'conditional':
      if (unopened !== undefined)
        return (
          `${noLoss}, provided that ${showList(unopened)} did not continue ` +
          'as a cluster of its own. It could not be read: fix that, or leave it out if its data is gone.'
        );
      if (question.proof.isLogUnconfirmed)
        return `${noLoss}, provided that its log is not an older or shortened copy: its damaged db cannot show that.`;
      if (question.proof.isStateUnchecked)
        return `${noLoss}, provided that the damage to its log did not also change values in its db.`;
      return `${noLoss}, provided that ${outvoted ?? 'no membership change was started after the newest one it shows'}.`;
    case 'bounded':
      return `At most entries ${missing?.from}-${missing?.to} may be missing from ${label}.`;
    case 'best-effort':
      if (unclear !== undefined)
        return `All committed entries may be in ${label}, but the state it built from them may be wrong: ${unclear}.`;
      return unboundedStatement(question, base, doubt, hasOnlyNoops);
  }
}

function unboundedStatement(
  question: LossQuestion,
  { safeTo, inDoubt }: Pick<LossReport, 'safeTo' | 'inDoubt'>,
  doubt: string | null,
  hasOnlyNoops: boolean,
): string {
  const { member, evidence } = question.source;
  const after = describeLater(question);
  // Which entries are known to be committed only says what the store does not record, and they are all kept.
  if (doubt !== null && lacksCommitIndex(evidence))
    return `Every write that ${member.label} has received is kept, up to entry ${inDoubt?.to}; ${after}.`;
  const safe =
    safeTo === 0 ? 'No entry is known to be committed' : `${describeSafeRange(evidence.doubt, safeTo)} is safe`;
  const kept =
    doubt === null
      ? ''
      : `; ${doubt} is kept, and ${hasOnlyNoops ? 'holds no client data' : 'may have been acknowledged'}`;
  return `${safe}${kept}; ${after}.`;
}

/** Completes "two voters …". The condition is the one that `--no-membership-change` attests. */
export function needsBoth(label: string): string {
  return `commit nothing without ${label}, so nothing is missing unless the members were changed without it`;
}

/** What may have been committed after the end of the source's log. */
function describeLater(question: LossQuestion): string {
  const { source, proof, unread } = question;
  const { label } = source.member;
  if (isOnlyVoter(question)) return `anything ${label} wrote after that is lost, unless a copy turns up`;
  if (proof.isInEveryQuorum === true) return `two voters ${needsBoth(label)}`;
  const others = unread.length > 0 ? showList(unread.map(({ name }) => name)) : 'other disks';
  return `it is unknown what ${others} committed after that`;
}

/** Whether the member records no commit index, so that most of the entries "in doubt" were in fact committed. */
export function lacksCommitIndex({ report }: Evidence): boolean {
  return !storeNamed(report.store).traits.alwaysSavesCommitIndex && report.hardState.commitIndex === null;
}

/** `1-554 (revision 512)`. */
function describeSafeRange(doubt: DoubtSummary | null, safeTo: LogIndex): string {
  const revision =
    doubt?.revisions && doubt.from === safeTo + 1
      ? ` (revision ${doubt.revisions.exact ? '' : 'about '}${doubt.revisions.before})`
      : '';
  return `1-${safeTo}${revision}`;
}

/** `555 (put /seq/00334, 256 B)` or `466-665 (200 puts under /lostwrite/)`; null when nothing is in doubt. */
export function describeDoubt(
  doubt: DoubtSummary | null,
  range: IndexRange | null,
  showKey: (key: string) => string,
): string | null {
  if (!range) return null;
  const where = range.from === range.to ? `${range.from}` : `${range.from}-${range.to}`;
  const within = doubt && narrowSummary(doubt, range);
  const what = within && describeEntries(within, showKey);
  return what === null ? where : `${where} (${what})`;
}

/** Whether the range holds only the empty entries with which leaders begin their terms. No client waits for those. */
export function isOnlyNoops(doubt: DoubtSummary | null, range: IndexRange | null): boolean {
  const within = doubt && range && narrowSummary(doubt, range);
  return within?.single === null && within.ops.length > 0 && within.ops.every(({ op }) => op === 'noop');
}

/**
 * Narrows a summary to a part of its range. Returns null if the summary does not show which entries are in that part.
 */
function narrowSummary(doubt: DoubtSummary, { from, to }: IndexRange): DoubtSummary | null {
  if (doubt.from === from && doubt.to === to) return doubt;
  if (from < doubt.from || to > doubt.to) return null;
  const { single, ops, prefixes, entries } = doubt;
  if (single !== null) return single.index >= from && single.index <= to ? doubt : null;
  const isEach = (counted: readonly { entries: number }[]): boolean =>
    counted.length === 1 && counted[0]?.entries === entries && entries === doubt.to - doubt.from + 1;
  if (!isEach(ops)) return null;
  const count = to - from + 1;
  return {
    ...doubt,
    entries: count,
    ops: ops.map(({ op }) => ({ op, entries: count })),
    prefixes: isEach(prefixes) ? prefixes : [],
    writes: (doubt.writes ?? []).filter(({ index }) => index >= from && index <= to),
  };
}

const SHOWN_OPERATIONS = 3;
const SHOWN_WRITES = 5;

/** Describes a single entry in full, and several by their number for each operation, their key prefixes and the last writes in transactions. */
export function describeEntries(doubt: DoubtSummary, showKey: (key: string) => string): string | null {
  const { single, writes = [] } = doubt;
  const last = writes.slice(-SHOWN_WRITES);
  const listed = last.map(({ index, op, key }) => `${single ? '' : `${index} `}${op} ${showKey(key)}`).join(', ');
  if (single) {
    if (last.length > 0) return `${single.op}${last.length < writes.length ? ' ending with' : ''} ${listed}`;
    const key = single.key === null ? '' : ` ${showKey(single.key)}`;
    return `${single.op}${key}${single.valueBytes === null ? '' : `, ${single.valueBytes} B`}`;
  }
  const ops = doubt.ops.slice(0, SHOWN_OPERATIONS).map(({ op, entries }) => `${entries} ${plural(op, entries)}`);
  if (ops.length === 0) return null;
  const others = doubt.ops.slice(SHOWN_OPERATIONS).reduce((sum, { entries }) => sum + entries, 0);
  if (others > 0) ops.push(counted(others, 'other'));
  const shown = doubt.prefixes.slice(0, 2).map(({ prefix }) => showKey(prefix));
  const under = shown.length > 0 ? ` under ${shown.join(', ')}${doubt.prefixes.length > 2 ? ' and others' : ''}` : '';
  return `${ops.join(', ')}${others > 0 && under !== '' ? ',' : ''}${under}${last.length > 0 ? `, including ${listed}` : ''}`;
}

function plural(op: string, entries: number): string {
  if (entries === 1 || !/^[a-z]/.test(op) || op.endsWith('ed')) return op;
  return op.endsWith('y') ? `${op.slice(0, -1)}ies` : /(s|x|ch)$/.test(op) ? op : `${op}s`;
}

/** A member that cannot be started but is partly intact. Everything after the intact part is given up. */
export interface LastResort {
  label: string;
  /** The last entry that can be kept. */
  last: LogPosition;
  /** Why it cannot be started. */
  why: string;
  /** The part that the reader can rebuild. If null, the log is dropped and the member continues from its snapshot. */
  salvage: SalvageReport | null;
}

/** Chooses a damaged member as the source if none qualifies, or if it holds committed entries that all others lack. */
export function chooseLastResort(
  inCluster: readonly Survey[],
  ranking: Ranking,
  pairs: readonly PairComparison[],
  facts: OperatorFacts,
): LastResort | null {
  if (ranking.floorConflict) return null;
  const found = inCluster.flatMap((survey) => {
    const alone = asLastResort(survey, facts);
    if (alone === null || !beatsOthers(alone, inCluster, ranking)) return [];
    const resort = cutAt(alone, survey, firstSuperseded(survey, inCluster, pairs));
    return { resort, held: committedIn(survey, resort, ranking.floor) };
  });
  return found.sort((a, b) => b.held - a.held || comparePositions(b.resort.last, a.resort.last))[0]?.resort ?? null;
}

/** A member that can be started is passed over only for one that provably holds more. */
function beatsOthers({ salvage }: LastResort, inCluster: readonly Survey[], { source, floor }: Ranking): boolean {
  const others = inCluster.filter(({ member }) => member.barred === null);
  if (others.length === 0) return true;
  if (salvage === null || others.some(isRunning)) return false;
  return (
    (source === null && salvage.committed >= floor.index) ||
    others.every((other) => highestHeldIndex(other) < salvage.committed)
  );
}

/** Returns the first index at which another member holds a different entry that is committed. */
function firstSuperseded({ member }: Survey, inCluster: readonly Survey[], pairs: readonly PairComparison[]): LogIndex {
  const superseded = pairs.flatMap(({ a, b, divergesAt, aTerm, bTerm }) => {
    if (a !== member.label && b !== member.label) return [];
    const [label, ownTerm, otherTerm] = a === member.label ? [b, aTerm, bTerm] : [a, bTerm, aTerm];
    const other = inCluster.find((survey) => survey.member.label === label);
    if (other === undefined || divergesAt === null) return [];
    // After its intact part, the other member may itself hold entries that were replaced, usually by a later term.
    const isLater = (otherTerm ?? 0) > (ownTerm ?? 0);
    const committed = isLater ? other.member.floor : (other.evidence.report.salvage?.committed ?? 0);
    return divergesAt <= committed ? divergesAt : [];
  });
  return Math.min(...superseded);
}

function cutAt(resort: LastResort, { member }: Survey, superseded: LogIndex): LastResort {
  const { salvage, last } = resort;
  if (salvage === null || superseded > last.index || superseded <= salvage.committed) return resort;
  const lastEntry = { index: superseded - 1, term: termAt(member, superseded - 1) ?? last.term };
  return { ...resort, last: lastEntry, salvage: { ...salvage, lastEntry } };
}

function asLastResort({ member, evidence: { report } }: Survey, facts: OperatorFacts): LastResort | null {
  if (report.startable.ok) return null;
  if (member.role === 'learner' && facts.allowLearner !== true) return null;
  if (member.role === 'none' && facts.allowRemoved !== true) return null;
  const [{ label }, { salvage }, why] = [member, report, report.startable.reason];
  if (salvage !== undefined) return { label, last: salvage.lastEntry, why, salvage };
  if (storeNamed(report.store).traits.lastResort !== 'snapshot-as-source') return null;
  const newest = report.snapshots.find(({ status }) => status !== 'bad');
  // A state file that serves as the snapshot has no checksum, so it counts only if all of its keys were read.
  const isCheckedState = report.state?.keys != null && report.appliedIndex === newest?.index;
  if (newest === undefined || (newest.status !== 'verified' && !isCheckedState)) return null;
  return { label, last: { term: newest.term, index: newest.index }, why, salvage: null };
}

/**
 * Returns how many of the committed entries this choice would keep. Like the floor gate, this outranks the last term.
 */
function committedIn({ member }: Survey, { last, salvage }: LastResort, floor: Floor): LogIndex {
  const committed = salvage?.committed ?? last.index;
  const term = termAt(member, floor.index);
  const isOther = term !== null && floor.term !== null && term !== floor.term;
  return Math.min(isOther ? committed : last.index, floor.index);
}

/** Returns the ranking with the last resort as the only candidate. */
export function rankResort(ranking: Ranking, { label, salvage }: LastResort): Ranking {
  const lacks = `lacks entry ${salvage?.committed}, which is committed and can be recovered from ${label}`;
  const isResort = ({ member }: Ranking['order'][number]): boolean => member.label === label;
  const order = [
    ...ranking.order.filter(isResort).map((candidate) => ({ ...candidate, disqualified: null })),
    ...ranking.order
      .filter((candidate) => !isResort(candidate))
      .map((candidate) => ({ ...candidate, disqualified: candidate.disqualified ?? lacks })),
  ];
  return { ...ranking, order, source: order[0]?.member ?? null, decidedBy: 'only-candidate' };
}

/** Returns the reason that the ranking shows for the last resort. */
export function describeResort({ last, salvage }: LastResort): string {
  return salvage === null
    ? `the last resort: its log cannot be used, its snapshot at ${last.index} can`
    : `the last resort: it is damaged, and can be rebuilt from ${salvageWords(salvage)}`;
}

export function assessResortLoss(resort: LastResort, question: LossQuestion): LossReport {
  return resort.salvage === null
    ? assessSnapshotOnlyLoss(resort, question)
    : assessSalvageLoss(resort, resort.salvage, question);
}

/**
 * Assesses the loss as if the member held only its intact part. The damage may hide a membership change, so nothing is
 * proven.
 */
function assessSalvageLoss(
  { label, last, why }: LastResort,
  salvage: SalvageReport,
  question: LossQuestion,
): LossReport {
  const { member } = question.source;
  const kept = { ...member, last: member.last.index > last.index ? last : member.last, heldTo: last };
  const loss = assessLoss({
    ...question,
    source: { ...question.source, member: { ...kept, appliedIndex: null } },
    proof: { ...question.proof, proof: 'best-effort' },
    safeTo: salvage.committed,
  });
  return { ...loss, why: `${label} holds the most data, but is damaged: ${why}` };
}

/** Everything after the snapshot is given up, whether or not it is readable, so the loss is always certain. */
function assessSnapshotOnlyLoss(
  { label, last: from, why }: LastResort,
  { source, ranking: { floor } }: LossQuestion,
): LossReport {
  const { member } = source;
  const first = from.index + 1;
  const last = Math.max(member.last.index, member.end.index, floor.index);
  const isKnown = last >= first;
  const other = isSoleVoter(member) ? 'A copy of its data' : 'Another disk';
  const reason = `${label} continues from its snapshot at ${from.index}`;
  return {
    verdict: 'certain',
    proof: 'certain-loss',
    statement: isKnown
      ? describeLost('Entry', first, last, other)(reason)
      : `Everything written after entry ${from.index} is lost: ${reason}. ${other} may still hold it.`,
    why: `no disk can be started with its log, and this snapshot is the newest that is intact. ${label}: ${why}`,
    floor: floor.index,
    safeTo: from.index,
    inDoubt: null,
    // An unreadable log does not show where it ended.
    missing: { from: first, to: isKnown ? last : null },
  };
}
