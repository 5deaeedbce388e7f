import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { CallError } from '../../../src/engine/model/calls.ts';
import type { MembershipChange } from '../../../src/engine/model/raft.ts';
import { RaftClient } from '../../../src/engine/raft/client/raft-client.ts';
import type { NodeStatus } from '../../../src/engine/raft/ports/node-api.ts';
import { Chaos } from '../../helpers/chaos.ts';

/** Runs of each variant, which the soak sets. Without a number, one victim and moment stand for all. */
const RUNS = process.env['RAFT_INSPECTOR_CHAOS_RUNS'];
const VICTIMS = ['leader', 'follower', 'subject'] as const;
const MOMENTS = ['on the leader alone', 'on a minority', 'committed, not applied', 'its reply held'] as const;
const CALL = { timeoutMs: 9000 };
/** Members beyond those needed: an election may carry a change past its moment, and that run does not count. */
const SPARE_SUBJECTS = 15;

type Victim = (typeof VICTIMS)[number];
type Moment = (typeof MOMENTS)[number];

/** One new member on its way into a cluster and out again. */
class Subject {
  private constructor(
    private readonly chaos: Chaos,
    readonly id: string,
    readonly changes: readonly [MembershipChange, MembershipChange, MembershipChange],
    /** Asks for changes, through proxies. */
    private readonly operator: RaftClient,
    private readonly observer: RaftClient,
  ) {}

  static async start(chaos: Chaos, id: string): Promise<Subject> {
    const { stage } = chaos;
    const add = { kind: 'add-learner', id, name: id, address: await stage.prepare(id) } as const;
    const operator = new RaftClient({ ...stage.connection(), dial: await chaos.throughProxies() });
    return new Subject(
      chaos,
      id,
      [add, { kind: 'promote', id }, { kind: 'remove', id }],
      operator,
      new RaftClient(stage.connection()),
    );
  }

  [Symbol.dispose](): void {
    this.operator.close();
    this.observer.close();
  }

  /** Makes the change; gives whether the victim could be killed at that moment of it. */
  async killDuring(change: MembershipChange, victim: Victim, moment: Moment): Promise<boolean> {
    const { chaos } = this;
    const { stage } = chaos;
    const changeId = randomUUID();
    for (;;) {
      const leader = await this.otherLeader();
      const follower = stage.pickVoterExcept([leader, this.id]);
      const before = (await this.operator.status(CALL)).configurationIndex;
      await this.hold(moment, leader, follower);
      let isOver = false;
      const asking = this.ask(change, changeId).finally(() => (isOver = true));
      const isThere = async (): Promise<boolean> => isOver || isAt(moment, await this.statuses(), leader, before);
      const isHit = (await stage.becomesTrue(moment, isThere, 3000)) && !isOver;
      const killed = { leader, follower, subject: this.id }[victim];
      const killedAt = isHit ? await chaos.kill(killed) : await chaos.release();
      const first = await asking;
      if (killedAt !== undefined) {
        chaos.took('kill to outcome', killedAt, 10_000);
        await this.agreed(stage.members.filter((id) => id !== killed && id !== this.id));
        await stage.start(killed);
      } else if (first instanceof CallError && first.outcome === 'failed') continue;
      const index = await this.complete(change, changeId);
      if (typeof first === 'number') assert.equal(index, first, 'the same change id gives the same outcome');
      return isHit;
    }
  }

  /** Asks until it is done, and checks that all members have exactly this change. Gives its index. */
  async complete(change: MembershipChange, changeId: string = randomUUID()): Promise<number> {
    const { stage } = this.chaos;
    const index = await stage.waitForPrecondition(change.kind, async () => {
      const outcome = await this.ask(change, changeId);
      return typeof outcome === 'number' && outcome;
    });
    stage.members = [...stage.members.filter((id) => id !== this.id), ...(change.kind === 'remove' ? [] : [this.id])];
    if (change.kind === 'promote') stage.voting.add(this.id);
    else stage.voting.delete(this.id);
    const { configurationIndex, members } = await this.agreed(stage.members);
    assert.deepEqual(
      [configurationIndex, members.map(({ id, role }) => `${id} ${role}`).toSorted()],
      [index, stage.members.map((id) => `${id} ${stage.voting.has(id) ? 'voter' : 'learner'}`).toSorted()],
    );
    return index;
  }

  /** A leader hands over before its own removal, which is another story. */
  async otherLeader(): Promise<string> {
    for (;;) {
      const leader = await this.chaos.calm();
      if (leader !== this.id) return leader;
      await this.observer.transfer(null, CALL).catch(() => undefined);
    }
  }

