import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { checkCommand } from '../../../../src/engine/operations/steps/check-command.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { shellQuote } from '../../../../src/engine/model/shell-quote.ts';

describe("the check of an operator's command", () => {
  let root: string;
  before(() => {
    root = temporaryDirectory('raft-inspector-command-');
    const write = (name: string, text: string, mode = 0o755): void =>
      fs.writeFileSync(path.join(root, name), text, { mode });
    write('good.sh', '#!/bin/sh\ntrue\n');
    write('with space.sh', '#! /usr/bin/env sh\ntrue\n');
    write('bare.sh', 'true\n');
    write('plain.sh', '#!/bin/sh\ntrue\n', 0o644);
    write('windows.sh', '#!/bin/sh\r\ntrue\r\n');
    write('windows-env.sh', '#!/usr/bin/env sh\r\ntrue\r\n');
    write('foreign.sh', '#!/no/such/shell\ntrue\n');
  });
  after(() => fs.rmSync(root, { recursive: true, force: true }));

  const cases: [command: string, obstacle: RegExp | null][] = [
    ['DIR/good.sh "$RAFT_INSPECTOR_MEMBER"', null],
    ['"DIR/with space.sh"', null],
    ['DIR/with\\ space.sh', null],
    ['DIR/bare.sh', null],
    ['sh DIR/plain.sh', null],
    ['sh -c true', null],
    ['cd DIR && ./good.sh', null],
    ['PATH=DIR good.sh', null],
    ['a=DIR; "$a"/good.sh', null],
    ['own() { true; }; own', null],
    ['own () { true; }; own', null],
    ['if true; then :; fi', null],
    ['# a comment\ntrue', null],
    ['2>/dev/null true', null],
    ['DIR/missing.sh', /missing\.sh, which does not exist$/],
    ['A=1 DIR/missing.sh "a;b" 2>&1 && true', /does not exist$/],
    ['DIR/plain.sh', /is not executable$/],
    ['DIR', /is not a file$/],
    ['DIR/windows.sh', /has Windows line endings$/],
    ['DIR/windows-env.sh', /has Windows line endings$/],
    ['DIR/foreign.sh', /names an interpreter that does not exist$/],
    ['sh DIR/missing.sh', /missing\.sh, which does not exist$/],
    ['good.sh', /good\.sh, which is not found in PATH$/],
    ['echo "open', /is not valid for sh: /],
  ];
  for (const [written, obstacle] of cases)
    it(`agrees with sh about ${JSON.stringify(written)}`, async () => {
      const command = written
        .replace('"DIR', `"${root}`)
        .replaceAll(/DIR([\w/.-]*)/g, (_, rest) => shellQuote(root + rest));
      const { obstacles, warnings } = await checkCommand(command, { what: 'the hook' });
      assert.equal(spawnSync('sh', ['-c', command]).status === 0, obstacle === null);
      assert.deepEqual([obstacles.length, warnings], [obstacle === null ? 0 : 1, []]);
      if (obstacle !== null) assert.match(obstacles[0]?.message ?? '', obstacle);
    });

  it('only warns where the command may go on without its first program', async () => {
    const { obstacles, warnings } = await checkCommand('no-such-program || true', { what: 'the hook' });
    assert.deepEqual(
      [obstacles, warnings],
      [[], ['The hook cannot start no-such-program, which is not found in PATH.']],
    );
  });

  it('runs nothing', async () => {
    const mark = path.join(root, 'mark');
    for (const command of [`touch ${mark}`, `"$(touch ${mark})"`, `'$(touch ${mark})'`, `a=\`touch ${mark}\` true`])
      await checkCommand(command, { what: 'the hook' });
    assert.ok(!fs.existsSync(mark));
  });

  it('quotes nothing of a command that may hold keys', async () => {
    for (const command of ['s3cr3t', 'echo s3cr3t ) s3cr3t']) {
      const { obstacles } = await checkCommand(command, { what: '--unseal-command', isSecret: true });
      assert.equal(obstacles.length, 1);
      assert.doesNotMatch(`${obstacles[0]?.message} ${obstacles[0]?.hint}`, /s3cr3t/);
    }
  });
});
