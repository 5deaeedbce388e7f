import { randomBytes } from 'node:crypto';
import { createHistogram } from 'node:perf_hooks';
import { UnreachableError } from '../../errors.ts';
import type { Figures, Load } from '../../model/bench-record.ts';
import { type BenchCluster, CALL_MS, type ReadConsistency, START_MS } from '../../live/servers/driver.ts';
import { sleep, waitUntil } from '../../system/wait.ts';
import { numberAfter, readProcFile } from '../../system/proc.ts';

/** A timer fires about a millisecond late, which must not count against the cluster. */
const TIMER_MS = 2;

export interface LoadResult {
  readonly done: number;
  readonly failed: number;
  readonly elapsedMs: number;
  /** The latency of the successful calls. `share` ranges from 0 to 100. */
  percentileMs(share: number): number;
}

/**
 * Makes calls for `durationMs`. With a rate, a call that has to wait for a free client is timed from when it was due.
 * Otherwise a cluster that stalls would look better, because fewer calls are made during the stall.
 */
export async function drive(call: () => Promise<unknown>, { clients, rate, durationMs }: Load): Promise<LoadResult> {
  const microseconds = createHistogram();
  const startedAt = performance.now();
  const endsAt = startedAt + durationMs;
  let [begun, failed] = [0, 0];
  const client = async (): Promise<void> => {
    for (let now = startedAt; now < endsAt; now = performance.now()) {
      const dueAt = rate === null ? now : startedAt + (1000 * begun++) / rate;
      if (dueAt >= endsAt) return;
      if (dueAt > now) await sleep(Math.ceil(dueAt - now));
      const from = Math.min(performance.now(), dueAt + TIMER_MS);
      try {
        await call();
        microseconds.record(Math.max(1, Math.round(1000 * (performance.now() - from))));
      } catch {
        failed += 1;
      }
    }
  };
  await Promise.all(Array.from({ length: clients }, client));
  return {
    done: microseconds.count,
    failed,
    elapsedMs: Math.max(durationMs, performance.now() - startedAt),
    percentileMs: (share) => microseconds.percentile(share) / 1000,
  };
}

/** Makes `count` calls, `clients` at a time, and stops at the first failure. */
async function repeat(count: number, clients: number, call: (number: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const client = async (): Promise<void> => {
    while (next < count) await call(next++);
  };
  await Promise.all(Array.from({ length: clients }, client)).finally(() => (next = count));
}

/** Uses the nearest-rank method. `share` ranges from 0 to 100. */
export function percentile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.max(0, Math.ceil((share * values.length) / 100) - 1)] ?? 0;
}

/** USER_HZ is 100 on every Linux that Node runs on. */
const TICK_US = 10_000;

/** The total CPU time of these processes and all their threads, or null without /proc. */
function processorUs(pids: readonly number[]): number | null {
  const ticks = readForAll(pids, 'stat')?.map((text) => {
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
    return Number(fields[11]) + Number(fields[12]);
  });
  return ticks === undefined ? null : TICK_US * ticks.reduce((sum, own) => sum + own, 0);
}

/** The resident memory of the largest process, including mapped files, or null without /proc. */
function largestMemoryBytes(pids: readonly number[]): number | null {
  const sizes = readForAll(pids, 'status')?.map((text) => numberAfter(text, 'VmRSS:') ?? 0);
  return sizes === undefined ? null : 1024 * Math.max(...sizes);
}

function readForAll(pids: readonly number[], file: string): string[] | null {
  const texts = pids.map((pid) => readProcFile('/proc', String(pid), file));
  return texts.every((text) => text !== null) ? texts : null;
}

/** Keys are reused, so that the size of the state is bounded at any speed. */
const MAX_WRITTEN_BYTES = 256 * 1024 * 1024;
const MAX_WRITTEN_KEYS = 100_000;
const READ_KEYS = 1000;
const MAX_WARM_UP_MS = 4000;
/** The interval between writes while there is no leader. */
const PROBE_MS = 10;
const PROBE_TIMEOUT_MS = 200;
const SNAPSHOT_VALUE_BYTES = 16 * 1024;
const SNAPSHOT_MS = 30 * 60_000;

const benchKey = (number: number): Buffer => Buffer.from(`bench/${String(number).padStart(10, '0')}`);

export async function measureWrites(cluster: BenchCluster, valueBytes: number, load: Load): Promise<Figures> {
  const value = randomBytes(valueBytes);
  const keys = Math.min(MAX_WRITTEN_KEYS, Math.ceil(MAX_WRITTEN_BYTES / valueBytes));
  let next = 0;
  return await underLoad(cluster, load, () => cluster.put(benchKey(next++ % keys), value, CALL_MS));
}

/** A read that does not return the whole value counts as failed. */
export async function measureReads(
  cluster: BenchCluster,
  valueBytes: number,
  consistency: ReadConsistency,
  load: Load,
): Promise<Figures> {
  const keys = Math.min(READ_KEYS, Math.ceil(MAX_WRITTEN_BYTES / valueBytes));
  await fill(cluster, keys, valueBytes);
  let next = 0;
  return await underLoad(cluster, load, async () => {
    if ((await cluster.get(benchKey(next++ % keys), consistency)) !== valueBytes) throw new RangeError('another value');
  });
}

