import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { UnreachableError, UsageError } from '../../../../src/engine/errors.ts';
import type { KvAccess } from '../../../../src/engine/live/cluster.ts';
import type { MemberList } from '../../../../src/engine/live/member-list.ts';
import { CLEAR_FORECAST, type Forecast } from '../../../../src/engine/model/forecast.ts';
import type { KvExpectation, KvFound } from '../../../../src/engine/model/kv.ts';
import { Gate } from '../../../../src/engine/operations/change/gate.ts';
import { reportForecast } from '../../../../src/engine/operations/steps/forecasts.ts';
import { reportAftermath } from '../../../../src/engine/workflows/upgrade/aftermath.ts';
import { forecastUpgrade } from '../../../../src/engine/workflows/upgrade/forecast-upgrade.ts';
import { runUpgrade } from '../../../../src/engine/workflows/upgrade/run-upgrade.ts';
import { readMembersAtStart } from '../../../../src/engine/workflows/upgrade/waits.ts';
import type { UpgradeRun } from '../../../../src/engine/workflows/upgrade/upgrade-run.ts';
import { UpgradeJournal } from '../../../../src/engine/workflows/upgrade/upgrade-journal.ts';
import { compareData } from '../../../../src/engine/workflows/upgrade/preflight.ts';
import { planUpgrade, type UpgradePlan, wantedVersion } from '../../../../src/engine/workflows/upgrade/upgrade-plan.ts';
import { upgradeReport } from '../../../../src/engine/workflows/upgrade/upgrade-report.ts';
import type { ProcessSign } from '../../../../src/engine/operations/restart/watch-presence.ts';
import { down, FakeCluster, listOf, member } from '../../../helpers/fake-live-cluster.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

const [OLD, NEW] = ['1.0.0', '1.1.0'];
const IDS = ['n1', 'n2', 'n3'];
const WITHOUT_GUARDS = { soakMs: 0, overrides: ['no-snapshot', 'no-lock'] };

function showing(sign: ProcessSign, isBack = true): UpgradeRun['watchPresence'] {
  return async () => ({ sign: async () => sign, isBack: async () => isBack, close: () => undefined });
}

/** Whose members are restarted at once, by people that never err. */
class Upgradable extends FakeCluster {
  readonly restarts: string[] = [];

  /** Undefined: it has no keys. */
  keys: Map<string, Uint8Array> | undefined;

  override kv(): KvAccess {
    const { keys } = this;
    if (keys === undefined) throw new UsageError('no keys here', '');
    const found = (key: Uint8Array): KvFound | null => {
      const value = keys.get(String(key));
      return value === undefined ? null : { value, revision: 1 };
    };
    return {
      get: async (key: Uint8Array) => ({ found: found(key) }),
      put: async (key: Uint8Array, value: Uint8Array) => keys.set(String(key), value),
      delete: async (key: Uint8Array) => keys.delete(String(key)),
      cas: async (key: Uint8Array, { kind }: KvExpectation, value: Uint8Array) => {
        assert.equal(kind, 'absent');
        const there = found(key);
        if (there === null) keys.set(String(key), value);
        return there === null ? { swapped: true, revision: 1 } : { swapped: false, found: there };
      },
    } as unknown as KvAccess;
  }

  change(id: string, rest: Partial<MemberList['members'][number]>): void {
    this.list = { ...this.list, members: this.list.members.map((m) => (m.id === id ? { ...m, ...rest } : m)) };
  }
}

