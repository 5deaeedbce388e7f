import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { ensureBuilt, runCli, runJson } from '../helpers/cli.ts';
import { copyMember } from '../helpers/corpus.ts';
import { releasedBuild } from '../helpers/released-build.ts';
import { skipSaying, skipWithout } from '../helpers/skip-without.ts';
import { isolationMissing } from '../helpers/without-network.ts';

describe('live: a plan of the last release that raises the revision only in the db', function () {
  this.timeout(300_000);
  before(ensureBuilt);
  let cwd: string | undefined;
  after(() => cwd === undefined || fs.rmSync(cwd, { recursive: true, force: true }));

  it('is applied with a warning, and the new plan that it advises rebuilds the log', function () {
    skipWithout(this, isolationMissing());
    const released = releasedBuild('582d6975');
    if ('missing' in released) return skipSaying(this, released.missing);
    cwd = path.dirname(copyMember('etcd/acked-beyond-commit-34', 'n1'));
    const place = { cwd };
    const plan = ['recover', 'plan', 'n1', '--bump-revision', '1000', '-o'];
    execFileSync(process.execPath, [released.bin, ...plan, 'old.json'], { cwd, stdio: 'pipe' });
    const warns = (...words: string[]): boolean => {
      const { code, envelope } = runJson(['recover', 'apply', ...words], place);
      assert.equal(code, 0, envelope.error?.message);
      return envelope.findings.some(({ rule }) => rule === 'bump-only-in-db');
    };
    const execute = ['--execute', '--confirm', '8c6d8b45'];
    assert.match(runCli(['recover', 'apply', 'old.json'], place).stdout, /warn +an earlier version made this plan/);
    assert.deepEqual([warns('old.json'), warns('old.json', ...execute)], [true, true]);

    assert.equal(runCli([...plan, 'new.json'], place).code, 0);
    assert.match(fs.readFileSync(path.join(cwd, 'new.json'), 'utf8'), /"target": "etcd-rebuild"/);
    assert.equal(warns('new.json', ...execute, '--override', 'other-plan'), false);
  });
});
