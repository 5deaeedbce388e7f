// Judges what other commands have left with a cluster: their claims and their records.
import type { MemberList } from '../live/member-list.ts';
import type { ChangeKind, ChangeRecord } from '../model/change-record.ts';

/**
 * Chooses among the copies of one kind of record. A host that was away holds an older one.
 * @returns The record that counts, and another unfinished one of which it knows nothing.
 */
export function chooseRecord(copies: readonly ChangeRecord[]): {
  record: ChangeRecord | null;
  rival: ChangeRecord | null;
} {
  const isOutdated = (copy: ChangeRecord): boolean =>
    copies.some((other) => (other.id === copy.id ? other.serial > copy.serial : other.replaces.includes(copy.id)));
  // Only changes that have never met are ordered by their times.
  const [record = null, ...others] = copies
    .filter((copy) => !isOutdated(copy))
    .toSorted((a, b) => b.updatedAt.localeCompare(a.updatedAt));
  const rival = others.find((other) => other.isOpen && record?.isOpen === true && other.id !== record.id);
  return { record, rival: rival ?? null };
}

/**
 * Finds the hosts that this operator names differently than the last one, for example by their addresses. A name that is
 * still in use, or that two hosts claim, may have come with the copy of a disk.
 * @param hosts Each with the name in its copy of the record, if it has one.
 */
export function findRenamedHosts(hosts: readonly { now: string; before: string | undefined }[]): Map<string, string> {
  const isUnique = (name: string): boolean =>
    hosts.every(({ now }) => now !== name) && hosts.filter(({ before }) => before === name).length === 1;
  return new Map(hosts.flatMap(({ now, before }) => (before !== undefined && isUnique(before) ? [[before, now]] : [])));
}

/** Whether a record is about these members, and not about an earlier cluster in the same place. */
export function isAboutCluster({ members }: ChangeRecord, list: MemberList): boolean {
  return list.members.some(({ id }) => members.includes(id));
}

/** Whether the cluster has reached by other means what an unfinished change was to reach, or is another one by now. */
export function isOvertaken(record: ChangeRecord, list: MemberList | null): boolean {
  if (list?.leader == null) return false;
  if (record.kind !== 'recovery' && !isAboutCluster(record, list)) return true;
  // The member list does not show whether a member was restarted.
  if (record.voters === null) return false;
  const isWhole = list.members.every(({ role, healthy }) => role === 'voter' && healthy);
  if (record.kind !== 'member') return isWhole && list.members.length >= record.voters;
  const hasChanged =
    list.members.some(({ id }) => !record.members.includes(id)) || record.members.length !== record.voters;
  return isWhole && hasChanged && list.members.length === record.voters;
}

/** Adds the words for a member that is gone to the removed ids, if a recorded change was to remove it. */
export function withRecordedRemoval(list: MemberList, word: string, record: ChangeRecord | null): MemberList {
  if (record === null || !isAboutCluster(record, list)) return list;
  const words = record.leaving.findLast((each) => each.includes(word)) ?? [];
  const isListed = list.members.some(({ id, name }) => words.includes(id) || words.includes(name));
  return isListed ? list : { ...list, removedIds: [...list.removedIds, ...words] };
}

/** An upgrade and a drill have always excluded each other, and have the rule id from then. */
export function restartsMembers(kind: ChangeKind | null): boolean {
  return kind === 'upgrade' || kind === 'drill';
}
