import { NOTHING_LOST, type Scenario, type ScenarioResult, USUAL } from '../scenario.ts';
import type { ClusterStage } from '../stage/stage.ts';
import { longestPause } from '../timeline.ts';
import { NO_SERVICE } from '../../../model/drill-names.ts';

/** The members that one step stops. */
type Stopped = NonNullable<Scenario['stops']>[number];

/** How long a member stays down after the others have resumed service. */
export const AWAY_MS = 3000;
const SERVED_MS = 60_000;

/** Selects the members for a step by their current roles. */
async function membersFor(stage: ClusterStage, stopped: Stopped): Promise<string[]> {
  if (stopped === 'follower') return [await stage.follower()];
  const ids = [await stage.leader()];
  while (stopped === 'majority' && ids.length < Math.ceil(stage.voting.size / 2)) ids.push(stage.pickVoterExcept(ids));
  return ids;
}

interface Absence {
  readonly ids: readonly string[];
  /**
   * The longest time without an acknowledged write until all are healthy. For a majority, it counts from the restart.
   */
  readonly pauseMs: number | null;
  /** The longest such time while the members were down. */
  readonly awayMs: number | null;
}

/** Stops members, restarts them after a while, and waits until all members are healthy. */
async function absence(stage: ClusterStage, stopped: Stopped): Promise<Absence> {
  const { recorder, traffic } = stage;
  const ids = await membersFor(stage, stopped);
  const names = ids.join(', ');
  const beganMs = stage.nowMs();
  await recorder.phase(`stop ${names}`, async () => {
    const atMs = await stage.kill(ids, 'SIGTERM');
    if (recorder.zero === null) recorder.setZero(atMs, `${names} stopped`);
    await stage.waitUntilDown(ids);
  });
  const goneMs = stage.nowMs();
  await recorder.phase(`without ${names}`, async () => {
    if (stopped !== 'majority') await stage.acknowledgedAfter(goneMs, SERVED_MS);
    await stage.pause(AWAY_MS);
  });
  const startedMs = stage.nowMs();
  const awayMs = longestPause(
    traffic.endings.filter(({ atMs }) => atMs < startedMs),
    beganMs,
  );
  return recorder.phase(`start ${names}`, async () => {
    // They are started together, because a server that waits for a majority would not come up alone.
    await Promise.all(ids.map((id) => stage.start(id)));
    const servedMs = await stage.acknowledgedAfter(startedMs, SERVED_MS);
    await stage.waitUntilHealthy();
    if (stopped !== 'majority') return { ids, awayMs, pauseMs: longestPause(traffic.endings, beganMs) };
    const toEvent = `first ${stage.answer}`;
    recorder.brackets.push({ name: NO_SERVICE, fromMs: goneMs, toMs: servedMs, fromEvent: `${names} down`, toEvent });
    return { ids, awayMs, pauseMs: servedMs - startedMs };
  });
}

async function run(stage: ClusterStage, order: readonly Stopped[]): Promise<ScenarioResult> {
  const words: string[] = [];
  const pauses: (number | null)[] = [];
  let election: number | null = null;
  for (const stopped of order) {
    const { ids, pauseMs, awayMs } = await absence(stage, stopped);
    words.push(`${ids.join(', ')} (the ${stopped})`);
    pauses.push(pauseMs);
    if (stopped === 'leader') election = awayMs;
  }
  const known = pauses.filter((ms) => ms !== null);
  const hasLostAll = order.includes('majority');
  const { answer } = stage;
  const isGraceful = stage.stopKind === 'graceful';
  return {
    rto: {
      ms: known.length === 0 ? null : Math.max(...known),
      from: hasLostAll ? 'the stopped members are started' : `last ${answer} before the longest pause`,
      to: `first ${answer}${hasLostAll ? '' : ' after it'}`,
    },
    ...(order.includes('leader') && {
      election: {
        ms: election === null ? null : Math.round(election),
        from: `last ${answer} before the leader was gone`,
        to: `first ${answer} of another leader`,
      },
    }),
    ...(order.includes('leader') && { leaderLoss: stage.stopKind }),
    notTested: `${isGraceful ? 'No member crashed' : 'The drill itself crashed no member'}, and no data was lost or recovered.`,
    broken: isGraceful
      ? `${words.join(', then ')} stopped gracefully under load.`
      : `${words.join(', then ')} stopped under load. The operator's stop command decided how abruptly.`,
    done: `Each was down for at least ${AWAY_MS / 1000} s, was restarted, and had caught up before the drill continued.`,
    proven: [
      hasLostAll
        ? 'The members serve again once they are started'
        : 'The others kept serving, and every member came back',
      stage.hasKeys ? '; nothing that was acknowledged is lost.' : '.',
    ].join(''),
  };
}

function stops(name: string, title: string, order: readonly Stopped[], seconds: number): Scenario {
  const runHere = (stage: ClusterStage): Promise<ScenarioResult> => run(stage, order);
  return {
    ...USUAL,
    name,
    topic: 'members that are stopped',
    title,
    seconds,
    scales: true,
    limits: { rtoMs: 30_000, ...NOTHING_LOST, ...(order.includes('leader') && { electionMs: 2000 }) },
    load: { rate: 100, minRate: 20 },
    stops: order,
    run: runHere,
    runAnywhere: runHere,
    runOnCluster: runHere,
  };
}

/** Drills that only stop members and start them again: they run on any cluster, the operator's own staging included. */
export const STOPS: readonly Scenario[] = [
  stops('failover', 'a follower is stopped and comes back, then the leader', ['follower', 'leader'], 20),
  stops('follower-stop', 'a follower is stopped and comes back', ['follower'], 12),
  stops('leader-stop', 'the leader is stopped and comes back', ['leader'], 12),
  stops('majority-stop', 'a majority is stopped, and comes back with its data', ['majority'], 12),
];
