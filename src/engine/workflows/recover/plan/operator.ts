import os from 'node:os';

/** The person who runs this command, as `user@host`. Under sudo it is `alice@host (as root)`. */
export function operatorName(env: NodeJS.ProcessEnv = process.env): string {
  const user = userName();
  const person = env['SUDO_USER'] ?? '';
  return person === '' || person === user ? `${user}@${os.hostname()}` : `${person}@${os.hostname()} (as ${user})`;
}

function userName(): string {
  try {
    return os.userInfo().username;
  } catch {
    return String(process.getuid?.() ?? 'unknown'); // an id without a name, as in containers
  }
}
