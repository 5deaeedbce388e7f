import { pickAmong } from '../../../cluster/rankings.ts';
import type { LabMemberStatus } from '../../lab/orders.ts';
import { readLocalDisks } from '../local-course.ts';
import { type Outage, rescue, findMissingWrites, findReading } from '../rescue.ts';
import { pickOne } from '../traffic.ts';
import { NOTHING_LOST, type Scenario, type ScenarioResult, USUAL } from '../scenario.ts';
import { LabStage } from '../stage/lab-stage.ts';
import type { DrillStage } from '../stage/drill-stage.ts';
import { loseQuorumOnHosts } from './quorum-loss-on-hosts.ts';

/** The time between killing the majority and killing the survivors. It lets messages in flight arrive. */
const BEFORE_SURVIVORS_MS = 250;

/** The roles of a member that is asking for votes, or whose request was refused. */
const CAMPAIGNS: ReadonlySet<string> = new Set(['pre-candidate', 'candidate', 'removed']);

/** Which members were killed, and when. */
export interface Loss extends Outage {
  readonly dead: string[];
  readonly survivors: string[];
  readonly firstAt: number;
}

/**
 * Kills the majority with SIGKILL, either all at once or one by one, with the cluster surviving each loss but the last.
 * Then it kills the survivors and stops the traffic.
 * @param chosen Members that must be among those killed.
 */
export async function loseMajority(stage: DrillStage, chosen: readonly string[] = []): Promise<Loss> {
  const { recorder, file, members, traffic } = stage;
  const dead = [...new Set([await stage.leader(), ...chosen])];
  while (dead.length < Math.ceil(members.length / 2)) dead.push(stage.pickMemberExcept(dead));
  const survivors = members.filter((id) => !dead.includes(id));
  const killedAt: number[] = [];
  let goneAt = 0;
  const lostBy = `${dead.at(-1)} killed`;
  await recorder.phase('lose the majority', async () => {
    for (const ids of file.kill === 'at-once' ? [dead] : dead.map((id) => [id])) {
      // The others continue until the last kill. Writes that are acknowledged meanwhile are on every surviving disk.
      if (killedAt.length > 0) {
        await stage.acknowledgedAfter(goneAt + 30); // a last answer from the old leader may arrive late
        await stage.leader();
        await stage.pause(400);
      }
      killedAt.push(await stage.kill(ids));
      goneAt = stage.nowMs();
    }
    recorder.setZero(killedAt.at(-1) ?? 0, `${lostBy}: the majority is gone`);
    await stage.pause(BEFORE_SURVIVORS_MS);
    await stage.kill(survivors, 'SIGKILL', `kill -9 ${survivors.join(', ')}, so that their files no longer change`);
  });
  await recorder.phase('stop traffic', () => traffic.stop());
  const event = `${['1st', '2nd', '3rd'][dead.length - 1] ?? `${dead.length}th`} member killed`;
  return { dead, survivors, firstAt: killedAt[0] ?? 0, lostAt: killedAt.at(-1) ?? 0, lostBy, event };
}

async function run(stage: DrillStage): Promise<ScenarioResult> {
  const original = [...stage.members];
  stage.requireGrowth();
  const loss = await loseMajority(stage);
  const { dead, survivors } = loss;
  const { found, plan, outcome } = await rescue(stage, loss, {
    disks: stage.dataDirs(survivors),
    afterIdentify: () => checkWholeTruth(stage, original),
  });
  if (stage instanceof LabStage) await checkOldMember(stage, dead);
  const atOnce = stage.file.kill === 'at-once';
  return {
    ...outcome,
    kill: stage.file.kill,
    election: atOnce ? null : stage.election(loss.firstAt, 'the leader killed first', loss.lostAt),
    broken: [
      `${dead.join(', ')} of ${original.length} members were killed with SIGKILL under load,`,
      `${atOnce ? 'at once' : 'one after the other'}, and ${survivors.join(', ')} right after.`,
    ].join(' '),
    done: [
      `Traffic was stopped, and a cluster of one was built from the disk of ${found.report.source} and checked.`,
      `Clients were let back in ${stage.file.reopen === 'after-check' ? 'before' : 'after'}`,
      `${plan.joins.map(({ member }) => stage.memberName(member)).join(', ')} joined one at a time.`,
    ].join(' '),
    proven: 'Every acknowledged write on a surviving disk is still there, exactly once, and all members agree.',
  };
}

