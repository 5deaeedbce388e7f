// Begins the rehearsal of a repository, for `snapshot rehearse`.
import { newAttempt } from '../../engine/workflows/repository/attempts/attempt.ts';
import { Recorder } from '../../engine/workflows/repository/attempts/recorder.ts';
import { RepositoryRehearsal } from '../../engine/workflows/repository/attempts/rehearsal.ts';
import { openRepository } from '../../engine/workflows/repository/open.ts';
import { takeScheduledId } from '../../engine/workflows/repository/protection/rehearsal.ts';

/** A shipper has recorded the beginning of its own rehearsal already. */
export async function beginRehearsal(
  repo: string,
  { tool, hasTarget }: { tool: string; hasTarget: boolean },
): Promise<RepositoryRehearsal> {
  const store = await openRepository(repo);
  const id = takeScheduledId();
  const mode = hasTarget ? 'point' : id === undefined ? 'manual' : 'scheduled';
  const recorder = new Recorder(store, newAttempt('rehearsal', mode, tool, id));
  if (id === undefined) await recorder.begin();
  return new RepositoryRehearsal(store, recorder);
}
