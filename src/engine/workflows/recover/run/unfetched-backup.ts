// The repository of a profile is at hand in every run, and most runs do not need it. Its listing decides whether one does.
import { endsAfter } from '../../../cluster/pick/backups.ts';
import { serversOn } from '../../../cluster/situation/judge.ts';
import { provenCluster } from '../../../cluster/view.ts';
import { InspectorError, RefusedError } from '../../../errors.ts';
import type { Chosen } from './choose.ts';
import type { RunJournal } from './journal.ts';
import type { RunBackup } from './options.ts';

export class UnreadRepositoryError extends RefusedError {
  /** @param isNeeded Set if its listing shows that it may hold more than the hosts. */
  constructor(cause: InspectorError, isNeeded: boolean) {
    const problem = cause instanceof RefusedError ? cause.reason : cause.message;
    const stake = isNeeded ? 'may hold writes that the hosts lack, and cannot be used' : 'cannot be read';
    const hints = [cause.hint, 'To recover from the hosts alone, add --no-repo'].filter((hint) => hint !== '');
    super('repository-unreadable', `the repository of the profile ${stake}: ${problem}`, hints.join('. '), { cause });
  }
}

export async function orRefuse<T>(reading: Promise<T>, isNeeded: boolean): Promise<T> {
  return reading.catch((error: unknown) => {
    throw error instanceof InspectorError ? new UnreadRepositoryError(error, isNeeded) : error;
  });
}

/** Where a history ends, and which servers it knows. */
export interface Reach {
  readonly index: number;
  readonly revision: number | null;
  readonly servers: readonly string[];
}

/** Whether a cluster that serves has all that the repository holds. An empty one may have the ids of the lost one. */
export function holdsAll(cluster: Reach, stored: Reach): boolean {
  const isBehind = cluster.revision !== null && cluster.revision < Math.max(2, stored.revision ?? 0);
  return isKin(cluster.servers, stored.servers) && cluster.index >= stored.index && !isBehind;
}

function isKin(servers: readonly string[], stored: readonly string[]): boolean {
  return stored.length === 0 || servers.some((id) => stored.includes(id));
}

/** A run that has begun a restore from this repository goes on with it, until a host has the data. */
export function continuesRestore(journal: RunJournal, repo: string | undefined): boolean {
  const { binding, rebuild } = journal;
  const isRestore = rebuild !== null && 'restored' in rebuild.from && binding?.repo === repo;
  return isRestore && journal.sinceRebuild('rebuilt').length === 0;
}

/** Whether the course that was chosen without the backup could be another one with it. In doubt, it could. */
export function mayChangeCourse({ catalog, kin = [] }: RunBackup, { course, pick }: Chosen): boolean {
  const [newest] = catalog?.timelines ?? [];
  if (newest === undefined) return true;
  const revision = newest.backups[0]?.record.revision ?? null;
  const stored = { index: newest.end.index, revision, servers: kin };
  if (pick === null) {
    const kept = course.hosts.flatMap(({ host, action }) => (action === 'keep' && provenCluster(host)) || []);
    const reaches = kept.map(({ list, contents }) => ({
      index: list.commitIndex,
      revision: contents?.revision ?? null,
      servers: list.members.map(({ id }) => id),
    }));
    return !reaches.some((reach) => holdsAll(reach, stored));
  }
  const { disks, outcome } = pick;
  const source = outcome.surveys.find(({ member }) => member.label === (course.source ?? outcome.report.source));
  const report = disks.find(({ host }) => host.name === source?.member.label)?.evidence.report;
  if (source === undefined || report === undefined || course.salvage !== undefined) return true;
  // The log of a host that cannot be the source may be replayed on the snapshot.
  const others = outcome.report.loss.verdict === 'none' ? [] : disks.map(({ evidence }) => evidence.report.lastEntry);
  const own = report.state?.revision ?? null;
  const unapplied = report.lastEntry.index - (report.appliedIndex ?? report.lastEntry.index);
  return (
    [newest.end, ...others].some((end) => endsAfter(end, source)) ||
    (own !== null && own + unapplied < (revision ?? 0)) ||
    !isKin(serversOn(disks), kin)
  );
}
