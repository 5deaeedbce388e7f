// Decides which rows run together, and on which machine.
import os from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { needsBed, type Row } from './table.ts';

/** More beds would starve each other on two cores. */
export const BEDS_AT_A_TIME = 2;
const ROWS_FOR_A_CORE = 4;
/** One more row starts while at least this many cores have been idle since the last look. */
const IDLE_CORES = 0.4;
const LOOK_MS = 2000;

export interface Machine {
  readonly cores: number;
  readonly idleCores: number;
}

const longestFirst = (rows: readonly Row[]): Row[] => rows.toSorted((a, b) => b.seconds - a.seconds);
const sumSeconds = (rows: readonly Row[]): number => rows.reduce((sum, { seconds }) => sum + seconds, 0);

/**
 * The row to start now, if any. Beds take longest, so their places are always filled, and one other row runs beside
 * them. Most tests of servers wait much of the time, so further rows start while the processor is idle. They do so only
 * if the beds would otherwise finish first, because a long row that starts during a short pause of the beds slows them
 * until it ends.
 */
export function chooseNext(waiting: readonly Row[], running: readonly Row[], machine: Machine): Row | undefined {
  // A row that has not been measured may be the longest.
  const ordered = longestFirst(waiting).toSorted((a, b) => Number(a.seconds > 0) - Number(b.seconds > 0));
  const beds = running.filter(needsBed).length;
  const bed = ordered.find(needsBed);
  if (bed !== undefined && beds < BEDS_AT_A_TIME) return bed;
  const isUnderused = running.length === beds || running.length < machine.cores;
  const hasRoom = machine.idleCores >= IDLE_CORES && running.length < ROWS_FOR_A_CORE * machine.cores;
  const otherSeconds = sumSeconds(waiting.filter((row) => !needsBed(row))) / (running.length - beds);
  const areBedsAhead = sumSeconds(waiting.filter(needsBed)) / BEDS_AT_A_TIME <= otherSeconds;
  return isUnderused || (hasRoom && areBedsAhead) ? ordered.find((row) => !needsBed(row)) : undefined;
}

export async function runOverlapping(rows: readonly Row[], run: (row: Row) => Promise<void>): Promise<void> {
  const waiting = new Set(rows);
  const running = new Map<Row, Promise<unknown>>();
  const cores = os.availableParallelism();
  let look = { atMs: performance.now(), idleMs: readIdleMs() };
  while (waiting.size > 0 || running.size > 0) {
    let idleCores = 0;
    if (performance.now() - look.atMs >= LOOK_MS) {
      const now = { atMs: performance.now(), idleMs: readIdleMs() };
      idleCores = (now.idleMs - look.idleMs) / (now.atMs - look.atMs);
      look = now;
    }
    for (let row; (row = chooseNext([...waiting], [...running.keys()], { cores, idleCores })); idleCores = 0) {
      const started = row;
      waiting.delete(started);
      running.set(
        started,
        run(started).finally(() => running.delete(started)),
      );
    }
    await Promise.race([...running.values(), pause(LOOK_MS)]);
  }
}

function readIdleMs(): number {
  return os.cpus().reduce((sum, { times }) => sum + times.idle, 0);
}

/** Shard `number` of `count`, counted from 1. The shards have every row once, and about equal times. */
export function takeShard(rows: readonly Row[], number: number, count: number): Row[] {
  const shards = Array.from({ length: count }, () => ({ seconds: 0, rows: [] as Row[] }));
  for (const row of [...longestFirst(rows.filter(needsBed)), ...longestFirst(rows.filter((each) => !needsBed(each)))]) {
    const shortest = shards.reduce((best, shard) => (shard.seconds < best.seconds ? shard : best));
    shortest.seconds += Math.max(row.seconds, 1);
    shortest.rows.push(row);
  }
  return shards[number - 1]?.rows ?? [];
}

/** What each command may take on two cores. The rest of CI's 30 minutes goes to the static checks and `npm test`. */
const MINUTES = { ci: 24, release: 120, changed: 20 };
/** The times are measured beside other rows, so only the end of a run leaves a bed or a core idle. */
const USE = 0.9;

/** The most that `estimateSeconds` may give for the rows of a command. */
export function limitSeconds(command: keyof typeof MINUTES): number {
  return MINUTES[command] * 60 * USE;
}

/** The least time that these rows can take on two cores, by their measured times. */
export function estimateSeconds(rows: readonly Row[]): number {
  const onBeds = sumSeconds(rows.filter(needsBed)) / BEDS_AT_A_TIME;
  const onCores = rows.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0) / 2;
  return Math.max(onBeds, onCores, ...rows.map(({ seconds }) => seconds));
}
