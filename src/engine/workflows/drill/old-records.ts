// Versions up to 0.5.0 did not say in a result what it is evidence of. This reads as much of that as the result shows.
import { SNAPSHOT_REHEARSAL, SNAPSHOT_VERIFICATION } from '../../model/drill-names.ts';
import type { DrillRecord } from '../../model/drill-record.ts';
import type { Outcome } from '../../model/proof.ts';
import { OWN_CHECK } from '../repository/attempts/attempt.ts';

/** It has no cluster, and its repository is only a spelling, so it counts for `--repo` only if that shows the run. */
export function withProof(record: DrillRecord): DrillRecord {
  const { proof, scenario, backup, restore, isChosenPoint, isScheduled } = record;
  if (proof !== undefined || (backup ?? restore) === undefined) return record;
  const location = findTypedRepository(record);
  return {
    ...record,
    proof: {
      kind:
        scenario === SNAPSHOT_REHEARSAL ? 'rehearsal' : scenario === SNAPSHOT_VERIFICATION ? 'verification' : 'drill',
      mode: isChosenPoint === true ? 'point' : isScheduled === true ? 'scheduled' : 'manual',
      outcome: readOutcome(record),
      repository: location === null ? null : { location, endpoint: null },
    },
  };
}

/** What was given to `--repo`, or null. */
export function findTypedRepository({ backup, restore, cluster }: DrillRecord): string | null {
  // The label of a drill is its repository, or else a pattern of files.
  if (restore !== undefined) return cluster?.id === restore.source ? restore.source : null;
  if (backup === undefined || !/\s--repo\s/.test(cluster?.command ?? '')) return null;
  return backup.path.replace(/\/snapshots\/[^/]+$/, '');
}

function readOutcome({ verdict, checks }: DrillRecord): Outcome {
  if (verdict !== 'fail') return verdict === 'pass' ? 'passed' : 'incomplete';
  const failed = checks.filter(({ ok }) => ok === false);
  return failed.length > 0 && failed.every(({ name }) => name === OWN_CHECK) ? 'check-failed' : 'failed';
}
