import assert from 'node:assert/strict';
import { drillScreen } from '../../../src/cli/render/drill.ts';
import { createStyle } from '../../../src/cli/render/style.ts';
import type { DrillRecord } from '../../../src/engine/model/drill-record.ts';
import { renderHtml } from '../../../src/engine/report/html.ts';
import { renderJunit } from '../../../src/engine/report/junit.ts';
import { renderMarkdown } from '../../../src/engine/report/markdown.ts';
import { pageOfDrill } from '../../../src/engine/workflows/drill/page.ts';
import { drillRecord } from '../../helpers/drill-record.ts';
import { HOSTILE } from '../../helpers/report-samples.ts';
import { DIGEST, restoreRecord } from '../../helpers/restore-record.ts';
import { readStrictly } from '../../helpers/strict-markup.ts';

const htmlOf = (record: DrillRecord): string => renderHtml(pageOfDrill(record, []));
const FORMS: Record<string, (record: DrillRecord) => string> = {
  'the first screen': (record) => /<header.*<\/header>/s.exec(htmlOf(record))![0],
  Markdown: (record) => renderMarkdown(pageOfDrill(record, [])).replaceAll('\\', ''),
  JUnit: (record) => renderJunit(pageOfDrill(record, [])),
  'the terminal': (record) => [...drillScreen(record, [], createStyle())].join(' ').replaceAll(/\s+/g, ' '),
};

describe('report: a restore drill', () => {
  for (const [form, render] of Object.entries(FORMS)) {
    it(`${form} says what was restored, to what point, where, by whom, how fast, and what was checked`, () => {
      const text = render(restoreRecord());
      const backup = ['20270112T000004120Z-5f3a9c1e.snap.age', DIGEST, 'entry 4711', '2027-01-12 09:29:58 UTC'];
      const rest = ['1312 log entries', '20480 keys', 'spare-1, spare-2, spare-3', 'ana', './application-works.sh'];
      for (const fact of [...backup, ...rest, '66', '30 min', '1.4', 'Proven', 'Done'])
        assert.ok(text.includes(fact), fact);
      assert.match(text, /default limit 5 min|5 min \(default\)|5 min\* .*the tool's default/);
      assert.doesNotMatch(text, /default limit 30 min|30 min \(default\)|30 min\*/);
    });

    it(`${form} claims nothing that a failed drill did not find out`, () => {
      const { rpoMs: _, ...record } = restoreRecord(
        { verdict: 'fail', problem: 'no key opens it', rtoMs: null, objectives: [], checks: [], phases: [] },
        { snapshot: null, reached: null, keys: null, cut: null, cleanUp: { isDone: false, detail: '' } },
      );
      const text = render(record);
      for (const fact of ['no key opens it', 'No restored state', 'Not done']) assert.ok(text.includes(fact), fact);
      assert.doesNotMatch(text, /null|undefined|NaN|Proven\b|SHA-256/);
    });
  }

  it('folds the steps and the checks that passed, and never a failure', () => {
    const passed = restoreRecord();
    const folded = (record: DrillRecord) =>
      [...htmlOf(record).matchAll(/<\/details><div class="list (\w+)-table">(.*?)<\/table>/gs)].map(
        ([, name, rows]) => `${name} ${rows!.includes('FAIL')}`,
      );
    assert.deepEqual(folded(passed), ['stretches false', 'events false', 'checks false']);
    const many = Array.from({ length: 30 }, (_, n) => ({ name: `own check: ./c${n}`, ok: n !== 20, detail: '' }));
    const events = passed.events!.map((event, n) => (n === 1 ? { ...event, status: 'failed' as const } : event));
    const failed = restoreRecord({ verdict: 'fail', checks: many, events });
    assert.deepEqual(folded(failed), ['stretches false', 'checks false']);
    assert.match(FORMS['the first screen']!(failed), /Your own: \.\/c20 \(FAILED\); .*and 26 more/);
  });

  it('keeps hostile text as text', () => {
    const snapshot = { path: HOSTILE, bytes: 1, sha256: HOSTILE, takenAt: HOSTILE };
    const facts = {
      snapshot,
      reached: { index: 1, time: HOSTILE, replayed: 0 },
      place: { kind: 'hosts' as const, names: [HOSTILE] },
      cut: { isProven: false, detail: HOSTILE, allowed: [HOSTILE] },
    };
    const record = restoreRecord({ checks: [{ name: `own check: ${HOSTILE}`, ok: true, detail: HOSTILE }] }, facts);
    for (const text of [htmlOf(record), FORMS['JUnit']!(record)])
      assert.ok(!readStrictly(text).tags.some(({ name }) => name === 'script' || name === 'img'));
  });
});

describe('report: the facts that other drills have', () => {
  it('says how many writes were at risk, and whose limit the RTO is', () => {
    const { objectives } = drillRecord();
    const defaults = objectives.map((objective) => ({ ...objective, isDefault: true as const }));
    const page = pageOfDrill(drillRecord({ objectives: defaults, writesBeforeOutage: 471, kill: 'one-by-one' }), []);
    assert.match(page.measures![0]!.value, /No recovery time objective \(RTO\) was set\. The tool's default is 60 s/);
    assert.match(page.measures![1]!.value, /471 of them preceded the outage\. That was to be expected/);
  });

  it('gives the age of the restored state of a rehearsal, and not that of its snapshot', () => {
    const snapshot = { path: 'a.snap', bytes: 1, takenAt: '2026-03-13T01:10:00.000Z' };
    const reached = { index: 900, time: '2026-03-14T01:09:59.000Z', replayed: 800 };
    const tiles = (backup: DrillRecord['backup']) => pageOfDrill(drillRecord({ backup }), []).tiles;
    const [, age, size] = tiles({ ...snapshot, reached });
    assert.deepEqual(
      [age?.name, age?.measured, size?.note],
      ['Age of the restored state', '1.0 s', 'and 800 log entries'],
    );
    assert.deepEqual([tiles(snapshot)[1]?.name, tiles(snapshot)[1]?.measured], ['Age of the snapshot', '1 d 0 h']);
  });
});
