import path from 'node:path';
import type { AnyMachine } from '../raft/machines/memory/machine.ts';
import { MemoryMachine } from '../raft/machines/memory/memory-machine.ts';
import { type NodeConfig, parseNodeConfig, readNodeConfig } from '../raft/node/config.ts';
import { UNDECORATED } from '../raft/node/decorators.ts';
import { fenceForGood } from '../raft/node/environment.ts';
import { initMember as initialise } from '../raft/node/init.ts';
import type { Log } from '../raft/node/line-log.ts';
import { Member } from '../raft/node/member.ts';
import { configureMachine, describeNameClash } from '../raft/node/own-machine.ts';
import type { MayCall } from '../raft/ports/caller.ts';
import type { NodeStatus } from '../raft/ports/node-api.ts';

declare const __RAFT_INSPECTOR_VERSION__: string | undefined;

export interface MemberOptions {
  /** The path of a configuration file, or its contents. `raft-inspector node init --help` shows an example. */
  readonly config: string | Readonly<Record<string, unknown>>;
  /** The state machine, which must be a new object for each start. The default is the key-value machine. */
  readonly machine?: AnyMachine | undefined;
  /**
   * Authorizes each client call: returns null to allow it, or the reason to refuse it. By default, any client with a
   * certificate of the cluster may do anything.
   */
  readonly mayCall?: MayCall | undefined;
  /** Receives the member's log, one line per call. By default nothing is logged. */
  readonly log?: Log['write'] | undefined;
  /**
   * Called when the member stops by itself, because its disk failed or it was replaced. It sends nothing after that. By
   * default the error is thrown as an uncaught exception, which ends the process.
   */
  readonly onFailure?: ((error: Error) => void) | undefined;
}

/** A member that runs in this process. */
export interface RunningMember {
  status(): NodeStatus;
  /** Hands leadership over, then closes everything. */
  stop(): Promise<void>;
  /** Stops as if it had crashed, without notifying the other members. For tests. */
  abandon(): Promise<void>;
}

/**
 * Creates the data directory of a new member. A machine with the name of a built-in one causes a process warning.
 * @throws {RefusedError} `not-empty` when the directory already has data.
 * @throws {UsageError} When the machine is incomplete.
 */
export async function initMember({ config, machine }: Pick<MemberOptions, 'config' | 'machine'>): Promise<void> {
  const loaded = loadConfig(config, machine);
  const clash = machine === undefined ? null : describeNameClash(machine.name);
  if (clash !== null) process.emitWarning(clash, { code: 'RAFT_INSPECTOR_BUILT_IN_NAME' });
  await initialise(loaded);
}

/**
 * Starts a member in this process, and resolves once it is serving.
 * @throws {RefusedError} `not-initialised`, `directory-in-use`, `member-mismatch` and others.
 */
export async function startMember(options: MemberOptions): Promise<RunningMember> {
  const { machine, log, onFailure = throwUncaught } = options;
  const config = loadConfig(options.config, machine);
  const clash = machine === undefined ? null : describeNameClash(machine.name);
  if (clash !== null) log?.('warn', clash, { machine: config.machine });
  const member = await Member.start(config, {
    version: typeof __RAFT_INSPECTOR_VERSION__ === 'string' ? __RAFT_INSPECTOR_VERSION__ : 'unknown',
    log: { write: log ?? (() => undefined) },
    mayCall: options.mayCall,
    decorators: UNDECORATED,
    ...(machine === undefined ? {} : { machine: () => new MemoryMachine(machine) }),
    fatal: (error) => {
      fenceForGood(config.dataDir, error);
      onFailure(error);
    },
  });
  return { status: () => member.status(), stop: () => member.drain(), abandon: () => member.close() };
}

function loadConfig(config: MemberOptions['config'], machine: AnyMachine | undefined): NodeConfig {
  const parsed =
    typeof config === 'string'
      ? readNodeConfig(config)
      : parseNodeConfig(path.resolve('configuration'), JSON.stringify(config));
  return machine === undefined ? parsed : configureMachine(parsed, machine);
}

function throwUncaught(error: Error): void {
  setImmediate(() => {
    throw error;
  });
}
