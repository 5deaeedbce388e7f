import { Args } from '@oclif/core';
import type { Answer } from '../../cli/frame/base-command.ts';
import { ChangeCommand, changeFlags } from '../../cli/frame/change-command.ts';
import { withCluster, liveFlags, type OpenedCluster } from '../../cli/cluster/live-command.ts';
import { upgradeReportLines } from '../../cli/render/upgrade.ts';
import {
  planConnection,
  readUpgradePlan,
  refuseOtherCluster,
  typedConnection,
} from '../../cli/cluster/upgrade-file.ts';
import { RefusedError } from '../../engine/errors.ts';
import { whileLocked } from '../../cli/cluster/changes.ts';
import type { MemberList } from '../../engine/live/member-list.ts';
import { removeLeftKeys, runName } from '../../engine/operations/change/claim.ts';
import { describeUpgrade, findMissingEvents } from '../../engine/workflows/upgrade/upgrade-record.ts';
import { UpgradeJournal } from '../../engine/workflows/upgrade/upgrade-journal.ts';
import type { UpgradePlan } from '../../engine/workflows/upgrade/upgrade-plan.ts';
import { upgradeReport, type UpgradeReport } from '../../engine/workflows/upgrade/upgrade-report.ts';
import { command, type ConnectionFlags } from '../../engine/model/command.ts';

const TIMEOUT_MS = 10_000;

export default class UpgradeAbort extends ChangeCommand<UpgradeReport> {
  static override summary = 'Stop an upgrade before it is finished';
  static override description = `Without --execute, this command only previews the change. No further member is
restarted, and no server is changed. The command shows which version each member runs, and how to go back to the old
version if that is still possible.`;
  static override examples = ['upgrade-3.5.16.yaml', 'upgrade-3.5.16.yaml --execute'];
  static override commonFlags = ['execute'];
  static override args = { plan: Args.string({ required: true, description: 'File that upgrade plan wrote' }) };
  static override flags = { ...changeFlags, ...liveFlags };

  protected async execute(): Promise<Answer<UpgradeReport>> {
    const { args, flags } = await this.parse(UpgradeAbort);
    const plan = await readUpgradePlan(args.plan);
    return withCluster(await planConnection(plan, flags), async (opened) => {
      const { cluster, connection } = opened;
      const list = await cluster.memberList({ timeoutMs: this.globals.timeout ?? TIMEOUT_MS });
      refuseOtherCluster(plan, list, cluster);
      const changed = flags.execute ? await abort(args.plan, plan, opened, list) : undefined;
      const standing = upgradeReport(plan, list, UpgradeJournal.read(args.plan, plan.planId));
      const report = { ...standing, ...(changed !== undefined && { changed }) };
      return {
        data: report,
        next: flags.execute
          ? backFrom(plan, report, connection)
          : [command('upgrade abort', [args.plan], { execute: true, ...typedConnection(flags) })],
        screen: (style) => upgradeReportLines(report, plan, style, { isAborting: !flags.execute }),
      };
    });
  }
}

/** Returns whether the upgrade had not been aborted before. */
async function abort(file: string, plan: UpgradePlan, opened: OpenedCluster, list: MemberList): Promise<boolean> {
  const { planId } = plan;
  const journal = UpgradeJournal.open(file, planId);
  const run = runName(planId, journal.place);
  const isOwn = ({ id }: { readonly id: string }): boolean => id === planId;
  try {
    refuseMidway(plan, journal);
    if (journal.events.at(-1)?.event === 'aborted') return false;
    // It restarts no member, so the key that another plan has left does not hold it back.
    const request = { command: 'upgrade abort', kind: null, lock: 'optional', run, isOwn } as const;
    await whileLocked(opened, list, request, async ({ change, records }) => {
      journal.adopt(findMissingEvents(records, planId, journal.events));
      journal.add({ event: 'aborted' });
      await removeLeftKeys(opened.cluster, planId, run);
      if (records.found.upgrade?.id !== planId) return;
      const record = change.record(records, { ...describeUpgrade(plan, journal.events), kind: 'upgrade' });
      await record.end(false, true);
    });
    return true;
  } finally {
    journal.close();
  }
}

/** When only some members are upgraded, going back is an ordinary upgrade plan to the old version. */
function backFrom({ from, to, hookRestart }: UpgradePlan, { members }: UpgradeReport, connection: ConnectionFlags) {
  const isHalfWay = from !== to && members.some(({ isDone }) => isDone) && members.some(({ isDone }) => !isDone);
  return isHalfWay ? [command('upgrade plan', [], { to: from, 'hook-restart': hookRestart, ...connection })] : [];
}

/** A restart command outlives the run that started it, and the next plan would not know of it. */
function refuseMidway({ members }: UpgradePlan, journal: UpgradeJournal): void {
  const restart = journal.restartUnderWay(members);
  if (restart !== null)
    throw new RefusedError(
      'upgrade-running',
      `the restart command for ${restart.name} is still running (process ${restart.pid})`,
      `Wait for it, or end it: kill -- -${restart.pid}`,
    );
}
