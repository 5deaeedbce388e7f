import { NOTHING_LOST, type Scenario, USUAL } from '../scenario.ts';
import { NO_APPENDS } from '../stage/lab-stage.ts';
import { JsonClient, type JsonObject, RefusedCommandError } from '../../../raft/client/json-client.ts';
import { KvClient } from '../../../raft/client/kv-client.ts';
import { RaftClient, type RaftClientOptions } from '../../../raft/client/raft-client.ts';
import type { LabConnection } from '../../lab/lab-file.ts';

const CALL = { timeoutMs: 30_000 };
const READ = { ...CALL, level: { kind: 'linearizable' } } as const;
const HOUR_MS = 3_600_000;

/** A client that takes one job. */
interface Runner {
  /** Opens the client's session in advance, so that the failure affects the job itself. */
  signOn(): Promise<unknown>;
  take(): Promise<unknown>;
  /** Describes what went wrong with the job. Returns null if it was assigned exactly once. */
  problem(): Promise<string | null>;
}

/**
 * Clients that request a job during a failure, and retry until they get an answer. The other clients of a drill never
 * retry, so that their history can be checked.
 */
export class RetriedJobs {
  private readonly clients: readonly RaftClient[];
  private readonly runners: readonly Runner[];
  private taken: Promise<unknown> = Promise.resolve();

  constructor(
    { endpoints, clusterId, tls, machine, dial }: LabConnection & Pick<RaftClientOptions, 'dial'>,
    readonly count = 20,
    prefix = 'retried-jobs/',
  ) {
    const options = { endpoints, clusterId, tls, dial, name: 'drill', exactlyOnce: true };
    this.clients = Array.from({ length: count }, () => new RaftClient(options));
    this.runners = this.clients.map((client, at) =>
      (machine === 'jobs' ? jobRunner : kvRunner)(client, `${prefix}${at}`),
    );
  }

  async signOn(): Promise<void> {
    await Promise.all(this.runners.map((runner) => runner.signOn()));
  }

  /** Sends the requests. Call it once. */
  send(): void {
    this.taken = Promise.all(this.runners.map((runner) => runner.take()));
    this.taken.catch(() => undefined); // `audit` throws it
  }

  /** Waits until every request is answered, and describes the jobs that were not assigned exactly once. */
  async audit(): Promise<string[]> {
    await this.taken;
    return (await Promise.all(this.runners.map((runner) => runner.problem()))).filter((problem) => problem !== null);
  }

  [Symbol.dispose](): void {
    for (const client of this.clients) client.close();
  }
}

/** If a retry took effect a second time, it would find the job already taken and be refused. */
function jobRunner(client: RaftClient, job: string): Runner {
  const jobs = new JsonClient(client);
  const runner = `runner of ${job}`;
  let refusal: string | null = null;
  return {
    signOn: () => jobs.do({ op: 'add', job }, CALL),
    take: () =>
      jobs.do({ op: 'assign', job, runner, ttlMs: HOUR_MS }, CALL).catch((error: unknown) => {
        if (!(error instanceof RefusedCommandError)) throw error;
        refusal = error.message;
      }),
    async problem() {
      const found = (await jobs.ask({ op: 'job', job }, READ))['job'] as JsonObject | null;
      return (
        refusal ?? (found?.['attempts'] === 1 && found['runner'] === runner ? null : `${job}: ${JSON.stringify(found)}`)
      );
    },
  };
}

/** Each assignment adds a byte to the job's key. */
function kvRunner(client: RaftClient, job: string): Runner {
  const [kv, key] = [new KvClient(client), Buffer.from(job)];
  return {
    signOn: () => kv.put(key, Buffer.alloc(0), CALL),
    take: () => kv.append(key, Buffer.from('x'), CALL),
    async problem() {
      const times = (await kv.get(key, READ)).found?.value.length ?? 0;
      return times === 1 ? null : `${job}: ${times} times`;
    },
  };
}

/** Kills the leader while writes are in flight. */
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
    // The leader's appends are held back, so that new writes reach only its own disk.
    const held = new Map<string, { readonly atMs: number; readonly lastIndex: number }>();
    const { old, report, inFlight, heldAt } = await recorder.phase('hold', () =>
      stage.waitForPrecondition('writes on the disk of the leader alone', async () => {
        const id = await stage.leader();
        if (!held.has(id)) {
          const atMs = recorder.fault(`appends of ${id} held`);
          await stage.setFaults([id], NO_APPENDS);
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
      await stage.setFaults(others, {});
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
      const isBack = stage.allMatch([old], ({ role }) => role === 'follower');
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

/** Kills and restarts members repeatedly. */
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

/** The core of an upgrade: each member is stopped gracefully and restarted, the leader last. */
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
    // On a busy machine the leader may change by itself, so it need not be the last one to stop.
    let leaderStoppedAt = null as number | null;
    for (const id of order) {
      await recorder.phase(`restart ${id}`, async () => {
        const isLeader = (await stage.leader()) === id;
        const stoppedAt = await stage.kill([id], 'SIGTERM');
        if (isLeader) leaderStoppedAt = stoppedAt;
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
    await stage.leader();
    await stage.acknowledgedAfter(stage.nowMs());
    return {
      leaderLoss: 'graceful',
      election: leaderStoppedAt === null ? null : stage.election(leaderStoppedAt, 'the leader stopped'),
      broken: 'Every member was stopped once, the leader last.',
      done: 'Each was started again and had caught up before the next was stopped.',
      proven: 'Writes continued, and nothing acknowledged was lost.',
    };
  },
};
