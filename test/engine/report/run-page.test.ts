import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { RunReport } from '../../../src/engine/model/run-report.ts';
import { summaryOf } from '../../../src/engine/report/words.ts';
import { lossTimeWords } from '../../../src/engine/cluster/pick/loss-time.ts';
import { operatorName } from '../../../src/engine/operations/steps/operator.ts';
import { buildRunPage, writeRunReport } from '../../../src/engine/workflows/recover/report/page.ts';
import { HOSTILE } from '../../helpers/report-samples.ts';
import { goodCase, writeCase } from '../../helpers/sample-case.ts';
import { hostRow, runEvent, sampleRun } from '../../helpers/sample-run.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';

describe('report: the page of recover run', () => {
  let caseDir: string;
  beforeEach(() => (caseDir = temporaryDirectory('run-report-')));
  afterEach(() => fs.rmSync(caseDir, { recursive: true, force: true }));

  async function page(change: Partial<RunReport> = {}) {
    const built = await buildRunPage(sampleRun(caseDir, change));
    const says = Object.fromEntries(summaryOf(built).map(({ name, value }) => [name, value]));
    return { ...built, says, figures: built.tiles.map(({ measured }) => measured) };
  }

  it('covers the incident up to full strength, and names the hosts and the operator', async () => {
    const { verdict, figures, says, hosts, facts, timeline } = await page();
    assert.equal(verdict, 'RECOVERED');
    assert.deepEqual(figures, ['12 s', '30 s', 'possible', '3 of 3']);
    assert.match(
      says['Recovery time (RTO)'] ?? '',
      /seen to serve again at 2026-03-14 02:20:12 UTC.*The outage began earlier/,
    );
    assert.match(says['Data loss (RPO)'] ?? '', /may be lost.*after 2026-03-14 02:11:09 UTC/);
    assert.match(says['What was done'] ?? '', /cp-2 and cp-3 joined the cluster/);
    assert.match(says['Not tested'] ?? '', /^No restore from a backup was tried\. No member was crashed/);
    assert.equal(hosts?.[2]?.address, 'https://10.0.0.13:2379');
    assert.ok(facts.some(({ value }) => value === 'alice@laptop'));
    assert.deepEqual(
      timeline?.lanes.map(({ spans }) => spans.map(({ state }) => state).join(' ')),
      ['down rebuilding down voter', 'down rebuilding voter', 'down rebuilding voter'],
    );
  });

  it('adds the plan and its checks if the case has them', async () => {
    const built = await page({ planFile: writeCase(caseDir, goodCase()) });
    assert.match(built.decision[0] ?? '', /^SOURCE n1/);
    assert.match(built.says['What is proven'] ?? '', /passed 1 of 2 checks; 1 could not be made/);
    assert.match(built.says['Not tested'] ?? '', /These checks could not be made: /);
  });

  it('gives the digest, the keys and the checks of a restored backup, and its loss as a duration', async () => {
    const { startedAt } = sampleRun(caseDir);
    const time = new Date(Date.parse(startedAt) - 42_000).toISOString();
    const restored = {
      path: 'a.snap',
      bytes: 1,
      sha256: 'ab'.repeat(32),
      takenAt: null,
      asOf: { index: 900, time, bound: 'exact' as const, missing: null },
      replayed: 800,
      keys: 20,
      checks: [{ name: 'verify: leader', ok: true, detail: 'it leads' }],
    };
    const run = { situation: 'restore' as const, restored, events: [runEvent('restore', 'cp-1', 0, 1)] };
    const { figures, keyFacts = [], checks, says } = await page(run);
    assert.deepEqual([figures[2], keyFacts[0]?.sha256, checks], ['42 s', restored.sha256, restored.checks]);
    assert.match(keyFacts[1]?.value ?? '', /20 keys\. 800 log entries/);
    assert.match(says['Data loss (RPO)'] ?? '', /42 s old when the recovery began/);
    for (const change of [{ state: 'undone' as const }, { events: [] }])
      assert.equal((await page({ ...run, ...change })).keyFacts, undefined);
  });

  it('says that a rehearsal was skipped, and why', async () => {
    const skipped = runEvent('rehearse', null, 0, 0, { status: 'skipped', detail: 'no etcd program was found' });
    const { says } = await page({ events: [skipped] });
    assert.match(
      says['Not tested'] ?? '',
      /^No rehearsal on a copy passed \(no etcd program was found\)\. The data .* not verified/,
    );
    assert.doesNotMatch(says['What is proven'] ?? '', /copy/);
  });

  it('gives a recovery time for a replacement that began without a leader', async () => {
    const withAction = (action: 'keep' | 'start') =>
      page({ situation: 'replace', hosts: sampleRun(caseDir).hosts.map((row) => ({ ...row, action })) });
    assert.equal((await withAction('keep')).figures[0], 'none');
    assert.match((await withAction('start')).figures[0] ?? '', /\d/);
  });

  it('does not call a partial, failed or undone run recovered', async () => {
    const partial = { state: 'partial', fullStrengthAt: null } as const;
    const hosts = [
      hostRow(1, 'no leader', 'recover'),
      hostRow(2, 'no data', 'join'),
      hostRow(3, 'unreachable', 'missing'),
    ];
    const waiting = await page({ ...partial, hosts, voters: { healthy: 2, wanted: 3 } });
    assert.deepEqual([waiting.verdict, ...waiting.figures], ['PARTLY RECOVERED', '12 s', '–', 'possible', '2 of 3']);
    assert.match(waiting.says['What remains'] ?? '', /^Run the same command again when cp-3 can be used\./);

    const events = [runEvent('apply', 'cp-1', 0, 1, { status: 'failed', detail: 'the disk is full' })];
    const failed = await page({ ...partial, events, servingAt: null, voters: { healthy: 0, wanted: 3 } });
    assert.equal(failed.verdict, 'NOT RECOVERED');
    assert.match(failed.failure?.text ?? '', /has not counted the healthy voters.*on cp-1 failed: the disk is full\.$/);
    assert.equal(failed.says['What was done'], 'No step that changes a host was completed.');

    const undone = await page({ state: 'undone' });
    assert.deepEqual([undone.verdict, ...undone.figures], ['NOT RECOVERED', '–', '–', '–', '–']);
  });

  it('calls a killed run partly recovered if its cluster was seen to serve, and has passed its checks', async () => {
    const killed = { state: 'partial', fullStrengthAt: null, voters: { healthy: 0, wanted: 3 } } as const;
    const endingWith = async (step: 'join' | 'verify' | 'apply', status: 'interrupted' | 'failed') =>
      (await page({ ...killed, events: [runEvent(step, 'cp-2', 20, 21, { status })] })).verdict;
    assert.equal(await endingWith('join', 'interrupted'), 'PARTLY RECOVERED');
    assert.equal(await endingWith('verify', 'failed'), 'NOT RECOVERED');
    assert.equal(await endingWith('apply', 'interrupted'), 'NOT RECOVERED');
  });

  it('denies any loss only with the proof of a plan', async () => {
    const loss = { verdict: 'none', lines: [] } as const;
    const replaced = await page({ situation: 'replace', loss });
    assert.match(replaced.says['Data loss (RPO)'] ?? '', /^The cluster keeps every write that its hosts held/);
    assert.match(JSON.stringify(replaced.tiles[2]), /of the writes that the hosts held/);
    const recovered = await page({ loss, planFile: writeCase(caseDir, goodCase()) });
    assert.match(recovered.says['Data loss (RPO)'] ?? '', /^No acknowledged write is lost/);
  });

  it('reports no outage for a replacement in a cluster that serves', async () => {
    const hosts = [hostRow(1, 'leader', 'keep'), hostRow(2, 'serving', 'keep'), hostRow(3, 'stopped', 'rejoin')];
    const { figures, timeline } = await page({ situation: 'replace', hosts, loss: { verdict: 'none', lines: [] } });
    assert.deepEqual(figures, ['none', '30 s', 'none', '3 of 3']);
    assert.deepEqual(
      timeline?.brackets.map(({ name }) => name),
      ['to full strength'],
    );
  });

  it('writes report.html for every situation, over the earlier one, and keeps text as text', async () => {
    fs.mkdirSync(path.join(caseDir, 'copy'));
    fs.writeFileSync(path.join(caseDir, 'copy/db'), 'data');
    for (const situation of ['healthy', 'start', 'replace', 'recover', 'restore', 'conflict'] as const) {
      const run = sampleRun(caseDir, { situation, summary: HOSTILE, planFile: 'gone.json' });
      fs.writeFileSync(path.join(caseDir, 'run.json'), JSON.stringify(run));
      const html = fs.readFileSync(await writeRunReport(run), 'utf8');
      assert.match(html, /The plan gone\.json cannot be read/);
      assert.doesNotMatch(html, /<script|report\.html|copy\/db/);
    }
  });
});

