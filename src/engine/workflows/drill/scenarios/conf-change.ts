import { InspectorError } from '../../../errors.ts';
import { NOTHING_LOST, type Scenario, USUAL } from '../scenario.ts';
import { changeMembers, type DrilledChange, memberList } from '../membership.ts';
import { pickOne } from '../traffic.ts';
import { type LabStage, NO_APPENDS } from '../stage/lab-stage.ts';

const CHANGE_MS = 15_000;

/** Requests a change, and returns its error, or null if it succeeded. */
function tryChange(stage: LabStage, request: DrilledChange): Promise<Error | null> {
  return changeMembers(stage, request, CHANGE_MS).then(
    () => null,
    (error: Error) => error,
  );
}

/**
 * Requests a change while replication is held, so that only the leader has the entry until the faults end. `changing`
 * resolves to the error of the change or to null, and `index` is the index of its entry.
 */
function holdChange(stage: LabStage, request: DrilledChange) {
  return stage.waitForPrecondition('a membership change under way', async () => {
    await stage.leader();
    await stage.setFaults(stage.members, NO_APPENDS);
    let isOver = false;
    const changing = tryChange(stage, request).finally(() => (isOver = true));
    const look = async () => {
      const list = await memberList(stage);
      return (isOver || (list.pendingChange !== null && list.leader !== null)) && list;
    };
    const { leader, pendingChange } = await stage.until('the change on its way', look, 2 * CHANGE_MS);
    if (pendingChange !== null && leader !== null) return { changing, leader, index: pendingChange.index };
    // The leader had just changed, and a new leader accepts no change until it has committed an entry of its own.
    await stage.setFaults(stage.members, {});
    return null;
  });
}

/** Requests a change, and checks that it succeeds. */
async function checkChange(stage: LabStage, request: DrilledChange, name: string, effect: string): Promise<void> {
  const failure = await tryChange(stage, request);
  stage.recorder.check(name, failure === null, failure?.message ?? effect);
}

/** Checks that all running members agree on one configuration. */
async function checkOneConfiguration(stage: LabStage): Promise<void> {
  const expected = [...stage.members].sort().join(' ');
  let list = await memberList(stage);
  // The leader may not have heard from a member that was just started.
  const isOne = await stage.becomesTrue('all members to be healthy with no change pending', async () => {
    list = await memberList(stage);
    const healthy = list.members.filter((member) => member.healthy).map((member) => member.id);
    const isWhole = healthy.length === list.members.length && healthy.sort().join(' ') === expected;
    return isWhole && list.leader !== null && list.pendingChange === null;
  });
  stage.recorder.check(
    'one configuration on all members, none pending',
    isOne,
    `entry ${list.configurationIndex}: ${list.members.map((member) => `${member.id} ${member.role}`).join(', ')}`,
  );
}

/** A fourth member is added while the leader or a follower is killed. */
export const confChangeKill: Scenario = {
  ...USUAL,
  name: 'conf-change-kill',
  topic: 'membership change',
  title: 'a fourth member is added while a member is killed',
  seconds: 18,
  limits: { ...NOTHING_LOST, electionMs: 2000 },
  async run(stage) {
    const { recorder } = stage;
    await stage.start('n4');
    const { address } = await stage.member('n4');
    const request = { kind: 'add', id: 'n4', name: 'n4', address } as const;
    const { changing, leader, index } = await recorder.phase('begin the change', () => holdChange(stage, request));
    const followers = stage.members.filter((id) => id !== leader);
    const victim = stage.options.random() < 0.5 ? leader : pickOne(followers, stage.options.random);
    recorder.check(
      'the change was on its way when the member was killed',
      true,
      `entry ${index} was appended and not committed`,
    );
    const killedAt = await recorder.phase('kill', async () => {
      const who = `${victim}${victim === leader ? ', the leader,' : ''}`;
      const atMs = recorder.setZero(await stage.kill([victim]), `${who} killed while n4 was added`);
      await stage.setFaults(stage.members, {});
      return atMs;
    });
    await recorder.phase('change', async () => {
      const failure = await changing;
      const isKnown = failure === null || failure instanceof InspectorError;
      const end = failure === null ? 'done' : `gave up: ${failure.message}`;
      recorder.check('the change ends, one way or the other', isKnown, end);
      await stage.acknowledgedAfter(killedAt + 20);
    });
    await recorder.phase('return', async () => {
      await stage.start(victim);
      // A repeated request with the same id takes effect once, whatever happened to the first.
      stage.members.push('n4');
      await checkChange(stage, request, 'asked again it is done, and done once', 'same change id, one outcome');
    });
    await checkOneConfiguration(stage);
    await stage.leader();
    return {
      election: victim === leader ? stage.election(killedAt, 'the leader killed') : null,
      broken: `${victim} was killed while the entry that adds n4 was appended on the leader and committed nowhere.`,
      done: `${victim} was started again, and the same command was given again.`,
      proven: 'The change took effect once, on every member, and writes continued.',
    };
  },
};

/** A member is removed while it is cut off from the leader. */
export const confChangePartition: Scenario = {
  ...USUAL,
  name: 'conf-change-partition',
  topic: 'membership change',
  title: 'a member is removed while it is cut off',
  seconds: 14,
  limits: { ...NOTHING_LOST, failureRatePercent: 5 },
  async run(stage) {
    const { recorder } = stage;
    const leader = await stage.leader();
    const removed = await stage.follower();
    await recorder.phase('cut', async () => {
      await stage.cut([removed], `${removed} cut off`);
      await stage.pause(300);
    });
    const before = await stage.member(leader);
    const cutMs = stage.nowMs();
    const request = { kind: 'remove', id: removed } as const;
    await recorder.phase('remove', () =>
      checkChange(stage, request, 'the member is removed while it cannot answer', `${removed} is no longer a member`),
    );
    stage.members = stage.members.filter((id) => id !== removed);
    stage.voting.delete(removed);
    await recorder.phase('heal', async () => {
      await stage.heal();
      await stage.pause(3000);
    });
    const [own, after] = [await stage.member(removed), await stage.member(leader)];
    stage.checkNoElection(
      'the removed member causes no election',
      after.term === before.term && own.role !== 'leader',
      `term ${before.term} -> ${after.term}; ${removed} says ${own.role ?? own.state}`,
      cutMs,
    );
    await checkOneConfiguration(stage);
    return {
      broken: `${removed} was cut off, then removed while it could not be reached.`,
      done: 'The links were healed three seconds before the end.',
      proven: 'The others agree on one configuration, and the removed member caused no election.',
    };
  },
};
