// Checks a cluster and plans its upgrade, for `upgrade plan` and for `upgrade run --to`.
import crypto from 'node:crypto';
import type { MemberList } from '../../live/member-list.ts';
import { unreadChecks, unreadFindings } from '../../live/unread-endpoints.ts';
import { joinPreflights } from '../../live/upgrade-rules.ts';
import type { CheckLine } from '../../model/check-line.ts';
import type { Finding } from '../../model/finding.ts';
import { settingsOf } from './conditions.ts';
import { checkRights, compareData, listRefusals, preflight } from './preflight.ts';
import { planUpgrade, type UpgradePlan } from './upgrade-plan.ts';
import { findEarlierFaults } from './upgrade-record.ts';
import type { Standing } from './find-upgrade.ts';
import { snapshotOfPlan } from './given-snapshot.ts';

/** What the operator has typed about each member's turn. */
export type Turns = {
  readonly [Name in 'hookPrepare' | 'hookRestart' | 'checkCommands' | 'soakMs']?: UpgradePlan[Name] | undefined;
};

export interface PlanRequest {
  readonly turns: Turns;
  readonly overrides: readonly string[];
  /** The file of `--snapshot`. */
  readonly snapshot: string | undefined;
  readonly requiresRecordedAge: boolean | undefined;
  /** The version of this tool. */
  readonly tool: string;
  readonly timeoutMs: number;
  /** Returns the flags that the plan stores. */
  readonly describeConnection: (list: MemberList) => Promise<UpgradePlan['connection']>;
}

/** The flags that are typed now outrank the plan. */
export function withTurns(plan: UpgradePlan, turns: Turns, overrides: readonly string[] = []): UpgradePlan {
  const given = Object.entries(turns).filter(([, value]) => value != null);
  return { ...plan, ...Object.fromEntries(given), overrides: [...new Set([...plan.overrides, ...overrides])] };
}

/** @throws {RefusedError} For the first obstacle that is not overridden. */
export async function makePlan(
  { opened, list, records }: Standing,
  to: string,
  { turns, overrides, snapshot, requiresRecordedAge, tool, timeoutMs, describeConnection }: PlanRequest,
): Promise<{ plan: UpgradePlan; checks: CheckLine[]; findings: Finding[] }> {
  const { cluster, connection, hosts } = opened;
  const found = joinPreflights(
    await preflight(cluster, list, to, {
      timeoutMs,
      connection,
      failed: findEarlierFaults(records, list, []).flatMap(({ member }) => member ?? []),
      settings: hosts === null ? undefined : settingsOf(hosts.servers),
      isPrepared: turns.hookPrepare !== undefined,
    }),
    await checkRights(cluster, list, timeoutMs),
    await compareData(cluster, list, timeoutMs),
  );
  const [refusal] = listRefusals(found, overrides);
  if (refusal !== undefined) throw refusal;
  const saved =
    snapshot === undefined ? null : await snapshotOfPlan(snapshot, { cluster, list, timeoutMs }, requiresRecordedAge);
  const plan = planUpgrade(list, {
    planId: crypto.randomUUID(),
    createdAt: new Date().toISOString(),
    tool,
    kind: cluster.kind,
    to,
    hookRestart: null,
    snapshot: saved?.snapshot ?? null,
    overrides: [],
    connection: await describeConnection(list),
  });
  return {
    plan: withTurns(plan, turns, overrides),
    checks: [...found.checks, ...unreadChecks(list), ...(saved === null ? [] : [saved.check])],
    findings: [...unreadFindings(list), ...(saved?.findings ?? [])],
  };
}
