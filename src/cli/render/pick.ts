import { salvageWords } from '../../engine/model/member-report.ts';
import { readableSpans, showSpans } from '../../engine/workflows/inspect/coverage.ts';
import { faultInShort } from '../../engine/workflows/recover/pick/advice.ts';
import type { OperatorFacts } from '../../engine/workflows/recover/pick/facts.ts';
import { contentWords, keepsNoCommit, reachOf } from '../../engine/workflows/recover/pick/loss.ts';
import { FACT_RULES } from '../../engine/workflows/recover/pick/pick-facts.ts';
import type { PickOutcome } from '../../engine/workflows/recover/pick/pick-outcome.ts';
import type { Survey } from '../../engine/workflows/recover/pick/survey.ts';
import { pickBars } from './pick-bars.ts';
import { hang, head, type Paragraph, paragraphs, shortList, shortTable } from './screen.ts';
import type { Lines, Style } from './style.ts';
import type { Column } from './table.ts';
import { displayWidth } from './text.ts';
import { contextOf, counted, healthWords, listOf, lossWords, positionOf, rangeOf } from './words.ts';

export interface PickScreen {
  outcome: PickOutcome;
  facts: OperatorFacts;
  explain: boolean;
  showKey: (key: string) => string;
}

const LABEL_WIDTH = 8;
const UNREAD = { mark: '-', reason: '', disk: undefined, lastEntry: undefined, currentTerm: null, commitFloor: null };

/** `recover pick`: verdict first, then the ranking, the bars, and with `--explain` the reasoning. */
export function* pickScreen(screen: PickScreen, style: Style): Lines {
  const { outcome, explain } = screen;
  const { report, surveys, findings, refused, clusters, isMixed } = outcome;
  const { loss, advice, nothingToRecover: present } = report;
  const source = surveys.find((survey) => survey.member.label === report.source);
  const isCertain = loss.verdict === 'certain';
  // A requested width also applies to a pipe.
  const fitted = { ...style, terminal: true };
  if (present !== undefined) yield* head(fitted, 'NOTHING TO RECOVER', present.statement);
  const words = source && lossWords(style, loss, isCertain ? certainWords(screen, source) : undefined);
  const read = (source ? [source] : surveys).map((survey) => survey.evidence.report);
  const { voters, quorum } = report.quorum;
  const context = contextOf(
    read.filter((disk) => disk.health !== 'unreadable'),
    voters > 0 ? [`${counted(voters, 'voter')}, quorum ${quorum}`] : isMixed ? [`${clusters.length} clusters`] : [],
  );
  yield* head(fitted, source ? `SOURCE ${report.source}` : 'NO SOURCE', words ?? '', context);
  if (surveys.length > 1 || source === undefined) yield* rankingLines(outcome, style);
  yield* pickBars(outcome, explain ? 'all' : 'source', style);
  const facts = findings.filter((finding) => FACT_RULES.some((rule) => rule === finding.rule));
  const isLive = report.preliminary && present === undefined;
  const live = isLive ? 'preliminary: one of these members is running. Stop it and run this command again' : null;
  const meaning = source !== undefined && (isCertain || !explain) ? loss.statement : null;
  const fault = source && !explain && present === undefined ? faultInShort(source) : null;
  const unread = findings.filter(({ rule }) => rule === 'state-not-read').map(({ message }) => message);
  const salvage = outcome.resort?.salvage;
  const list: Paragraph[] = [
    ['Refused', source ? null : (refused ?? ''), style.bad],
    ['You said', facts.map(({ message, fix }) => (fix === null ? message : `${message}. ${fix}`)), style.caution],
    ['Running', source ? live : null, style.caution],
    ['Unread', unread, style.caution],
    ['Meaning', meaning, isCertain ? style.bad : undefined],
    ['Start', fault && `it cannot start unchanged: ${fault}`, style.caution],
    ['Rebuilt', source && salvage ? `from ${salvageWords(salvage)}, as the last resort` : null],
    ...(source && explain ? [...reasoning(screen, source), ...drops(screen, source)] : []),
    ['Advice', source && !explain ? null : advice],
  ];
  yield* paragraphs(style, list, LABEL_WIDTH);
}

/** How much is lost for certain: ` (7 revisions or more)`. */
function certainWords({ facts, outcome }: PickScreen, { evidence }: Survey): string {
  const { missing } = outcome.report.loss;
  const revisions = (facts.seenRevision ?? 0) - (evidence.report.revisionAtEnd ?? Infinity);
  if (revisions > 0) return ` (${counted(revisions, 'revision')} or more)`;
  return missing?.to == null ? '' : ` (${counted(missing.to - missing.from + 1, 'entry', 'entries')} or more)`;
}

