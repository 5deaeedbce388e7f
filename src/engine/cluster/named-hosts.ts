// The hosts that an operator names are not the members. A list in a profile or in a unit outlives changes of those.
import { type LiveMember, type MemberList, nameOf } from '../live/member-list.ts';
import type { ChangeRecord } from '../model/change-record.ts';
import { showList } from '../model/measure-words.ts';
import { type Claimant, findExpectedMember } from './identify.ts';

/** A host that was named. Only its name is known if it could not be used. */
export interface NamedHost {
  readonly name: string;
  /** The member that it runs, or that the cluster expects there. */
  readonly memberId: string | undefined;
  readonly isExamined: boolean;
  /** The name and the id that its settings or its data give its server. */
  readonly words?: readonly string[];
}

export interface HostComparison {
  /** The members that are on none of the named hosts, as far as can be seen. */
  readonly unnamed: readonly LiveMember[];
  /** The hosts that are no member, and whose member a recorded change has removed. */
  readonly retired: readonly string[];
  /** The other hosts that could not be used, and that no member which is down can be on. */
  readonly unneeded: readonly string[];
}

/** Finds the member of each host. One that could not be used has only its name, which may also be an address. */
export function placeHosts(
  members: readonly LiveMember[],
  examined: readonly (Claimant & { readonly name: string })[],
  unusable: readonly string[],
): NamedHost[] {
  const byName = unusable.map((name) => ({ name, identity: { id: null, name, address: null }, machines: [name] }));
  const all = [...examined, ...byName];
  return all.map((host, at) => ({
    name: host.name,
    memberId: findExpectedMember(members, host, all)?.id,
    isExamined: at < examined.length,
  }));
}

/**
 * @param record The last change of the members.
 * @param dropsMembers Whether the leader removes a member that is down, so that the list does not show who is missed.
 */
export function compareHosts(
  { members, leader }: MemberList,
  hosts: readonly NamedHost[],
  {
    record,
    dropsMembers = false,
  }: { readonly record?: ChangeRecord | undefined; readonly dropsMembers?: boolean } = {},
): HostComparison {
  const unplaced = members.filter(({ id }) => !hosts.some(({ memberId }) => memberId === id));
  const others = hosts.filter(({ memberId }) => memberId === undefined);
  const retired = others.filter(({ name, words = [] }) => wasRemoved(record, members, [name, ...words]));
  const unseen = others.filter((host) => !host.isExamined && !retired.includes(host));
  // A host that does not answer may go by another name than its member.
  const down = unplaced.filter(({ healthy }) => !healthy);
  const unnamed = down.length <= unseen.length ? unplaced.filter(({ healthy }) => healthy) : unplaced;
  const unneeded = leader !== null && !dropsMembers && down.length === 0 ? unseen : [];
  return { unnamed, retired: retired.map(({ name }) => name), unneeded: unneeded.map(({ name }) => name) };
}

/** A member that was rebuilt in its place, or added again, has been removed too, but was not meant to stay away. */
function wasRemoved(
  record: ChangeRecord | undefined,
  members: readonly LiveMember[],
  words: readonly string[],
): boolean {
  if (record === undefined || !members.some(({ id }) => record.members.includes(id))) return false;
  const left = record.leaving.findLast((each) => each.some((word) => words.includes(word)));
  if (left === undefined || members.some(({ id, name }) => left.includes(id) || left.includes(name))) return false;
  const joiner = record.args[['member add', 'member replace'].indexOf(record.command)];
  if (joiner !== undefined && [...left, ...words].includes(joiner)) return false;
  const isLast = record.command !== 'member add' && left === record.leaving.at(-1);
  return isLast || !record.members.some((id) => words.includes(id) || left.includes(id));
}

/** The voter that the last change has taken out, if it has joined again by itself. */
export function findReturned({ members }: MemberList, record: ChangeRecord | undefined): LiveMember | undefined {
  const voters = members.filter(({ role }) => role === 'voter');
  const left = record?.leaving.at(-1) ?? [];
  if (record === undefined || record.isOpen || voters.length <= (record.voters ?? Infinity)) return undefined;
  const isRemoval = record.command === 'member remove' || record.command === 'member replace';
  if (!isRemoval || record.args[0] === record.args[1] || !record.members.includes(left[0] ?? '')) return undefined;
  return voters.find(({ id, name }) => left.includes(id) || left.includes(name));
}

/** For example `2 of 5 members are not examined, because none of the hosts is seen to run them: etcd-4 and etcd-5`. */
export function describeUnnamed(list: MemberList, unnamed: readonly LiveMember[]): string {
  const [verb, object] = unnamed.length === 1 ? ['is', 'it'] : ['are', 'them'];
  const names = showList(unnamed.map(({ id }) => nameOf(list, id)).toSorted());
  return `${unnamed.length} of ${list.members.length} members ${verb} not examined, because none of the hosts is seen to run ${object}: ${names}`;
}

export const NAME_ALL_HOSTS = 'Name the host of every member, also in your profiles and for snapshot follow';
