import type { DrillTimeline, ReportHost } from '../model/drill-record.ts';
import { showTime, counted } from '../model/measure-words.ts';
import type { ReportPage, Tone } from '../model/report-page.ts';
import {
  limitWords,
  NOT_MEASURED,
  objectiveTitle,
  objectiveValue,
  offsetWords,
  secondsWords,
  writesWords,
} from './words.ts';

/** A piece of text in a table. */
export interface Cell {
  text: string;
  tone?: Tone;
  /** Details, shown in smaller type. */
  note?: string;
  isCode?: boolean;
  /** The step of this report that the cell links to. */
  step?: number | null;
  /** The fraction of a limit that was used, drawn as a bar. */
  ratio?: number | null;
}

export interface Table {
  kind: 'table';
  name: string;
  head: string[];
  /** Which columns hold numbers. */
  numbers: number[];
  rows: (string | Cell)[][];
  /** The plural noun for the rows, as in `and 12 more steps`. */
  of: string;
  /** The maximum number of rows on an HTML page. */
  most: number;
  /** If it is set, a screen shows only these words until the reader unfolds the table. */
  folded?: string;
}

export type Block =
  | Table
  | { kind: 'text'; text: string }
  | { kind: 'facts'; facts: { name: string; value: string }[] }
  | { kind: 'lines'; title: string | null; text: string };

/** A section of a report, independent of the output format. */
export interface Section {
  id: string;
  title: string;
  blocks: Block[];
}

export const good = (text: string): Cell => ({ text, tone: 'good' });
export const bad = (text: string): Cell => ({ text, tone: 'bad' });
export const caution = (text: string): Cell => ({ text, tone: 'caution' });

/** The maximum number of states that a member's row lists. */
const MOST_SPANS = 10;
/** A table that can be folded away has room for more rows. */
const MOST_FOLDED = 200;

/** Returns the sections of a report that are not empty, in reading order. */
export function buildSections(page: ReportPage): Section[] {
  const sections: Section[] = [
    { id: 'hosts', title: 'Hosts', blocks: [hosts(page)] },
    { id: 'timeline', title: 'Timeline', blocks: page.timeline === null ? [] : timeline(page.timeline, page) },
    { id: 'objectives', title: 'Objectives', blocks: [objectives(page)] },
    { id: 'decision', title: 'Decision', blocks: [{ kind: 'lines', title: null, text: page.decision.join('\n') }] },
    { id: 'steps', title: 'Steps', blocks: [steps(page), events(page)].map((all) => foldUnlessFailed(all, page)) },
    { id: 'checks', title: 'Checks', blocks: checks(page) },
    { id: 'follow-ups', title: 'Follow-ups', blocks: [followUps(page)] },
    { id: 'trend', title: 'Trend', blocks: page.trend === null ? [] : trend(page.trend) },
    { id: 'provenance', title: 'Provenance', blocks: provenance(page) },
    { id: 'sign-off', title: 'Sign-off', blocks: [signOff(page.kind === 'drill' ? 'run by' : 'recovered by')] },
  ];
  return withoutEmpty(sections);
}

export function withoutEmpty(sections: readonly Section[]): Section[] {
  return sections
    .map((section) => ({ ...section, blocks: section.blocks.filter((block) => !isEmpty(block)) }))
    .filter((section) => section.blocks.length > 0);
}

function isEmpty(block: Block): boolean {
  if (block.kind === 'table') return block.rows.length === 0;
  return block.kind === 'facts' ? block.facts.length === 0 : block.text === '';
}

export function table(
  name: string,
  of: string,
  head: string[],
  numbers: number[],
  rows: Table['rows'],
  most = 40,
): Table {
  return { kind: 'table', name, of, head, numbers, rows, most };
}

export function hasFailed(row: readonly (string | Cell)[]): boolean {
  return row.some((cell) => typeof cell !== 'string' && cell.tone === 'bad');
}

/** A step that has failed is understood only among the others. */
function foldUnlessFailed(steps: Table, { isFolded }: ReportPage): Table {
  if (isFolded !== true) return steps;
  const whole = { ...steps, most: MOST_FOLDED };
  return steps.rows.some(hasFailed)
    ? whole
    : { ...whole, folded: `${counted(steps.rows.length, steps.of.slice(0, -1))}, none failed` };
}

