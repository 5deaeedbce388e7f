import assert from 'node:assert/strict';
import type { ClusterKind } from '../../../../src/engine/live/cluster.ts';
import type { LiveMember, MemberList } from '../../../../src/engine/live/member-list.ts';
import { formatCommand } from '../../../../src/engine/model/command.ts';
import {
  describeAbsent,
  withAddedMembers,
  withoutDownMembers,
  withPresentMembers,
} from '../../../../src/engine/workflows/upgrade/absent-members.ts';
import { findReasonToStay } from '../../../../src/engine/operations/members/safe-to-stop.ts';
import { addSettings } from '../../../../src/engine/sites/settings/documents.ts';
import { parseHcl } from '../../../../src/engine/sites/settings/hcl.ts';
import { checkSettings } from '../../../../src/engine/workflows/upgrade/conditions.ts';
import {
  findFaults,
  forecastRollBack,
  judgeLeaders,
  planRollBack,
  withLateStarters,
} from '../../../../src/engine/workflows/upgrade/roll-back.ts';
import { listRemaining, type NewEvent, snapshotOf } from '../../../../src/engine/workflows/upgrade/upgrade-journal.ts';
import { planUpgrade } from '../../../../src/engine/workflows/upgrade/upgrade-plan.ts';
import { describeUpgrade, findEarlierHistory } from '../../../../src/engine/workflows/upgrade/upgrade-record.ts';
import { needsSnapshot } from '../../../../src/engine/workflows/upgrade/forecast-upgrade.ts';
import type { Records } from '../../../../src/engine/operations/change/records.ts';
import { listExpected } from '../../../../src/engine/workflows/upgrade/verify-member.ts';
import { upgradeReport } from '../../../../src/engine/workflows/upgrade/upgrade-report.ts';
import { findMissingMember } from '../../../../src/engine/workflows/upgrade/waits.ts';
import { listWaysOn } from '../../../../src/engine/workflows/upgrade/ways-on.ts';
import { FakeCluster, listOf, member } from '../../../helpers/fake-live-cluster.ts';

const [OLD, NEW] = ['1.19.0', '1.21.4'];
const PLAN_ID = '5f0c1c7e-3b8a-4c55-9d52-0d6f3a1b2c4d';
const DOWN = { healthy: false, version: null };

/** n1 leads, unless another member is said to. */
function cluster(changes: Record<string, Partial<LiveMember>> = {}) {
  return listOf(['n1', 'n2', 'n3'].map((id) => member(id, { version: OLD, ...changes[id] })));
}

function upgrade(kind: ClusterKind = 'vault', list = cluster()) {
  const facts = { createdAt: '', tool: '', snapshot: null, overrides: [], connection: {}, hookRestart: null };
  return planUpgrade(list, { ...facts, kind, planId: PLAN_ID, to: NEW });
}

const stamped = (...events: NewEvent[]) =>
  events.map((each) => ({ ...each, planId: 'plan', at: '2027-01-01T00:00:00Z' }));
const upgraded = (id: string): NewEvent[] => [
  { event: 'restart', member: id, term: cluster().term },
  { event: 'upgraded', member: id },
];

