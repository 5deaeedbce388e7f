import { Flags, type Interfaces } from '@oclif/core';
import { whileLocked } from '../../cli/cluster/changes.ts';
import { liveFlags, type OpenedCluster } from '../../cli/cluster/live-command.ts';
import { hiddenCommand } from '../../cli/flags/join.ts';
import type { Answer } from '../../cli/frame/base-command.ts';
import { changeFlags, executeFlags } from '../../cli/frame/change-command.ts';
import { withPartialResult } from '../../cli/frame/failure.ts';
import { showWarning } from '../../cli/frame/output-options.ts';
import { upgradeReportLines } from '../../cli/render/upgrade.ts';
import {
  type FoundUpgrade,
  fromRecord,
  listLackedCommands,
  readEvents,
  withoutFile,
  withUpgrade,
} from '../../cli/upgrade/find-upgrade.ts';
import { refuseOldUpgrade } from '../../cli/upgrade/answer.ts';
import { hookFlags, repeatRestartFlags, restartFlags, upgradePlanArg, withTurnFlags } from '../../cli/upgrade/flags.ts';
import { refuseOtherCluster, typedConnection } from '../../cli/upgrade/plan-file.ts';
import { UpgradeCommand } from '../../cli/upgrade/upgrade-command.ts';
import { RefusedError, UsageError } from '../../engine/errors.ts';
import type { MemberList } from '../../engine/live/member-list.ts';
import { type Command, command, placeholder } from '../../engine/model/command.ts';
import { removeLeftKeys, runName } from '../../engine/operations/change/claim.ts';
import type { Records } from '../../engine/operations/change/records.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import {
  findFaults,
  forecastRollBack,
  judgeLeaders,
  NoWayBackError,
  planRollBack,
  withLateStarters,
} from '../../engine/workflows/upgrade/roll-back.ts';
import { UpgradeJournal } from '../../engine/workflows/upgrade/upgrade-journal.ts';
import type { UpgradePlan } from '../../engine/workflows/upgrade/upgrade-plan.ts';
import { describeUpgrade, findMissingEvents } from '../../engine/workflows/upgrade/upgrade-record.ts';
import { upgradeReport, type UpgradeReport } from '../../engine/workflows/upgrade/upgrade-report.ts';

const TIMEOUT_MS = 10_000;

const FLAGS = {
  'roll-back': Flags.boolean({ summary: 'Also return the upgraded members to the old version' }),
  ...hookFlags,
  ...restartFlags,
  ...changeFlags,
  ...liveFlags,
};

type AbortFlags = Interfaces.InferredFlags<typeof FLAGS>;

interface Seen {
  readonly opened: OpenedCluster;
  readonly list: MemberList;
  readonly records: Records;
}

