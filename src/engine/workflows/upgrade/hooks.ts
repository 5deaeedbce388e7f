// The operator's commands in an upgrade.
import path from 'node:path';
import type { LiveMember } from '../../live/member-list.ts';
import type { HookToRun } from '../../operations/change/gate.ts';
import { type HookCommands, hookEnvironment, HookService } from '../../operations/restart/hook-service.ts';
import type { MemberHosts } from './member-hosts.ts';
import type { UpgradePlan } from './upgrade-plan.ts';
import type { Upgrade, UpgradeRun } from './upgrade-run.ts';

type Hooked = Pick<LiveMember, 'id' | 'name' | 'version'>;

export function hookCommands({ hookRestart, hookPrepare }: UpgradePlan): HookCommands {
  return {
    ...(hookRestart !== null && { restart: hookRestart }),
    ...(hookPrepare !== undefined && { prepare: hookPrepare }),
  };
}

export function hookVariables(
  { from, to, rollBack }: Pick<UpgradePlan, 'from' | 'to' | 'rollBack'>,
  member: Hooked,
  hosts?: MemberHosts,
): Record<string, string> {
  return hookEnvironment(member, {
    RAFT_INSPECTOR_HOST: hosts?.find(member.id)?.host.target ?? '',
    RAFT_INSPECTOR_FROM_VERSION: member.version ?? from,
    RAFT_INSPECTOR_TO_VERSION: to,
    RAFT_INSPECTOR_ROLL_BACK: rollBack === undefined ? '' : '1',
  });
}

export function hooksOf({ cluster, plan, run }: Upgrade, member: Hooked): HookService {
  return new HookService({
    member,
    commands: hookCommands(plan),
    env: hookVariables(plan, member, run.hosts),
    stateFile: (verb) => run.journal.hookFile(verb, member.id),
    timeoutMs: run.restartMs,
    cluster,
  });
}

/** The restart command as the gate announces it. */
export function hookOf({ journal, restartMs }: UpgradeRun, memberId: string): HookToRun {
  return { memberId, file: path.resolve(journal.hookFile('restart', memberId)), timeoutMs: restartMs };
}
