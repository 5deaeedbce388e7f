import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { RefusedError, UnreachableError, UsageError } from '../../../../src/engine/errors.ts';
import type { KvAccess } from '../../../../src/engine/live/cluster.ts';
import { Gate } from '../../../../src/engine/operations/change/gate.ts';
import { productNamed } from '../../../../src/engine/products/index.ts';
import { forecastUpgrade } from '../../../../src/engine/workflows/upgrade/forecast-upgrade.ts';
import type { MemberHosts } from '../../../../src/engine/workflows/upgrade/member-hosts.ts';
import { preflight } from '../../../../src/engine/workflows/upgrade/preflight.ts';
import { planRollBack } from '../../../../src/engine/workflows/upgrade/roll-back.ts';
import { runUpgrade } from '../../../../src/engine/workflows/upgrade/run-upgrade.ts';
import { firstSoakMs } from '../../../../src/engine/workflows/upgrade/soak.ts';
import { UpgradeJournal } from '../../../../src/engine/workflows/upgrade/upgrade-journal.ts';
import { planUpgrade, type UpgradePlan } from '../../../../src/engine/workflows/upgrade/upgrade-plan.ts';
import { upgradeReport } from '../../../../src/engine/workflows/upgrade/upgrade-report.ts';
import type { UpgradeRun } from '../../../../src/engine/workflows/upgrade/upgrade-run.ts';
import { FakeCluster, listOf, member } from '../../../helpers/fake-live-cluster.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

const [OLD, NEW] = ['1.0.0', '1.1.0'];

class Keyless extends FakeCluster {
  override kv(): KvAccess {
    throw new UsageError('no keys here', '');
  }

  override takeSnapshot(): never {
    throw new RefusedError('not-authorized', 'permission denied', 'It needs a management token');
  }
}

