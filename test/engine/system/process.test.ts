import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { run, runShell, runSync } from '../../../src/engine/system/process.ts';

for (const [name, start] of [
  ['run', run],
  ['runSync', runSync],
] as const)
  describe(name, () => {
    it('returns the exit code and both outputs', async () => {
      const result = await start('sh', ['-c', 'echo out; echo err >&2; exit 3']);
      assert.deepEqual(result, { code: 3, stdout: 'out\n', stderr: 'err\n', startError: null, exceeded: null });
    });

    it('reports a program that is not installed', async () => {
      const { code, startError } = await start('/no/such/program', []);
      assert.deepEqual([code, startError?.code], [null, 'ENOENT']);
    });

    it('kills a program that takes too long or prints too much', async () => {
      assert.equal((await start('sleep', ['30'], { timeoutMs: 50 })).exceeded, 'time');
      assert.equal((await start('yes', [], { maxBytes: 1000 })).exceeded, 'output');
    });
  });

describe('run with streams', () => {
  it('does not fail when the program stops reading its input', async () => {
    const input = Array.from({ length: 100 }, () => Buffer.alloc(65_536, 'x'));
    const { code, stdout } = await run('head', ['-c', '3'], { input });
    assert.deepEqual([code, stdout], [0, 'xxx']);
  });

  it('kills the program and throws when the input fails', async () => {
    const input: Readable = new Readable({ read: () => input.destroy(new Error('bad disk')) });
    await assert.rejects(run('sleep', ['300'], { input }), /bad disk/);
  });

  it('kills a program that is aborted', async () => {
    assert.equal((await run('sleep', ['30'], { signal: AbortSignal.timeout(50) })).code, null);
  });
});

describe('runShell', () => {
  it('adds to the environment and collects the output', async () => {
    const result = await runShell('echo "$WORD" >&2; exit 2', { env: { WORD: 'hello' }, timeoutMs: 30_000 });
    assert.deepEqual(result, { code: 2, signal: null, timedOut: false, output: 'hello\n' });
  });

  it('kills the command after the timeout', async () => {
    const { code, timedOut } = await runShell('sleep 30 & wait', { timeoutMs: 50 });
    assert.deepEqual([code, timedOut], [null, true]);
  });
});
