import path from 'node:path';
import type { Host } from '../../../hosts/host.ts';
import { runTask, splitRecords } from '../../../hosts/task.ts';
import { STATE_DIRECTORY } from '../../../hosts/state.ts';
import { LOAD_PATH } from '../../../places/from/systemd.ts';
import { programNames, SERVER_KINDS } from './kinds.ts';

// A unit is of interest if its name or its command names a program. Only the units that an administrator wrote, and
// those with Raft in their name, are read for this. An instance of a template has no file, so it is known from its
// link or from systemd.
const INVENTORY = String.raw`${STATE_DIRECTORY}
directories=$1; shift
printf '%s\0' directory "$(pwd)"
for name; do [ ! -r "$state/$name.json" ] || printf '%s\0' note "$(cat -- "$state/$name.json")"; done
[ -d /run/systemd/system ] || exit 0
printf '%s\0' systemd ''
for directory in $directories; do
  for file in "$directory"/*.service; do
    [ -e "$file" ] || continue
    text=$file
    case $file in /etc/* | /run/systemd/system/* | /usr/local/* | *raft*)
      [ ! -f "$file" ] || while read -r line; do case $line in Exec* | Environment* | /*) text="$text $line" ;; esac; done <"$file" ;;
    esac
    printf '%s\0' present "$file"
    for name; do case $text in *"$name"* | *' node start'*) printf '%s\0' unit "$file"; break ;; esac; done
  done
  for link in "$directory"/*.wants/*.service "$directory"/*.requires/*.service; do
    [ ! -h "$link" ] || printf '%s\0' enabled "$link"
  done
done 2>/dev/null
printf '%s\0' loaded "$(systemctl list-units --all --plain --no-legend --full --type=service 2>/dev/null)"`;

export interface UnitEntry {
  readonly name: string;
  /** For an instance of a template, this file does not exist, and the template is beside it. */
  readonly file: string;
  readonly isEnabled: boolean;
  readonly isActive: boolean;
}

/** What a host has, before any configuration is read. */
export interface Inventory {
  /** Where a relative path of the operator starts. */
  readonly directory: string;
  readonly hasSystemd: boolean;
  /** The units that may run a server. */
  readonly units: readonly UnitEntry[];
  /** What was noted about servers before they were stopped. */
  readonly notes: readonly string[];
  /** Returns any unit of the host by its name. */
  findUnit(name: string): UnitEntry | null;
}

export async function takeInventory(host: Host): Promise<Inventory> {
  const args = [LOAD_PATH.map((directory) => `/${directory}`).join(' '), ...SERVER_KINDS.flatMap(programNames)];
  const records = splitRecords(
    await runTask(host, 'look for servers', INVENTORY, args, { maxBytes: 8 * 1024 ** 2 }),
    2,
  );
  const all = (wanted: string): string[] => records.flatMap(([tag, value = '']) => (tag === wanted ? [value] : []));
  const enabled = new Set(all('enabled').map((link) => path.basename(link)));
  const loaded = [...(all('loaded')[0] ?? '').matchAll(/(\S+\.service) +loaded +(\S+)/g)];
  const active = new Set(
    loaded.filter(([, , state]) => state !== 'inactive' && state !== 'failed').map(([, name]) => name),
  );
  const present = all('present');
  const findFile = (name: string): string | undefined => present.find((file) => path.basename(file) === name);
  const findUnit = (name: string): UnitEntry | null => {
    const file = findFile(name) ?? findFile(templateOf(name));
    if (file === undefined) return null;
    return {
      name,
      file: path.join(path.dirname(file), name),
      isEnabled: enabled.has(name),
      isActive: active.has(name),
    };
  };
  const matching = new Set(all('unit').map((file) => path.basename(file)));
  const names = new Set([...matching, ...enabled, ...loaded.map(([, name = '']) => name)]);
  return {
    directory: all('directory')[0] ?? '/',
    hasSystemd: all('systemd').length > 0,
    units: [...names]
      .filter((name) => !name.endsWith('@.service') && (matching.has(name) || matching.has(templateOf(name))))
      .flatMap((name) => findUnit(name) ?? []),
    notes: all('note'),
    findUnit,
  };
}

function templateOf(name: string): string {
  return name.replace(/@.*\.service$/, '@.service');
}
