import { RefusedError } from '../../errors.ts';
import { type LiveMember, type MemberList, toleranceOf } from '../../live/member-list.ts';
import { commandText, placeholder } from '../../model/command.ts';
import { counted, showList } from '../../model/measure-words.ts';
import { observed, unknown } from '../fact.ts';
import { findExpectedMember } from '../identify.ts';
import { hasStaleLeader, refuseStuckLeader } from '../election.ts';
import { isNeededForMajority } from '../may-stop.ts';
import { mayServe } from '../unsettled.ts';
import { type Health, judgeHealth } from '../verdicts.ts';
import { type HostFacts, provenCluster } from '../view.ts';
import { noteMoves, presentAddress } from './addresses.ts';
import { type Draft, type HostDecision, hostsWith, names, NO_CHANGE } from './decision.ts';
import type { Deliberation } from './deliberation.ts';
import { fromDisks, needsNewLog, noteCutCommands, renewLog } from './from-disks.ts';
import { findLead, isAhead, isForeign, relateDisk } from './judge.ts';
import { findCopies, findMember, type ReadDisk, recordedMember, type ServingCluster } from './members.ts';
import { adviseRemoval, listExtra, listLost } from './lost-members.ts';

type Diverged = Extract<Health, { verdict: 'diverged' }>;

/** A cluster serves, and is kept. The other hosts are started, or join as new members. */
export function withCluster(notes: Deliberation, cluster: ServingCluster): Draft {
  const { list } = cluster;
  const health = judgeCluster(notes, cluster);
  const onlyVoter = findOnlyVoter(notes, cluster);
  const isReplacing = cluster.hosts.some((host) => notes.discarded.has(host));
  if (health.verdict === 'diverged' && !isReplacing && onlyVoter === undefined)
    return divergence(notes, cluster, health);
  for (const host of cluster.hosts) {
    // A learner has received all that it holds from the only voter.
    if (health.verdict !== 'diverged' || onlyVoter !== undefined) notes.followers.add(host);
    else notes.strangers.set(host, unknown('the members hold different data'));
  }

  const leader = cluster.hosts.find(({ state }) => state?.isLeader) ?? (cluster.hosts[0] as HostFacts);
  relateDisks(notes, cluster, leader);
  const refusal = refuseForeignDisk(notes, cluster) ?? refuseNeededVoter(notes, cluster, health);
  if (refusal !== null) return refusal;
  const hosts = decideHosts(notes, cluster);
  const conflict = findConflict(notes, cluster, hosts);
  if (conflict !== null) return conflict;
  const isGrowing = hostsWith({ hosts }, 'rejoin', 'join').length > 0;
  if (isGrowing) checkOnlyMember(notes, cluster);
  if (onlyVoter !== undefined && (health.verdict === 'diverged' || isGrowing)) noteCutCommands(notes, onlyVoter);
  if (onlyVoter !== undefined && (health.verdict === 'diverged' || (isGrowing && needsNewLog(notes, onlyVoter))))
    return renewLog(notes, onlyVoter);
  return { ...summarise(notes, list, hosts, health), survivors: [leader.name] };
}

/** Empty servers that found a cluster get the old ids, so a survivor may join them and keep data that they lack. */
function judgeCluster({ inquiry }: Deliberation, { list, hosts }: ServingCluster): Health {
  const [unequal] = hosts.flatMap((host) => provenCluster(host)?.list.unequalStates ?? []);
  return judgeHealth(list, unequal === undefined ? inquiry.ask('states', { hosts: names(hosts) }) : observed(unequal));
}

/** The host of a cluster of one that may have been forced, and that this tool may rebuild. */
function findOnlyVoter({ facts, discarded }: Deliberation, { list, hosts }: ServingCluster): HostFacts | undefined {
  if (!facts.product.forcingCutsLog || facts.installer !== undefined || toleranceOf(list.members).voters > 1)
    return undefined;
  return hosts.find((host) => !discarded.has(host) && findMember(list, host)?.role === 'voter');
}

