import assert from 'node:assert/strict';
import type { Host } from '../../../src/engine/sites/host.ts';
import { lockHosts } from '../../../src/engine/sites/lock.ts';
import { localHost } from '../../helpers/local-host.ts';
import { onlyOnLinux, HOST_SCRIPTS } from '../../helpers/linux-only.ts';

describe('the lock on hosts', () => {
  onlyOnLinux(HOST_SCRIPTS);
  /** A stand-in for a connection that has gone silent: the keeper of the lock hears nothing, not even the end. */
  function silent(host: Host): Host {
    const never = { [Symbol.asyncIterator]: () => ({ next: () => new Promise<never>(() => undefined) }) };
    return { ...host, run: (script, args, options) => host.run(script, args, { ...options, input: never }) };
  }

  it('goes to exactly one of several operators who come at once', async () => {
    const attempts = await Promise.allSettled(
      ['a', 'b', 'c', 'd'].map((holder) => lockHosts([localHost('race-2'), localHost('race-1')], holder)),
    );
    const locks = attempts.flatMap((attempt) => (attempt.status === 'fulfilled' ? [attempt.value] : []));
    await Promise.all(locks.map((lock) => lock.release()));
    assert.equal(locks.length, 1);
  });

  it('frees the other hosts if one is taken', async () => {
    const first = await lockHosts([localHost('part-2')], 'alice');
    await assert.rejects(lockHosts([localHost('part-1'), localHost('part-2')], 'bob'), /part-2 is locked by alice/);
    await first.release();
    await (await lockHosts([localHost('part-1'), localHost('part-2')], 'bob')).release();
  });

  it('does not refuse a machine that was named twice', async () => {
    await (await lockHosts([localHost('twice'), localHost('twice')], 'alice')).release();
  });

  it('is taken from a silent holder after the lease, whose scripts are barred from then on', async () => {
    const host = silent(localHost('lease'));
    const first = await lockHosts([host], 'alice', { leaseSeconds: 1 });
    const second = await lockHosts([localHost('lease')], 'bob').catch(() => lockHosts([localHost('lease')], 'bob'));
    await assert.rejects(host.run('true'), { code: 'OVERTAKEN', message: /on lease, and was taken over by bob since/ });
    await Promise.all([first.release(), second.release()]);
    assert.equal((await host.run('true')).code, 0);
  });

  it('is reported as lost when its connection ends', async () => {
    const host = localHost('lost');
    const lock = await lockHosts([host], 'alice');
    await lock.confirm();
    await host.close();
    await (await lockHosts([localHost('lost')], 'bob')).release();
    await assert.rejects(lock.confirm(), { fault: 'dropped' });
    await lock.release();
  });
});
