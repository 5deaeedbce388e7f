import assert from 'node:assert/strict';
import { UsageError } from '../../../src/engine/errors.ts';
import type { DrillRecord } from '../../../src/engine/model/drill-record.ts';
import { renderHistoryHtml } from '../../../src/engine/report/history-html.ts';
import { pageOfHistory } from '../../../src/engine/workflows/drill/history-page.ts';
import { judgeHistory } from '../../../src/engine/workflows/drill/judge-history.ts';
import { withProof } from '../../../src/engine/workflows/drill/old-records.ts';
import { parsePeriod } from '../../../src/engine/workflows/drill/period.ts';
import { drillRecord } from '../../helpers/drill-record.ts';
import { assertInert } from '../../helpers/inert-page.ts';
import { HOSTILE } from '../../helpers/report-samples.ts';
import { restoreRecord } from '../../helpers/restore-record.ts';
import { scheduledProof, yearOfRuns } from '../../helpers/year-of-runs.ts';

const now = new Date('2027-02-10T12:00:00Z');
const judge = (records: DrillRecord[], period?: string, more: object = {}) =>
  judgeHistory(
    { records: records.map(withProof), repositories: [] },
    { period: parsePeriod(period, now), now, warnings: [], ...more },
  );
const pageOf = (records: DrillRecord[], period?: string, warnings: string[] = []) =>
  pageOfHistory(records.map(withProof), judge(records, period, { warnings }), {
    period: parsePeriod(period, now),
    now,
    sources: ['here'],
    warnings,
    tool: '1',
  });
const proofOn = (day: string, problem?: string) => scheduledProof(`${day}T03:00:00.000Z`, 1, problem);
const restoreOn = (day: string, verdict: DrillRecord['verdict'] = 'pass') =>
  restoreRecord({ startedAt: `${day}T09:00:00.000Z`, verdict });

