import type { MemberList } from '../../../live/member-list.ts';
import { type ConnectedCluster, whileLocked } from '../../../operations/change/connected-cluster.ts';
import { DrillHooks } from './drill-hooks.ts';
import { DrillJournal } from './drill-journal.ts';
import { describeDrill } from './own-cluster.ts';
import type { Hooks } from './run-hooks.ts';

interface HookedDrill {
  readonly runId: string;
  readonly scenario: string;
  readonly needsLock: boolean;
  readonly hooks: Hooks;
  readonly onStop: (name: string, line: string) => void;
  readonly journal: DrillJournal;
}

/** Holds the lock and keeps the record while a drill stops and starts members with the operator's hooks. */
export function underDrillLock<T>(
  opened: ConnectedCluster,
  list: MemberList,
  { runId, scenario, needsLock, journal, ...means }: HookedDrill,
  work: (control: DrillHooks) => Promise<T>,
): Promise<T> {
  const { cluster, endpoints } = opened;
  const request = { command: 'drill run', kind: 'drill', lock: 'optional', needsLock, run: runId } as const;
  return whileLocked(opened, list, request, async ({ change, records }) => {
    const record = change.record(records, describeDrill(runId, scenario, list, journal));
    const control = new DrillHooks({ cluster, list, endpoints, ...means }, journal, change.gate);
    return work(control).finally(() => record.end(journal.unfinished() !== null));
  });
}
