import fs from 'node:fs';
import path from 'node:path';
import { type DoctorCheck, good, notKnown, warning, wrong } from '../check.ts';
import type { RaftTiming } from './timing.ts';

/** How long writes took until the disk had them. */
export interface SyncTimes {
  readonly writes: number;
  readonly medianMs: number;
  readonly p99Ms: number;
}

/** A write-ahead log grows by records of about this size: etcd's advice for measuring takes the same. */
const RECORD_BYTES = 2300;
const MAX_WRITES = 100;
const MAX_MS = 1000;
/** File systems that do less for a file without a name, so that the time would be too short. */
const NEEDS_NAME: ReadonlySet<string> = new Set(['btrfs', 'f2fs']);
const SIGNALS = ['SIGTERM', 'SIGHUP', 'SIGINT'] as const;

/**
 * Measures a hundred small writes, each followed by fdatasync, or as many as fit in a second. They go to a file of their
 * own in `directory`, which has lost its name before the first write: whatever happens, nothing stays.
 * @throws {NodeJS.ErrnoException} Where no file can be made or written.
 */
export async function measureSyncs(directory: string, fileSystem: string | null = null): Promise<SyncTimes> {
  const file = path.join(directory, `.raft-inspector-${process.pid}.tmp`);
  const keepsName = fileSystem !== null && NEEDS_NAME.has(fileSystem);
  // Where it has to keep its name, a signal waits until it is removed.
  const held: NodeJS.Signals[] = [];
  const hold = (signal: NodeJS.Signals): void => void held.push(signal);
  if (keepsName) for (const signal of SIGNALS) process.on(signal, hold);
  const fd = fs.openSync(file, fs.constants.O_WRONLY | fs.constants.O_CREAT | fs.constants.O_EXCL, 0o600);
  try {
    if (!keepsName) fs.unlinkSync(file);
    return timesOf(fd);
  } finally {
    fs.closeSync(fd);
    if (keepsName) fs.rmSync(file, { force: true });
    await new Promise(setImmediate); // signals are told only now
    for (const signal of SIGNALS) process.off(signal, hold);
    for (const signal of held) process.kill(process.pid, signal);
  }
}

function timesOf(fd: number): SyncTimes {
  const record = Buffer.alloc(RECORD_BYTES, 1);
  const times: number[] = [];
  const endsAt = performance.now() + MAX_MS;
  do {
    const startedAt = performance.now();
    fs.writeSync(fd, record);
    fs.fdatasyncSync(fd);
    times.push(performance.now() - startedAt);
  } while (times.length < MAX_WRITES && performance.now() < endsAt);
  const sorted = times.toSorted((a, b) => a - b);
  const at = (share: number): number => sorted[Math.ceil(share * sorted.length) - 1] ?? 0;
  return { writes: sorted.length, medianMs: at(0.5), p99Ms: at(0.99) };
}

/** What the times mean for a leader that has to write before it is believed. */
export function judgeSyncs(measured: SyncTimes | string, timing: RaftTiming): DoctorCheck {
  const name = 'fsync';
  if (typeof measured === 'string') return notKnown(name, measured);
  const { p99Ms, medianMs, writes } = measured;
  const seen = `99 % of ${writes} writes within ${inMs(p99Ms)}, half within ${inMs(medianMs)}`;
  const { wantedSyncMs, worstSyncMs, heartbeatMs, electionMs } = timing;
  if (p99Ms <= wantedSyncMs) return good(name, `${seen}; at most ${wantedSyncMs} ms is advised`);
  const faster = 'Give the write-ahead log a faster disk, and no other program on it';
  const needed = Math.ceil((p99Ms * 1.5) / 50) * 50;
  const fix =
    heartbeatMs === null || p99Ms <= heartbeatMs
      ? faster
      : `${faster}. Until then: heartbeat ${needed} ms, election timeout ${needed * 10} ms, on all members`;
  if (p99Ms <= worstSyncMs) return warning(name, `${seen}; at most ${wantedSyncMs} ms is advised`, fix);
  const means =
    heartbeatMs === null
      ? 'every write waits that long'
      : `heartbeats, every ${heartbeatMs} ms, come late, and after ${electionMs} ms another leader is elected`;
  return wrong(name, `${seen}: ${means}`, fix);
}

function inMs(ms: number): string {
  return `${ms < 20 ? ms.toFixed(1) : Math.round(ms)} ms`;
}
