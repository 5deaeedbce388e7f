import os from 'node:os';

/** The user who runs this command, as `user@host`. */
export function operatorName(): string {
  try {
    return `${os.userInfo().username}@${os.hostname()}`;
  } catch {
    return `${process.getuid?.() ?? 'unknown'}@${os.hostname()}`; // an id without a name, as in containers
  }
}
