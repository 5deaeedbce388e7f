import type { CheckLine } from '../model/check-line.ts';
import { counted } from '../model/measure-words.ts';
import { type MemberList, nameOf, toleranceOf } from './member-list.ts';
import type { LiveCluster, StateHash } from './cluster.ts';
import { unlessFailed } from './failures.ts';

/** The health checks that every command makes before it changes a cluster. `ok: null` is a warning. */
export function clusterChecks(list: MemberList): CheckLine[] {
  const leader = list.leader === null ? null : nameOf(list, list.leader);
  const down = list.members.filter(({ healthy }) => !healthy).map(({ id }) => nameOf(list, id));
  const { voters, failuresTolerated } = toleranceOf(list.members);
  const alarms = list.alarms ?? [];
  return [
    {
      name: 'leader',
      ok: leader !== null,
      detail: leader === null ? 'there is no leader' : `${leader} leads, term ${list.term}`,
    },
    {
      name: 'members',
      ok: down.length === 0,
      detail: down.length === 0 ? `${list.members.length} listed, all are healthy` : `${down.join(', ')} down`,
    },
    {
      name: 'margin',
      ok: failuresTolerated > 0 ? true : null,
      detail: `${counted(voters, 'voter')}, ${failuresTolerated || 'none'} may fail`,
    },
    { name: 'alarms', ok: alarms.length === 0, detail: alarms.length === 0 ? 'none' : alarms.join('; ') },
  ];
}

/** Describes the first of these checks that fails, or returns null if none does. */
export function findTrouble(list: MemberList): string | null {
  const failed = clusterChecks(list).find(({ ok }) => ok === false);
  const down = list.members.find(({ healthy }) => !healthy);
  if (failed?.name === 'members' && down !== undefined)
    return `${nameOf(list, down.id)} is down: ${down.problem ?? 'it does not answer'}`;
  return failed?.name === 'alarms' ? `alarm: ${failed.detail}` : (failed?.detail ?? null);
}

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

/** The member whose state differs from that of a majority of the voters, if there is exactly one. */
export function oddMember(list: MemberList, hashes: readonly StateHash[]): string | undefined {
  if (compareStates(list, hashes).verdict !== 'apart') return undefined;
  const alone = hashes.filter(({ hash }) => hashes.filter((other) => other.hash === hash).length === 1);
  const rest = new Set(hashes.filter((each) => !alone.includes(each)).map(({ hash }) => hash));
  return alone.length === 1 && rest.size === 1 && hashes.length > list.quorum ? alone[0]?.member : undefined;
}

/** Asks the members for the hashes of their states. Undefined also if the product has none, or they cannot be read. */
export async function findOddMember(
  cluster: LiveCluster,
  list: MemberList,
  timeoutMs: number,
): Promise<string | undefined> {
  const hashes = await unlessFailed(cluster.stateHashes?.(null, { timeoutMs }) ?? Promise.resolve(null));
  return hashes === null ? undefined : oddMember(list, hashes);
}
