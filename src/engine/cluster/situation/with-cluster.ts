import { RefusedError } from '../../errors.ts';
import { type LiveMember, toleranceOf } from '../../live/member-list.ts';
import { commandText, placeholder } from '../../model/command.ts';
import { counted, showList } from '../../model/measure-words.ts';
import { noteMoves, presentAddress } from './addresses.ts';
import { type Decision, type HostDecision, hostsWith, names, NO_CHANGE } from './decision.ts';
import type { Deliberation } from './deliberation.ts';
import type { BackupFacts, HostFacts } from './facts.ts';
import { isAhead, isForeign, judgeDisk } from './judge.ts';
import { findMember, type ReadDisk, recordedMember, type ServingCluster } from './members.ts';

/** A majority lives, so no write can be lost: the other hosts are started, or join as new members. */
export function withCluster(notes: Deliberation, cluster: ServingCluster): Decision {
  const { list } = cluster;
  const inCluster = cluster.hosts.filter((host) => !notes.discarded.has(host));
  // Empty servers that found a cluster get the old ids, so a survivor may join them and keep data that they lack.
  const unequal = cluster.hosts.find(({ view }) => view?.list.unequalStates !== undefined)?.view?.list.unequalStates;
  if (unequal !== undefined && inCluster.length === cluster.hosts.length) return divergence(notes, unequal);
  notes.read(notes.hosts.filter((host) => !inCluster.includes(host) && !isJoining(notes, host)));
  const judged = notes.hosts.map((host) => ({ host, action: judgeHost(notes, host, cluster) }));
  for (const { action } of judged)
    if (typeof action !== 'string')
      return notes.disagreement(`${action.problem} the cluster that serves on ${showList(names(inCluster))}`);

  const leaving = cluster.hosts.filter(
    (host) => notes.discarded.has(host) && findMember(list, host)?.healthy !== false,
  );
  if (leaving.length > 0 && list.failuresTolerated === 0)
    return notes.disagreement(
      `the cluster would lose its majority without ${showList(names(leaving))}`,
      'Run this without --replace first, so that the other members are healthy',
    );

  const starters = judged.filter(({ action }) => action === 'start').map(({ host }) => host);
  noteMovedStarters(notes, starters, cluster);
  const hosts = judged.map(({ host, action }): HostDecision => {
    const isUnreachable = notes.moves.has(host) && !notes.facts.product.learnsNewAddresses;
    return typeof action !== 'string' || action === 'rejoin' || isUnreachable
      ? notes.join(host)
      : notes.act(host, action);
  });
  const { backup, run } = notes.facts;
  const isCompared = backup !== null && notes.kept === null && run.rebuild === null;
  const conflict = isCompared ? compareBackup(notes, backup, { ...cluster, hosts: inCluster }, hosts) : null;
  if (conflict !== null) return conflict;
  if (hostsWith({ hosts }, 'rejoin', 'join').length > 0) checkOnlyMember(notes, cluster);
  return summarise(notes, cluster, hosts);
}

function divergence(notes: Deliberation, unequal: string): Decision {
  const save = commandText('snapshot save', [], { host: [placeholder('its host')], output: 'right.snap' });
  return notes.disagreement(
    `the members serve different data, because ${unequal}`,
    'If most members have the right data, add --replace with the other hosts. Otherwise back up the member that has it ' +
      `(${save}), and add --snapshot right.snap --replace ${names(notes.hosts).join(',')}`,
  );
}

/** Whether an interrupted run has set the old data of this host aside, and begun to add it. */
function isJoining(notes: Deliberation, host: HostFacts): boolean {
  return notes.historyOf(host).rejoin === 'joining' && !notes.discarded.has(host);
}

function judgeHost(
  notes: Deliberation,
  host: HostFacts,
  cluster: ServingCluster,
): 'keep' | 'start' | 'join' | 'rejoin' | { problem: string } {
  if (notes.discarded.has(host)) return 'rejoin';
  if (isJoining(notes, host)) return 'join';
  if (cluster.hosts.includes(host)) {
    const member = findMember(cluster.list, host);
    if (member?.movedTo !== undefined && !notes.facts.product.learnsNewAddresses) return 'rejoin';
    return member?.healthy === true && member.role === 'voter' ? 'keep' : 'start';
  }
  const disk = notes.disks.get(host);
  if (disk === undefined) return 'rejoin';
  const judged = judgeDisk(disk, withCurrentPosition(notes, disk, cluster));
  return typeof judged !== 'string' && notes.kept !== null ? 'rejoin' : judged;
}

/**
 * The disks are read after the survey, and a supervisor such as the kubelet may start a stopped member in between. So
 * the cluster is asked again before such a disk counts as ahead of it.
 */
