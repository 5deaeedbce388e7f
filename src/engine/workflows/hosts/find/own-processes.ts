import path from 'node:path';
import { InspectorError } from '../../../errors.ts';
import { type Host, HostError } from '../../../hosts/host.ts';
import { type FindProcesses, type HostProcess, listProcesses } from '../../../hosts/processes.ts';
import { runTask } from '../../../hosts/task.ts';
import { fromLaunch, serverFacts } from '../../../places/from.ts';
import { HostFiles } from '../../../places/from/host-files.ts';
import { commandProgram, processLaunch } from '../../../places/from/launch.ts';
import type { ServerKind } from './kinds.ts';

// A directory that does not exist yet is compared by the nearest parent that does.
const IS_SAME = `
while [ ! -e "$1" ] && [ ! -e "$2" ] && [ "\${1##*/}" = "\${2##*/}" ] && [ "$1" != / ]; do set -- "$(dirname "$1")" "$(dirname "$2")"; done
if [ "$1" -ef "$2" ]; then echo same; fi`;

/**
 * Finds the processes of the server that has this data directory. Any process of its program counts, unless its
 * settings show that it has other data.
 */
export function ownProcesses(host: Host, kind: ServerKind, dataDir: string): FindProcesses {
  const verdicts = new Map<string, boolean>();
  return async () => {
    const own: HostProcess[] = [];
    for (const process of await listProcesses(host, [kind.program.name])) {
      // A process that is ending loses its command line before it closes its files.
      const isOwn =
        verdicts.get(process.identity) ??
        (commandProgram(process.words) === kind.program ? await hasData(host, process, dataDir) : null);
      if (isOwn !== null) verdicts.set(process.identity, isOwn);
      if (isOwn === true) own.push(process);
    }
    return own;
  };
}

async function hasData(host: Host, process: HostProcess, dataDir: string): Promise<boolean> {
  const files = new HostFiles(host);
  const launch = processLaunch(process);
  let used: string;
  try {
    used = serverFacts(await files.resolve(() => fromLaunch(launch, 'process', files)), launch.file).dataDir;
  } catch (error) {
    if (!(error instanceof InspectorError) || error instanceof HostError) throw error;
    return true;
  }
  if (path.resolve(used) === path.resolve(dataDir)) return true;
  return (await runTask(host, 'compare two directories', IS_SAME, [path.resolve(used), path.resolve(dataDir)])) !== '';
}
