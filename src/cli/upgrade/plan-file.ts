import fs from 'node:fs';
import { UsageError } from '../../engine/errors.ts';
import type { MemberList } from '../../engine/live/member-list.ts';
import { writeNewFile } from '../../engine/operations/install/case/case-directory.ts';
import { isPlannedOnHosts, type UpgradePlan, withOtherEndpoints } from '../../engine/workflows/upgrade/upgrade-plan.ts';
import { liveFlags, type LiveFlagValues, profileOf, namesHosts } from '../cluster/live-flags.ts';
import { givenFlags, type Values, withJoinedLists } from '../flags/common.ts';
import { hostFlags } from '../flags/hosts.ts';
import { toYaml } from '../frame/serialize.ts';
import { commandText, type ConnectionFlags, placeholder } from '../../engine/model/command.ts';
import { lastingEndpoints, lastingFlags } from '../cluster/lasting-connection.ts';
import { type OpenedCluster, withCluster } from '../cluster/live-command.ts';
import { recordsOf } from '../../engine/operations/change/connected-cluster.ts';
import type { Records } from '../../engine/operations/change/records.ts';
import { pathExists } from '../../engine/system/permission.ts';
import { type FoundUpgrade, fromRecord, readUpgradePlan } from '../../engine/workflows/upgrade/find-upgrade.ts';
import type { PlanRequest } from '../../engine/workflows/upgrade/make-plan.ts';
import { type snapshotFlags, type turnFlags, turnsOf } from './flags.ts';

const LIST_MS = 10_000;

/** Writes a plan for people to read: YAML, or JSON where the name ends so. @throws {UsageError} When the file exists. */
export async function writeUpgradePlan(file: string, plan: UpgradePlan): Promise<void> {
  const text = file.endsWith('.json')
    ? `${JSON.stringify(plan, null, 2)}\n`
    : `# A rolling upgrade. Look at it, then: ${commandText('upgrade run', [placeholder('this file')], { execute: true })}\n${await toYaml(plan)}`;
  writeNewFile(file, text);
}

/** Stores a plan that the tool keeps, so that later commands on this machine find its hooks. */
export async function keepPlan({ file, isNamed, plan }: FoundUpgrade): Promise<void> {
  if (isNamed) return;
  if (pathExists(file) && (await readUpgradePlan(file)).planId === plan.planId) fs.rmSync(file);
  await writeUpgradePlan(file, plan);
}

/** How to connect: flags typed now override those in the plan. So do hosts for its endpoints, and the reverse. */
async function planConnection(plan: UpgradePlan, given: LiveFlagValues): Promise<LiveFlagValues> {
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

/**
 * Opens the cluster of a plan file, or else the one that the flags name, with its last upgrade.
 * @throws {UsageError} If there is none.
 */
export async function withUpgrade<T>(
  file: string | undefined,
  flags: LiveFlagValues,
  work: (found: FoundUpgrade, opened: OpenedCluster, records: Records) => Promise<T>,
): Promise<T> {
  if (file !== undefined) {
    const plan = await readUpgradePlan(file);
    return withCluster(await planConnection(plan, flags), async (opened) =>
      work({ file, isNamed: true, plan, begunWith: [] }, opened, await recordsOf(opened, plan)),
    );
  }
  if (Object.keys(givenFlags(liveFlags, flags)).length === 0)
    throw new UsageError(
      'no plan given',
      'Name the file that upgrade plan wrote, or the cluster with --host, --statefulset or --container',
    );
  return withCluster(flags, async (opened) => {
    const list = opened.hosts === null ? await opened.cluster.memberList({ timeoutMs: LIST_MS }) : null;
    const records = await recordsOf(opened, list);
    const found = await fromRecord(records.found.upgrade);
    if (found !== null) return work(found, opened, records);
    const doubt = records.doubts.upgrade === undefined ? '' : `, because ${records.doubts.upgrade}`;
    throw new UsageError(
      `no plan is given, and none is found with this cluster${doubt}`,
      `Name its file, or begin an upgrade: ${commandText('upgrade run', [], { to: placeholder('version'), ...opened.connection })}`,
    );
  });
}

/** What the flags say about a new plan. */
export function planRequest(
  opened: OpenedCluster,
  flags: LiveFlagValues & Values<typeof turnFlags & typeof snapshotFlags>,
  more: Pick<PlanRequest, 'overrides' | 'tool' | 'timeoutMs'>,
): PlanRequest {
  const { snapshot, 'require-recorded-age': requiresRecordedAge } = flags;
  const describeConnection = (list: MemberList) => lastingConnection(opened, list, flags);
  return { ...more, turns: turnsOf(flags), snapshot, requiresRecordedAge, describeConnection };
}

/** Settings from the environment are stored too, because the upgrade may continue in another shell. */
async function lastingConnection(
  { cluster: { kind }, endpoints, through, hosts }: OpenedCluster,
  list: MemberList,
  flags: LiveFlagValues,
): Promise<UpgradePlan['connection']> {
  if (flags.lab !== undefined) return givenFlags(liveFlags, flags) as UpgradePlan['connection'];
  const given = givenFlags(
    liveFlags,
    lastingFlags(flags, kind, await profileOf(flags, process.env)),
  ) as UpgradePlan['connection'];
  const { endpoint: _ignored, ...withoutEndpoints } = given;
  if (hosts !== null) return { ...withoutEndpoints, 'cluster-kind': kind };
  const stays = lastingEndpoints(list, kind, await withOtherEndpoints(endpoints, list, through));
  return { ...given, endpoint: stays.length === 0 ? [...endpoints] : stays, 'cluster-kind': kind };
}
