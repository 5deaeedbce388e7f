import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import type { LeaderView, MemberList } from '../../src/engine/live/member-list.ts';
import type { DoctorReport } from '../../src/engine/workflows/doctor/cluster/examine.ts';
import type { UpgradePlan } from '../../src/engine/workflows/upgrade/upgrade-plan.ts';
import { adviceIn } from './advice.ts';
import type { ScenarioCluster } from './cluster.ts';
import { type Answer, type Judge, LOOKS, type Operator, type Truth } from './operator.ts';

/** A cluster and the operator who works on it. */
export interface Stage {
  readonly cluster: ScenarioCluster;
  readonly operator: Operator;
}

export function exits({ exit }: Answer, ...codes: number[]): void {
  assert.ok(codes.includes(exit.code), `exit ${exit.code}, and not ${codes.join(' or ')}`);
}

export function refuses(answer: Answer, rule: string): void {
  exits(answer, 4);
  assert.equal((answer.error as { rule?: string }).rule, rule);
}

/** Everything that an answer says in words. */
export function said({ error, findings, data }: Answer): string {
  return JSON.stringify([error, findings, (data as { checks?: unknown } | null)?.checks]);
}

export function checkOf({ data }: Answer<DoctorReport>, name: string) {
  return data.checks.find((check) => check.name === name);
}

export function namesIn({ members }: MemberList, holds: (member: MemberList['members'][0]) => boolean): string[] {
  return members
    .filter(holds)
    .map(({ name }) => name)
    .toSorted();
}

async function leaderName({ cluster }: Stage): Promise<string> {
  const name = cluster.names[(await cluster.leader()) ?? -1];
  assert.ok(name !== undefined, 'the servers have no leader');
  return name;
}

/** The same judge for every command. None of them may leave a file. */
export function allFail({ operator }: Stage, judge: Judge): Truth {
  const withoutFile: Judge = (answer) => {
    if (answer.words.includes('-o')) assert.ok(!fs.existsSync(operator.outputOf(answer.words)), 'it left a file');
    return judge(answer);
  };
  return Object.fromEntries(LOOKS.map((look) => [look, withoutFile])) as Truth;
}

export function healthy(stage: Stage): Truth {
  const { cluster, operator } = stage;
  return {
    async 'member list'(answer: Answer<MemberList>) {
      exits(answer, 0);
      const { data } = answer;
      assert.deepEqual(
        namesIn(data, ({ role, healthy }) => role === 'voter' && healthy),
        cluster.names,
      );
      assert.deepEqual(
        namesIn(data, ({ isLeader }) => isLeader),
        [await leaderName(stage)],
      );
      assert.deepEqual(
        namesIn(data, ({ version }) => version === cluster.version),
        cluster.names,
      );
      assert.ok(data.members.every(({ lag }) => lag !== null && lag < 100));
      assert.deepEqual([data.members.length, data.quorum, data.failuresTolerated], [3, 2, 1]);
    },
    async 'leader show'(answer: Answer<LeaderView>) {
      exits(answer, 0);
      assert.equal(answer.data.name ?? answer.data.leader, await leaderName(stage));
    },
    doctor(answer: Answer<DoctorReport>) {
      exits(answer, 0);
      assert.equal(answer.data.state, 'well');
      for (const name of ['leader', 'members', 'agreement', 'version', 'certificates'])
        assert.equal(checkOf(answer, name)?.ok, true, name);
      assert.equal(checkOf(answer, 'agreement')?.detail, '3 endpoints see the same leader');
      assert.ok(answer.data.checks.every(({ name, ok }) => name !== 'links' || ok === true));
    },
    async 'snapshot save'(answer: Answer<{ sha256: string }>) {
      exits(answer, 0);
      const file = operator.outputOf(answer.words);
      assert.equal(createHash('sha256').update(fs.readFileSync(file)).digest('hex'), answer.data.sha256);
      exits(await operator.type(['snapshot', 'verify', file]), 0);
    },
    async 'upgrade plan'(answer: Answer<UpgradePlan>) {
      exits(answer, 0);
      const order = answer.data.members.map(({ name }) => name);
      assert.deepEqual([order.toSorted(), order.at(-1)], [cluster.names, await leaderName(stage)]);
    },
  };
}

/** Two members serve, and the third does not. */
export function oneDown(stage: Stage, down: number, reason = /./): Truth {
  const name = stage.cluster.names[down] ?? '';
  return {
    ...healthy(stage),
    async 'member list'(answer: Answer<MemberList>) {
      exits(answer, 3);
      const { data } = answer;
      assert.deepEqual(
        namesIn(data, ({ healthy }) => !healthy),
        [name],
      );
      assert.match(said(answer), reason);
      assert.deepEqual(
        namesIn(data, ({ isLeader }) => isLeader),
        [await leaderName(stage)],
      );
      assert.deepEqual([data.members.length, data.failuresTolerated], [3, 0]);
    },
    doctor(answer: Answer<DoctorReport>) {
      exits(answer, 3);
      assert.deepEqual([checkOf(answer, 'leader')?.ok, checkOf(answer, 'members')?.ok], [true, false]);
      const detail = checkOf(answer, 'members')?.detail ?? '';
      assert.deepEqual(
        stage.cluster.names.filter((each) => detail.includes(`${each}: `)),
        [name],
      );
      assert.match(said(answer), reason);
    },
    'upgrade plan': allFail(stage, (answer) => refuses(answer, 'member-down'))['upgrade plan'],
  };
}

/** At least one server answers, and none can lead. */
export function noLeader(stage: Stage, reason = /no leader/): Truth {
  const unreachable = allFail(stage, (answer) => {
    exits(answer, 6);
    assert.match(said(answer), reason);
  });
  return {
    async 'member list'(answer: Answer<Partial<MemberList> | null>) {
      await unreachable['member list'](answer as Answer<never>);
      assert.equal(answer.data?.leader ?? null, null);
      assert.ok((answer.data?.members ?? []).filter(({ healthy }) => healthy).length < 2);
    },
    'leader show': (answer: Answer<LeaderView | null>) =>
      answer.error === undefined
        ? assert.deepEqual([answer.exit.code, answer.data?.leader], [6, null])
        : unreachable['leader show'](answer as Answer<never>),
    doctor(answer: Answer<DoctorReport>) {
      exits(answer, 3);
      const first = answer.data.checks.slice(0, 3).map(({ name, ok }) => `${name} ${ok}`);
      // A narrow token may not show which of the servers on one machine is the one that answers.
      const isUnsure = checkOf(answer, 'majority')?.detail.endsWith('could not be asked') === true;
      assert.deepEqual(first, ['leader false', 'members false', `majority ${isUnsure ? null : false}`]);
      assert.equal(checkOf(answer, 'term')?.ok ?? null, null, 'no election can be judged without a majority');
      assert.ok(adviceIn(answer).length > 0, 'it names no way on');
      assert.match(said(answer), reason);
    },
    // Some products take a snapshot of a member that has no leader.
    'snapshot save': (answer) => (answer.exit.code === 0 ? healthy(stage) : unreachable)['snapshot save'](answer),
    'upgrade plan': allFail(stage, (answer) =>
      answer.exit.code === 4 ? refuses(answer, 'no-leader') : unreachable['upgrade plan'](answer),
    )['upgrade plan'],
  };
}
