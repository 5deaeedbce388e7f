import assert from 'node:assert/strict';
import { MiniWorld } from '../../../helpers/mini-world.ts';

const WRITES = 300;

describe('a slow follower', () => {
  for (const [what, fsyncMs, linkMs, bytesPerMs] of [
    ['an fsync of 100 ms', 100, 0, Infinity],
    ['an fsync of 400 ms', 400, 0, Infinity],
    ['an fsync of 1 s', 1000, 0, Infinity],
    ['a link of 100 ms', 0, 100, Infinity],
    ['a link of 1 MB/s', 0, 0, 1000],
  ] as const)
    it(`with ${what} catches up without an election, and is sent each entry about once`, async () => {
      const world = await MiniWorld.start();
      const leader = await world.elect();
      const { term } = world.node(leader).status();
      const slow = world.host(leader === 'a' ? 'b' : 'a');
      slow.raft.delayMs = fsyncMs;
      let [sent, freeAtMs] = [0, 0];
      world.isLost = (envelope) => {
        if (envelope.to !== slow.id || envelope.body.kind !== 'append') return false;
        const { length } = envelope.body.entries;
        sent += length;
        freeAtMs = Math.max(freeAtMs, slow.clock.nowMs()) + (5000 * length) / bytesPerMs;
        slow.clock.after(freeAtMs - slow.clock.nowMs() + linkMs, () => slow.receive?.(envelope));
        return true;
      };
      for (let n = 0; n < WRITES; n++)
        await Promise.all([world.put(leader, 'k', new Uint8Array(5000)), world.time.run(10)]);
      await world.time.until('it caught up', () => world.isEven());
      assert.equal(world.node(leader).status().term, term);
      assert.ok(sent < 1.5 * WRITES, `${sent} entries were sent for ${WRITES}`);
    });

  it('is not sent entries again because its heartbeats wait behind them on a link of 500 kB/s', async () => {
    const world = await MiniWorld.start();
    const leader = await world.elect();
    const slow = world.host(leader === 'a' ? 'b' : 'a');
    const write = async (pauseMs: number): Promise<void> => {
      for (let n = 0; n < WRITES; n++)
        await Promise.all([world.put(leader, 'k', new Uint8Array(5000)), world.time.run(pauseMs)]);
    };
    world.cut(slow.id);
    await write(10);
    let [sent, freeAtMs] = [0, 0];
    world.isLost = (envelope) => {
      if (envelope.to !== slow.id) return false;
      const entries = envelope.body.kind === 'append' ? envelope.body.entries.length : 0;
      sent += entries;
      freeAtMs = Math.max(freeAtMs, slow.clock.nowMs()) + (5000 * entries) / 500;
      slow.clock.after(freeAtMs - slow.clock.nowMs(), () => slow.receive?.(envelope));
      return true;
    };
    await write(40);
    assert.ok(world.node(leader).status().appliedIndex - world.node(slow.id).status().appliedIndex < 10);
    assert.ok(sent < 1.1 * 2 * WRITES, `${sent} entries were sent for ${2 * WRITES}`);
  });
});
