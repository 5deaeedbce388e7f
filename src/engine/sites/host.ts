import type { Writable } from 'node:stream';
import { type InspectorError, type InspectorErrorOptions, UnreachableError } from '../errors.ts';
import type { ShellCommand } from '../model/command.ts';
import type { WorkloadState } from '../model/workload.ts';
import type { Abilities } from './abilities.ts';

/** A machine on which shell scripts can be run. It needs a POSIX shell, tar and coreutils, and nothing else. */
export interface Host {
  /** The name in sentences, without the user. */
  readonly name: string;
  /** `[user@]name`, as the operator wrote it. */
  readonly target: string;
  readonly abilities: Abilities;
  /** Set if the host stands for one container. Only `sites` uses it, and other code asks `abilities`. */
  readonly container?: Container;
  /** Set if an orchestrator decides where and when its server runs. */
  readonly orchestrator?: Orchestrator;
  /** Set if the operator starts and repairs its server through a container engine. */
  readonly controls?: Controls;
  /**
   * Runs a script with `sh`, in the C locale. Names and paths go into `args`, which the script reads as `$1`, `$2` and
   * so on; they are never part of its text. A script that fails is reported in the result. The output holds only what
   * the script wrote, without banners or the output of login files.
   * @throws {HostError} If the script could not be started, or the connection was lost while it ran.
   */
  run(script: string, args?: readonly string[], options?: HostRunOptions): Promise<HostResult>;
  /**
   * Returns a `host:port` on this machine's loopback that leads to `address`, as the host reaches it.
   * @throws {HostError}
   */
  forward(address: string): Promise<string>;
  /**
   * Whether the host can open a TCP connection to `address`. A forwarded port does not show that: it accepts every
   * connection, and closes it if the host fails. It needs no forwarding if the host has a program that can try it.
   * @throws {HostError} If the host cannot be asked.
   */
  reach(address: string, timeoutMs: number, options?: ReachOptions): Promise<Reach>;
  /**
   * For `lockHosts`. Until it is set to null, this shell code runs before each script that runs as root, and bars the
   * script by failing. It defines the function `leave`, which is called after the script, and the variable `successor`.
   * @param isLocked Whether a call that does not end holds the lock.
   */
  guard?(script: string | null, isLocked?: boolean): void;
  /** Set if a login can be repeated. */
  readonly login?: {
    /** Whether the tool cannot log in by itself, and uses a connection that the operator has opened. */
    isBorrowed(): Promise<boolean>;
    /** Returns the same host with a connection of its own. It fails where it would have to share one. */
    openAnew(): Host;
    /** The line with which the operator runs a command there as root, after a new login. */
    formatAnew(line: string): string;
  };
  /** Ends the connection. A later call opens a new one. */
  close(): Promise<void>;
}

/** What scripts cannot find out about a server in a container. */
export interface Container {
  /** @throws {HostError} If its platform cannot be asked. */
  check(): Promise<void>;
  /** False only if the server is known to be stopped, and nothing is going to start it. */
  mayRun(): Promise<boolean>;
  hostname(): Promise<string>;
  /** See `readNextAddresses`. Absent if a stop and a start keep its addresses. */
  predictAddresses?(stopped: readonly Host[]): Promise<string[]>;
  /** See `readNetwork`. */
  readNetwork(names: readonly string[]): Promise<{ own: string[]; resolved: Record<string, string[]> }>;
  /**
   * Tries a connection from the network of the running server, under the rules that apply to it there.
   * @returns Null if nothing there can try it.
   */
  reachAsServer(address: string, timeoutMs: number): Promise<Reach | null>;
  /**
   * Runs a program of the server's image in its running container, which needs no shell. A failure is in the result.
   * After the time limit the program may still run.
   */
  runProgram(words: readonly string[], timeoutMs: number): Promise<HostResult>;
  /** Reads what the server has at a path. */
  readFile(path: string): Promise<ContainerFile>;
  /** The line that the operator types on this machine to run a command in the container, with a terminal. */
  formatCommand(words: readonly string[]): string;
}

/** What an orchestrator knows and can do for one server, even if its machine is out of reach. */
export interface Orchestrator {
  /** The state of all servers of the same workload. */
  readWorkload(): Promise<WorkloadState>;
  /** Whether a host name or an IP address can stand only for servers of the same workload. */
  isOwnName(name: string): Promise<boolean>;
  /** Whether a script would have to mount the server's volume a second time. */
  needsHelper(): Promise<boolean>;
  /** Why no helper could change the server's volume once it is stopped, or null if one could. */
  findHelperObstacle(): Promise<InspectorError | null>;
  /**
   * Keeps the server from starting on its data when its machine comes back. Returns what was achieved.
   * @param isOff Whether the operator has attested that the machine is off.
   */
  fence(isOff: boolean): Promise<string>;
  /** Takes `fence` back. */
  unfence(): Promise<void>;
}

