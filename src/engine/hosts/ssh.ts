import type { Host } from './host.ts';

/**
 * Returns a host that is reached with the operator's `ssh`. It connects when it is first used.
 * @param target `[user@]name`.
 * @throws {UsageError} If that is not the name of a host.
 */
export declare function sshHost(target: string): Host;
