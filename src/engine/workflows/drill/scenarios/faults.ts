import { expandFaults, type Preset } from '../presets.ts';
import { FaultBoard, checkLeadership } from '../fault-board.ts';
import { NOTHING_LOST, type Scenario, type ScenarioResult, USUAL } from '../scenario.ts';
import { showFault, type Fault } from '../fault.ts';
import { longestPause } from '../timeline.ts';
import type { LabStage } from '../stage/lab-stage.ts';

const AFTERWARDS_MS = 1500;

async function runFaults(stage: LabStage, faults: readonly Fault[]): Promise<ScenarioResult> {
  const { recorder } = stage;
  const leader = await stage.leader();
  const before = await stage.member(leader);
  const begunMs = stage.nowMs();
  const begun = await recorder.phase('faults', async () => {
    recorder.setZero(stage.nowMs(), faults[0] === undefined ? 'no fault' : showFault(faults[0]));
    return new FaultBoard(stage).carryOut(faults);
  });
  await recorder.phase('catch up', async () => {
    const endedAt = stage.nowMs();
    await stage.leader(60_000);
    await stage.acknowledgedAfter(endedAt, 60_000);
    await stage.pause(AFTERWARDS_MS);
    checkLeadership(recorder, begun, before, await stage.member(await stage.leader()));
  });
  const first = begun.find((hit) => hit.members.includes(leader) && takesLeader(hit.fault));
  return {
    rto: {
      ms: longestPause(stage.traffic.endings, begunMs),
      from: 'last acknowledged write before the longest pause',
      to: 'first acknowledged write after it',
    },
    election: {
      ms: first === undefined ? null : stage.election(first.atMs).ms,
      from: 'the fault hits the leader',
      to: 'first write acknowledged after the gap it tears',
    },
    broken: `${faults.map(showFault).join('; ')}.`,
    done: 'The faults were ended; nothing else was done.',
    proven: 'The cluster serves again, no acknowledged write was lost, and the members agree.',
  };
}

/** Whether this fault forces an election when it affects the leader. */
function takesLeader(fault: Fault): boolean {
  return (
    ['kill', 'stop', 'pause', 'disconnect', 'one-way', 'split', 'flapping', 'restart-storm'].includes(fault.kind) ||
    (fault.kind === 'disk' && fault.fails !== null)
  );
}

/** Injects the faults that the drill file lists. */
export const listedFaults: Scenario = {
  ...USUAL,
  name: 'faults',
  topic: 'faults of your own',
  title: 'the faults of the drill file',
  seconds: 20,
  scales: true,
  limits: { rtoMs: 60_000, ...NOTHING_LOST },
  run: (stage) => runFaults(stage, expandFaults(stage.file)),
};

/** A named fault as a drill of its own. */
export function presetScenario({ faults, ...preset }: Preset): Scenario {
  const lastsMs = Math.max(...faults.map((fault) => fault.atMs + fault.forMs));
  return {
    ...preset,
    seconds: Math.ceil(lastsMs / 1000) + 8,
    scales: true,
    run: (stage) => runFaults(stage, stage.file.faults.length > 0 ? expandFaults(stage.file) : faults),
  };
}