/** Notes how each disk outside the cluster relates to it, and which hosts are only copies of a member. */
function relateDisks(notes: Deliberation, cluster: ServingCluster, leader: HostFacts): void {
  const disks = notes.read(notes.hosts.filter((host) => !cluster.hosts.includes(host) && !isJoining(notes, host)));
  for (const disk of disks) {
    const relation = relateDisk(disk, cluster);
    const isForked = relation !== 'blank' && relation !== 'foreign' && hasForked(notes, disk, cluster, leader);
    notes.relations.set(disk.host, relation === 'member' && isForked ? 'forked' : relation);
  }
  for (const host of findCopies(cluster.list, notes.hosts, notes.disks)) {
    if (notes.relations.get(host) === 'foreign' || host === notes.kept) continue;
    notes.relations.set(host, 'copy');
    notes.discard([host]);
  }
}

function hasForked(notes: Deliberation, disk: ReadDisk, { list }: ServingCluster, leader: HostFacts): boolean {
  const { unshared, isForked } = notes.compare(disk, leader);
  if (unshared.isKnown || findLead(disk, list) === null) return isForked;
  // A supervisor such as the kubelet may have started the member since the cluster was asked.
  const now = notes.inquiry.ask('position', { host: leader.name });
  const lead = findLead(disk, now.isKnown ? { ...list, ...now.value } : list);
  if (lead !== null) notes.strangers.set(disk.host, observed(lead));
  return isForked || lead !== null;
}

function refuseForeignDisk(notes: Deliberation, { hosts }: ServingCluster): Draft | null {
  const foreign = notes.hosts.filter((host) => notes.relations.get(host) === 'foreign');
  if (foreign[0] === undefined || notes.kept !== null) return null;
  const reason = `${foreign[0].name} holds data of another cluster than the cluster that serves on ${showList(names(hosts))}`;
  return notes.dispute('clusters', foreign, reason);
}

function refuseNeededVoter(notes: Deliberation, { list, hosts }: ServingCluster, health: Health): Draft | null {
  const staying = hosts.filter((host) => !notes.discarded.has(host)).map((host) => findMember(list, host));
  const needed = hosts.filter((host) => {
    const member = findMember(list, host);
    return !staying.includes(member) && isNeededForMajority(list, member?.id);
  });
  if (needed.length === 0) return null;
  const reason = `the cluster would lose its majority without ${showList(names(needed))}`;
  // No other member is started or added while the states differ.
  const hint =
    health.verdict === 'diverged'
      ? `Save a snapshot of the right data as right.snap, and use ${restoreFlags(notes)}`
      : 'Run this without --replace first, so that the other members are healthy';
  if (!needed.some((host) => notes.relations.get(host) === 'copy')) return notes.disagreement(reason, hint);
  if (notes.isOverridden('quorum-present')) {
    for (const host of needed) notes.discarded.delete(host);
    notes.followers.clear();
    return fromDisks(notes);
  }
  return notes.conflict(
    new RefusedError(
      'quorum-present',
      `${reason}, which runs on a copy of another member's data`,
      'To stop all servers and rebuild the cluster from the best disk, add --override quorum-present',
    ),
  );
}

function decideHosts(notes: Deliberation, cluster: ServingCluster): HostDecision[] {
  const judged = notes.hosts.map((host) => ({ host, action: judgeHost(notes, host, cluster) }));
  const starters = judged.filter(({ action }) => action === 'start').map(({ host }) => host);
  noteMovedStarters(notes, starters, cluster);
  return judged.map(({ host, action }) => {
    const isUnreachable = notes.moves.has(host) && !notes.facts.product.learnsNewAddresses;
    if (action !== 'rejoin' && !isUnreachable)
      return { ...notes.act(host, action), ...(action === 'start' && isAnswering(host) && { isRunning: true }) };
    return { ...notes.join(host), ...(isStray(notes, host, cluster) && { stopsFirst: true }) };
  });
}

function isAnswering({ isRunning, state }: HostFacts): boolean {
  return isRunning && (state?.state === 'serving' || state?.state === 'no-leader');
}

/** A server that runs outside the cluster could pose as a member, or win the vote of a host that has just been emptied. */
function isStray({ relations }: Deliberation, host: HostFacts, { hosts }: ServingCluster): boolean {
  if (provenCluster(host) !== null && !hosts.includes(host)) return true;
  return host.isRunning && ['copy', 'forked', 'foreign', 'removed'].includes(relations.get(host) ?? '');
}

function findConflict(notes: Deliberation, cluster: ServingCluster, hosts: readonly HostDecision[]): Draft | null {
  return (
    refuseRepeatedStart(notes, cluster, hosts) ??
    compareBackup(notes, cluster, hosts) ??
    refuseIdleStart(notes, cluster, hosts)
  );
}

