import assert from 'node:assert/strict';
import { OvertakenError, RefusedError, UnreachableError } from '../../../../src/engine/errors.ts';
import type { SilentMember } from '../../../../src/engine/live/cluster.ts';
import { endpointState, type EndpointState } from '../../../../src/engine/live/endpoint-state.ts';
import { type LiveMember, memberOf } from '../../../../src/engine/live/member-list.ts';
import type { RunningHook } from '../../../../src/engine/model/change-record.ts';
import { Gate, type GateKeeper, type Permit, type Stop } from '../../../../src/engine/operations/change/gate.ts';
import type { ClusterAccess } from '../../../../src/engine/sites/servers/access.ts';
import type { HostServer } from '../../../../src/engine/sites/servers/find-server.ts';
import type { Service } from '../../../../src/engine/sites/services/service.ts';
import { down, FakeCluster, listOf, member } from '../../../helpers/fake-live-cluster.ts';

/** Like autopilot, it calls a member healthy for a while after it has failed. */
class LaggingCluster extends FakeCluster {
  failed: string[] = [];

  async findSilent(_list: unknown, ids: readonly string[]): Promise<SilentMember[]> {
    return ids.filter((id) => this.failed.includes(id)).map((id) => ({ id, problem: 'not heard' }));
  }
}

