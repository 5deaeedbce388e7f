// What each release has stored, from fixtures/releases.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { refuseOldUpgrade } from '../../src/engine/workflows/upgrade/find-upgrade.ts';
import { readRecords } from '../../src/engine/operations/change/records.ts';
import { undoDataChange } from '../../src/engine/sites/data.ts';
import { fingerprintTree } from '../../src/engine/system/tree.ts';
import { buildRunPage } from '../../src/engine/workflows/recover/report/page.ts';
import { readLatestReport } from '../../src/engine/workflows/recover/run/report.ts';
import { followRecord } from '../../src/engine/workflows/recover/run/follow-record.ts';
import { RunJournal } from '../../src/engine/workflows/recover/run/journal.ts';
import { refuseOldRun } from '../../src/engine/workflows/recover/run/old-case.ts';
import { adoptRecordedRun, readRecordedRun } from '../../src/engine/workflows/recover/run/shared-case.ts';
import { previewRunUndo } from '../../src/engine/workflows/recover/run/undo.ts';
import { BIN, ensureBuilt, ROOT, runCli, runJson } from '../helpers/cli.ts';
import { dataOn } from '../helpers/host-data.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { inOwnNetwork, isolationMissing } from '../helpers/without-network.ts';

const FIXTURES = path.join(ROOT, 'fixtures/releases');
const OLD_RELEASE = { rule: 'old-release', hint: /raft-inspector 0\.5\.0/ };

/** Starts the member in `engine`, adds a key, and prints the two that the release has written. */
const SERVE = `set -e
timeout 60 "$@" node start --config n1.yaml --ready-file ready &
trap 'kill $!; wait' EXIT
while [ ! -e ready ]; do kill -0 $!; sleep 0.1; done
"$@" kv put new 3 --endpoint 127.0.0.1:7001 >&2
for key in early late; do "$@" kv get $key --endpoint 127.0.0.1:7001; echo; done`;

