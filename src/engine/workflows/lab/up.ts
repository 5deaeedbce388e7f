import fs from 'node:fs';
import path from 'node:path';
import { InspectorError, RefusedError, UnreachableError, UsageError } from '../../errors.ts';
import { startDetached } from '../../system/process.ts';
import { waitUntil } from '../../system/wait.ts';
import { giveOrder, labDown, leftovers } from './control.ts';
import { createLab, type LabPlan } from './create.ts';
import {
  isLab,
  isLabRunning,
  labConnection,
  labPaths,
  readLabFile,
  type LabConnection,
  type LabFile,
} from './lab-file.ts';
import type { LabStatus } from './orders.ts';
import { commandText } from '../../model/command.ts';
import { encodeJson } from '../../raft/client/json-client.ts';
import { RaftClient } from '../../raft/client/raft-client.ts';
import { encodeKvCommand } from '../../raft/native/kv-messages.ts';
import { orElse } from '../../system/or-else.ts';
import type { SupervisorOptions } from './supervisor.ts';

/** This key never exists, so deleting it is a write that leaves nothing behind. */
const PROBE_KEY = 'raft-inspector/lab/probe';

/**
 * Sends one write to the practice cluster, as its clients will.
 * @throws {UnreachableError} When the write is not accepted within `timeoutMs`.
 */
async function probeWrite({ endpoints, tls, clusterId }: LabConnection, timeoutMs: number): Promise<void> {
  const client = new RaftClient({ endpoints, tls, clusterId, name: 'lab' });
  try {
    const { machine = 'kv' } = await client.status({ timeoutMs });
    await client.propose(encodeProbe(machine), { timeoutMs });
  } catch (error) {
    throw new UnreachableError(
      `no write was accepted: ${(error as Error).message}`,
      `Check its state: ${commandText('lab status')}`,
      { cause: error },
    );
  } finally {
    client.close();
  }
}

function encodeProbe(machine: string): Uint8Array {
  if (machine === 'jobs') return encodeJson({ op: 'remove', job: PROBE_KEY });
  if (machine === 'config') return encodeJson({ op: 'delete', key: PROBE_KEY });
  if (machine === 'registry') return encodeJson({ op: 'deregister', id: PROBE_KEY });
  return encodeKvCommand({ op: 'delete', key: Buffer.from(PROBE_KEY) });
}

/** How many times a new lab is created if other programs take its ports in the meantime. */
const ATTEMPTS = 3;

type Defaultable<T> = { readonly [Key in keyof T]?: T[Key] | undefined };

export interface UpOptions extends Defaultable<LabPlan>, SupervisorOptions {
  /** The script that the supervisor's process runs. */
  readonly supervisor: string;
  readonly timeoutMs: number;
  /** Stops the wait as soon as the supervisor is running and can be ordered to shut down. */
  readonly signal?: AbortSignal | undefined;
  /** Called as each part of the work begins. */
  readonly onProgress?: ((part: string) => void) | undefined;
}

/** Whether `lab up` created a lab, started an existing one, or found it running. */
export interface UpResult {
  readonly outcome: 'created' | 'started' | 'already-up';
  readonly readyMs: number;
  readonly status: LabStatus;
}

/**
 * Creates or restarts the practice cluster in `dir`, and waits until it has a leader and has accepted a write.
 * @throws {UsageError} When the existing lab has another number of members, state machine or timing.
 * @throws {UnreachableError} When it is not ready within the timeout. It continues to start in the background.
 */
export async function labUp(options: UpOptions): Promise<UpResult> {
  const { dir } = options;
  const began = performance.now();
  let outcome: UpResult['outcome'] = 'created';
  if (isLab(dir)) {
    checkSame(options, readLabFile(dir));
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
      const status = await waitUntilReady(options, began + options.timeoutMs, outcome);
      return { outcome, readyMs: Math.round(performance.now() - began), status };
    } catch (error) {
      if (!(error instanceof PortTakenError) || attempt === ATTEMPTS) throw error;
      options.onProgress?.(`${error.message}: trying again with other ports`);
      await labDown(dir, 'purge');
      await create(options);
    }
  }
}

