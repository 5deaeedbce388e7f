import type { DrillObjective, DrillRecord, DrillTimeline } from '../model/drill-record.ts';
import { showDuration } from '../model/measure-words.ts';
import { APPLIED, type KeyFact, type ReportPage, type ReportTile, type Tone } from '../model/report-page.ts';

/** Returns the colour of a verdict. A page never uses colour without the word. */
export function verdictTone(verdict: ReportPage['verdict']): Tone {
  if (verdict === 'PASS' || verdict === 'RECOVERED') return 'good';
  return verdict === 'COULD NOT RUN' || verdict === 'PARTLY RECOVERED' || verdict === APPLIED ? 'caution' : 'bad';
}

/** Shown in place of a figure that could not be measured. */
export const NOT_MEASURED = '–';

export const RTO_TITLE = 'Recovery time (RTO)';
export const RPO_TITLE = 'Data loss (RPO)';

/** The title and unit of each objective, and the sentence for a value that missed its limit. */
const OBJECTIVES: Readonly<
  Record<DrillObjective['name'], { title: string; unit: 'ms' | '%' | 'count'; missed: (value: string) => string }>
> = {
  rtoMs: { title: 'RTO', unit: 'ms', missed: (value) => `The recovery took ${value}` },
  rpoMs: {
    title: 'RPO time',
    unit: 'ms',
    missed: (value) => `The restored state lacks the writes of the last ${value}`,
  },
  rpoLost: { title: 'RPO lost', unit: 'count', missed: (value) => `Acknowledged writes lost: ${value}` },
  rpoDuplicated: { title: 'RPO doubled', unit: 'count', missed: (value) => `Writes applied twice: ${value}` },
  electionMs: { title: 'Election', unit: 'ms', missed: (value) => `Electing a new leader took ${value}` },
  failureRatePercent: { title: 'Failure rate', unit: '%', missed: (value) => `${value} of the requests failed` },
  replicaLag: { title: 'Lag at end', unit: 'count', missed: (value) => `The slowest member lagged ${value} entries` },
};

/** Says in one word whether a figure kept its limit. Empty if it has no limit. */
export function tileWord({ measured, ok }: ReportTile): string {
  if (measured === NOT_MEASURED) return 'not measured';
  return ok === null ? '' : ok ? 'met' : 'missed';
}

/** `Electing a new leader took 1.6 s; the limit is 1 s`. */
export function missedWords(objective: DrillObjective, leaderLoss?: DrillRecord['leaderLoss']): string {
  const { name, measured, limit, isDefault } = objective;
  const title = objectiveTitle(name, leaderLoss);
  const isUsual = name !== 'electionMs' || leaderLoss === undefined;
  const missed = isUsual ? OBJECTIVES[name].missed : (value: string) => `The change of leader took ${value}`;
  const found = measured === null ? `${title} could not be measured` : missed(objectiveValue(name, measured));
  return `${found}; the ${isDefault ? "tool's default " : ''}limit is ${objectiveValue(name, limit)}`;
}

/** A limit in a table: `60 s`, or `60 s (default)` if the operator has not set it. */
export function limitWords(limit: string, isDefault: boolean | undefined): string {
  return isDefault === true ? `${limit} (default)` : limit;
}

/** Says which objectives were missed, and how many were met. */
export function describeObjectives(
  objectives: readonly DrillObjective[],
  leaderLoss?: DrillRecord['leaderLoss'],
): string {
  const missed = objectives.filter((objective) => !objective.ok);
  const others = objectives.length - missed.length;
  const defaults = objectives.filter(({ isDefault }) => isDefault).length;
  const all = others === 2 ? 'Both objectives were' : `All ${others} objectives were`;
  const whose =
    defaults === objectives.length
      ? "No limit was set, so the tool's defaults apply."
      : `${defaults} of the limits ${defaults === 1 ? 'is' : 'are'} the tool's default.`;
  if (missed.length === 0)
    return `${others === 1 ? 'The objective was' : all} met.${defaults === 0 ? '' : ` ${whose}`}`;
  const met = others === 0 ? [] : [`The other ${others} ${others === 1 ? 'was' : 'were'} met.`];
  return [...missed.map((objective) => `${missedWords(objective, leaderLoss)}.`), ...met].join(' ');
}

/** `RTO`, `RPO lost`. A change of leader is called an election only if the old leader could not hand over. */
export function objectiveTitle(name: DrillObjective['name'], leaderLoss?: DrillRecord['leaderLoss']): string {
  if (name === 'electionMs' && leaderLoss !== undefined)
    return leaderLoss === 'graceful' ? 'Handover' : 'Leader change';
  return OBJECTIVES[name].title;
}

