// On this machine, the lock of a container is a helper with a fixed name, which the engine gives out only once. All
// scripts of the holder run in that helper, so none of them outlives the lock.
import fs from 'node:fs';
import path from 'node:path';
import { makeDirectories, replaceDurably } from '../../system/durable.ts';
import { REAL_FILES } from '../../system/file-ops.ts';
import { orElse } from '../../system/or-else.ts';
import { stateDirectory } from '../../system/state-directory.ts';
import { sleep } from '../../system/wait.ts';
import { HostError } from '../host.ts';
import {
  hasEnded,
  type Held,
  type Holder,
  isCaller,
  lockEach,
  LockedError,
  LockLostError,
  parseHolder,
  SHARED_LOCK,
} from '../lock-holder.ts';
import type { HostLock } from '../transport.ts';
import type { ContainerHost } from './container-host.ts';
import { HELPER_LABEL } from './helper.ts';

/** Time for the engine to remove the helper of a command that was killed. */
const PATIENCE_MS = 3000;
const MAX_ATTEMPTS = 3;

export function lockWithHelpers(hosts: readonly ContainerHost[], holder: Holder): Promise<HostLock> {
  return lockEach(hosts, holder, acquire);
}

async function acquire(host: ContainerHost, me: Holder): Promise<Held> {
  const name = `raft-inspector-lock-${(await host.look()).Name}`;
  for (let attempt = 1; ; attempt += 1) {
    try {
      const helper = await host.lockWith(name, JSON.stringify(me));
      const confirm = async (): Promise<void> => {
        if (helper.hasEnded) throw new LockLostError(host.name);
      };
      return { confirm, release: () => host.removeHelper(), ...keepGeneration(name, me) };
    } catch (error) {
      // The name may have been taken by a helper that is gone by now.
      if (!(error instanceof HostError) || attempt === MAX_ATTEMPTS) throw error;
      if ((await awaitFree(host, name)) === 'shared') return SHARED_LOCK;
    }
  }
}

/** A helper also ends with its engine. The generation is kept for this user, because a helper leaves nothing behind. */
function keepGeneration(name: string, me: Holder): Pick<Held, 'last' | 'stamp'> {
  const file = path.join(stateDirectory(), 'locks', name);
  const last = parseHolder(orElse(() => fs.readFileSync(file, 'utf8'), ''));
  const write = (): void => {
    makeDirectories(REAL_FILES, path.dirname(file), 0o700);
    replaceDurably(REAL_FILES, file, JSON.stringify(me), 0o600);
  };
  return { last: last === null ? [] : [last], stamp: async () => orElse(write, undefined) };
}

/** @throws {RefusedError} If a command that still runs has the lock. */
async function awaitFree(host: ContainerHost, name: string): Promise<'shared' | void> {
  const engine = await host.engine();
  const deadline = performance.now() + PATIENCE_MS;
  for (let other; (other = await engine.inspect(name)) !== null; await sleep(200)) {
    const holder = parseHolder(other.Config.Labels[HELPER_LABEL] ?? '');
    if (holder !== null && isCaller(holder)) return 'shared';
    if (performance.now() < deadline) continue;
    // A crash of the machine leaves a helper behind that does not run.
    const isLeftOver = holder !== null && (hasEnded(holder) || other.State.Status === 'exited');
    if (isLeftOver) return void (await engine.call(['rm', '--force', other.Id]));
    throw new LockedError(
      host.name,
      holder,
      `Wait until that command has ended. If it no longer runs, end its lock with "${engine.name} rm --force ${name}"`,
    );
  }
}
