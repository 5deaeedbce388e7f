// Judges what other commands have left with a cluster: their claims and their records.
import type { MemberList } from '../live/member-list.ts';
import type { ChangeKind, ChangeRecord } from '../model/change-record.ts';

/**
 * Chooses among the copies of one kind of record. A host that was away holds an older one.
 * @returns The record that counts, and another change of which it knows nothing. No clock can say which of those came first.
 */
export function chooseRecord(copies: readonly ChangeRecord[]): {
  record: ChangeRecord | null;
  rival: ChangeRecord | null;
} {
  const outranks = (other: ChangeRecord, copy: ChangeRecord): boolean =>
    other.id === copy.id
      ? (other.generation - copy.generation || other.serial - copy.serial) > 0
      : other.replaces.includes(copy.id) && other.generation >= copy.generation;
  // The generations of changes that have never met may come from different hosts, and then say little.
  const [record = null, ...others] = copies
    .filter((copy) => !copies.some((other) => outranks(other, copy)))
    .toSorted((a, b) => Number(b.isOpen) - Number(a.isOpen) || b.generation - a.generation || b.id.localeCompare(a.id));
  return { record, rival: others.find(({ id }) => id !== record?.id) ?? null };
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
