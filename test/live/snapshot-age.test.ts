import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import { ensureBuilt, runJson } from '../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { skipWithout } from '../helpers/skip-without.ts';

const HOUR_MS = 3_600_000;
const STRICT = '--require-recorded-age';

interface Dated {
  takenAt: string | null;
  ageMs?: number | null;
}

describe('live: the age of a backup that etcdctl wrote', function () {
  this.timeout(240_000);
  let etcd: EtcdTrio;
  let plan: string[];
  const written = new Date(Math.floor(Date.now() / 1000) * 1000 - HOUR_MS);
  const run = <T = { snapshots?: Dated[]; snapshot?: Dated; older?: Dated }>(...words: string[]) =>
    runJson<T>(words, { cwd: etcd.root, members: 'own' }).envelope;

  before(async function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
    etcd = await EtcdTrio.start('3.5', [], ['n1']);
    const file = path.join(etcd.root, 'night.snap');
    const endpoint = etcd.words[etcd.words.indexOf('--endpoint') + 1] ?? '';
    execFileSync(path.join(etcdBinaries('3.5'), 'etcdctl'), ['--endpoints', endpoint, 'snapshot', 'save', file], {
      stdio: 'ignore',
    });
    fs.utimesSync(file, written, written);
    const version = run<MemberList>('member', 'list', ...etcd.words).data.members[0]?.version ?? '';
    plan = ['upgrade', 'plan', '--to', version, ...etcd.words, '--snapshot'];
  });
  after(() => etcd?.end());

  it('is that of its file, with a warning, in every command that gives one', () => {
    for (const words of [
      ['snapshot', 'verify', 'night.snap'],
      ['snapshot', 'verify', 'night.snap', '--max-age', '26h', '--no-require-recorded-age'],
      ['snapshot', 'inspect', 'night.snap'],
      ['snapshot', 'list', 'night.snap'],
      ['snapshot', 'diff', 'night.snap', 'night.snap'],
      ['snapshot', 'restore', 'night.snap', '--into', 'restored'],
      [...plan, 'night.snap'],
    ]) {
      const { exit, data, findings } = run(...words);
      const warned = findings.filter(({ rule }) => rule === 'snapshot-age-unknown').map(({ severity }) => severity);
      const { takenAt } = data.snapshots?.[0] ?? data.snapshot ?? data.older ?? {};
      assert.deepEqual([exit.code, takenAt, warned], [0, written.toISOString(), ['warn']], words.join(' '));
    }
    const ageMs = run('snapshot', 'list', 'night.snap').data.snapshots?.[0]?.ageMs ?? 0;
    assert.ok(ageMs >= HOUR_MS && ageMs < 2 * HOUR_MS, String(ageMs));
    assert.equal(run('snapshot', 'verify', 'night.snap', '--max-age', '30m').exit.code, 10);
    assert.equal(run('snapshot', 'verify', 'night.snap', '--max-age', '26h').exit.code, 11);
  });

  it('is an error with --require-recorded-age, unlike that of a backup that snapshot save wrote', () => {
    run('snapshot', 'save', '-o', 'saved.snap', ...etcd.words);
    const exits = (file: string) =>
      [
        ['snapshot', 'verify', file, '--max-age', '26h'],
        ['snapshot', 'verify', file],
        ['snapshot', 'list', file],
        ['snapshot', 'restore', file, '--into', `${file}.data`, '--execute'],
        [...plan, file, '-o', `${file}.yaml`],
      ].map((words) => run(...words, STRICT).exit.code);
    assert.deepEqual(exits('night.snap'), [11, 11, 11, 4, 4]);
    assert.deepEqual(
      fs.readdirSync(etcd.root).filter((name) => name.startsWith('night')),
      ['night.snap'],
    );
    assert.deepEqual(exits('saved.snap'), [0, 0, 0, 0, 0]);
  });
});
