import { JsonClient, type JsonObject, RefusedCommandError } from '../../raft/client/json-client.ts';
import { KvClient } from '../../raft/client/kv-client.ts';
import { RaftClient, type RaftClientOptions } from '../../raft/client/raft-client.ts';
import type { LabConnection } from '../lab/lab-file.ts';

const CALL = { timeoutMs: 30_000 };
const READ = { ...CALL, level: { kind: 'linearizable' } } as const;
const HOUR_MS = 3_600_000;

/** A client that takes one job. */
interface Runner {
  /** Opens its session, so that what the failure meets is the job itself. */
  signOn(): Promise<unknown>;
  take(): Promise<unknown>;
  /** What is wrong with its job in the end; null: it was assigned once. */
  problem(): Promise<string | null>;
}

/**
 * Jobs that clients ask for through a failure, again and again until they know: the other clients of a drill never
 * retry, so that their history can be judged.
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
    this.clients = Array.from(
      { length: count },
      () => new RaftClient({ endpoints, clusterId, tls, dial, name: 'drill', exactlyOnce: true }),
    );
    this.runners = this.clients.map((client, at) =>
      (machine === 'jobs' ? jobRunner : kvRunner)(client, `${prefix}${at}`),
    );
  }

  async signOn(): Promise<void> {
    await Promise.all(this.runners.map((runner) => runner.signOn()));
  }

  /** From now on they are on their way. Call it once. */
  send(): void {
    this.taken = Promise.all(this.runners.map((runner) => runner.take()));
    this.taken.catch(() => undefined); // `audit` throws it
  }

  /** Settles when every job has its answer, with those that were not assigned exactly once. */
  async audit(): Promise<string[]> {
    await this.taken;
    return (await Promise.all(this.runners.map((runner) => runner.problem()))).filter((problem) => problem !== null);
  }

  [Symbol.dispose](): void {
    for (const client of this.clients) client.close();
  }
}

/** A repeat that took effect again would find its own job taken, and be refused. */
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
