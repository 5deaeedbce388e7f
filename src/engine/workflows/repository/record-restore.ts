// Lets the backups follow a cluster that is started on the result of `snapshot restore --repo`.
import { unlessFailed } from '../../live/failures.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { RestoreReport } from '../../operations/restore/restore.ts';
import { DESCENT_FORMAT, recordInStore } from './descent.ts';
import { watchFeed } from './feed.ts';
import type { FetchedBackup } from './fetch.ts';
import { openRepository } from './open.ts';
import { nameByTime } from './record.ts';

const FIX = 'If it replaces that cluster, run snapshot save --repo on it once with --override other-cluster';

/** Whether a cluster that serves is feeding the repository, so that a restored member is only a copy. It takes seconds. */
export async function isOriginalServing(repo: string): Promise<boolean> {
  const ask = async () => (await watchFeed(await openRepository(repo)))?.awaitNewProof();
  return (await unlessFailed(ask()))?.isNew === true;
}

/** @param isCopy See `isOriginalServing`. */
export async function recordRestoredMember(
  repo: string,
  { origin: { catalog, backup }, knownEnd }: Pick<FetchedBackup, 'origin' | 'knownEnd'>,
  { member, replay, bumpedRevision }: RestoreReport,
  isCopy: boolean,
): Promise<Finding[]> {
  const unfollowed = 'the backups will not follow a cluster that starts on this data';
  if (isCopy)
    return [
      finding('descent-not-recorded', 'info', `the cluster of the repository still serves, so ${unfollowed}`, {
        fix: FIX,
      }),
    ];
  const { record, timeline } = backup;
  const index = replay?.to ?? record.index;
  const leavesEntries = index < knownEnd.index || timeline !== catalog.timelines[0]?.number;
  const problems = await recordInStore(() => openRepository(repo), {
    format: DESCENT_FORMAT,
    id: nameByTime(Date.now()),
    kind: leavesEntries ? 'rewind' : 'restore',
    at: new Date().toISOString(),
    product: record.product,
    from: { members: record.members, index, timeline },
    to: { members: member.id === null ? [] : [member.id], index, revision: bumpedRevision ?? null },
    leavesEntries,
  });
  const { refusal } = catalog;
  // The next attempt to back that one up would use the record up.
  if (refusal !== null && member.id !== null && refusal.members?.includes(member.id) === true)
    problems.push(
      `the repository has refused a cluster that has a member ${member.id} too, and may take this one for it`,
    );
  return problems.map((problem) =>
    finding('descent-not-recorded', 'warn', `${problem}, so ${unfollowed}`, { fix: FIX }),
  );
}
