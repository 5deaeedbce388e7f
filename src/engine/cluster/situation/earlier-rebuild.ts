import { RefusedError, UsageError } from '../../errors.ts';
import { command } from '../../model/command.ts';
import { showList } from '../../model/measure-words.ts';
import { type HostFacts, provenCluster } from '../view.ts';
import { type Draft, names, NO_CHANGE } from './decision.ts';
import type { Deliberation } from './deliberation.ts';
import type { RunFacts } from './facts.ts';
import { isBlank, isUnused } from './judge.ts';
import { type ReadDisk, recordedMember, type ServingCluster } from './members.ts';

// An earlier command has begun or finished a rebuild. Hosts that were missing then come back with the data of the old
// cluster, unless someone has added them to the new one in the meantime.

type BegunRebuild = NonNullable<RunFacts['rebuild']>;

/**
 * The rebuild as the hosts show it. A run that was killed before it verified its cluster of one says that nobody has
 * joined. If somebody has, that cluster is in use, and its members must not be taken for those of the old one.
 */
export function observeRebuild(notes: Deliberation, clusters: readonly ServingCluster[]): BegunRebuild | null {
  const { rebuild } = notes.facts.run;
  if (rebuild === null || rebuild.stage === 'verified' || !hasGrown(notes, rebuild, clusters)) return rebuild;
  notes.risks.push(
    `Other members have joined the cluster that was rebuilt on ${rebuild.host}, so it is kept as it is now.`,
  );
  return { ...rebuild, stage: 'verified' };
}

function hasGrown(notes: Deliberation, rebuild: BegunRebuild, clusters: readonly ServingCluster[]): boolean {
  const { host: name, memberId, former } = rebuild;
  const hasNewData = rebuild.stage === 'rebuilt' || rebuild.isSwapped === true;
  const isNew = ({ id }: { readonly id: string }): boolean => id !== memberId && !former.ids.includes(id);
  const own = clusters.find(({ hosts }) => names(hosts).includes(name));
  // Before the source has its new data, it may only have returned to the old cluster.
  if (own !== undefined)
    return hasNewData
      ? own.list.members.length > 1
      : own.list.members.some(isNew) && !own.list.members.some(({ id }) => id !== memberId && former.ids.includes(id));
  if (clusters.some(({ list }) => list.members.some(({ id }) => id === memberId) && list.members.some(isNew)))
    return true;
  if (!hasNewData) return false;
  const [disk] = notes.read(notes.hosts.filter((host) => host.name === name));
  const { members = [], index = 0 } = disk?.evidence.report.confState ?? {};
  return (
    members.length > 1 &&
    (members.some(isNew) || (notes.facts.product.rejoinsWithOldId && (index ?? 0) > former.lastIndex))
  );
}

/** Gives up the data of old members, which may come back even with their majority. Returns the conflict, if there is one. */
export function discardOldMembers(
  notes: Deliberation,
  rebuild: BegunRebuild,
  clusters: readonly ServingCluster[],
): Draft | null {
  const source = rebuild.host;
  const next = [command('recover undo', [], { case: notes.facts.run.caseDir })];
  const { old, disks } = findOldMembers(notes, rebuild, clusters);
  // A host that the run has emptied may have been won by the old cluster since.
  const ofOld = clusters.filter(
    ({ hosts }) => !names(hosts).includes(source) && hosts.some((host) => old.includes(host)),
  );
  if (notes.kept !== null && [...old, ...ofOld.flatMap(({ hosts }) => hosts)].includes(notes.kept))
    throw new UsageError(
      `--keep ${notes.kept.name} names a host of the old cluster, and ${source} has been chosen in its place`,
      'To go back to the old cluster, undo this run first',
      { next },
    );
  notes.discard(old);
  const ahead = findLaterWrites(notes, disks);

  const serving = clusters.find((cluster) => cluster.hosts.some((host) => old.includes(host)) && !isUnused(cluster));
  if (serving === undefined) return null;
  const where = showList(names(serving.hosts));
  notes.risks.push(`The old cluster serves again on ${where}, and will be stopped.`);
  // Before the source was changed, a majority that has returned makes the rebuild needless.
  const isHarmless = rebuild.stage !== 'decided' && !serving.hosts.some((host) => ahead.includes(host));
  if (notes.kept !== null || isHarmless) return null;
  return notes.conflict(
    new RefusedError(
      'hosts-disagree',
      `the old cluster serves again on ${where}, and may hold writes that ${source} lacks`,
      `To keep ${source} and set the old data aside, add --keep ${source}. To go back to the old cluster, undo this run`,
      { next },
    ),
  );
}

