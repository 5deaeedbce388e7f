// A server is stopped only if it is certain which member it is, the cluster can do without that member, and no data
// ends with its process.
import { DriftError, RefusedError } from '../errors.ts';
import type { EndpointState } from '../live/endpoint-state.ts';
import { type LiveMember, type MemberList, memberOf, nameOf } from '../live/member-list.ts';
import type { RunningHook } from '../model/change-record.ts';
import { describeLostFiles, type LostFile } from '../model/lost-files.ts';
import { showList, showMoment } from '../model/measure-words.ts';
import { quorumOf } from '../model/raft.ts';
import { serversOf, type SnapshotFileReport } from '../model/snapshot-file.ts';
import { type Fact, observed, unknown } from './fact.ts';
import { findClashes, identify, isAtAddress, type ListedMember, placeMembers, provenMember } from './identify.ts';
import type { HostFacts } from './view.ts';

/** Finds the host whose server is stopped to stop a member, or null if the member is on none of these hosts. */
export function findHostToStop<Host extends HostFacts>(
  members: readonly ListedMember[],
  hosts: readonly Host[],
  member: ListedMember,
): Fact<Host | null> {
  const subject = `the member ${member.name || member.id}`;
  const { servers = [], basis } = placeMembers(members, hosts).get(member.id) ?? {};
  const [host, rival] = servers;
  if (host === undefined) {
    const open = hosts.find(
      (each) => !identify(members, each).isKnown && findClashes([member], each.identity).length > 0,
    );
    return open === undefined
      ? observed(null)
      : unknown(`the settings on ${open.name} fit ${subject}, and another one too`);
  }
  if (rival !== undefined) return unknown(`${showList(servers.map(({ name }) => name))} each claim to run ${subject}`);
  if (!host.isRunning || host.state?.memberId === member.id || isAtAddress(host, member)) return observed(host);
  // The server has not said who it is, so nothing in its settings may point elsewhere.
  const isContradicted =
    basis === 'id' ? members.some((each) => isAtAddress(host, each)) : host.identity.address !== null;
  if (!isContradicted) return observed(host);
  return unknown(
    `the server on ${host.name} does not say who it is, and has the ${basis} of ${subject} but not its address`,
  );
}

/**
 * Finds the host of a member that leaves, or has just left. Null unless it is certain. A name alone does not show that a
 * stopped server is that of a listed member, because settings are copied.
 */
export function findHostToRetire<Host extends HostFacts>(
  { id, name }: { readonly id: string; readonly name: string },
  list: MemberList,
  hosts: readonly Host[],
): Host | null {
  const member = memberOf(list, id);
  if (member === undefined) {
    const [host, rival] = hosts.filter(
      (each) =>
        provenMember([{ id, name, addresses: [] }], each) && findClashes(list.members, each.identity).length === 0,
    );
    return rival === undefined ? (host ?? null) : null;
  }
  const found = findHostToStop(list.members, hosts, member);
  if (!found.isKnown || found.value === null) return null;
  const host = found.value;
  return host.isRunning || isAtAddress(host, member) || (host.identity.id === id && !member.healthy) ? host : null;
}

/** Whether the cluster would lose its majority without this member. */
export function isNeededForMajority({ members, failuresTolerated }: MemberList, id: string | undefined): boolean {
  return failuresTolerated === 0 && members.some((each) => each.id === id && each.role === 'voter' && each.healthy);
}

type Hook = Pick<RunningHook, 'memberId' | 'until'>;

/**
 * Returns the refusal if the other voters would be no majority while these are stopped, and otherwise null.
 * @param hooks A member counts as down while a hook may stop it at any moment.
 */
export function refuseStop(
  list: MemberList,
  stopped: readonly LiveMember[],
  hooks: readonly Hook[],
): RefusedError | null {
  const voters = list.members.filter(({ role }) => role === 'voter');
  const names = showList(stopped.map(({ id }) => nameOf(list, id)));
  const others = voters.filter((voter) => !stopped.some(({ id }) => id === voter.id));
  return refuseMinority(list, others, quorumOf(voters.length), hooks, `the cluster needs ${names} for its majority`);
}

/** The same for a voter that is removed, which also lowers the size of the majority. */
export function refuseRemoval(list: MemberList, { id }: LiveMember, hooks: readonly Hook[]): RefusedError | null {
  const others = list.members.filter((member) => member.role === 'voter' && member.id !== id);
  // The cluster itself refuses to remove its only voter.
  if (others.length === 0) return null;
  return refuseMinority(
    list,
    others,
    quorumOf(others.length),
    hooks,
    `no majority would be up without ${nameOf(list, id)}`,
  );
}

function refuseMinority(
  list: MemberList,
  others: readonly LiveMember[],
  quorum: number,
  hooks: readonly Hook[],
  problem: string,
): RefusedError | null {
  const isHooked = (member: LiveMember): boolean => hooks.some(({ memberId }) => memberId === member.id);
  const out = others.filter((member) => !member.healthy || isHooked(member));
  if (others.length - out.length >= quorum) return null;
  const reasons = out.map((member) =>
    member.healthy
      ? `the command that restarts ${nameOf(list, member.id)} may still be running`
      : `${nameOf(list, member.id)} is down`,
  );
  const awaited = hooks.find(({ memberId }) => out.some(({ id, healthy }) => healthy && id === memberId));
  const wayOn = awaited === undefined ? 'Start the voters that are down' : adviseOnHook(awaited);
  return new RefusedError(
    'margin-lost',
    `${problem}${out.length === 0 ? '' : `, because ${showList(reasons)}`}`,
    `It was left running. ${out.length === 0 ? 'Add another voter' : wayOn}, then run the same command again`,
  );
}

