// Finds the upgrade that a command is about: in a plan file, or in the record of the cluster.
import fs from 'node:fs';
import path from 'node:path';
import { RefusedError } from '../../errors.ts';
import type { ChangeRecord } from '../../model/change-record.ts';
import { commandText, placeholder } from '../../model/command.ts';
import type { Records } from '../../operations/change/records.ts';
import { stateDirectory } from '../../system/state-directory.ts';
import { orElse } from '../../system/or-else.ts';
import { pathExists } from '../../system/permission.ts';
import { type UpgradeEvent, UpgradeJournal } from './upgrade-journal.ts';
import { UPGRADE_PLAN, type UpgradePlan } from './upgrade-plan.ts';
import { type CommandFlag, followUpgrade, listCommandFlags, recordedPlan } from './upgrade-record.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { type MemberList, memberOf } from '../../live/member-list.ts';
import { isOldRelease, oldReleaseError } from '../../model/old-release.ts';
import type { ConnectedCluster } from '../../operations/change/connected-cluster.ts';
import { readTextFile } from '../../system/text-file.ts';
import { isOver, type UpgradeReport } from './upgrade-report.ts';

const MAX_PLAN_BYTES = 1024 * 1024;

/** A cluster as a command has found it. */
export interface Standing {
  readonly opened: ConnectedCluster;
  readonly list: MemberList;
  readonly records: Records;
}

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

/** @param mayBeginAgain See `followUpgrade`. */
export function readEvents(
  { file, plan }: FoundUpgrade,
  records: Records,
  mayBeginAgain = false,
): readonly UpgradeEvent[] {
  return followUpgrade(records, plan.planId, UpgradeJournal.read(file, plan.planId), mayBeginAgain);
}

/** @throws {UsageError} When the file is not a valid plan; names the wrong field. */
export async function readUpgradePlan(file: string): Promise<UpgradePlan> {
  const text = readTextFile(file, MAX_PLAN_BYTES);
  const { readYaml } = await import('../../system/read-yaml.ts');
  const make = commandText('upgrade plan', [], { to: placeholder('version'), endpoint: placeholder('host:port') });
  return readYaml(text, UPGRADE_PLAN, { name: file, hint: `An upgrade plan is expected. To make one: ${make}` });
}

/** A rollback keeps the version of its upgrade, whichever release has begun it. @throws {RefusedError} `old-release`. */
export function refuseOldUpgrade({ tool, rollBack }: UpgradePlan, report: UpgradeReport): void {
  if (isOldRelease(tool) && rollBack === undefined && !isOver(report) && report.state !== 'aborted')
    throw oldReleaseError('the plan of this upgrade', 'If it has not begun, make a new plan');
}

/** @throws {RefusedError} `wrong-cluster`. */
export function refuseOtherCluster(
  { kind, clusterId, members }: UpgradePlan,
  list: MemberList,
  cluster: LiveCluster,
): void {
  const wrong = (message: string) => new RefusedError('wrong-cluster', message, 'Check the endpoints, or plan again');
  if (cluster.kind !== kind) throw wrong(`a cluster of ${cluster.kind} answers; the plan is for ${kind}`);
  // The kind stands in for the name of a cluster that a token may not read. Its members then identify it.
  const isUnnamed = [clusterId, list.clusterId].includes(kind);
  if (isUnnamed && members.some(({ id }) => memberOf(list, id) !== undefined)) return;
  if (list.clusterId !== clusterId) throw wrong(`cluster ${list.clusterId} answers; the plan is for ${clusterId}`);
}
