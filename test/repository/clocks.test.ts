// A wrong clock, in a repository in memory. The clocks of this process are replaced while a test runs.
import assert from 'node:assert/strict';
import { readCatalog } from '../../src/engine/workflows/repository/catalog.ts';
import { CheckedClock } from '../../src/engine/workflows/repository/checked-clock.ts';
import { noteClock, readClockNotes } from '../../src/engine/workflows/repository/clock-notes.ts';
import { DoubtFinder } from '../../src/engine/workflows/repository/history/clock-doubts.ts';
import { readProtection } from '../../src/engine/workflows/repository/protection/status.ts';
import { MemoryStore } from './model/memory-store.ts';
import { SimulatedWorld } from './model/simulated.ts';

const HOUR_MS = 3_600_000;
const name = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, n) => `${prefix}${n}`);

describe('a wrong clock on the backup host', () => {
  const real = { wall: Date.now, monotonic: performance.now };
  afterEach(() => {
    [Date.now, performance.now] = [real.wall, real.monotonic];
  });

  /** @param tellsTime False stands for a release that does not compare the clocks. */
  async function begin(clockErrorMs: number, tellsTime = true) {
    const world = new SimulatedWorld(1);
    world.tellsTime = tellsTime;
    await world.startShipper(clockErrorMs);
    await world.catchUp(false);
    const ship = (keys: string[]) => world.write(keys).then(() => world.catchUp(false));
    const countAt = async (target: object) => (await world.restore(target)).keys?.length;
    const countOffered = async (beforeMs: number) => {
      const refused = await world.restore({ beforeMs });
      assert.ok(refused.keys === null && refused.offers !== undefined, JSON.stringify(refused));
      const counts = [];
      for (const offer of refused.offers) counts.push(await countAt(offer));
      return counts;
    };
    return { world, ship, countAt, countOffered };
  }

  for (const tellsTime of [true, false])
    it(`drops no good write after it was an hour ahead for a while, ${tellsTime ? 'with' : 'without'} a note`, async () => {
      const { world, ship, countAt, countOffered } = await begin(0, tellsTime);
      await ship(name('early', 40));
      world.setShipperClocks(HOUR_MS);
      await ship(name('ahead', 7));
      world.setShipperClocks(0);
      await ship(name('good', 43));
      const beforeMs = world.nowMs();
      await ship(name('mistake', 22));
      if (tellsTime) assert.equal(await countAt({ beforeMs }), 90);
      else assert.deepEqual(await countOffered(beforeMs), [40, 90]);
    });

  it('keeps no mistake while it is 40 s behind, and offers the entries on both sides', async () => {
    const { world, ship, countOffered } = await begin(-40_000);
    await ship(name('good', 10));
    const beforeMs = world.nowMs();
    await ship(name('mistake', 22));
    assert.deepEqual(await countOffered(beforeMs), [10, 32]);
  });

  it('does not hide its shipper from doctor, which names the clock', async () => {
    const { world } = await begin(-40_000);
    const { shipper, checks } = await readProtection(world.store, await readCatalog(world.store));
    assert.notEqual(shipper, null);
    assert.match(
      checks.find((check) => check.name === 'backup-clock')!.detail,
      /about 4[01] s behind that of the servers/,
    );
    assert.doesNotMatch(JSON.stringify(checks), /no shipper/);
  });

  it('is noticed at once when it steps, also if the servers no longer tell their time', async () => {
    let [elapsedMs, errorMs, asked] = [0, 0, 0];
    [Date.now, performance.now] = [() => HOUR_MS + elapsedMs + errorMs, () => elapsedMs];
    const source = { endpoints: ['a'], readClock: async () => (asked++ === 0 ? HOUR_MS : null) };
    const clock = new CheckedClock();
    const read = async () => clock.compare(source, { endpoint: 'a' }).then(() => clock.read().aheadMs);
    elapsedMs = 0;
    assert.deepEqual([await read(), await read(), asked], [0, 0, 1]);
    [elapsedMs, errorMs] = [5000, 40_000];
    assert.deepEqual([await read(), asked], [40_000, 2]);
    errorMs = 0;
    assert.equal(await read(), 0);
  });

  it('is compared with the other servers if the leader shares it, and one wrong follower raises no doubt', async () => {
    const read = async (errors: Record<string, number>) => {
      const clock = new CheckedClock();
      const readClock = async (endpoint: string) => Date.now() + errors[endpoint];
      await clock.compare({ endpoints: Object.keys(errors), readClock }, { endpoint: 'leader' });
      return Math.round(clock.read().aheadMs / 10_000) * 10;
    };
    assert.equal(await read({ leader: 0, b: 40_000, c: 40_000 }), -40);
    assert.equal(await read({ leader: 40_000, b: 0, c: 0 }), -40);
    assert.equal(await read({ leader: 0, b: 0, c: 40_000 }), 0);
  });

  it('stays in doubt after a restart of the shipper, until a server has told its time', async () => {
    const { world, ship, countOffered } = await begin(-40_000);
    await ship(name('good', 10));
    await world.stopShipper(false);
    world.tellsTime = false;
    await world.startShipper(-40_000);
    await ship(name('more', 5));
    const beforeMs = world.nowMs();
    await ship(name('mistake', 22));
    assert.equal((await countOffered(beforeMs)).at(-1), 37);
  });

  it('stays in doubt for an upload that is repeated after its correction', async () => {
    const store = new MemoryStore('protected bucket');
    let notes = await noteClock(store, 'h', [], { from: 5, aheadMs: 0 });
    for (const [from, aheadMs] of [
      [10, 40_000],
      [10, 40_300],
      [10, 0],
      [10, 0],
      [20, 0],
      [30, 0],
    ] as const)
      notes = await noteClock(store, 'h', notes, { from, aheadMs });
    assert.equal(store.objects.size, 3);
    const { doubts } = new DoubtFinder((await readClockNotes(store)).get('h')!);
    assert.deepEqual(doubts, [{ from: 10, to: 19, earlierMs: 40_000, laterMs: 0 }]);
  });
});
