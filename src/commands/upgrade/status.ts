import { withChanges } from '../../cli/cluster/changes.ts';
import { liveFlags } from '../../cli/cluster/live-command.ts';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { upgradeAnswer } from '../../cli/upgrade/answer.ts';
import { upgradePlanArg } from '../../cli/upgrade/flags.ts';
import { typedConnection, withUpgrade } from '../../cli/upgrade/plan-file.ts';
import { command, placeholder } from '../../engine/model/command.ts';
import { isOver, type UpgradeReport, upgradeReport } from '../../engine/workflows/upgrade/upgrade-report.ts';
import { findChanges } from '../../engine/operations/change/connected-cluster.ts';
import { withPresentMembers } from '../../engine/workflows/upgrade/absent-members.ts';
import { listLackedCommands, readEvents, refuseOtherCluster } from '../../engine/workflows/upgrade/find-upgrade.ts';

const TIMEOUT_MS = 10_000;

export default class UpgradeStatus extends BaseCommand<UpgradeReport> {
  static override summary = 'Show the progress of an upgrade';
  static override description = `Reads the members' versions from the cluster. It shows whether it is safe to pause the
upgrade, and whether you can still go back to the old version. Exits 11 if all members are done but the result could not
be verified.`;
  static override examples = ['--host etcd-1,etcd-2,etcd-3', 'upgrade-3.5.16.yaml --json'];
  static override commonFlags = ['host', 'json'];
  static override args = { plan: upgradePlanArg };
  static override flags = { ...liveFlags };

  protected async execute(): Promise<Answer<UpgradeReport>> {
    const { args, flags } = await this.parse(UpgradeStatus);
    return withUpgrade(args.plan, flags, async (found, opened, records) => {
      const { cluster, hosts } = opened;
      const list = await cluster.memberList({ timeoutMs: this.globals.timeout ?? TIMEOUT_MS });
      refuseOtherCluster(found.plan, list, cluster);
      await opened.compareHosts(list);
      const events = readEvents(found, records, found.isNamed);
      const plan = withPresentMembers(found.plan, list, events, records);
      const report = upgradeReport(plan, list, events);
      const others = await findChanges(opened, list, ({ id }) => id === plan.planId);
      const lacked = Object.fromEntries(
        listLackedCommands(found)
          .filter((flag) => flag !== 'check' || plan.rollBack === undefined)
          .map((flag) => [flag, placeholder('command')]),
      );
      const again = { execute: true, ...typedConnection(flags), ...(lacked as object) } as const;
      const run =
        plan.rollBack === undefined
          ? command('upgrade run', [args.plan], again)
          : command('upgrade abort', [], { 'roll-back': true, ...again });
      const next = isOver(report) || report.state === 'aborted' || others.isRunning ? [] : [run];
      return withChanges(upgradeAnswer(report, plan, list, next, { hasHosts: hosts !== null }), others);
    });
  }
}
