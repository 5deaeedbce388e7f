// A real recovery onto the targets of a restore drill that was never cleaned up. The run first frees those hosts, and its
// preview shows them as they are going to be then.
import { observed } from '../../../cluster/fact.ts';
import { mayHaveFiles } from '../../../cluster/view.ts';
import { InspectorError } from '../../../errors.ts';
import { resultOrError } from '../../../live/failures.ts';
import { showList } from '../../../model/measure-words.ts';
import type { Gate } from '../../../operations/change/gate.ts';
import { type LeftCut, readLeftCuts } from '../../../operations/change/left-cuts.ts';
import { stopTogether } from '../../../operations/restart/stop-together.ts';
import { finishInterruptedChange, setDataAside } from '../../../sites/data.ts';
import { findLastDrill, holdsCopy } from '../../../sites/data/drill-copy.ts';
import { listData } from '../../../sites/data/listing.ts';
import { loadCut } from '../../../sites/platforms.ts';
import { settleAll } from '../../../system/parallel.ts';
import type { RunOptions } from './options.ts';
import type { SurveyedHost } from './survey.ts';

export interface LeftDrill {
  readonly notices: readonly string[];
  /** Returns a host as it is after `clear`. */
  readonly afterwards: (host: SurveyedHost) => SurveyedHost;
  /** Stops the copy, and removes the cut and the record. No drill deletes anything there after that. Null without them. */
  readonly clear: ((gate: Gate) => Promise<void>) | null;
}

export const NO_DRILL: LeftDrill = { notices: [], afterwards: (host) => host, clear: null };

/** It only reads. A recovery goes on if it cannot tell whether there is a cut. */
export async function findLeftDrill(hosts: readonly SurveyedHost[], options: RunOptions): Promise<LeftDrill> {
  if (hosts.length === 0 || options.within !== undefined || options.drill !== undefined) return NO_DRILL;
  const servers = hosts.map(({ server }) => server);
  const cut = await loadCut(servers);
  const marked = await resultOrError(readLeftCuts(cut, servers));
  if (marked instanceof InspectorError)
    return {
      ...NO_DRILL,
      notices: [`It is not known whether a restore drill has cut these hosts off: ${marked.message}.`],
    };
  if (marked.length === 0) return NO_DRILL;

  const drills = new Map(await settleAll(hosts.map(async (host) => [host, await findDrillOf(host, marked)] as const)));
  const copies = hosts.filter((host) => drills.get(host) !== null);
  const names = copies.map(({ name }) => name);
  const hasOtherData =
    (options.snapshot ?? options.repo) !== undefined ||
    hosts.some((host) => !copies.includes(host) && mayHaveFiles(host));
  const isKept = !hasOtherData || names.includes(options.keep ?? '');
  const stopped = { isRunning: false, state: null, cluster: observed(null), lostFiles: undefined };
  return {
    notices: describeLeftDrill(marked, hosts, names, isKept),
    afterwards: (host) =>
      names.includes(host.name) ? { ...host, ...stopped, files: isKept ? host.files : observed(false) } : host,
    async clear(gate) {
      // The copy must not meet the network before its join settings have been checked without the cut.
      const copied = copies.map(({ server }) => server);
      await stopTogether(copied, gate, options.access);
      await cut.endProcesses?.(copied);
      await settleAll((isKept ? [] : copies).map((host) => setCopyAside(host, `${drills.get(host)}-left`, gate)));
      await cut.lift(servers);
    },
  };
}

/**
 * Returns the id of the drill whose copy a host has. A copy that is no longer isolated may be in real use, and counts
 * as any other data. On an isolated host, the copy is recognised by its data, not by the name of the host.
 * @throws {InspectorError} If that data cannot be listed. A copy must not be taken for production.
 */
async function findDrillOf(
  { name, server: { data } }: SurveyedHost,
  states: readonly LeftCut[],
): Promise<string | null> {
  const state = states.find(({ host, stands }) => host === name && stands);
  if (state === undefined) return null;
  const { record } = state;
  const drill =
    record === null
      ? findLastDrill(await listData(data))
      : { runId: record.runId, earlier: record.spares.flatMap(({ journals }) => journals) };
  return drill !== null && (await holdsCopy(data, drill.runId, drill.earlier)) ? drill.runId : null;
}

/** The change counts as the drill's, so an undo of the run does not bring the copy back. */
async function setCopyAside({ name, server: { data } }: SurveyedHost, changeId: string, gate: Gate): Promise<void> {
  await gate.overwrite(name, async () => {
    await finishInterruptedChange(data);
    await setDataAside(data, changeId);
  });
}

function describeLeftDrill(
  marked: readonly LeftCut[],
  hosts: readonly SurveyedHost[],
  copies: readonly string[],
  isKept: boolean,
): string[] {
  const all = marked.flatMap(({ record }) => record?.spares ?? []).map(({ host }) => host);
  // A record without marks may call the same hosts differently.
  const unnamed =
    new Set(all).size > marked.length
      ? [...new Set(all)].filter((name) => !hosts.some((host) => host.name === name))
      : [];
  const fate = isKept
    ? 'is stopped, and then counts as real data, with whatever its checks wrote'
    : 'is stopped and set aside, so it is shown as no data';
  return [
    [
      `An unfinished restore drill has cut off ${showList(marked.map(({ host }) => host))}.`,
      'This run first removes its cut and its record, and then looks at the network again.',
      ...(copies.length === 0 ? [] : [`Its copy on ${showList(copies)} ${fate}.`]),
    ].join(' '),
    ...(unnamed.length === 0 ? [] : [`That drill also ran on ${showList(unnamed)}. Name those too, or stop them.`]),
  ];
}
