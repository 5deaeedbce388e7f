import assert from 'node:assert/strict';
import { decodeKvResult, encodeKvCommand } from '../../../../src/engine/raft/native/kv-messages.ts';
import type { SessionCall } from '../../../../src/engine/raft/ports/state-machine.ts';
import { MiniWorld } from '../../../helpers/mini-world.ts';

const CALL = { timeoutMs: 2000 };

describe('client sessions of a running cluster', () => {
  function raise(world: MiniWorld, leader: string, level = 2): Promise<{ readonly index: number }> {
    const options = { changeId: `level ${level}`, expectedIndex: null, ...CALL };
    return world.time.outcome(world.node(leader).changeMembership({ kind: 'raise-features', level }, options));
  }

  function append(world: MiniWorld, id: string, session: SessionCall): Promise<{ index: number; result: Uint8Array }> {
    const command = encodeKvCommand({ op: 'append', key: Buffer.from('k'), value: Buffer.from('x') });
    return world.time.outcome(world.node(id).propose(command, { ...CALL, session }));
  }

  async function open(world: MiniWorld, leader: string): Promise<{ generation: number; index: number }> {
    const session = { generation: 1, index: 0, sequence: 0, lowestOpen: 0 };
    const opened = world.node(leader).propose(new Uint8Array(0), { ...CALL, session });
    return { generation: 1, index: (await world.time.outcome(opened)).index };
  }

  it('are switched on only when every member is known to support them, and never off again (I23)', async () => {
    const world = new MiniWorld({ ids: ['a', 'b', 'c'] });
    const members = ['a', 'b', 'c'].map((id) => ({ id, name: id, address: `${id}:1`, role: 'voter' as const }));
    for (const { id } of members) await world.create(id, { members, tombstones: [], changes: [] });
    world.supports.set('c', 1);
    for (const { id } of members) await world.boot(id);
    const leader = await world.elect();
    await assert.rejects(open(world, leader), { rule: 'no-sessions', outcome: 'failed' });
    await assert.rejects(raise(world, leader), { rule: 'old-member', message: /: c$/ });

    world.supports.delete('c');
    await world.stop('c');
    await world.boot('c');
    const now = await world.elect();
    await world.time.run(500);
    const { index } = await raise(world, now);
    assert.equal((await raise(world, now)).index, index, 'a retry gets the first outcome');
    const again = { changeId: 'lower', expectedIndex: null, ...CALL };
    const lower = world.node(now).changeMembership({ kind: 'raise-features', level: 1 }, again);
    await assert.rejects(world.time.outcome(lower), { rule: 'bad-change' });
    await open(world, now);
    await world.time.run(500);
    for (const { id } of members) assert.equal(world.node(id).status().featureLevel, 2);
    assert.deepEqual(world.violations, []);
  });

  it('answer a call that was done before, whoever leads by then, and do not do it again (I14)', async () => {
    const world = await MiniWorld.start();
    const first = await world.elect();
    await raise(world, first);
    const session = { ...(await open(world, first)), sequence: 1, lowestOpen: 1 };
    const done = await append(world, first, session);
    assert.deepEqual(await append(world, first, session), done);
    const commits = world.node(first).status().lastEntry.index;
    assert.equal(commits, done.index, 'the leader knew the answer: nothing was appended');

    world.crash(first);
    const second = await world.elect([...world.hosts.keys()].filter((id) => id !== first));
    const repeated = await append(world, second, session);
    assert.deepEqual(decodeKvResult(repeated.result), decodeKvResult(done.result));
    assert.equal((await world.time.outcome(world.get(second, 'k'))).value, 'x');
    await assert.rejects(append(world, second, { ...session, index: 999_999 }), {
      rule: 'session-expired',
      outcome: 'failed',
    });
    assert.deepEqual(world.violations, []);
  });

  it('travel in snapshots and through a restart', async () => {
    const world = await MiniWorld.start({ node: { snapshotEntries: 10, compactionMargin: 0 } });
    const leader = await world.elect();
    await raise(world, leader);
    const session = { ...(await open(world, leader)), sequence: 1, lowestOpen: 1 };
    await append(world, leader, session);
    const behind = [...world.hosts.keys()].find((id) => id !== leader) ?? '';
    world.crash(behind);
    for (let n = 0; n < 60; n++) await world.time.outcome(world.put(leader, `k${n}`, 'v'));
    await world.boot(behind);
    await world.time.until('it caught up', () => world.isEven());
    assert.ok(world.node(behind).status().snapshotIndex > session.index);
    await world.time.outcome(world.node(leader).transfer(behind, CALL));
    await world.elect();
    await append(world, behind, session);
    assert.equal((await world.time.outcome(world.get(behind, 'k'))).value, 'x');
    await world.time.run(500);
    assert.ok(world.isEven());
    assert.deepEqual(world.violations, []);
  });
});
