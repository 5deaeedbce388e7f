// Checks a cluster and plans its upgrade, for `upgrade plan` and for `upgrade run --to`.
import crypto from 'node:crypto';
import type { MemberList } from '../../engine/live/member-list.ts';
import { unreadChecks, unreadFindings } from '../../engine/live/unread-endpoints.ts';
import { joinPreflights } from '../../engine/live/upgrade-rules.ts';
import type { CheckLine } from '../../engine/model/check-line.ts';
import type { Finding } from '../../engine/model/finding.ts';
import type { Records } from '../../engine/operations/change/records.ts';
import { settingsOf } from '../../engine/workflows/upgrade/conditions.ts';
import { checkRights, compareData, listRefusals, preflight } from '../../engine/workflows/upgrade/preflight.ts';
import { planUpgrade, type UpgradePlan, withOtherEndpoints } from '../../engine/workflows/upgrade/upgrade-plan.ts';
import { findEarlierFaults } from '../../engine/workflows/upgrade/upgrade-record.ts';
import { lastingEndpoints, lastingFlags } from '../cluster/lasting-connection.ts';
import { liveFlags, type LiveFlagValues, type OpenedCluster } from '../cluster/live-command.ts';
import { givenFlags, type Values } from '../flags/common.ts';
import { type snapshotFlags, type turnFlags, withTurnFlags } from './flags.ts';
import { snapshotOfPlan } from './given-snapshot.ts';

export type PlanFlags = LiveFlagValues & Values<typeof turnFlags & typeof snapshotFlags>;

export interface PlanRequest {
  readonly to: string;
  readonly flags: PlanFlags;
  readonly overrides: readonly string[];
  readonly records: Records;
  /** The version of this tool. */
  readonly tool: string;
  readonly timeoutMs: number;
}

/** @throws {RefusedError} For the first obstacle that is not overridden. */
export async function makePlan(
  opened: OpenedCluster,
  list: MemberList,
  { to, flags, overrides, records, tool, timeoutMs }: PlanRequest,
): Promise<{ plan: UpgradePlan; checks: CheckLine[]; findings: Finding[] }> {
  const { cluster, connection, hosts } = opened;
  const found = joinPreflights(
    await preflight(cluster, list, to, {
      timeoutMs,
      connection,
      failed: findEarlierFaults(records, list, []).flatMap(({ member }) => member ?? []),
      settings: hosts === null ? undefined : settingsOf(hosts.servers),
      isPrepared: flags['hook-prepare'] !== undefined,
    }),
    await checkRights(cluster, list, timeoutMs),
    await compareData(cluster, list, timeoutMs),
  );
  const [refusal] = listRefusals(found, overrides);
  if (refusal !== undefined) throw refusal;
  const saved =
    flags.snapshot === undefined
      ? null
      : await snapshotOfPlan(flags.snapshot, { cluster, list, timeoutMs }, flags['require-recorded-age']);
  const plan = planUpgrade(list, {
    planId: crypto.randomUUID(),
    createdAt: new Date().toISOString(),
    tool,
    kind: cluster.kind,
    to,
    hookRestart: null,
    snapshot: saved?.snapshot ?? null,
    overrides: [],
    connection: await lastingConnection(opened, list, flags),
  });
  return {
    plan: withTurnFlags(plan, flags, overrides),
    checks: [...found.checks, ...unreadChecks(list), ...(saved === null ? [] : [saved.check])],
    findings: [...unreadFindings(list), ...(saved?.findings ?? [])],
  };
}

/** Settings from the environment are stored too, because the upgrade may continue in another shell. */
async function lastingConnection(
  { cluster: { kind }, endpoints, through, hosts }: OpenedCluster,
  list: MemberList,
  flags: LiveFlagValues,
): Promise<UpgradePlan['connection']> {
  if (flags.lab !== undefined) return givenFlags(liveFlags, flags) as UpgradePlan['connection'];
  const given = givenFlags(liveFlags, lastingFlags(flags, kind)) as UpgradePlan['connection'];
  const { endpoint: _ignored, ...withoutEndpoints } = given;
  if (hosts !== null) return { ...withoutEndpoints, 'cluster-kind': kind };
  const stays = lastingEndpoints(list, kind, await withOtherEndpoints(endpoints, list, through));
  return { ...given, endpoint: stays.length === 0 ? [...endpoints] : stays, 'cluster-kind': kind };
}
