// Reads what restore drills have left on hosts, under the names that those have now.
import { findRenamedHosts } from '../../cluster/same-host.ts';
import { type CutRecord, parseCutRecord } from '../../model/cut-record.ts';
import type { Cut, CutServers, CutState } from '../../sites/cut/cut.ts';
import { readMachineMark } from '../../sites/machine-mark.ts';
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