/** The last run has waited in vain for this server. It still runs, so starting it again would do nothing. */
function refuseRepeatedStart(
  notes: Deliberation,
  cluster: ServingCluster,
  hosts: readonly HostDecision[],
): Draft | null {
  // A follower whose log its leader cannot continue knows that leader, and never gets an entry.
  const isBehind = (host: HostFacts): boolean =>
    cluster.hosts.includes(host) && findMember(cluster.list, host)?.healthy === false;
  const stuck = notes.hosts
    .filter((host) => hostsWith({ hosts }, 'start').includes(host.name) && notes.historyOf(host).failedStart !== null)
    .find((host) => isBehind(host) || (mayServe(host) && !notes.inquiry.ask('leader', { hosts: [host.name] })));
  if (stuck === undefined) return null;
  return notes.conflict(
    new RefusedError(
      'start-cannot-help',
      `the server on ${stuck.name} runs, and has not ${isBehind(stuck) ? 'caught up with' : 'found'} the leader since the last run waited for it`,
      `Run doctor on the same hosts, which tests the connections between them. If they work, restart that server. To set its data aside, add --replace ${stuck.name}`,
    ),
  );
}

/**
 * The start of a server that follows its leader only waits. That is of use while it catches up. If it lacks no entry
 * and stays unhealthy, and the run has nothing else to do, a person has to choose between a restart and new data.
 */
function refuseIdleStart(notes: Deliberation, cluster: ServingCluster, hosts: readonly HostDecision[]): Draft | null {
  if (hasStaleLeader(cluster.list)) {
    const leader = cluster.hosts.find((host) => findMember(cluster.list, host)?.isLeader === true);
    if (leader !== undefined && notes.historyOf(leader).hasFailedStepDown === true)
      return notes.conflict(refuseStuckLeader(leader.name));
    notes.risks.push(
      'The leader calls itself unhealthy, so its reports are out of date. If that lasts, the run asks it to step down.',
    );
    return null;
  }
  const isIdle = (host: HostFacts): boolean => {
    const member = cluster.hosts.includes(host) ? findMember(cluster.list, host) : undefined;
    return member !== undefined && !member.healthy && (member.lag ?? 0) === 0;
  };
  const awaited = notes.hosts.filter((host) => hostsWith({ hosts }, 'start').includes(host.name) && isIdle(host));
  if (awaited.length + hostsWith({ hosts }, 'keep').length < hosts.length) return null;
  const areStalled = notes.inquiry.askAll(
    'stalled',
    awaited.map(({ name }) => ({ host: name })),
  );
  const [stuck] = awaited;
  if (stuck === undefined || areStalled.includes(false)) return null;
  const problem = findMember(cluster.list, stuck)?.problem ?? 'it does not become healthy';
  return notes.conflict(
    new RefusedError(
      'start-cannot-help',
      `the server on ${stuck.name} already runs and follows the leader, but ${problem}`,
      `Restart that server, and run this again. To set its data aside instead, add --replace ${stuck.name}`,
    ),
  );
}

function divergence(notes: Deliberation, { list, hosts }: ServingCluster, health: Diverged): Draft {
  const reason = `the members serve different data, because ${health.difference}`;
  if (health.oddEndpoints.length === 0) {
    const save = commandText('snapshot save', [], { host: [placeholder('its host')], output: 'right.snap' });
    const hint =
      'If most members have the right data, add --replace with the other hosts. Otherwise back up the member that ' +
      `has it (${save}), and add ${restoreFlags(notes)}`;
    return notes.dispute('states', hosts, reason, hint);
  }
  const odd = hosts.filter(({ state }) => health.oddEndpoints.includes(state?.endpoint ?? ''));
  const isNeeded = odd.some((host) => isNeededForMajority(list, findMember(list, host)?.id));
  const save = commandText('snapshot save', [], { host: [placeholder('a host')], output: 'right.snap' });
  const wayOut =
    odd.length === 0 || isNeeded
      ? `save the leader's data (${save}), and add ${restoreFlags(notes)}`
      : `add --replace ${names(odd).join(',')}`;
  // This tool takes its snapshots from the leader, and a stop ends a state that the log no longer gives.
  const hint =
    "Clients get the leader's data, and the other data may be only in memory. To keep it, run the product's own " +
    `snapshot save with -stale against such a server. Then ${wayOut}`;
  return notes.dispute('states', hosts, reason, hint);
}

