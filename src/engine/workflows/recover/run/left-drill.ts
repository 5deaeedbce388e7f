// A real recovery onto the targets of a restore drill that was never cleaned up. The run first frees those hosts, and its
// preview shows them as they are going to be then.
import { observed } from '../../../cluster/fact.ts';
import { mayHaveFiles } from '../../../cluster/view.ts';
import { InspectorError } from '../../../errors.ts';
import { resultOrError, unlessFailed } from '../../../live/failures.ts';
import { parseCutRecord } from '../../../model/cut-record.ts';
import { showList } from '../../../model/measure-words.ts';
import type { Gate } from '../../../operations/change/gate.ts';
import type { CutState } from '../../../sites/cut/cut.ts';
import { finishInterruptedChange, setDataAside } from '../../../sites/data.ts';
import { holdsCopy } from '../../../sites/data/drill-copy.ts';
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

/** It only reads. A recovery goes on if it cannot tell. */
export async function findLeftDrill(hosts: readonly SurveyedHost[], options: RunOptions): Promise<LeftDrill> {
  if (hosts.length === 0 || options.within !== undefined || options.drill !== undefined) return NO_DRILL;
  const servers = hosts.map(({ server }) => server);
  const cut = await loadCut(servers);
  const states = await resultOrError(cut.read(servers));
  if (states instanceof InspectorError)
    return {
      ...NO_DRILL,
      notices: [`It is not known whether a restore drill has cut these hosts off: ${states.message}.`],
    };
  const marked = states.filter(({ hasRemains }) => hasRemains);
  if (marked.length === 0) return NO_DRILL;

  const areCopies = await settleAll(hosts.map((host) => isCopy(host, marked)));
  const copies = hosts.filter((_, at) => areCopies[at]);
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
      const permit = { kind: 'confirmed-outage' } as const;
      const passes = await gate.admit(copies.map(({ name, server }) => ({ name, service: server.service, permit })));
      await settleAll(passes.map((pass) => pass.stop()));
      await settleAll((isKept ? [] : copies).map((host) => setCopyAside(host, marked, gate)));
      await cut.lift(servers);
    },
  };
}

function recordOn({ name }: SurveyedHost, states: readonly CutState[]) {
  return parseCutRecord(states.find(({ host, stands }) => host === name && stands)?.record ?? null);
}

/** A copy whose cut has fallen may be in real use, and counts as any other data. */
async function isCopy(host: SurveyedHost, states: readonly CutState[]): Promise<boolean> {
  const record = recordOn(host, states);
  const spare = record?.spares.find((each) => each.host === host.name);
  if (record === null || spare === undefined) return false;
  return (await unlessFailed(holdsCopy(host.server.data, record.runId, spare.journals))) === true;
}

/** The change counts as the drill's, so an undo of the run does not bring the copy back. */
async function setCopyAside(host: SurveyedHost, states: readonly CutState[], gate: Gate): Promise<void> {
  const { data } = host.server;
  await gate.overwrite(host.name, async () => {
    await finishInterruptedChange(data);
    await setDataAside(data, `${recordOn(host, states)?.runId}-left`);
  });
}

function describeLeftDrill(
  marked: readonly CutState[],
  hosts: readonly SurveyedHost[],
  copies: readonly string[],
  isKept: boolean,
): string[] {
  const all = marked.flatMap(({ record }) => parseCutRecord(record)?.spares ?? []).map(({ host }) => host);
  const unnamed = [...new Set(all)].filter((name) => !hosts.some((host) => host.name === name));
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
