import { CheckFailedError, UnreachableError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { type LiveMember, memberOf } from '../../live/member-list.ts';
import { forgetCommand } from '../steps/command-once.ts';
import type { UpgradePlan } from './upgrade-plan.ts';
import type { UpgradeRun } from './upgrade-run.ts';
import { isTargetVersion } from './version-rules.ts';
import type { Presence, ProcessSign } from './watch-presence.ts';

const ASK_MS = 5000;
const POLL_MS = 300;
/** A restart may come some time after its command has ended, as that of a static pod does. */
const AS_BEFORE_MS = 30_000;

export interface Restarting {
  readonly name: string;
  /** The last entry that was committed before. */
  readonly mark: number;
  /** Null in an upgrade, where the new version proves the restart. */
  readonly presence: Presence | null;
  /** Whether the operator has said that the member was restarted. */
  readonly isConfirmed: () => boolean;
}

/**
 * Waits until a member is healthy in a new process and holds all that was committed before it stopped.
 * @returns False if it is healthy and nothing shows whether its process is a new one.
 */
export async function waitUntilBack(
  cluster: LiveCluster,
  plan: UpgradePlan,
  { id }: LiveMember,
  { name, mark, presence, isConfirmed }: Restarting,
  run: UpgradeRun,
): Promise<boolean> {
  const startedAt = run.nowMs();
  let wasDown = false;
  for (;;) {
    const list = await cluster.memberList({ timeoutMs: ASK_MS }).catch(() => null);
    const member = list === null ? undefined : memberOf(list, id);
    const isWell = member?.healthy === true;
    wasDown ||= list !== null && list.leader !== null && !isWell;
    const sign = isWell ? await (presence?.sign() ?? signOfVersion(member, plan)) : null;
    const waitedMs = run.nowMs() - startedAt;
    const isOverdue = plan.hookRestart !== null && waitedMs > Math.min(AS_BEFORE_MS, run.restartMs);
    const isTakenOnTrust = isConfirmed() || (sign === 'unknown' && (plan.hookRestart === null ? wasDown : isOverdue));
    const isOver = isWell && (sign === 'restarted' || isTakenOnTrust);
    const isSilent = isOver && (await presence?.isBack()) === false;
    if (isOver && !isSilent && (member.matchIndex ?? 0) >= mark) return sign === 'restarted';
    if (sign === 'same' && isOverdue && waitedMs > AS_BEFORE_MS) {
      forgetCommand(run.journal.restartFile(id));
      throw presence === null
        ? new CheckFailedError(
            `${name} runs ${member?.version ?? 'its old version'} after its restart command, not ${plan.to}`,
            'The restart command has to install the new version first: RAFT_INSPECTOR_TO_VERSION',
          )
        : new CheckFailedError(
            `the restart command has ended, and ${name} was not restarted`,
            'The command has to restart the member that RAFT_INSPECTOR_MEMBER names',
          );
    }
    if (waitedMs > run.restartMs) {
      const asBefore =
        presence === null ? `it runs ${member?.version ?? 'an unknown version'}` : 'it was not seen to stop';
      const reason = isSilent ? 'nothing listens at its address' : isOver ? 'it has not caught up' : asBefore;
      throw new UnreachableError(
        `${name} did not come back in ${plan.to} within ${Math.round(run.restartMs / 1000)} s: ` +
          (member === undefined ? 'the cluster does not report on it' : (member.problem ?? reason)),
        'Read its log. When it is up, run the same command again',
      );
    }
    const still = presence === null ? `still ${member?.version ?? 'the old version'}` : 'not restarted yet';
    run.progress(`waiting for ${name}: ${isWell ? still : 'it is restarting'}`);
    await run.pause(POLL_MS);
  }
}

function signOfVersion({ version }: LiveMember, plan: UpgradePlan): ProcessSign {
  return version !== null && isTargetVersion(version, plan) ? 'restarted' : 'same';
}
