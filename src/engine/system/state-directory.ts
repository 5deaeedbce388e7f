import os from 'node:os';
import path from 'node:path';
import { orElse } from './or-else.ts';

/** Where this user's commands keep what does not belong in the working directory. */
export function stateDirectory(): string {
  const { XDG_STATE_HOME: state, HOME: home } = process.env;
  return path.join(state || path.join(home || orElse(os.homedir, '/'), '.local', 'state'), 'raft-inspector');
}
