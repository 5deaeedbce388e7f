import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { Host, HostRunOptions } from '../../../src/engine/sites/host.ts';
import { sshHost } from '../../../src/engine/sites/ssh/ssh.ts';
import { pause } from '../../helpers/pause.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';

/** Runs the remote command on this machine. SESSION is also the process group of the session. */
const SSH = '#!/bin/sh\nfor last; do :; done\nSESSION=$$ exec /bin/sh -c "$last"\n';

describe('scripts that share a session of a stand-in for ssh', () => {
  let directory: string;
  let host: Host;
  const run = (script: string, options: HostRunOptions = {}) =>
    host.run(script, [directory], { asLoginUser: true, ...options });
  const session = async (options?: HostRunOptions): Promise<number> =>
    Number((await run('echo $SESSION', options)).stdout);

  beforeEach(() => {
    directory = temporaryDirectory('raft-inspector-shells-');
    fs.writeFileSync(path.join(directory, 'ssh'), SSH, { mode: 0o755 });
    process.env['RAFT_INSPECTOR_SSH'] = path.join(directory, 'ssh');
    host = sshHost('stand-in');
    delete process.env['RAFT_INSPECTOR_SSH'];
  });
  afterEach(async () => {
    await host.close();
    fs.rmSync(directory, { recursive: true });
  });

  it('keeps their output, input, exit codes and variables apart', async () => {
    const first = await session();
    for (let code = 60; code < 90; code++) {
      const result = await run(`cat; printf "out$LEFT"; printf err >&2; export LEFT=over; exit ${code}`);
      assert.deepEqual(result, { code, stdout: 'out', stderr: 'err' });
    }
    assert.equal(await session(), first);
  });

  it('gives each a parent of its own, by which a lock knows it', async () => {
    assert.notEqual((await run('echo $PPID')).stdout, (await run('echo $PPID')).stdout);
  });

  it('passes a text on unchanged, whatever its length', async () => {
    const text = `-n 'a' "$b" \\n %s é\t\n\n`;
    const first = await session();
    for (const inputText of ['', text, text.repeat(5000)])
      assert.equal((await run('cat', { inputText })).stdout, inputText);
    assert.equal(await session(), first);
    for (const inputText of ['a\0b', text.repeat(60_000)])
      assert.equal((await run('cat', { inputText, maxBytes: 2e6 })).stdout, inputText);
  });

  it('never runs the input that a script leaves unread', async () => {
    const inputText = `: >'${directory}/ran'\n`;
    for (const options of [{ inputText }, { inputText: inputText.repeat(2000) }, { input: [Buffer.from(inputText)] }]) {
      await session();
      await run('exit 75', options);
    }
    await session();
    assert.deepEqual(fs.readdirSync(directory), ['ssh']);
  });

  it('gives up a session in which something may still run', async () => {
    const sessions = [await session({ mayLeaveProcesses: true }), await session()];
    await assert.rejects(run('sleep 20', { timeoutMs: 50 }), { fault: 'timeout' });
    sessions.push(await session());
    await run('kill -9 $$');
    sessions.push(await session());
    assert.equal(new Set(sessions).size, 4);
  });

  it('reports a session that ends during a script, and does not repeat the script', async () => {
    await session();
    await assert.rejects(run('echo once >>"$1/log"; kill -s KILL -- "-$SESSION"'), { fault: 'dropped' });
    assert.equal(fs.readFileSync(path.join(directory, 'log'), 'utf8'), 'once\n');
  });

  it('opens a new session if the old one was lost unnoticed during a pause', async () => {
    const first = await session();
    assert.ok(first > 1);
    await pause(1100);
    process.kill(-first, 'SIGKILL');
    assert.notEqual(await session(), first);
  });
});
