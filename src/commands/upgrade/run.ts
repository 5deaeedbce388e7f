import { Flags, type Interfaces } from '@oclif/core';
import { liveFlags, type OpenedCluster, withCluster } from '../../cli/cluster/live-command.ts';
import { countFlag, outputFlag } from '../../cli/flags/common.ts';
import type { Answer } from '../../cli/frame/base-command.ts';
import { changeFlags, executeFlags } from '../../cli/frame/change-command.ts';
import { showWarning } from '../../cli/frame/output-options.ts';
import { alreadyAnswer } from '../../cli/upgrade/answer.ts';
import {
  parseTo,
  repeatChecks,
  repeatRestartFlags,
  restartFlags,
  skipRehearsalFlag,
  snapshotFlags,
  toFlag,
  turnFlags,
  upgradePlanArg,
} from '../../cli/upgrade/flags.ts';
import { planRequest, typedConnection, withUpgrade } from '../../cli/upgrade/plan-file.ts';
import { UpgradeCommand } from '../../cli/upgrade/upgrade-command.ts';
import { UsageError } from '../../engine/errors.ts';
import { command, commandText, withFlags } from '../../engine/model/command.ts';
import { offerOverrides } from '../../engine/model/liftable-error.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import type { UpgradeReport } from '../../engine/workflows/upgrade/upgrade-report.ts';
import type { UpgradeRequest } from '../../engine/workflows/upgrade/carry-out.ts';
import { type ChoiceOptions, chooseUpgrade, continueUpgrade } from '../../engine/workflows/upgrade/choose-upgrade.ts';

const PLAN_MS = 10_000;
const CHECK_MS = 600_000;

const FLAGS = {
  to: Flags.string(toFlag),
  ...turnFlags,
  ...snapshotFlags,
  output: outputFlag('<file>', 'With --to: also keep the plan and its journal here'),
  'skip-rehearsal': skipRehearsalFlag,
  step: Flags.boolean({ summary: 'Upgrade one member, then stop' }),
  members: countFlag(1, 'Stop when this many members in total are upgraded'),
  yes: Flags.boolean({ summary: 'On a terminal, do not ask before the restart that closes the way back' }),
  ...restartFlags,
  ...changeFlags,
  ...liveFlags,
};

type RunFlags = Interfaces.InferredFlags<typeof FLAGS>;

export default class UpgradeRun extends UpgradeCommand {
  static override summary = 'Bring a cluster to a version, one member at a time';
  static override description = `With --to, it restarts the members that run another version. It needs no plan file,
continues an unfinished upgrade from any directory, and changes nothing once the cluster has that version. With the file
that upgrade plan wrote, it follows that plan. Without --execute, it shows every obstacle that it can find.

Before the first stop, it checks the conditions of the new release, lets the installed program check the real settings,
and keeps a snapshot on a host. A member is stopped only while all others are seen to work. The next
one follows when it runs the new version, has caught up, takes clients at its address, and has passed --check. The first
member is also watched for two minutes, or for 15 seconds in a rolling restart, and so is a later one for up to 15
seconds if its settings may have changed. --soak sets the time for every member.
The old leader is restarted last. A member that restarts by itself stops the run.

With hosts, each member is restarted through its service. Install the new version first, or let --hook-prepare do that.
Without hosts, give --snapshot, and either give --hook-restart or restart each member when the run asks for it. Only its
hosts can lock a Vault. A restart that cannot be observed ends as UNVERIFIED (exit 11).

--timeout is how long to wait, at each member, for the cluster to become healthy (default 3m). --time-limit limits the
whole command.

After an interruption or an error (exit 8), run the same command again, or go back with upgrade abort --roll-back. With
fewer than three voters, every restart is an outage, so you must confirm with the cluster id.`;
  static override examples = [
    '--to 3.5.30 --host etcd-1,etcd-2,etcd-3',
    '--to 3.5.30 --host etcd-1,etcd-2,etcd-3 --hook-prepare ./install.sh --execute',
    'upgrade-3.5.16.yaml --execute --step',
  ];
  static override commonFlags = ['to', 'host', 'hook-prepare', 'check', 'soak', 'execute'];
  static override controlsServices = true;
  static override args = { plan: upgradePlanArg };
  static override flags = FLAGS;

  protected async execute(): Promise<Answer<UpgradeReport>> {
    const { args, flags } = await this.parse(UpgradeRun);
    const overrides = [...this.checkOverrides(OVERRIDES['upgrade run'])];
    if (flags.to !== undefined && args.plan !== undefined)
      throw new UsageError(`--to cannot be combined with the plan ${args.plan}`, 'Leave out one of them');
    if (flags.to === undefined && flags.output !== undefined)
      throw new UsageError('--output needs --to', `Or give it to ${commandText('upgrade plan')}`);
    const optionsFor = (opened: OpenedCluster): ChoiceOptions => ({
      ...planRequest(opened, flags, {
        overrides,
        tool: this.config.version,
        timeoutMs: this.globals.timeout ?? PLAN_MS,
      }),
      isPreview: !flags.execute,
      checkMs: flags['restart-timeout'] ?? CHECK_MS,
      output: flags.output,
      warn: showWarning,
    });
    if (flags.to === undefined)
      return withUpgrade(args.plan, flags, async (found, opened, records) => {
        const request = await continueUpgrade(found, opened, records, optionsFor(opened));
        await opened.compareHosts(request.list);
        return this.follow(request, flags);
      });
    const to = parseTo(flags.to);
    return withCluster(flags, async (opened) => {
      const chosen = await chooseUpgrade(to, opened, optionsFor(opened)).catch((error: unknown) => {
        const { execute, confirm, members } = flags;
        offerOverrides([error], withFlags(this.repeat(undefined, flags), { execute, confirm, members }), overrides);
        throw error;
      });
      await opened.compareHosts(chosen.list);
      return 'plan' in chosen ? this.follow(chosen, flags) : alreadyAnswer(chosen, flags.execute);
    });
  }

  private follow(request: UpgradeRequest, flags: RunFlags): Promise<Answer<UpgradeReport>> {
    const { plan } = request;
    const file = request.isNamed ? request.file : undefined;
    const repeated = { ...typedConnection(flags), ...repeatRestartFlags(flags) };
    return this.carryOut(request, {
      flags,
      extent: { oneStep: flags.step === true, mostMembers: flags.members, skipsRehearsal: flags['skip-rehearsal'] },
      describe: (needsConfirmation) => {
        const onward = withFlags(this.repeat(file, flags), executeFlags(plan.clusterId, needsConfirmation));
        return { onward, again: withFlags(onward, { members: flags.members }) };
      },
      ...(plan.rollBack === undefined && {
        back: command('upgrade abort', [file], {
          'roll-back': true,
          ...repeated,
          override: this.globals.override.filter((rule) => rule === 'no-lock'),
        }),
      }),
    });
  }

  /** This command, without the flags that execute it. */
  private repeat(file: string | undefined, flags: RunFlags) {
    return command('upgrade run', [file], {
      to: flags.to,
      execute: undefined,
      confirm: undefined,
      step: flags.step,
      ...repeatChecks(flags),
      ...typedConnection(flags),
      ...repeatRestartFlags(flags),
      snapshot: flags.snapshot,
      output: flags.output,
      'skip-rehearsal': flags['skip-rehearsal'],
      override: this.globals.override,
    });
  }
}
