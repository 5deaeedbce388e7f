import assert from 'node:assert/strict';
import { Gate, type GateKeeper, type Pass } from '../../../../src/engine/operations/change/gate.ts';
import { OwnClusterStage } from '../../../../src/engine/workflows/drill/stage/own-cluster-stage.ts';
import { InterruptedError, type StageOptions } from '../../../../src/engine/workflows/drill/stage/stage.ts';
import type { OwnCluster } from '../../../../src/engine/workflows/drill/staging/own-cluster.ts';
import { Recorder } from '../../../../src/engine/workflows/drill/timeline.ts';
import { down, FakeCluster, listOf, member } from '../../../helpers/fake-live-cluster.ts';

const NAMES = ['n1', 'n2', 'n3'];
const LOOK_MS = 10_000;

describe('the stops of a drill, on a stand-in for a cluster that reports a restart late', () => {
  let cluster: FakeCluster;
  let stage: OwnClusterStage;
  let stopped: string[];
  let interruption: AbortController;
  let keeper: GateKeeper;

  /** Calls n3 unhealthy in this many further lists. */
  function reportDown(looks: number): void {
    cluster.onLook = () => {
      cluster.nowMs += LOOK_MS;
      return listOf([member('n1'), member('n2'), looks-- > 0 ? down('n3') : member('n3')]);
    };
  }

  async function restart(name: string): Promise<void> {
    await stage.kill([name], 'SIGTERM');
    await stage.start(name);
  }

  beforeEach(() => {
    cluster = new FakeCluster(listOf(NAMES.map((name) => member(name))));
    stopped = [];
    interruption = new AbortController();
    keeper = { confirmLock: async () => {}, listHooks: () => [], announce: async () => {} };
    const control = {
      reach: 'hosts',
      gate: new Gate(keeper, cluster.time),
      live: (work: (live: FakeCluster) => unknown) => work(cluster),
      service: (name: string) => ({ kind: 'systemd', isRunning: async () => true, stop: () => stopped.push(name) }),
      stopMember: (_name: string, pass: Pass) => pass.stop(),
      startMember: async () => {},
    };
    const own = {
      control,
      list: cluster.list,
      rows: NAMES.map((name) => ({ host: name, member: name })),
      routes: [],
      plan: { product: 'consul', prefix: null, isRecovery: false },
    };
    const options = {
      file: { nodes: 3 },
      recorder: new Recorder(cluster.time.nowMs),
      history: { fault: () => {} },
      signal: interruption.signal,
    };
    stage = new OwnClusterStage(options as unknown as StageOptions, own as unknown as OwnCluster);
  });

  it('waits until the member that it has restarted counts again', async () => {
    await restart('n3');
    reportDown(2);
    await restart('n2');
    assert.deepEqual(stopped, ['n3', 'n2']);
    assert.ok(cluster.nowMs >= 3 * LOOK_MS, 'the stop came after a list in which n3 was healthy');
  });

  it('also waits if the report comes while a slow link holds up the record of the stop', async () => {
    await restart('n3');
    keeper.announce = async () => {
      reportDown(2);
      await cluster.time.pause(2000);
    };
    await restart('n2');
    assert.deepEqual(stopped, ['n3', 'n2']);
  });

  it('leaves the next member running if that one stays down', async () => {
    await restart('n3');
    reportDown(Infinity);
    await assert.rejects(restart('n2'), /the cluster needs n2 for its majority, because n3 is down/);
    assert.deepEqual(stopped, ['n3']);
  });

  it('does not wait before its first stop', async () => {
    reportDown(1);
    await assert.rejects(restart('n2'), /the cluster needs n2 for its majority, because n3 is down/);
    assert.deepEqual(stopped, []);
  });

  it('stops no member after Ctrl-C during the wait', async () => {
    await restart('n3');
    cluster.onLook = () => {
      interruption.abort();
      return listOf([member('n1'), member('n2'), down('n3')]);
    };
    await assert.rejects(restart('n2'), InterruptedError);
    assert.deepEqual(stopped, ['n3']);
  });

  it('makes no trial restart after Ctrl-C during the look that allows it', async () => {
    Object.assign(stage.own.plan, { isRecovery: true, steps: [{ members: ['n2', 'n3'] }] });
    cluster.onLook = (list) => {
      interruption.abort();
      return list;
    };
    await assert.rejects(stage.up(), InterruptedError);
    assert.deepEqual(stopped, []);
  });
});
