import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { InspectorError, RefusedError, UnreachableError, UsageError } from '../../errors.ts';
import { giveOrder } from './control.ts';
import { createLab, type LabPlan } from './create.ts';
import { labDown, leftovers } from './down.ts';
import { isLab, isLabRunning, labConnection, labPaths, readLabFile } from './lab-file.ts';
import type { LabStatus } from './orders.ts';
import { probeWrite } from './probe.ts';
import { commandText } from '../../model/command.ts';

const POLL_MS = 20;
/** How often a new lab is made when its ports are taken meanwhile. */
const ATTEMPTS = 3;

export interface UpOptions extends Partial<LabPlan> {
  readonly dir: string;
  /** How to run the tool: `[node, run.js]`. */
  readonly program: readonly [file: string, ...args: string[]];
  /** Script of the supervisor's process. */
  readonly supervisor: string;
  readonly lifetimeMs: number;
  readonly timeoutMs: number;
  /** Ends the waiting as soon as the lab can be told to end. */
  readonly signal?: AbortSignal | undefined;
  /** Called as each part of the work begins. */
  readonly onProgress?: ((part: string) => void) | undefined;
}

/** What `lab up` did: made a lab, started one that was there, or found it running. */
export interface UpResult {
  readonly outcome: 'created' | 'started' | 'already-up';
  readonly readyMs: number;
  readonly status: LabStatus;
}

/**
 * Makes or restarts the practice cluster in `dir` and waits until it has a leader and has accepted a write.
 * @throws {UsageError} When it exists with another number of members or another state machine.
 * @throws {UnreachableError} When it is not ready by the deadline; it goes on starting.
 */
export async function labUp(options: UpOptions): Promise<UpResult> {
  const { dir } = options;
  const began = performance.now();
  const readyMs = (): number => Math.round(performance.now() - began);
  let outcome: UpResult['outcome'] = 'created';
  if (isLab(dir)) {
    const lab = readLabFile(dir);
    checkSame(options, lab.members.filter((member) => member.origin === 'initial').length, lab.machine, lab.timing);
    outcome = isLabRunning(dir) ? 'already-up' : 'started';
    if (outcome === 'started') refuseLeftovers(dir);
  } else {
    options.onProgress?.('making certificates and configurations');
    await create(options);
  }
  for (let attempt = 1; ; attempt += 1) {
    if (outcome !== 'already-up') {
      options.onProgress?.('starting the members');
      startSupervisor(options);
    }
    try {
      const status = await untilReady(options, began + options.timeoutMs, outcome);
      return { outcome, readyMs: readyMs(), status };
    } catch (error) {
      if (!(error instanceof PortTakenError) || attempt === ATTEMPTS) throw error;
      options.onProgress?.(`${error.message}: trying again with other ports`);
      await labDown(dir, 'purge');
      await create(options);
    }
  }
}

/** Another program took the port of a new member between its choice and its use. */
class PortTakenError extends UnreachableError {}

async function create({ dir, nodes, machine, timing, snapshotEntries, clusterId }: UpOptions): Promise<void> {
  try {
    await createLab(dir, {
      nodes: nodes ?? 3,
      machine: machine ?? 'kv',
      timing: timing ?? 'fast',
      snapshotEntries,
      clusterId,
    });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (error instanceof InspectorError || typeof code !== 'string') throw error;
    throw new UsageError(
      `${dir} cannot be used (${code})`,
      'Name a directory that you can create and write to: --dir',
      { cause: error },
    );
  }
}

function refuseLeftovers(dir: string): void {
  const pids = leftovers(dir);
  if (pids.length > 0)
    throw new RefusedError(
      'lab-leftovers',
      `members of an earlier run are still there: processes ${pids.join(', ')}`,
      `End them first: ${commandText('lab down', [], { dir })}`,
    );
}

