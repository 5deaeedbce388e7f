import { EXIT } from '../engine/errors.ts';
import type { MemberList } from '../engine/live/member-list.ts';
import { unreadFindings } from '../engine/live/unread-endpoints.ts';
import { finding, type Finding } from '../engine/model/finding.ts';
import type { UpgradePlan } from '../engine/workflows/upgrade/upgrade-plan.ts';
import type { UpgradeReport } from '../engine/workflows/upgrade/upgrade-report.ts';
import type { Answer } from './answer.ts';
import { upgradeReportLines } from './render/upgrade.ts';
import { type Command, commandText } from '../engine/model/command.ts';

/**
 * Where an upgrade stands, with exit 11 if it is over and could not be verified.
 * @param list Null if the cluster did not answer at the end.
 */
export function upgradeAnswer(
  report: UpgradeReport,
  plan: UpgradePlan,
  list: MemberList | null,
  next: Command[],
): Answer<UpgradeReport> {
  const shown: UpgradeReport = list === null && report.state === 'done' ? { ...report, state: 'unverified' } : report;
  const findings = [...unobserved(shown), ...(list === null ? [unanswered()] : unreadFindings(list))];
  return {
    data: shown,
    findings,
    next,
    exits: shown.state === 'unverified' ? [EXIT.unverifiable] : [],
    screen: (style) => upgradeReportLines(shown, plan, style, { findings }),
  };
}

function unobserved({ members }: UpgradeReport): Finding[] {
  return members
    .filter(({ isUnverified }) => isUnverified === true)
    .map(({ name }) =>
      finding('restart-unobserved', 'warn', `${name} is healthy, but its restart could not be observed from here`, {
        member: name,
        fix: 'Check on its host when its process started',
      }),
    );
}

function unanswered(): Finding {
  return finding('cluster-unread', 'warn', 'the cluster did not answer after the last restart', {
    fix: `Check it with ${commandText('member list')}`,
  });
}