describe('report: the history of a period', () => {
  it('names the quarters without a restore drill, which no other drill fills', () => {
    const { stamp, keyFacts, drills } = pageOf(yearOfRuns(), '2026');
    assert.equal(stamp, 'INCOMPLETE');
    assert.match(keyFacts[0]!.value, /^s3:\S+ 2026 Q2 and 2026 Q3 ended without a restore drill.* 11 d/);
    assert.match(keyFacts[1]!.value, /^1 of 1 passed.*quorum-loss-3 is due/);
    assert.equal(drills.length, 4);
    assert.equal(pageOf(yearOfRuns(), '2026-Q1..2026-Q3').stamp, 'GAPS');
  });

  it('has every run, with the daily proofs in a calendar and their repeated failure in one row', () => {
    const page = pageOf(yearOfRuns(), '2026');
    const html = renderHistoryHtml(page);
    assertInert(html);
    for (const { drillId } of yearOfRuns()) assert.ok(html.includes(drillId), drillId);
    assert.ok(html.split('<tr').length < 40);
    assert.deepEqual(
      page.failures.map(({ count, firstAt, lastAt, passedAt }) => [
        count,
        ...[firstAt, lastAt, passedAt].map((at) => at?.slice(5, 10)),
      ]),
      [
        [3, '05-11', '05-13', '05-14'],
        [1, '11-03', '11-03', '11-24'],
      ],
    );
    assert.equal(page.trends.length, 2);
  });

  const since = proofOn('2026-06-01');
  const search = (failed: string): DrillRecord => ({
    ...proofOn('2027-02-01', 'it failed'),
    isChosenPoint: true,
    checks: [{ name: failed, ok: false, detail: '' }],
  });
  const VERDICTS: [string, DrillRecord[], string, string][] = [
    ['no run at all', [], '2026-Q4', 'INCOMPLETE'],
    ['a restore drill', [restoreOn('2026-12-31')], '2026-Q4', 'COMPLETE'],
    ['one on the first day of the next quarter', [since, restoreOn('2027-01-01')], '2026-Q4', 'GAPS'],
    ['one in the same quarter, before the period', [restoreOn('2026-10-01')], '2026-12', 'COMPLETE'],
    ['only a practice drill', [drillRecord({ startedAt: '2026-11-01T00:00:00.000Z' })], '2026-Q4', 'INCOMPLETE'],
    [
      'a practice drill for a restore',
      [since, drillRecord({ startedAt: '2026-11-01T00:00:00.000Z' })],
      '2026-Q4',
      'GAPS',
    ],
    ['only rehearsals', [since, proofOn('2026-11-01')], '2026-Q4', 'GAPS'],
    ['a backup that began in that quarter', [proofOn('2026-11-01')], '2026-Q4', 'INCOMPLETE'],
    [
      'one that has had its first drill since',
      [proofOn('2026-11-01'), restoreOn('2027-01-05')],
      '2026..2027',
      'ON TRACK',
    ],
    ['a gap that a later drill has ended', [since, restoreOn('2027-01-05')], '2026..2027', 'INCOMPLETE'],
    ['a quarter that has not ended', [], '2027', 'INCOMPLETE'],
    ['a drill that is dated in the future', [restoreOn('2027-03-30')], '2027', 'INCOMPLETE'],
    ['a year that has not ended', [restoreOn('2027-01-05')], '2027', 'ON TRACK'],
    ['a quarter whose drill is not due yet', [restoreOn('2026-12-20')], '2027', 'ON TRACK'],
    ['a quarter whose drill is late', [restoreOn('2026-10-20'), proofOn('2027-02-01')], '2027', 'INCOMPLETE'],
    ['only a killed drill', [since, restoreOn('2026-11-01', 'could-not-run')], '2026-Q4', 'GAPS'],
    ['a failure after a pass', [restoreOn('2026-11-01'), restoreOn('2026-11-02', 'fail')], '2026-Q4', 'FAILING'],
    ['a pass after a failure', [restoreOn('2026-11-01', 'fail'), restoreOn('2026-11-02')], '2026-Q4', 'COMPLETE'],
    ['a failed rehearsal', [restoreOn('2027-01-05'), proofOn('2027-01-06', 'why')], '2027', 'FAILING'],
    ['a drill after a failed rehearsal', [proofOn('2027-01-04', 'why'), restoreOn('2027-01-05')], '2027', 'ON TRACK'],
    ['a mistyped check at a chosen point', [restoreOn('2027-01-05'), search('check')], '2027', 'ON TRACK'],
    ['a chosen point that cannot be served', [restoreOn('2027-01-05'), search('state')], '2027', 'INCOMPLETE'],
  ];
  for (const [name, records, period, verdict] of VERDICTS)
    it(`judges ${name}: ${verdict}`, () => {
      const page = pageOf(records, period);
      assert.equal(page.stamp, verdict);
      assert.doesNotMatch(renderHistoryHtml(page), /NaN|undefined|null/);
      // While the period lasts, a good stamp means that nothing is due.
      if (verdict === 'ON TRACK') assert.deepEqual(judge(records, period).due, []);
    });

  const inRepository = (location: string, run: DrillRecord): DrillRecord => {
    const { proof } = withProof(run);
    return { ...run, proof: { ...proof!, repository: { location, endpoint: null } } };
  };

  it('judges each repository by its own runs, in a row of its own', () => {
    const records = [inRepository('/production', since), inRepository('/staging', restoreOn('2027-01-05'))];
    const { stamp, backups, due } = judge(records);
    assert.deepEqual(
      [stamp, ...backups.map((row) => `${row.name} ${row.stamp}`)],
      ['GAPS', '/production GAPS', '/staging ON TRACK'],
    );
    assert.deepEqual(
      due.map(({ name }) => name),
      ['snapshot-rehearsal of /production', 'restore of /production'],
    );
  });

  it('gives a new backup no gap, and no time without a proof from before it began', () => {
    const { stamp, backups, due } = judge([scheduledProof('2027-02-10T11:56:00.000Z', 1)]);
    const { quarters, longestGapMs, drill } = backups[0]!;
    assert.deepEqual(
      [stamp, due, quarters.length, longestGapMs, drill.dueOn],
      ['INCOMPLETE', [], 1, 240_000, '2027-05-11'],
    );
  });

  it('applies a short age to the rehearsals, and to a drill only if that is named', () => {
    const practice = drillRecord({ startedAt: '2027-01-06T00:00:00.000Z' });
    const due = (day: string, scenario?: string) =>
      judge([restoreOn('2027-01-05'), practice, proofOn(day)], undefined, {
        maxAgeMs: 8 * 86_400_000,
        scenario,
      }).due.map((run) => run.scenario);
    assert.deepEqual(
      [due('2027-02-09'), due('2027-01-20'), due('2027-02-09', 'restore')],
      [[], ['snapshot-rehearsal'], ['restore']],
    );
  });

  it('lets a drill of a file count for the one label that is rehearsed in its directory', () => {
    const rehearsal = (id: string, path: string): DrillRecord => ({
      ...proofOn('2027-02-01'),
      cluster: { id, command: '' },
      backup: { path, bytes: 1, takenAt: null },
    });
    const drill = restoreRecord({ cluster: { id: '/a/*', command: '' } }, { source: '/a/1.snap' });
    const stamps = (other: string) =>
      judge([drill, rehearsal('staging', '/a/2.snap'), rehearsal('production', other)]).backups.map(
        ({ stamp }) => stamp,
      );
    assert.deepEqual(stamps('/b/2.snap'), ['ON TRACK', 'INCOMPLETE']);
    assert.deepEqual(stamps('/a/3.snap'), ['ON TRACK', 'INCOMPLETE', 'INCOMPLETE']);
  });

  it('neither counts an old result for a later one with its spelling, nor keeps it due', () => {
    const old = restoreRecord(
      { startedAt: '2026-01-05T00:00:00.000Z', cluster: { id: 'b', command: '' } },
      { source: 'b' },
    );
    const later = inRepository('/there/b', {
      ...proofOn('2027-02-01'),
      backup: { path: 'b', bytes: 1, takenAt: null },
    });
    const { backups, due } = judge([old, later]);
    assert.deepEqual([backups.map(({ name, drill }) => [name, drill.passedAt]), due], [[['/there/b', null]], []]);
    assert.equal(judge([old]).due.length, 2);
  });

  it('is not complete while a record cannot be read', () => {
    assert.equal(pageOf([restoreOn('2026-12-31')], '2026-Q4', ['a.json is not JSON']).stamp, 'INCOMPLETE');
  });

  it('does not repeat what a check has printed', () => {
    const checks = [{ name: 'own check: ./works.sh', ok: false, detail: 'exit 1: a stored value' }];
    const failed = restoreRecord({ verdict: 'fail', checks, problem: `check failed: ${checks[0]!.detail}` });
    assert.equal(pageOf([failed]).failures[0]?.reason, 'Your check failed: ./works.sh');
  });

  it('keeps hostile text as text', () => {
    const texts = { scenario: HOSTILE, engine: HOSTILE, problem: HOSTILE, cluster: { id: HOSTILE, command: '' } };
    const provenance = [{ name: 'initiator', value: HOSTILE }];
    const records = ['01', '02'].map((day) =>
      drillRecord({ ...texts, provenance, verdict: 'fail', startedAt: `2026-11-${day}T00:00:00.000Z` }),
    );
    records.push(inRepository(HOSTILE, restoreOn('2026-11-03')));
    assert.ok(assertInert(renderHistoryHtml(pageOf(records, '2026', [HOSTILE]))).text.includes('&lt;script&gt;'));
  });

  for (const [text, from, to] of [
    [undefined, '2026-04-01', '2027-04-01'],
    ['2026', '2026-01-01', '2027-01-01'],
    ['2026q4', '2026-10-01', '2027-01-01'],
    ['2026-02', '2026-02-01', '2026-03-01'],
    ['2025-Q3..2026-04-30', '2025-07-01', '2026-05-01'],
  ])
    it(`reads the period ${text}`, () => {
      const { fromMs, toMs } = parsePeriod(text, now);
      assert.deepEqual([fromMs, toMs], [Date.parse(from!), Date.parse(to!)]);
    });

  it('refuses a period that cannot be meant', () => {
    for (const text of [
      '',
      '26',
      '2026-13',
      '2026-02-30',
      '2026..',
      '2026..2025',
      '2028',
      '2000..2026',
      '2024..2025..2026',
    ])
      assert.throws(() => parsePeriod(text, now), UsageError, text);
  });
});
