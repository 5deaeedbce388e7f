import path from 'node:path';
import { InspectorError, NoRaftStorageError } from '../../../errors.ts';
import { type Host, HostError } from '../../../hosts/host.ts';
import { type FindProcesses, type HostProcess, listProcesses } from '../../../hosts/processes.ts';
import { runTask } from '../../../hosts/task.ts';
import { fromLaunch, serverFacts } from '../../../places/from.ts';
import { HostFiles } from '../../../places/from/host-files.ts';
import { commandProgram, processLaunch } from '../../../places/from/launch.ts';
import { isProgramOf, programNames, type ServerKind } from './kinds.ts';

// A directory that does not exist yet is compared by the nearest parent that does.
const IS_SAME = `
while [ ! -e "$1" ] && [ ! -e "$2" ] && [ "\${1##*/}" = "\${2##*/}" ] && [ "$1" != / ]; do set -- "$(dirname "$1")" "$(dirname "$2")"; done
if [ "$1" -ef "$2" ]; then echo same; fi`;

// Only a file that is open for writing counts, since a reader may be a backup.
const HOLDERS = `
directory=$1; shift
for pid; do
  for open in /proc/"$pid"/fd/*; do
    [ -f "$open" ] || continue
    for file in "$directory"/* "$directory"/*/*; do
      [ "$open" -ef "$file" ] || continue
      case $(stat -c %A "$open" 2>/dev/null) in ??w*) echo "$pid"; continue 3 ;; esac
    done
  done
done
exit 0`;

/**
 * Finds the processes of the server that has this data directory. Any process of its program counts, unless its
 * settings show that it has other data. One whose settings cannot be read is marked as uncertain.
 */
export function ownProcesses(host: Host, kind: ServerKind, dataDir: string): FindProcesses {
  const verdicts = new Map<string, boolean | 'uncertain'>();
  return async () => {
    const own: HostProcess[] = [];
    const all = await listProcesses(host, programNames(kind));
    for (const process of all) {
      // A process that is ending loses its command line before it closes its files.
      const isOwn =
        verdicts.get(process.identity) ??
        (isProgramOf(kind, commandProgram(process.words)) ? await hasData(host, process, dataDir) : null);
      if (isOwn !== null) verdicts.set(process.identity, isOwn);
      if (isOwn === true) own.push(process);
      if (isOwn === 'uncertain') own.push({ ...process, isUncertain: true });
    }
    if (own.length > 0 || !kind.profile.isLibrary) return own;
    // A program that embeds the server can have any name.
    const others = all.filter(({ identity }) => !verdicts.has(identity));
    if (others.length === 0) return [];
    const args = [dataDir, ...others.map(({ pid }) => String(pid))];
    const holders = (await runTask(host, 'look for open files', HOLDERS, args)).split('\n');
    const holding = others.filter(({ pid }) => holders.includes(String(pid)));
    for (const { identity } of holding) verdicts.set(identity, true);
    return holding;
  };
}

async function hasData(host: Host, process: HostProcess, dataDir: string): Promise<boolean | 'uncertain'> {
  const files = new HostFiles(host);
  const launch = processLaunch(process);
  let used: string;
  try {
    used = serverFacts(await files.resolve(() => fromLaunch(launch, 'process', files)), launch.file).dataDir;
  } catch (error) {
    if (!(error instanceof InspectorError) || error instanceof HostError) throw error;
    return error instanceof NoRaftStorageError ? false : 'uncertain';
  }
  if (path.resolve(used) === path.resolve(dataDir)) return true;
  return (await runTask(host, 'compare two directories', IS_SAME, [path.resolve(used), path.resolve(dataDir)])) !== '';
}