/** A measured value or limit of an objective with its unit: `3.8 s`, `0`, `0.4 %`. */
export function objectiveValue(name: DrillObjective['name'], value: number | null): string {
  if (value === null) return 'not measured';
  const { unit } = OBJECTIVES[name];
  if (unit === 'ms') return timeWords(value);
  return `${Number(value.toFixed(2))}${unit === '%' ? ' %' : ''}`;
}

/** Formats a time in the style of a limit: `412 ms`, `3.8 s`, `60 s`, `2 min 5 s`. */
function timeWords(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 120_000) return `${ms < 10_000 ? Number((ms / 1000).toFixed(1)) : Math.round(ms / 1000)} s`;
  return showDuration(ms).replace(/ 0 [a-z]+$/, '');
}

/** Formats the change since the last run in the unit of the measurement: `-0.6 s`, `+14 ms`, `±0`. */
export function changeWords(name: DrillObjective['name'], measured: number, last: number): string {
  const difference = measured - last;
  if (difference === 0) return '±0';
  const sign = difference < 0 ? '-' : '+';
  const size = Math.abs(difference);
  const inSeconds = OBJECTIVES[name].unit === 'ms' && measured >= 1000 && size < 1000;
  return `${sign}${inSeconds ? `${(size / 1000).toFixed(1)} s` : objectiveValue(name, size)}`;
}

/** Formats a point on the timeline with its sign: `−1.2 s`, `0 s`, `+3.8 s`, `+2 min 5 s`. */
export function offsetWords(ms: number): string {
  if (Math.round(ms) === 0) return '0 s';
  return `${ms < 0 ? '−' : '+'}${secondsWords(Math.abs(ms))}`;
}

/** Formats a duration on the timeline. Below ten minutes it uses seconds with one decimal, so that columns line up. */
export function secondsWords(ms: number): string {
  if (ms < 100) return `${Math.round(ms)} ms`;
  return ms < 600_000 ? `${(ms / 1000).toFixed(1)} s` : showDuration(ms);
}

/** Returns the facts that identify a report, beginning with its date and id. */
export function headFacts(page: ReportPage): ReportPage['facts'] {
  return [{ name: 'date', value: page.date }, { name: page.kind, value: page.id }, ...page.facts];
}

/** A key fact as plain text. */
export function keyFactWords({ name, verdict, value, sha256 }: KeyFact): { name: string; value: string } {
  const word = verdict === undefined ? '' : `${verdict.text}. `;
  return { name, value: `${word}${value}${sha256 === undefined ? '' : `, SHA-256 ${sha256}`}`.trim() };
}

const STATEMENT_HEADS: Readonly<Record<ReportPage['kind'], readonly string[]>> = {
  drill: ['What broke', 'What was done', 'What is proven', 'Not tested', 'Objectives'],
  recovery: ['What broke', 'What was done', 'What is proven', 'Not tested', 'What remains'],
};

/** Returns the paragraphs at the top of a report with their headings. The measures follow what was done. */
export function summaryOf({ kind, statement, measures = [] }: ReportPage): ReportPage['facts'] {
  const rows = statement.map((value, at) => ({ name: STATEMENT_HEADS[kind][at] ?? '', value }));
  return rows.toSpliced(2, 0, ...measures);
}

/** Summarises the writes of a run, including the longest gap between acknowledgements. Null if there were none. */
export function writesWords({ writes, bucketMs, counts }: DrillTimeline): string | null {
  if (writes.length === 0) return null;
  const acknowledged = writes.reduce((sum, bucket) => sum + bucket.acknowledged, 0);
  const failed = writes.reduce((sum, bucket) => sum + bucket.failed, 0);
  let [longest, run] = [0, 0];
  // The time before the clients start and after they stop is not a gap.
  const isBusy = (bucket: (typeof writes)[number]): boolean => bucket.acknowledged + bucket.failed > 0;
  for (const bucket of writes.slice(writes.findIndex(isBusy), writes.findLastIndex(isBusy) + 1)) {
    run = bucket.acknowledged === 0 ? run + bucketMs : 0;
    longest = Math.max(longest, run);
  }
  const [made, answered] = counts === undefined ? ['writes', 'acknowledged'] : [counts, 'answered'];
  const pause = `longest stretch without an ${answered} one ${secondsWords(longest)}`;
  return `${acknowledged} ${made} ${answered}, ${failed} failed; ${pause} (in steps of ${secondsWords(bucketMs)})`;
}
