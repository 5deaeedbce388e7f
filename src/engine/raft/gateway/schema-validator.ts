import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { HttpError } from './http-server.ts';
import type { SchemaJob, Verdict } from './schema-worker.ts';

declare const __RAFT_INSPECTOR_SCHEMA_WORKER__: string | undefined;

const QUICK_MS = 200;
const LIMIT_MS = 5000;
const HEAP_MIB = 128;
const MAX_SLOW_JOBS = 4;
const MAX_WAITING_CHARACTERS = 64 * 1024 * 1024;

/**
 * Validates off the event loop. Every job gets a short try on one thread, and starts again on a second one if that is
 * not enough, so that ordinary values do not wait for costly ones. Each thread starts with its first job.
 */
export class SchemaValidator {
  private readonly quick = new SchemaThread(QUICK_MS, Infinity);
  private readonly slow = new SchemaThread(LIMIT_MS, MAX_SLOW_JOBS);

  /** Without a value, it checks only that the schema can be used. @throws {HttpError} */
  async check(schema: unknown, value?: unknown): Promise<void> {
    const job = { schema: JSON.stringify(schema), value: value === undefined ? null : JSON.stringify(value) };
    let verdict = await this.quick.judge(job);
    if (verdict.kind === 'too-costly') verdict = await this.slow.judge(job);
    if (verdict.kind === 'invalid') throw new HttpError(400, verdict.problem);
    if (verdict.kind === 'unusable') throw new HttpError(400, `the schema cannot be used: ${verdict.problem}`);
    if (verdict.kind === 'too-costly')
      throw new HttpError(
        422,
        `validation needs more than ${LIMIT_MS / 1000} s or ${HEAP_MIB} MiB: simplify the schema or the value`,
      );
  }

  async close(): Promise<void> {
    await Promise.all([this.quick.close(), this.slow.close()]);
  }
}

/** Runs one job at a time, so that a thread that runs out of memory takes no other job with it. */
class SchemaThread {
  private worker: Worker | null = null;
  private last: Promise<unknown> = Promise.resolve();
  private readonly closing = new AbortController();
  private jobs = 0;
  private characters = 0;

  constructor(
    private readonly limitMs: number,
    private readonly maxJobs: number,
  ) {}

  async judge(job: Omit<SchemaJob, 'limitMs'>): Promise<Verdict> {
    const characters = job.schema.length + (job.value?.length ?? 0);
    if (this.jobs >= this.maxJobs || this.characters + characters > MAX_WAITING_CHARACTERS)
      throw new HttpError(503, 'too many costly values are waiting for validation: try again later');
    this.jobs += 1;
    this.characters += characters;
    const verdict = this.last.then(() => this.run({ ...job, limitMs: this.limitMs }));
    await (this.last = verdict.catch(() => undefined));
    this.jobs -= 1;
    this.characters -= characters;
    return await verdict;
  }

  async close(): Promise<void> {
    this.closing.abort();
    await this.worker?.terminate();
  }

  private async run(job: SchemaJob): Promise<Verdict> {
    const { signal } = this.closing;
    try {
      signal.throwIfAborted();
      this.worker ??= startWorker().on('error', () => (this.worker = null));
      this.worker.postMessage(job);
      const [verdict] = (await once(this.worker, 'message', { signal })) as [Verdict];
      return verdict;
    } catch (error) {
      if (signal.aborted) throw new HttpError(503, 'the member is stopping');
      if ((error as NodeJS.ErrnoException).code === 'ERR_WORKER_OUT_OF_MEMORY') return { kind: 'too-costly' };
      throw error;
    }
  }
}

function startWorker(): Worker {
  // Only the tests run without a build, and they load TypeScript through tsx.
  const source =
    typeof __RAFT_INSPECTOR_SCHEMA_WORKER__ === 'string'
      ? __RAFT_INSPECTOR_SCHEMA_WORKER__
      : `const load = require('node:module').createRequire(${JSON.stringify(import.meta.url)});
         load('tsx/cjs');
         load('./schema-worker.ts');`;
  // The options and preloaded modules of an embedding service are not meant for this thread.
  return new Worker(source, {
    eval: true,
    execArgv: [],
    env: {},
    resourceLimits: { maxOldGenerationSizeMb: HEAP_MIB },
  });
}
