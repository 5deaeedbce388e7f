// The record of `snapshot rehearse`.
import type { SnapshotRehearsal } from '../../engine/model/verify-report.ts';
import { type Attempt, newAttempt, withEnding } from '../../engine/workflows/repository/attempts/attempt.ts';
import { retireChecks } from '../../engine/workflows/repository/attempts/failed-checks.ts';
import { Recorder, requireRepository } from '../../engine/workflows/repository/attempts/recorder.ts';
import { describeRehearsal, RepositoryRehearsal } from '../../engine/workflows/repository/attempts/rehearsal.ts';
import { openRepository } from '../../engine/workflows/repository/open.ts';
import { readScheduledVerdict } from '../../engine/workflows/repository/protection/proofs.ts';
import { takeScheduledId } from '../../engine/workflows/repository/protection/rehearsal.ts';
import { nameByTime } from '../../engine/workflows/repository/record.ts';

/** A shipper has recorded the beginning of its own rehearsal already. */
export async function beginRehearsal(
  repo: string,
  { tool, hasTarget, retired = [] }: { tool: string; hasTarget: boolean; retired?: readonly string[] | undefined },
): Promise<RepositoryRehearsal> {
  const store = await openRepository(repo);
  const id = takeScheduledId();
  const mode = hasTarget ? 'point' : id === undefined ? 'manual' : 'scheduled';
  const recorder = new Recorder(store, newAttempt('rehearsal', mode, tool, id));
  if (retired.length > 0) {
    await requireRepository(store);
    await retireChecks(store, retired, recorder.attempt, await readScheduledVerdict(store, Date.now()));
  }
  if (id === undefined) await recorder.begin();
  return new RepositoryRehearsal(store, recorder);
}

/** A file has no history that could take the beginning. */
export function recordFileRehearsal(
  report: SnapshotRehearsal,
  checks: readonly string[] | undefined,
  tool: string,
): Attempt {
  const begun = newAttempt('rehearsal', 'manual', tool, nameByTime(Date.parse(report.startedAt)));
  return withEnding(begun, describeRehearsal(report, checks));
}