function timeline(given: DrillTimeline, page: ReportPage): Block[] {
  const times = ({ fromMs, toMs }: { fromMs: number; toMs: number }): string[] => [
    offsetWords(fromMs),
    offsetWords(toMs),
    secondsWords(toMs - fromMs),
  ];
  const stretches = [
    ...given.brackets.map((bracket) => [
      { text: bracket.name, note: `${bracket.fromEvent} → ${bracket.toEvent}` },
      ...times(bracket),
    ]),
    ...given.phases.map((phase) => [phase.ok ? phase.name : bad(`${phase.name}: failed`), ...times(phase)]),
  ];
  const ticks = given.ticks.map((tick) => [
    String(tick.n),
    offsetWords(tick.atMs),
    tick.kind === 'fault' ? bad('fault') : 'command',
    { text: tick.label, step: tick.step },
  ]);
  const words = writesWords(given);
  const lanes = [
    ...given.lanes.map(({ member, spans }) => {
      const states = spans.map((span) => `${span.state} ${offsetWords(span.fromMs)} to ${offsetWords(span.toMs)}`);
      const more = states.length > MOST_SPANS ? `, and ${states.length - MOST_SPANS} more` : '';
      return [member, `${states.slice(0, MOST_SPANS).join(', ')}${more}`];
    }),
    ...(words === null ? [] : [[given.counts ?? 'writes', words]]),
  ];
  return [
    { kind: 'text', text: `Times are relative to ${given.zeroAt} (${given.zeroIs}).` },
    foldUnlessFailed(table('stretches', 'periods', ['period', 'from', 'to', 'length'], [1, 2, 3], stretches, 24), page),
    table('ticks', 'commands and faults', ['no.', 'at', 'kind', 'what'], [0, 1], ticks, 24),
    table('lanes', 'members', ['member', 'states'], [], lanes, 12),
  ];
}

function objectives(page: ReportPage): Table {
  const rows = page.objectives.map((objective) => [
    objectiveTitle(objective.name, page.leaderLoss),
    limitWords(objectiveValue(objective.name, objective.limit), objective.isDefault),
    objectiveValue(objective.name, objective.measured),
    objective.ok ? good('met') : bad('MISSED'),
    `${objective.from} → ${objective.to}`,
    objective.clock,
  ]);
  const head = ['objective', 'limit', 'measured', '', 'from → to', 'clock'];
  return table('objectives', 'objectives', head, [1, 2], rows);
}

function steps(page: ReportPage): Table {
  const rows = page.steps.map((step) => [
    String(step.n),
    offsetWords(step.atMs),
    secondsWords(step.durationMs),
    { text: step.command, isCode: true },
    String(step.exit),
    step.by === 'hand' ? 'by hand' : 'automatic',
    step.ok ? good('ok') : bad('FAIL'),
  ]);
  return table('steps', 'steps', ['no.', 'start', 'took', 'command', 'exit', 'run', ''], [0, 1, 2, 4], rows);
}

/** A column that is empty for every host is left out. */
function hosts({ hosts: all = [] }: ReportPage): Table {
  const columns: [string, (host: ReportHost) => (string | null)[]][] = [
    ['host', ({ host }) => [host]],
    ['member', ({ member, version }) => [member, version]],
    ['address', ({ address, dataDir }) => [address, dataDir]],
    ['at the beginning', ({ found }) => [found]],
    ['part', ({ role }) => [role]],
  ];
  const shown = columns.filter(([, read]) => all.some((host) => read(host).some((text) => text !== null)));
  const rows = all.map((host) =>
    shown.map(([, read]): Cell => {
      const [text, note] = read(host);
      return { text: text ?? '-', ...(note == null ? {} : { note }) };
    }),
  );
  return table(
    'hosts',
    'hosts',
    shown.map(([name]) => name),
    [],
    rows,
  );
}