describe('the rollback of an upgrade', () => {
  const events = stamped(...upgraded('n2'), { event: 'restart', member: 'n3' }, { event: 'prepare', member: 'n1' });
  const list = cluster({ n2: { version: NEW }, n3: DOWN });
  const back = planRollBack(upgrade(), list, events, true);

  it('begins with the member that has failed, and leaves the untouched one running', () => {
    const faults = stamped(...findFaults(back, list, events, []));
    assert.deepEqual(
      listRemaining(back, list, faults).map(({ id }) => id),
      ['n3', 'n2'],
    );
    assert.deepEqual([back.to, back.rollBack], [OLD, { planId: PLAN_ID, rebuilds: true, prepared: ['n1'] }]);
  });

  it('does not wait for an upgraded member that has crashed since', () => {
    const faults = findFaults(back, cluster({ n2: DOWN, n3: DOWN }), events, []);
    assert.deepEqual(faults.map((each) => each.member).toSorted(), ['n2', 'n3']);
  });

  it('takes in a member whose host has started the installed version by itself', () => {
    assert.deepEqual(withLateStarters(back, list).only, ['n2', 'n3']);
    assert.deepEqual(withLateStarters(back, cluster({ n1: { version: NEW } })).only, ['n2', 'n3', 'n1']);
  });

  it('is not over while a member runs any other version', () => {
    const done = stamped(...upgraded('n2'), ...upgraded('n3'));
    assert.deepEqual(listRemaining(back, cluster(), done), []);
    assert.equal(listRemaining(back, cluster({ n1: { version: '1.20.0' } }), done)[0]?.id, 'n1');
  });

  it('keeps its snapshot and its knowledge of leaders when a corrected release follows a bad one', () => {
    const snapshot = { file: 'n1:/snapshot', bytes: 1, sha256: '', takenAt: null };
    const journal = stamped({ event: 'snapshot', snapshot }, ...upgraded('n2'), { event: 'hand-over', member: 'n2' });
    const { update, journal: listLines, ...intent } = describeUpgrade(upgrade(), journal);
    const records = {
      found: { upgrade: { ...intent, ...update?.(), hosts: [], lines: listLines?.() } },
      places: [],
    } as unknown as Records;
    const next = { ...upgrade(), planId: 'second', to: '1.21.5' };
    const inherited = stamped(...findEarlierHistory(records, list, next, []));
    assert.deepEqual([snapshotOf(next, inherited), needsSnapshot(next, inherited)], [snapshot, false]);
    assert.throws(() => judgeLeaders(planRollBack(next, list, inherited, true), list, inherited), /n2 has led/);
    assert.deepEqual(findEarlierHistory(records, cluster(), next, []), []);
  });

  it('is refused once the new version leads or has led, and doubted after an election', async () => {
    const led = cluster({ n1: { isLeader: false }, n2: { version: NEW, isLeader: true } });
    await assert.rejects(forecastRollBack(new FakeCluster(led), back, led, []), /no-way-back: n2 leads in 1\.21\.4/);
    const handedOver = [...events, ...stamped({ event: 'hand-over', member: 'n2' })];
    assert.throws(() => judgeLeaders(back, list, handedOver), /n2 has led/);
    assert.equal(judgeLeaders(back, list, events), null);
    assert.match(
      judgeLeaders(back, { ...list, term: (list.term ?? 0) + 1 }, events) ?? '',
      /may have been an election/,
    );
  });

  it('names an untouched member that is down as an obstacle', async () => {
    const now = cluster({ n2: { version: NEW }, n3: DOWN });
    const one = planRollBack(upgrade(), now, stamped(...upgraded('n2')), true);
    const { obstacles = [] } = await forecastRollBack(new FakeCluster(now), one, now, []);
    assert.match(obstacles[0]?.message ?? '', /^member-down: the rollback needs n3/);
  });
});

