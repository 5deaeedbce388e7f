// The pictures of the history of a period: a calendar of the rehearsals, and the trend of each kind of run.
import type { HistoryMonth, HistoryTrend, Period, Tally } from '../model/history-page.ts';
import { linear, moments } from './chart.ts';
import { capped, type Markup, markup, NOTHING, when } from './markup.ts';
import { limitWords, objectiveValue } from './words.ts';

/** The calendar in units of its view box: the place of the first day, and the size of a day. */
const [WIDTH, FIRST_DAY, DAY_WIDTH, ROW] = [960, 82, 28, 22];
/** The tooltip of a day lists at most this many runs. */
const MOST_RUNS = 24;
/** Each kind of day has a sign as well as a colour, so that it can be told in greyscale. */
const DAYS = {
  pass: { sign: '', word: 'passed' },
  fail: { sign: '×', word: 'one or more failed' },
  unfinished: { sign: '?', word: 'one or more could not run' },
  none: { sign: '', word: 'no rehearsal' },
} as const;

function classify(tally: Tally): keyof typeof DAYS {
  if (tally.fail > 0) return 'fail';
  if (tally['could-not-run'] > 0) return 'unfinished';
  return tally.pass > 0 ? 'pass' : 'none';
}

function drawDay(kind: keyof typeof DAYS, x: number, y: number, sign: string = DAYS[kind].sign): Markup {
  const text = when(sign !== '', () => markup`<text x="${x + 12}" y="${y + 13}" text-anchor="middle">${sign}</text>`);
  return markup`<rect class="d-${kind}" x="${x}" y="${y}" width="24" height="18" rx="3"/>${text}`;
}

/** One row for each month, and one cell for each day. */
export function calendarChart(months: readonly HistoryMonth[]): Markup {
  const left = (day: number): number => FIRST_DAY + (day - 1) * DAY_WIDTH;
  const numbers = [1, 5, 10, 15, 20, 25, 30].map(
    (day) => markup`<text class="tick" x="${left(day) + 12}" y="12" text-anchor="middle">${day}</text>`,
  );
  const rows = months.map(({ name, days }, at) => {
    const y = (at + 1) * ROW - 2;
    const cells = days.map(({ day, tally, runs }) => {
      const kind = classify(tally);
      const more = runs.length > MOST_RUNS ? `; and ${runs.length - MOST_RUNS} more` : '';
      const title = `${name}-${String(day).padStart(2, '0')}: ${runs.slice(0, MOST_RUNS).join('; ') || DAYS.none.word}${more}`;
      const count = kind === 'pass' && tally.pass > 1 ? String(tally.pass) : undefined;
      return markup`<g><title>${title}</title>${drawDay(kind, left(day), y, count)}</g>`;
    });
    return markup`<text class="lane" x="0" y="${y + 13}">${name}</text>${cells}\n`;
  });
  const legend = (Object.keys(DAYS) as (keyof typeof DAYS)[]).map(
    (kind) =>
      markup`<li><svg class="key calendar" viewBox="-1 -1 26 20" aria-hidden="true">${drawDay(kind, 0, 0)}</svg>${DAYS[kind].word}</li>`,
  );
  return markup`<figure><div class="scroll">
<svg class="chart calendar" viewBox="0 0 ${WIDTH} ${(months.length + 1) * ROW}" role="group" aria-label="The rehearsals of each day, also counted in the table below">
${numbers}${rows}</svg></div><ul class="legend">${legend}<li>a number: how many passed</li></ul></figure>`;
}

const [TREND_WIDTH, LEFT, RIGHT, TOP, BOTTOM] = [440, 78, 430, 10, 116];
/** With more points than these, only the line and the runs that failed are drawn. */
const MOST_DOTS = 40;

/** The recovery time of one kind of run. Its limit is drawn if that does not flatten the line. */
export function trendChart({ name, points }: HistoryTrend, { fromMs, toMs }: Period): Markup {
  const show = (ms: number): string => objectiveValue('rtoMs', ms);
  const slowestMs = points.reduce((most, { rtoMs }) => Math.max(most, rtoMs), 1);
  const { limitMs = null, isDefault, rtoMs: lastMs = 0 } = points.at(-1) ?? {};
  const shownLimitMs = limitMs !== null && limitMs <= 4 * slowestMs ? limitMs : null;
  const topMs = 1.1 * Math.max(slowestMs, shownLimitMs ?? 0);
  const [x, y] = [linear(fromMs, toMs, LEFT, RIGHT), linear(0, topMs, BOTTOM, TOP)];
  const levels = moments(0, topMs);
  const grid = levels
    .filter((_, at) => at % Math.ceil(levels.length / 4) === 0)
    .map(
      (ms) => markup`<path class="grid" d="M${LEFT} ${y(ms)}H${RIGHT}"/>
<text class="tick" x="${LEFT - 8}" y="${y(ms) + 4}" text-anchor="end">${ms === 0 ? '0' : show(ms)}</text>`,
    );
  const dots = capped(
    points.length > MOST_DOTS ? points.filter(({ verdict }) => verdict !== 'pass') : points,
    MOST_DOTS,
  ).map(
    ({ id, atMs, rtoMs, verdict }) =>
      markup`<g><title>${id}: ${show(rtoMs)}, ${verdict}</title><circle class="dot ${verdict}" cx="${x(atMs)}" cy="${y(rtoMs)}" r="4"/></g>`,
  );
  const day = (atMs: number, anchor: string): Markup =>
    markup`<text class="tick" x="${x(atMs)}" y="${BOTTOM + 18}" text-anchor="${anchor}">${new Date(atMs).toISOString().slice(0, 10)}</text>`;
  const limit = limitMs === null ? 'no limit' : `limit ${limitWords(show(limitMs), isDefault)}`;
  const summary = `${points.length} runs: first ${show(points[0]?.rtoMs ?? 0)}, last ${show(lastMs)}, slowest ${show(slowestMs)}; ${limit}`;
  return markup`<figure><h3>${name}</h3><p class="change">${summary}</p>
<svg class="chart trend" viewBox="0 0 ${TREND_WIDTH} ${BOTTOM + 24}" role="img" aria-label="${name}, ${summary}">${grid}
${shownLimitMs === null ? NOTHING : markup`<path class="bound" d="M${LEFT} ${y(shownLimitMs)}H${RIGHT}"/>`}
<path class="line" d="M${points.map(({ atMs, rtoMs }) => `${x(atMs)} ${y(rtoMs)}`).join('L')}"/>${dots}
${day(fromMs, 'start')}${day(toMs - 1, 'end')}</svg></figure>`;
}
