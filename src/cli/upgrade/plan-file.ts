import { RefusedError } from '../../engine/errors.ts';
import type { LiveCluster } from '../../engine/live/cluster.ts';
import { type MemberList, memberOf } from '../../engine/live/member-list.ts';
import { writeNewFile } from '../../engine/operations/install/case/case-directory.ts';
import { readTextFile } from '../../engine/system/text-file.ts';
import { isPlannedOnHosts, UPGRADE_PLAN, type UpgradePlan } from '../../engine/workflows/upgrade/upgrade-plan.ts';
import { liveFlags, type LiveFlagValues, profileOf, namesHosts } from '../cluster/live-flags.ts';
import { givenFlags, withJoinedLists } from '../flags/common.ts';
import { hostFlags } from '../flags/hosts.ts';
import { toYaml } from '../frame/serialize.ts';
import { commandText, type ConnectionFlags, placeholder } from '../../engine/model/command.ts';

const MAX_PLAN_BYTES = 1024 * 1024;

/** Writes a plan for people to read: YAML, or JSON where the name ends so. @throws {UsageError} When the file exists. */
export async function writeUpgradePlan(file: string, plan: UpgradePlan): Promise<void> {
  const text = file.endsWith('.json')
    ? `${JSON.stringify(plan, null, 2)}\n`
    : `# A rolling upgrade. Look at it, then: ${commandText('upgrade run', [placeholder('this file')], { execute: true })}\n${await toYaml(plan)}`;
  writeNewFile(file, text);
}

/** @throws {UsageError} When the file is not a valid plan; names the wrong field. */
export async function readUpgradePlan(file: string): Promise<UpgradePlan> {
  const text = readTextFile(file, MAX_PLAN_BYTES);
  const { readYaml } = await import('../../engine/system/read-yaml.ts');
  const make = commandText('upgrade plan', [], { to: placeholder('version'), endpoint: placeholder('host:port') });
  return readYaml(text, UPGRADE_PLAN, { name: file, hint: `An upgrade plan is expected. To make one: ${make}` });
}

/** How to connect: flags typed now override those in the plan. So do hosts for its endpoints, and the reverse. */
export async function planConnection(plan: UpgradePlan, given: LiveFlagValues): Promise<LiveFlagValues> {
  const typed = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
  const profile = given.profile === undefined ? null : await profileOf(given, process.env);
  const hasHosts = namesHosts(given) || (namesHosts(profile) && given.endpoint === undefined);
  const leavesHosts = given.endpoint !== undefined && isPlannedOnHosts(plan);
  const replaced = hasHosts
    ? ['endpoint', ...(namesHosts(given) ? ['host', 'container', 'statefulset'] : [])]
    : leavesHosts
      ? Object.keys(hostFlags)
      : [];
  const kept = Object.entries(plan.connection).filter(([name]) => !replaced.includes(name));
  return { ...Object.fromEntries(kept), ...typed } as LiveFlagValues;
}

/** The connection flags that were typed with the plan, which suggested commands have to repeat. */
export function typedConnection(given: LiveFlagValues): ConnectionFlags {
  return givenFlags(liveFlags, withJoinedLists(given));
}

/** @throws {RefusedError} `wrong-cluster`. */
export function refuseOtherCluster(
  { kind, clusterId, members }: UpgradePlan,
  list: MemberList,
  cluster: LiveCluster,
): void {
  const wrong = (message: string) => new RefusedError('wrong-cluster', message, 'Check the endpoints, or plan again');
  if (cluster.kind !== kind) throw wrong(`a cluster of ${cluster.kind} answers; the plan is for ${kind}`);
  // The kind stands in for the name of a cluster that a token may not read. Its members then identify it.
  const isUnnamed = [clusterId, list.clusterId].includes(kind);
  if (isUnnamed && members.some(({ id }) => memberOf(list, id) !== undefined)) return;
  if (list.clusterId !== clusterId) throw wrong(`cluster ${list.clusterId} answers; the plan is for ${clusterId}`);
}
