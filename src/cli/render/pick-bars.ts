import type { PairComparison } from '../../engine/workflows/recover/pick/divergence.ts';
import type { PickOutcome } from '../../engine/workflows/recover/pick/pick-outcome.ts';
import type { Survey } from '../../engine/workflows/recover/pick/survey.ts';
import type { Lines, Style } from './style.ts';

/** A part of a log drawn as a bar: `1 ==== safe ==== 554`. */
interface Part {
  from?: number;
  /** Equal to `from` for a single entry, absent for an open end. */
  to?: number | null;
  /** `=` known, `~` in doubt, `-` never committed, `x` lost, `?` unknown. */
  fill: '=' | '~' | '-' | 'x' | '?';
  /** Its label, optionally followed by a shorter one for narrow screens. */
  texts: readonly string[];
  /** Fill characters on each side of the text when there is room. */
  half: number;
}

const BETWEEN = ' | ';
const MOST_WIDTH = 100;
/** The combinations of label and fill length to try, the most informative first. */
const SIZES = [0, 1, 2].flatMap((wording) => [1, 0.75, 0.5, 0.25, 0].map((scale) => ({ wording, scale })));

/** Draws two logs as bars if they diverge. Otherwise draws the source's log, divided by what is known about it. */
export function* pickBars(outcome: PickOutcome, which: 'all' | 'source', style: Style): Lines {
  const { loss, source: label } = outcome.report;
  const source = outcome.surveys.find((survey) => survey.member.label === label);
  if (source === undefined || label === null) return;
  const isRanked = (name: string): boolean => outcome.ranking.order.some((ranked) => ranked.member.label === name);
  const parting = outcome.pairs
    .filter(({ a, b }) => (a === label || b === label) && isRanked(a) && isRanked(b))
    .find((pair) => pair.divergesAt !== null && pair.commonPrefixEnd !== null && pair.reordered.length === 0);
  const other = outcome.surveys.find(
    (survey) => survey !== source && [parting?.a, parting?.b].includes(survey.member.label),
  );
  if (which === 'all' && parting !== undefined && other !== undefined)
    yield* bars([source, other], partingParts([source, other], parting, loss.proof === 'proven'), style);
  else if (loss.verdict !== 'none' || loss.inDoubt) yield* bars([source], [knownParts(outcome, source)], style);
}

/** Draws all bars at the same scale, so that their common part lines up. */
function* bars(surveys: readonly Survey[], rows: readonly Part[][], style: Style): Lines {
  const paint = { '=': style.good, '~': style.caution, '-': String, x: style.bad, '?': style.caution };
  const labels = surveys.map((survey) => survey.member.label);
  const indent = 4 + Math.max(...labels.map((label) => label.length));
  const sizes = SIZES.map((size) => rows.map((parts) => parts.map((part) => partText(part, size))));
  const fits = (bar: string[]): boolean => bar.join(BETWEEN).length <= Math.min(style.width, MOST_WIDTH) - indent;
  const drawn = sizes.find((all) => all.every(fits)) ?? sizes.at(-1) ?? [];
  for (const [at, texts] of drawn.entries()) {
    const painted = texts.map((text, part) => paint[rows[at]?.[part]?.fill ?? '-'](text));
    yield `  ${(labels[at] ?? '').padEnd(indent - 2)}${painted.join(BETWEEN)}`;
  }
  const shared = drawn[0]?.[0]?.length ?? 0;
  if (rows.length > 1) yield `${' '.repeat(indent + shared + BETWEEN.length)}^ the logs diverge here`;
}

function partText({ from, to, fill, texts, half }: Part, { wording, scale }: (typeof SIZES)[number]): string {
  const side = (fill === '?' ? '? ' : fill).repeat(Math.max(1, Math.round(half * scale))).trimEnd();
  const text = wording === 2 ? '' : (texts[wording] ?? texts[0] ?? '');
  const isSingle = from !== undefined && from === to;
  const body = text === '' ? side : isSingle ? `${fill} ${text}` : `${side} ${text} ${side}`;
  return [from ?? [], body, isSingle ? [] : (to ?? [])].flat().join(' ');
}

/** `safe | in doubt | lost | unknown` of the source alone. */
function knownParts({ report: { loss }, unread }: PickOutcome, { member }: Survey): Part[] {
  const { safeTo, inDoubt, missing, proof } = loss;
  const first = member.runs[0]?.first ?? member.snapshot?.index ?? 1;
  const after = { from: Math.max(safeTo, inDoubt?.to ?? 0) + 1 };
  const entries = inDoubt?.entries ?? 0;
  const doubt = entries === 1 ? 'in doubt' : `in doubt, ${entries} entries`;
  const names = unread.map((voter) => voter.name).join(', ');
  const others = names === '' ? 'unknown' : `only ${names} could tell`;
  const parts: (Part | null)[] = [
    safeTo < first ? null : { from: first, to: safeTo, fill: '=', texts: ['safe'], half: 12 },
    inDoubt && { ...inDoubt, fill: '~', texts: [doubt, 'in doubt'], half: Math.min(6, 1 + Math.floor(entries / 4)) },
    proof === 'certain-loss' ? { ...after, ...missing, fill: 'x', texts: ['lost'], half: 5 } : null,
    proof === 'certain-loss' ? { fill: '?', texts: [], half: 3 } : null,
    proof === 'bounded' ? missing && { ...missing, fill: '?', texts: ['may be missing', 'missing?'], half: 3 } : null,
    proof === 'best-effort' ? { ...after, fill: '?', texts: [others, 'unknown'], half: 3 } : null,
  ];
  return parts.flatMap((part) => part ?? []);
}

/** Two logs, each divided at the index where they diverge. */
function partingParts(surveys: readonly [Survey, Survey], pair: PairComparison, isProven: boolean): Part[][] {
  const [{ evidence }] = surveys;
  const [shared, at] = [pair.commonPrefixEnd ?? 0, pair.divergesAt ?? 0];
  const first = Math.max(...surveys.map(({ member }) => member.runs[0]?.first ?? 1));
  const longest = Math.max(...surveys.map(({ member }) => member.last.index)) - at + 1;
  const term = `term ${evidence.log.runs.find((run) => run.first <= shared && run.last >= shared)?.term ?? '?'}`;
  return surveys.map(({ member }, row) => {
    const own = `term ${pair.a === member.label ? pair.aTerm : pair.bTerm}`;
    const fate = row === 0 ? own : `${own}, ${isProven ? 'never committed' : 'other branch'}`;
    const half = Math.max(2, Math.round((7 * (member.last.index - at + 1)) / longest));
    return [
      { from: first, to: shared, fill: '=', texts: [term], half: 8 },
      { from: at, to: member.last.index, fill: row === 0 ? '=' : '-', texts: [fate, own], half },
    ];
  });
}
