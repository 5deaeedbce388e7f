import type { Writable } from 'node:stream';
import { UnreachableError } from '../errors.ts';

/** A machine on which shell scripts can be run. It needs a POSIX shell, tar and coreutils, and nothing else. */
export interface Host {
  /** The name in sentences, without the user. */
  readonly name: string;
  /** `[user@]name`, as the operator wrote it. */
  readonly target: string;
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
  /** Ends the connection. A later call opens a new one. */
  close(): Promise<void>;
}

export interface HostRunOptions {
  /** Scripts run as root, through `sudo -n` unless the login is root. With this option they run as the login user. */
  readonly asLoginUser?: boolean;
  readonly input?: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
  /** Receives stdout, which is then neither collected nor limited. */
  readonly output?: Writable;
  /** The limit for stdout; 1 MiB by default. */
  readonly maxBytes?: number;
  /** There is no limit by default, since a lost connection is noticed without one. */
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
 * Why a host cannot be used. Only `unreachable` leaves open whether the machine exists: with `login`, `host-key` and
 * `sudo` it has answered, so its server may run and its disk may be intact.
 */
export type HostFault = 'unreachable' | 'login' | 'host-key' | 'sudo' | 'dropped' | 'timeout' | 'no-ssh';

/** The message is one sentence that names the host. */
export class HostError extends UnreachableError {
  constructor(
    readonly host: string,
    readonly fault: HostFault,
    message: string,
    hint: string,
  ) {
    super(message, hint);
  }
}
