// Finds the upgrade that a command is about: in a plan file, or in the record of the cluster.
import fs from 'node:fs';
import path from 'node:path';
import { UsageError } from '../../engine/errors.ts';
import type { ChangeRecord } from '../../engine/model/change-record.ts';
import { commandText, placeholder } from '../../engine/model/command.ts';
import type { Records } from '../../engine/operations/change/records.ts';
import { stateDirectory } from '../../engine/sites/record-places.ts';
import { orElse } from '../../engine/system/or-else.ts';
import { pathExists } from '../../engine/system/permission.ts';
import { type UpgradeEvent, UpgradeJournal } from '../../engine/workflows/upgrade/upgrade-journal.ts';
import type { UpgradePlan } from '../../engine/workflows/upgrade/upgrade-plan.ts';
import {
  type CommandFlag,
  findMissingEvents,
  listCommandFlags,
  recordedPlan,
} from '../../engine/workflows/upgrade/upgrade-record.ts';
import { recordsOf } from '../cluster/changes.ts';
import { liveFlags, type LiveFlagValues, type OpenedCluster, withCluster } from '../cluster/live-command.ts';
import { givenFlags } from '../flags/common.ts';
import { planConnection, readUpgradePlan, writeUpgradePlan } from './plan-file.ts';

const LIST_MS = 10_000;

export interface FoundUpgrade {
  /** The journal is beside this file. */
  readonly file: string;
  /** Whether the operator has named the file. Otherwise the tool keeps it, and it may not exist yet. */
  readonly isNamed: boolean;
  readonly plan: UpgradePlan;
  /** The flags with which it was begun, and whose commands are not in the record. */
  readonly begunWith: readonly CommandFlag[];
}

/** The place of a plan that has no file of the operator's. A home that cannot be written is usual in a CI job. */
function keptPlanFile(planId: string): string {
  const isWritable = (directory: string): boolean =>
    pathExists(directory)
      ? orElse(() => (fs.accessSync(directory, fs.constants.W_OK), true), false)
      : isWritable(path.dirname(directory));
  const usual = path.join(stateDirectory(), 'upgrades');
  return path.join(orElse(() => isWritable(usual), false) ? usual : '.raft-inspector', `${planId}.yaml`);
}

export function withoutFile(plan: UpgradePlan, begunWith: readonly CommandFlag[] = []): FoundUpgrade {
  return { file: keptPlanFile(plan.planId), isNamed: false, plan, begunWith };
}

/** Stores a plan that the tool keeps, so that later commands on this machine find its hooks. */
export async function keepPlan({ file, isNamed, plan }: FoundUpgrade): Promise<void> {
  if (isNamed) return;
  if (pathExists(file) && (await readUpgradePlan(file)).planId === plan.planId) fs.rmSync(file);
  await writeUpgradePlan(file, plan);
}

/** The plan in a record, with its commands if it was run on this machine. Null if the record has none. */
export async function fromRecord(record: ChangeRecord | undefined): Promise<FoundUpgrade | null> {
  const recorded = record && recordedPlan(record);
  if (recorded == null) return null;
  const found = withoutFile(recorded.plan, recorded.commands);
  return pathExists(found.file) ? { ...found, plan: await readUpgradePlan(found.file) } : found;
}

/** The commands with which an upgrade was begun, and that its plan lacks now. */
export function listLackedCommands({ plan, begunWith }: FoundUpgrade): CommandFlag[] {
  return begunWith.filter((flag) => !listCommandFlags(plan).includes(flag));
}

/** @param mayBeginAgain See `findMissingEvents`. */
export function readEvents({ file, plan }: FoundUpgrade, records: Records, mayBeginAgain = false): UpgradeEvent[] {
  const own = UpgradeJournal.read(file, plan.planId);
  return [...own, ...findMissingEvents(records, plan.planId, own, mayBeginAgain)];
}

/**
 * Opens the cluster of a plan file, or else the one that the flags name, with its last upgrade.
 * @throws {UsageError} If there is none.
 */
export async function withUpgrade<T>(
  file: string | undefined,
  flags: LiveFlagValues,
  work: (found: FoundUpgrade, opened: OpenedCluster, records: Records) => Promise<T>,
): Promise<T> {
  if (file !== undefined) {
    const plan = await readUpgradePlan(file);
    return withCluster(await planConnection(plan, flags), async (opened) =>
      work({ file, isNamed: true, plan, begunWith: [] }, opened, await recordsOf(opened, plan)),
    );
  }
  if (Object.keys(givenFlags(liveFlags, flags)).length === 0)
    throw new UsageError(
      'no plan given',
      'Name the file that upgrade plan wrote, or the cluster with --host, --statefulset or --container',
    );
  return withCluster(flags, async (opened) => {
    const list = opened.hosts === null ? await opened.cluster.memberList({ timeoutMs: LIST_MS }) : null;
    const records = await recordsOf(opened, list);
    const found = await fromRecord(records.found.upgrade);
    if (found !== null) return work(found, opened, records);
    const doubt = records.doubts.upgrade === undefined ? '' : `, because ${records.doubts.upgrade}`;
    throw new UsageError(
      `no plan is given, and none is found with this cluster${doubt}`,
      `Name its file, or begin an upgrade: ${commandText('upgrade run', [], { to: placeholder('version'), ...opened.connection })}`,
    );
  });
}
