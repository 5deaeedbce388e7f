import { EXIT } from '../../engine/errors.ts';
import { findTrouble } from '../../engine/live/cluster-checks.ts';
import type { MemberList } from '../../engine/live/member-list.ts';
import { unreadFindings } from '../../engine/live/unread-endpoints.ts';
import { type Command, commandText, type ConnectionFlags } from '../../engine/model/command.ts';
import { finding, type Finding } from '../../engine/model/finding.ts';
import { describeAbsent } from '../../engine/workflows/upgrade/absent-members.ts';
import { planUpgrade, type UpgradePlan } from '../../engine/workflows/upgrade/upgrade-plan.ts';
import { upgradeReport, type UpgradeReport } from '../../engine/workflows/upgrade/upgrade-report.ts';
import type { Answer } from '../frame/base-command.ts';
import { alreadyLines, upgradeReportLines } from '../render/upgrade.ts';
import type { ReachedVersion } from '../../engine/workflows/upgrade/choose-upgrade.ts';

/**
 * Where an upgrade stands, with exit 11 if it is over and could not be verified.
 * @param list Null if the cluster did not answer at the end.
 */
export function upgradeAnswer(
  report: UpgradeReport,
  plan: UpgradePlan,
  list: MemberList | null,
  next: Command[],
  { hasHosts, connection = {} }: { hasHosts: boolean; connection?: ConnectionFlags },
): Answer<UpgradeReport> {
  const shown: UpgradeReport = list === null && report.state === 'done' ? { ...report, state: 'unverified' } : report;
  const unread = list === null ? [unanswered(connection)] : unreadFindings(list);
  const findings = [...unobserved(shown), ...describeAbsent(plan, list), ...unread];
  return {
    data: shown,
    findings,
    next,
    exits: shown.state === 'unverified' ? [EXIT.unverifiable] : [],
    screen: (style) => upgradeReportLines(shown, plan, style, { findings, hasHosts }),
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

function unanswered(connection: ConnectionFlags): Finding {
  return finding('cluster-unread', 'warn', 'the cluster did not answer after the last restart', {
    fix: `Check it with ${commandText('member list', [], connection)}`,
  });
}

/** The answer of `upgrade run --to` for a cluster whose members all run that version. */
export function alreadyAnswer({ to, opened, list, last }: ReachedVersion, isExecuted: boolean): Answer<UpgradeReport> {
  const { kind } = opened.cluster;
  const facts = {
    planId: '',
    createdAt: '',
    tool: '',
    hookRestart: null,
    snapshot: null,
    overrides: [],
    connection: {},
  };
  const plan = planUpgrade(list, { ...facts, kind, to, only: [] });
  const { finishedAt, snapshot } = last ?? {};
  const report: UpgradeReport = {
    ...upgradeReport(plan, list, [], 'done'),
    ...(finishedAt && { finishedAt }),
    ...(snapshot && { snapshot }),
    ...(last && { wayBack: last.wayBack }),
    ...(isExecuted && { changed: false }),
  };
  const trouble = findTrouble(list);
  const fix = `See why: ${commandText('doctor', [], opened.connection)}`;
  const findings = trouble === null ? [] : [finding('member-down', 'warn', trouble, { fix })];
  return { data: report, findings, next: [], screen: (style) => alreadyLines(report, plan, findings, style) };
}
