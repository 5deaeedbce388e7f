import assert from 'node:assert/strict';
import { UsageError } from '../../../src/engine/errors.ts';
import type { DrillRecord } from '../../../src/engine/model/drill-record.ts';
import { renderHistoryHtml } from '../../../src/engine/report/history-html.ts';
import { pageOfHistory } from '../../../src/engine/workflows/drill/history-page.ts';
import { parsePeriod } from '../../../src/engine/workflows/drill/period.ts';
import { drillRecord } from '../../helpers/drill-record.ts';
import { assertInert } from '../../helpers/inert-page.ts';
import { HOSTILE } from '../../helpers/report-samples.ts';
import { restoreRecord } from '../../helpers/restore-record.ts';
import { scheduledProof, yearOfRuns } from '../../helpers/year-of-runs.ts';

const now = new Date('2027-02-10T12:00:00Z');
const pageOf = (records: DrillRecord[], period?: string, warnings: string[] = []) =>
  pageOfHistory(records, { period: parsePeriod(period, now), now, sources: ['here'], warnings, tool: '1' });
const restoreOn = (day: string, verdict: DrillRecord['verdict'] = 'pass') =>
  restoreRecord({ startedAt: `${day}T09:00:00.000Z`, verdict });

describe('report: the history of a period', () => {
  it('names the quarters without a drill, and separately those without a restore drill', () => {
    const { verdict, keyFacts, drills } = pageOf(yearOfRuns(), '2026');
    assert.equal(verdict.text, 'GAPS');
    assert.match(keyFacts[0]!.value, /^2026 Q3 ended without a drill/);
    assert.match(keyFacts[1]!.value, /^2026 Q2 and 2026 Q3 ended without a restore drill/);
    assert.match(keyFacts[2]!.value, /352 of 355 rehearsals.* 11 d/);
    assert.equal(drills.length, 4);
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

  const VERDICTS: [string, DrillRecord[], string, string][] = [
    ['no run at all', [], '2026-Q4', 'GAPS'],
    ['a restore drill', [restoreOn('2026-12-31')], '2026-Q4', 'COMPLETE'],
    ['one on the first day of the next quarter', [restoreOn('2027-01-01')], '2026-Q4', 'GAPS'],
    ['one in the same quarter, before the period', [restoreOn('2026-10-01')], '2026-12', 'COMPLETE'],
    ['only a practice drill', [drillRecord({ startedAt: '2026-11-01T00:00:00.000Z' })], '2026-Q4', 'INCOMPLETE'],
    ['only a rehearsal', [scheduledProof('2026-11-01T00:00:00.000Z', 1)], '2026-Q4', 'GAPS'],
    ['a quarter that has not ended', [], '2027', 'INCOMPLETE'],
    ['a drill that is dated in the future', [restoreOn('2027-03-30')], '2027', 'INCOMPLETE'],
    ['a year that has not ended', [restoreOn('2027-01-05')], '2027', 'ON TRACK'],
    ['only a killed drill', [restoreOn('2026-11-01', 'could-not-run')], '2026-Q4', 'GAPS'],
    ['a failure after a pass', [restoreOn('2026-11-01'), restoreOn('2026-11-02', 'fail')], '2026-Q4', 'FAILING'],
    ['a pass after a failure', [restoreOn('2026-11-01', 'fail'), restoreOn('2026-11-02')], '2026-Q4', 'COMPLETE'],
  ];
  for (const [name, records, period, verdict] of VERDICTS)
    it(`judges ${name}: ${verdict}`, () => {
      const page = pageOf(records, period);
      assert.equal(page.verdict.text, verdict);
      assert.doesNotMatch(renderHistoryHtml(page), /NaN|undefined|null/);
    });

  it('is not complete while a record cannot be read', () => {
    assert.equal(pageOf([restoreOn('2026-12-31')], '2026-Q4', ['a.json is not JSON']).verdict.text, 'INCOMPLETE');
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