function restoreFlags({ hosts }: Deliberation): string {
  return `--snapshot right.snap --replace ${names(hosts).join(',')}`;
}

/** Whether an interrupted run has set the old data of this host aside, and begun to add it. */
function isJoining(notes: Deliberation, host: HostFacts): boolean {
  return notes.historyOf(host).rejoin === 'joining' && !notes.discarded.has(host);
}

/** Hosts that have joined side by side may be all that is left of their cluster. The others then join through their leader. */
function leadsJoiners(notes: Deliberation, host: HostFacts, { hosts }: ServingCluster): boolean {
  const isLeader = hosts.includes(host) && host.state?.isLeader === true;
  return isLeader && hosts.length > 1 && hosts.every((each) => isJoining(notes, each));
}

function judgeHost(
  notes: Deliberation,
  host: HostFacts,
  cluster: ServingCluster,
): 'keep' | 'start' | 'join' | 'rejoin' {
  if (notes.discarded.has(host)) return 'rejoin';
  if (isJoining(notes, host) && !leadsJoiners(notes, host, cluster)) return 'join';
  if (cluster.hosts.includes(host)) {
    const member = findMember(cluster.list, host);
    if (member?.movedTo !== undefined && !notes.facts.product.learnsNewAddresses) return 'rejoin';
    return member?.healthy === true && member.role === 'voter' ? 'keep' : 'start';
  }
  return notes.relations.get(host) === 'member' ? 'start' : 'rejoin';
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
function checkOnlyMember(notes: Deliberation, { list, hosts }: ServingCluster): void {
  const [member, ...others] = list.members.filter(({ role }) => role === 'voter');
  const host = hosts.find((each) => findMember(list, each) === member);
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
  { list, contents, hosts: serving }: ServingCluster,
  hosts: readonly HostDecision[],
): Draft | null {
  const { backup, run } = notes.facts;
  if (backup === null || notes.kept !== null || run.rebuild !== null) return null;
  const inCluster = serving.filter((host) => !notes.discarded.has(host));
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
      `To replace that cluster by the snapshot, add --replace ${names(notes.hosts).join(',')}` +
        (backup.flag === 'profile' ? '. To keep it, add --no-repo' : ''),
    );
  if (isStranger) notes.risks.push('The snapshot is not used. It shares no server with the cluster that serves.');
  else notes.noteUnusedSnapshot('the cluster serves');
  return null;
}

function summarise(notes: Deliberation, list: MemberList, hosts: readonly HostDecision[], health: Health): Draft {
  const [replaced, started] = [hostsWith({ hosts }, 'rejoin', 'join'), hostsWith({ hosts }, 'start')];
  const hasHost = (member: LiveMember): boolean =>
    notes.hosts.some((host) => findExpectedMember(list.members, host, notes.hosts) === member);
  const down = list.members.filter((member) => !member.healthy && !hasHost(member)).map(({ id, name }) => name || id);
  if (replaced.length > 0 && down.length > 0)
    notes.risks.push(`To make room, the run removes what does not answer: ${showList(down)}.`);
  const voters = list.members.filter(({ role }) => role === 'voter');
  if (health.notChecked !== null) notes.risks.push(health.notChecked);
  const state = `The cluster serves with ${health.healthyVoters} of ${counted(toleranceOf(list.members).voters, 'voter')}`;
  const course = {
    ...NO_CHANGE,
    hosts,
    clusterId: list.clusterId,
    voters: voters.length,
    health,
  };
  if (replaced.length > 0)
    return { ...course, situation: 'replace', summary: `${state}, and ${showList(replaced)} must be added to it.` };
  if (started.length > 0 && hosts.every(({ action, isRunning }) => action === 'keep' || isRunning))
    return { ...course, situation: 'start', summary: `${state}, and waits for ${showList(started)}.` };
  if (started.length > 0)
    return { ...course, situation: 'start', summary: `${state}, and the data on ${showList(started)} is intact.` };
  if (down.length === 0 && health.verdict === 'healthy')
    return { ...course, situation: 'healthy', summary: `${state}.` };
  const summary = `${state}, and no host is there to take the place of ${showList(down)}.`;
  const lostMembers = listLost(list, hasHost);
  const extraMembers = listExtra(list, lostMembers);
  if (extraMembers.length > 0) notes.risks.push(adviseRemoval(extraMembers));
  return { ...course, situation: 'replace', summary, lostMembers, extraMembers };
}