for (const release of fs.readdirSync(FIXTURES).filter((name) => /^\d/.test(name)))
  describe(`what release ${release} has stored`, function () {
    this.timeout(120_000);
    const isOld = release < '0.5';
    let cwd: string;
    const at = (name: string): string => path.join(cwd, name);
    const tool = (...words: string[]) => runJson<any>(words, { cwd }).envelope;
    const unpack = (archive: string) =>
      execFileSync('tar', ['--no-same-owner', '-xzf', path.join(FIXTURES, release, archive)], { cwd });
    const planOf = (name: string) => JSON.parse(fs.readFileSync(at(`case-${name}/plan.json`), 'utf8'));
    const onData = (verb: string, name: string, ...words: string[]) =>
      tool('recover', verb, `case-${name}/plan.json`, '--data', name, ...words);
    const execute = (verb: string, name: string) =>
      onData(verb, name, '--execute', '--confirm', planOf(name).cluster.clusterId);

    /** A journal only grows, so this is what a kill before that line leaves of it. */
    function cutJournal(file: string, line: RegExp): void {
      const lines = fs.readFileSync(at(file), 'utf8').split(/(?<=\n)/);
      const end = lines.findIndex((text) => line.test(text));
      assert.ok(end > 0);
      fs.writeFileSync(at(file), lines.slice(0, end).join(''));
    }

    before(ensureBuilt);
    beforeEach(() => void (cwd = temporaryDirectory('raft-inspector-stored-')));
    afterEach(() => fs.rmSync(cwd, { recursive: true, force: true }));

    describe('with single commands', () => {
      beforeEach(() => void unpack('apply.tgz'));

      for (const name of ['engine', 'etcd'])
        it(`is reported and undone, and ${isOld ? 'not ' : ''}applied again: ${name}`, async () => {
          const plan = planOf(name);
          const report = runCli(['recover', 'report', '--case', `case-${name}`], { cwd });
          assert.equal(report.code, 0, report.stderr);
          assert.match(report.stdout, /The plan was applied; the running result has not been verified/);
          assert.equal(onData('status', name).data.state, 'applied');
          assert.notDeepEqual(await fingerprintTree(at(name), {}), plan.files);

          const undone = execute('undo', name);
          assert.equal(undone.data?.state, 'undone', undone.error?.message);
          assert.deepEqual(await fingerprintTree(at(name), {}), plan.files);

          const { data, error } = execute('apply', name);
          assert.equal(isOld ? error?.rule : data?.state, isOld ? 'old-release' : 'applied', error?.message);
        });

      it('has a snapshot of the embedded engine that is sound', () => {
        assert.equal(tool('snapshot', 'verify', 'engine.snap').data.snapshots[0].verdict, 'verified');
      });

      for (const isUndone of [false, true])
        it(`is served by the embedded engine, as it was ${isUndone ? 'before' : 'after'} its recovery`, function () {
          skipWithout(this, isolationMissing());
          if (isUndone) assert.equal(execute('undo', 'engine').data.state, 'undone');
          const member = isUndone ? { member: { id: 'n1' }, join: true } : { member: { id: 'n1-g2' }, generation: 2 };
          const settings = { clusterId: 'shop', dataDir: 'engine', listen: '127.0.0.1:7001', machine: 'kv' };
          fs.writeFileSync(at('n1.yaml'), JSON.stringify({ ...settings, ...member, insecureLoopback: true }));
          // The lock of another machine is never taken over.
          fs.rmSync(at('engine/LOCK'), { force: true });
          const script = inOwnNetwork('sh', ['-c', SERVE, 'sh', process.execPath, BIN]);
          const values = execFileSync(...script, { cwd, encoding: 'utf8', stdio: 'pipe' });
          assert.deepEqual(values.trim().split(/\s+/), ['1', '2']);
        });

      it(`is ${isOld ? 'refused' : 'finished'} if its apply was interrupted`, () => {
        cutJournal('etcd.ri/journal.ndjson', /"event":"done","step":"swap"/);
        const { data, error } = execute('apply', 'etcd');
        assert.equal(isOld ? error?.rule : data?.state, isOld ? 'old-release' : 'resumed', error?.message);
        if (!release.startsWith('0.1.0')) return assert.equal(execute('undo', 'etcd').data?.state, 'undone');
        assert.equal(execute('undo', 'etcd').error?.rule, 'old-release');
        assert.match(onData('status', 'etcd').data.lastStep, /raft-inspector 0\.5\.0/);
      });

      if (release.startsWith('0.1.0'))
        it('gets a warning if its revision was raised in the db alone', () => {
          const { data, findings } = onData('apply', 'bumped');
          assert.equal(data.state, 'already-applied');
          assert.ok(findings.some(({ rule }) => rule === 'bump-only-in-db'));
        });
    });

    it(`has upgrades that are ${isOld ? 'refused' : 'continued'} unless they are over`, () => {
      const check = (state: string) => refuseOldUpgrade({ tool: release.split('-')[0] } as never, { state } as never);
      for (const state of ['done', 'unverified', 'aborted']) check(state);
      if (isOld) assert.throws(() => check('running'), OLD_RELEASE);
      else check('running');
    });

    if (release >= '0.2')
      describe('with recover run', () => {
        beforeEach(() => void unpack('run.tgz'));

        async function assertUndoes(caseDir: string): Promise<void> {
          const journal = new RunJournal(caseDir);
          const { hosts, mayHaveWrites } = previewRunUndo(journal);
          const changed = hosts.filter(({ isChanged }) => isChanged).map(({ host }) => host);
          assert.deepEqual([changed, mayHaveWrites], [['etcd-1', 'etcd-2', 'etcd-3'], true]);
          const check = () =>
            execFileSync('sha256sum', ['-c', '../before.sha256'], { cwd: at('etcd-3'), stdio: 'pipe' });
          assert.throws(check);
          for (const { host, changeId } of journal.changes.toReversed())
            if (host === 'etcd-3') await undoDataChange(dataOn(at(host)), changeId);
          check();
        }

        /** The ConfigMap of releases up to 0.4.0. */
        function readOldRecord() {
          const files = ['run.ndjson', 'plan.json'].map((name) => [name, fs.readFileSync(at(`case/${name}`), 'utf8')]);
          return readRecords([{ name: 'the ConfigMap', isShared: true, read: async () => new Map(files) } as never]);
        }

        it('is reported and undone', async () => {
          const { code, stdout, stderr } = runCli(['recover', 'report', '--case', 'case'], { cwd });
          assert.equal(code, 0, stderr);
          assert.match(stdout, /(?<!NOT )RECOVERED[^]*3 of 3/);
          refuseOldRun(new RunJournal(at('case')));
          await assertUndoes(at('case'));
        });

        it('has the same report in its journal as in the answer that it has kept', async () => {
          const kept = { ...JSON.parse(fs.readFileSync(at('case/run.json'), 'utf8')), caseDir: at('case') };
          assert.deepEqual(await buildRunPage(readLatestReport(at('case'))), await buildRunPage(kept));
        });

        it(`is reported if it was killed, and ${isOld ? 'not ' : ''}continued`, () => {
          cutJournal('case/run.ndjson', /"event":"step-ended","step":"apply"/);
          fs.rmSync(at('case/run.json'));
          const { stdout } = runCli(['recover', 'report', '--case', 'case'], { cwd });
          assert.match(stdout, /NOT RECOVERED[^]*The step "apply the plan" on etcd-3 was interrupted/);
          const check = () => refuseOldRun(new RunJournal(at('case')));
          if (isOld) assert.throws(check, OLD_RELEASE);
          else check();
        });

        if (release.startsWith('0.4')) {
          it('is undone from the files of its ConfigMap', async () => {
            const { run } = readRecordedRun(await readOldRecord());
            await assertUndoes(adoptRecordedRun(run as never, { hosts: [], hints: {} }, at('copy')));
          });

          it('does not keep a new case from beginning if its ConfigMap shows it unfinished', async () => {
            cutJournal('case/run.ndjson', /"event":"verified"/);
            const records = await readOldRecord();
            assert.equal(records.found.recovery?.isOpen, true);
            const followed = followRecord(records, new RunJournal(at('new')), { caseDir: at('new') } as never);
            assert.deepEqual([followed.directory, followed.earlierLoss?.verdict], [undefined, 'possible']);
            assert.match(followed.notices.join(), /is unfinished\. This is a new one/);
          });
        }
      });
  });