describe('the defaults of an upgrade', () => {
  let root: string;
  let cluster: Keyless;
  /** When each member was restarted, in seconds. */
  let restarts: Map<string, number>;
  const seconds = (): number => cluster.time.nowMs() / 1000;
  const gaps = (): number[] => [...restarts.values()].flatMap((at, n, all) => (n === 0 ? [] : at - all[n - 1]!));
  const setVersion = (id: string, version: string): void => {
    cluster.list = listOf(cluster.list.members.map((each) => (each.id === id ? { ...each, version } : each)));
  };

  beforeEach(() => {
    root = temporaryDirectory('raft-inspector-upgrade-');
    restarts = new Map();
    cluster = new Keyless(listOf(['n1', 'n2', 'n3'].map((id) => member(id, { version: OLD }))));
    cluster.onTransfer = (to) => {
      cluster.list = listOf(cluster.list.members.map((each) => ({ ...each, isLeader: each.id === to })));
    };
  });
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  function planned(rest: Partial<UpgradePlan> = {}): UpgradePlan {
    const facts = { createdAt: '', tool: '', snapshot: null, connection: {}, hookRestart: null, to: NEW };
    const overrides = ['no-snapshot'];
    return planUpgrade(cluster.list, { ...facts, overrides, kind: 'native', planId: crypto.randomUUID(), ...rest });
  }

  async function run(plan: UpgradePlan, rest: Partial<UpgradeRun> = {}, file = 'plan.yaml'): Promise<void> {
    const journal = UpgradeJournal.open(path.join(root, file), plan.planId);
    await runUpgrade(cluster, plan, {
      ...cluster.time,
      journal,
      gate: new Gate(undefined, cluster.time),
      restartMs: 600_000,
      settleMs: 20_000,
      oneStep: false,
      progress: () => undefined,
      askPeople: ({ id }) => {
        restarts.set(id, seconds());
        setVersion(id, plan.to);
      },
      onDone: () => undefined,
      passNoReturn: async () => true,
      watchPresence: async () => ({ sign: async () => 'restarted', isBack: async () => true, close: () => undefined }),
      through: async () => null,
      ...rest,
    }).finally(() => journal.close());
  }

  for (const [what, rest, first, second] of [
    ['the first member of an upgrade for two minutes', {}, 120, 0],
    ['the first member of a rolling restart for 15 seconds', { to: OLD }, 15, 0],
    ['every member for a soak that is given', { soakMs: 40_000 }, 40, 40],
    ['no member with a soak of 0', { soakMs: 0 }, 0, 0],
  ] as const)
    it(`watches ${what}`, async () => {
      await run(planned(rest));
      const extra = [gaps()[0]! - first, gaps()[1]! - second];
      assert.ok(
        extra.every((each) => each >= 0 && each < 15),
        gaps().join(),
      );
    });

  it('waits for no period while every member proves itself', async () => {
    await run(planned({ kind: 'nomad', to: OLD, soakMs: 0 }));
    assert.ok(restarts.size === 3 && seconds() < 3, `${seconds()} s`);
  });

  it('waits for the period after another member has been down for a moment', async () => {
    cluster.onLook = (list) => {
      const isDown = restarts.size === 1 && seconds() < restarts.get('n2')! + 1;
      return listOf(list.members.map((each) => (each.id === 'n3' ? { ...each, healthy: !isDown } : each)));
    };
    await run(planned({ kind: 'nomad', to: OLD, soakMs: 0 }));
    assert.ok(gaps()[0]! >= 10 && gaps()[1]! < 3, gaps().join());
  });

  it('waits only for the end of a late report that the restarted member is down', async () => {
    cluster.onLook = (list) => {
      const isDown = (id: string): boolean => seconds() > restarts.get(id)! + 0.1 && seconds() < restarts.get(id)! + 2;
      cluster.nowMs += 60;
      return listOf(list.members.map((each) => ({ ...each, healthy: !isDown(each.id) })));
    };
    await run(planned({ kind: 'nomad', to: OLD, soakMs: 0 }));
    assert.ok(
      gaps().every((gap) => gap >= 2 && gap < 5),
      gaps().join(),
    );
  });

  it('watches a later member whose settings were edited, also if that watch was interrupted', async () => {
    const hosts = {
      find: () => null,
      servers: [],
      listEditedFiles: async (id: string) => (id === 'n3' && !restarts.has(id) ? ['/etc/server.yaml'] : []),
    } as unknown as UpgradeRun['hosts'];
    const plan = planned({ to: OLD });
    const progress = (): void => {
      if (seconds() > restarts.get('n3')! + 10) throw new UnreachableError('interrupted', '');
    };
    await assert.rejects(run(plan, { hosts, progress }), /interrupted/);
    const continuedAt = seconds();
    await run(plan, { hosts });
    assert.ok(restarts.get('n1')! >= continuedAt + 15 && seconds() < restarts.get('n1')! + 1, [...restarts].join());
  });

  it('watches no member of a rollback', () => {
    assert.equal(firstSoakMs(planRollBack(planned({ soakMs: 1000 }), cluster.list, [], false)), 0);
  });

  for (const lifeSeconds of [25, 119])
    it(`keeps a release that crashes after ${lifeSeconds} s from the second member`, async () => {
      const watchUpgraded: UpgradeRun['watchPresence'] = async ({ id }) => ({
        sign: async () => (seconds() > restarts.get(id)! + lifeSeconds ? 'restarted' : 'same'),
        isBack: async () => true,
        close: () => undefined,
      });
      await assert.rejects(run(planned(), { watchUpgraded }), /n2 has ended or restarted by itself/);
      assert.deepEqual([...restarts.keys()], ['n2']);
    });

  for (const [where, file] of [
    ['with its journal', 'plan.yaml'],
    ['on another machine', 'elsewhere.yaml'],
  ])
    it(`repeats a watch that never ended when the run is continued ${where}`, async () => {
      const plan = planned();
      const progress = (): void => {
        if (seconds() > 100) throw new UnreachableError('interrupted', '');
      };
      await assert.rejects(run(plan, { progress }), /interrupted/);
      const continuedAt = seconds();
      await run(plan, {}, file);
      assert.ok(restarts.get('n3')! >= continuedAt + 120 && gaps()[1]! < 15, gaps().join());
    });

  it('does not call a member done whose watch never ended', async () => {
    const plan = planned();
    const progress = (): void => {
      if (seconds() > 100) throw new UnreachableError('interrupted', '');
    };
    await assert.rejects(run(plan, { progress }), /interrupted/);
    const [first] = upgradeReport(
      plan,
      cluster.list,
      UpgradeJournal.read(path.join(root, 'plan.yaml'), plan.planId),
    ).members;
    assert.deepEqual([first?.version, first?.isDone], [NEW, false]);
  });

  it('watches only once if it is run one member at a time, as by a runbook', async () => {
    const plan = planned();
    for (const mostMembers of [1, 1, 2, 3]) await run(plan, { mostMembers });
    assert.ok(gaps()[0]! >= 120 && gaps()[0]! < 140 && gaps()[1]! < 20, gaps().join());
  });

  it('stops no member without a snapshot', async () => {
    const refusal = (pattern: RegExp) => ({ rule: 'no-snapshot', message: pattern });
    await assert.rejects(run(planned({ overrides: [] })), refusal(/no host to keep one on/));
    const snapshot = { file: path.join(root, 'gone.snap'), bytes: 1, sha256: '', takenAt: null };
    await assert.rejects(run(planned({ overrides: [], snapshot })), refusal(/gone\.snap is no longer there/));
    const hosts = { servers: [], find: () => null } as unknown as MemberHosts;
    await assert.rejects(run(planned({ overrides: [] }), { hosts }), refusal(/no snapshot was kept .*denied/));
    assert.equal(restarts.size, 0);
    await run(planned({ overrides: [], to: OLD }));
    assert.equal(restarts.size, 3);
  });

  it('says in its preview that a cluster without keys cannot be locked', async () => {
    const request = { ...cluster.time, journal: { events: [], place: '' }, oneStep: false, settleMs: 0 };
    const { obstacles } = await forecastUpgrade(cluster, planned(), cluster.list, request);
    assert.deepEqual(
      obstacles.map((each) => (each as RefusedError).rule),
      ['no-lock'],
    );
  });
});