export default class UpgradeAbort extends UpgradeCommand {
  static override summary = 'Stop an upgrade before it is finished, or roll it back';
  static override description = `Without --execute, this command only previews the change. No further member is
upgraded. The command shows which version each member runs, and whether you can still go back.

With --roll-back, the members return to the old version, beginning with the one that has failed. The hooks of the upgrade
are called with that version. On another machine, give them again. Without a hook, install the old version first. After a
rolling restart, put the old settings back first.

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
      refuseOldUpgrade(found.plan, upgradeReport(found.plan, list, readEvents(found, records)));
      const seen = { opened, list, records };
      if (flags['roll-back']) return this.rollBack(found, seen, flags);
      const changed = flags.execute ? await abort(found, seen) : undefined;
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

  private async rollBack(found: FoundUpgrade, seen: Seen, flags: AbortFlags): Promise<Answer<UpgradeReport>> {
    const { opened, list, records } = seen;
    const overrides = [...this.checkOverrides(OVERRIDES['upgrade abort'])];
    const begun = await findRollBack(found, records);
    const earlier = begun === null ? readEvents(found, records) : [];
    const base = begun ?? withoutFile(planRollBack(found.plan, list, earlier, opened.hosts !== null), found.begunWith);
    const { hookRestart, hookPrepare } = found.plan;
    const hooks = { 'hook-restart': hookRestart ?? undefined, 'hook-prepare': hookPrepare };
    const due = withLateStarters(base.plan, list);
    const back = { ...base, plan: withTurnFlags(withTurnFlags(due, hooks, []), flags, overrides) };
    const { plan } = back;
    if (listLackedCommands(back).includes('hook-restart'))
      throw new UsageError(
        'the upgrade was begun with --hook-restart',
        'Its command is not recorded with the cluster. Give it again, or name a copy of the plan',
      );
    if (listLackedCommands(back).includes('hook-prepare'))
      showWarning('The upgrade was begun with --hook-prepare. Give it again, or take its changes back yourself first.');
    if (plan.rollBack?.rebuilds === true && opened.hosts === null)
      throw new UsageError('this rollback rebuilds members on their hosts', 'Name those with --host');
    const events = readEvents(back, records);
    let doubt: string | null;
    try {
      doubt = begun === null ? judgeLeaders(plan, list, earlier) : null;
      await forecastRollBack(opened.cluster, plan, list, [
        ...events,
        ...findFaults(plan, list, earlier, events).map((each) => ({ ...each, planId: '', at: '' })),
      ]);
    } catch (error) {
      if (!(error instanceof NoWayBackError)) throw error;
      throw withPartialResult(error, {
        data: upgradeReport(found.plan, list, earlier),
        next: restoreOf(plan, opened, flags),
      });
    }
    return this.carryOut({
      ...back,
      ...seen,
      events,
      mayBeginAgain: false,
      inherit: (_now, own) => findFaults(plan, list, earlier, own),
      flags,
      extent: { oneStep: false },
      doubt,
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
      ...(begun === null && { begin: async () => void (await abort(found, seen)) }),
    });
  }
}

/** The rollback of this upgrade, if somebody has begun it. */
async function findRollBack(found: FoundUpgrade, { found: { upgrade } }: Records): Promise<FoundUpgrade | null> {
  if (found.plan.rollBack !== undefined) return found;
  const recorded = await fromRecord(upgrade);
  return recorded?.plan.rollBack?.planId === found.plan.planId ? recorded : null;
}

function restoreOf({ snapshot }: UpgradePlan, { hosts, connection }: OpenedCluster, flags: AbortFlags): Command[] {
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

/** Returns whether the upgrade had not been aborted before. */
async function abort({ file, plan, isNamed }: FoundUpgrade, { opened, list, records: before }: Seen): Promise<boolean> {
  const { planId } = plan;
  const journal = UpgradeJournal.open(file, planId);
  const run = runName(planId, journal.place);
  const isOwn = ({ id }: { readonly id: string }): boolean => id === planId;
  try {
    refuseMidway(plan, journal);
    const known = [...journal.events, ...findMissingEvents(before, planId, journal.events, isNamed)];
    if (known.at(-1)?.event === 'aborted') return false;
    // It restarts no member, so the key that another plan has left does not hold it back.
    const request = { command: 'upgrade abort', kind: null, lock: 'optional', run, isOwn } as const;
    await whileLocked(opened, list, request, async ({ change, records }) => {
      journal.adopt(findMissingEvents(records, planId, journal.events));
      journal.add({ event: 'aborted' });
      await removeLeftKeys(opened.cluster, planId, run);
      const last = records.found.upgrade;
      if (last?.id !== planId) return;
      const { update, ...intent } = describeUpgrade(plan, journal.events);
      // This plan may lack the commands with which the upgrade was begun.
      const files = () => ({ files: { ...update?.().files, commands: last.files['commands'] ?? '' } });
      await change.record(records, { ...intent, kind: 'upgrade', update: files }).end(false, true);
    });
    return true;
  } finally {
    journal.close();
  }
}

/** A hook outlives the run that started it, and the next plan would not know of it. */
function refuseMidway({ members }: UpgradePlan, journal: UpgradeJournal): void {
  const hook = journal.hookUnderWay(members);
  if (hook !== null)
    throw new RefusedError(
      'upgrade-running',
      `the ${hook.verb} command for ${hook.name} is still running (process ${hook.pid})`,
      `Wait for it, or end it: kill -- -${hook.pid}`,
    );
}
