import type { Host } from './host.ts';
import { type Holder, newHolder, releaseHolder } from './lock-holder.ts';
import type { HostLock, LockOptions } from './transport.ts';
import { commonTransport } from './transports.ts';

export type { HostLock };

/**
 * Keeps other operators from changing these hosts. A lock ends with the process or the connection that holds it, so
 * the same command can be run again at once after it was killed. When this returns, no script of an earlier holder
 * runs on these hosts, or can still start. Once a lock is lost, its host runs no script as root until `release`. A
 * command that the holder itself calls shares its lock. A holder gets its generation with its first lock.
 * @param holder Who is told to the other operator, such as `alice@laptop, recover run`.
 * @throws {RefusedError} `hosts-locked`.
 * @throws {OvertakenError} If the holder has had the lock before, and another command has had it since.
 * @throws {HostError} If one of the hosts cannot be used. None is locked then.
 */
export async function lockHosts(
  hosts: readonly Host[],
  holder: string | Holder,
  options: LockOptions = {},
): Promise<HostLock> {
  const transport = commonTransport(hosts.map(({ target }) => target));
  if (typeof holder !== 'string') return transport.lock(hosts, holder, options);
  const me = newHolder(holder);
  try {
    const lock = await transport.lock(hosts, me, options);
    return { confirm: () => lock.confirm(), release: () => lock.release().finally(() => releaseHolder(me)) };
  } catch (error) {
    releaseHolder(me);
    throw error;
  }
}
