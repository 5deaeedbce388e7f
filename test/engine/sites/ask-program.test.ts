import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { askProgram } from '../../../src/engine/sites/examine/ask-program.ts';
import { LOCAL_HOST } from '../../../src/engine/sites/servers/local-server.ts';
import { HOST_SCRIPTS, onlyOnLinux } from '../../helpers/linux-only.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';

describe('a program that is asked for its version', () => {
  let directory: string;
  before(() => void (directory = temporaryDirectory('raft-inspector-ask-')));
  after(() => fs.rmSync(directory, { recursive: true }));
  onlyOnLinux(HOST_SCRIPTS);

  async function ask(text: string, runsScripts: boolean): Promise<[number, string]> {
    const file = path.join(directory, 'server');
    fs.writeFileSync(file, text, { mode: 0o755 });
    const { code, stdout } = await askProgram(LOCAL_HOST, [file, 'version'], { user: null, seconds: 10, runsScripts });
    return [code, stdout];
  }

  it('is run if it is a binary', async () => {
    const asking = { user: null, seconds: 10, runsScripts: false };
    assert.equal(
      (await askProgram(LOCAL_HOST, [process.execPath, '--version'], asking)).stdout,
      `${process.version}\n`,
    );
  });

  it('is run as a script only where scripts are allowed', async () => {
    assert.deepEqual(await ask('#!/bin/sh\nexec echo "$@"\n', true), [0, 'version\n']);
    assert.deepEqual(await ask('#!/bin/sh\nexec echo "$@"\n', false), [126, '']);
  });

  for (const shell of ['/bin/sh', '/bin/sh -e', '/usr/bin/env bash'])
    it(`is never run as a script of ${shell} that ignores its arguments`, async () => {
      assert.deepEqual(await ask(`#!${shell}\necho started\n`, true), [126, '']);
    });
});
