// Reads what Linux has counted for a process, with all its threads. The sources are the same for every product.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { text } from 'node:stream/consumers';
import { numberAfter } from '../../../src/engine/system/proc.ts';
import { sleep } from '../../../src/engine/system/wait.ts';

export type Counts = Record<string, number>;

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** The totals since the process began. A small message is one TCP segment, and a bare acknowledgement is not counted. */
export function readTotals(pid: number): Counts {
  const threads = fs.readdirSync(`/proc/${pid}/task`);
  const ofThreads = (file: string): string[] =>
    threads.map((thread) => fs.readFileSync(`/proc/${pid}/task/${thread}/${file}`, 'utf8'));
  const sockets = execFileSync('ss', ['--tcp', '--info', '--processes', '--numeric', '--oneline'], { encoding: 'utf8' })
    .split('\n')
    .filter((line) => line.includes(`pid=${pid},`));
  const ofSockets = (name: string): number =>
    sum(sockets.map((line) => numberAfter(line.replaceAll(' ', '\n'), `${name}:`) ?? 0));
  return {
    'messages sent': ofSockets('data_segs_out'),
    'messages received': ofSockets('data_segs_in'),
    'wake-ups': sum(ofThreads('status').map((status) => numberAfter(status, 'voluntary_ctxt_switches:') ?? 0)),
    'processor time, us': sum(ofThreads('schedstat').map((times) => Number.parseInt(times) / 1000)),
  };
}

const ALL_CALLS = 'raw_syscalls:sys_enter';
const KINDS_OF_CALLS = {
  'of them, reads': ['read', 'readv', 'recvfrom', 'recvmsg'],
  'writes and syncs': ['write', 'writev', 'sendto', 'sendmsg', 'pwrite64', 'pwritev', 'fsync', 'fdatasync'],
  'polls for events': ['epoll_pwait'],
  'waits for threads': ['futex', 'nanosleep', 'sched_yield'],
};
const toEvent = (call: string): string => `syscalls:sys_enter_${call}`;
/** `perf` has no signal that it has begun to count. */
const ATTACH_MS = 1000;

/** Counts system calls until the returned function is called. Unlike strace, perf hardly changes what a process does. */
export async function countSystemCalls(pid: number): Promise<() => Promise<Counts>> {
  const events = [ALL_CALLS, ...Object.values(KINDS_OF_CALLS).flat().map(toEvent)];
  const perf = spawn('perf', ['stat', '-x,', '-e', events.join(), '-p', String(pid)], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const output = text(perf.stderr);
  await once(perf, 'spawn');
  await sleep(ATTACH_MS);
  return async () => {
    perf.kill('SIGINT');
    const rows = (await output).split('\n').map((line) => line.split(','));
    const count = (event: string): number => Number(rows.find((row) => row[2] === event)?.[0]);
    if (!(count(ALL_CALLS) > 0)) throw new Error(`perf has counted nothing, and needs root: ${await output}`);
    const kinds = Object.entries(KINDS_OF_CALLS).map(([kind, calls]) => [kind, sum(calls.map(toEvent).map(count))]);
    return { 'system calls': count(ALL_CALLS), ...Object.fromEntries(kinds) };
  };
}
