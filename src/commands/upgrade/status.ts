import { Args } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { withCluster, liveFlags } from '../../cli/cluster/live-command.ts';
import {
  upgradeAnswer,
  planConnection,
  readUpgradePlan,
  refuseOtherCluster,
  typedConnection,
} from '../../cli/cluster/upgrade-file.ts';
import { UpgradeJournal } from '../../engine/workflows/upgrade/upgrade-journal.ts';
import { upgradeReport, type UpgradeReport } from '../../engine/workflows/upgrade/upgrade-report.ts';
import { findChanges, recordsOf, withChanges } from '../../cli/cluster/changes.ts';
import { findMissingEvents } from '../../engine/workflows/upgrade/upgrade-record.ts';
import { command } from '../../engine/model/command.ts';

const TIMEOUT_MS = 10_000;

export default class UpgradeStatus extends BaseCommand<UpgradeReport> {
  static override summary = 'Show the progress of an upgrade';
  static override description = `Reads the members' versions from the cluster. It shows whether it is safe to pause the
upgrade, and whether you can still go back to the old version. Exits 11 if all members are done but the result could not
be verified.`;
  static override examples = ['upgrade-3.5.16.yaml', 'upgrade-3.5.16.yaml --json'];
  static override commonFlags = ['json'];
  static override args = { plan: Args.string({ required: true, description: 'File that upgrade plan wrote' }) };
  static override flags = { ...liveFlags };

  protected async execute(): Promise<Answer<UpgradeReport>> {
    const { args, flags } = await this.parse(UpgradeStatus);
    const plan = await readUpgradePlan(args.plan);
    return withCluster(await planConnection(plan, flags), async (opened) => {
      const { cluster, hosts } = opened;
      const list = await cluster.memberList({ timeoutMs: this.globals.timeout ?? TIMEOUT_MS });
      refuseOtherCluster(plan, list, cluster);
      const own = UpgradeJournal.read(args.plan, plan.planId);
      const report = upgradeReport(plan, list, [
        ...own,
        ...findMissingEvents(await recordsOf(opened, plan), plan.planId, own),
      ]);
      const others = await findChanges(opened, list, ({ id }) => id === plan.planId);
      const isOver = ['done', 'unverified', 'aborted'].includes(report.state);
      const run = command('upgrade run', [args.plan], { execute: true, ...typedConnection(flags) });
      const next = isOver || others.isRunning ? [] : [run];
      return withChanges(upgradeAnswer(report, plan, list, next, { hasHosts: hosts !== null }), others);
    });
  }
}