describe('a condition of a release that the settings do not meet', () => {
  const list = listOf(['n1', 'n2', 'n3'].map((id) => member(id, { version: '1.19.0' })));
  const cluster = Object.assign(new Keyless(list), { kind: 'vault' });
  const onHosts = (count: number) =>
    new Map(list.members.slice(0, count).map(({ id }) => [id, new Map([['storage', 'raft']])]));
  const rules = async (isPrepared: boolean, hosts: number): Promise<string[]> => {
    const found = await preflight(cluster, list, '1.21.4', { timeoutMs: 1000, isPrepared, settings: onHosts(hosts) });
    return found.obstacles.map(({ rule }) => rule);
  };

  it('is left to a hook only if every host is checked after it', async () => {
    assert.deepEqual(await rules(true, 3), []);
    assert.deepEqual(await rules(true, 2), ['precondition-unmet']);
    assert.deepEqual(await rules(false, 3), ['precondition-unmet']);
  });

  it('is found in the flags that the hook has left', () => {
    const check = (from: string, ...flags: string[]) =>
      productNamed('etcd').upgrade?.checkFlags?.({ from, to: '3.6.12' }, 'etcd-1', flags);
    assert.match(check('3.5.32', 'name', 'enable-v2')?.[0]?.message ?? '', /^etcd-1 would start with --enable-v2,/);
    assert.deepEqual([check('3.5.32', 'name'), check('3.6.11', 'enable-v2')], [[], []]);
  });
});
