import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { DrillRecord } from '../../src/engine/model/drill-record.ts';
import type { DrillComparison, DrillSummary } from '../../src/engine/workflows/drill/history.ts';
import { drillRecord } from '../helpers/drill-record.ts';
import { ensureBuilt, type Envelope, runCli, runJson } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { argumentsOf } from '../helpers/manual.ts';

const DAY_MS = 86_400_000;
const daysAgo = (days: number): string => new Date(Date.now() - days * DAY_MS).toISOString();

describe('drill commands', function () {
  this.timeout(60_000);
  let root: string;

  before(() => {
    ensureBuilt();
    root = temporaryDirectory('raft-inspector-drills-');
  });
  after(() => fs.rmSync(root, { recursive: true, force: true }));

  function history(name: string, ...records: DrillRecord[]): string {
    const directory = path.join(root, name);
    fs.mkdirSync(directory);
    for (const record of records)
      fs.writeFileSync(path.join(directory, `${record.drillId}.json`), JSON.stringify(record));
    return directory;
  }

  describe('history', () => {
    type Data = { standings: DrillSummary[]; due: string[] };

    it('--due is exit 10 when the last good run is older than 90 days, exit 0 when it is not', () => {
      const fresh = history('fresh', drillRecord({ startedAt: daysAgo(89) }));
      const old = history(
        'old',
        drillRecord({ startedAt: daysAgo(91) }),
        drillRecord({ startedAt: daysAgo(1), verdict: 'fail', problem: 'check failed' }),
      );
      assert.equal(runCli(['drill', 'history', '--history', fresh, '--due']).code, 0);
      const due = runJson<Data>(['drill', 'history', '--history', old, '--due']);
      assert.deepEqual(
        [due.code, due.envelope.exit.name, due.envelope.data.due],
        [10, 'objective-missed', ['quorum-loss-3']],
      );
      assert.equal(runCli(['drill', 'history', '--history', old]).code, 0, 'without --due it only tells');
      assert.equal(runCli(['drill', 'history', '--history', fresh, '--due', '--max-age', '30d']).code, 10);
    });

    it('writes the page of a period, and no file for a mistaken period or name', () => {
      const directory = history('page', drillRecord({ startedAt: '2026-03-14T01:10:00.000Z' }));
      const write = (file: string, ...more: string[]) =>
        runCli(['drill', 'history', '--history', directory, '-o', path.join(root, file), ...more]).code;
      assert.deepEqual(
        [write('a.html', '--period', '2026-Q5'), write('a.pdf'), write('a.html', '--scenario', 'failover')],
        [2, 2, 2],
      );
      assert.deepEqual([write('a.html', '--period', '2026-Q1', '--due'), write('a.html')], [10, 2]);
      assert.match(fs.readFileSync(path.join(root, 'a.html'), 'utf8'), /2026 Q1.*quorum-loss-3/s);
    });

    it('counts drills on other servers apart, and has each run again as it was', () => {
      const [native, etcd] = [
        drillRecord({ startedAt: daysAgo(100) }),
        drillRecord({ startedAt: daysAgo(99), engine: 'etcd' }),
      ];
      const directory = history('engines', native, etcd);
      const { stdout } = runCli(['drill', 'history', '--history', directory]);
      assert.match(stdout, /DUE {2}2 of 2 drills due: quorum-loss-3, quorum-loss-3 \(etcd\)/);
      const { next } = runJson<Data>(['drill', 'history', '--history', directory]).envelope;
      assert.deepEqual(
        next.map((command) => argumentsOf(command)?.[2]),
        ['quorum-loss-3', path.join(directory, `${etcd.drillId}.json`)],
      );
      const shown = runCli(['drill', 'report', path.join(directory, `${etcd.drillId}.json`), '--history', directory]);
      assert.doesNotMatch(shown.stdout, new RegExp(native.startedAt.slice(0, 10)), 'no column of the other drill');
    });

    it('is due where nothing ever ran, and where the scenario that was asked for did not', () => {
      assert.equal(runCli(['drill', 'history', '--history', path.join(root, 'nothing'), '--due']).code, 10);
      const other = history('other', drillRecord({ startedAt: daysAgo(1), scenario: 'partition-3-2' }));
      assert.equal(runCli(['drill', 'history', '--history', other, '--due', '--scenario', 'quorum-loss-3']).code, 10);
      assert.equal(runCli(['drill', 'history', '--history', other, '--due', '--scenario', 'partition-3-2']).code, 0);
    });

    it('flags a time that is far above the median of the runs before, and shows the row of heights', () => {
      const directory = history(
        'trend',
        ...[4000, 4200, 3900, 9000].map((rtoMs, at) => drillRecord({ startedAt: daysAgo(40 - at * 10), rtoMs })),
      );
      const { envelope } = runJson<Data>(['drill', 'history', '--history', directory]);
      assert.deepEqual(
        envelope.data.standings[0]?.regressions.map(({ measure, measured, median }) => [measure, measured, median]),
        [['rtoMs', 9000, 4000]],
      );
      assert.equal(envelope.findings[0]?.rule, 'drill-regression');
      assert.match(
        runCli(['drill', 'history', '--history', directory]).stdout,
        /REGRESSION {2}quorum-loss-3: RTO 9\.0 s, 125 % above the median of earlier runs\s+\(4\.0 s\)/,
      );
    });

    it('what is typed next names the history, and the run to compare with', () => {
      const records = [4000, 4200, 3900, 9000].map((rtoMs, at) =>
        drillRecord({ startedAt: daysAgo(400 - at * 10), rtoMs }),
      );
      const directory = history('h i', ...records);
      const { code, stdout } = runCli(['drill', 'history', '--history', 'h i', '--due', '--json'], {
        cwd: path.dirname(directory),
      });
      const { findings, next } = JSON.parse(stdout) as Envelope<Data>;
      const [earlier, last] = records.slice(-2).map((record) => record.drillId);
      assert.deepEqual([code, next], [10, ["raft-inspector drill run quorum-loss-3 --history 'h i'"]]);
      assert.equal(findings[0]?.fix, `raft-inspector drill compare ${earlier} ${last} --history 'h i'`);
    });

    it('a file that is no record is a warning, and hides nothing', () => {
      const directory = history('broken', drillRecord({ startedAt: daysAgo(2) }));
      fs.writeFileSync(path.join(directory, '2026-01-01-dead.json'), '{"drillId": 1');
      fs.writeFileSync(path.join(directory, '2026-01-02-beef.json'), '{"version": 1}');
      fs.writeFileSync(path.join(directory, 'notes.txt'), 'not a record');
      const { code, envelope } = runJson<Data>(['drill', 'history', '--history', directory, '--due']);
      assert.deepEqual(
        [code, envelope.data.standings.length, envelope.findings.map((finding) => finding.rule)],
        [0, 1, ['drill-record-unreadable', 'drill-record-unreadable']],
      );
      assert.match(
        runCli(['drill', 'history', '--history', directory]).stdout,
        /2026-01-01-dead\.json/,
        'on the screen as well',
      );
    });

    it('a good run from the future puts off no drill, and is told', () => {
      const directory = history(
        'future',
        drillRecord({ startedAt: daysAgo(100) }),
        drillRecord({ startedAt: daysAgo(-30) }),
      );
      const { code, envelope } = runJson<Data>(['drill', 'history', '--history', directory, '--due']);
      assert.deepEqual([code, envelope.findings.map((finding) => finding.rule)], [10, ['drill-from-the-future']]);
    });
  });

  describe('report', () => {
    it('is made in every form from a record, a directory or a file of the history, and never over another file', () => {
      const directory = history('reported', drillRecord({ startedAt: daysAgo(1) }));
      const [name = ''] = fs.readdirSync(directory);
      const file = path.join(directory, name);
      const results = path.join(root, 'results-of-a-run');
      fs.mkdirSync(results);
      fs.copyFileSync(file, path.join(results, 'record.json'));
      const html = runCli(['drill', 'report', results, '--format', 'html']).stdout;
      assert.match(html, /^<!doctype html>/i);
      assert.match(html, /Content-Security-Policy/);
      assert.doesNotMatch(html, /<script/i);
      assert.match(runCli(['drill', 'report', file, '--format', 'junit']).stdout, /^<\?xml[\s\S]*<testsuite/);
      assert.match(runCli(['drill', 'report', file, '--format', 'md']).stdout, /^# /);
      assert.equal(runJson<DrillRecord>(['drill', 'report', file]).envelope.data.scenario, 'quorum-loss-3');
      const days = Math.floor((Date.parse(daysAgo(1)) - Date.parse('2025-12-16')) / DAY_MS);
      assert.deepEqual(runCli(['drill', 'report', file]).stdout.split('\n').slice(1, 14), [
        '                MEASURED  LIMIT',
        '  RTO              3.8 s   60 s  2nd member killed -> first acknowledged write',
        '  RPO lost             0      0  of 18204 acknowledged, all read back',
        '  RPO doubled          0      0  2 in doubt: 2 took effect, 0 did not',
        '  Election        412 ms    1 s',
        '  Failure rate     0.2 %      -',
        `  service     ${'='.repeat(11)}#####${'='.repeat(26)}  down 3.8 s: stop`,
        '              traffic, identify, rebuild, check',
        `  redundancy  ${'='.repeat(11)}${'#'.repeat(28)}===  none 27 s: grow n1-g2`,
        '  checks 2 of 2 (1 not run)',
        `  follow-ups 1 (DR-12, ${days} days old, no owner)`,
        `  next drill due ${new Date(Date.now() + 89 * DAY_MS).toISOString().slice(0, 10)}`,
        '',
      ]);
      const out = path.join(root, 'report.html');
      assert.equal(runCli(['drill', 'report', file, '--format', 'html', '-o', out]).code, 0);
      assert.equal(fs.readFileSync(out, 'utf8').trim(), html.trim());
      assert.equal(runCli(['drill', 'report', file, '--format', 'html', '-o', out]).code, 2, 'nothing is overwritten');
      const named = runJson(['drill', 'report', file, '-o', path.join(root, 'by its ending.html')]).envelope;
      assert.deepEqual(named.next, [`open '${path.join(root, 'by its ending.html')}'`]);
      assert.equal(fs.readFileSync(path.join(root, 'by its ending.html'), 'utf8').trim(), html.trim());
      assert.equal(runCli(['drill', 'report', file, '--format', 'yaml', '-o', path.join(root, 'r.txt')]).code, 2);
    });

    it('says what is wrong with something else', () => {
      const file = path.join(root, 'newer.json');
      fs.writeFileSync(file, '{"version": 2}');
      assert.match(runCli(['drill', 'report', file]).stderr, /version 2/);
      assert.equal(runCli(['drill', 'report', path.join(root, 'missing.json')]).code, 3);
    });
  });

  it('compare puts two runs side by side and tells what became worse', () => {
    const [a, b] = [
      drillRecord({ startedAt: daysAgo(9), rtoMs: 4000 }),
      drillRecord({ startedAt: daysAgo(1), rtoMs: 8000 }),
    ];
    const directory = history('pair', a, b);
    const { code, envelope } = runJson<DrillComparison>([
      'drill',
      'compare',
      a.drillId,
      b.drillId,
      '--history',
      directory,
    ]);
    assert.equal(code, 0);
    assert.deepEqual(
      envelope.data.measures.filter((measure) => measure.isWorse).map((measure) => [measure.measure, measure.change]),
      [['rtoMs', 4000]],
    );
    assert.match(
      runCli(['drill', 'compare', a.drillId, b.drillId, '--history', directory]).stdout,
      /rtoMs +4\.0 s +8\.0 s +\+4\.0 s +WORSE/,
    );
  });

  it('init lists the drills there are, and writes a file that run takes', () => {
    assert.match(runCli(['drill', 'init']).stdout, /quorum-loss-3 +loss of the majority/);
    const file = path.join(root, 'mine.yaml');
    assert.equal(runCli(['drill', 'init', 'quorum-loss-5', '-o', file]).code, 0);
    assert.match(fs.readFileSync(file, 'utf8'), /scenario: quorum-loss-5/);
    assert.equal(runCli(['drill', 'init', 'quorum-loss-5', '-o', file]).code, 2);
    assert.equal(runCli(['drill', 'init', 'meteor']).code, 2);
  });

  it('run refuses what cannot be before anything starts', () => {
    const write = (name: string, text: string): string => {
      fs.writeFileSync(path.join(root, name), text);
      return path.join(root, name);
    };
    const taken = path.join(root, 'taken');
    fs.mkdirSync(taken);
    fs.writeFileSync(path.join(taken, 'record.json'), '{}');
    const cases: [string[], RegExp][] = [
      [['meteor'], /unknown drill meteor/],
      [[path.join(root, 'none.yaml')], /no such file/],
      [[write('a.yaml', 'scenario: [')], /a\.yaml, line 1: is not YAML/],
      [[write('b.yaml', 'scenario: quorum-loss-3\nfaults: [{preset: loss-30}]\n')], /does not take faults/],
      [[write('c.yaml', 'scenario: faults\n')], /needs a list of faults/],
      [[write('d.yaml', 'scenario: partition-3-2\nbackup: /x\n')], /does not start from a backup/],
      [
        [write('e.yaml', 'scenario: partition-3-2\nnodes: 3\n')],
        /e\.yaml, line 2: partition-3-2 needs at least 5 members, but nodes is 3/,
      ],
      [
        [write('e7.yaml', 'scenario: partition-3-2\nnodes: 7\n')],
        /partition-3-2 always runs with 5 members, but nodes is 7/,
      ],
      [[write('f.yaml', 'scenario: faults\nfaults: [{kind: kill, target: n9}]\n')], /unknown member n9/],
      [
        [write('again.json', JSON.stringify({ drillFile: 'scenario: partition-3-2\nnodes: 3\n' }))],
        /again\.json, line 2: partition-3-2 needs at least 5 members/,
      ],
      [['quorum-loss-3', '--out', taken], /holds the results of an earlier drill/],
      [
        [write('g.yaml', 'scenario: torn-wal\nengine: consul\n')],
        /g\.yaml, line 2: torn-wal does not run on consul; these drills do: quorum-loss-3, /,
      ],
      [['torn-wal', '--engine', 'vault'], /torn-wal does not run on vault/],
      [[write('h.yaml', 'scenario: backup-only\n'), '--engine', 'nomad'], /is a drill for native, not for nomad/],
      [[write('repo.yaml', 'scenario: backup-only\nrepo: x\n')], /line 2: backup-only does not use a backup repo/],
      [[write('rpo.yaml', 'scenario: backup-only\nobjectives: {rpoMs: 1}\n')], /does not measure the loss in time/],
      [[write('far.yaml', 'scenario: continuous-backup\nrepo: gs://x\n')], /line 2: repo: takes a directory/],
      [[write('i.yaml', 'scenario: backup-only\nengine: nomad\nbackup: /x\n')], /line 3: backup is for the embedded/],
      [
        [write('j.yaml', 'scenario: backup-only\nengine: vault\nobjectives: {rpoDuplicated: 0}\n')],
        /line 3: vault does not show whether a write took effect twice/,
      ],
      [['failover', '--engine', 'vault', '--endpoint', '127.0.0.1:1'], /--engine starts a practice cluster/],
      [[], /no scenario given/],
      [['--endpoint', '127.0.0.1:1'], /with your commands\. Missing: --hook-stop, --hook-start/],
      [['leader-stop', '--hook-stop', 'true'], /Missing: --hook-start/],
      [['torn-wal', '--hook-stop', 'true', '--hook-start', 'true'], /does not run on your own cluster/],
    ];
    for (const [args, words] of cases) {
      const ran = runCli(['drill', 'run', ...args, '--history', path.join(root, 'unused')]);
      assert.equal(ran.code, 2, `${args.join(' ')}: ${ran.stderr}`);
      assert.match(ran.stderr, words);
    }
  });
});
