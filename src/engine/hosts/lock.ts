import type { Host } from './host.ts';

export interface HostLock {
  /** @throws {HostError} `dropped`, if the lock was lost with its connection, so that another operator may hold it. */
  check(): void;
  release(): Promise<void>;
}

/**
 * Keeps other operators from changing these hosts. A lock ends with the process or the connection that holds it, so
 * the same command can be run again at once after it was killed.
 * @param holder Who is told to the other operator, such as `alice@laptop, recover run`.
 * @throws {RefusedError} `hosts-locked`.
 */
export declare function lockHosts(hosts: readonly Host[], holder: string): Promise<HostLock>;
