import assert from 'node:assert/strict';
import { FEATURE_LEVELS } from '../../../../src/engine/raft/core/configuration.ts';
import { SnapshotFileStore } from '../../../../src/engine/raft/storage/snapshot-files.ts';
import { MiniWorld } from '../../../helpers/mini-world.ts';

const RAISE = { kind: 'raise-features', level: FEATURE_LEVELS.increments } as const;
const ADD = { kind: 'add-learner', id: 'd', name: 'd', address: 'd:1' } as const;

async function change(world: MiniWorld, leader: string, what: typeof RAISE | typeof ADD): Promise<unknown> {
  const options = { changeId: what.kind, expectedIndex: null, timeoutMs: 100 };
  return world.time.outcome(world.node(leader).changeMembership(what, options));
}

/** Takes three snapshots of nearly the same state, and returns whether the last one is an increment. */
async function endsInIncrement(world: MiniWorld): Promise<boolean> {
  let id = '';
  for (const value of ['1', '2', '3']) {
    await world.time.outcome(world.put('a', 'small', value));
    ({ id } = await world.time.outcome(world.node('a').takeSnapshot()));
  }
  return (await new SnapshotFileStore(world.host('a').disk).open(id)).manifest.base !== null;
}

describe('a member at a rare moment', () => {
  it('starts with a configuration that is in its log and not committed (I13)', async () => {
    const world = await MiniWorld.start();
    const leader = await world.elect();
    world.cut(leader);
    await assert.rejects(change(world, leader, ADD), { outcome: 'unknown' });
    world.crash(leader);
    const { members } = (await world.boot(leader)).status();
    assert.deepEqual(
      members.map(({ id }) => id),
      ['a', 'b', 'c', 'd'],
    );
  });

  it('keeps the feature level while one member is too old (I23)', async () => {
    const world = await MiniWorld.start();
    world.crash('c');
    const leader = await world.elect();
    world.supports.set('c', 1);
    await world.boot('c');
    await world.time.until('it has caught up', () => world.isEven());
    await assert.rejects(change(world, leader, RAISE), { rule: 'old-member' });
  });

  it('writes increments only from their feature level on, and sends them as full snapshots', async () => {
    const world = await MiniWorld.start({ ids: ['a'], node: { snapshotIncrements: 8 } });
    await world.elect();
    await world.time.outcome(world.put('a', 'large', new Uint8Array(50_000)));
    assert.equal(await endsInIncrement(world), false);
    await change(world, 'a', RAISE);
    assert.equal(await endsInIncrement(world), true);
    await world.create('d', null);
    await world.boot('d');
    await change(world, 'a', ADD);
    await world.time.until('the new member has the state', () => world.isEven());
    assert.equal(world.node('d').status().snapshotIndex, world.node('a').status().snapshotIndex);
  });

  it('never appends a write that it has reported as failed', async () => {
    const world = await MiniWorld.start({ ids: ['a'] });
    await world.elect();
    // The next turn of the event loop comes only after the write's timeout.
    const { clock } = world.host('a');
    clock.soon = (run) => void clock.after(20, run);
    await assert.rejects(world.time.outcome(world.put('a', 'late', 'x', 5)), { outcome: 'failed' });
    await world.time.run(500);
    assert.equal((await world.time.outcome(world.get('a', 'late'))).value, null);
  });

  it('appends each of the writes of one turn once', async () => {
    const world = await MiniWorld.start({ ids: ['a'] });
    await world.elect();
    const before = world.node('a').status().lastEntry.index;
    await world.time.outcome(Promise.all(['x', 'y', 'z'].map((key) => world.put('a', key, key))));
    await world.time.run(100);
    assert.equal(world.node('a').status().lastEntry.index, before + 3);
  });
});
