import fs from 'node:fs';
import path from 'node:path';
import { waitUntil } from '../../system/wait.ts';
import { giveOrder } from './control.ts';
import { isAlive, isLabRunning, labPaths, readLabFile, stoppedStatus, writeLabFile } from './lab-file.ts';
import type { LabStatus } from './orders.ts';

const EXIT_TIMEOUT_MS = 15_000;

/** Stops the practice cluster in `dir`, and with `purge` removes the directory. Returns the status it had before. */
export async function labDown(
  dir: string,
  purge: 'purge' | 'keep',
): Promise<{ readonly before: LabStatus; readonly wasRunning: boolean; readonly isPurged: boolean }> {
  const lab = readLabFile(dir);
  const { supervisor } = lab;
  let before = stoppedStatus(dir, lab);
  const wasRunning = supervisor !== null;
  if (supervisor !== null && isLabRunning(dir)) {
    before = await giveOrder(dir, { kind: 'down' });
    await waitUntilExited([supervisor.pid]);
  } else if (supervisor !== null) {
    const left = leftovers(dir);
    for (const pid of left) process.kill(pid, 'SIGKILL');
    await waitUntilExited(left);
    writeLabFile(dir, { ...lab, supervisor: null, members: lab.members.map((member) => ({ ...member, pid: null })) });
  }
  if (purge === 'purge') fs.rmSync(dir, { recursive: true, force: true });
  return { before, wasRunning, isPurged: purge === 'purge' };
}

async function waitUntilExited(pids: readonly number[]): Promise<void> {
  if (await waitUntil(() => !pids.some(isAlive), { timeoutMs: EXIT_TIMEOUT_MS, intervalMs: 10 })) return;
  throw new Error(`processes ${pids.filter(isAlive).join(', ')} do not end`);
}

/** Finds members that outlived their supervisor, because they were paused when it was killed. */
export function leftovers(dir: string): number[] {
  return readLabFile(dir)
    .members.filter(
      ({ id, pid }) =>
        pid !== null && isAlive(pid) && readCommandLine(pid).includes(labPaths.config(path.resolve(dir), id)),
    )
    .map(({ pid }) => pid as number);
}

function readCommandLine(pid: number): string {
  try {
    return fs.readFileSync(`/proc/${pid}/cmdline`, 'utf8');
  } catch {
    return '';
  }
}
