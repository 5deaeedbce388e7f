// Decides which plan `upgrade run` follows: the one that was found, the unfinished one of the cluster, or a new one.
import path from 'node:path';
import { isAboutCluster } from '../../cluster/changes.ts';
import { RefusedError, UsageError } from '../../errors.ts';
import { confirmFollowers } from '../../live/confirm-voters.ts';
import { commandText } from '../../model/command.ts';
import { showList } from '../../model/measure-words.ts';
import { type ConnectedCluster, recordsOf } from '../../operations/change/connected-cluster.ts';
import type { Records } from '../../operations/change/records.ts';
import { REAL_CLOCK } from '../../system/wait.ts';
import type { UpgradeRequest } from './carry-out.ts';
import {
  type FoundUpgrade,
  fromRecord,
  listLackedCommands,
  readEvents,
  refuseOldUpgrade,
  refuseOtherCluster,
  type Standing,
  withoutFile,
} from './find-upgrade.ts';
import { snapshotOfPlan } from './given-snapshot.ts';
import { makePlan, type PlanRequest, withTurns } from './make-plan.ts';
import { hasMembersOf, leadsTo, withScope } from './plan-scope.ts';
import { snapshotOf, type UpgradeEvent } from './upgrade-journal.ts';
import { type UpgradePlan, wantedVersion } from './upgrade-plan.ts';
import { findEarlierFaults, findEarlierHistory, recordedEvents, withoutCommands } from './upgrade-record.ts';
import { type UpgradeReport, upgradeReport } from './upgrade-report.ts';
import { checkFinished } from './verify-member.ts';
import { asPlanned } from './version-rules.ts';
import { readMembersAtStart } from './waits.ts';

export interface ChoiceOptions extends PlanRequest {
  readonly isPreview: boolean;
  /** The time for each of the operator's checks. */
  readonly checkMs: number;
  /** Where the operator wants the plan of `--to` kept. */
  readonly output: string | undefined;
  readonly warn: (text: string) => void;
}

/** All members run the version. `last` is the report of the upgrade that has brought it, if that is recorded. */
export type ReachedVersion = Standing & { readonly to: string; readonly last: UpgradeReport | null };

export async function continueUpgrade(
  found: FoundUpgrade,
  opened: ConnectedCluster,
  records: Records,
  options: ChoiceOptions,
): Promise<UpgradeRequest> {
  const list = await readMembers(opened, readEvents(found, records, found.isNamed), options);
  const plan = withTurns(found.plan, options.turns, options.overrides);
  return follow({ ...found, plan }, { opened, list, records }, options, false);
}

/** Continues the unfinished upgrade to this version, or plans a new one. */
export async function chooseUpgrade(
  asked: string,
  opened: ConnectedCluster,
  options: ChoiceOptions,
): Promise<UpgradeRequest | ReachedVersion> {
  const seen = await readStanding(opened, options);
  const [{ list, records }, { turns, overrides }] = [seen, options];
  const record = records.found.upgrade;
  const to = wantedVersion(list, asked);
  const take = (found: FoundUpgrade) => follow({ ...found, file: options.output ?? found.file }, seen, options, true);
  const recorded = record !== undefined && isAboutCluster(record, list) ? await fromRecord(record) : null;
  const isSame = recorded !== null && leadsTo(recorded.plan, to);
  // The command line alone says which commands are run.
  if (isSame && record?.isOpen === true && hasMembersOf(recorded.plan, list))
    return take({ ...recorded, plan: withTurns(withoutCommands(recorded.plan), turns, overrides) });
  const { kind } = opened.cluster;
  const faulty = findEarlierFaults(records, list, []).map(({ member }) => member);
  const due = list.members.filter(
    ({ id, version }) => version === null || asPlanned(kind, version, to) !== to || faulty.includes(id),
  );
  if (due.length === 0) {
    const last = isSame ? upgradeReport(recorded.plan, list, readEvents(recorded, records)) : null;
    // Without hosts, the record of a run that has failed on its last member may be on another machine.
    if (last === null && opened.hosts === null && !options.isPreview)
      await checkFinished(turns.checkCommands ?? [], list, to, options.checkMs);
    return { ...seen, to, last };
  }
  const { plan, findings } = await makePlan(seen, to, options);
  for (const { message } of findings) options.warn(message);
  return take(withoutFile(withScope(plan, due, isSame ? recorded.plan : null)));
}

