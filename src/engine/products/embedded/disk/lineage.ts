import type { LineageReport } from '../../../model/member-report.ts';
import type { LogPosition } from '../../../raft/core/types.ts';
import type { MemberParts } from './parts.ts';

/** Which recovery or restore a member descends from; undefined where its data names none. */
export function readLineage({ log, snapshots }: MemberParts, lastEntry: LogPosition): LineageReport | undefined {
  const identity = log?.records.identity.value ?? null;
  if (log === null || identity === null) return undefined;
  const id = identity.lineageId ?? null;
  const inSnapshots = snapshots.flatMap(({ named }) => named?.configuration.configuration.lineageIds ?? []);
  const formerIds = [...new Set([...log.survey.lineageIds, ...inSnapshots])].filter((other) => other !== id);
  const [mark] = log.records.recoveries.value ?? [];
  // In a damaged log the readable entries may end there too, so the tail descriptor has to agree.
  const ends = [lastEntry.index, log.tail?.position.index];
  const isUnstarted = id === null && mark !== undefined && ends.every((index) => index === mark.kept.index + 1);
  if (id === null && formerIds.length === 0 && !isUnstarted) return undefined;
  return { id, formerIds, unstartedPlanId: isUnstarted ? mark.planId : null };
}
