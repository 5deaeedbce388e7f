// Tells the backups where a rebuilt cluster came from, so that they follow it and refuse every other one.
import type { Rebuild } from '../../../cluster/situation/facts.ts';
import { serversOn } from '../../../cluster/situation/judge.ts';
import { provenCluster } from '../../../cluster/view.ts';
import { InspectorError } from '../../../errors.ts';
import { resultOrError } from '../../../live/failures.ts';
import { serversOf } from '../../../model/snapshot-file.ts';
import { placesBeside } from '../../../sites/record-places.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { type Descent, DESCENT_FORMAT, recordInStore, recordOnHosts } from '../../repository/descent.ts';
import { mayBeRefused } from '../../repository/history/kinship.ts';
import type { Course } from './course.ts';
import type { RunJournal } from './journal.ts';
import type { RunOptions } from './options.ts';
import { isFedByOther } from './other-feeder.ts';
import type { HostsPick } from './ranking.ts';
import { isRewind } from './target.ts';

const NOT_FOLLOWED =
  'The backups do not follow the cluster that this undo brings back, because it may lack what they hold. ' +
  'If it is to take their place, run snapshot save --repo on it once with --override other-cluster.';

interface Audience {
  readonly servers: readonly HostServer[];
  readonly repo: string | undefined;
  readonly warn: ((text: string) => void) | undefined;
}

/** What the hosts hold before a rebuild. A run that is continued can no longer see that, so the journal keeps it. */
export function describeReplaced(course: Course, pick: HostsPick | null): NonNullable<Rebuild['replaced']> {
  const lists = course.hosts.flatMap(({ host }) => provenCluster(host)?.list ?? []);
  const reports = (pick?.disks ?? []).map(({ evidence }) => evidence.report);
  const { origin, knownEnd } = course.backup?.fetched ?? {};
  const ids = [
    ...new Set([...lists.flatMap(({ members }) => members.map(({ id }) => id)), ...serversOn(pick?.disks ?? [])]),
  ];
  const committed = lists.map(({ commitIndex }) => commitIndex);
  const applied = course.hosts.map(({ host }) => host.state?.index ?? 0);
  const lastIndex = Math.max(0, ...committed, ...applied, ...reports.map(({ lastEntry }) => lastEntry.index));
  return {
    ids,
    index: Math.max(0, ...committed, ...reports.map(({ commitFloor }) => commitFloor)),
    ...(course.situation === 'restore' && !continuesBackup(course, ids, lastIndex) && { isForeign: true }),
    ...(origin && {
      backups: {
        timeline: origin.backup.timeline,
        index: knownEnd?.index ?? 0,
        isNewest: origin.backup.timeline === origin.catalog.timelines[0]?.number,
      },
    }),
  };
}

/** Servers that have lost their disks may have founded an empty cluster with the old ids. */
function continuesBackup({ backup }: Course, ids: readonly string[], lastIndex: number): boolean {
  if (backup?.snapshot == null) return false;
  const { timelines = [], refusal = null } = backup.fetched?.origin.catalog ?? {};
  const isRefused = refusal !== null && mayBeRefused(refusal, { clusterId: null, members: [...ids] });
  const isKnown = (backup.kin ?? serversOf(backup.snapshot)).some((id) => ids.includes(id));
  return isKnown && !isRefused && lastIndex >= (timelines[0]?.end.index ?? backup.snapshot.index ?? 0);
}

/** It is called when the old servers are stopped and the new data is in place. A copy beside its original gets no record. */
export async function recordRebuild(rebuild: Rebuild, course: Course, options: RunOptions): Promise<void> {
  const servers = course.hosts.map(({ host }) => host.server);
  if (options.drill !== undefined || (await isFedByOther(course.backup?.feed))) return;
  const { changeId: id, former, replaced, memberId } = rebuild;
  const isRestore = 'restored' in rebuild.from;
  const backups = replaced?.backups;
  const isBehind = former.lastIndex < Math.max(replaced?.index ?? 0, backups?.index ?? 0);
  await publish(
    {
      id,
      kind: isRestore ? (isRewind(options) ? 'rewind' : 'restore') : 'recovery',
      from: {
        members: [...former.ids],
        index: former.lastIndex,
        ...(isRestore && backups && { timeline: backups.timeline }),
      },
      to: {
        members: memberId === null ? [] : [memberId],
        index: former.lastIndex,
        revision: rebuild.from.revision ?? null,
      },
      hasStarted: true,
      leavesEntries: isBehind || (isRestore && backups?.isNewest !== true),
    },
    { servers, repo: options.repo, warn: options.onWarning },
  );
}

/** It is called when the old data is back, and before its servers start. */
export async function recordUndo(journal: RunJournal, servers: readonly HostServer[], warn: Audience['warn']) {
  const rebuilds = journal.all('rebuild').map(({ rebuild }) => rebuild);
  const [first] = rebuilds;
  if (first === undefined || journal.all('starting').length === 0) return;
  const { ids, index } = first.replaced ?? { ids: first.former.ids, index: first.former.lastIndex };
  const repo = journal.all('confirmed').findLast((line) => line.repo !== undefined)?.repo;
  // A record would make that cluster's snapshots the newest, and a prune would then remove the real ones.
  if ('restored' in first.from && (first.replaced === undefined || first.replaced.isForeign)) {
    if (repo !== undefined && ids.length > 0) warn?.(NOT_FOLLOWED);
    return;
  }
  await publish(
    {
      id: `${first.changeId}-undone`,
      kind: 'undo',
      from: { members: rebuilds.flatMap(({ memberId }) => memberId ?? []), index: first.former.lastIndex },
      to: { members: [...ids], index, revision: null },
      leavesEntries: true,
    },
    { servers, repo, warn },
  );
}

async function publish(facts: Omit<Descent, 'format' | 'at' | 'product'>, { servers, repo, warn }: Audience) {
  const product = servers[0]?.product.name ?? '';
  const descent: Descent = { format: DESCENT_FORMAT, at: new Date().toISOString(), product, ...facts };
  const open = async () => (await import('../../repository/open.ts')).openRepository(repo ?? '');
  const onHosts = async (): Promise<string[]> => {
    const places = await resultOrError(placesBeside(servers));
    return places instanceof InspectorError ? [places.message] : recordOnHosts(places, descent);
  };
  const problems = (await Promise.all([onHosts(), repo === undefined ? [] : recordInStore(open, descent)])).flat();
  if (problems.length > 0)
    warn?.(
      `The backups may not learn of this ${descent.kind}: ${problems.join('; ')}. It goes on. Afterwards, if doctor ` +
        '--repo shows that they have stopped, run snapshot save --repo once with --override other-cluster.',
    );
}
