import type { HistoryDuty, HistoryMeasure, HistoryPage, HistoryQuarter, Tally } from '../model/history-page.ts';
import { showTime } from '../model/measure-words.ts';
import { calendarChart, trendChart } from './history-charts.ts';
import { TONES, total } from './history-words.ts';
import { keyFact, MAX_CHARACTERS, pair, renderDocument, section, tile, truncateStrings } from './html.ts';
import { type Markup, markup, NOTHING, when } from './markup.ts';
import { bad, type Block, caution, type Cell, good, type Section, signOff, table, withoutEmpty } from './sections.ts';
import { NOT_MEASURED, objectiveValue } from './words.ts';

/** Far more than a period has, unless a job runs a drill every hour. */
const MOST_ROWS = 1000;
const VERDICTS = { pass: good('pass'), fail: bad('FAIL'), 'could-not-run': caution('no result') };

/** Renders the history of a period as one self-contained file without scripts, like the report of a drill. */
export function renderHistoryHtml(given: HistoryPage): string {
  const page = truncateStrings(given, MAX_CHARACTERS);
  const { stamp, period, months, trends } = page;
  const title = `Drills and proven restores, ${period.name}`;
  const sections = buildSections(page);
  const figures: Record<string, Markup> = {
    rehearsals: when(months.length > 0, () => calendarChart(months)),
    trends: markup`<div class="figures">${trends.map((trend) => trendChart(trend, period))}</div>`,
  };
  const body = markup`<header class="band dense v-${TONES[stamp]}">
<div class="head"><p class="stamp medium">${stamp}</p>
<div><p class="kind">History of recovery tests</p><h1>${title}</h1></div></div>
<dl class="facts">${page.facts.map(pair)}</dl>
<div class="tiles">${page.tiles.map((figure) => tile(figure, 'recovery'))}</div>
<dl class="key-facts">${page.keyFacts.map(keyFact)}</dl>
</header>
<nav class="sticky v-${TONES[stamp]}" aria-label="Sections"><b>${stamp}</b><span class="of">${period.name}</span>
<span class="links">${sections.map((part) => markup`<a href="#${part.id}">${part.title}</a> `)}</span></nav>
<main class="history">
${sections.map((part) => section(part, figures[part.id] ?? NOTHING))}</main>`;
  return renderDocument(title, `drill history ${period.name}`, body);
}

function buildSections(page: HistoryPage): Section[] {
  const note = (isShown: boolean, text: string): Block => ({ kind: 'text', text: isShown ? text : '' });
  const whole =
    'The quarters of a backup begin with its first snapshot, and its first restore drill is due 90 days later. A quarter ' +
    'counts whole even if the period does not. Times are in UTC.';
  const own = 'Each backup is judged by its own evidence. The dates are those of the day on which this page was made.';
  const rehearsal = 'A rehearsal restores the backup onto one isolated server. A verification only reads it.';
  const trend = 'Each chart shows the time until the service was back. A limit that is near is drawn as a dashed line.';
  const digest = 'A snapshot is named by the beginning of its SHA-256. The report of each drill has the whole digest.';
  const warnings = page.warnings.map((warning) => [warning]);
  return withoutEmpty([
    { id: 'warnings', title: 'Warnings', blocks: [table('warnings', 'warnings', ['about the records'], [], warnings)] },
    { id: 'backups', title: 'Backups', blocks: [backups(page), note(page.backups.length > 0, own)] },
    { id: 'quarters', title: 'Quarters', blocks: [quarters(page), note(page.backups.length > 0, whole)] },
    {
      id: 'drills',
      title: 'Drills',
      blocks: [
        drills(page),
        note(page.drills.length === 0, 'None is on record.'),
        note(
          page.drills.some(({ sha256 }) => sha256 !== null),
          digest,
        ),
      ],
    },
    { id: 'failures', title: 'Failures', blocks: [failures(page)] },
    { id: 'rehearsals', title: 'Rehearsals', blocks: [months(page), note(page.months.length > 0, rehearsal)] },
    { id: 'trends', title: 'Trend', blocks: [note(page.trends.length > 0, trend)] },
    { id: 'sign-off', title: 'Sign-off', blocks: [signOff('compiled by')] },
  ]);
}