describe('the gate', () => {
  let cluster: LaggingCluster;
  let log: string[];
  let hooks: RunningHook[];
  let keeper: GateKeeper;
  let gate: Gate;

  function given(...members: LiveMember[]): void {
    cluster = new LaggingCluster(listOf(members));
    gate = new Gate(keeper, cluster.time);
  }

  const voters = (count: number): LiveMember[] => Array.from({ length: count }, (_, at) => member(`n${at + 1}`));

  function stopOf(name: string, permit?: Permit, isRunning = true): Stop {
    const service = {
      kind: 'systemd',
      isRunning: async () => isRunning,
      stop: async () => void log.push(`${name} stops`),
      kill: async () => void log.push(`${name} dies`),
    } as unknown as Service;
    return { name, service, permit: permit ?? { kind: 'spare', cluster, memberIn: (list) => memberOf(list, name) } };
  }

  const remove = (id: string) =>
    gate.changeMembers(cluster, { kind: 'remove', id }, { changeId: id, expectedIndex: null, timeoutMs: 1000 });

  beforeEach(() => {
    [log, hooks] = [[], []];
    keeper = { confirmLock: async () => {}, listHooks: () => hooks, announce: async (step) => void log.push(step) };
    given(...voters(3));
  });

  it('records a stop before it makes it', async () => {
    await gate.stop(stopOf('n2'));
    assert.deepEqual(log, ['stop n2', 'n2 stops']);
  });

  it('leaves a voter running after another has failed, although the cluster still calls that one healthy', async () => {
    given(...voters(4));
    cluster.failed = ['n3'];
    await assert.rejects(gate.stop(stopOf('n2')), /margin-lost: the cluster needs n2 .* n3 is down/);
    assert.deepEqual(log, []);
  });

  it('sends no change of the members after a sleep, if the lock has been lost meanwhile', async () => {
    const { now } = Date;
    const send = cluster.changeMembership.bind(cluster);
    cluster.changeMembership = (change, options) => {
      Date.now = () => now() + 60_000;
      keeper.confirmLock = () => Promise.reject(new OvertakenError('the cluster', 'bob'));
      options.beforeSend();
      return send(change, options);
    };
    await assert.rejects(
      remove('n2').finally(() => (Date.now = now)),
      /taken over by bob/,
    );
    assert.equal((await cluster.memberList({ timeoutMs: 1000 })).members.length, 3);
  });

  it('looks again if the record was slow, as it is when a host has just failed', async () => {
    for (const step of [() => gate.stop(stopOf('n2')), () => remove('n2')]) {
      given(...voters(3));
      keeper.announce = async () => {
        cluster.list = listOf([member('n1'), member('n2'), down('n3')]);
        await cluster.time.pause(8000);
      };
      await assert.rejects(step(), { rule: 'margin-lost' });
    }
    assert.deepEqual(log, []);
  });

  it('looks again if the last check of the lock was slow', async () => {
    for (const step of [() => gate.stop(stopOf('n2')), () => remove('n2')]) {
      given(...voters(3));
      log.length = 0;
      keeper.confirmLock = async () => {
        if (log.length === 0) return;
        cluster.list = listOf([member('n1'), member('n2'), down('n3')]);
        await cluster.time.pause(5000);
      };
      await assert.rejects(step(), { rule: 'margin-lost' });
      assert.equal(log.length, 1);
    }
  });

  it('judges servers that stop together as one step', async () => {
    given(...voters(5));
    await gate.admit([stopOf('n2'), stopOf('n3')]);
    cluster.failed = ['n5'];
    await assert.rejects(gate.admit([stopOf('n2'), stopOf('n3')]), { rule: 'margin-lost' });
  });

  it('stops what the majority does not count: a learner, a stranger, and a server that is down', async () => {
    given(member('n1'), member('n2'), down('n3'), member('n4', { role: 'learner' }));
    for (const name of ['n3', 'n4', 'n9']) await gate.stop(stopOf(name));
    await gate.stop(stopOf('n2', undefined, false));
    assert.equal(log.filter((line) => line.endsWith('stops')).length, 4);
  });

  it('counts a member as down while a hook may stop it, unless that member is the one to stop', async () => {
    hooks = [{ memberId: 'n3', until: '2027-01-01T00:00:00.000Z' } as RunningHook];
    await assert.rejects(gate.stop(stopOf('n2')), /the command that restarts n3 may still be running/);
    await assert.rejects(remove('n2'), { rule: 'margin-lost' });
    await gate.stop(stopOf('n3'));
  });

  it('stops nothing while the cluster cannot prove its majority', async () => {
    cluster.onProbe = () => Promise.reject(new UnreachableError('no leader', ''));
    await assert.rejects(gate.stop(stopOf('n2')), UnreachableError);
    assert.deepEqual(log, []);
  });

  it('removes a working voter only if the rest is seen to be a majority', async () => {
    cluster.failed = ['n3'];
    await assert.rejects(remove('n2'), { rule: 'margin-lost' });
    assert.deepEqual(cluster.asked, []);
    await remove('n3');
    assert.equal(cluster.asked.length, 1);
  });

  it('stops none of the servers without a majority if one of them serves by now', async () => {
    const idle = (state: EndpointState['state']): Permit => {
      const access = { ask: async () => endpointState('', { state }), open: async () => cluster };
      return { kind: 'idle', server: {} as HostServer, access: access as unknown as ClusterAccess };
    };
    const stops = [stopOf('n1', idle('no-leader')), stopOf('n2', idle('serving'))];
    await assert.rejects(gate.admit(stops), /n2 serves a cluster now/);
    // It only names a leader that is gone.
    cluster.onProbe = () => Promise.reject(new UnreachableError('no leader', ''));
    assert.equal((await gate.admit(stops)).length, 2);
  });

  it('stops no server for a confirmed outage that has become another one', async () => {
    const state = { state: 'serving', clusterId: 'c1', memberId: 'm1' };
    const admit = (now: object) => {
      const seen = { server: {}, access: { ask: async () => ({ ...state, ...now }) }, state };
      return new Gate().admit([{ name: 'n1', service: null, permit: { kind: 'confirmed-outage', seen } as never }]);
    };
    await assert.rejects(admit({ clusterId: 'c2' }), {
      rule: 'hosts-changed',
      message: /cluster id c2 now, and had c1/,
    });
    await assert.rejects(admit({ memberId: 'm2' }), { rule: 'hosts-changed', message: /member id m2/ });
    for (const now of [{}, { state: 'closed', clusterId: null, memberId: null }])
      assert.equal((await admit(now)).length, 1);
  });

  it("takes the majority away for a drill's fault, and records it as one", async () => {
    given(member('n1'), member('n2'), down('n3'));
    const [pass] = await gate.admit([stopOf('n2', { kind: 'drill-fault' })]);
    await pass.kill();
    assert.deepEqual(log, ['n2 dies', 'kill n2, as a fault of the drill']);
  });

  it('takes no step without the lock, and starts no server that would join another cluster', async () => {
    const service = { start: async () => void log.push('it starts') };
    const obstacles = [new RefusedError('joins-other-cluster', 'n2 would join the original', '')];
    await assert.rejects(gate.start('n2', service, { checkJoins: async () => ({ obstacles }) }), obstacles[0] as Error);
    keeper.confirmLock = () => Promise.reject(new RefusedError('hosts-locked', 'by bob', ''));
    const steps = [
      gate.stop(stopOf('n2')),
      gate.start('n2', service),
      gate.overwrite('n2', service.start),
      remove('n2'),
    ];
    await Promise.all(steps.map((step) => assert.rejects(step, { rule: 'hosts-locked' })));
    assert.deepEqual([log, cluster.asked], [['start n2'], []]);
  });
});