function checkSame(options: UpOptions, nodes: number, machine: string, timing: string): void {
  const differs = [
    { flag: '--members', asked: options.nodes, is: nodes },
    { flag: '--machine', asked: options.machine, is: machine },
    { flag: '--timing', asked: options.timing, is: timing },
  ].find(({ asked, is }) => asked !== undefined && asked !== is);
  if (differs !== undefined)
    throw new UsageError(
      `${options.dir} holds a lab made with ${differs.flag} ${differs.is}, not ${differs.asked}`,
      'Leave the flag out, or name another directory with --dir',
    );
}

/** The supervisor outlives this process and its terminal. */
function startSupervisor({ dir, program, supervisor, lifetimeMs }: UpOptions): void {
  const log = fs.openSync(labPaths.log(dir, 'supervisor'), 'a', 0o600);
  const child = spawn(process.execPath, [supervisor, path.resolve(dir), String(lifetimeMs), ...program], {
    detached: true,
    stdio: ['ignore', log, log],
  });
  fs.closeSync(log);
  child.unref();
}

async function untilReady(
  { dir, signal, onProgress }: UpOptions,
  deadline: number,
  outcome: UpResult['outcome'],
): Promise<LabStatus> {
  let last: LabStatus | null = null;
  let problem = 'its supervisor has not started';
  while (performance.now() < deadline) {
    try {
      if (isLabRunning(dir)) signal?.throwIfAborted();
      const status = await giveOrder(dir, { kind: 'status' }, 2000);
      if (last === null) onProgress?.('waiting for a leader and a first write');
      last = status;
      problem = describe(status);
      if (isSettled(status) && (outcome !== 'created' || takenIn(status) === undefined)) {
        await probeWrite(labConnection(dir, readLabFile(dir)), Math.max(200, deadline - performance.now()));
        return await giveOrder(dir, { kind: 'status' }, 2000);
      }
    } catch (error) {
      if (!isPassing(error)) throw error;
    }
    const taken = outcome === 'created' && last !== null ? takenIn(last) : undefined;
    if (taken !== undefined)
      throw new PortTakenError(`the port of ${taken.id} was taken`, 'Run it again: it chooses other ports');
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  const failed = last?.members.find((member) => member.ended?.error);
  const why = failed?.ended?.error
    ? `; ${failed.id}: ${failed.ended.error.message}`
    : last === null
      ? lastWords(dir)
      : '';
  throw new UnreachableError(
    `the lab is not ready: ${problem}${why}`,
    `Look at it: ${commandText('lab status', [], { dir })}; logs are in ${path.join(dir, 'log')}`,
  );
}

/** A member that did not start because another program listens on its port. */
function takenIn({ members }: LabStatus): LabStatus['members'][number] | undefined {
  return members.find(({ ended }) => ended?.error?.rule === 'address-in-use');
}

/** The end of the supervisor's log, when it never answered. */
function lastWords(dir: string): string {
  try {
    const words = fs.readFileSync(labPaths.log(dir, 'supervisor'), 'utf8').slice(-2000).trim();
    return words === '' ? '' : `: ${words}`;
  } catch {
    return '';
  }
}

/**
 * A quorum of the lab's members knows one leader. Members that were down before may have failed: a lab is for such
 * things.
 */
function isSettled(status: LabStatus): boolean {
  const starting = status.members.some((member) => member.state === 'starting');
  const present = status.members.filter((member) => member.generation === status.generation);
  // The initial members are voters, a recovered one was the only voter; of those that joined this is not known here.
  const voters = present.filter((member) => member.origin !== 'joined').length;
  const following = present.filter((member) => member.leader !== null && member.leader === status.leader).length;
  return !starting && status.leader !== null && following > voters / 2;
}

function describe(status: LabStatus): string {
  if (status.leader === null)
    return `no leader yet (${status.members.map((member) => `${member.id} ${member.state}`).join(', ')})`;
  return `${status.leader} leads but has not accepted a write yet`;
}

function isPassing(error: unknown): boolean {
  return error instanceof UnreachableError || (error instanceof RefusedError && error.rule === 'lab-down');
}
