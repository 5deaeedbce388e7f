import type { DrillTimeline, LaneState } from '../model/drill-record.ts';
import { capped, type Markup, markup, round, when } from './markup.ts';
import { offsetWords, secondsWords, writesWords } from './words.ts';
import { NO_SERVICE } from '../model/drill-names.ts';

/** The layout in units of the view box, with names to the left of the timeline. It is legible at a width of 178 mm. */
const [WIDTH, LEFT, RIGHT] = [960, 180, 948];
/** The height of a lane, the height of the marks above the first lane, and the width of a mark. */
const [LANE, TOP, MARK] = [27, 40, 22];
/** A lane shows only its longest bars, and the writes are merged into a limited number of columns. */
const [MAX_BARS, MAX_COLUMNS] = [40, 400];
const MAX_PHASE_LANES = 16;

/**
 * The height of a member's bar, in the order of the legend. The less a member does for the cluster, the lower its bar,
 * so that the states can be told apart in greyscale too.
 */
const HEIGHTS: Readonly<Record<LaneState, number>> = { leader: 22, voter: 16, learner: 11, rebuilding: 6, down: 2 };

type Scale = (value: number) => number;

/** A row of intervals: outages, phases, or the states of a member. */
interface Lane {
  name: string;
  bars: { fromMs: number; toMs: number; word: string; cssClass: string; height: number }[];
}

/** Draws the timeline. Each bar has a tooltip, and the tables below the chart repeat the same facts. */
export function timelineChart(timeline: DrillTimeline): Markup {
  const x = linear(timeline.fromMs, timeline.toMs, LEFT, RIGHT);
  const lanes = buildLanes(timeline);
  const end = TOP + lanes.length * LANE;
  const bottom = end + (timeline.writes.length > 0 ? 108 : 0);
  const top = timeline.ticks.length > 0 ? 0 : TOP - 4;
  return markup`<figure><div class="scroll">
<svg class="chart" viewBox="0 ${top} ${WIDTH} ${bottom + 40 - top}" role="group" aria-label="Time line, also in the tables below">
${timeAxis(timeline, x, bottom)}${marks(timeline, x, bottom)}
${lanes.map((lane, at) => laneRow(lane, x, TOP + at * LANE))}
${when(timeline.writes.length > 0, () => writesRow(timeline, x, end))}
</svg></div>${legend(timeline)}</figure>`;
}

/** Returns a linear scale that clamps values outside its domain. */
export function linear(from: number, to: number, low: number, high: number): Scale {
  const length = to > from ? to - from : 1;
  return (value) => round(low + Math.min(1, Math.max(0, (value - from) / length)) * (high - low));
}

function durationMs({ fromMs, toMs }: { fromMs: number; toMs: number }): number {
  return toMs - fromMs;
}

function buildLanes({ brackets, phases, lanes }: DrillTimeline): Lane[] {
  // With nothing else to draw, each phase has room for its name and its length.
  if (brackets.length + lanes.length === 0 && phases.length <= MAX_PHASE_LANES)
    return phases.map((bar) => ({
      name: bar.name,
      bars: [
        {
          ...bar,
          cssClass: bar.ok ? 'stage' : 'outage',
          height: 18,
          word: `${secondsWords(durationMs(bar))}${bar.ok ? '' : ', failed'}`,
        },
      ],
    }));
  const outages = [...new Set(brackets.map((bracket) => bracket.name))].map((name) => {
    const all = brackets.filter((bracket) => bracket.name === name);
    const cssClass = name === NO_SERVICE ? 'outage' : 'bracket';
    return {
      name: `${name} ${secondsWords(all.reduce((sum, bracket) => sum + durationMs(bracket), 0))}`,
      bars: all.map((bar) => ({ ...bar, cssClass, height: 16, word: `${bar.fromEvent} → ${bar.toEvent}` })),
    };
  });
  const steps = phases.map((bar) => ({
    ...bar,
    cssClass: bar.ok ? 'phase' : 'phase failed',
    height: 22,
    word: bar.name,
  }));
  const members = lanes.map(({ member, spans }) => ({
    name: member,
    bars: spans.map((bar) => ({ ...bar, cssClass: `s-${bar.state}`, height: HEIGHTS[bar.state], word: bar.state })),
  }));
  return [
    ...capped(outages, 6),
    ...(steps.length > 0 ? [{ name: 'phases', bars: steps }] : []),
    ...capped(members, 12),
  ];
}

