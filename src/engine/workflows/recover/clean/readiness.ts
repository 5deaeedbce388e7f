// Decides whether anything may be removed at all. What was set aside may be needed until the cluster is whole and quiet.
import { compareHosts } from '../../../cluster/named-hosts.ts';
import { findMember, groupClusters } from '../../../cluster/situation/members.ts';
import { judgeHealth, type StateDifference } from '../../../cluster/verdicts.ts';
import { type HostFacts, provenCluster } from '../../../cluster/view.ts';
import { RefusedError } from '../../../errors.ts';
import { type MemberList, nameOf } from '../../../live/member-list.ts';
import type { ChangeRecord } from '../../../model/change-record.ts';
import type { Finding } from '../../../model/finding.ts';
import { showList } from '../../../model/measure-words.ts';

/** @param record The last change of the members, which shows the hosts that were retired on purpose. */
export function compareWithMembers(hosts: readonly HostFacts[], list: MemberList, record: ChangeRecord | undefined) {
  const named = hosts.map((host) => ({
    name: host.name,
    memberId: findMember(list, host)?.id,
    isExamined: true,
    words: [host.identity.name ?? [], host.identity.id ?? []].flat(),
  }));
  return compareHosts(list, named, { record });
}

/** Says why the cluster is not proven to be healthy, or returns null. */
export function findIllness(
  hosts: readonly HostFacts[],
  states: StateDifference,
  record: ChangeRecord | undefined,
): string | null {
  const [cluster, other] = groupClusters(hosts);
  if (cluster === undefined) return 'no cluster serves on these hosts';
  if (other !== undefined) return 'these hosts serve different clusters';
  const lists = cluster.hosts.flatMap((host) => provenCluster(host)?.list ?? []);
  const { retired } = compareWithMembers(hosts, cluster.list, record);
  const idle = hosts.filter(
    (host) => !cluster.hosts.includes(host) && (host.isRunning || !retired.includes(host.name)),
  );
  const [ofMembers] = lists.flatMap((list) => findIllMembers(list, states) ?? []);
  if (ofMembers !== undefined) return ofMembers;
  if (idle.length > 0) return `no member of it serves on ${showList(idle.map(({ name }) => name))}`;
  const bare = hosts.find(({ lostFiles }) => lostFiles?.isKnown === true && lostFiles.value.length > 0);
  return bare === undefined ? null : `files of the server on ${bare.name} were deleted while it runs`;
}

function findIllMembers(list: MemberList, states: StateDifference): string | null {
  const health = judgeHealth(list, states);
  if (health.verdict === 'diverged') return `its members hold different data: ${health.difference}`;
  const down = list.members.filter(({ healthy }) => !healthy).map(({ id }) => nameOf(list, id));
  if (down.length > 0) return `${showList(down)} ${down.length === 1 ? 'does' : 'do'} not work`;
  if (health.verdict !== 'healthy') return 'it has no leader';
  if (list.alarms?.[0] !== undefined) return `it has an alarm: ${list.alarms[0]}`;
  if (list.pendingChange !== null) return 'a change of its members is not committed';
  const versions = new Set(list.members.flatMap(({ version }) => version ?? []));
  return versions.size > 1 ? `its members run different versions: ${showList([...versions].toSorted())}` : null;
}

/**
 * Whether a change is open although the members may look as if others had finished it. A run at full strength may still
 * have to compare the data that it has set aside, an undo needs that data, and so does a drill.
 */
export function needsItsData({ kind, isOpen, lines }: Pick<ChangeRecord, 'kind' | 'isOpen' | 'lines'>): boolean {
  return isOpen && (kind === 'drill' || lines.some(({ event }) => event === 'full-strength' || event === 'undoing'));
}

export function refuseIllness(illness: string): RefusedError {
  return new RefusedError(
    'cluster-unhealthy',
    `the cluster is not healthy, because ${illness}`,
    'Nothing was removed, because a repair may need it. Repair the cluster first, and name only the hosts of its members. ' +
      'If a repair needs the space, move set-aside data to another disk',
  );
}

/** @param finding Describes a change that is running or unfinished, or a record that does not show whether it is. */
export function refuseOpenChange({ message, fix }: Finding, isRunning: boolean): RefusedError {
  return new RefusedError(isRunning ? 'change-running' : 'change-open', message, `Nothing was removed. ${fix}`);
}