  async statuses(): Promise<NodeStatus[]> {
    return (await this.observer.statuses({ timeoutMs: 2000 })).flatMap(({ status }) => status ?? []);
  }

  private ask(change: MembershipChange, changeId: string): Promise<number | CallError> {
    return this.operator.changeMembership(change, { ...CALL, changeId, expectedIndex: null }).then(
      ({ index }) => index,
      (error: unknown) => (error instanceof CallError ? error : assert.fail(error as Error)),
    );
  }

  private async hold(moment: Moment, leader: string, follower: string): Promise<void> {
    const { stage } = this.chaos;
    if (moment === 'its reply held') return this.chaos.withholdReplies();
    if (moment === 'committed, not applied') return await stage.setFaults([leader], { holdsApplying: true });
    const to = [...stage.members, this.id].filter((id) => moment !== 'on a minority' || id !== follower);
    await stage.setFaults([leader], { messages: [{ action: 'hold', kinds: ['append'], to }] });
  }

  private agreed(ids: readonly string[]): Promise<NodeStatus> {
    return this.chaos.stage.waitForPrecondition('one committed configuration', async () => {
      const all = (await this.statuses()).filter(
        ({ memberId, isChangePending }) => ids.includes(memberId) && !isChangePending,
      );
      const seen = all.map(({ configurationIndex, members }) =>
        [configurationIndex, ...members.map(({ id, role }) => id + role)].join(),
      );
      return all.length === ids.length && new Set(seen).size === 1 && (all[0] ?? null);
    });
  }
}

function isAt(moment: Moment, statuses: readonly NodeStatus[], leaderId: string, before: number): boolean {
  const holders = statuses.filter(({ configurationIndex }) => configurationIndex > before);
  const leader = holders.find(({ memberId, role }) => memberId === leaderId && role === 'leader');
  if (leader === undefined) return false;
  if (leader.appliedIndex >= leader.configurationIndex) return moment === 'its reply held';
  if (leader.commitIndex >= leader.configurationIndex) return moment === 'committed, not applied';
  return holders.length <= 2 && moment === MOMENTS[holders.length - 1];
}

describe('lab: a member is killed inside a membership change', function () {
  const runs = Number(RUNS ?? 1);
  this.timeout(600_000 + runs * 60_000);

  for (const victim of RUNS === undefined ? [VICTIMS[0]] : VICTIMS)
    for (const moment of RUNS === undefined ? [MOMENTS[2]] : MOMENTS)
      it(`the ${victim}, with the change ${moment}: add, promote and remove, ${runs} of ${runs} times each`, () =>
        // Two members are a minority of five voters, not of three.
        Chaos.run(moment === 'on a minority' ? 5 : 3, 'kv', async (chaos) => {
          const left = new Map(['add-learner', 'promote', 'remove'].map((kind) => [kind, runs]));
          for (let number = 0; Math.max(...left.values()) > 0; number++) {
            assert.ok(
              number < runs + SPARE_SUBJECTS,
              `kills that never met their moment: ${JSON.stringify([...left])}`,
            );
            using subject = await Subject.start(chaos, `s${number}`);
            for (const change of subject.changes) {
              const wanted = left.get(change.kind) ?? 0;
              if (wanted === 0) await subject.complete(change);
              else if (await subject.killDuring(change, victim, moment)) left.set(change.kind, wanted - 1);
            }
            await chaos.stage.kill([subject.id]);
          }
        }));

  if (RUNS !== undefined)
    it(`a voter removed while it is cut off learns of it and causes no election, ${runs} of ${runs} times`, () =>
      Chaos.run(3, 'kv', async (chaos) => {
        const { stage } = chaos;
        for (let number = 0; number < runs; number++) {
          using subject = await Subject.start(chaos, `s${number}`);
          const [add, promote, remove] = subject.changes;
          for (const change of [add, promote]) await subject.complete(change);
          await subject.otherLeader();
          const cutAt = await stage.cut([subject.id], 'cut off');
          await subject.complete(remove);
          chaos.took('cut to removed', cutAt, 10_000);
          const terms = await stage.describeTerms(stage.members);
          await stage.heal();
          await stage.pause(10_000);
          assert.equal(await stage.describeTerms(stage.members), terms);
          assert.equal((await subject.statuses()).find(({ memberId }) => memberId === subject.id)?.isRemoved, true);
          await stage.kill([subject.id]);
        }
      }));
});
