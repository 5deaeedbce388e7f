// Ends an upgrade before it is finished, and chooses the plan that takes it back.
import { RefusedError, UsageError } from '../../errors.ts';
import { removeLeftKeys, runName } from '../../operations/change/claim.ts';
import { whileLocked } from '../../operations/change/connected-cluster.ts';
import type { Records } from '../../operations/change/records.ts';
import { withAddedMembers } from './absent-members.ts';
import type { UpgradeRequest } from './carry-out.ts';
import type { ChoiceOptions } from './choose-upgrade.ts';
import {
  type FoundUpgrade,
  fromRecord,
  listLackedCommands,
  readEvents,
  type Standing,
  withoutFile,
} from './find-upgrade.ts';
import { withTurns } from './make-plan.ts';
import {
  findFaults,
  forecastRollBack,
  judgeLeaders,
  NoWayBackError,
  planRollBack,
  withLateStarters,
} from './roll-back.ts';
import { UpgradeJournal } from './upgrade-journal.ts';
import type { UpgradePlan } from './upgrade-plan.ts';
import { describeUpgrade, followUpgrade } from './upgrade-record.ts';
import { type UpgradeReport, upgradeReport } from './upgrade-report.ts';

/** Only the snapshot of this plan leads back. `report` is that of the upgrade. */
type NoWayBack = { readonly refusal: NoWayBackError; readonly plan: UpgradePlan; readonly report: UpgradeReport };

/** Continues the rollback of an upgrade, or plans it. It only reads. */
export async function chooseRollBack(
  found: FoundUpgrade,
  seen: Standing,
  { turns, overrides, warn }: Pick<ChoiceOptions, 'turns' | 'overrides' | 'warn'>,
): Promise<UpgradeRequest | NoWayBack> {
  const { opened, list, records } = seen;
  const begun = await findRollBack(found, records);
  const earlier = begun === null ? readEvents(found, records) : [];
  const upgrade = withAddedMembers(found.plan, list, earlier, records);
  const base = begun ?? withoutFile(planRollBack(upgrade, list, earlier, opened.hosts !== null), found.begunWith);
  const { hookRestart, hookPrepare } = found.plan;
  const due = withTurns(withLateStarters(base.plan, list), { hookRestart, hookPrepare });
  const back = { ...base, plan: withTurns(due, turns, overrides) };
  const { plan } = back;
  if (listLackedCommands(back).includes('hook-restart'))
    throw new UsageError(
      'the upgrade was begun with --hook-restart',
      'Its command is not recorded with the cluster. Give it again, or name a copy of the plan',
    );
  if (listLackedCommands(back).includes('hook-prepare'))
    warn('The upgrade was begun with --hook-prepare. Give it again, or take its changes back yourself first.');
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
    return { refusal: error, plan, report: upgradeReport(found.plan, list, earlier) };
  }
  return {
    ...back,
    ...seen,
    events,
    doubt,
    mayBeginAgain: false,
    inherit: (_now, own) => findFaults(plan, list, earlier, own),
    ...(begun === null && { begin: async () => void (await abortUpgrade(found, seen)) }),
  };
}

/** The rollback of this upgrade, if somebody has begun it. */
async function findRollBack(found: FoundUpgrade, { found: { upgrade } }: Records): Promise<FoundUpgrade | null> {
  if (found.plan.rollBack !== undefined) return found;
  const recorded = await fromRecord(upgrade);
  return recorded?.plan.rollBack?.planId === found.plan.planId ? recorded : null;
}

/** Returns whether the upgrade had not been aborted before. */
export async function abortUpgrade(
  { file, plan, isNamed }: FoundUpgrade,
  { opened, list, records: before }: Standing,
): Promise<boolean> {
  const { planId } = plan;
  const journal = UpgradeJournal.open(file, planId);
  const run = runName(planId, journal.place);
  const isOwn = ({ id }: { readonly id: string }): boolean => id === planId;
  try {
    refuseMidway(plan, journal);
    const known = followUpgrade(before, planId, journal.events, isNamed);
    if (known.at(-1)?.event === 'aborted') return false;
    // It restarts no member, so the key that another plan has left does not hold it back.
    const request = { command: 'upgrade abort', kind: null, lock: 'optional', run, isOwn } as const;
    await whileLocked(opened, list, request, async ({ change, records }) => {
      journal.replace(followUpgrade(records, planId, journal.events));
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
