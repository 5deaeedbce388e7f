import type { KnownHost } from '../model/change-record.ts';
import type { Host } from './host.ts';

/**
 * The part of a `Platform` that knows nothing about servers: how its machines are named, opened and locked. It is all
 * that reading a path on a host needs.
 */
export interface Transport {
  /** Its targets begin with `<scheme>://`. Null for ssh, whose targets are plain names. */
  readonly scheme: string | null;
  /** Set if the platform starts a server by itself as soon as this tool lets go of it. */
  readonly restartsServers?: true;
  /**
   * Returns the host without connecting to it. Its `target` is the one that was given.
   * @throws {UsageError} If the target is malformed.
   */
  open(target: string, options?: TransportOptions): Host;
  /**
   * Splits a place of the form `<scheme>://…/path` into a target and a path. Null if it names no path. The form
   * `<target>:<path>` works for every transport, and is not passed to this function.
   */
  splitPlace(place: string): { readonly host: string; readonly path: string } | null;
  /** See `lockHosts`. */
  lock(hosts: readonly Host[], holder: Holder, options: LockOptions): Promise<HostLock>;
  /** Where changes of these hosts are recorded, if the platform has one place for all of them. */
  record?(hosts: readonly Host[]): Promise<RecordPlace>;
  /**
   * The line that the operator types on this machine to run the shell command `line` on the target.
   * @param streams `piped` if its input or its output is data.
   */
  formatCommand(target: string, line: string, streams?: 'piped'): string;
}

/** The values of `--context`, `--kubeconfig` and `--helper-image`. */
export interface TransportOptions {
  readonly context?: string | undefined;
  readonly kubeconfig?: string | undefined;
  readonly helperImage?: string | undefined;
  /** Runs scripts in a server's own container. A command that runs for months must not keep a helper on a volume. */
  readonly avoidsHelpers?: boolean | undefined;
}

/** A few small files that are kept beside the servers. */
export interface RecordPlace {
  /** For sentences. */
  readonly name: string;
  /** The host that it is on, as the last `read` has found it. */
  knownAs?(): KnownHost;
  /** Where the operator finds a file. */
  locate?(name: string): string;
  /** Set if it is the one place for all servers of the cluster. */
  readonly isShared?: true;
  /** Set if it is on this machine, where other operators do not find it. */
  readonly isPrivate?: true;
  /** Returns the files by their names. */
  read(): Promise<ReadonlyMap<string, string>>;
  /** Replaces one file. */
  write(name: string, text: string): Promise<void>;
  /** Who holds the lock there, without taking it. */
  readHolder?(): Promise<Holder | null>;
}

/** What a lock says about its holder. */
export interface Holder {
  readonly name: string;
  readonly since: string;
  /** The user and the machine of the process. */
  readonly origin: string;
  readonly pid: number;
  /** Tells the locks of one process apart. */
  readonly call: string;
  /** Orders the commands that have locked the same host. It is 0 before the first lock, and where no host counts them. */
  generation: number;
}

export interface HostLock {
  /**
   * It calls a host only if this process has been suspended.
   * @throws {OvertakenError} If another command is known to have taken the lock.
   * @throws {LockLostError} If it has ended with its connection. Its holder may then try to take it again.
   */
  confirm(): Promise<void>;
  /** @param isFenced Keeps the hosts from running this holder's scripts once a later generation has locked them. */
  release(isFenced?: boolean): Promise<void>;
}

export interface LockOptions {
  /** Another operator may take a lock whose holder has been silent for this long. */
  readonly leaseSeconds?: number;
  /** How long the scripts of an earlier holder may go on before they are killed. */
  readonly graceSeconds?: number;
  /** Says what is being waited for. */
  readonly progress?: ((text: string) => void) | undefined;
}
