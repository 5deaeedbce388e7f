// Two equal runs on one cluster with default settings. Every member takes a snapshot in the second, and none in the first.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { type BenchCluster, CALL_MS, START_MS } from '../../../src/engine/live/servers/driver.ts';
import type { Figures, Load } from '../../../src/engine/model/bench-record.ts';
import { waitUntil } from '../../../src/engine/system/wait.ts';
import { drive } from '../../../src/engine/workflows/bench/measures.ts';
import { attribute, type Span, type TimedWrite } from './layers.ts';

export const VALUE_BYTES = 256;
export const STEADY = { clients: 64, rate: 1000 };
const KEYS = 55_000;
/** Both products take a snapshot after 100,000 entries. The first member of the engine does so after 93,334. */
const SECOND_RUN_BEGINS = 92_800;
const RUN_MS = 10_000;
const SETTLE_MS = 2000;

/** Returns a call that writes the keys in turn. */
export function writerTo(cluster: BenchCluster): () => Promise<unknown> {
  const value = randomBytes(VALUE_BYTES);
  let next = 0;
  return () => cluster.put(Buffer.from(`bench/${String(next++ % KEYS).padStart(10, '0')}`), value, CALL_MS);
}

export async function measure(put: () => Promise<unknown>, load: Load): Promise<Figures> {
  const run = await drive(put, load);
  return {
    perSecond: (1000 * run.done) / run.elapsedMs,
    p50Ms: run.percentileMs(50),
    p99Ms: run.percentileMs(99),
    maxMs: run.percentileMs(100),
    failed: run.failed,
  };
}

export type Run = Figures & { readonly writes?: readonly TimedWrite[] };

export async function measureAroundSnapshot(
  cluster: BenchCluster,
  directory: string,
): Promise<[without: Run, within: Run]> {
  const put = writerTo(cluster);
  const settle = async (): Promise<void> =>
    assert.notEqual(await waitUntil(() => cluster.settledLeader(), { timeoutMs: START_MS, intervalMs: 20 }), null);
  const fill = async (count: number): Promise<void> => {
    let left = count;
    const client = async (): Promise<void> => {
      while (left-- > 0) await put();
    };
    await Promise.all(Array.from({ length: 256 }, client));
    await settle();
  };
  const snapshots = (): string[] =>
    fs.readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.snap'));
  const run = async (membersWithSnapshot: number): Promise<Run> => {
    const before = snapshots();
    const writes: Span[] = [];
    const timedPut = async (): Promise<void> => {
      const from = performance.timeOrigin + performance.now();
      await put();
      writes.push([from, performance.timeOrigin + performance.now()]);
    };
    const figures = await measure(timedPut, { ...STEADY, durationMs: RUN_MS });
    const files = snapshots().flatMap((name) => (before.includes(name) ? [] : path.join(directory, name)));
    const members = new Set(files.map((file) => path.dirname(file)));
    assert.equal(members.size, membersWithSnapshot, `${members.size} members of ${cluster.software} took a snapshot`);
    return { ...figures, writes: attribute(writes, files) };
  };

  await settle();
  const { snapshotClient } = cluster;
  if (snapshotClient !== null) {
    // The engine trims its log only from its second snapshot on, and that has to be measured too.
    await fill(KEYS);
    const { members } = await snapshotClient.status({ timeoutMs: CALL_MS });
    await Promise.all(members.map(({ id }) => snapshotClient.takeSnapshot({ member: id, timeoutMs: START_MS })));
  }
  await fill(SECOND_RUN_BEGINS - (STEADY.rate * (SETTLE_MS + RUN_MS)) / 1000);
  await drive(put, { ...STEADY, durationMs: SETTLE_MS });
  return [await run(0), await run(cluster.pids.length)];
}
