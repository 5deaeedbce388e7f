import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { PassThrough } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { localHost } from '../../helpers/local-host.ts';
import { onlyOnLinux, HOST_SCRIPTS } from '../../helpers/linux-only.ts';

describe('a script on a host', () => {
  onlyOnLinux(HOST_SCRIPTS);
  const host = localHost();

  it('gets its arguments as text', async () => {
    const args = ['', "it's", '$(id) `id` "$nl" \\ !', 'two\nlines\n', '-n', 'ünï ā\u0081\u0088 \x01\x7f\t*'];
    const { stdout } = await host.run('for each; do printf "%s\\0" "$each"; done', args);
    assert.deepEqual(stdout.split('\0').slice(0, -1), args);
    await assert.rejects(host.run('true', ['a\0b']), { code: 'USAGE' });
  });

  it('reports its exit code and both outputs', async () => {
    assert.deepEqual(await host.run('printf a; printf b >&2; exit 255'), { code: 255, stdout: 'a', stderr: 'b' });
    assert.equal((await host.run('head -c 99999 /dev/zero >&2')).stderr.length, 4096);
  });

  it('passes binary data through unchanged, also if it ends like the start of a mark', async () => {
    const data = Buffer.concat([randomBytes(3_000_000), Buffer.of(0x1e)]);
    const output = new PassThrough();
    const [copy] = await Promise.all([buffer(output), host.run('cat', [], { input: [data], output })]);
    assert.ok(copy.equals(data));
  });

  it('may leave its input unread', async () => {
    assert.equal((await host.run('exit 3', [], { input: [Buffer.alloc(5_000_000)] })).code, 3);
  });

  it('ends although a process that it started keeps the output open', async () => {
    const { stdout } = await host.run('sleep 600 & echo $!');
    assert.ok(process.kill(Number(stdout)));
  });

  it('fails for too much output, too much time, a failing input, and an abort', async () => {
    await assert.rejects(host.run('head -c 11 /dev/zero', [], { maxBytes: 10 }), /more than 10 bytes/);
    await assert.rejects(host.run('sleep 5', [], { timeoutMs: 50 }), { fault: 'timeout' });
    const input = (function* () {
      yield Buffer.from('a');
      throw new Error('unreadable');
    })();
    await assert.rejects(host.run('cat', [], { input }), /unreadable/);
    await assert.rejects(host.run('sleep 5', [], { signal: AbortSignal.timeout(50) }), { name: 'TimeoutError' });
  });
});
