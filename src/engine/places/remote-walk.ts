// What a copy of a host's files does not show: whether a server has them locked, and where their links lead.
import path from 'node:path';
import { UnreadableError } from '../errors.ts';
import type { Host } from '../hosts/host.ts';
import { splitRecords } from '../hosts/task.ts';
import { toInode } from '../system/file-source.ts';
import { LOST_AND_FOUND } from '../system/not-data.ts';
import { findLock, type HeldLock } from '../system/proc.ts';

/** It goes breadth first, so a server's own files come long before the limit. */
const WALK = String.raw`
locks=$(cat /proc/locks 2>/dev/null)
printf '%s\0' locks "$locks" ''
left=20000
while [ $# -gt 0 ] && [ $left -gt 0 ]; do
  left=$((left - 1)) entry=$1
  shift
  case $entry in */${LOST_AND_FOUND}) continue ;; esac
  if [ -L "$entry" ] && [ -e "$entry" ]; then
    printf '%s\0' link "$entry" "$(stat -c %u -- "$entry") $(stat -L -c %u -- "$entry")"
  fi
  if [ -d "$entry" ]; then set -- "$@" "$entry"/* "$entry"/.[!.]*
  elif [ -n "$locks" ] && [ -f "$entry" ] && [ $left -gt 19500 ]; then
    printf '%s\0' file "$entry" "$(stat -L -c '%d %i' -- "$entry")"
  fi
done`;

/**
 * Returns the locked files at a path, by their names relative to it.
 * @param shown The path in messages.
 * @throws {UnreadableError} If root would follow a user's link to the files of another user.
 */
export async function findLockedFiles(
  host: Host,
  target: string,
  shown: string,
  { asLoginUser, timeoutMs }: { asLoginUser: boolean; timeoutMs: number },
): Promise<Map<string, HeldLock>> {
  const { stdout } = await host.run(WALK, [target], { asLoginUser, timeoutMs, maxBytes: 32 * 1024 ** 2 });
  const [[, locks = ''] = [], ...records] = splitRecords(stdout, 3);
  const locked = new Map<string, HeldLock>();
  for (const [kind, file = '', numbers = ''] of records) {
    const [first = 0, second = 0] = numbers.split(' ').map(Number);
    if (kind === 'link' && !asLoginUser && first !== 0 && first !== second)
      throw new UnreadableError(
        shown,
        `${file} is a link to the files of another user, and is not followed as root`,
        'If that is intended, give the link to root with chown -h',
      );
    const lock = kind === 'file' ? findLock(locks, [{ inode: toInode({ dev: first, ino: second }) }]) : null;
    if (lock !== null) locked.set(path.posix.relative(target, file), lock);
  }
  return locked;
}
