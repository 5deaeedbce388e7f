import { Flags, type Interfaces } from '@oclif/core';
import { liveFlags } from '../../cli/cluster/live-command.ts';
import { hiddenCommand } from '../../cli/flags/join.ts';
import type { Answer } from '../../cli/frame/base-command.ts';
import { changeFlags, executeFlags } from '../../cli/frame/change-command.ts';
import { showWarning } from '../../cli/frame/output-options.ts';
import { withPartialResult } from '../../cli/frame/failure.ts';
import { upgradeReportLines } from '../../cli/render/upgrade.ts';
import { hookFlags, repeatRestartFlags, restartFlags, turnsOf, upgradePlanArg } from '../../cli/upgrade/flags.ts';
import { typedConnection, withUpgrade } from '../../cli/upgrade/plan-file.ts';
import { UpgradeCommand } from '../../cli/upgrade/upgrade-command.ts';
import { type Command, command, placeholder } from '../../engine/model/command.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import type { UpgradePlan } from '../../engine/workflows/upgrade/upgrade-plan.ts';
import { upgradeReport, type UpgradeReport } from '../../engine/workflows/upgrade/upgrade-report.ts';
import { abortUpgrade, chooseRollBack } from '../../engine/workflows/upgrade/abort-upgrade.ts';
import {
  type FoundUpgrade,
  readEvents,
  refuseOldUpgrade,
  refuseOtherCluster,
  type Standing,
} from '../../engine/workflows/upgrade/find-upgrade.ts';

const TIMEOUT_MS = 10_000;

const FLAGS = {
  'roll-back': Flags.boolean({ summary: 'Also return the upgraded members to the old version' }),
  ...hookFlags,
  ...restartFlags,
  ...changeFlags,
  ...liveFlags,
};

type AbortFlags = Interfaces.InferredFlags<typeof FLAGS>;

export default class UpgradeAbort extends UpgradeCommand {
  static override summary = 'Stop an upgrade before it is finished, or roll it back';
  static override description = `Without --execute, this command only previews the change. No further member is
upgraded. The command shows which version each member runs, and whether you can still go back.

With --roll-back, the members return to the old version, beginning with the one that has failed. The hooks of the upgrade
are called with that version. On another machine, give them again. Without a hook, install the old version first. After a
rolling restart, put the old settings back first. Members that are down or removed are left out and named, as long as the
majority can do without them. If one of those still has to be taken back, the command exits 8.

Consul, Nomad and Vault do not support a downgrade, so the upgraded members are rebuilt from a leader of the old version,
and their data is set aside. If only a snapshot can bring the old version back, the command refuses (no-way-back), and
prints the restore.`;
  static override examples = [
    '--roll-back --host etcd-1,etcd-2,etcd-3',
    '--roll-back --host etcd-1,etcd-2,etcd-3 --hook-prepare ./install.sh --execute',
    'upgrade-3.5.16.yaml --execute',
  ];
  static override commonFlags = ['roll-back', 'host', 'hook-prepare', 'execute'];
  static override controlsServices = true;
  static override args = { plan: upgradePlanArg };
  static override flags = FLAGS;
  protected override readonly stepwiseFlag = 'roll-back';

  protected async execute(): Promise<Answer<UpgradeReport>> {
    const { args, flags } = await this.parse(UpgradeAbort);
    return withUpgrade(args.plan, flags, async (found, opened, records) => {
      const list = await opened.cluster.memberList({ timeoutMs: this.globals.timeout ?? TIMEOUT_MS });
      refuseOtherCluster(found.plan, list, opened.cluster);
      await opened.compareHosts(list);
      refuseOldUpgrade(found.plan, upgradeReport(found.plan, list, readEvents(found, records)));
      const seen = { opened, list, records };
      if (flags['roll-back']) return this.rollBack(found, seen, flags);
      const changed = flags.execute ? await abortUpgrade(found, seen) : undefined;
      const standing = upgradeReport(found.plan, list, readEvents(found, records, found.isNamed));
      const report = { ...standing, ...(changed !== undefined && { changed }) };
      const again = (more: { execute: true } | { 'roll-back': true }): Command =>
        command('upgrade abort', [args.plan], { ...more, ...typedConnection(flags) });
      const isTouched = readEvents(found, records).some(({ event }) => event === 'restart' || event === 'prepare');
      const back = isTouched && found.plan.rollBack === undefined ? [again({ 'roll-back': true })] : [];
      return {
        data: report,
        next: flags.execute ? back : [again({ execute: true }), ...back],
        screen: (style) => upgradeReportLines(report, found.plan, style, { isAborting: !flags.execute }),
      };
    });
  }

  private async rollBack(found: FoundUpgrade, seen: Standing, flags: AbortFlags): Promise<Answer<UpgradeReport>> {
    const overrides = [...this.checkOverrides(OVERRIDES['upgrade abort'])];
    const chosen = await chooseRollBack(found, seen, { turns: turnsOf(flags), overrides, warn: showWarning });
    const { plan } = chosen;
    if ('refusal' in chosen)
      throw withPartialResult(chosen.refusal, { data: chosen.report, next: restoreOf(plan, seen.opened, flags) });
    return this.carryOut(chosen, {
      flags,
      extent: { oneStep: false },
      describe: (needsConfirmation) => {
        const again = command('upgrade abort', [found.isNamed ? found.file : undefined], {
          'roll-back': true,
          ...executeFlags(plan.clusterId, needsConfirmation),
          ...typedConnection(flags),
          ...repeatRestartFlags(flags),
          override: overrides,
        });
        return { again, onward: again };
      },
    });
  }
}

function restoreOf({ snapshot }: UpgradePlan, { hosts, connection }: Standing['opened'], flags: AbortFlags): Command[] {
  if (snapshot === null) return [];
  if (hosts === null)
    return [
      command('recover run', [], {
        snapshot: snapshot.file,
        host: placeholder('hosts'),
        replace: placeholder('hosts'),
      }),
    ];
  const { lab: _lab, endpoint: _endpoint, ...withoutEndpoints } = connection;
  const replace = hosts.hosts.map(({ name }) => name).join();
  const unseal = { 'unseal-command': hiddenCommand(flags['unseal-command']) };
  return [command('recover run', [], { snapshot: snapshot.file, replace, ...withoutEndpoints, ...unseal })];
}