describe('a rollback without some members', () => {
  const five = (changes: Record<string, Partial<LiveMember>> = {}, ids = ['n1', 'n2', 'n3', 'n4', 'n5']) =>
    listOf(ids.map((id) => member(id, { version: OLD, ...changes[id] })));
  const failed = stamped({ event: 'restart', member: 'n2' }, { event: 'fault', member: 'n2', cause: 'check' });

  /** The rollback after a check has failed on n2, as a run finds it. */
  function prepare(kind: ClusterKind, now: MemberList, { before = five(), lost = '', removed = '' } = {}) {
    const back = planRollBack(upgrade(kind, before), now, failed, true);
    const events = stamped(...findFaults(back, now, failed, []));
    const present = withPresentMembers(back, now, events, {
      found: { member: { members: ['n1'], leaving: [[removed]] } },
    });
    const plan = withoutDownMembers(present, now, events, (id) => id === lost);
    const absent = plan.absent?.map(({ id, reason }) => `${id} ${reason}`);
    return { plan, events, absent, left: listRemaining(plan, now, events).map(({ id }) => id) };
  }

  it('goes on without an untouched member that is down, and says what happens when it returns', async () => {
    const now = five({ n2: { version: NEW }, n5: DOWN });
    const { plan, events, absent, left } = prepare('vault', now);
    assert.deepEqual([absent, left], [['n5 down'], ['n2']]);
    assert.deepEqual((await forecastRollBack(new FakeCluster(now), plan, now, events)).obstacles, []);
    assert.match(describeAbsent(plan, now)[0]?.fix ?? '', /If that is 1\.21\.4, run the same command again/);
    const done = [...events, ...stamped(...upgraded('n2').map((each) => ({ ...each, isObserved: true })))];
    assert.equal(upgradeReport(plan, five({ n5: DOWN }), done).state, 'done');
    assert.equal(upgradeReport(plan, five({ n5: { version: NEW } }), done).state, 'partial');
  });

  it('does not if the majority needs it', () => {
    assert.deepEqual(prepare('vault', five({ n2: { version: NEW }, n4: DOWN, n5: DOWN })).absent, []);
    assert.deepEqual(prepare('vault', cluster({ n2: { version: NEW }, n3: DOWN }), { before: cluster() }).absent, []);
  });

  it('restarts an upgraded member that is down, and stays unfinished if its host does not answer', () => {
    const now = five({ n2: DOWN });
    assert.deepEqual(prepare('etcd', now).left, ['n2']);
    const { plan, events, absent, left } = prepare('etcd', now, { lost: 'n2' });
    assert.deepEqual([absent, left, upgradeReport(plan, now, events).members[0]?.isDone], [['n2 due'], [], false]);
  });

  it('follows the members that the cluster has now', () => {
    const now = five({ n2: { version: NEW } }, ['n1', 'n2', 'n3', 'n4', 'n6']);
    const { plan, absent } = prepare('etcd', now);
    assert.deepEqual([absent, findMissingMember(now, plan)], [['n5 removed'], null]);
    assert.deepEqual(prepare('consul', now).absent, ['n5 down']);
    assert.deepEqual(prepare('consul', now, { removed: 'n5' }).absent, ['n5 removed']);
  });

  it('is what doctor advises first after a failed check, and no command goes on without that check', () => {
    const advise = (isOpen: boolean, list: MemberList, events = failed) => {
      const {
        update,
        journal: listLines,
        ...intent
      } = describeUpgrade({ ...upgrade('etcd', five()), checkCommands: ['./smoke-test'] }, events);
      const records = {
        found: { upgrade: { ...intent, ...update?.(), hosts: [], lines: listLines?.(), isOpen } },
        places: [],
      } as unknown as Records;
      return listWaysOn(records, list, { host: 'a' })?.map((each) =>
        formatCommand(each).replace('raft-inspector ', ''),
      );
    };
    const [mixed, back] = [five({ n2: { version: NEW } }), 'upgrade abort --roll-back --host a'];
    assert.deepEqual(advise(true, mixed), [back, 'upgrade run --check <command> --host a']);
    assert.deepEqual(advise(false, mixed), [back, `upgrade run --to ${NEW} --check <command> --host a`]);
    assert.deepEqual(advise(true, mixed, stamped(...upgraded('n2'))), ['upgrade run --check <command> --host a']);
    assert.equal(advise(false, five()), undefined);
  });
});

describe('the conditions of a release line', () => {
  const check = (from: string, to: string, settings: Record<string, string>) =>
    checkSettings({ kind: 'vault', from, to }, new Map([['vault-1', new Map(Object.entries(settings))]]));

  it('apply only to an upgrade that enters the line', () => {
    const RAFT = { storage: 'raft' };
    assert.deepEqual(check(OLD, NEW, { ...RAFT, 'disable-mlock': 'false' }).obstacles, []);
    assert.match(check(OLD, NEW, RAFT).obstacles[0]?.message ?? '', /disable_mlock.*vault-1/);
    assert.deepEqual(check('1.20.1', NEW, RAFT).obstacles, []);
    assert.deepEqual(check(OLD, '1.19.5', RAFT).obstacles, []);
  });

  const checkFile = (subject: Parameters<typeof checkSettings>[0], text: string) =>
    checkSettings(subject, new Map([['one', addSettings(new Map(), parseHcl(text), 'server.hcl')]]));

  it('include the join settings that Nomad 2.1 has removed', () => {
    const count = (server: string) =>
      checkFile({ kind: 'nomad', from: '2.0.7', to: '2.1.1' }, `server { ${server} }`).obstacles.length;
    const blocks = ['retry_join = ["a"]', 'retry_max = 3', 'server_join { retry_join = ["a"] }'];
    assert.deepEqual(blocks.map(count), [1, 1, 0]);
  });

  it('include the seal that OpenBao 2.5 has removed, and can begin with a patch release', () => {
    const ofOpenBao = (from: string, to: string) =>
      checkFile({ kind: 'vault', fork: 'openbao', from, to }, 'seal "aead" {}');
    assert.match(ofOpenBao('2.4.4', '2.5.0').obstacles[0]?.message ?? '', /the seal aead/);
    const names = (from: string, to: string) => ofOpenBao(from, to).checks.map(({ name }) => name);
    assert.deepEqual(
      [names('2.5.0', '2.5.2'), names('2.5.2', '2.5.3'), names('2.5.2', '2.6.0-beta20260622'), names('2.5.3', '2.6.2')],
      [[], ['root tokens'], ['root tokens'], []],
    );
  });
});

