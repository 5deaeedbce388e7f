import fs from 'node:fs';
import path from 'node:path';
import { giveOrder } from './control.ts';
import {
  isAlive,
  isLabRunning,
  labAddress,
  labDataDir,
  labHttp,
  type LabFile,
  labPaths,
  readLabFile,
  writeLabFile,
} from './lab-file.ts';
import type { LabMemberStatus, LabStatus } from './orders.ts';

const GONE_TIMEOUT_MS = 15_000;

/** Ends the practice cluster in `dir`; `purge` removes the directory, else its data stay. Gives what it was before. */
export async function labDown(
  dir: string,
  purge: 'purge' | 'keep',
): Promise<{ readonly before: LabStatus; readonly wasRunning: boolean; readonly isPurged: boolean }> {
  const { supervisor } = readLabFile(dir);
  let before = stoppedStatus(dir);
  const wasRunning = supervisor !== null;
  if (supervisor !== null && isLabRunning(dir)) {
    before = await giveOrder(dir, { kind: 'down' });
    await untilGone([supervisor.pid]);
  } else if (supervisor !== null) {
    const left = leftovers(dir);
    for (const pid of left) process.kill(pid, 'SIGKILL');
    await untilGone(left);
    writeLabFile(dir, { ...withoutProcesses(readLabFile(dir)), supervisor: null });
  }
  if (purge === 'purge') fs.rmSync(dir, { recursive: true, force: true });
  return { before, wasRunning, isPurged: purge === 'purge' };
}

/** What can be said of a lab that does not run. */
export function stoppedStatus(dir: string): LabStatus {
  const lab = readLabFile(dir);
  const unknown = {
    role: null,
    term: null,
    leader: null,
    commitIndex: null,
    appliedIndex: null,
    firstIndex: null,
    lastIndex: null,
    stateHash: null,
    eventLoopDelayMs: null,
  };
  const members: LabMemberStatus[] = lab.members.map((member) => ({
    id: member.id,
    name: member.name,
    address: labAddress(member),
    ...labHttp(member),
    dataDir: labDataDir(dir, member),
    generation: member.generation ?? 1,
    origin: member.origin,
    pid: null,
    state: 'stopped',
    ended: null,
    ...unknown,
    faults: [],
  }));
  return {
    dir,
    clusterId: lab.clusterId,
    machine: lab.machine,
    timing: lab.timing,
    generation: lab.generation ?? 1,
    isRunning: false,
    supervisor: null,
    leader: null,
    members,
    links: [],
  };
}

function withoutProcesses(lab: LabFile): LabFile {
  return { ...lab, members: lab.members.map((member) => ({ ...member, pid: null })) };
}

async function untilGone(pids: readonly number[]): Promise<void> {
  const deadline = performance.now() + GONE_TIMEOUT_MS;
  while (pids.some(isAlive)) {
    if (performance.now() > deadline) throw new Error(`processes ${pids.filter(isAlive).join(', ')} do not end`);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

/** Members whose supervisor was killed while they were paused could not hear of it. */
export function leftovers(dir: string): number[] {
  return readLabFile(dir)
    .members.filter(
      ({ id, pid }) =>
        pid !== null && isAlive(pid) && commandLineOf(pid).includes(labPaths.config(path.resolve(dir), id)),
    )
    .map(({ pid }) => pid as number);
}

function commandLineOf(pid: number): string {
  try {
    return fs.readFileSync(`/proc/${pid}/cmdline`, 'utf8');
  } catch {
    return '';
  }
}
