// A real restore proves a backup as well as a rehearsal does, so `recover run --repo` adds it to the history.
import type { Finding } from '../../../model/finding.ts';
import type { RunReport } from '../../../model/run-report.ts';
import { type FetchedBackup, findFlaw } from '../fetch.ts';
import type { ObjectStore } from '../object-store.ts';
import { nameByTime } from '../record.ts';
import { newAttempt } from './attempt.ts';
import { findBasis } from './basis.ts';
import { Recorder } from './recorder.ts';

/**
 * Records a finished restore of a whole backup. A failure may be the fault of the hosts, so it is not recorded.
 * @returns A warning if the repository could not be written.
 */
export async function recordRestore(
  store: ObjectStore,
  fetched: FetchedBackup,
  { state, restored, product, startedAt }: Pick<RunReport, 'state' | 'restored' | 'product' | 'startedAt'>,
  { tool, isChosenPoint }: { readonly tool: string; readonly isChosenPoint: boolean },
): Promise<Finding[]> {
  if (state !== 'done' || restored?.sha256 !== fetched.stored.sha256) return [];
  // A run that was continued may have restored an earlier state than the repository holds now.
  const isShort = !isChosenPoint && (restored.asOf.index ?? 0) < fetched.complete.index;
  if (isShort || findFlaw(fetched, !isChosenPoint) !== null) return [];
  const { catalog, backup } = fetched.origin;
  const id = nameByTime(Date.parse(startedAt));
  const recorder = new Recorder(store, newAttempt('restore', isChosenPoint ? 'point' : 'manual', tool, id));
  const { index, time, bound } = restored.asOf;
  await recorder.end({
    outcome: 'passed',
    detail: 'a recovery has restored the backup',
    product,
    basis: (await findBasis(catalog, backup)) ?? undefined,
    snapshot: { object: backup.record.object, bytes: restored.bytes, takenAt: restored.takenAt },
    reached: { index, time, bound, replayed: restored.replayed },
  });
  return recorder.findings;
}
