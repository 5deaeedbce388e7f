import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { isolationMissing } from '../../../../helpers/without-network.ts';
import { runCli } from '../../../../helpers/cli.ts';
import { copyOf, readCase } from '../../../../helpers/read-cases.ts';
import { skipWithout } from '../../../../helpers/skip-without.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

// The alarm CORRUPT makes a disk not whole, and goes with its state: what is made of that state has it too, and is right all the same.
describe('etcd data with the alarm CORRUPT', function () {
  this.timeout(120_000);
  let root: string;
  beforeEach(() => void (root = temporaryDirectory('raft-inspector-alarm-')));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));
  const source = readCase('corrupt-alarm', 'cp-1');

  it('is restored', () => {
    const words = ['snapshot', 'restore', path.join(source, 'member/snap/db'), '--into', path.join(root, 'new')];
    const { code, stderr, stdout } = runCli([...words, '--override', 'unverified-snapshot', '--execute']);
    assert.equal(code, 0, stdout + stderr);
  });

  it('is recovered', function () {
    skipWithout(this, isolationMissing());
    const files = ['--case', path.join(root, 'case')];
    const planned = runCli(['recover', 'plan', copyOf(source, root), ...files]);
    assert.equal(planned.code, 0, planned.stdout + planned.stderr);
    const into = ['--into', path.join(root, 'new'), '--execute', '--confirm', 'd21680603183b0ce'];
    const { code, stderr, stdout } = runCli(['recover', 'apply', ...files, ...into]);
    assert.equal(code, 0, stdout + stderr);
  });
});
