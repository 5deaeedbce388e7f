import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { waitUntil } from '../../../src/engine/system/wait.ts';
import { ROOT } from '../../helpers/cli.ts';
import { writeFiles } from '../../helpers/host-data.ts';
import { HOST_SCRIPTS, onlyOnLinux } from '../../helpers/linux-only.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';

describe('directories with stored values', function () {
  onlyOnLinux(HOST_SCRIPTS);
  this.timeout(60_000);

  it('are removed after their process is killed, and nothing beside them', async () => {
    const root = writeFiles(temporaryDirectory('raft-inspector-end-'), { 'a copy/db': 'secret', 'a/journal': 'kept' });
    const script = `
      const { removeAtEnd } = await import('./src/engine/system/remove-at-end.ts');
      const { scratchDirectory } = await import('./src/engine/sites/paths/unpack-room.ts');
      removeAtEnd(process.argv[1] + '/a copy');
      removeAtEnd(process.argv[1] + '/a\\nb');
      scratchDirectory(process.argv[1]);
      process.kill(process.pid, 'SIGKILL');`;
    const words = ['--import', 'tsx', '--input-type=module', '-e', script, root];
    assert.equal(spawnSync(process.execPath, words, { cwd: ROOT }).signal, 'SIGKILL');
    await waitUntil(() => fs.readdirSync(root).length === 1, { timeoutMs: 30_000 });
    assert.deepEqual(fs.readdirSync(root, { recursive: true }), ['a', path.join('a', 'journal')]);
    fs.rmSync(root, { recursive: true });
  });
});
