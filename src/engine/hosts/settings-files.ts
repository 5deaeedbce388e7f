import { createHash } from 'node:crypto';
import { UsageError } from '../errors.ts';
import type { Host } from './host.ts';
import { activeManifestPath, parkedManifestPath } from './pod-manifest.ts';
import { MAKE_STATE_DIRECTORY, STATE_DIRECTORY } from './state.ts';
import { runTask } from './task.ts';

export interface FileChange {
  readonly file: string;
  /** Null if the file is new. */
  readonly before: Buffer | null;
  readonly after: Buffer;
  /** The file whose mode and owner a new file gets. Without one, everybody may read it. */
  readonly like: string | null;
}

// A change has a directory with an entry for each file: `path` and `parked` say where the file belongs and where it is
// while its pod is stopped, and `original` is missing if the change has added the file. An entry is complete before the
// file changes. The temporary name begins with a dot and has no known ending, so that no server or kubelet reads it.
const FUNCTIONS = String.raw`
flush() { sync "$@" 2>/dev/null || sync; }
digest() { sum=$(sha256sum <"$1") && echo "${'$'}{sum%% *}"; }
locate() {
  target=$1
  if [ ! -e "$1" ] && [ -e "$2" ]; then target=$2; fi
  if [ -h "$target" ]; then target=$(readlink -f -- "$target"); fi
  directory=${'$'}{target%/*}
  aside=$directory/.${'$'}{target##*/}.raft-inspector
}
install_aside() { flush "$aside"; mv -f -- "$aside" "$target"; flush "$directory/"; }
reload() { if [ -d /run/systemd/system ]; then case $1 in *.service.d/*) systemctl daemon-reload ;; esac; fi; }
aside=
trap '[ -z "$aside" ] || rm -f -- "$aside"' EXIT
set -e`;

const WRITE = String.raw`${MAKE_STATE_DIRECTORY}${FUNCTIONS}
entry=$state/settings/$1/$2 before=$5 after=$6 like=$7
locate "$3" "$4"
now=; [ ! -e "$target" ] || now=$(digest "$target")
[ "$now" = "$before" ] || { echo 'something else has just changed it' >&2; exit 1; }
if [ ! -d "$entry" ]; then
  rm -rf -- "$entry.new"; mkdir -p -- "$entry.new"
  printf %s "$3" >"$entry.new/path"; printf %s "$4" >"$entry.new/parked"
  [ -z "$now" ] || cp -a -- "$target" "$entry.new/original"
  flush "$entry.new"/* "$entry.new"; mv -- "$entry.new" "$entry"; flush "$state/settings/$1" "$state/settings" "$state"
fi
rm -f -- "$aside"
umask 022; mkdir -p -- "$directory/"
if [ -n "$now" ]; then cp -a -- "$target" "$aside"; elif [ -n "$like" ]; then cp -pL -- "$like" "$aside"; fi
cat >"$aside"
[ "$(digest "$aside")" = "$after" ] || { echo 'the new text did not arrive whole' >&2; exit 1; }
install_aside
reload "$3"`;

// What the undo replaces stays in the entry, since it may hold later edits by hand.
const UNDO = String.raw`${STATE_DIRECTORY}${FUNCTIONS}
change=$state/settings/$1
[ -d "$change" ] || exit 0
for entry in "$change"/*; do
  case $entry in *.new) continue ;; esac
  [ -d "$entry" ] || continue
  file=$(cat -- "$entry/path")
  locate "$file" "$(cat -- "$entry/parked")"
  if [ -e "$target" ] && [ ! -e "$entry/replaced" ]; then
    cp -a -- "$target" "$entry/replaced.new"; flush "$entry/replaced.new"; mv -- "$entry/replaced.new" "$entry/replaced"
  fi
  rm -f -- "$aside"
  if [ -e "$entry/original" ]; then cp -a -- "$entry/original" "$aside"; install_aside
  else
    rm -f -- "$target"
    case $directory in *.service.d) rmdir -- "$directory" 2>/dev/null || true ;; esac
  fi
  reload "$file"
  printf '%s\0' "$file"
done
mv -- "$change" "$change.undone-$(date -u +%Y%m%dT%H%M%SZ)-$$"
flush "$state/settings"`;

/**
 * Replaces or adds a file, and keeps its first version on the host. Returns where the file belongs, which differs from
 * where it is for a parked manifest.
 */
export async function writeSettingsFile(
  host: Host,
  changeId: string,
  { file, before, after, like }: FileChange,
): Promise<string> {
  const place = activeManifestPath(file);
  const args = [checked(changeId), digest(place).slice(0, 16), place, parkedManifestPath(place)];
  await runTask(
    host,
    `change ${file}`,
    WRITE,
    [...args, before === null ? '' : digest(before), digest(after), like ?? ''],
    { input: [after] },
  );
  return place;
}

/** Brings back the first version of each file of a change, and returns the files. */
export async function restoreSettingsFiles(host: Host, changeId: string): Promise<string[]> {
  const output = await runTask(host, 'bring back the earlier settings', UNDO, [checked(changeId)]);
  return output.split('\0').slice(0, -1).sort();
}

function checked(changeId: string): string {
  if (/^[A-Za-z0-9][A-Za-z0-9-]*$/.test(changeId)) return changeId;
  throw new UsageError(`${changeId} is not the id of a change`, 'An id has only letters, digits and dashes');
}

function digest(content: string | Buffer): string {
  return createHash('sha256').update(content).digest('hex');
}
