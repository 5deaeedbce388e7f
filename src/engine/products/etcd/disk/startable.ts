import type { MemberParts } from './member-parts.ts';

/**
 * Why a member cannot be made to start from its own files; null when it can. The keys live in the db alone (a `.snap`
 * holds only members), so a sound db that the log joins without a gap is enough: where etcd itself would refuse (damage
 * in the log, a missing `.snap`, a log that ends before the db), the recovery rebuilds the log around it. A log that
 * holds every entry from the first one on needs no db at all: etcd makes it anew.
 */
export function whyNotStartable(
  { backend, directory, log }: Pick<MemberParts, 'backend' | 'directory' | 'log'>,
  holdsEverything: boolean,
): string | null {
  if (holdsEverything) return null;
  const { run } = log.survey;
  if (backend.name === null) return 'it has no db, and its log does not hold every entry from the first one on';
  if (backend.problem !== null || !backend.db) return backend.problem ?? 'its db cannot be read';
  if (directory.segments.length === 0) return null;
  const applied = backend.db.consistentIndex ?? 0;
  if (!run.isEmpty && run.first > applied + 1)
    return `entries ${applied + 1}-${run.first - 1} are missing between its db and its log`;
  return run.isEmpty && applied === 0 ? 'its log is empty and its db has applied nothing' : null;
}