describe('the client addresses that a restarted member has to serve', () => {
  it('are those from before, unless it advertises others or has moved', () => {
    assert.deepEqual(listExpected(['a:1'], ['a:1', 'a:2'], true), ['a:1']);
    assert.deepEqual(listExpected(['a:1'], ['a:2'], true), ['a:2']);
    assert.deepEqual(listExpected(['a:1'], ['a:2'], false), ['a:1']);
    assert.deepEqual(listExpected(['a:1'], ['b:1'], false), ['b:1']);
    assert.deepEqual(listExpected(['a:1'], [], true), ['a:1']);
  });
});

describe('whether a member may stop', () => {
  const ask = (changes: Parameters<typeof cluster>[0], hooked?: string) => {
    const list = cluster(changes);
    const hooks =
      hooked === undefined
        ? []
        : [{ memberId: hooked, name: hooked, file: '', origin: '', until: '2030-01-01T00:00:00Z' }];
    return findReasonToStay(list, list.members[1]!, 5, hooks);
  };

  it('depends on a majority of others that work, have caught up, and are not about to be restarted', () => {
    assert.equal(ask({ n3: { matchIndex: 5 } }), null);
    assert.equal(ask({ n2: DOWN, n3: { matchIndex: 5 } }), null);
    assert.match(ask({ n3: DOWN }) ?? '', /n3 is down/);
    assert.match(ask({ n3: { matchIndex: 4 } }) ?? '', /n3 has not caught up/);
    assert.match(ask({ n3: { matchIndex: 5 } }, 'n3') ?? '', /restarts n3 may still be running/);
    assert.equal(ask({ n1: DOWN, n2: DOWN, n3: DOWN }), 'there is no leader');
  });
});

describe('an upgrade whose members change', () => {
  const begun = stamped(...upgraded('n2'), { event: 'restart', member: 'n3' }, { event: 'stopped', member: 'n3' });
  const [n1, n2, n3] = cluster({ n2: { version: NEW } }).members;
  const successor = { ...n3, id: 'new' };
  const follow = (kind: ClusterKind, members: LiveMember[], events = begun, found = {}) =>
    withPresentMembers(upgrade(kind), listOf(members), events, { found });
  const idsOf = ({ members }) => members.map(({ id }) => id).toSorted();

  for (const kind of ['etcd', 'consul', 'nomad', 'vault'] as const)
    it(`goes on with the server of ${kind} that a repair has given a new id`, () => {
      const [plan, list] = [follow(kind, [n1, n2, successor]), listOf([n1, n2, successor])];
      assert.equal(findMissingMember(list, plan), null);
      assert.deepEqual(idsOf({ members: listRemaining(plan, list, begun) }), ['n1', 'new']);
      assert.deepEqual(describeAbsent(plan, list), []);
    });

  it('takes in an added member and leaves a removed one out, but waits for one that Consul has only dropped', () => {
    const n4 = member('n4', { version: OLD });
    assert.deepEqual(idsOf(follow('etcd', [n1, n2, n4])), ['n1', 'n2', 'n4']);
    assert.equal(findMissingMember(listOf([n1, n2]), follow('consul', [n1, n2])), 'n3 is not a member now');
  });

  it('gives its rollback a member that it has taken in, also if that is down, and one that has left', () => {
    const list = listOf([n1, n2, member('n4', DOWN)]);
    const events = [...begun, ...stamped({ event: 'restart', member: 'n4' })];
    const back = planRollBack(withAddedMembers(upgrade('etcd'), list, events, { found: {} }), list, events, true);
    assert.deepEqual([idsOf(back), back.only.includes('n4')], [['n1', 'n2', 'n3', 'n4'], true]);
  });

  it('is refused before it has begun, after its end, and if no member is left', () => {
    const assertRefused = (members: LiveMember[], events = begun) =>
      assert.throws(() => findMissingMember(listOf(members), follow('etcd', members, events)), /membership-moved/);
    assertRefused([n1, n2, successor], stamped({ event: 'run' }));
    assertRefused([n1, n2, successor], [...begun, ...stamped({ event: 'done' })]);
    assertRefused([n1, n2, n3].map((each) => ({ ...each, id: `other-${each.id}` })));
    const recorded = { upgrade: { id: PLAN_ID, isOpen: true } };
    assert.deepEqual(idsOf(follow('etcd', [n1, n2, successor], [], recorded)), ['n1', 'n2', 'new']);
  });
});