describe('a rolling upgrade', () => {
  let root: string;
  let cluster: Upgradable;
  let journal: UpgradeJournal | undefined;

  beforeEach(() => {
    root = temporaryDirectory('raft-inspector-upgrade-');
    cluster = new Upgradable(listOf(IDS.map((id) => member(id, { version: OLD }))));
    cluster.onTransfer = (to) => {
      cluster.list = listOf(cluster.list.members.map((m) => ({ ...m, isLeader: m.id === to })));
    };
  });
  afterEach(() => {
    journal?.close();
    journal = undefined;
    fs.rmSync(root, { recursive: true, force: true });
  });

  function planned(rest: Partial<UpgradePlan> = {}): UpgradePlan {
    const facts = { createdAt: '', tool: '', kind: 'native' as const, snapshot: null, overrides: [], connection: {} };
    const planId = crypto.randomUUID();
    return {
      ...planUpgrade(cluster.list, { ...facts, planId, to: NEW, hookRestart: null }),
      ...WITHOUT_GUARDS,
      ...rest,
    };
  }

  async function run(plan: UpgradePlan, rest: Partial<UpgradeRun> = {}): Promise<void> {
    journal?.close();
    journal = UpgradeJournal.open(path.join(root, 'plan.yaml'), plan.planId);
    await runUpgrade(cluster, plan, {
      nowMs: cluster.time.nowMs,
      pause: async (ms) => {
        await cluster.time.pause(ms);
        await new Promise((resolve) => setImmediate(resolve)); // restart commands are real processes
      },
      journal,
      gate: new Gate(undefined, cluster.time),
      restartMs: 60_000,
      settleMs: 20_000,
      oneStep: false,
      progress: () => undefined,
      askPeople: ({ id }) => {
        assert.ok(
          cluster.list.members.every(({ healthy }) => healthy),
          `${id} is stopped while another is down`,
        );
        cluster.restarts.push(id);
        cluster.change(id, { version: plan.to });
      },
      onDone: () => undefined,
      passNoReturn: async () => true,
      watchPresence: showing('restarted'),
      through: async () => null,
      ...rest,
    });
  }

  it('goes through the followers, moves the leader once, and ends with who led', async () => {
    await run(planned());
    assert.deepEqual(cluster.restarts, ['n2', 'n3', 'n1']);
  });

  it('waits for an answer when it was cut off while the only endpoint restarts, and else not', async () => {
    const event = { planId: '', at: '', event: 'restart', member: 'n2' } as const;
    cluster.onLook = (list) => {
      if (cluster.nowMs < 5000) throw new UnreachableError('refuses connections', '');
      return list;
    };
    await assert.rejects(readMembersAtStart(cluster, [], cluster.time), /refuses/);
    await assert.rejects(
      readMembersAtStart(cluster, [event, { ...event, event: 'upgraded' }], cluster.time),
      /refuses/,
    );
    assert.equal(
      (await readMembersAtStart(cluster, [event, { ...event, event: 'run' }], cluster.time)).members.length,
      3,
    );
  });

  it('is not planned for members with different data, where these can be compared', async () => {
    const look = async (...hashes: number[]): Promise<unknown[]> => {
      const at = { revision: 9, index: null, compactRevision: 1 };
      const stateHashes = async () => hashes.map((hash, i) => ({ ...at, member: `n${i + 1}`, hash: String(hash) }));
      const { checks, obstacles } = await compareData(Object.assign(cluster, { stateHashes }), cluster.list, 1000);
      return [checks.map(({ ok }) => ok), obstacles.map(({ rule, message }) => `${rule}: ${message}`)];
    };
    assert.deepEqual(await look(7, 7, 7), [[true], []]);
    assert.deepEqual(await look(7, 7, 8), [[false], ['state-differs: state differs at revision 9: n1 7, n2 7, n3 8']]);
    cluster.change('n3', { version: NEW });
    assert.deepEqual(await look(7, 7, 8), [[], []], 'versions may count differently');
  });

  it('stops when so many members are done, and does nothing more when it is run again', async () => {
    const plan = planned();
    await run(plan, { mostMembers: 2 });
    await run(plan, { mostMembers: 2 });
    assert.deepEqual(cluster.restarts, ['n2', 'n3']);
  });

  it('does not stop the old leader when another member failed while the leader moved', async () => {
    const move = cluster.onTransfer;
    cluster.onTransfer = (to) => {
      move(to);
      cluster.change('n3', down('n3', { version: NEW }));
    };
    await assert.rejects(run(planned()), /not-settled: .*n3 is down/);
    assert.deepEqual(cluster.restarts, ['n2', 'n3']);
  });

  it('looks again after people have thought about the last member', async () => {
    const plan = planned({ kind: 'etcd' });
    const passNoReturn = async (): Promise<boolean> => {
      await cluster.time.pause(3_600_000);
      cluster.change('n2', down('n2', { version: NEW }));
      return true;
    };
    await assert.rejects(run(plan, { passNoReturn }), /not-settled: .*n2 is down/);
    assert.deepEqual(cluster.restarts, ['n2', 'n3']);
  });

  it('a new plan under the name of an old one begins anew', async () => {
    const hookRestart = `echo "$RAFT_INSPECTOR_MEMBER" >>${path.join(root, 'restarts')}`;
    for (const round of [1, 2]) {
      await run(planned({ from: OLD, to: OLD, hookRestart }));
      const restarts = fs.readFileSync(path.join(root, 'restarts'), 'utf8').trim().split('\n');
      assert.equal(restarts.length, 3 * round);
    }
  });

  const stateOf = (plan: UpgradePlan): string => upgradeReport(plan, cluster.list, journal?.events ?? []).state;

  it('goes on when people say that they restarted a member, and reports that as unverified', async () => {
    const plan = planned({ from: OLD, to: OLD });
    const watchPresence = showing('unknown');
    await assert.rejects(
      run(plan, { watchPresence, askPeople: () => undefined }),
      /n2 did not come back .* it was not seen to stop/,
    );
    await run(plan, { watchPresence, askPeople: ({ id }, _, onDone) => (cluster.restarts.push(id), onDone()) });
    assert.deepEqual([cluster.restarts, stateOf(plan)], [['n2', 'n3', 'n1'], 'unverified']);
  });

  it('is not done while the restarts could not be observed', async () => {
    const plan = planned({ from: OLD, to: OLD, hookRestart: 'true' });
    await run(plan, { watchPresence: showing('unknown') });
    assert.equal(stateOf(plan), 'unverified');
  });

  it('does not take a lost answer or a moment of bad health for a restart', async () => {
    const plan = planned({ from: OLD, to: OLD, hookRestart: 'true' });
    const watchPresence: UpgradeRun['watchPresence'] = (...given) => {
      let looks = 0;
      cluster.onLook = (list) => {
        if ((looks += 1) === 1) throw new UnreachableError('no answer', '');
        cluster.change('n2', looks === 2 ? down('n2') : member('n2', { version: OLD }));
        return { ...list, members: cluster.list.members };
      };
      return showing('same')(...given);
    };
    await assert.rejects(run(plan, { watchPresence }), /n2 was not restarted/);
  });

  describe('with ids that share their first 32 bytes', () => {
    const ids = [1, 2, 3].map((n) => `orders-configuration-store-production-${n}`);
    const restarted = (): string[] => fs.readFileSync(path.join(root, 'restarts'), 'utf8').trim().split('\n');
    let plan: UpgradePlan;
    beforeEach(() => {
      cluster.list = listOf(ids.map((id, at) => member(id, { version: OLD, isLeader: at === 2 })));
      plan = planned({ from: OLD, to: OLD, hookRestart: `echo "$RAFT_INSPECTOR_MEMBER" >>${root}/restarts` });
    });

    it('runs the command for each of them', async () => {
      await run(plan);
      assert.deepEqual([restarted(), stateOf(plan)], [ids, 'done']);
    });
  });

  it('does not believe a restart command that restarted nobody, and runs it again the next time', async () => {
    const marks = path.join(root, 'marks');
    const plan = planned({ from: OLD, to: OLD, hookRestart: `echo x >>${marks}` });
    const watchPresence = showing('same');
    await assert.rejects(run(plan, { watchPresence }), /the restart command has ended, and n2 was not restarted/);
    await run(plan, { oneStep: true });
    assert.equal(fs.readFileSync(marks, 'utf8'), 'x\nx\n');
  });

  it('waits for a restart command that an earlier run began, though its member has the new version', async () => {
    const log = path.join(root, 'log');
    const hookRestart = `echo "$RAFT_INSPECTOR_MEMBER begins" >>${log}; sleep 1; echo ends >>${log}`;
    cluster.onLook = (list) => {
      const words = fs.existsSync(log) ? fs.readFileSync(log, 'utf8') : '';
      const members = list.members.map((m) => (words.includes(`${m.id} begins`) ? { ...m, version: NEW } : m));
      return { ...list, members };
    };
    const plan = planned({ hookRestart });
    await assert.rejects(run(plan, { restartMs: 300 }), /the restart command for n2 is still running/);
    await run(plan, { oneStep: true });
    assert.equal(fs.readFileSync(log, 'utf8'), 'n2 begins\nends\nn3 begins\nends\n');
  });

  it('goes on to nobody, however often it is run, while the last member takes no write', async () => {
    cluster.keys = new Map();
    const deaf = new Upgradable(cluster.list);
    deaf.keys = new Map();
    const through = async (members: readonly unknown[]) => (members.length === 1 ? deaf : null);
    const plan = planned();
    for (const _ of [1, 2]) {
      await assert.rejects(run(plan, { through }), /a new write does not arrive at n2/);
      assert.deepEqual(cluster.restarts, ['n2']);
    }
    await run(plan);
    assert.deepEqual(cluster.restarts, ['n2', 'n3', 'n1']);
  });

  it('stops nobody while the leader keeps changing', async () => {
    cluster.onLook = (list) => ({ ...list, term: list.term + 1 });
    await assert.rejects(run(planned()), /not-settled: no member is stopped now: the leader keeps changing/);
    assert.deepEqual(cluster.restarts, []);
  });

  it('does not take a server for restarted that is gone and still called healthy', async () => {
    const plan = planned({ from: OLD, to: OLD, hookRestart: 'true' });
    const watchPresence = showing('restarted', false);
    await assert.rejects(run(plan, { watchPresence }), /n2 did not come back .*: nothing listens at its address/);
    assert.ok(!journal?.events.some(({ event }) => event === 'upgraded'));
  });

  it('tells two builds of one version apart, and goes back from one to the other', async () => {
    const [first, second] = [OLD, `${OLD}+5f2c91d0`];
    await run(planned({ from: first, to: second }));
    assert.deepEqual(cluster.restarts, ['n2', 'n3', 'n1']);
    assert.equal(wantedVersion(cluster.list, OLD), second);
    cluster.change('n3', { version: first });
    assert.equal(wantedVersion(cluster.list, OLD), first);
    await run(planned({ from: second, to: first }));
    assert.deepEqual(cluster.restarts.slice(3).toSorted(), ['n1', 'n2']);
    cluster.change('n1', { version: `${OLD}+00000001` });
    cluster.change('n2', { version: second });
    cluster.change('n3', { version: second });
    assert.throws(
      () => wantedVersion(cluster.list, OLD),
      /--to 1\.0\.0 could be 1\.0\.0\+00000001 or 1\.0\.0\+5f2c91d0/,
    );
  });

  it('leaves the cluster to another plan that began before', async () => {
    cluster.keys = new Map([[String(Buffer.from('raft-inspector/upgrade')), Buffer.from('of somebody else')]]);
    await assert.rejects(run(planned()), /upgrade-running: .* plan of somebody else, which raft-inspector 0\.5\.0 can/);
    assert.deepEqual(cluster.restarts, []);
  });

  it('leaves the cluster to a run with a copy of its plan, whose command may still be running', async () => {
    const plan = planned();
    const [origin, until] = ['0@ops2', new Date(Date.now() + 3_600_000).toISOString()];
    const hook = { memberId: 'n2', name: 'n2', origin, file: '/root/state', until };
    const holder = { name: 'ops', since: until, origin, pid: 1, call: 'c', kind: 'upgrade', hosts: [], beat: 1 };
    const claim = JSON.stringify({ ...holder, hook, run: `${plan.planId} on ops2:/root/up.yaml.run` });
    cluster.keys = new Map([['raft-inspector/upgrade', Buffer.from(claim)]]);
    await assert.rejects(run(plan), /upgrade-running: .* with a copy of its plan: ops2:\/root\/up\.yaml\.run/);
    assert.deepEqual(cluster.restarts, []);
  });

  it('stops no member if another one has failed since the cluster was found stable', async () => {
    const through = async (): Promise<null> => {
      cluster.change('n3', { healthy: false });
      return null;
    };
    await assert.rejects(run(planned(), { through }), /not-settled: .* n3 is down/);
    assert.deepEqual([cluster.restarts, journal?.events], [[], []]);
  });

  it('measures the gap where members give addresses to clients that lead nowhere from here', async () => {
    const nowhere = new Upgradable(cluster.list);
    nowhere.onProbe = async () => {
      throw new UnreachableError('no answer', '');
    };
    let looks = 0;
    cluster.onLook = () => {
      cluster.nowMs += 500;
      if (looks > 0 && (looks -= 1) === 0) cluster.change('n2', { version: NEW });
      return cluster.list;
    };
    const through = async (members: readonly unknown[]): Promise<Upgradable | null> =>
      members.length > 1 ? nowhere : null;
    await run(planned(), { through, oneStep: true, askPeople: () => void (looks = 10) });
    const gapMs = journal?.events.find(({ event }) => event === 'upgraded')?.gapMs ?? Infinity;
    assert.ok(gapMs < 2000, `${gapMs} ms`);
  });

  describe('before the first member is stopped', () => {
    const forecast = (plan: UpgradePlan) => {
      const own = { events: journal?.events ?? [], place: 'here' };
      return forecastUpgrade(cluster, plan, cluster.list, {
        ...cluster.time,
        journal: own,
        oneStep: false,
        settleMs: 0,
      });
    };
    const rules = ({ obstacles }: Forecast) =>
      reportForecast({ ...CLEAR_FORECAST, obstacles }).obstacles.map(({ rule }) => rule);

    it('finds all obstacles at once, and writes nothing', async () => {
      const snapshot = { file: path.join(root, 'gone.snap'), bytes: 1, sha256: '', takenAt: null };
      const plan = planned({ to: '0.9.0', hookRestart: `${root}/missing.sh`, snapshot });
      const keys = new Map([['raft-inspector/upgrade', Buffer.from('another')]]);
      cluster.keys = new Map(keys);
      cluster.list = listOf([...cluster.list.members, down('n4', { version: OLD })]);
      const found = await forecast(plan);
      assert.deepEqual(rules(found), [
        'upgrade-running',
        'version-older',
        'member-down',
        'command-unusable',
        'membership-moved',
      ]);
      assert.match(found.warnings.join(), /gone\.snap is no longer there/);
      assert.deepEqual(cluster.keys, keys);
    });

    it('refuses a restart command that cannot start, and records no restart', async () => {
      await assert.rejects(run(planned({ hookRestart: `${root}/missing.sh` })), { rule: 'command-unusable' });
      assert.deepEqual(journal?.events, []);
    });

    it('does not call the member of an unfinished restart an obstacle, but any other', async () => {
      const plan = planned({ hookRestart: 'exit 1' });
      await assert.rejects(run(plan), /the restart command for n2 ended with 1/);
      cluster.change('n2', down('n2'));
      const midway = await forecast(plan);
      assert.deepEqual([rules(midway), midway.warnings.length], [[], 1]);
      cluster.change('n3', down('n3'));
      assert.deepEqual(rules(await forecast(plan)), ['member-down']);
    });
  });

  it('reports after a failure what it sees, and nothing from before', async () => {
    const [plan, before] = [planned({ hookRestart: 'exit 1' }), cluster.list];
    await assert.rejects(run(plan), /the restart command for n2 ended with 1/);
    const look = () => reportAftermath(cluster, plan, { before, journal: journal as UpgradeJournal });
    assert.deepEqual((await look()).stopped, [], 'the command has stopped nothing');
    for (const id of ['n2', 'n3']) cluster.change(id, down(id));
    assert.deepEqual((await look()).stopped, [
      { name: 'n2', state: 'down', isStartedByRun: true },
      { name: 'n3', state: 'down', isStartedByRun: false },
    ]);
    cluster.onLook = () => {
      throw new UnreachableError('no answer', '');
    };
    const { stopped = [], isSafeToStop } = await look();
    assert.deepEqual([stopped.map(({ state }) => state), isSafeToStop], [['unknown', 'unknown', 'unknown'], false]);
  });

  it('refuses a version that was written into the plan by hand', async () => {
    await assert.rejects(run(planned({ kind: 'native', to: '0.9.0' })), /version-older/);
    assert.deepEqual(cluster.restarts, []);
  });

  it('waits for a server that Nomad has taken out meanwhile to get its vote back, and for nobody else', async () => {
    const plan = planned({ kind: 'nomad' });
    cluster.change('n3', { role: 'learner' });
    cluster.onLook = (list) => {
      if (cluster.nowMs > 9000 && list.members[2]?.role === 'learner') cluster.change('n3', { role: 'voter' });
      return cluster.list;
    };
    await run(plan);
    assert.equal(cluster.restarts.length, 3);
    cluster.list = listOf([...cluster.list.members.slice(0, 2), member('n4')]);
    await assert.rejects(run(planned({ ...plan, planId: crypto.randomUUID() })), /membership-moved/);
  });

  it('takes it as it is that a server of Consul has got its vote since the plan was made', async () => {
    cluster.change('n3', { role: 'learner' });
    const plan = planned({ kind: 'consul' });
    cluster.change('n3', { role: 'voter' });
    await run(plan);
    assert.equal(cluster.restarts.length, 3);
  });

  it('runs a failed restart command again while its member is down, and only for that member', async () => {
    const [marks, fixed] = [path.join(root, 'marks'), path.join(root, 'fixed')];
    const plan = planned({ hookRestart: `echo "$RAFT_INSPECTOR_MEMBER" >>${marks}; [ -e ${fixed} ]` });
    await assert.rejects(run(plan), /the restart command for n2 ended with 1/);
    cluster.change('n3', { healthy: false, problem: 'it is down' });
    await assert.rejects(run(plan), /not-settled/);
    cluster.change('n3', { healthy: true, problem: null });
    cluster.change('n2', { healthy: false, problem: 'it is down' });
    await assert.rejects(run(plan), /the restart command for n2 ended with 1/);
    fs.writeFileSync(fixed, '');
    const progress = (): void => {
      if (fs.readFileSync(marks, 'utf8') === 'n2\nn2\nn2\n')
        cluster.change('n2', { healthy: true, problem: null, version: NEW });
    };
    await run(plan, { mostMembers: 1, progress });
    assert.equal(fs.readFileSync(marks, 'utf8'), 'n2\nn2\nn2\n');
    assert.equal(journal?.events.at(-1)?.event, 'upgraded');
  });

  it('says at once that a restart command was killed, and runs it again the next time', async () => {
    const marks = path.join(root, 'marks');
    const hookRestart = `echo x >>${marks}; [ "$(wc -l <${marks})" -gt 1 ] || kill -9 $PPID`;
    const plan = planned({ from: OLD, to: OLD, hookRestart });
    await assert.rejects(run(plan, { oneStep: true }), /the restart command for n2 was killed/);
    await run(plan, { oneStep: true });
    assert.equal(fs.readFileSync(marks, 'utf8'), 'x\nx\n');
  });
});
