import { PartialError } from '../../errors.ts';
import type { Host } from '../host.ts';
import type { HostProcess } from '../processes.ts';

/** How long a service may take. Tests shorten the limits. */
export interface ServiceLimits {
  /** Until the process is gone. systemd kills a server after 90 s by default. */
  readonly stopMs: number;
  /** Until a server for which the operator's stop command still waits is killed. etcd can hang over data for a lost host. */
  readonly graceMs: number;
  /** Until the process exists. */
  readonly startMs: number;
  /** For the effect of a command that has ended. */
  readonly afterCommandMs: number;
  /** A process counts as started once it has lived this long. */
  readonly settleMs: number;
}

export const SERVICE_LIMITS: ServiceLimits = {
  stopMs: 120_000,
  graceMs: 90_000,
  startMs: 90_000,
  afterCommandMs: 20_000,
  settleMs: 500,
};

export const POLLING = { intervalMs: 100, maxIntervalMs: 400 } as const;

/** Returns a function that is given each listing, and tells whether one process was in all of them for `settleMs`. */
export function watchSettling(settleMs: number): (processes: readonly HostProcess[]) => boolean {
  const firstSeen = new Map<string, number>();
  return (processes) => {
    const now = performance.now();
    for (const { identity } of processes) if (!firstSeen.has(identity)) firstSeen.set(identity, now);
    return processes.some(({ identity }) => now - (firstSeen.get(identity) ?? now) >= settleMs);
  };
}

export function serviceFailure(host: Host, title: string, verb: 'start' | 'stop', reason: string): PartialError {
  return new PartialError(
    `${title} on ${host.name} did not ${verb}: ${reason}`,
    verb === 'stop'
      ? `Fix this on ${host.name}, or end the server there with kill -9, which loses no acknowledged write. Then run the same command again`
      : `Fix this on ${host.name}, then run the same command again`,
  );
}
