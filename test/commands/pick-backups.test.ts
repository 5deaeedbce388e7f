import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { execFileSync } from 'node:child_process';
import type { PickReport } from '../../src/engine/model/pick-report.ts';
import type { CompareReport } from '../../src/engine/cluster/pick/invariants.ts';
import { runCli, runJson } from '../helpers/cli.ts';
import { copyMember, unpackMember } from '../helpers/corpus.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { argumentsOf } from '../helpers/manual.ts';

describe('backups and lone databases in recover pick', function () {
  this.timeout(120_000);
  let work = '';
  let backup = '';
  const member = (name: string): string => unpackMember('etcd/quorum-loss-3516', name);
  const pick = (...words: string[]) => runJson<PickReport>(['recover', 'pick', ...words], { cwd: work }).envelope;
  const follow = (next: string | undefined) => runCli([...(argumentsOf(next ?? '') ?? []), '--execute'], { cwd: work });

  before(() => {
    work = temporaryDirectory('raft-inspector-pick-backups-');
    backup = path.join(work, 'backups/night.db');
    fs.mkdirSync(path.dirname(backup));
    fs.copyFileSync(path.join(member('n1'), 'member/snap/db'), backup);
  });
  after(() => fs.rmSync(work, { recursive: true, force: true }));

  it('chooses a backup if there is nothing else, and its next command restores it', () => {
    const { data, next, exit } = pick(backup);
    assert.deepEqual([exit.code, data.source, data.loss.verdict], [0, data.backups?.[0]?.label, 'unknown']);
    assert.equal(follow(next[0]).code, 0);
    assert.ok(fs.existsSync(path.join(work, 'restored/member/snap/db')));
  });

  it('reports a certain loss if a later entry was seen', () => {
    assert.equal(pick(backup, '--seen-commit', '999999').data.loss.verdict, 'certain');
  });

  it('prefers a member that holds as much, and leaves the backup out of the plan', () => {
    const { data, next } = pick(backup, member('n1'));
    assert.equal(data.source, 'n1');
    assert.equal(data.backups?.[0]?.disqualified, null);
    assert.ok(next.every((words) => !words.includes(backup)));
  });

  it('does not choose a damaged backup', () => {
    const cut = path.join(work, 'cut.db');
    fs.writeFileSync(cut, fs.readFileSync(backup).subarray(0, 12_288));
    const { data, exit } = pick(cut);
    assert.deepEqual([exit.code, data.source], [9, null]);
  });

  it('leads from a member without a log to a restore of its database', () => {
    const copy = copyMember('etcd/quorum-loss-3516', 'n1');
    for (const name of fs.readdirSync(path.join(copy, 'member/wal'))) fs.rmSync(path.join(copy, 'member/wal', name));
    const { next } = pick(copy);
    assert.deepEqual(runJson(['recover', 'plan', copy], { cwd: work }).envelope.next, next);
    assert.equal(follow(next[0]).code, 0);
    fs.rmSync(`${copy}-restored`, { recursive: true });
  });

  it('skips an archive of other files beside a backup, unless it is named like one', () => {
    fs.mkdirSync(path.join(work, 'pods'));
    fs.writeFileSync(path.join(work, 'pods/etcd.yaml'), 'kind: Pod\n');
    execFileSync('tar', ['czf', 'backups/static_resources.tar.gz', 'pods'], { cwd: work });
    const count = (): number =>
      runJson<{ snapshots: unknown[] }>(['snapshot', 'verify', path.dirname(backup)]).envelope.data.snapshots.length;
    assert.equal(count(), 1);
    execFileSync('tar', ['czf', 'backups/etcd-backup.tar.gz', 'pods'], { cwd: work });
    assert.equal(count(), 2);
  });

  it('finds leader completeness in a healthy cluster', () => {
    const places = ['n1', 'n2'].map((name) => unpackMember('etcd/healthy-3530', name));
    const { invariants } = runJson<CompareReport>(['recover', 'compare', ...places]).envelope.data;
    assert.equal(invariants.find(({ name }) => name === 'leader-completeness')?.holds, true);
  });
});