/** In a drill, the killed members' data can still be read. With all of it, the pick must prove that nothing is lost. */
async function checkWholeTruth(stage: DrillStage, original: readonly string[]): Promise<void> {
  const all = await readLocalDisks(stage, stage.dataDirs(original), stage.options.tool.version);
  const { source, loss } = pickAmong(all).outcome.report;
  const missing = source === null ? null : (await findMissingWrites(stage, findReading(all, source))).lacks.size;
  stage.recorder.check(
    'with every disk the pick proves that nothing is lost, and it is so',
    loss.verdict === 'none' && missing === 0,
    `source ${source ?? 'none'}, loss ${loss.verdict} (${loss.proof}), ${missing ?? '?'} acknowledged writes missing`,
  );
}

/** Checks that an old member that returns is refused, and changes nothing. */
async function checkOldMember(stage: LabStage, dead: readonly string[]): Promise<void> {
  const { recorder } = stage;
  const id = pickOne(dead, stage.options.random);
  await recorder.phase('return of an old member', async () => {
    const leader = await stage.leader();
    const before = await stage.member(leader);
    await stage.start(id);
    // Wait until it asks for votes. Before that, it proves nothing.
    const hasTried = stage.allMatch([id], ({ role }) => CAMPAIGNS.has(role ?? ''));
    await stage.waitForPrecondition(`${id} campaigning`, hasTried);
    await stage.pause(1000);
    const old = await stage.member(id);
    const after = await stage.member(leader);
    const { ok, detail } = judgeOldMember(old, before, after);
    recorder.check('an old member that returns is refused', ok, detail);
    await stage.kill([id]);
  });
}

type Seen = Pick<LabMemberStatus, 'id' | 'state' | 'role' | 'leader' | 'term' | 'appliedIndex'>;

/**
 * Checks that a restarted old member stays out of the cluster. It must be running, or it has not even tried.
 * @param before The new leader at the time of the restart.
 * @param after The same leader a moment later.
 */
export function judgeOldMember(old: Seen, before: Seen, after: Seen) {
  const isOut = old.role !== 'leader' && old.leader === null && (old.appliedIndex ?? 0) <= (before.appliedIndex ?? 0);
  // Its requests carry a term of the old lineage, far below the new term, so it cannot even raise the term.
  const isBelow = (old.term ?? 0) < (after.term ?? 0);
  return {
    ok: old.state === 'running' && old.role !== null && isOut && isBelow,
    detail: [
      `${old.id} ${old.state}, ${old.role ?? 'no role'}, leader ${old.leader ?? 'none'}, term ${old.term ?? '-'}`,
      `the cluster is at term ${after.term ?? '-'}`,
    ].join('; '),
  };
}

function quorumLoss(nodes: 3 | 5): Scenario {
  return {
    ...USUAL,
    name: `quorum-loss-${nodes}`,
    topic: 'loss of the majority',
    title: `${nodes} members lose their majority permanently`,
    seconds: nodes === 3 ? 25 : 40,
    nodes,
    scales: true,
    limits: { rtoMs: 60_000, ...NOTHING_LOST, electionMs: 1000 },
    run,
    runAnywhere: run,
    // The operator's election timeout is unknown, and the data has to cross the network.
    onHosts: { run: loseQuorumOnHosts, load: { rate: 100, minRate: 20 }, limits: { rtoMs: 300_000, ...NOTHING_LOST } },
  };
}

export const quorumLoss3 = quorumLoss(3);
export const quorumLoss5 = quorumLoss(5);
