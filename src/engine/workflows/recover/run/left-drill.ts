// A real recovery onto the targets of a restore drill that was never cleaned up.
import { InspectorError } from '../../../errors.ts';
import { resultOrError } from '../../../live/failures.ts';
import { parseCutRecord } from '../../../model/cut-record.ts';
import { showList } from '../../../model/measure-words.ts';
import { loadCut } from '../../../sites/platforms.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import type { RunOptions } from './options.ts';

export interface LeftDrill {
  readonly notices: readonly string[];
  /** The hosts that hold only the copy of the drill, which must not stand in the way of a backup. */
  readonly replaced: readonly string[];
  /** Removes the cut and the record, after which no drill deletes anything there. Null if there are none. */
  readonly clear: (() => Promise<void>) | null;
}

export const NO_DRILL: LeftDrill = { notices: [], replaced: [], clear: null };

/** It only reads. A recovery goes on if it cannot tell. */
export async function findLeftDrill(servers: readonly HostServer[], options: RunOptions): Promise<LeftDrill> {
  if (servers.length === 0 || options.within !== undefined || options.drill !== undefined) return NO_DRILL;
  const cut = await loadCut(servers);
  const states = await resultOrError(cut.read(servers));
  if (states instanceof InspectorError)
    return {
      ...NO_DRILL,
      notices: [`It is not known whether a restore drill has cut these hosts off: ${states.message}.`],
    };
  const marked = states.filter(({ hasRemains }) => hasRemains).map(({ host }) => host);
  if (marked.length === 0) return NO_DRILL;
  const hasBackup = (options.snapshot ?? options.repo) !== undefined && options.keep === undefined;
  const isIntact = states.every(({ host, stands }) => stands || !marked.includes(host));
  const unnamed = states
    .flatMap(({ record }) => parseCutRecord(record)?.spares ?? [])
    .map(({ host }) => host)
    .filter((name) => !servers.some(({ host }) => host.name === name));
  const data =
    hasBackup && isIntact
      ? "The drill's copy is set aside."
      : "The drill's copy counts as real data, with whatever its checks wrote, and can then reach other systems.";
  return {
    notices: [
      `An unfinished restore drill has cut off ${showList(marked)}. This run removes its cut and its record. ${data}`,
      ...(unnamed.length === 0
        ? []
        : [`That drill also ran on ${showList([...new Set(unnamed)])}. Name those too, or keep them stopped.`]),
    ],
    replaced: hasBackup && isIntact ? marked : [],
    clear: () => cut.lift(servers),
  };
}