function adviseOnHook({ until }: Hook): string {
  return `Wait until that command has ended, or on another machine until ${showMoment(until)}`;
}

/** The refusal of a change that stops a member only while all others are well. */
export function refuseUnsettled(trouble: string): RefusedError {
  return new RefusedError(
    'not-settled',
    `no member is stopped now: ${trouble}`,
    'Fix that, then run the same command again',
  );
}

/** The refusal for a server that was to be stopped as part of a cluster without a majority. */
export function refuseServingMember(name: string): DriftError {
  return new DriftError(
    'hosts-changed',
    `${name} serves a cluster now, which it did not at the time of the preview`,
    'It was left running. Run the command without --execute and --confirm to see the new preview',
  );
}

/** Refuses to stop a server that has got other data since it was seen. One that does not answer shows nothing. */
export function refuseOtherServer(name: string, seen: EndpointState, now: EndpointState): DriftError | null {
  const field = (['clusterId', 'memberId'] as const).find(
    (id) => seen[id] !== null && now[id] !== null && seen[id] !== now[id],
  );
  if (field === undefined) return null;
  return new DriftError(
    'hosts-changed',
    `${name} has the ${field === 'clusterId' ? 'cluster' : 'member'} id ${now[field]} now, and had ${seen[field]} at the time of the preview`,
    'It was left running. Run the command without --execute and --confirm to see the new preview',
  );
}

/** A server, with what is known about the files that only its process has. */
export type Holder = Pick<HostFacts, 'name' | 'state' | 'lostFiles'> & Partial<Pick<HostFacts, 'identity'>>;

/** What else holds the data of the servers that are stopped. */
export interface OtherCopies {
  /** The cluster that goes on serving while they are replaced, and all of its servers that were examined. */
  readonly peers?: { readonly list: MemberList; readonly hosts: readonly Holder[] } | undefined;
  /** The backup that is restored in their place. */
  readonly backup?: RestoredBackup | undefined;
}

export interface RestoredBackup {
  readonly snapshot: SnapshotFileReport;
  /** The last entry of the log that is replayed on it, or 0. */
  readonly shippedTo: number;
  /** Absent if the snapshot does not say when it was taken. */
  readonly ageMs?: number | undefined;
}

/** Enough to read the preview and to find the keys, and too little for last night's backup. */
const FRESH_SNAPSHOT_MS = 15 * 60_000;

/** A server that cannot be examined counts as having lost none. */
export function lostFilesOf({ lostFiles }: Pick<Holder, 'lostFiles'>): readonly LostFile[] {
  return lostFiles?.isKnown === true ? lostFiles.value : [];
}

/** Returns the refusal if the data of one of these servers would end with its process, and otherwise null. */
export function refuseLastCopies(stopped: readonly Holder[], { peers, backup }: OtherCopies = {}): RefusedError | null {
  const last = stopped.filter(
    (host) =>
      lostFilesOf(host).length > 0 &&
      !(peers !== undefined && hasSoundPeer(host, peers)) &&
      !(backup !== undefined && isInBackup(host, backup)),
  );
  if (last.length === 0) return null;
  const each = last.map((host) => `the server on ${host.name} ${describeLostFiles(lostFilesOf(host))}`);
  const hint =
    backup === undefined
      ? 'Do not stop it. Run doctor on the same hosts, which prints how to save its data and how to go on'
      : 'The snapshot may lack its newest writes. Stop its clients, save a new snapshot, and name that one';
  return new RefusedError(
    'deleted-files',
    `${each.join(', and ')}, so a stop may lose writes`,
    `${hint}. To give up what only the process holds, stop the server yourself`,
  );
}

/** Whether the server is a member of a cluster in which a healthy voter has its files in place. */
export function hasSoundPeer(host: Holder, { list, hosts }: NonNullable<OtherCopies['peers']>): boolean {
  const memberOf = ({ state, identity = { id: null, name: null, address: null } }: Holder) =>
    provenMember(list.members, { state, identity });
  if (list.leader === null || memberOf(host) === undefined) return false;
  const voters = list.members.filter(({ role, healthy }) => role === 'voter' && healthy);
  // A server that is not recognised may be any of them.
  const affected = hosts
    .filter((each) => lostFilesOf(each).length > 0)
    .map(memberOf)
    .filter((member) => member === undefined || voters.includes(member));
  return voters.length > affected.length;
}

/** Only clients raise a revision. An index also grows by the server's own work, so no snapshot keeps up with it. */
function isInBackup({ state }: Holder, { snapshot, shippedTo, ageMs = Infinity }: RestoredBackup): boolean {
  const [servers, revision] = [serversOf(snapshot), snapshot.state?.revision];
  if (state?.memberId != null && servers.length > 0 && !servers.includes(state.memberId)) return false;
  const index = state?.index ?? Infinity;
  if (shippedTo > 0 && shippedTo >= index) return true;
  if (state?.revision != null && revision != null) return revision >= state.revision;
  return (snapshot.index ?? 0) >= index || ageMs <= FRESH_SNAPSHOT_MS;
}
