import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { planText } from '../../../src/engine/operations/install/plan/plan-file.ts';
import type { ReportPage } from '../../../src/engine/model/report-page.ts';
import { readCase } from '../../../src/engine/workflows/recover/report/read-case.ts';
import { readSingleSteps } from '../../../src/engine/workflows/recover/report/single-steps.ts';
import { buildRunPage } from '../../../src/engine/workflows/recover/report/page.ts';
import { renderHtml } from '../../../src/engine/report/html.ts';
import { goodCase, type SampleCase, samplePlan, writeCase } from '../../helpers/sample-case.ts';
import { treeFingerprint } from '../../helpers/tree-fingerprint.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';

describe('report: the page of a recovery', () => {
  let directory: string;
  beforeEach(() => (directory = temporaryDirectory('report-')));
  afterEach(() => fs.rmSync(directory, { recursive: true, force: true }));

  async function page(sample: SampleCase, disturb: (directory: string) => void = () => undefined): Promise<ReportPage> {
    const file = writeCase(directory, sample);
    disturb(directory);
    const files = await readCase(directory, file, sample.plan, planText(sample.plan));
    return buildRunPage(readSingleSteps(files), '0.1.0', files);
  }

  it('a recovery that was verified', async () => {
    const report = await page(goodCase());
    assert.deepEqual([report.verdict, report.failure], ['RECOVERED', null]);
    assert.deepEqual(
      report.tiles.map(({ name, measured }) => `${name} ${measured}`),
      ['Recovery time (RTO) 5 min 1 s', 'Back to full strength –', 'Data loss (RPO) possible', 'Healthy voters 1 of 3'],
    );
    assert.deepEqual(report.statement, [
      'n2 and n3 were lost permanently, which stopped the cluster.',
      'The data on n1 was backed up. The member on n1 was made a cluster of one.',
      'A real server started on a recovered copy of the data. ' +
        'The recovered member passed 1 of 2 checks; 1 could not be made. At the end, 1 of 3 voters was healthy.',
      'These checks could not be made: state hash. No restore from a backup was tried. ' +
        'No member was crashed or restarted as a test. Application owners still have to check their own data.',
      'The cluster was last seen with 1 healthy voter, so one more failure stops it. ' +
        'Add members one at a time, up to 3, then run recover verify again to record it. Never start n2 with the old data. ' +
        'The way back: raft-inspector recover undo 5c2e91, until etcd has taken new writes.',
    ]);
    assert.deepEqual(
      report.timeline?.phases.map(({ name, fromMs, toMs }) => [name, fromMs, toMs]),
      [
        ['plan', 0, 60_000],
        ['backup', 240_000, 240_000],
        ['apply', 240_000, 242_000],
        ['verify', 242_000, 300_800],
      ],
    );
    assert.match(
      report.measures?.[1]?.value ?? '',
      /may be lost.* 1-554 is safe; what n2 and n3 agreed on beyond that cannot be known\./,
    );
    assert.deepEqual(
      report.steps.map((step) => [step.n, step.atMs, step.by, step.exit]),
      [
        [1, 0, 'hand', 0],
        [2, 40_000, 'hand', 0],
        [3, 58_000, 'hand', 0],
        [4, 120_000, 'hand', 0],
        [5, 180_000, 'hand', 0],
        [6, 240_000, 'hand', 0],
        [7, 300_000, 'hand', 0],
      ],
    );
    assert.ok(
      report.decision.includes('  Facts     --seen-revision 513') && report.decision.includes('  Overrides none'),
    );
    assert.deepEqual(
      report.followUps.map((row) => row.id),
      ['fence-1', 'join-1'],
    );
    assert.match(renderHtml(report), /<p class="stamp">RECOVERED<\/p>[\s\S]*What remains/);
  });

  it('a recovery that was verified again at full strength', async () => {
    const good = goodCase();
    const again = { ...good.transcript.at(-1), at: '2026-03-14T02:30:00.000Z', durationMs: 500 };
    const since = { n1: '2026-03-14T02:25:00.500Z', n2: '2026-03-14T02:27:00.000Z', n4: '2026-03-14T02:30:00.000Z' };
    const members = Object.entries(since).map(([name, time]) => ({ id: name, name, address: null, since: time }));
    const { planId } = good.plan;
    const report = await page({ ...good, transcript: [...good.transcript, again] }, (at) => {
      fs.writeFileSync(path.join(at, 'members.json'), JSON.stringify({ planId, at: since.n4, members }));
      fs.writeFileSync(
        path.join(at, 'loss-time.json'),
        JSON.stringify({ planId, lastWritten: '2026-03-14T02:11:00Z' }),
      );
    });
    assert.deepEqual(
      report.tiles.map(({ measured }) => measured),
      ['5 min 1 s', '10 min 0 s', 'possible', '3 of 3'],
    );
    assert.match(report.measures?.[1]?.value ?? '', /Writes made after 2026-03-14 02:11:00 UTC are not on n1/);
    assert.doesNotMatch(report.statement[4] ?? '', /Add members/);
    assert.deepEqual(
      report.followUps.map(({ state }) => state),
      ['open', 'closed'],
    );
    assert.deepEqual(
      report.hosts?.map(({ member, role }) => `${member} ${role}`),
      ['n1 source of the recovery', 'n2 join as a new member', 'n3 left out', 'n4 join as a new member'],
    );
    assert.equal(report.timeline?.phases.at(-1)?.name, 'join');
  });

  it('counts a source that has got another name once, and no voters after a failed verification', async () => {
    const good = goodCase();
    const { planId, outcome } = good.plan;
    const members = [
      { id: outcome.memberId, name: 'n1-g2', since: '2026-03-14T02:25:00.500Z' },
      { id: 'b', name: 'n2', since: '2026-03-14T02:27:00.000Z' },
      { id: 'c', name: 'n3', since: '2026-03-14T02:30:00.000Z' },
    ];
    const seen = (at: string) =>
      fs.writeFileSync(path.join(at, 'members.json'), JSON.stringify({ planId, at: members[2].since, members }));
    const { tiles, statement, hosts } = await page(good, seen);
    assert.deepEqual([tiles[1]?.measured, tiles[3]?.measured, hosts?.length], ['10 min 0 s', '3 of 3', 3]);
    assert.match(statement[1] ?? '', /\. n2 and n3 joined the cluster\.$/);
    const failed = await page({ ...good, verification: { ...good.verification, verdict: 'failed' } }, seen);
    assert.doesNotMatch(failed.statement[2] ?? '', /healthy/);
  });

  it('digests are those of the files; of the two that grow, of their first bytes', async () => {
    const report = await page(goodCase());
    const sha256 = (name: string): string =>
      crypto
        .createHash('sha256')
        .update(fs.readFileSync(path.join(directory, name)))
        .digest('hex');
    const bytes = (name: string): number => fs.statSync(path.join(directory, name)).size;
    assert.deepEqual(report.artefacts, [
      { name: 'evidence/n1.json', sha256: sha256('evidence/n1.json') },
      ...['journal.ndjson', 'plan.json', 'rehearsal.json', 'transcript.ndjson', 'verification.json'].map((name) => ({
        name: name.endsWith('.ndjson') ? `${name}, first ${bytes(name)} bytes` : name,
        sha256: sha256(name),
      })),
    ]);
  });

  const { transcript, journal, rehearsal, verification, plan } = goodCase();
  const undo = [
    { at: '2026-03-14T02:40:00.000Z', plan: plan.planId, event: 'undo', dataDir: '/srv/sample/etcd' },
    { at: '2026-03-14T02:40:02.000Z', plan: plan.planId, event: 'undone', dataDir: '/srv/sample/etcd' },
  ];
  const cases: { name: string; sample: SampleCase; says: RegExp; step: number | null }[] = [
    { name: 'a plan alone', sample: { plan }, says: /^The plan has not been applied\.$/, step: null },
    {
      name: 'applied and not verified',
      sample: { plan, transcript: transcript.slice(0, 6), journal, rehearsal },
      says: /^The plan was applied; the running result has not been verified\.$/,
      step: null,
    },
    {
      name: 'begun and failed',
      sample: {
        plan,
        transcript: [...transcript.slice(0, 5), { ...transcript[5], exit: 8 }],
        journal: [
          ...journal.slice(0, 2),
          { at: '2026-03-14T02:24:01.000Z', plan: plan.planId, event: 'failed', step: 'build', detail: 'disk full' },
        ],
      },
      says: /^The plan was begun and is not finished: build failed, disk full\.$/,
      step: 6,
    },
    {
      name: 'a failed check',
      sample: {
        plan,
        transcript,
        journal,
        verification: { ...verification, verdict: 'failed', checks: [{ name: 'voters', ok: false, detail: 'n1, n9' }] },
      },
      says: /did not pass its checks: voters, n1, n9\.$/,
      step: null,
    },
    {
      name: 'a required check that could not be made',
      sample: {
        plan,
        transcript: [...transcript.slice(0, 6), { ...transcript[6], exit: 11 }],
        journal,
        verification: {
          ...verification,
          verdict: 'unverifiable',
          checks: [{ name: 'state hash', ok: null, detail: '' }],
        },
      },
      says: /these checks could not be made: state hash\.$/,
      step: 7,
    },
    {
      name: 'undone',
      sample: { plan, transcript, journal: [...journal, ...undo], verification },
      says: /^The recovery was undone/,
      step: null,
    },
    {
      name: 'verified before it was applied once more',
      sample: {
        plan,
        transcript,
        journal: journal.map((line) => ({ ...line, at: '2026-03-14T03:00:00.000Z' })),
        verification,
      },
      says: /older than the last apply/,
      step: null,
    },
  ];
  for (const { name, sample, says, step } of cases) {
    it(`not recovered: ${name}`, async () => {
      const report = await page(sample);
      assert.equal(report.verdict, 'NOT RECOVERED');
      assert.match(report.failure?.text ?? '', says);
      assert.equal(report.failure?.step ?? null, step);
    });
  }

  it('what this tool cannot query is applied, and proven by a check of the operator', async () => {
    const rqlite = samplePlan({ store: 'raft-boltdb', product: 'rqlite', target: 'peers-json' });
    const good = goodCase(rqlite);
    const applied = await page({ plan: rqlite, transcript: good.transcript.slice(0, 6), journal: good.journal });
    assert.equal(applied.verdict, 'APPLIED, not verified by this tool');
    assert.match(applied.failure?.text ?? '', /^This tool cannot query rqlite clusters\. .*--check <command>\.$/);
    assert.match(renderHtml(applied), /<p class="stamp long">APPLIED, not verified by this tool<\/p>/);
    const checked = await page({
      ...good,
      verification: {
        planId: rqlite.planId,
        verdict: 'verified',
        endpoints: [],
        checks: [{ name: './smoke.sh', ok: true, detail: 'exit 0' }],
      },
    });
    assert.deepEqual([checked.verdict, checked.failure], ['RECOVERED', null]);
    assert.match(checked.statement[2] ?? '', /The recovered member passed 1 of 1 checks\./);
  });

  it('after an undo there is nothing to verify, to fence or to take back', async () => {
    const report = await page({ plan, transcript, journal: [...journal, ...undo], rehearsal, verification });
    assert.deepEqual(report.statement, [
      'n2 and n3 were lost permanently, which stopped the cluster.',
      'The data on n1 was backed up. The member on n1 was made a cluster of one. ' +
        'Then the recovery was undone, which put the earlier data and settings back.',
      'A real server started on a recovered copy of the data.',
      'These checks could not be made: state hash. ' +
        'No restore from a backup was tried. No member was crashed or restarted as a test. ' +
        'Application owners still have to check their own data.',
      'The cluster still has no majority. Start its other voters, or find more disks and run recover pick again.',
    ]);
    assert.deepEqual([report.followUps, report.checks.filter((line) => line.name.startsWith('verify'))], [[], []]);
    assert.deepEqual(
      report.tiles.slice(2).map((tile) => tile.measured),
      ['–', '–'],
    );
  });

  it('the way back is the one that was handed over', async () => {
    const file = writeCase(directory, goodCase());
    const files = await readCase(directory, file, plan, planText(plan));
    const report = await buildRunPage(
      readSingleSteps(files, "raft-inspector recover undo 5c2e91 --case 'my case'"),
      '0.1.0',
      files,
    );
    assert.match(report.statement[4] ?? '', /The way back: raft-inspector recover undo 5c2e91 --case 'my case', until/);
  });

  it('applied again after an undo counts as applied', async () => {
    const later = [...journal, ...undo, ...journal.map((line) => ({ ...line, at: '2026-03-14T02:50:00.000Z' }))];
    const again = {
      at: '2026-03-14T02:51:00.000Z',
      command: 'raft-inspector recover verify',
      exit: 0,
      durationMs: 500,
      by: 'root@cp-1',
    };
    assert.equal(
      (await page({ plan, transcript: [...transcript, again], journal: later, verification })).verdict,
      'RECOVERED',
    );
  });

  it('results of another plan, broken lines and links are left out, and that is said', async () => {
    const other = '00000000-1111-4222-8333-444455556666';
    const report = await page(
      {
        ...goodCase(),
        verification: { ...verification, planId: other },
        journal: journal.map((line) => ({ ...line, plan: other })),
      },
      (at) => {
        fs.appendFileSync(
          path.join(at, 'transcript.ndjson'),
          '{"at":"2026-03-14T02:26:00.000Z","comma\n[1]\nnull\n{"at":7}\n',
        );
        fs.symlinkSync('/etc/passwd', path.join(at, 'evidence/link.json'));
      },
    );
    assert.equal(report.failure?.text, 'The plan has not been applied.');
    assert.equal(report.steps.length, 7);
    const left = report.provenance.filter((row) => row.name === 'left out').map((row) => row.value);
    assert.ok(left.includes('transcript.ndjson: 1 line cannot be read, left out.'), left.join('\n'));
    assert.ok(left.includes('verification.json belongs to another plan, and is left out.'));
    assert.ok(left.some((row) => row.includes('symbolic link')));
  });

  it('a case that could not be written to: the journal beside the data is believed', async () => {
    const dataDir = path.join(directory, 'data/etcd');
    const local = samplePlan({ dataDir });
    fs.mkdirSync(`${dataDir}.ri`, { recursive: true });
    fs.writeFileSync(
      `${dataDir}.ri/journal.ndjson`,
      goodCase(local)
        .journal.map((line) => `${JSON.stringify(line)}\n`)
        .join(''),
    );
    const report = await page({ plan: local });
    assert.equal(report.failure?.text, 'The plan was applied; the running result has not been verified.');
  });

  it('looking at the case later stretches nothing', async () => {
    const later = (command: string): object => ({
      at: '2026-06-01T00:00:00.000Z',
      command: `raft-inspector ${command}`,
      exit: 0,
      durationMs: 500,
      by: 'root@cp-1',
    });
    const report = await page({
      ...goodCase(),
      transcript: [...transcript, later('recover status'), later('recover report -o r.html')],
    });
    assert.equal(report.timeline?.toMs, 300_800);
    assert.deepEqual(
      report.timeline?.ticks.map((tick) => tick.n),
      [1, 2, 3, 4, 5, 6, 7],
    );
    assert.deepEqual(
      report.steps.map((step) => step.command.split(' ')[2]).slice(6),
      ['verify', 'status'],
      'the report itself is no step',
    );
  });

  it('lists the damage of a salvaged member under what broke, and not under what was not tested', async () => {
    const sample = goodCase();
    const why = 'n1 holds the most data, but is damaged: page 7 of its database is zeroed';
    const plan: SampleCase['plan'] = {
      ...sample.plan,
      why: { ...sample.plan.why, loss: { ...sample.plan.why.loss, verdict: 'possible', missing: null, why } },
      salvage: { result: 'exact', lastEntry: { term: 2, index: 555 }, method: [], keys: [], ranges: [], losses: [] },
    };
    const { statement } = await page({ ...sample, plan });
    assert.deepEqual(
      statement.map((paragraph) => paragraph.includes(why)),
      [true, false, false, false, false],
    );
  });

  it('gives the same loss in the figure and in the text when entries in doubt were dropped', async () => {
    const sample = goodCase();
    const loss = { ...sample.plan.why.loss, verdict: 'none' as const };
    const report = await page({ ...sample, plan: { ...sample.plan, keepTo: 554, why: { ...sample.plan.why, loss } } });
    assert.equal(report.tiles[2]?.measured, 'possible');
    assert.match(report.measures?.[1]?.value ?? '', /may be lost.* The entries after 554 were dropped/);
  });

  it('changes nothing in the case', async () => {
    const file = writeCase(directory, goodCase());
    const before = treeFingerprint(directory, 'bytes');
    await readCase(directory, file, samplePlan(), planText(samplePlan()));
    assert.deepEqual(treeFingerprint(directory, 'bytes'), before);
  });
});
