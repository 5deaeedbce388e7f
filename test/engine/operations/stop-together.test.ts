import assert from 'node:assert/strict';
import { UnreachableError } from '../../../src/engine/errors.ts';
import { Gate } from '../../../src/engine/operations/change/gate.ts';
import { markLast, stopTogether } from '../../../src/engine/operations/restart/stop-together.ts';

describe('servers that are stopped together', () => {
  const [leader, follower] = [true, false].map((isLeader) => ({ state: 'serving', isLeader }) as const);

  it('leave each leader to the end, and nobody else', () => {
    assert.deepEqual(markLast([follower, leader, null]), [false, true, false]);
    assert.deepEqual(markLast([leader, follower, leader]), [true, false, true]);
    assert.deepEqual(markLast([leader, leader]), [false, false]);
    assert.deepEqual(markLast([{ state: 'no-leader', isLeader: true }, follower]), [false, false]);
  });

  /** Stand-ins for three servers, of which `a` leads. */
  function stopAll(log: string[], failing = '') {
    const stop = async (name: string): Promise<void> => {
      log.push(`${name} stops`);
      await new Promise((resolve) => setImmediate(resolve));
      if (name === failing) throw new UnreachableError(`${name} is lost`, '');
      log.push(`${name} is down`);
    };
    const servers = ['a', 'b', 'c'].map((name) => ({ host: { name }, service: { stop: () => stop(name) } }));
    const ask = async ({ host }) => {
      if (host.name === failing) throw new UnreachableError('no answer', '');
      return host.name === 'a' ? leader : follower;
    };
    return stopTogether(servers as never, new Gate(), { ask } as never);
  }

  it('end side by side before their leader is told to', async () => {
    const log: string[] = [];
    await stopAll(log);
    assert.deepEqual(log, ['b stops', 'c stops', 'b is down', 'c is down', 'a stops', 'a is down']);
  });

  it('are all stopped although one fails, which is reported', async () => {
    const log: string[] = [];
    await assert.rejects(stopAll(log, 'b'), /b is lost/);
    assert.deepEqual(log.slice(-3), ['c is down', 'a stops', 'a is down']);
  });
});
