import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { waitCommand } from '../../../../src/engine/workflows/runbook/words.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

describe('runbooks: a wait for the members', () => {
  it('ends when all are up although the endpoint of a former member is silent, and not while one is down', () => {
    const root = temporaryDirectory('raft-inspector-wait-');
    // A stand-in for the tool that exits as it is told.
    fs.writeFileSync(path.join(root, 'raft-inspector'), '#!/bin/sh\nexit "$CODE"\n', { mode: 0o755 });
    const ends = (wait: string, code: number): boolean =>
      spawnSync('/bin/sh', ['-c', waitCommand(wait)], { env: { PATH: root, CODE: String(code) } }).status === 0;
    const list = [0, 11, 3, 6].map((code) => ends('raft-inspector member list --endpoint a:1,b:1', code));
    const other = ends('raft-inspector snapshot verify a.snap', 11);
    fs.rmSync(root, { recursive: true });
    assert.deepEqual([list, other], [[true, true, false, false], false]);
  });
});
