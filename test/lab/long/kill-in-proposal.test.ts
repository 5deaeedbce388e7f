import assert from 'node:assert/strict';
import { decodeJsonEntry } from '../../../src/engine/products/embedded/disk/kv-commands.ts';
import { nativeReader } from '../../../src/engine/products/embedded/disk/reader.ts';
import { RetriedJobs } from '../../../src/engine/workflows/drill/scenarios/failover.ts';
import { NO_APPENDS } from '../../../src/engine/workflows/drill/stage/lab-stage.ts';
import { Chaos } from '../../helpers/chaos.ts';

/** Kills in each window, which the soak sets. Without a number, one window stands for all. */
const RUNS = process.env['RAFT_INSPECTOR_CHAOS_RUNS'];
const WINDOWS = ['on the leader alone', 'on one follower, its ack held', 'committed, the reply held'] as const;
const JOBS = 3;
/** A busy machine may change leaders while a window is set up. Such a kill is checked too, and does not count. */
const SPARE_KILLS = 20;

/** Indexes of the entries that assign these jobs, on a disk that is not in use. */
function assignments(dataDir: string, prefix: string): number[] {
  return [...nativeReader.read(dataDir, {}).records()].flatMap((record) => {
    if (record.type !== 'entry') return [];
    const { op, key } = decodeJsonEntry(record);
    return op === 'assign' && key?.startsWith(prefix) ? [record.index] : [];
  });
}

/** Gives whether the dead leader's log proves that the kill fell into the window. */
async function killIn(
  chaos: Chaos,
  window: (typeof WINDOWS)[number],
  prefix: string,
  waitMs: number,
): Promise<boolean> {
  const { stage } = chaos;
  const leader = await chaos.calm();
  const [near = '', far = ''] = stage.members.filter((id) => id !== leader);
  using jobs = new RetriedJobs({ ...stage.connection(), dial: await chaos.throughProxies() }, JOBS, prefix);
  await jobs.signOn();
  if (window === 'on the leader alone') await stage.setFaults([leader], NO_APPENDS);
  else if (window === 'committed, the reply held') chaos.withholdReplies();
  else {
    await stage.setFaults([leader], { messages: [{ action: 'hold', kinds: ['append'], to: [far] }] });
    await stage.setFaults([near], { messages: [{ action: 'hold', kinds: ['append-reply'] }] });
  }
  jobs.send();
  await stage.pause(waitMs);
  const { members } = await stage.status();
  await chaos.kill(leader);
  assert.deepEqual(await jobs.audit(), [], 'each job is assigned once, to the runner that asked');
  const indexes = assignments(stage.dataDir(leader), prefix);

  const startedAt = stage.nowMs();
  await stage.start(leader);
  await stage.waitForPrecondition(
    'a follower',
    stage.allMatch([leader], (member) => member.role === 'follower' && member.leader !== null),
  );
  chaos.took('start to follower', startedAt, 5000);
  await stage.traffic.stop();
  await stage.waitForPrecondition('equal members', async () => {
    const states = (await stage.status()).members.map(({ appliedIndex, stateHash }) => `${appliedIndex} ${stateHash}`);
    return new Set(states).size === 1;
  });
  chaos.took('start to equal state', startedAt, 10_000);
  await stage.openTraffic();

  const before = members.find(({ id }) => id === leader);
  const isInWindow = (index: number): boolean => {
    const copies = members.filter(({ lastIndex }) => (lastIndex ?? 0) >= index).length;
    if ((before?.commitIndex ?? 0) >= index) return window === 'committed, the reply held';
    return window === WINDOWS[copies - 1] && copies < 3;
  };
  return before?.role === 'leader' && indexes.length === JOBS && indexes.every(isInWindow);
}

describe('lab: the leader of jobs is killed inside a proposal', function () {
  const runs = Number(RUNS ?? 1);
  this.timeout(300_000 + runs * 30_000);

  for (const window of RUNS === undefined ? [WINDOWS[1]] : WINDOWS)
    it(`${window}: each job is assigned exactly once, ${runs} of ${runs} times`, () =>
      Chaos.run(3, 'jobs', async (chaos) => {
        for (let [hits, misses] = [0, 0]; hits < runs;) {
          assert.ok(misses < SPARE_KILLS, `${misses} kills missed the window`);
          if (await killIn(chaos, window, `kill-${hits + misses}/`, 100 + 50 * misses)) hits++;
          else misses++;
        }
      }));
});
