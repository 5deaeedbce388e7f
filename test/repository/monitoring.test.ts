import assert from 'node:assert/strict';
import { nameInAlerts } from '../../src/cli/data/shipper-metrics.ts';
import { UnreachableError } from '../../src/engine/errors.ts';
import { healthGauges } from '../../src/engine/live/gauges.ts';
import { HealthWatch } from '../../src/engine/workflows/repository/protection/health-watch.ts';
import { watchStart } from '../../src/engine/workflows/repository/protection/start-watch.ts';
import { parseInstances, ShipperUnit } from '../../src/engine/workflows/repository/protection/unit.ts';

const voter = (id: string, more = {}) => ({ id, name: id, role: 'voter', healthy: true, lastContactMs: null, ...more });
const healthOf = (...members: object[]): any => ({
  kind: 'etcd',
  list: { clusterId: 'c', leader: 'a', members, failuresTolerated: 0, pendingChange: null },
  space: [{ member: 'a', fileBytes: 5, quotaBytes: null }],
  certificateEndsMs: null,
  failure: null,
});
const valuesOf = (health: any, name: string) =>
  healthGauges(health)
    .find((gauge) => gauge.name === `raft_inspector_${name}`)
    ?.samples.map(([, value]) => value);

describe('the health that a shipper exports', () => {
  it('has no value for what is not known', () => {
    const health = healthOf(
      voter('a'),
      voter('b', { healthy: false }),
      voter('c', { healthy: false, isUnknown: true }),
    );
    assert.deepEqual(valuesOf(health, 'member_up'), [true, false, null]);
    assert.deepEqual(valuesOf(health, 'health_known'), [false]);
    for (const name of ['healthy_voters', 'failures_tolerated', 'member_database_quota_bytes'])
      assert.deepEqual(valuesOf(health, name), [null], name);
    assert.deepEqual(valuesOf(healthOf(voter('a'), voter('b', { healthy: false })), 'healthy_voters'), [1]);
    assert.equal(valuesOf(null, 'voters'), undefined);
  });

  it('is asked for every 15 s, and becomes unknown while a probe hangs or after it has thrown', async () => {
    let [now, probes] = [0, 0];
    let answer = async (): Promise<unknown> => healthOf(voter('a'));
    const cluster = { readHealth: () => (probes++, answer()) };
    const watch = new HealthWatch(
      { borrow: async (): Promise<any> => ({ cluster, [Symbol.dispose]() {} }) },
      () => now,
    );
    for (now = 0; now <= 15_000; now += 1000) await watch.lookIfDue();
    assert.deepEqual([probes, watch.health?.kind], [2, 'etcd']);

    let fail!: (error: Error) => void;
    answer = () => new Promise((_, reject) => (fail = reject));
    now = 30_000;
    const hanging = watch.lookIfDue();
    await new Promise(setImmediate);
    now = 100_000;
    assert.equal(watch.health, null);
    fail(new TypeError('a bug'));
    await hanging;
    assert.match(watch.problem!.message, /a bug/);
  });

  it('names the cluster without the commands of the operator', () => {
    const flags: any = { host: ['a', 'b'], 'service-stop': 'stop --password=x', repo: '/backups' };
    assert.equal(nameInAlerts(flags, {}), '--host a,b');
    assert.equal(nameInAlerts({} as any, { RAFT_INSPECTOR_PROFILE: 'prod' }), '--profile prod');
  });
});

describe('the start of the unit of a shipper', () => {
  /** Returns the seconds after which the start has ended, and how. */
  async function start(failsAt: number[], readyAt: number): Promise<[number, string]> {
    let now = 0;
    const shipper: any = { isReady: false, lastFailure: null, store: { location: '/backups' } };
    const said: string[] = [];
    const pause = async (ms: number): Promise<void> => {
      now += ms;
      if (failsAt.includes(now / 1000)) shipper.lastFailure = { error: new UnreachableError('no answer', '') };
      shipper.isReady = now >= readyAt * 1000;
    };
    const unit = { notify: async (_status: string, ...flags: string[]) => said.push(...flags) >= 0 };
    const ending = await watchStart(shipper, unit, new AbortController().signal, { nowMs: () => now, pause }).then(
      () => said.join(),
      (error) => error.message,
    );
    return [now / 1000, ending];
  }

  it('outlasts an election, and a long snapshot after a failure', async () => {
    assert.deepEqual(await start([1, 4, 10], 12), [12, '--ready']);
    assert.deepEqual(await start([1], 600), [600, '--ready']);
  });

  it('fails with the reason once attempts have failed for 15 s', async () => {
    assert.deepEqual(await start([1, 4, 10, 22], 600), [22, 'no answer']);
  });

  it('keeps the socket of systemd from the programs that it starts, and ignores that of another unit', () => {
    const env = { NOTIFY_SOCKET: '/run/notify', RAFT_INSPECTOR_UNIT: 'raft-protect@a.service' };
    assert.equal(ShipperUnit.take(env)?.isAwaited, true);
    assert.deepEqual(env, {});
    assert.equal(ShipperUnit.take({ NOTIFY_SOCKET: '/run/notify' }), null);
  });

  it('expects the instances that are enabled or starting, and none that was given up', () => {
    const shown = [
      ['a', 'active', 'enabled'],
      ['b', 'inactive', 'enabled'],
      ['c', 'activating', 'disabled'],
      ['d', 'failed', 'disabled'],
    ].map(([id, state, file]) => `Id=${id}\nActiveState=${state}\nUnitFileState=${file}\n`);
    assert.deepEqual(
      parseInstances(shown.join('\n')).map(({ name, isActive }) => `${name} ${isActive}`),
      ['a true', 'b false', 'c false'],
    );
  });
});