function showTally(tally: Tally): string {
  return total(tally) === 0 ? NOT_MEASURED : `${tally.pass} of ${total(tally)} passed`;
}

function backups(page: HistoryPage): Block {
  const duty = ({ passedAt, dueOn, isDue }: HistoryDuty): (string | Cell)[] => [
    passedAt === null ? 'none' : showMinute(passedAt),
    isDue ? caution(dueOn ?? 'now') : (dueOn ?? ''),
  ];
  const rows = page.backups.map(({ name, repository, product, clusterId, firstBackupAt, stamp, rehearsal, drill }) => {
    const facts = [
      product,
      clusterId && `cluster ${clusterId}`,
      `since ${firstBackupAt.slice(0, 10)}`,
      repository?.endpoint,
    ];
    const note = facts.filter(Boolean).join(', ');
    return [{ text: name, note }, { text: stamp, tone: TONES[stamp] }, ...duty(rehearsal), ...duty(drill)];
  });
  const head = ['backup', '', 'last proven restore', 'next due', 'last restore drill', 'next due'];
  return table('backups', 'backups', head, [], rows, MOST_ROWS);
}

function judgeQuarter({ drills, isGap, isOwed }: HistoryQuarter): string | Cell {
  if (drills.pass > 0) return good('drilled');
  if (isGap) return bad('NO DRILL PASSED');
  return isOwed ? caution('no drill passed yet') : 'none due yet';
}

function quarters(page: HistoryPage): Block {
  const subjects = [...page.backups, { name: 'other drills', quarters: page.otherQuarters }];
  const rows = subjects.flatMap(({ name, quarters }, at) =>
    quarters.map((quarter) => [
      name,
      quarter.name,
      // Only a backup owes a drill to each quarter.
      at < page.backups.length ? judgeQuarter(quarter) : '',
      ...[quarter.drills, quarter.rehearsals].map(showTally),
    ]),
  );
  return table('coverage', 'quarters', ['of', 'quarter', '', 'drills', 'rehearsals'], [3, 4], rows, MOST_ROWS);
}

function showMinute(time: string): string {
  return showTime(time).slice(0, 16);
}

function drills(page: HistoryPage): Block {
  const measure = ({ measured, limit, isMissed }: HistoryMeasure): Cell => ({
    text: measured ?? NOT_MEASURED,
    ...(isMissed && { tone: 'bad' }),
    ...(limit !== null && { note: `limit ${limit}` }),
  });
  const rows = page.drills.map(({ id, startedAt, scenario, where, source, sha256, operator, rto, rpo, verdict }) => [
    { text: showMinute(startedAt), note: id },
    VERDICTS[verdict],
    {
      text: sha256 === null ? scenario : `${scenario} of ${sha256.slice(0, 12)}`,
      note: source === null ? where : `from ${source}; ${where}`,
    },
    operator ?? NOT_MEASURED,
    measure(rto),
    measure(rpo),
  ]);
  return table('drills', 'drills', ['began', '', 'drill', 'run by', 'RTO', 'RPO'], [4, 5], rows, MOST_ROWS);
}

function failures(page: HistoryPage): Block {
  const rows = page.failures.map(({ id, name, firstAt, lastAt, count, verdict, weight, reason, passedAt }) => [
    { text: showMinute(firstAt), note: count === 1 ? id : `${count} runs, to ${lastAt.slice(0, 10)}` },
    VERDICTS[verdict],
    { text: name, note: reason },
    passedAt !== null ? showMinute(passedAt) : weight === 'none' ? 'not needed: a chosen point' : bad('not yet'),
  ]);
  return table('failures', 'failures', ['began', '', 'run and reason', 'passed again'], [], rows, MOST_ROWS);
}

function months(page: HistoryPage): Block {
  const rows = page.months.map(({ name, scheduled, manual, verifications, medianRestoreMs }) => [
    name,
    ...[scheduled, manual].map(showTally),
    medianRestoreMs === null ? NOT_MEASURED : objectiveValue('rtoMs', medianRestoreMs),
    showTally(verifications),
  ]);
  const head = ['month', 'scheduled rehearsals', 'other rehearsals', 'median restore time', 'verifications'];
  return table('months', 'months', head, [1, 2, 3, 4], rows, MOST_ROWS);
}
