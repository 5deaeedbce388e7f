import assert from 'node:assert/strict';
import { type Joining, joinSideBySide, planTurns } from '../../../../../src/engine/workflows/recover/run/join-turns.ts';

describe('the turns in which hosts join', () => {
  const IDLE: Joining = { joinsByItself: true, changesSettings: true, isDown: true, isUnderWay: false };
  const plan = (...hosts: Partial<Joining>[]): string =>
    planTurns(hosts.map((each, at) => ({ ...IDLE, ...each, name: 'abcde'[at] })))
      .map((turn) => turn.map(({ name }) => name).join(''))
      .join(' ');

  it('never have enough empty servers to found a cluster', () => {
    assert.deepEqual([plan(), plan({}, {}), plan({}, {}, {}, {}, {})], ['', 'ab', 'ab cd e']);
  });

  it('have one host each unless all are down, join by themselves, and can be given settings', () => {
    for (const other of [{ isDown: false }, { joinsByItself: false }, { changesSettings: false }])
      assert.equal(plan({}, {}, other), 'a b c');
  });

  it('begin with a member that was half added', () => assert.equal(plan({}, {}, { isUnderWay: true }), 'c a b'));

  const join = (log: string[], failing = '') =>
    joinSideBySide(['a', 'b', 'c'], async (host, earlier, beforeStart) => {
      await new Promise((resolve) => setImmediate(resolve));
      if (host === failing) throw new Error(`${host} has failed`);
      log.push(`prepare ${[...earlier, host].join('')}`);
      await beforeStart();
      log.push(`start ${host}`);
    });

  it('start no server before all have their settings', async () => {
    const log: string[] = [];
    await join(log);
    assert.deepEqual(log, ['prepare a', 'prepare ab', 'prepare abc', 'start a', 'start b', 'start c']);
  });

  it('finish the hosts before one that fails, and leave those after it alone', async () => {
    const log: string[] = [];
    await assert.rejects(join(log, 'b'), /b has failed/);
    assert.deepEqual(log, ['prepare a', 'start a']);
  });
});
