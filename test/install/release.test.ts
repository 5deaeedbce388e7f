// What `npm run release` refuses, and what `npm version` writes. A release that is built tries its own files.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { findOtherVersions } from '../../scripts/release/versions.mjs';
import { ROOT, runNode } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const CHART = 'deploy/helm/raft-protect/Chart.yaml';
const COPIED = [
  'scripts/release',
  'package.json',
  'package-lock.json',
  'CHANGELOG.md',
  '.gitignore',
  'deploy',
  'man/raft-inspector.1',
];

describe('a release', () => {
  let checkout: string;
  const read = (file: string): string => fs.readFileSync(path.join(checkout, file), 'utf8');
  const write = (file: string, text: string): void => fs.writeFileSync(path.join(checkout, file), text);
  const git = (...words: string[]): Buffer => execFileSync('git', words, { cwd: checkout, stdio: 'pipe' });

  function commit(): void {
    git('add', '--all');
    git('-c', 'user.name=Test', '-c', 'user.email=test@example.com', 'commit', '--no-gpg-sign', '--message=Test');
  }

  function assertRefused(reason: RegExp, ...words: string[]): void {
    const { code, stderr } = runNode([path.join(checkout, 'scripts/release/main.mjs'), ...words], { cwd: checkout });
    assert.equal(code, 1, stderr);
    assert.match(stderr, reason);
    assert.match(stderr, /No release was built\.\n$/);
    assert.equal(fs.existsSync(path.join(checkout, 'build/release')), false);
  }

  beforeEach(() => {
    checkout = temporaryDirectory('raft-inspector-release-');
    for (const name of COPIED) fs.cpSync(path.join(ROOT, name), path.join(checkout, name), { recursive: true });
    git('init');
    commit();
  });
  afterEach(() => fs.rmSync(checkout, { recursive: true, force: true }));

  it('is refused if a file is changed or not in the commit', () => {
    write('notes.txt', '');
    assertRefused(/\?\? notes\.txt/);
    commit();
    write('notes.txt', 'changed');
    assertRefused(/M notes\.txt/);
  });

  it('is refused if the chart has another version', () => {
    write(CHART, read(CHART).replace(/^version: .*/m, 'version: 0.0.1'));
    commit();
    assertRefused(/Chart\.yaml has 0\.0\.1, but package\.json has/);
  });

  it('is refused with a flag that it does not have', () => assertRefused(/Usage: /, '--publish'));

  const platform = `${process.platform}-${process.arch}`;
  for (const { name, answer, reason } of [
    { name: 'a shared library', answer: ['24.1.0', platform, true], reason: /from a shared library/ },
    { name: 'not maintained', answer: ['20.19.0', platform, false], reason: /is Node 20\.19\.0/ },
  ])
    it(`is refused with a Node that is ${name}, and leaves no earlier files (a script stands in for Node)`, () => {
      fs.mkdirSync(path.join(checkout, 'build/release'), { recursive: true });
      const node = path.join(checkout, 'build/node');
      fs.writeFileSync(node, `#!/bin/sh\necho '${JSON.stringify(answer)}'\n`, { mode: 0o755 });
      assertRefused(reason, '--node', node);
    });

  it('gets its version into the chart, the manifest and the changelog', () => {
    write('package.json', JSON.stringify({ version: '99.0.0' }));
    write('CHANGELOG.md', '## Unreleased\n\n## 0.1.0\n');
    const { code, stderr } = runNode([path.join(checkout, 'scripts/release/set-version.mjs')]);
    assert.equal(code, 0, stderr);
    // npm itself writes the first of these, and `npm run docs` the second.
    const left = findOtherVersions(checkout).map((sentence) => sentence.split(' ')[0]);
    assert.deepEqual(left, ['package-lock.json', 'man/raft-inspector.1']);
  });
});