/** A bar's label is drawn inside it, or after it if there is a gap. A label that fits in neither place is left out. */
function laneRow({ name, bars }: Lane, x: Scale, y: number): Markup {
  const shortest = bars.map(durationMs).sort((a, b) => b - a)[MAX_BARS] ?? 0;
  const shown = capped(bars, MAX_BARS, (bar) => durationMs(bar) > shortest);
  const pieces = shown.map((bar, at) => {
    const [from, to] = [x(bar.fromMs), x(bar.toMs)];
    const needed = bar.word.length * 7 + 14;
    const start = needed <= to - from ? from : to;
    const fits = start + needed <= (start === from ? to : x(shown[at + 1]?.fromMs ?? Infinity));
    const stretch = `from ${offsetWords(bar.fromMs)} to ${offsetWords(bar.toMs)}, ${secondsWords(durationMs(bar))}`;
    return markup`<g><title>${name}: ${bar.word} ${stretch}</title>
${rect(bar.cssClass, from, y + 11, Math.max(1, round(to - from - 1)), bar.height)}
${when(fits, () => markup`<text class="word" x="${start + 7}" y="${y + 15}">${bar.word}</text>`)}</g>`;
  });
  const label = name.length > 24 ? `${name.slice(0, 23)}…` : name;
  return markup`<text class="lane" x="${LEFT - 10}" y="${y + 15}" text-anchor="end">${label}</text>${pieces}`;
}

function rect(cssClass: string, x: number, middle: number, width: number, height: number): Markup {
  return markup`<rect class="${cssClass}" x="${x}" y="${middle - height / 2}" width="${width}" height="${height}" rx="2"/>`;
}

/** Draws the numbered marks of commands and faults. Crowded marks are spread out, each with a line to its time. */
function marks(timeline: DrillTimeline, x: Scale, bottom: number): Markup {
  const ticks = capped(timeline.ticks, 24, (tick) => tick.kind === 'fault').sort(
    (a, b) => a.atMs - b.atMs || a.n - b.n,
  );
  const places = spreadOut(ticks.map((tick) => x(tick.atMs)));
  const pieces = ticks.map(({ n, kind, atMs, label, step }, at) => {
    const middle = round(places[at] ?? 0);
    const end = kind === 'fault' ? bottom : TOP;
    const piece = markup`<g><title>${n}: ${kind} at ${offsetWords(atMs)}: ${label}</title>
<path class="stem ${kind}" d="M${middle} 12L${x(atMs)} ${TOP - 5}V${end}"/>${mark(kind, middle)}
<text class="n ${kind}" x="${middle}" y="16" text-anchor="middle">${n}</text></g>`;
    return step === null ? piece : markup`<a href="#step-${step}">${piece}</a>`;
  });
  return markup`${pieces}`;
}

/** Moves the positions as little as possible so that the marks do not overlap. */
function spreadOut(wanted: readonly number[]): number[] {
  const places = [...wanted];
  for (let at = 1; at < places.length; at += 1) places[at] = Math.max(places[at] ?? 0, (places[at - 1] ?? 0) + MARK);
  for (let at = places.length - 1; at >= 0; at -= 1)
    places[at] = Math.min(places[at] ?? 0, (places[at + 1] ?? RIGHT + MARK) - MARK);
  return places;
}

/** A diamond for a fault, a circle for a command. */
function mark(kind: 'fault' | 'command', x: number): Markup {
  return kind === 'fault'
    ? markup`<path class="mark fault" d="M${x} 1l11 11l-11 11l-11 -11Z"/>`
    : markup`<circle class="mark command" cx="${x}" cy="12" r="9"/>`;
}