describe('report: the loss as a time of day', () => {
  const none = { safeBefore: null, newestEntry: null, lastWritten: null };

  it('promises earlier writes only from the time of a committed entry', () => {
    assert.equal(
      lossTimeWords('n1', { ...none, safeBefore: '2026-03-14T02:11:09.900Z', newestEntry: '2026-03-14T02:11:12.000Z' }),
      "Every write acknowledged before 2026-03-14 02:11:09 UTC is kept (by the leader's clock in the log). " +
        'The newest entry that is kept is from 2026-03-14 02:11:12 UTC.',
    );
  });

  it("takes a file's time only as the end of what is kept", () => {
    assert.equal(
      lossTimeWords('n1', { ...none, lastWritten: '2026-03-14T02:11:09.100Z' }),
      'Writes made after 2026-03-14 02:11:10 UTC are not on n1 (its files last changed then). ' +
        'The loss may begin much earlier, because elections change those files too, and n1 may have been behind.',
    );
    assert.equal(lossTimeWords('n1', none), null);
  });
});

describe('report: the operator', () => {
  it('is the person behind sudo', () => {
    assert.match(operatorName({ SUDO_USER: 'alice.example' }), /^alice\.example@\S+ \(as \S+\)$/);
    assert.match(operatorName({}), /^[^@ ]+@\S+$/);
  });
});