/** Another program took the port of a new member before the member could listen on it. */
class PortTakenError extends UnreachableError {}

async function create({ dir, nodes = 3, machine = 'kv', timing = 'fast', ...options }: UpOptions): Promise<void> {
  try {
    await createLab(dir, { ...options, nodes, machine, timing });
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

function checkSame(options: UpOptions, { members, machine, timing }: LabFile): void {
  const differs = [
    { flag: '--members', asked: options.nodes, is: members.filter(({ origin }) => origin === 'initial').length },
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
  const args = [supervisor, path.resolve(dir), String(lifetimeMs), ...program];
  startDetached(process.execPath, args, labPaths.log(dir, 'supervisor'));
}

async function waitUntilReady(
  { dir, signal, onProgress }: UpOptions,
  deadline: number,
  outcome: UpResult['outcome'],
): Promise<LabStatus> {
  let last = null as LabStatus | null;
  const check = async (leftMs: number): Promise<LabStatus | null> => {
    try {
      if (isLabRunning(dir)) signal?.throwIfAborted();
      const status = await giveOrder(dir, { kind: 'status' }, 2000);
      if (last === null) onProgress?.('waiting for a leader and a first write');
      last = status;
      if (isSettled(status) && (outcome !== 'created' || findPortConflict(status) === undefined)) {
        await probeWrite(labConnection(dir, readLabFile(dir)), Math.max(200, leftMs));
        return await giveOrder(dir, { kind: 'status' }, 2000);
      }
    } catch (error) {
      if (!isTransient(error)) throw error;
    }
    const blocked = outcome === 'created' && last !== null ? findPortConflict(last) : undefined;
    if (blocked === undefined) return null;
    throw new PortTakenError(`the port of ${blocked.id} was taken`, 'Run it again: it chooses other ports');
  };
  const ready = await waitUntil(check, { timeoutMs: deadline - performance.now(), intervalMs: 20, endsEarly: true });
  if (ready !== null) return ready;
  const problem = last === null ? `its supervisor has not started${supervisorLogTail(dir)}` : describe(last);
  const failed = last?.members.find((member) => member.ended?.error);
  const why = failed?.ended?.error ? `; ${failed.id}: ${failed.ended.error.message}` : '';
  throw new UnreachableError(
    `the lab is not ready: ${problem}${why}`,
    `Check its state: ${commandText('lab status', [], { dir })}; logs are in ${path.join(dir, 'log')}`,
  );
}

/** A member that did not start because another program listens on its port. */
function findPortConflict({ members }: LabStatus): LabStatus['members'][number] | undefined {
  return members.find(({ ended }) => ended?.error?.rule === 'address-in-use');
}

/** The end of the supervisor's log, when it never answered. */
function supervisorLogTail(dir: string): string {
  const log = orElse(() => fs.readFileSync(labPaths.log(dir, 'supervisor'), 'utf8'), '');
  const words = log.slice(-2000).trim();
  return words === '' ? '' : `: ${words}`;
}

/** Whether a majority follows one leader. Other members may have failed, since labs are meant for such experiments. */
function isSettled(status: LabStatus): boolean {
  const starting = status.members.some((member) => member.state === 'starting');
  const present = status.members.filter((member) => member.generation === status.generation);
  // Initial and recovered members are voters. Whether a member that joined later has a vote is not known here.
  const voters = present.filter((member) => member.origin !== 'joined').length;
  const following = present.filter((member) => member.leader !== null && member.leader === status.leader).length;
  return !starting && status.leader !== null && following > voters / 2;
}

function describe(status: LabStatus): string {
  if (status.leader === null)
    return `no leader yet (${status.members.map((member) => `${member.id} ${member.state}`).join(', ')})`;
  return `${status.leader} leads but has not accepted a write yet`;
}

function isTransient(error: unknown): boolean {
  return error instanceof UnreachableError || (error instanceof RefusedError && error.rule === 'lab-down');
}
