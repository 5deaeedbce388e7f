import { randomBytes } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import { UnreachableError } from '../../errors.ts';
import type { Figures } from '../../model/bench-record.ts';
import { type BenchCluster, CALL_MS, type ReadConsistency, START_MS } from '../../live/servers/bench-cluster.ts';
import { drive, type Load, percentile, repeat } from './load.ts';
import { largestMemoryBytes, processorUs } from './process-use.ts';

/** Keys are used in turn, so that the state has a bound whatever the speed. */
const MAX_WRITTEN_BYTES = 256 * 1024 * 1024;
const MAX_WRITTEN_KEYS = 100_000;
const READ_KEYS = 1000;
const MAX_WARM_UP_MS = 4000;
/** While there is no leader, a write is begun this often. */
const PROBE_MS = 10;
const PROBE_TIMEOUT_MS = 200;
const SNAPSHOT_VALUE_BYTES = 16 * 1024;
const SNAPSHOT_MS = 30 * 60_000;

const keyOf = (number: number): Buffer => Buffer.from(`bench/${String(number).padStart(10, '0')}`);

export async function measureWrites(cluster: BenchCluster, valueBytes: number, load: Load): Promise<Figures> {
  const value = randomBytes(valueBytes);
  const keys = Math.min(MAX_WRITTEN_KEYS, Math.ceil(MAX_WRITTEN_BYTES / valueBytes));
  let next = 0;
  return await underLoad(cluster, load, () => cluster.put(keyOf(next++ % keys), value, CALL_MS));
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
    if ((await cluster.get(keyOf(next++ % keys), consistency)) !== valueBytes) throw new RangeError('another value');
  });
}

/** From the SIGKILL of the leader to the next acknowledged write, `kills` times. */
export async function measureElections(
  cluster: BenchCluster,
  kills: number,
  onKill: (number: number) => void,
): Promise<Figures> {
  const gaps: number[] = [];
  while (gaps.length < kills) {
    await fill(cluster, 10, 1);
    const leader = await settled(cluster);
    onKill(gaps.length + 1);
    const killedAt = performance.now();
    await cluster.kill(leader);
    gaps.push((await firstWrite(cluster)) - killedAt);
    await cluster.restart(leader);
  }
  return { p50Ms: percentile(gaps, 50), p98Ms: percentile(gaps, 98), maxMs: percentile(gaps, 100) };
}

/**
 * The leader saves its state and trims its log. A log is trimmed only up to the older of two snapshots, so the second
 * one is timed. The stall is the longest time that the leader took to answer meanwhile.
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
    await setTimeout(PROBE_MS);
  }
  return longestMs;
}

async function underLoad(cluster: BenchCluster, load: Load, call: () => Promise<unknown>): Promise<Figures> {
  await settled(cluster);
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
  await settled(cluster);
  // A write whose leader changed may be made again here: it puts the same value.
  await repeat(keys, 32, (number) =>
    patiently('takes no write', () =>
      cluster.put(keyOf(number), value, CALL_MS).then(
        () => true,
        () => null,
      ),
    ),
  );
  await settled(cluster);
}

/** When a write was first acknowledged. Attempts overlap, so that no client's pause is taken for the cluster's. */
async function firstWrite(cluster: BenchCluster): Promise<number> {
  let writtenAt: number | null = null;
  const attempts: Promise<unknown>[] = [];
  const at = await patiently('elected no leader', () => {
    attempts.push(
      cluster.put(keyOf(0), Uint8Array.of(0), PROBE_TIMEOUT_MS).then(
        () => (writtenAt ??= performance.now()),
        () => null,
      ),
    );
    return Promise.resolve(writtenAt);
  });
  await Promise.all(attempts);
  return at;
}

function settled(cluster: BenchCluster): Promise<number> {
  return patiently('has not settled on a leader', () => cluster.settledLeader());
}

/** @throws {UnreachableError} When `look` gives null for too long. */
async function patiently<T>(what: string, look: () => Promise<T | null>): Promise<T> {
  const endsAt = performance.now() + START_MS;
  while (performance.now() < endsAt) {
    const found = await look();
    if (found !== null) return found;
    await setTimeout(PROBE_MS);
  }
  throw new UnreachableError(
    `the cluster ${what} after ${START_MS / 1000} s`,
    'Run it on a quieter machine, or with fewer --members',
  );
}
