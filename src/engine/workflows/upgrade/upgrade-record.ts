// The plan and the journal of an upgrade are also in its record, so that it can be continued from another directory.
import { isAboutCluster } from '../../cluster/changes.ts';
import { type MemberList, memberOf } from '../../live/member-list.ts';
import type { ChangeRecord } from '../../model/change-record.ts';
import { tryParseJson } from '../../model/is-record.ts';
import type { Intent } from '../../operations/change/change.ts';
import { followJournal, readJournal } from '../../operations/change/journal.ts';
import type { Records } from '../../operations/change/records.ts';
import { inheritFaults, type NewEvent, snapshotOf, UPGRADE_EVENT, type UpgradeEvent } from './upgrade-journal.ts';
import { UPGRADE_PLAN, type UpgradePlan, type UpgradeSnapshot } from './upgrade-plan.ts';

const RENEW_SNAPSHOT_MS = 3_600_000;
const COMMAND_FLAGS = ['hook-restart', 'hook-prepare', 'check'] as const;
export type CommandFlag = (typeof COMMAND_FLAGS)[number];

/** The flags through which a plan has got commands of the operator. */
export function listCommandFlags({ hookRestart, hookPrepare, checkCommands }: UpgradePlan): CommandFlag[] {
  const commands = { 'hook-restart': hookRestart, 'hook-prepare': hookPrepare, check: checkCommands?.[0] };
  return COMMAND_FLAGS.filter((flag) => commands[flag] != null);
}

/** A command may hold secrets, and nobody must run one that a host has supplied. */
export function withoutCommands({ hookPrepare: _hook, checkCommands: _checks, ...plan }: UpgradePlan): UpgradePlan {
  return { ...plan, hookRestart: null, connection: {} };
}

/** @param events The journal, which goes on growing. */
export function describeUpgrade(plan: UpgradePlan, events: readonly UpgradeEvent[]): Intent {
  const { planId, kind, from, to, members, rollBack } = plan;
  const files = { plan: JSON.stringify(withoutCommands(plan)), commands: listCommandFlags(plan).join() };
  const change = from === to ? `restart ${kind} ${to}` : `upgrade ${kind} from ${from} to ${to}`;
  return {
    id: planId,
    command: rollBack === undefined ? 'upgrade run' : 'upgrade abort',
    intent: rollBack === undefined ? change : `roll ${kind} back to ${to}`,
    members: members.map(({ id }) => id),
    voters: null,
    journal: () => events.map(({ detail: _detail, ...event }) => event),
    update: () => ({ files }),
  };
}

/** The journal of the last upgrade of a cluster. */
export function recordedEvents(records: Records): UpgradeEvent[] {
  const record = records.found.upgrade;
  return (record && readJournal(record, records, UPGRADE_EVENT)) ?? [];
}

/**
 * The journal of a plan, with what runs from other directories have added.
 * @param mayBeginAgain Set for the run of a plan file, a new copy of which begins again once the upgrade is over.
 */
export function followUpgrade(
  records: Records,
  planId: string,
  cached: readonly UpgradeEvent[],
  mayBeginAgain = false,
): readonly UpgradeEvent[] {
  const record = records.found.upgrade;
  if (record?.id !== planId || (mayBeginAgain && !record.isOpen && cached.length === 0)) return cached;
  return followJournal(cached, recordedEvents(records));
}

/** The faults that the last upgrade of a cluster has left, if this one has not begun. A new plan must not get past them. */
export function findEarlierFaults(records: Records, list: MemberList, own: readonly UpgradeEvent[]): NewEvent[] {
  const record = records.found.upgrade;
  const isBegun = own.some(({ event }) => event === 'restart' || event === 'fault');
  return record === undefined || isBegun || !isAboutCluster(record, list) ? [] : inheritFaults(recordedEvents(records));
}

/**
 * What a new plan takes over from an upgrade that has left the cluster between two versions, as when a corrected release
 * follows a bad one. A snapshot of that cluster would not lead back, and a rollback has to know who has led.
 */
export function findEarlierHistory(
  records: Records,
  list: MemberList,
  plan: UpgradePlan,
  own: readonly UpgradeEvent[],
): NewEvent[] {
  const record = records.found.upgrade;
  const earlier =
    record && isAboutCluster(record, list) && record.id !== plan.planId ? recordedPlan(record)?.plan : undefined;
  if (record === undefined || earlier === undefined || plan.from === plan.to || own.length > 0) return [];
  const isMixed = list.members.some(({ healthy, version }) => !healthy || version !== plan.from);
  if (!isMixed || (earlier.rollBack === undefined ? earlier.from : earlier.to) !== plan.from) return [];
  const events = recordedEvents(records);
  const [snapshot, term] = [snapshotOf(earlier, events), events.find((each) => each.term !== undefined)?.term];
  const membersWith = (kind: UpgradeEvent['event']) => [
    ...new Set(events.flatMap(({ event, member }) => (event === kind ? (member ?? []) : []))),
  ];
  const prepared = membersWith('prepare').filter((id) => !membersWith('restart').includes(id));
  const isRenewed = membersWith('hand-over').length === 0 && isWorthRenewing(snapshot, list, plan.from);
  return [
    ...(snapshot === null || isRenewed ? [] : [{ event: 'snapshot', snapshot, cause: 'earlier-upgrade' } as const]),
    ...(term === undefined ? [] : [{ event: 'run', term } as const]),
    ...membersWith('hand-over').map((member) => ({ event: 'hand-over', member }) as const),
    ...prepared.map((member) => ({ event: 'prepare', member }) as const),
  ];
}

/** A leader of the old version can still give a snapshot that leads back, and that loses less. */
function isWorthRenewing(snapshot: UpgradeSnapshot | null, list: MemberList, from: string): boolean {
  const ageMs = Date.now() - Date.parse(snapshot?.takenAt ?? '');
  // The time of a file may be that of a later copy.
  const mayBeOld = ageMs > RENEW_SNAPSHOT_MS || snapshot?.fileTime !== undefined;
  return mayBeOld && memberOf(list, list.leader ?? '')?.version === from;
}

/** The plan without its commands, and the flags that gave those. Null if it is missing or damaged. */
export function recordedPlan({ files }: ChangeRecord): { plan: UpgradePlan; commands: CommandFlag[] } | null {
  const plan = UPGRADE_PLAN.safeParse(tryParseJson(files['plan'] ?? '')).data;
  const commands = COMMAND_FLAGS.filter((flag) => files['commands']?.split(',').includes(flag));
  return plan === undefined ? null : { plan: withoutCommands(plan), commands };
}
