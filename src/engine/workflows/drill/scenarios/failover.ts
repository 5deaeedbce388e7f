import { NOTHING_LOST, type Scenario, USUAL } from '../scenario.ts';
import { RetriedJobs } from '../retried-jobs.ts';
import { NO_APPENDS } from '../stage/lab-stage.ts';

/** Kill -9 of the leader while writes are on their way. */
export const leaderKillInflight: Scenario = {
  ...USUAL,
  name: 'leader-kill-inflight',
  topic: 'leader failure',
  title: 'the leader is killed with writes in flight',
  seconds: 12,
  scales: true,
  machines: ['kv', 'jobs'],
  limits: { ...NOTHING_LOST, electionMs: 1000 },
  async run(stage) {
    const { recorder } = stage;
    using jobs = new RetriedJobs(stage.connection());
    await jobs.signOn();
    // The appends of the leader are held at its own port: writes from now on are on its disk alone.
    const held = new Map<string, { readonly atMs: number; readonly lastIndex: number }>();
    const { old, report, inFlight, heldAt } = await recorder.phase('hold', () =>
      stage.arranged('writes on the disk of the leader alone', async () => {
        const id = await stage.leader();
        if (!held.has(id)) {
          const atMs = recorder.fault(`appends of ${id} held`);
          await stage.afflict([id], NO_APPENDS);
          held.set(id, { atMs, lastIndex: (await stage.member(id)).lastIndex ?? 0 });
          if (held.size === 1) jobs.send();
        }
        const { atMs = 0, lastIndex = 0 } = held.get(id) ?? {};
        const member = await stage.member(id);
        const open = stage.traffic.writes.filter((write) => write.outcome === 'open').length;
        const isAlone = member.role === 'leader' && open > 0 && (member.lastIndex ?? 0) > lastIndex;
        return isAlone && { old: id, report: member, inFlight: open, heldAt: atMs };
      }),
    );
    recorder.check(
      'writes were in flight when the leader was killed',
      true,
      `${inFlight} clients waited; its log ended at ${report.lastIndex}, committed ${report.commitIndex}`,
    );
    const killedAt = await recorder.phase('kill', async () => {
      const atMs = recorder.setZero(await stage.kill([old]), `${old}, the leader, killed`);
      const others = stage.members.filter((id) => id !== old);
      await stage.afflict(others, {});
      return atMs;
    });
    const next = await recorder.phase('elect', async () => {
      await stage.acknowledgedAfter(killedAt + 20);
      return stage.leader();
    });
    await stage.pause(1500);
    const backMs = await recorder.phase('return', async () => {
      const atMs = stage.nowMs();
      await stage.start(old);
      const isBack = stage.seen([old], ({ role }) => role === 'follower');
      await stage.until(`${old} back as a follower`, isBack);
      return stage.nowMs() - atMs;
    });
    recorder.check(
      'the old leader came back as a follower',
      true,
      `${old} follows ${next}, ${(backMs / 1000).toFixed(1)} s after it was started`,
    );
    const wrong = await jobs.audit();
    recorder.check(
      'each job is assigned exactly once over retries',
      wrong.length === 0,
      wrong.length === 0 ? `${jobs.count} jobs asked for through the failure, until answered` : wrong.join(', '),
    );
    const election = stage.election(killedAt);
    return {
      rto: { ...election, to: 'first acknowledged write' },
      election,
      broken: [
        `The leader ${old} was killed with SIGKILL.`,
        `${inFlight} writes were on its disk alone for ${Math.round(killedAt - heldAt)} ms.`,
      ].join(' '),
      done: `Nothing was done by hand: ${next} was elected; ${old} was started again and caught up.`,
      proven: 'No acknowledged write was lost, none took effect twice, and the old leader returned as a follower.',
    };
  },
};

/** Members killed and started over and over. */
export const restartStorm: Scenario = {
  ...USUAL,
  name: 'restart-storm',
  topic: 'crash and restart',
  title: 'members are killed and started again, over and over',
  seconds: 18,
  scales: true,
  async run(stage) {
    const { recorder } = stage;
    const before = await stage.member(await stage.leader());
    const tookMs: number[] = [];
    await recorder.phase('storm', async () => {
      while (tookMs.length < 8) {
        const id = tookMs.length % 2 === 0 ? await stage.leader() : await stage.follower();
        const atMs = await stage.kill([id]);
        if (tookMs.length === 0) recorder.setZero(atMs, `${id} killed, the first of many`);
        await stage.pause(120);
        await stage.start(id);
        tookMs.push((await stage.acknowledgedAfter(atMs + 20)) - atMs);
      }
    });
    const after = await stage.member(await stage.leader());
    const [kills, climbed] = [tookMs.length, (after.term ?? 0) - (before.term ?? 0)];
    recorder.check(
      'terms climb no faster than leaders are killed',
      climbed <= kills * 3,
      `${climbed} terms over ${kills} kills`,
    );
    return {
      election: {
        ms: Math.round(Math.max(...tookMs)),
        from: 'a member killed',
        to: 'the next acknowledged write; the slowest of all kills',
      },
      broken: `Members were killed with SIGKILL ${kills} times, the leader every other time.`,
      done: 'Each was started again after a tenth of a second.',
      proven: 'No acknowledged write was lost, and the members agree in the end.',
    };
  },
};

/** The upgrade's skeleton: every member stopped in good order and started again, the leader last. */
export const rollingRestart: Scenario = {
  ...USUAL,
  name: 'rolling-restart',
  topic: 'maintenance',
  title: 'one member after the other is restarted, the leader last',
  seconds: 12,
  scales: true,
  limits: { ...NOTHING_LOST, failureRatePercent: 5, electionMs: 2000 },
  async run(stage) {
    const { recorder } = stage;
    const leader = await stage.leader();
    const order = [...stage.members.filter((id) => id !== leader), leader];
    let stoppedAt = 0;
    for (const id of order) {
      await recorder.phase(`restart ${id}`, async () => {
        stoppedAt = await stage.kill([id], 'SIGTERM');
        if (recorder.zero === null) recorder.setZero(stoppedAt, `${id} stopped, the first of ${order.length}`);
        await stage.pause(300);
        await stage.start(id);
        await stage.until(`${id} caught up`, async () => {
          const { members } = await stage.status();
          const member = members.find((member) => member.id === id);
          const highest = Math.max(...members.map((member) => member.commitIndex ?? 0));
          return member?.leader !== null && member?.state === 'running' && highest - (member.appliedIndex ?? 0) < 50;
        });
      });
    }
    await stage.acknowledgedAfter(stoppedAt + 20);
    return {
      election: stage.election(stoppedAt, 'the leader stopped, last of all'),
      broken: 'Every member was stopped once, the leader last.',
      done: 'Each was started again and had caught up before the next was stopped.',
      proven: 'Writes went on, and nothing acknowledged was lost.',
    };
  },
};
