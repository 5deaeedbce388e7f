// How `doctor` and `status` look at an open cluster.
import type { MemberList } from '../../engine/live/member-list.ts';
import { type Command, formatCommand, type ToolCommand } from '../../engine/model/command.ts';
import { recordsOf } from '../../engine/operations/change/connected-cluster.ts';
import type { OtherChanges } from '../../engine/operations/change/notices.ts';
import { REAL_CLOCK } from '../../engine/system/wait.ts';
import { type Examination, examine, NoListError } from '../../engine/workflows/doctor/cluster/examine.ts';
import { investigate, type Investigation } from '../../engine/workflows/doctor/diagnose/investigate.ts';
import type { OpenedCluster, OpenOptions } from './live-command.ts';
import { nameCluster } from './name-cluster.ts';

export const TO_EXAMINE: OpenOptions = { looks: true, readsLogs: true, showsHosts: true, examinesThisHost: true };

export interface LookOptions {
  /** For each request. */
  readonly timeoutMs?: number | undefined;
  readonly overrides?: readonly string[];
  /** Returns the command that takes the steps of an examination. */
  readonly offer?: ((found: Examination) => ToolCommand<'doctor'>) | undefined;
  /** Is called when the servers have answered, before the hosts are judged. */
  readonly onSeen?: (seen: Examination | NoListError) => void;
}

export async function lookAtCluster(
  opened: OpenedCluster,
  { timeoutMs = 5000, overrides = [], offer, onSeen }: LookOptions,
): Promise<[Examination | NoListError, Investigation]> {
  const { cluster, connection } = opened;
  const hosts =
    opened.hosts && (await import('../../engine/workflows/doctor/diagnose/gather.ts')).beginExamination(opened.hosts);
  const seen = await examine(cluster, opened, { timeoutMs, ...REAL_CLOCK }).then(
    (found): Examination => ({
      ...found,
      checks: found.checks.map((check) =>
        check.fix === undefined ? check : { ...check, fix: nameCluster(check.fix, connection) },
      ),
    }),
    (failure: unknown) => (failure instanceof NoListError ? failure : Promise.reject(failure)),
  );
  onSeen?.(seen);
  const execute = seen instanceof NoListError || seen.cures.length === 0 ? null : (offer?.(seen) ?? null);
  const readRecords = (list: MemberList | null) => recordsOf(opened, list);
  return [seen, await investigate(seen, { kind: cluster.kind, connection, hosts, execute, overrides, readRecords })];
}

/**
 * A server that a running command has stopped needs no repair. Any unfinished change but a recovery is continued after the
 * repair, because it may need a healthy cluster.
 * @param ways What the record of the last upgrade advises. It replaces any other command for an upgrade.
 */
export function chooseNext(
  repairs: readonly Command[],
  { isRunning, next }: OtherChanges,
  ways: Command[] | null = null,
): Command[] {
  const recoveries = next.filter((each) => 'id' in each && each.id === 'recover run');
  const isReplaced = (each: Command) => ways !== null && 'id' in each && each.id.startsWith('upgrade ');
  const others = [...recoveries, ...repairs, ...next].filter((each) => !isReplaced(each));
  const all = isRunning ? [] : [...others, ...(ways ?? [])];
  return [...new Map(all.map((each) => [formatCommand(each), each])).values()];
}
