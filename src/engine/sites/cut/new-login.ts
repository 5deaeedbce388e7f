// Proves that a cut of a whole host locks nobody out. An open connection proves nothing, because a login may need a
// directory service, and so may sudo.
import { sleep } from '../../system/wait.ts';
import { checkHost, type Host, HostError } from '../host.ts';
import type { CutRequest } from './cut.ts';

const TRIAL_SECONDS = 30;
const LOGIN_MS = 20_000;
/** For a person, who may have to fetch a second factor. */
const PATIENT_SECONDS = 180;
const TAKE_SIGN = 'test -e "$1" && rm -f -- "$1"';

export interface NewLogin {
  /** New rules take themselves back after this time, unless they are kept. */
  readonly seconds: number;
  /** @throws {HostError} If no new login has succeeded. */
  prove(): Promise<void>;
}

export async function planNewLogin(host: Host, trial: string, { onWarning, signal }: CutRequest): Promise<NewLogin> {
  const { login } = host;
  if (login === undefined) throw new Error(`${host.target} has no login`);
  if (!(await login.isBorrowed())) return { seconds: TRIAL_SECONDS, prove: () => logIn(login.openAnew()) };
  const sign = `/run/raft-inspector-cut.${trial}`;
  return {
    seconds: PATIENT_SECONDS + TRIAL_SECONDS,
    async prove() {
      onWarning?.(
        `Only you can log in to ${host.name}. To prove that the cut allows it, run this in another terminal within ${PATIENT_SECONDS / 60} minutes: ${login.formatAnew(`touch ${sign}`)}`,
      );
      for (let left = PATIENT_SECONDS; left > 0; left -= 1) {
        if ((await host.run(TAKE_SIGN, [sign])).code === 0) return;
        await sleep(1000, signal);
        signal?.throwIfAborted();
      }
      throw new HostError(host.name, 'login', `nobody has logged in to ${host.name} in time`, '');
    },
  };
}

async function logIn(fresh: Host): Promise<void> {
  const timer = setTimeout(() => void fresh.close(), LOGIN_MS);
  try {
    await checkHost(fresh);
  } finally {
    clearTimeout(timer);
    await fresh.close();
  }
}