function findOldMembers(notes: Deliberation, rebuild: BegunRebuild, clusters: readonly ServingCluster[]) {
  const unadded = notes.hosts.filter((host) => notes.historyOf(host).mayHoldOldData);
  if (rebuild.stage !== 'verified') {
    // The loss of the rebuild covers the other hosts.
    const unseen = unadded.filter((host) => notes.historyOf(host).wasUnseen === true);
    const serving = unadded.filter((host) => provenCluster(host) !== null && !notes.discarded.has(host));
    return { old: unadded, disks: notes.readAll([...new Set([...serving, ...unseen])]) };
  }
  // The source may have been given under another name.
  const hasOnlySource = ({ list }: ServingCluster): boolean =>
    list.members
      .filter(({ id }) => rebuild.former.ids.includes(id))
      .map(({ id }) => id)
      .join() === rebuild.memberId;
  const own = clusters.find(({ hosts }) => names(hosts).includes(rebuild.host));
  const joined = (own ?? clusters.find(hasOnlySource))?.hosts ?? [];
  const disks = notes
    .read(unadded.filter((host) => !joined.includes(host)))
    .filter((disk) => isLeftBehind(disk, rebuild, notes.facts.product.rejoinsWithOldId));
  return { old: disks.map(({ host }) => host), disks };
}

/** Whether a disk is that of a member which the rebuild has left behind. */
function isLeftBehind(disk: ReadDisk, { former, replaced, from }: BegunRebuild, rejoinsWithOldId: boolean): boolean {
  const { report } = disk.evidence;
  const id = report.memberId ?? recordedMember(disk)?.id;
  // The source may have seen the removal of a member whose own disk still lists it. A restored cluster has never heard
  // of the members that joined after its backup, and may use their ids again.
  const removed = 'plan' in from ? (replaced?.ids ?? []) : [];
  if (id === undefined || ![...former.ids, ...removed].includes(id)) return false;
  // A server that keeps its id has joined the new cluster only if it knows a later change of the members.
  return !rejoinsWithOldId || (report.confState?.index ?? 0) <= former.lastIndex;
}

/** Notes what is lost with the old disks, in addition to the loss of the rebuild. Returns the hosts that may hold more. */
function findLaterWrites(notes: Deliberation, disks: readonly ReadDisk[]): HostFacts[] {
  const used = disks.filter((disk) => !isBlank(disk)).map(({ host }) => host);
  const subjects = used.map(({ name }) => ({ host: name }));
  for (const [at, writes] of notes.inquiry.askAll('laterWrites', subjects).entries())
    notes.leftBehind.set(used[at] as HostFacts, writes);
  return [...notes.leftBehind].filter(([, writes]) => !writes.isKnown || writes.value !== null).map(([host]) => host);
}

/** @throws {InspectorError} If the host of the rebuild cannot be reached, or is not named. */
export function continueRebuild(notes: Deliberation, rebuild: BegunRebuild): Draft {
  const { missing, run } = notes.facts;
  const source = rebuild.host;
  const failure = missing.find(({ host }) => host === source);
  if (failure !== undefined) throw failure;
  if (!names(notes.hosts).includes(source))
    throw new UsageError(
      `the unfinished run in ${run.caseDir} rebuilds the cluster on ${source}, which is not named`,
      `Add --host ${source}, or begin again with --case <new directory>`,
    );
  const action = 'plan' in rebuild.from ? 'recover' : 'restore';
  return {
    ...NO_CHANGE,
    situation: action,
    summary: `An earlier run began to rebuild the cluster on ${source}, and this one continues it.`,
    hosts: notes.aroundSource(source, action),
    source: rebuild.source ?? source,
    rebuildLoss: rebuild.loss,
  };
}
