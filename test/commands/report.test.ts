import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import type { RecoveryPlan } from '../../src/engine/model/plan.ts';
import type { ReportPage } from '../../src/engine/model/report-page.ts';
import { renderMarkdown as renderPage } from '../../src/engine/workflows/runbook/markdown.ts';
import { recoveryRunbook } from '../../src/engine/workflows/runbook/recovery-runbook.ts';
import { reportFormat } from '../../src/cli/flags/report-format.ts';
import { CORPUS } from '../helpers/corpus.ts';
import { HOSTILE } from '../helpers/report-samples.ts';
import { ensureBuilt, type Ran, runCli } from '../helpers/cli.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { goodCase, samplePlan, writeCase } from '../helpers/sample-case.ts';
import { isolationMissing } from '../helpers/without-network.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

function run(command: string, cwd: string, ...words: string[]): Ran {
  return runCli([...command.split('/'), ...words], { cwd, env: { COLUMNS: '100', TZ: 'UTC' } });
}

const renderRunbook = (...args: Parameters<typeof recoveryRunbook>): string => renderPage(recoveryRunbook(...args));

describe('recover report', function () {
  this.timeout(120_000);
  before(ensureBuilt);
  let work: string;
  beforeEach(() => (work = fs.realpathSync(temporaryDirectory('raft-inspector-report-'))));
  afterEach(() => fs.rmSync(work, { recursive: true, force: true }));

  it('warns if the journal of a run is damaged, as recover status does', () => {
    writeCase(path.join(work, 'case-8c6d8b45'), goodCase());
    fs.writeFileSync(path.join(work, 'case-8c6d8b45/run.ndjson'), '\0\0\0\n');
    assert.match(run('recover/report', work).stderr, /^WARNING .*run\.ndjson.*not known whether that run was finished/);
    fs.mkdirSync(path.join(work, 'data'));
    for (const words of [['report'], ['status', '--data', 'data']]) {
      const { stdout } = run('recover', work, ...words, '--json');
      assert.match(JSON.stringify(JSON.parse(stdout).findings), /run-journal-unreadable/, stdout);
    }
  });

  it('refuses a file that is named as the case', () => {
    fs.writeFileSync(path.join(work, 'notes'), '');
    const { code, stderr } = run('recover/report', work, '--case', 'notes');
    assert.equal(code, 2, stderr);
  });

  it('Markdown on stdout; a file only where one is named, by its ending; never over another', () => {
    writeCase(path.join(work, 'case-8c6d8b45'), goodCase());
    const text = run('recover/report', work);
    assert.equal(text.code, 0, text.stderr);
    assert.match(text.stdout, /^# RECOVERED: Recovery of the etcd cluster from n1\n/);
    // The transcript is a line longer with each command.
    const stable = (ran: Ran): string => ran.stdout.replace(/transcript\.ndjson, first.*/, '');
    assert.equal(stable(run('recover/report', work, '--format', 'md')), stable(text));
    assert.deepEqual(fs.readdirSync(work), ['case-8c6d8b45']);

    const written = run('recover/report', work, '-o', 'report.html');
    assert.equal(written.code, 0, written.stderr);
    const html = fs.readFileSync(path.join(work, 'report.html'), 'utf8');
    assert.match(html, /^<!doctype html>\n/);
    assert.equal(
      written.stdout,
      `RECOVERED  Recovery of the etcd cluster from n1  report in report.html  ${Math.round(html.length / 1000)} KB\n` +
        `  sha256 ${crypto.createHash('sha256').update(html).digest('hex')}\n`,
    );

    const again = run('recover/report', work, '-o', 'report.html');
    assert.equal(again.code, 2);
    assert.match(again.stderr, /report\.html exists already/);
    assert.equal(fs.readFileSync(path.join(work, 'report.html'), 'utf8'), html);
  });

  it('HTML on stdout is the same page as in a file, and JSON is the page', () => {
    const directory = path.join(work, 'case-8c6d8b45');
    writeCase(directory, { ...goodCase(), transcript: [] });
    const html = run('recover/report', work, '--format', 'html');
    assert.match(html.stdout, /^<!doctype html>\n[\s\S]*<\/html>\n$/);
    const json = run('recover/report', work, '--json');
    const envelope = JSON.parse(json.stdout) as { schema: string; data: { page: ReportPage; output: null } };
    assert.equal(envelope.schema, 'raft-inspector/recover-report/v1');
    assert.equal(envelope.data.page.verdict, 'NOT RECOVERED', 'without a transcript nobody knows when it was verified');
    assert.equal(run('recover/report', work, '-o', 'page.json').code, 0);
    assert.equal((JSON.parse(fs.readFileSync(path.join(work, 'page.json'), 'utf8')) as ReportPage).kind, 'recovery');
  });

  it('a case that is not finished is reported, and says what comes next', () => {
    writeCase(path.join(work, 'case-8c6d8b45'), { plan: samplePlan() });
    const ran = run('recover/report', work, '-o', 'r.md');
    assert.equal(ran.code, 0, ran.stderr);
    assert.match(
      ran.stdout,
      /^NOT RECOVERED {2}Recovery of the etcd cluster from n1 .*\n {2}The plan has not been applied\.\n/,
    );
    assert.equal(ran.stderr, 'Next: raft-inspector recover status\n');
  });

  it('the way back and what comes next can be typed where the case has a name of its own', () => {
    const native = samplePlan({
      store: 'native',
      product: null,
      target: 'native',
      connection: null,
      parameters: { address: '10.0.0.11:7001' },
    });
    const { transcript, journal } = goodCase(native);
    writeCase(path.join(work, 'my case'), { plan: native, transcript: transcript.slice(0, 6), journal });
    const applied = run('recover/report', work, '--case', 'my case');
    assert.match(applied.stdout, /The way back: raft-inspector recover undo 5c2e91 --case 'my case', until/);
    assert.match(
      applied.stderr,
      /^Next: raft-inspector recover verify --case 'my case' --endpoint 10\.0\.0\.11:7001 --cacert '<CA certificate file>'/,
    );
    assert.match(
      run('recover/show', work, '--case', 'my case').stdout,
      /\n {2}Undo +raft-inspector recover undo 5c2e91 --case 'my case',/,
    );

    const undone = ['undo', 'undone'].map((event) => ({
      at: '2026-03-14T02:40:00.000Z',
      plan: native.planId,
      event,
      dataDir: '/var/lib/my raft',
    }));
    writeCase(path.join(work, 'my case'), { plan: native, journal: [...journal, ...undone] });
    const back = run('recover/report', work, '--case', 'my case');
    assert.match(back.stdout, /Then the recovery was undone/);
    assert.doesNotMatch(back.stdout, /before clients come back|The way back/);
    assert.equal(back.stderr, "Next: raft-inspector recover pick '/var/lib/my raft' --explain\n");
  });

  it('without a case it says what to do', () => {
    const ran = run('recover/report', work);
    assert.equal(ran.code, 2);
    assert.match(ran.stderr, /no plan given.*\n.*recover plan/);
  });

  it('a real survivor: planned, applied, reported', function () {
    skipWithout(this, isolationMissing());
    execFileSync('tar', ['-xzf', path.join(CORPUS, 'etcd/acked-beyond-commit-34/n1.tar.gz'), '-C', work]);
    assert.equal(run('recover/plan', work, 'n1').code, 0);
    const applied = run('recover/apply', work, '--execute', '--confirm', '8c6d8b45');
    assert.equal(applied.code, 0, applied.stderr);
    const { data } = JSON.parse(run('recover/report', work, '--json').stdout) as { data: { page: ReportPage } };
    assert.equal(data.page.failure?.text, 'The plan was applied; the running result has not been verified.');
    assert.deepEqual(
      data.page.checks.filter((check) => check.name.startsWith('apply: ')).map((check) => check.name),
      ['apply: backup', 'apply: build', 'apply: check', 'apply: swap'],
    );
    assert.match(
      data.page.statement[1] ?? '',
      /^The data on n1 was backed up\. The member on n1 was made a cluster of one\.$/,
    );
    const plan = data.page.artefacts.find((file) => file.name === 'plan.json');
    assert.equal(
      plan?.sha256,
      crypto
        .createHash('sha256')
        .update(fs.readFileSync(path.join(work, 'case-8c6d8b45/plan.json')))
        .digest('hex'),
    );
  });
});

describe('report formats', () => {
  before(ensureBuilt);
  const offered = ['md', 'html', 'json', 'junit'] as const;

  it('the flag decides, else the ending, else Markdown', () => {
    assert.deepEqual(
      [
        reportFormat(undefined, undefined, offered),
        reportFormat('html', undefined, offered),
        reportFormat(undefined, 'a/r.HTML', offered),
        reportFormat(undefined, 'r.xml', offered),
        reportFormat(undefined, 'r.txt', offered),
        reportFormat('json', 'r.txt', offered),
      ],
      ['md', 'html', 'html', 'junit', 'md', 'json'],
    );
  });

  it('what contradicts itself or is not offered is refused', () => {
    assert.throws(() => reportFormat('md', 'r.html', offered), /does not fit/);
    assert.throws(
      () => reportFormat(undefined, 'r.xml', ['md', 'html', 'json']),
      /r\.xml: this report cannot be written as junit/,
    );
  });
});

describe('runbook render', function () {
  before(ensureBuilt);
  it('the way back names the plan, also where the other commands find it by themselves', () => {
    for (const [plan, typed] of [
      [{}, '5c2e91'],
      [{ case: 'my case' }, "5c2e91 --case 'my case'"],
      [{ plan: 'plan.json' }, 'plan.json'],
    ] as const) {
      const text = renderRunbook(samplePlan(), { plan, confirm: '8c6d8b45', made: 'now', connection: null });
      assert.ok(
        text.includes(`\nraft-inspector recover undo ${typed}\nraft-inspector recover undo ${typed} --execute\n`),
        text,
      );
    }
  });

  this.timeout(60_000);
  const words = {
    plan: { plan: 'plan.json' },
    confirm: '8c6d8b45',
    made: 'now',
    connection: { endpoint: 'https://10.0.0.11:2379' },
  };
  const headings = (text: string): string[] => [...text.matchAll(/^## (.*)$/gm)].map((found) => found[1] ?? '');

  it('is in the order that keeps data safe: gates and fences before anything starts', () => {
    assert.deepEqual(headings(renderRunbook(samplePlan(), words)), [
      'When not to act',
      '1. The majority cannot return',
      '2. Stop write traffic',
      '3. Fence the others first',
      '4. Stop the server of the source',
      '5. Read the plan',
      '6. Rehearse on a copy',
      '7. Preview',
      '8. Apply',
      '9. Start n1',
      '10. Verify',
      '11. Add n2',
      '12. Reopen traffic',
      '13. Save a snapshot',
      '14. Write it down',
      'Rollback',
      'When a command does not exit with 0',
      'What the plan changes',
    ]);
  });

  it('exact commands, what they must answer, and lines to record the answers on', () => {
    const text = renderRunbook(samplePlan(), words);
    for (const command of [
      'raft-inspector recover apply plan.json --execute --confirm 8c6d8b45',
      'raft-inspector recover verify plan.json --endpoint https://10.0.0.11:2379',
      'raft-inspector member add n2 http://10.0.0.12:2380 --execute --endpoint https://10.0.0.11:2379',
      'raft-inspector recover undo plan.json --execute',
    ]) {
      assert.ok(text.split('\n').includes(command), command);
    }
    assert.match(
      text,
      /\*\*Gate: Is write traffic stopped\? How was it checked\?\*\* Do not continue before this is answered\.\n- Answer _+ at _+ by _+/,
    );
    assert.match(text, /\*\*n2\*\* \(http:\/\/10\.0\.0\.12:2380\): Wipe the data of n2 BEFORE it starts/);
    assert.match(
      text,
      /If 2 of the 3 voters \(n1, n2, n3\) can run again, with the disks they had: start them, and do nothing else\./,
    );
    assert.match(text, /1 of 3 voters were read, 1 more would prove that nothing is missing/);
    assert.match(text, /- Start etcd as usual, WITHOUT --force-new-cluster/);
    assert.match(text, /--initial-cluster-state existing/);
  });

  it('a new member is announced, waited for and made a voter, with the id that confirms it', () => {
    const lines = renderRunbook(samplePlan(), words).split('\n');
    const at = lines.indexOf(
      'raft-inspector member add n2 http://10.0.0.12:2380 --execute --endpoint https://10.0.0.11:2379',
    );
    assert.deepEqual(lines.slice(at + 1, at + 3), [
      'raft-inspector member wait n2 --timeout 1h --endpoint https://10.0.0.11:2379',
      'raft-inspector member promote n2 --execute --confirm 8c6d8b45 --endpoint https://10.0.0.11:2379',
    ]);
  });

  it('names no live command where none speaks to such clusters', () => {
    const text = renderRunbook(samplePlan({ store: 'raft-boltdb', product: 'rqlite' }), { ...words, connection: null });
    assert.doesNotMatch(text, /recover verify|member (add|wait|promote|list)/);
    assert.match(text, /Check with the tools of rqlite/);
    assert.match(text, /3 voters, all healthy/);
  });

  it('a plan without loss asks for no agreement to one, and one from a copy says where data has to be named', () => {
    const loss = { ...samplePlan().why.loss, verdict: 'none' as const, proof: 'proven' as const, inDoubt: null };
    const text = renderRunbook(
      samplePlan({
        why: { ...samplePlan().why, loss, quorum: { voters: 3, quorum: 2, surveyed: 2, needed: 0 } },
        dataDir: null,
        checks: ["./smoke.sh 'a b'"],
      }),
      words,
    );
    assert.match(text, /Do two people agree to this plan, which loses nothing\?/);
    assert.doesNotMatch(text, /If one more disk can be read/);
    assert.match(text, /recover apply plan\.json --data <directory> --execute/);
    assert.ok(text.includes(`--check './smoke.sh '\\''a b'\\'''`), "the plan's own checks, quoted");
  });

  it('names from data are quoted in commands and inert in text', () => {
    const plan: RecoveryPlan = samplePlan({
      source: HOSTILE,
      dead: [HOSTILE],
      fences: [{ member: HOSTILE, id: null, addresses: [HOSTILE], action: HOSTILE }],
      joins: [{ member: `x; rm -rf ~ $(id)`, settings: [HOSTILE] }],
      notes: [HOSTILE],
    });
    const text = renderRunbook(plan, words);
    assert.ok(text.includes("raft-inspector member add 'x; rm -rf ~ $(id)' <address> --execute"));
    // oxlint-disable-next-line no-control-regex -- none may be left
    assert.doesNotMatch(text, /[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u202a-\u202e]/);
    const outside = text.replaceAll(/^(`{3,})\w*\n[\s\S]*?\n\1$/gm, '').replaceAll(/(`+)(?!`).*?(?<!`)\1(?!`)/g, '');
    assert.doesNotMatch(outside, /(?<!\\)<(?!\s)/);
    assert.equal(headings(text).length, 18, 'no heading of its own');
  });

  it('to stdout, or to a new file', () => {
    const work = temporaryDirectory('raft-inspector-runbook-');
    try {
      writeCase(path.join(work, 'case-8c6d8b45'), { plan: samplePlan() });
      const text = run('runbook/render', work);
      assert.equal(text.code, 0, text.stderr);
      assert.match(text.stdout, /^# Runbook: make n1 a cluster of one\n/);
      assert.equal(text.stderr, 'Next: raft-inspector recover rehearse 5c2e91\n');
      const file = run('runbook/render', work, 'case-8c6d8b45/plan.json', '-o', 'runbook.md');
      assert.equal(file.stdout, 'WRITTEN  runbook of plan 5c2e91  runbook.md\n');
      assert.ok(
        fs.readFileSync(path.join(work, 'runbook.md'), 'utf8').includes('raft-inspector recover rehearse 5c2e91\n'),
        'by its id: another plan may take the name of the file',
      );
      assert.equal(run('runbook/render', work, '-o', 'runbook.md').code, 2);
    } finally {
      fs.rmSync(work, { recursive: true, force: true });
    }
  });
});
