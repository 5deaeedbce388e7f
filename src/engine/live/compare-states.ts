import type { StateHash } from './cluster.ts';
import { type MemberList, nameOf } from './member-list.ts';

/** Whether members hold the same data. The verdict is `unknown` if they were not at the same entry. */
export interface StateComparison {
  readonly verdict: 'equal' | 'apart' | 'unknown';
  readonly detail: string;
}

/** Hashes can be compared only at the same entry, or at the same revision with the same history. */
export function compareStates(list: MemberList, hashes: readonly StateHash[]): StateComparison {
  const position = ({ revision, compactRevision, index }: StateHash): string =>
    revision === null ? `entry ${index}` : `revision ${revision}, history from ${compactRevision}`;
  const groups = [...new Set(hashes.map(position))]
    .map((key) => hashes.filter((hash) => position(hash) === key))
    .toSorted((a, b) => b.length - a.length);
  const [most = []] = groups;
  const at = most[0]?.revision == null ? `at entry ${most[0]?.index}` : `at revision ${most[0].revision}`;
  const apart = groups.find((same) => new Set(same.map(({ hash }) => hash)).size > 1);
  if (apart !== undefined) {
    const each = apart.map(({ member, hash }) => `${nameOf(list, member)} ${hash}`);
    return { verdict: 'apart', detail: `differs ${at}: ${each.join(', ')}` };
  }
  if (most.length < 2) return { verdict: 'unknown', detail: 'the members were not at the same entry' };
  const who = most.length === list.members.length ? 'all' : `${most.length} members`;
  return { verdict: 'equal', detail: `equal on ${who} ${at}` };
}
