import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { type OnceCommand, runOnce, readCommandState } from '../../../../src/engine/operations/steps/command-once.ts';
import { until } from '../../../helpers/lab.ts';
import { ROOT } from '../../../helpers/cli.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { skipUnlessLinux } from '../../../helpers/linux-only.ts';

describe('a command that runs once', function () {
  this.timeout(60_000);
  let root: string;
  beforeEach(() => (root = temporaryDirectory('raft-inspector-once-')));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  const marks = (): number =>
    fs.existsSync(path.join(root, 'marks')) ? fs.readFileSync(path.join(root, 'marks'), 'utf8').length : 0;
  const once = (command: string, more: Partial<OnceCommand> = {}): OnceCommand => ({
    command,
    env: { MARKS: path.join(root, 'marks') },
    file: path.join(root, 'step'),
    timeoutMs: 30_000,
    ...more,
  });

  it('gives its exit code and what it prints, as it comes', async () => {
    let seen = '';
    const end = await runOnce(once('echo one; echo two >&2; exit 7', { onOutput: (text) => (seen += text) }));
    assert.deepEqual([end, seen], [{ state: 'ended', code: 7 }, 'one\ntwo\n']);
  });

  it('is not run again by a later run, nor by several that begin at the same moment', async () => {
    const command = once('printf x >>"$MARKS"; sleep 0.2');
    const ends = await Promise.all([runOnce(command), runOnce(command), runOnce(command)]);
    assert.deepEqual([...ends, await runOnce(command)], Array(4).fill({ state: 'ended', code: 0 }));
    assert.equal(marks(), 1);
  });

  it('goes on when the process that started it is killed, and is waited for by the next one', async () => {
    const command = once('printf x >>"$MARKS"; while [ ! -e "$MARKS.go" ]; do sleep 0.05; done; printf y >>"$MARKS"');
    const module = path.join(ROOT, 'src/engine/operations/steps/command-once.ts');
    const script = `import { runOnce } from ${JSON.stringify(module)}; await runOnce(${JSON.stringify(command)});`;
    const words = ['--import', 'tsx', '--input-type=module', '-e', script];
    const first = spawn(process.execPath, words, { cwd: ROOT, stdio: 'ignore' });
    await until('the command to begin', () => marks() === 1);
    first.kill('SIGKILL');
    assert.equal((await runOnce({ ...command, timeoutMs: 1 })).state, 'running');
    fs.writeFileSync(path.join(root, 'marks.go'), '');
    assert.deepEqual(await runOnce(command), { state: 'ended', code: 0 });
    assert.equal(marks(), 2);
  });

  it('that was killed is known to be cut off; a process with its number is not taken for it', async function () {
    skipUnlessLinux(this, '/proc');
    assert.deepEqual(await runOnce(once('kill -9 $PPID')), { state: 'cut-off' });
    fs.writeFileSync(path.join(root, 'step'), `${process.pid} 1\n`);
    assert.equal(readCommandState(path.join(root, 'step')).state, 'cut-off');
  });

  it('is known on disk before it begins', async () => {
    const bin = path.join(root, 'bin');
    fs.mkdirSync(bin);
    const dd =
      'for word; do case $word in of=*) printf "synced %s " "$(wc -l <"${word#of=}")" >>"$MARKS" ;; esac; done';
    fs.writeFileSync(path.join(bin, 'dd'), `#!/bin/sh\n${dd}\n`, { mode: 0o755 });
    const env = { MARKS: path.join(root, 'marks'), PATH: `${bin}:${process.env['PATH'] ?? ''}` };
    assert.deepEqual(await runOnce(once('printf run >>"$MARKS"', { env })), { state: 'ended', code: 0 });
    assert.equal(fs.readFileSync(path.join(root, 'marks'), 'utf8'), 'synced 1 run');
  });
});