/** The commands that the operator types on this machine to repair one server. */
export interface Controls {
  readonly containerName: string;
  startCommand(): ShellCommand;
  /** Null unless the server is paused. */
  findUnpauseCommand(): Promise<ShellCommand | null>;
  /** Runs a program as root on the server's volumes. Its paths are those that scripts use. */
  volumeCommand(words: readonly string[]): Promise<ShellCommand>;
}

export type ContainerFile =
  | { readonly kind: 'file'; readonly content: Buffer }
  | { readonly kind: 'directory'; readonly names: readonly string[] }
  | { readonly kind: 'missing' | 'denied' };

/** @throws {HostError} If a host cannot be used. */
export async function checkHost(host: Pick<Host, 'run' | 'container'>, options?: HostRunOptions): Promise<void> {
  await (host.container?.check() ?? host.run(':', [], options));
}

/** `closed` means refused. `silent` means no route, an unknown name, or no answer in time. */
export type Reach = 'open' | 'closed' | 'silent';

export interface ReachOptions {
  /** Tries the way that `forward` takes, and fails with the fault `forwarding` if that way is barred. */
  readonly toForward?: boolean;
}

export interface HostRunOptions {
  /** Scripts run as root, through sudo unless the login is root. With this option they run as the login user. */
  readonly asLoginUser?: boolean;
  readonly input?: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
  /**
   * Takes the place of `input`. A short text is sent with the script, which is faster. It may then show in the list of
   * processes as `args` do, so it must hold no secret.
   */
  readonly inputText?: string;
  /**
   * Set this if a process may outlive the script, as with any command of the operator. No later script then shares its
   * output or its process group.
   */
  readonly mayLeaveProcesses?: boolean;
  /** Receives stdout, which is then neither collected nor limited. */
  readonly output?: Writable;
  /** More output than this is an error; 1 MiB by default. */
  readonly maxBytes?: number;
  /**
   * There is no limit by default, since a lost connection is noticed without one. With `output`, whose amount is not
   * limited, the time begins again whenever some of it arrives.
   */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

export interface HostResult {
  readonly code: number;
  readonly stdout: string;
  /** The first 4 KB. */
  readonly stderr: string;
}

/**
 * Why a host cannot be used. Only `unreachable` and `unknown-name` fit a machine that is lost. With `login`, `host-key`,
 * `sudo`, `refused` and `forwarding` it has answered, so its server may run and its disk may be intact. The others say
 * nothing about the machine.
 */
export type HostFault =
  | 'unreachable'
  | 'unknown-name'
  | 'login'
  | 'host-key'
  | 'sudo'
  | 'refused'
  | 'forwarding'
  | 'jump-host'
  | 'dropped'
  | 'timeout'
  | 'no-ssh';

/** How ssh has tried to get to a host that it did not reach. */
export interface FailedConnection {
  /** The machine and the port that the ssh configuration gives for the host. */
  readonly hostName: string;
  readonly port: number;
  readonly hasProxy: boolean;
  /** The time limit that ran out, or null if the attempt ended before that. */
  readonly waitedSeconds: number | null;
  /** Whether a tunnel or a jump host has failed in a way that leaves open whether the machine is there. */
  readonly isProxyAtFault: boolean;
}

export interface HostErrorOptions extends InspectorErrorOptions {
  readonly connection?: FailedConnection | undefined;
}

/** The message is one sentence that names the host. */
export class HostError extends UnreachableError {
  readonly connection: FailedConnection | undefined;

  constructor(
    readonly host: string,
    readonly fault: HostFault,
    message: string,
    hint: string,
    { connection, ...options }: HostErrorOptions = {},
  ) {
    super(message, hint, options);
    this.connection = connection;
  }

  /** Whether the machine may be switched off or gone. */
  get mayBeLost(): boolean {
    return this.fault === 'unreachable' || this.fault === 'unknown-name';
  }
}

/** The container of a server ended while a script streamed data in it. The next script runs in another place. */
export class ServerEndedError extends HostError {
  constructor(cause: HostError) {
    super(cause.host, 'dropped', cause.message, 'Its server may have ended. Run the same command again', { cause });
  }
}

/** A host or an image lacks a program that scripts need. */
export class MissingProgramError extends HostError {
  constructor(host: string, program: string) {
    super(host, 'refused', `${host} has no ${program}`, 'Use an image with a shell, dd and od, such as BusyBox has');
  }
}