/** Kills the leader `kills` times, and measures the time to the next acknowledged write. */
export async function measureElections(
  cluster: BenchCluster,
  kills: number,
  onKill: (number: number) => void,
): Promise<Figures> {
  const gaps: number[] = [];
  while (gaps.length < kills) {
    await fill(cluster, 10, 1);
    const leader = await waitUntilSettled(cluster);
    onKill(gaps.length + 1);
    const killedAt = performance.now();
    await cluster.kill(leader);
    gaps.push((await firstWrite(cluster)) - killedAt);
    await cluster.restart(leader);
  }
  return { p50Ms: percentile(gaps, 50), p98Ms: percentile(gaps, 98), maxMs: percentile(gaps, 100) };
}

/**
 * Measures how long the leader takes to save its state. A log is trimmed only up to the older of two snapshots, so the
 * second one is timed. The stall is the leader's longest response time during that snapshot.
 */
export async function measureSnapshot(cluster: BenchCluster, stateBytes: number): Promise<Figures> {
  const client = cluster.snapshotClient;
  if (client === null) throw new Error(`${cluster.software} has no snapshot benchmark`);
  await fill(cluster, Math.ceil(stateBytes / SNAPSHOT_VALUE_BYTES), SNAPSHOT_VALUE_BYTES);
  const { member, index } = await client.takeSnapshot({ timeoutMs: SNAPSHOT_MS });
  await fill(cluster, 1, SNAPSHOT_VALUE_BYTES);
  const startedAt = performance.now();
  const ended = new AbortController();
  const taking = client.takeSnapshot({ member, timeoutMs: SNAPSHOT_MS }).finally(() => ended.abort());
  const [, stallMs] = await Promise.all([taking, longestAnswer(client, ended.signal)]);
  const totalMs = performance.now() - startedAt;
  const { firstIndex } = await client.compact({ member, timeoutMs: CALL_MS });
  if (firstIndex <= index)
    throw new UnreachableError(`the log of ${member} was not trimmed: a member lags`, 'Run it on a quieter machine');
  return { totalMs, stallMs, memoryBytes: largestMemoryBytes(cluster.pids) };
}

async function longestAnswer(client: NonNullable<BenchCluster['snapshotClient']>, until: AbortSignal): Promise<number> {
  let longestMs = 0;
  while (!until.aborted) {
    const askedAt = performance.now();
    await client.status({ timeoutMs: START_MS });
    longestMs = Math.max(longestMs, performance.now() - askedAt);
    await sleep(PROBE_MS);
  }
  return longestMs;
}

async function underLoad(cluster: BenchCluster, load: Load, call: () => Promise<unknown>): Promise<Figures> {
  await waitUntilSettled(cluster);
  await drive(call, { clients: 64, rate: null, durationMs: Math.min(MAX_WARM_UP_MS, load.durationMs) });
  const [membersBefore, clientBefore] = [processorUs(cluster.pids), process.cpuUsage()];
  const driven = await drive(call, load);
  const [membersAfter, client] = [processorUs(cluster.pids), process.cpuUsage(clientBefore)];
  const { done, failed, elapsedMs } = driven;
  if (done === 0)
    throw new UnreachableError(
      `${cluster.software} answered none of ${failed} calls`,
      'Try fewer --clients or a smaller --size',
    );
  const membersUs = membersBefore === null || membersAfter === null ? null : membersAfter - membersBefore;
  return {
    perSecond: (1000 * done) / elapsedMs,
    p50Ms: driven.percentileMs(50),
    p99Ms: driven.percentileMs(99),
    maxMs: driven.percentileMs(100),
    failed,
    memberUs: membersUs && membersUs / done / cluster.pids.length,
    memoryBytes: largestMemoryBytes(cluster.pids),
    stallMs: await cluster.eventLoopDelayMs(),
    clientCeiling: (1e6 * done) / (client.user + client.system),
  };
}

async function fill(cluster: BenchCluster, keys: number, valueBytes: number): Promise<void> {
  const value = randomBytes(valueBytes);
  await waitUntilSettled(cluster);
  // It is safe to repeat a write after a change of leader, because it puts the same value.
  await repeat(keys, 32, (number) =>
    waitForCluster('accepts no write', () =>
      cluster.put(benchKey(number), value, CALL_MS).then(
        () => true,
        () => null,
      ),
    ),
  );
  await waitUntilSettled(cluster);
}

/** Returns the time of the first acknowledgement. Attempts overlap, so that a client's own pauses are not measured. */
async function firstWrite(cluster: BenchCluster): Promise<number> {
  let writtenAt: number | null = null;
  const attempts: Promise<unknown>[] = [];
  const at = await waitForCluster('elected no leader', () => {
    attempts.push(
      cluster.put(benchKey(0), Uint8Array.of(0), PROBE_TIMEOUT_MS).then(
        () => (writtenAt ??= performance.now()),
        () => null,
      ),
    );
    return Promise.resolve(writtenAt);
  });
  await Promise.all(attempts);
  return at;
}

function waitUntilSettled(cluster: BenchCluster): Promise<number> {
  return waitForCluster('has not settled on a leader', () => cluster.settledLeader());
}

/** @throws {UnreachableError} When `check` still returns null after the timeout. */
async function waitForCluster<T>(what: string, check: () => Promise<T | null>): Promise<T> {
  const found = await waitUntil(check, { timeoutMs: START_MS, intervalMs: PROBE_MS });
  if (found !== null) return found;
  throw new UnreachableError(
    `the cluster ${what} after ${START_MS / 1000} s`,
    'Run it on a quieter machine, or with fewer --members',
  );
}
