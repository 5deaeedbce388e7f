// Connects a command on a running cluster with the lock and the records of that cluster.
import type { MemberList } from '../../engine/live/member-list.ts';
import type { ChangeRecord } from '../../engine/model/change-record.ts';
import { Change, type ChangeRequest } from '../../engine/operations/change/change.ts';
import { findOtherChanges, type OtherChanges } from '../../engine/operations/change/notices.ts';
import { NO_RECORDS, readRecords, type Records } from '../../engine/operations/change/records.ts';
import { placesBeside, placeWithoutHosts } from '../../engine/sites/record-places.ts';
import type { Answer } from '../frame/base-command.ts';
import { manner, showWarning } from '../frame/output-options.ts';
import { warningLines } from '../render/screen.ts';
import type { OpenedCluster } from './live-command.ts';

type IsOwn = (record: ChangeRecord) => boolean;

/** @param list Null if the members cannot be listed. A practice cluster has no records. */
export async function recordsOf(
  { hosts, cluster, isLab }: OpenedCluster,
  list: Pick<MemberList, 'clusterId'> | null,
): Promise<Records> {
  if (hosts !== null) return readRecords(await placesBeside(hosts.servers));
  return isLab || list === null ? NO_RECORDS : readRecords([placeWithoutHosts(cluster.kind, list.clusterId)]);
}

/** The changes that are running or unfinished, for a command that only looks. */
export async function findChanges(
  opened: OpenedCluster,
  list: MemberList | null,
  isOwn?: IsOwn,
): Promise<OtherChanges> {
  const { cluster, connection } = opened;
  return findOtherChanges(await recordsOf(opened, list), { cluster: list && cluster, list, connection, isOwn });
}

/** Shows these changes above an answer. */
export function withChanges<T>(answer: Answer<T>, { findings }: OtherChanges): Answer<T> {
  if (findings.length === 0) return answer;
  return {
    ...answer,
    findings: [...findings, ...(answer.findings ?? [])],
    screen: (style) => [...warningLines(findings, style), '', ...answer.screen(style)],
  };
}

export interface LockedCluster {
  readonly change: Change;
  /** They are read under the lock. */
  readonly records: Records;
}

/**
 * Holds the lock of a cluster while `work` runs, and warns of the changes that others have left unfinished.
 * @throws {RefusedError} `hosts-locked`, `upgrade-running`, `change-running`.
 */
export function whileLocked<T>(
  opened: OpenedCluster,
  list: MemberList,
  {
    isOwn,
    ...request
  }: Pick<ChangeRequest, 'command' | 'kind' | 'lock' | 'needsLock' | 'run' | 'progress'> & { readonly isOwn?: IsOwn },
  work: (locked: LockedCluster) => Promise<T>,
): Promise<T> {
  const { cluster, connection, hosts } = opened;
  const warn = manner().quiet ? undefined : showWarning;
  const all = { ...request, hosts: hosts?.servers.map(({ host }) => host) ?? [], connection, warn };
  return Change.during(all, cluster, async (change) => {
    const records = await recordsOf(opened, list);
    change.heed(records);
    const { findings } = await findOtherChanges(records, { cluster: null, list, connection, isOwn, hasLock: true });
    for (const { message } of findings) warn?.(message);
    return work({ change, records });
  });
}
