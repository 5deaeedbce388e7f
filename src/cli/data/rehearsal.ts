// Begins the rehearsal of a repository, for `snapshot rehearse`.
import { newAttempt } from '../../engine/workflows/repository/attempts/attempt.ts';
import { retireChecks } from '../../engine/workflows/repository/attempts/failed-checks.ts';
import { Recorder, requireRepository } from '../../engine/workflows/repository/attempts/recorder.ts';
import { RepositoryRehearsal } from '../../engine/workflows/repository/attempts/rehearsal.ts';
import { openRepository } from '../../engine/workflows/repository/open.ts';
import { readScheduledVerdict } from '../../engine/workflows/repository/protection/proofs.ts';
import { takeScheduledId } from '../../engine/workflows/repository/protection/rehearsal.ts';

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