function withCurrentPosition(
  notes: Deliberation,
  { host, evidence: { report } }: ReadDisk,
  cluster: ServingCluster,
): ServingCluster {
  const {
    list,
    hosts: [asked],
  } = cluster;
  const seemsAhead = report.commitFloor > list.commitIndex || report.lastEntry.term > list.term;
  if (asked === undefined || host.isRunning || !seemsAhead) return cluster;
  return { ...cluster, list: { ...list, ...notes.inquiry.ask('position', { host: asked.name }) } };
}

/** The cluster's own list counts, because an address may have been updated while its member was stopped. */
function noteMovedStarters(notes: Deliberation, starters: readonly HostFacts[], cluster: ServingCluster): void {
  const placements = starters.flatMap((host) => {
    const disk = cluster.hosts.includes(host) ? undefined : notes.disks.get(host);
    const id = disk && recordedMember(disk)?.id;
    const member = cluster.list.members.find((each) => each.id === id);
    return member === undefined ? [] : [{ host, addresses: member.addresses }];
  });
  noteMoves(notes, placements);
}

/** A cluster of one serves at any address, and new members look for it at the recorded one. */
function checkOnlyMember(notes: Deliberation, { list, hosts: [host] }: ServingCluster): void {
  const [member, ...others] = list.members.filter(({ role }) => role === 'voter');
  if (host === undefined || member === undefined || others.length > 0 || presentAddress(host) === null) return;
  if (notes.facts.product.learnsNewAddresses) return;
  noteMoves(notes, [{ host, addresses: member.addresses }]);
  const to = notes.moves.get(host)?.to;
  if (to == null) return;
  const update = commandText('member update', [member.id, to], { host: [host.target] });
  notes.obstacles.push(
    new RefusedError(
      'address-invalid',
      `new members could not reach ${host.name}, because the cluster lists it at ${showList(member.addresses)}`,
      `Correct its address first: ${update}`,
    ),
  );
}

/** Returns the conflict if the backup is further on than the cluster, or of another one. */
function compareBackup(
  notes: Deliberation,
  backup: BackupFacts,
  { list, contents, hosts: inCluster }: ServingCluster,
  hosts: readonly HostDecision[],
): Decision | null {
  const ids = list.members.map(({ id }) => id);
  const isStranger = isForeign(backup.snapshot, ids);
  const isLogFurther = !isStranger && backup.shippedTo > list.commitIndex;
  const isFurther = isLogFurther || isAhead(backup.snapshot, list.commitIndex, contents?.revision);
  // A restore gives the members new ids, and repeating its command afterwards must find nothing to do.
  const isIdle = !isFurther && hosts.every(({ action }) => action === 'keep');
  if (isStranger && !isIdle) return notes.foreignSnapshot(backup, inCluster);
  if (isFurther)
    return notes.disagreement(
      `the snapshot is further on than the cluster that serves on ${showList(names(inCluster))}`,
      `To replace that cluster by the snapshot, add --replace ${names(notes.hosts).join(',')}`,
    );
  if (isStranger) notes.risks.push('The snapshot is not used. It shares no server with the cluster that serves.');
  else notes.noteUnusedSnapshot('the cluster serves');
  return null;
}

function summarise(notes: Deliberation, { list }: ServingCluster, hosts: readonly HostDecision[]): Decision {
  const [replaced, started] = [hostsWith({ hosts }, 'rejoin', 'join'), hostsWith({ hosts }, 'start')];
  const hasHost = (member: LiveMember): boolean => notes.hosts.some((host) => findMember(list, host) === member);
  const down = list.members.filter((member) => !member.healthy && !hasHost(member)).map(({ id, name }) => name || id);
  if (replaced.length > 0 && down.length > 0)
    notes.risks.push(`To make room, the run removes what does not answer: ${showList(down)}.`);
  const voters = list.members.filter(({ role }) => role === 'voter');
  const healthyVoters = voters.filter(({ healthy }) => healthy).length;
  const state = `The cluster serves with ${healthyVoters} of ${counted(toleranceOf(list.members).voters, 'voter')}`;
  const course = {
    ...NO_CHANGE,
    hosts,
    loss: notes.loss,
    clusterId: list.clusterId,
    voters: voters.length,
    healthyVoters,
  };
  if (replaced.length > 0)
    return { ...course, situation: 'replace', summary: `${state}, and ${showList(replaced)} must be added to it.` };
  if (started.length > 0)
    return { ...course, situation: 'start', summary: `${state}, and the data on ${showList(started)} is intact.` };
  if (down.length === 0) return { ...course, situation: 'healthy', summary: `${state}.` };
  const summary = `${state}, and no host is there to take the place of ${showList(down)}.`;
  return { ...course, situation: 'replace', summary };
}