function* rankingLines({ report, surveys, unread }: PickOutcome, style: Style): Lines {
  const missing = unread.filter(({ name }) => !report.ranking.some((ranked) => ranked.label === name));
  const rows = [
    ...report.ranking.map((ranked) => ({
      ...ranked,
      mark: ranked.label === report.source ? '*' : ranked.disqualified === null ? String(ranked.rank) : '-',
      disk: surveys.find((survey) => survey.member.label === ranked.label)?.evidence.report,
    })),
    ...missing.map(({ name, dead }) => ({ ...UNREAD, label: name, health: dead ? 'dead' : 'no data' })),
  ];
  const isStored = rows.some((row) => row.disk?.hardState.commitIndex != null);
  const spec: Column<(typeof rows)[number]>[] = [
    { header: '', cell: (row) => row.mark },
    { header: 'MEMBER', cell: ({ mark, label }) => (mark === '*' ? style.strong(label) : label) },
    { header: 'LAST ENTRY', cell: (row) => positionOf(row.lastEntry), align: 'right' },
    { header: 'ENTRIES', cell: ({ disk }) => disk && showSpans(readableSpans(disk)), align: 'right', drop: 2 },
    { header: 'COMMIT', cell: ({ disk }) => disk?.hardState.commitIndex, when: isStored },
    { header: 'MIN COMMIT', cell: (row) => row.commitFloor, when: !isStored },
    { header: 'CURRENT TERM', cell: (row) => (row.health === 'unreadable' ? null : row.currentTerm), drop: 1 },
    { header: 'HEALTH', cell: (row) => healthWords(style, row.health) },
  ];
  const why = { header: 'WHY', cell: (row: { reason: string }) => row.reason };
  const whole = shortTable(style, rows, [...spec, why]);
  if (whole.every((line) => displayWidth(line) <= style.width)) return yield* whole;
  yield* shortTable(style, rows, spec);
  for (const { label, reason } of shortList(style, rows)) if (reason !== '') yield* hang(style, `  ${label}  `, reason);
}

/** The paragraphs of `--explain`: what is committed, what is in doubt, and what cannot be known. */
function reasoning({ outcome, showKey }: PickScreen, { member, evidence }: Survey): Paragraph[] {
  const { loss, quorum } = outcome.report;
  const { label } = member;
  const { doubt } = evidence;
  const { provenBy } = outcome.ranking.floor;
  const by = provenBy.includes(label)
    ? `${label} itself recorded them as committed`
    : `${provenBy.join(', ') || 'you'} proved that they are committed`;
  const revisions = doubt?.from === loss.safeTo + 1 ? doubt.revisions : null;
  const revision = revisions ? `, revision ${revisions.exact ? '' : 'about '}${revisions.before}` : '';
  const safe = loss.safeTo > 0 ? `1-${loss.safeTo}${revision}: ${by}` : 'no entry is known to be committed';
  const unread = outcome.unread.map((voter) => voter.name);
  const isOnly = quorum.voters === 1 && unread.length === 0 && member.role === 'voter';
  const others =
    unread.length > 0 ? `what ${listOf(unread)} agreed on without ${label}` : 'what was agreed on without these disks';
  const range = loss.verdict === 'certain' ? null : loss.inDoubt;
  const what = doubt?.from === range?.from && doubt ? contentWords(doubt, showKey) : null;
  const promised =
    loss.verdict === 'none' ? 'it was never acknowledged to a client' : 'it may have been acknowledged to a client';
  const fate = keepsNoCommit(evidence)
    ? 'Kept: the store has no commit index, and most of these entries were almost certainly committed. --in-doubt drop is almost never right'
    : `Kept: ${promised}; at worst, that keeps a write that no client saw succeed. --in-doubt drop removes it`;
  return [
    loss.verdict === 'none' ? ['Proof', loss.why] : ['Safe', safe],
    ['In doubt', range && `${rangeOf(range)}${what === null ? '' : `: ${what}`}. ${fate}`],
    loss.proof === 'best-effort'
      ? ['Unknown', isOnly ? loss.why : `${others}: ${loss.why}`]
      : ['Why', loss.verdict === 'none' ? null : loss.why],
  ];
}

/** What the other disks hold and the source does not. */
function drops({ outcome, showKey }: PickScreen, source: Survey): Paragraph[] {
  const { label, last } = source.member;
  const reach = reachOf(source) > last.index ? reachOf(source) : 0;
  return outcome.pairs.flatMap(({ a, b, onlyInA, onlyInB }): Paragraph[] => {
    const [other, only] = a === label ? [b, onlyInB] : b === label ? [a, onlyInA] : [null, null];
    const survey = outcome.surveys.find(({ member }) => member.label === other);
    const isRanked = outcome.ranking.order.some((ranked) => ranked.member === survey?.member);
    // An entry below the source's applied index is either part of its state or was never committed.
    const range = only && { from: Math.max(only.from, reach + 1), to: only.to };
    if (range === null || range.from > range.to || survey === undefined || !isRanked) return [];
    const { doubt } = survey.evidence;
    const isWhole = doubt?.from === range.from && doubt.to === range.to;
    const what = (isWhole ? contentWords(doubt, showKey) : null) ?? `${range.to - range.from + 1} entries`;
    // The proof applies only to members with the same history.
    const isProven = outcome.report.loss.proof === 'proven' && survey.isApart !== true;
    const fate = isProven ? 'provably never committed' : 'not in the source';
    return [['Drops', `${other}'s ${range.from}-${range.to}: ${what}, ${fate}`]];
  });
}
