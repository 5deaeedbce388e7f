import { NOTHING_LOST, type Scenario, type ScenarioResult, USUAL } from '../scenario.ts';
import type { ClusterStage } from '../stage/stage.ts';
import { longestPause } from '../timeline.ts';
import { NO_SERVICE } from '../../../model/drill-names.ts';

/** Who is stopped at a time. */
type Stopped = NonNullable<Scenario['stops']>[number];

/** How long a member stays away once the others serve, in milliseconds. */
export const AWAY_MS = 3000;
const SERVED_MS = 60_000;

/** The members that a step stops, by how they stand now. */
async function membersFor(stage: ClusterStage, stopped: Stopped): Promise<string[]> {
  if (stopped === 'follower') return [await stage.follower()];
  const ids = [await stage.leader()];
  while (stopped === 'majority' && ids.length < Math.ceil(stage.voting.size / 2)) ids.push(stage.voterBut(ids));
  return ids;
}

interface Absence {
  readonly ids: readonly string[];
  /** The longest time without an acknowledged write until all are well; of a majority, from its start on. */
  readonly pauseMs: number | null;
  /** The same while the members were away. */
  readonly awayMs: number | null;
}

/** One absence: stopped in good order, away for a while, started again, and waited for until all are well. */
async function absence(stage: ClusterStage, stopped: Stopped): Promise<Absence> {
  const { recorder, traffic } = stage;
  const ids = await membersFor(stage, stopped);
  const names = ids.join(', ');
  const beganMs = stage.nowMs();
  await recorder.phase(`stop ${names}`, async () => {
    const atMs = await stage.kill(ids, 'SIGTERM');
    if (recorder.zero === null) recorder.setZero(atMs, `${names} stopped`);
    await stage.gone(ids);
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
    // At once: a server that waits for a majority would not come up before the next one is started.
    await Promise.all(ids.map((id) => stage.start(id)));
    const servedMs = await stage.acknowledgedAfter(startedMs, SERVED_MS);
    await stage.whole();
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
    words.push(`${ids.join(', ')} (${stopped === 'majority' ? 'the majority' : `the ${stopped}`})`);
    pauses.push(pauseMs);
    if (stopped === 'leader') election = awayMs;
  }
  const known = pauses.filter((ms) => ms !== null);
  const hasLostAll = order.includes('majority');
  const { answer } = stage;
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
    broken: `${words.join(', then ')} stopped in good order, under load.`,
    done: `Each was away for ${AWAY_MS / 1000} s and more, was started again, and had caught up before the drill went on.`,
    proven: [
      hasLostAll ? 'The members serve again once they are started' : 'The others went on, and every member came back',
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
