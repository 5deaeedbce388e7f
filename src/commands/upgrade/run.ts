import path from 'node:path';
import { Flags, type Interfaces } from '@oclif/core';
import { recordsOf } from '../../cli/cluster/changes.ts';
import { liveFlags, type OpenedCluster, withCluster } from '../../cli/cluster/live-command.ts';
import { countFlag, outputFlag } from '../../cli/flags/common.ts';
import type { Answer } from '../../cli/frame/base-command.ts';
import { changeFlags, executeFlags } from '../../cli/frame/change-command.ts';
import { showWarning } from '../../cli/frame/output-options.ts';
import { alreadyAnswer, refuseOldUpgrade } from '../../cli/upgrade/answer.ts';
import {
  type FoundUpgrade,
  fromRecord,
  listLackedCommands,
  readEvents,
  withoutFile,
  withUpgrade,
} from '../../cli/upgrade/find-upgrade.ts';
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
  withTurnFlags,
} from '../../cli/upgrade/flags.ts';
import { snapshotOfPlan } from '../../cli/upgrade/given-snapshot.ts';
import { makePlan } from '../../cli/upgrade/make-plan.ts';
import { refuseOtherCluster, typedConnection } from '../../cli/upgrade/plan-file.ts';
import { UpgradeCommand } from '../../cli/upgrade/upgrade-command.ts';
import { isAboutCluster } from '../../engine/cluster/changes.ts';
import { RefusedError, UsageError } from '../../engine/errors.ts';
import { confirmFollowers } from '../../engine/live/confirm-voters.ts';
import type { MemberList } from '../../engine/live/member-list.ts';
import { command, commandText, withFlags } from '../../engine/model/command.ts';
import { offerOverrides } from '../../engine/model/liftable-error.ts';
import { showList } from '../../engine/model/measure-words.ts';
import type { Records } from '../../engine/operations/change/records.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { REAL_CLOCK } from '../../engine/system/wait.ts';
import { hasMembersOf, leadsTo, withScope } from '../../engine/workflows/upgrade/plan-scope.ts';
import { snapshotOf, type UpgradeEvent } from '../../engine/workflows/upgrade/upgrade-journal.ts';
import { type UpgradePlan, wantedVersion } from '../../engine/workflows/upgrade/upgrade-plan.ts';
import {
  findEarlierFaults,
  findEarlierHistory,
  recordedEvents,
  withoutCommands,
} from '../../engine/workflows/upgrade/upgrade-record.ts';
import { upgradeReport, type UpgradeReport } from '../../engine/workflows/upgrade/upgrade-report.ts';
import { checkFinished } from '../../engine/workflows/upgrade/verify-member.ts';
import { asPlanned } from '../../engine/workflows/upgrade/version-rules.ts';
import { readMembersAtStart } from '../../engine/workflows/upgrade/waits.ts';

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
and keeps a snapshot on a host. A member is stopped only after all others have been healthy for a few seconds. The next
one follows when it runs the new version, has caught up, takes clients at its address, and has passed --check. The first
member is also watched for two minutes, or for 15 seconds in a rolling restart. --soak sets that time for every member.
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
    if (flags.to !== undefined) {
      const to = parseTo(flags.to);
      return withCluster(flags, (opened) => this.reach(to, opened, flags, overrides));
    }
    return withUpgrade(args.plan, flags, async (found, opened, records) => {
      const list = await readMembers(opened, readEvents(found, records, found.isNamed), flags);
      return this.follow(
        { ...found, plan: withTurnFlags(found.plan, flags, overrides) },
        { opened, list, records },
        flags,
      );
    });
  }

  /** Continues the unfinished upgrade to this version, or plans a new one. */
  private async reach(asked: string, opened: OpenedCluster, flags: RunFlags, overrides: readonly string[]) {
    const { list, records } = await readStanding(opened, flags);
    const record = records.found.upgrade;
    const to = wantedVersion(list, asked);
    const seen = { opened, list, records };
    const placed = (found: FoundUpgrade): FoundUpgrade => ({ ...found, file: flags.output ?? found.file });
    const recorded = record !== undefined && isAboutCluster(record, list) ? await fromRecord(record) : null;
    const isSame = recorded !== null && leadsTo(recorded.plan, to);
    if (isSame && record?.isOpen === true && hasMembersOf(recorded.plan, list)) {
      // The command line alone says which commands are run.
      const plan = withTurnFlags(withoutCommands(recorded.plan), flags, overrides);
      return this.follow(placed({ ...recorded, plan }), seen, flags);
    }
    const { kind } = opened.cluster;
    const faulty = findEarlierFaults(records, list, []).map(({ member }) => member);
    const due = list.members.filter(
      ({ id, version }) => version === null || asPlanned(kind, version, to) !== to || faulty.includes(id),
    );
    if (due.length === 0) {
      const last = isSame ? upgradeReport(recorded.plan, list, readEvents(recorded, records)) : null;
      // Without hosts, the record of a run that has failed on its last member may be on another machine.
      if (last === null && opened.hosts === null && flags.execute)
        await checkFinished(flags.check ?? [], list, to, flags['restart-timeout'] ?? CHECK_MS);
      return alreadyAnswer(to, seen, flags.execute, last);
    }
    const timeoutMs = this.globals.timeout ?? PLAN_MS;
    const { plan, findings } = await makePlan(opened, list, {
      to,
      flags,
      overrides,
      records,
      tool: this.config.version,
      timeoutMs,
    }).catch((error: unknown) => {
      const again = withFlags(this.repeat(undefined, flags), {
        execute: flags.execute,
        confirm: flags.confirm,
        members: flags.members,
      });
      offerOverrides([error], again, overrides);
      throw error;
    });
    for (const { message } of findings) showWarning(message);
    return this.follow(placed(withoutFile(withScope(plan, due, isSame ? recorded.plan : null))), seen, flags);
  }

  private async follow(
    planned: FoundUpgrade,
    seen: { readonly opened: OpenedCluster; readonly list: MemberList; readonly records: Records },
    flags: RunFlags,
  ): Promise<Answer<UpgradeReport>> {
    const { isNamed } = planned;
    const { opened, list, records } = seen;
    refuseOtherCluster(planned.plan, list, opened.cluster);
    const events = readEvents(planned, records, isNamed);
    const given = await this.readSnapshot(planned.plan, events, seen, flags);
    const plan = { ...planned.plan, snapshot: given ?? (planned.plan.snapshot && snapshotOf(planned.plan, events)) };
    const found = { ...planned, plan };
    const standing = upgradeReport(plan, list, events);
    refuseOldUpgrade(plan, standing);
    const { state } = standing;
    if (state === 'aborted')
      throw new RefusedError(
        'aborted',
        'this upgrade was aborted',
        `Plan again: ${commandText('upgrade plan', [], { to: plan.to, 'hook-prepare': plan.hookPrepare, 'hook-restart': plan.hookRestart, ...repeatChecks({ check: plan.checkCommands, soak: plan.soakMs }), ...opened.connection })}`,
      );
    if (state !== 'done') checkCommands(found, flags.to !== undefined);
    const file = isNamed ? found.file : undefined;
    const repeated = { ...typedConnection(flags), ...repeatRestartFlags(flags) };
    return this.carryOut({
      ...found,
      ...seen,
      events,
      mayBeginAgain: isNamed,
      inherit: (now, own) => [
        ...(now.found.upgrade?.id === plan.planId && own.length > 0
          ? []
          : [...findEarlierHistory(now, list, plan, own), ...findEarlierFaults(now, list, own)]),
        ...(given === null ? [] : [{ event: 'snapshot', snapshot: given } as const]),
      ],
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

  /** Verifies a `--snapshot` that the plan lacks. Once a member has been stopped, the earlier one stays the way back. */
  private async readSnapshot(
    plan: UpgradePlan,
    events: readonly UpgradeEvent[],
    { opened: { cluster }, list }: { readonly opened: OpenedCluster; readonly list: MemberList },
    { snapshot: file, 'require-recorded-age': requiresAge }: RunFlags,
  ): Promise<UpgradePlan['snapshot']> {
    const isNew = file !== undefined && path.resolve(file) !== plan.snapshot?.file;
    if (!isNew || events.some(({ event }) => event === 'restart')) return null;
    const timeoutMs = this.globals.timeout ?? PLAN_MS;
    const { snapshot, findings } = await snapshotOfPlan(file, { cluster, list, timeoutMs }, requiresAge);
    for (const { message } of findings) showWarning(message);
    return snapshot;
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

/** The hosts show first whether a restart is under way, during which the members may not answer. */
async function readStanding(opened: OpenedCluster, flags: RunFlags): Promise<{ list: MemberList; records: Records }> {
  const onHosts = opened.hosts && (await recordsOf(opened, null));
  const last = onHosts?.found.upgrade;
  const list = await readMembers(opened, last?.isOpen === true ? recordedEvents(last) : [], flags);
  return { list, records: onHosts ?? (await recordsOf(opened, list)) };
}

async function readMembers({ cluster }: OpenedCluster, events: readonly UpgradeEvent[], { execute }: RunFlags) {
  const listed = await readMembersAtStart(cluster, events, REAL_CLOCK);
  // A run confirms them before each restart.
  return execute ? listed : confirmFollowers(cluster, listed);
}

/**
 * The commands of an upgrade are not in its record, so whoever continues it has to give them again.
 * @param isExplicit Whether the command line describes the whole upgrade, and so may choose other means.
 */
function checkCommands(found: FoundUpgrade, isExplicit: boolean): void {
  const lacked = listLackedCommands(found);
  const needed = lacked.find((flag) => flag === 'check' || (flag === 'hook-restart' && !isExplicit));
  const without = needed === 'check' ? '. To go on without a check, give --check true' : '';
  if (needed !== undefined)
    throw new UsageError(
      `the unfinished upgrade was begun with --${needed}`,
      `Its command is not recorded with the cluster. Give it again, or name a copy of the plan${without}`,
    );
  if (lacked.length > 0)
    showWarning(`This upgrade was begun with ${showList(lacked.map((flag) => `--${flag}`))}, and goes on without.`);
}