/** Draws the acknowledged writes per second as an area, and the failed ones as red ticks below it. */
function writesRow(timeline: DrillTimeline, x: Scale, top: number): Markup {
  const { writes, bucketMs, counts = 'writes' } = timeline;
  const size = Math.ceil(writes.length / MAX_COLUMNS);
  const columns = Array.from({ length: Math.ceil(writes.length / size) }, (_, at) => {
    const part = writes.slice(at * size, (at + 1) * size);
    const sum = (what: 'acknowledged' | 'failed'): number => part.reduce((total, bucket) => total + bucket[what], 0);
    const [from, to] = [x(part[0]?.atMs ?? 0), x((part.at(-1)?.atMs ?? 0) + bucketMs)];
    return { from, to, perSecond: (sum('acknowledged') * 1000) / (part.length * bucketMs), failed: sum('failed') };
  });
  const most = Math.max(1, Math.ceil(columns.reduce((max, column) => Math.max(max, column.perSecond), 0)));
  const base = top + 90;
  const y = linear(0, most, base, top + 8);
  const area = columns.map((column) => `H${column.from}V${y(column.perSecond)}H${column.to}`).join('');
  const failed = columns
    .filter((column) => column.failed > 0)
    .map(({ from, to }) => `M${(from + to) / 2} ${base + 3}v11`);
  return markup`<g><title>${writesWords(timeline) ?? ''}</title>
<path class="area" d="M${columns[0]?.from ?? LEFT} ${base}${area}V${base}Z"/><path class="lost" d="${failed.join('')}"/>
<text class="tick" x="${LEFT - 10}" y="${top + 14}" text-anchor="end">${most} ${counts}/s</text>
<text class="tick" x="${LEFT - 10}" y="${base + 4}" text-anchor="end">0</text></g>`;
}

const STEPS_MS = [
  1, 5, 20, 100, 500, 1000, 2000, 5000, 10_000, 30_000, 60_000, 300_000, 900_000, 3_600_000, 14_400_000,
];

/** Returns about ten round times in a range, which always include zero if the range does. */
export function moments(fromMs: number, toMs: number): number[] {
  const tenth = Math.max(1, toMs - fromMs) / 10;
  const step = STEPS_MS.find((length) => length >= tenth) ?? Math.ceil(tenth / 86_400_000) * 86_400_000;
  const first = Math.ceil(fromMs / step);
  return Array.from({ length: Math.floor(toMs / step) - first + 1 }, (_, at) => (first + at) * step);
}

/** Draws the time axis, relative to the event at zero, whose line is emphasised. */
function timeAxis({ fromMs, toMs, zeroIs }: DrillTimeline, x: Scale, y: number): Markup {
  const all = moments(fromMs, toMs).map((at) => {
    const text = at === 0 ? '0' : offsetWords(at).replace('.0 s', ' s');
    return markup`<path class="grid${when(at === 0, () => markup` now`)}" d="M${x(at)} ${TOP}V${y + 4}"/>
<text class="tick" x="${x(at)}" y="${y + 16}" text-anchor="${x(at) > RIGHT - 16 ? 'end' : 'middle'}">${text}</text>`;
  });
  // Near an edge, the label begins or ends at the line instead of being centred on it.
  const anchor = x(0) < LEFT + 130 ? 'start' : x(0) > RIGHT - 130 ? 'end' : 'middle';
  return markup`${all}<text class="zero" x="${x(0)}" y="${y + 33}" text-anchor="${anchor}">0 = ${zeroIs}</text>`;
}

/** Explains the kinds of bars and marks that the chart uses. */
function legend({ lanes, ticks, writes, counts = 'writes' }: DrillTimeline): Markup {
  const used = new Set(lanes.flatMap((lane) => lane.spans.map((span) => span.state)));
  const states = (Object.keys(HEIGHTS) as LaneState[]).filter((state) => used.has(state));
  const kinds = (['fault', 'command'] as const).filter((kind) => ticks.some((tick) => tick.kind === kind));
  const hasFailed = writes.some((bucket) => bucket.failed > 0);
  const key = (word: string, piece: Markup): Markup =>
    markup`<li><svg class="key" viewBox="0 0 42 24" aria-hidden="true">${piece}</svg>${word}</li>`;
  return markup`<ul class="legend">${states.map((state) => key(state, rect(`s-${state}`, 1, 12, 40, HEIGHTS[state])))}
${kinds.map((kind) => key(kind, mark(kind, 21)))}
${when(hasFailed, () => key(`failed ${counts}`, markup`<path class="lost" d="M13 4v16M21 4v16M29 4v16"/>`))}</ul>`;
}