/** @param isExplicit Whether the command line describes the whole upgrade, and so may choose other means. */
async function follow(
  planned: FoundUpgrade,
  seen: Standing,
  options: ChoiceOptions,
  isExplicit: boolean,
): Promise<UpgradeRequest> {
  const { isNamed } = planned;
  const { opened, list, records } = seen;
  refuseOtherCluster(planned.plan, list, opened.cluster);
  const events = readEvents(planned, records, isNamed);
  const given = await readSnapshot(planned.plan, events, seen, options);
  const plan = { ...planned.plan, snapshot: given ?? (planned.plan.snapshot && snapshotOf(planned.plan, events)) };
  const found = { ...planned, plan };
  const standing = upgradeReport(plan, list, events);
  refuseOldUpgrade(plan, standing);
  const { state } = standing;
  const soak = plan.soakMs === undefined ? undefined : `${plan.soakMs / 1000}s`;
  if (state === 'aborted')
    throw new RefusedError(
      'aborted',
      'this upgrade was aborted',
      `Plan again: ${commandText('upgrade plan', [], { to: plan.to, 'hook-prepare': plan.hookPrepare, 'hook-restart': plan.hookRestart, check: plan.checkCommands, soak, ...opened.connection })}`,
    );
  if (state !== 'done') checkCommands(found, isExplicit, options);
  return {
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
  };
}

/** Verifies a `--snapshot` that the plan lacks. Once a member has been stopped, the earlier one stays the way back. */
async function readSnapshot(
  plan: UpgradePlan,
  events: readonly UpgradeEvent[],
  { opened: { cluster }, list }: Standing,
  { snapshot: file, requiresRecordedAge, timeoutMs, warn }: ChoiceOptions,
): Promise<UpgradePlan['snapshot']> {
  const isNew = file !== undefined && path.resolve(file) !== plan.snapshot?.file;
  if (!isNew || events.some(({ event }) => event === 'restart')) return null;
  const { snapshot, findings } = await snapshotOfPlan(file, { cluster, list, timeoutMs }, requiresRecordedAge);
  for (const { message } of findings) warn(message);
  return snapshot;
}

/** The hosts show first whether a restart is under way, during which the members may not answer. */
async function readStanding(opened: ConnectedCluster, options: ChoiceOptions): Promise<Standing> {
  const onHosts = opened.hosts && (await recordsOf(opened, null));
  const events = onHosts?.found.upgrade?.isOpen === true ? recordedEvents(onHosts) : [];
  const list = await readMembers(opened, events, options);
  return { opened, list, records: onHosts ?? (await recordsOf(opened, list)) };
}

async function readMembers(
  { cluster }: ConnectedCluster,
  events: readonly UpgradeEvent[],
  { isPreview }: ChoiceOptions,
) {
  const listed = await readMembersAtStart(cluster, events, REAL_CLOCK);
  // A run confirms them before each restart.
  return isPreview ? confirmFollowers(cluster, listed) : listed;
}

/** The commands of an upgrade are not in its record, so whoever continues it has to give them again. */
function checkCommands(found: FoundUpgrade, isExplicit: boolean, { warn }: ChoiceOptions): void {
  const lacked = listLackedCommands(found);
  const needed = lacked.find((flag) => flag === 'check' || (flag === 'hook-restart' && !isExplicit));
  const without = needed === 'check' ? '. To go on without a check, give --check true' : '';
  if (needed !== undefined)
    throw new UsageError(
      `the unfinished upgrade was begun with --${needed}`,
      `Its command is not recorded with the cluster. Give it again, or name a copy of the plan${without}`,
    );
  if (lacked.length > 0)
    warn(`This upgrade was begun with ${showList(lacked.map((flag) => `--${flag}`))}, and goes on without.`);
}
