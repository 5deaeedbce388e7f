import { RefusedError } from '../../errors.ts';
import type { MemberInfo } from '../../model/member-report.ts';
import type { VoterAnswer } from '../../model/other-voters.ts';
import type { OldVoter, OldVoters } from '../../model/run-report.ts';
import { quorumOf } from '../../model/raft.ts';
import { findExpectedMember } from '../identify.ts';
import { withoutHost } from './addresses.ts';
import { type Decision, names } from './decision.ts';
import type { Deliberation } from './deliberation.ts';
import { isBlank, isForeign, isUnused } from './judge.ts';
import { groupClusters, type ReadDisk, recordedMember, type ServingCluster, votersOn } from './members.ts';

// A rebuild stops the servers on the hosts that it reaches. Any other voter of the old cluster may run, or return.

function toOldVoter({ id, name, addresses }: MemberInfo): OldVoter {
  return { id, name, addresses };
}

/** Asks the voters whose recorded addresses belong to none of the hosts. */
export function askOtherVoters(notes: Deliberation, source: ReadDisk): readonly VoterAnswer[] {
  const inPlace = [...notes.disks.values()].filter(({ host }) => !notes.moves.has(host) && !notes.discarded.has(host));
  const held = inPlace.map((disk) => recordedMember(disk)?.id);
  const others = votersOn(source).filter(({ id }) => !held.includes(id));
  const voters = withoutHost(notes, others.map(toOldVoter));
  return voters.length === 0 ? [] : notes.inquiry.ask('otherVoters', { host: source.host.name, voters });
}

/** The ids of members that run at their old addresses, although one of the hosts has their data at a new one. */
export function findOriginals(notes: Deliberation, source: ReadDisk): string[] {
  const moved = [...notes.disks.values()].filter(({ host }) => notes.moves.has(host));
  const alive = askOtherVoters(notes, source).filter(({ life }) => life === 'lives');
  return alive.map(({ id }) => id).filter((id) => moved.some((disk) => recordedMember(disk)?.id === id));
}

/** The run asks again before it changes the data. What would refuse it then is known now. */
export function checkOtherVoters(notes: Deliberation, source: ReadDisk): void {
  const voters = votersOn(source);
  const answering = askOtherVoters(notes, source).filter(({ life }) => life === 'lives' || life === 'unidentified');
  const alive = answering.filter(({ life }) => life === 'lives');
  const quorum = quorumOf(voters.length);
  notes.heardVoters = answering.map(({ id }) => voters.find((voter) => voter.id === id)?.name ?? id);
  const describe = ({ id, life, address, detail }: VoterAnswer): string => {
    const name = voters.find((voter) => voter.id === id)?.name ?? id;
    return life === 'lives' ? `${name} is alive` : `something answers at ${address} (${name}), ${detail}`;
  };
  if (alive.length >= quorum)
    notes.obstacles.push(
      new RefusedError(
        'others-alive',
        `a majority of the ${voters.length} voters is running: ${alive.map(describe).join('; ')}`,
        'Add their hosts to --host',
      ),
    );
  else if (answering.length >= quorum && !notes.isOverridden('others-unidentified'))
    notes.obstacles.push(
      new RefusedError(
        'others-unidentified',
        `a majority of the ${voters.length} voters may be running: ${answering.map(describe).join('; ')}`,
        'Add their hosts to --host. If you have checked that they do not run, add --override others-unidentified',
      ),
    );
}

/**
 * The voters of the old cluster that the run neither stops nor keeps. A voter is accounted for if one of the hosts has
 * its data or its address. Its name is not enough, because a new machine may have been given the same one.
 */
export function findOldVoters(notes: Deliberation, decision: Decision): OldVoters | null {
  const isChosen = decision.ranked !== null && decision.source !== null;
  const former = decision.oldVoters ?? (isChosen ? readVoters(notes, decision) : notes.facts.run.oldVoters);
  if (former === null) return null;
  const disks = [...notes.disks.values()].filter((disk) => !isBlank(disk));
  const source = decision.situation === 'recover' ? disks.find(({ host }) => host.name === decision.source) : undefined;
  const originals = source === undefined || decision.ranked === null ? [] : findOriginals(notes, source);
  const held = disks
    .map((disk) => recordedMember(disk)?.id ?? disk.evidence.report.memberId)
    .filter((id) => !originals.includes(id ?? ''));
  const elsewhere = former.voters.filter(({ id }) => !held.includes(id));
  const voters = withoutHost(notes, elsewhere);
  return voters.length === 0 ? null : { ...former, voters };
}

/** A disk, an earlier rebuild, or a cluster that serves and is given up has newer members than the snapshot. */
function readVoters(notes: Deliberation, { situation, source, ranked }: Decision): OldVoters {
  const rebuild = situation === 'restore' ? 'restore' : 'recover';
  const disks = [...notes.disks.values()].filter(({ host }) => ranked?.includes(host.name));
  const indexOf = ({ evidence }: ReadDisk): number => evidence.report.confState?.index ?? -1;
  const newest = disks.find(({ host }) => host.name === source) ?? disks.toSorted((a, b) => indexOf(b) - indexOf(a))[0];
  const recorded = newest === undefined ? [] : votersOn(newest).map(toOldVoter);
  if (recorded.length > 0) return { rebuild, formerCount: recorded.length, voters: recorded };
  const { renewed } = notes.facts.run;
  if (renewed !== undefined)
    return {
      rebuild,
      formerCount: renewed.length,
      voters: renewed.filter(({ id }) => !names(notes.hosts).includes(id)),
    };
  const snapshot = notes.facts.backup?.snapshot;
  if (snapshot === undefined) return { rebuild, formerCount: 0, voters: [] };
  const isOwn = ({ list }: ServingCluster): boolean =>
    !isForeign(
      snapshot,
      list.members.map(({ id }) => id),
    );
  const served = groupClusters(notes.hosts).find((cluster) => !isUnused(cluster) && isOwn(cluster));
  if (served !== undefined) return listVoters(notes, served);
  const ids = snapshot.confState?.voters ?? [];
  const addressesOf = (id: string): string[] => snapshot.peerAddresses?.[id] ?? [];
  // The settings of a new machine may give its server the id of an old one, so an id counts only without an address.
  const isKnown = (id: string): boolean =>
    addressesOf(id).length === 0 &&
    notes.hosts.some(({ identity, state }) => identity.id === id || state?.memberId === id);
  const voters = ids.filter((id) => !isKnown(id)).map((id) => ({ id, name: null, addresses: addressesOf(id) }));
  return { rebuild, formerCount: ids.length, voters };
}

/** The voters of a cluster that have no host. */
export function listVoters({ hosts }: Deliberation, { list }: ServingCluster): OldVoters {
  const all = list.members.filter(({ role }) => role === 'voter');
  const voters = all
    .filter((member) => !hosts.some((host) => findExpectedMember(list.members, host, hosts) === member))
    .map(({ id, name, addresses }) => ({ id, name: name || null, addresses }));
  return { rebuild: 'restore', formerCount: all.length, voters };
}
