import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { ensureBuilt, ROOT, runCli, runJson } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const ARCHIVE = path.join(ROOT, 'fixtures/repository/format-1.tar.gz');

describe('a backup repository that is given as a plain source', () => {
  let cwd: string;
  const run = (...words: string[]) => runJson<any>(words, { cwd });

  before(() => {
    ensureBuilt();
    cwd = temporaryDirectory('raft-inspector-repository-');
    spawnSync('tar', ['xzf', ARCHIVE], { cwd });
  });
  after(() => fs.rmSync(cwd, { recursive: true }));

  for (const source of ['repo', 'old=repo', 'repo/snapshots', 'repo/log'])
    it(`is refused as ${source}, and the suggested command reads its log`, () => {
      const refused = run('inspect', 'history', source, '--key', 'deleted');
      assert.equal(refused.code, 2);
      const { changes } = run(...refused.envelope.next[0]!.split(' ').slice(1)).envelope.data;
      assert.deepEqual(
        changes.map(({ op }: { op: string }) => op),
        ['put', 'delete'],
      );
    });

  it('is refused by inspect keys, whose suggested command says which state it lists', () => {
    const words = run('inspect', 'keys', 'repo').envelope.next[0]!.split(' ').slice(1);
    assert.deepEqual(
      run(...words).envelope.data.keys.map(({ key }: { key: string }) => key),
      ['in-log', 'in-snapshot'],
    );
    assert.match(runCli(words, { cwd }).stdout, /state as of entry 7/);
  });

  it('is refused inside an archive, and its snapshot can still be named by itself', () => {
    assert.equal(run('inspect', 'keys', ARCHIVE).code, 2);
    assert.equal(run('inspect', 'keys', 'repo/snapshots/20261227T053949415Z-db2e3563.snap').code, 0);
  });

  it('is not restored without its log, and is not called verified without a warning', () => {
    assert.equal(run('snapshot', 'restore', 'repo', '--into', 'new').code, 2);
    assert.equal(run('snapshot', 'rehearse', 'repo').code, 2);
    for (const name of ['verify', 'list']) {
      const { code, envelope } = run('snapshot', name, 'repo');
      assert.deepEqual([code, envelope.findings.some(({ rule }) => rule === 'repository-log-not-read')], [0, true]);
      assert.match(runCli(['snapshot', name, 'repo'], { cwd }).stdout, /is a backup repository/);
    }
  });

  it('is a usage error like a missing source', () => {
    assert.equal(run('inspect', 'keys').code, 2);
    assert.equal(run('inspect', 'history', '--prefix', 'a').code, 2);
    assert.equal(run('kv', 'restore', '--prefix', 'a').code, 2);
  });
});
