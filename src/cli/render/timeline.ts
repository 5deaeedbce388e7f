import type { Lane, Timeline } from '../../engine/workflows/inspect/timeline.ts';
import { hang, head } from './screen.ts';
import type { Lines, Style } from './style.ts';
import { termInRuns } from '../../engine/model/member-report.ts';
import { counted } from '../../engine/model/measure-words.ts';

const MOST_COLUMNS = 60;
const SHOWN_SPLITS = 5;

/** The screen of `inspect timeline`: one band per member, and one mark per column. */
export function* timelineLines(timeline: Timeline, context: string, style: Style): Lines {
  const { lanes, splits, elections, terms, electionsPerMinute } = timeline;
  const width = Math.max(6, ...lanes.map((lane) => lane.label.length));
  const scale = chooseScale(timeline, Math.max(20, Math.min(MOST_COLUMNS, style.width - width - 5)));
  yield* head(style, 'TIMELINE', `${counted(terms, 'term')}, ${counted(splits.length, 'split')}`, context);
  if (lanes.length === 0) return;
  yield `  ${'index'.padEnd(width)} ${labels(timeline, scale)}`;
  for (const lane of lanes) yield `  ${lane.label.padEnd(width)} ${band(lane, scale, style)}`;
  for (const split of splits.slice(0, SHOWN_SPLITS)) {
    const sides = split.sides.map((side) => `${side.members.join(', ')} term ${side.term}`).join('; ');
    const text = `split at ${split.index}: ${sides}`;
    const at = width + 3 + position(split.index, scale);
    const fits = at + 2 + text.length <= (style.terminal ? style.width : 100);
    yield style.caution(fits ? `${' '.repeat(at)}^ ${text}` : `${`  ${text} `.padStart(at)}^`);
  }
  const last = elections.findLast((election) => election.at !== null);
  if (electionsPerMinute !== null) {
    const newest = `the last at ${last?.at} (term ${last?.term}, index ${last?.index})`;
    yield* hang(style, '  ', `${counted(elections.length, 'election')}, ${electionsPerMinute} a minute; ${newest}`);
  }
  const digit = lanes.some((lane) => lane.runs.some((run) => run.term > 9)) ? 'last digit of the term' : 'term';
  const marks = 'S snapshot   C membership change   ~ on no other member   x damage';
  yield* hang(style, '  ', style.dim(`digit = ${digit}   ${marks}   ${scale.per} per column`));
}

type Scale = ReturnType<typeof chooseScale>;

/** 1, 2, 5, 10, 20, ... entries per column, so that all fit. */
function chooseScale({ first, last }: Timeline, columns: number) {
  const entries = Math.max(1, last - first + 1);
  for (let power = 1; ; power *= 10)
    for (const per of [power, 2 * power, 5 * power])
      if (Math.ceil(entries / per) <= columns) return { first, per, end: Math.floor((last - first) / per) };
}

function position(index: number, scale: Scale): number {
  return Math.max(0, Math.min(scale.end, Math.round((index - scale.first) / scale.per)));
}

/** The axis: as many notable indexes as there is room for. */
function labels({ first, last, splits, lanes }: Timeline, scale: Scale): string {
  const wanted = [
    first,
    last,
    ...splits.map((split) => split.index),
    ...lanes.map((lane) => lane.last),
    ...lanes.flatMap((lane) => lane.snapshots.slice(-1)),
    ...lanes.flatMap((lane) => lane.damage.map((hole) => hole.from)),
  ].filter((index) => first <= index && index <= last);
  const cells: string[] = [];
  for (const text of new Set(wanted.map(String))) {
    const at = position(Number(text), scale);
    const hasRoom = Array.from({ length: text.length + 2 }).every((_, place) => cells[at - 1 + place] === undefined);
    if (hasRoom) for (const [place, digit] of [...text].entries()) cells[at + place] = digit;
  }
  return Array.from(cells, (cell) => cell ?? ' ').join('');
}

/** A column shows what begins in it: damage, a membership change, a snapshot, else the term of its first entry. */
function band(lane: Lane, { first, per, end }: Scale, style: Style): string {
  const paints = [String, style.command, style.good, style.dim];
  const mark = (from: number): string => {
    const to = from + per - 1;
    const isInside = (index: number): boolean => from <= index && index <= to;
    if (lane.damage.some((hole) => hole.from <= to && from <= hole.to)) return style.bad('x');
    if (lane.changes.some((change) => isInside(change.index))) return style.strong('C');
    if (lane.snapshots.some(isInside)) return style.strong('S');
    if (lane.alone.some((range) => range.from <= from && from <= range.to)) return style.caution('~');
    const term = termInRuns(lane.runs, from) ?? lane.runs.find((run) => isInside(run.first))?.term;
    return term === undefined ? ' ' : (paints[term % 4] ?? String)(String(term % 10));
  };
  return Array.from({ length: end + 1 }, (_, column) => mark(first + column * per))
    .join('')
    .trimEnd();
}
