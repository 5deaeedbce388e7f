// Reads what restore drills have left on hosts, under the names that those have now.
import { findRenamedHosts } from '../../cluster/same-host.ts';
import { unlessFailed } from '../../live/failures.ts';
import { printable } from '../../model/control-characters.ts';
import { type CutRecord, parseCutRecord } from '../../model/cut-record.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { showList, showMoment } from '../../model/measure-words.ts';
import type { Cut, CutServers, CutState } from '../../sites/cut/cut.ts';
import { readMachineMark } from '../../sites/machine-mark.ts';
import { loadCut } from '../../sites/platforms.ts';
import { settleAll } from '../../system/parallel.ts';

export interface LeftCut extends Pick<CutState, 'host' | 'stands'> {
  /** Null if only a part of a cut is left. */
  readonly record: CutRecord | null;
}

/** Returns one for each host that has remains. @throws {InspectorError} If it cannot tell. */
export async function readLeftCuts(cut: Cut, servers: CutServers): Promise<LeftCut[]> {
  const states = (await cut.read(servers)).filter(({ hasRemains }) => hasRemains);
  if (states.length === 0) return [];
  const present = await settleAll(
    servers.map(async ({ host }) => ({ name: host.name, machine: await readMachineMark(host) })),
  );
  const withPresentNames = (record: CutRecord): CutRecord => {
    const renamed = findRenamedHosts(
      record.spares.map(({ host, machine }) => ({ name: host, machine })),
      present,
    );
    return { ...record, spares: record.spares.map((each) => ({ ...each, host: renamed.get(each.host) ?? each.host })) };
  };
  return states.map(({ host, stands, record: text }) => {
    const record = parseCutRecord(text);
    return { host, stands, record: record && withPresentNames(record) };
  });
}

/** Warns that servers are the targets of a restore drill. Its copy may look like a healthy production. */
export async function warnOfDrillCopy(servers: CutServers): Promise<Finding[]> {
  const cuts = servers.length === 0 ? null : await unlessFailed(readLeftCuts(await loadCut(servers), servers));
  if (cuts === null || cuts.length === 0) return [];
  const record = cuts.find((each) => each.record !== null)?.record;
  const begun = record == null ? '' : printable(`, which ${record.operator} began on ${showMoment(record.startedAt)},`);
  const message = `a restore drill${begun} has not been cleaned up on ${showList(cuts.map(({ host }) => host))}. What runs there may be only its copy`;
  const fix = 'The same drill removes it. recover run does so too, before it brings production to these hosts';
  return [finding('drill-copy', 'warn', message, { fix })];
}