function events({ events: all = [] }: ReportPage): Table {
  const words = { done: good('ok'), skipped: caution('skipped'), failed: bad('FAIL'), interrupted: bad('interrupted') };
  const isOneDay = new Set(all.map(({ at }) => showTime(at).slice(0, 10))).size === 1;
  const rows = all.map(({ at, durationMs, host, what, status, detail }) => [
    showTime(at).slice(isOneDay ? 11 : 0, 19),
    durationMs === null ? '-' : secondsWords(durationMs),
    host ?? '-',
    { text: what, ...(detail === '' ? {} : { note: detail }) },
    words[status],
  ]);
  return table('events', 'steps', ['time (UTC)', 'took', 'host', 'step', ''], [1], rows, 60);
}

function checks({ checks: all, isFolded }: ReportPage): Block[] {
  const count = (ok: boolean | null): number => all.filter((check) => check.ok === ok).length;
  const notRun = count(null) === 0 ? '' : `, ${count(null)} not run`;
  const rows = all.map(({ name, ok, detail }) => [
    ok === null ? caution('not run') : ok ? good('ok') : bad('FAIL'),
    name,
    detail === '' ? '-' : detail,
  ]);
  const list = (shown: Table['rows']): Table => table('checks', 'checks', ['', 'check', 'found'], [], shown);
  if (isFolded !== true)
    return [
      { kind: 'text', text: all.length === 0 ? '' : `${count(true)} of ${all.length} passed${notRun}` },
      list(rows),
    ];
  const passed = rows.filter((_, at) => all[at]?.ok === true);
  return [
    list(rows.filter((row) => !passed.includes(row))),
    { ...list(passed), most: MOST_FOLDED, folded: `${counted(passed.length, 'check')} passed` },
  ];
}

function followUps(page: ReportPage): Table {
  const rows = page.followUps.map((followUp) => [
    followUp.id,
    followUp.text,
    followUp.owner ?? caution('no owner'),
    followUp.due ?? '-',
    counted(followUp.ageDays, 'day'),
    { text: followUp.state, ...(followUp.fate === null ? {} : { note: followUp.fate }) },
  ]);
  return table('follow-ups', 'follow-ups', ['id', 'what', 'owner', 'due', 'age', 'state'], [4], rows, 16);
}

function trend({ points, scenarios, quarters, cells }: NonNullable<ReportPage['trend']>): Block[] {
  const words = { pass: good('pass'), fail: bad('fail'), 'could-not-run': caution('not run') };
  const runs = points.map((run) => [
    run.id,
    run.rtoMs === null
      ? NOT_MEASURED
      : { text: objectiveValue('rtoMs', run.rtoMs), ratio: run.limitMs === null ? null : run.rtoMs / run.limitMs },
    run.limitMs === null ? '-' : limitWords(objectiveValue('rtoMs', run.limitMs), run.isDefault),
    words[run.verdict],
  ]);
  const grid = scenarios.map((scenario) => [
    scenario,
    ...quarters.map((quarter) => {
      const cell = cells.findLast((known) => known.scenario === scenario && known.quarter === quarter);
      return cell === undefined ? ' ' : words[cell.verdict];
    }),
  ]);
  return [
    table('runs', 'runs', ['drill', 'RTO', 'limit', 'verdict'], [1, 2], runs),
    table('quarters', 'scenarios', ['scenario', ...quarters], [], grid, 16),
    { kind: 'text', text: grid.length === 0 ? '' : 'An empty cell: not drilled in that quarter.' },
  ];
}

function provenance({ provenance: facts, controls, artefacts, source }: ReportPage): Block[] {
  const digests = artefacts.map((file) => [file.name, { text: file.sha256, isCode: true }]);
  const check = 'To check a file, run sha256sum on it and compare the digest.';
  return [
    { kind: 'facts', facts },
    {
      kind: 'text',
      text: controls.length === 0 ? '' : `Control tags as given, no compliance claimed: ${controls.join(', ')}`,
    },
    table('artefacts', 'files', ['file', 'SHA-256'], [], digests, 20),
    { kind: 'text', text: digests.length === 0 ? '' : check },
    { kind: 'lines', title: source?.name ?? null, text: source?.text ?? '' },
  ];
}

/** Leaves room for signatures on paper. */
export function signOff(author: string): Table {
  const head = [author, 'reviewed by (another person)', 'date', 'remarks'];
  return table('sign-off', 'lines', head, [], [head.map(() => ' ')]);
}
