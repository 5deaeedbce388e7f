// Takes an upgrade back. A rollback is a plan of its own, for the members that the upgrade has touched.
import crypto from 'node:crypto';
import { InspectorError, RefusedError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { resultOrError } from '../../live/failures.ts';
import { type LiveMember, type MemberList, memberOf, nameOf } from '../../live/member-list.ts';
import type { WayToReturn } from '../../live/upgrade-rules.ts';
import { type Forecast, mergeForecasts } from '../../model/forecast.ts';
import { showList } from '../../model/measure-words.ts';
import { hooksOf } from './hooks.ts';
import { newestInUse } from './preflight.ts';
import {
  inheritFaults,
  listFaulty,
  listRemaining,
  type NewEvent,
  snapshotOf,
  type UpgradeEvent,
} from './upgrade-journal.ts';
import { asPlannedMembers, isAbsent, type UpgradePlan } from './upgrade-plan.ts';
import type { Upgrade } from './upgrade-run.ts';
import { isTargetVersion, upgradeRules } from './version-rules.ts';

const ASK_MS = 5000;

/** Every operator gets the same id. A plan file may be run more than once, so it depends on the beginning of this run. */
function rollBackId(planId: string, events: readonly UpgradeEvent[]): string {
  const [first = ''] = events.map(({ at }) => at).toSorted();
  const hex = crypto.hash('sha256', `roll back ${planId} ${first}`);
  return hex.replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/, '$1-$2-4$3-8$4-$5');
}

/**
 * Plans the return of the members that have run the new version, or may have.
 * @param hasHosts Members can be rebuilt only on their hosts.
 */
export function planRollBack(
  { checkCommands: _checks, soakMs: _soak, ...plan }: UpgradePlan,
  list: MemberList,
  events: readonly UpgradeEvent[],
  hasHosts: boolean,
): UpgradePlan {
  const { kind, from, to, planId } = plan;
  const has = (id: string, ...kinds: UpgradeEvent['event'][]): boolean =>
    events.some(({ event, member }) => member === id && kinds.includes(event));
  const runsNew = (id: string): boolean =>
    from !== to && !isTargetVersion(memberOf(list, id)?.version ?? from, { kind, from: to, to: from });
  // A member that has been replaced since is followed to its address.
  const members = plan.members.map((planned) => {
    const now = memberOf(list, planned.id) ?? list.members.find(({ addresses }) => addresses.includes(planned.address));
    return { ...planned, id: now?.id ?? planned.id, version: now?.version ?? null };
  });
  const ids = members.map(({ id }) => id);
  const only = ids.filter((id) => has(id, 'restart', 'upgraded', 'fault') || runsNew(id));
  const rebuilds = hasHosts && from !== to && upgradeRules(kind).wayToReturn(plan, from).by === 'rebuild';
  return {
    ...plan,
    planId: rollBackId(planId, events),
    from: to,
    to: from,
    members,
    only,
    rollBack: { planId, rebuilds, prepared: ids.filter((id) => has(id, 'prepare') && !only.includes(id)) },
    wayBack: from === to ? plan.wayBack : `open: upgrade to ${to} again, at any time`,
    snapshot: snapshotOf(plan, events),
  };
}

/** Adds the members that have only had the new version installed, and may have started it since, as after a reboot. */
export function withLateStarters(back: UpgradePlan, list: MemberList): UpgradePlan {
  const { only = [], rollBack } = back;
  if (rollBack === undefined || list.leader === null) return back;
  const late = rollBack.prepared.filter((id) => {
    const { healthy = false, version = null } = memberOf(list, id) ?? {};
    return !healthy || (version !== null && !isTargetVersion(version, back));
  });
  const prepared = rollBack.prepared.filter((id) => !late.includes(id));
  return { ...back, only: [...only, ...late], rollBack: { ...rollBack, prepared } };
}

/**
 * The faults with which a rollback begins or goes on. They let it restart a member that is down, instead of waiting for it.
 * @param earlier The events of the upgrade, or none if the rollback has begun.
 */
export function findFaults(
  back: UpgradePlan,
  listed: MemberList,
  earlier: readonly UpgradeEvent[],
  own: readonly UpgradeEvent[],
): NewEvent[] {
  const list = asPlannedMembers(back, listed);
  const isListed = ({ member }: NewEvent): boolean => back.members.some(({ id }) => id === member);
  const inherited = own.some(({ event }) => event === 'fault') ? [] : inheritFaults(earlier).filter(isListed);
  const isNew = (id: string): boolean => ![...inherited, ...own].some(({ member }) => member === id);
  const down = (back.only ?? []).filter((id) => isNew(id) && memberOf(list, id)?.healthy !== true);
  return [...inherited, ...down.map((member) => ({ event: 'fault', member, cause: 'earlier-upgrade' }) as const)];
}

/** The members that run the old version, and still have the new one installed. */
export function listUnrestored({ members, rollBack, hookPrepare }: UpgradePlan, events: readonly UpgradeEvent[]) {
  const isRestored = (id: string): boolean => events.some(({ event, member }) => event === 'upgraded' && member === id);
  return members.filter(({ id }) => hookPrepare !== undefined && rollBack?.prepared.includes(id) && !isRestored(id));
}

/** The refusal of a rollback that only the restore of a snapshot can replace. */
export class NoWayBackError extends RefusedError {
  constructor({ snapshot, to }: UpgradePlan, reason: string, advice: string) {
    const restore =
      snapshot === null
        ? `No snapshot is recorded. Only one from ${to} can bring that version back`
        : `To restore the snapshot, install ${to} on all hosts, and run the command below. ` +
          `That loses every write since ${snapshot.takenAt ?? 'the snapshot was taken'}`;
    super('no-way-back', reason, [advice, restore].filter((text) => text !== '').join('. '));
  }
}

const FORWARD = 'To keep the writes, correct the cause, and finish the upgrade';

/**
 * Judges the past of an upgrade. A leader of the new version may have written what the old one cannot read.
 * @param events Those of the upgrade.
 * @returns What the operator has to confirm, or null.
 * @throws {NoWayBackError}
 */
export function judgeLeaders(back: UpgradePlan, list: MemberList, events: readonly UpgradeEvent[]): string | null {
  if (!needsOldLeader(back) || back.only?.length === 0) return null;
  const successor = events.find(({ event }) => event === 'hand-over')?.member;
  if (successor !== undefined)
    throw new NoWayBackError(back, `${nameOf(list, successor)} has led in ${back.from}`, FORWARD);
  const term = events.find((each) => each.term !== undefined)?.term;
  return term === list.term ? null : `there may have been an election, so a member may have led in ${back.from}`;
}

function needsOldLeader({ kind, from, to }: UpgradePlan): boolean {
  return from !== to && upgradeRules(kind).wayToReturn({ from: to, to: from }, to).by === 'rebuild';
}

/** Checks that the cluster still has a state that the old version can take. @throws {NoWayBackError} */
export async function forecastRollBack(
  cluster: LiveCluster,
  back: UpgradePlan,
  listed: MemberList,
  events: readonly UpgradeEvent[],
): Promise<Partial<Forecast>> {
  const list = asPlannedMembers(back, listed);
  const left = listRemaining(back, list, events);
  const { kind, from, to } = back;
  if (left.length === 0) return {};
  const obstacles = findOthersDown(back, list, left);
  if (from === to) return { obstacles };
  // The version in which the cluster works is replicated, so the members that are up can tell it.
  const down = list.members.filter(({ healthy }) => !healthy).map(({ id }) => id);
  const way = await findWay(cluster, back, list, [...listFaulty(back, events), ...down]);
  if (way.by === 'restore') throw new NoWayBackError(back, way.reason, way.advice);
  if (way.by === 'restart') return { obstacles };
  const leader = left.find(({ isLeader, version }) => isLeader && !isTargetVersion(version ?? from, back));
  if (leader !== undefined) throw new NoWayBackError(back, `${nameOf(list, leader.id)} leads in ${from}`, FORWARD);
  if (back.rollBack?.rebuilds === true) return { obstacles };
  const risk = `${kind} does not promise that ${to} works on the data of ${from}`;
  return { obstacles, warnings: [`The members keep their data, although ${risk}. With --host, they are rebuilt.`] };
}

/** Without a leader, a rollback that restarts members begins with the failed ones. One that rebuilds them needs a leader. */
function findOthersDown(back: UpgradePlan, list: MemberList, left: readonly LiveMember[]): RefusedError[] {
  const advice = 'Start the members that are down, then run the same command again';
  const orInstall = `${advice}. If they do not run in ${back.from}, install ${back.to} on their hosts first`;
  if (list.leader === null)
    return back.rollBack?.rebuilds === true ? [new RefusedError('no-leader', 'there is no leader', orInstall)] : [];
  const down = list.members.filter(
    ({ id, healthy }) => !healthy && !isAbsent(back, id) && !left.some((each) => each.id === id),
  );
  const names = showList(down.map(({ id }) => nameOf(list, id)));
  return down.length === 0
    ? []
    : [new RefusedError('member-down', `the rollback needs ${names}, which is down`, advice)];
}

async function findWay(
  cluster: LiveCluster,
  back: UpgradePlan,
  list: MemberList,
  failed: readonly string[],
): Promise<WayToReturn> {
  const hasOld = list.members.some(
    ({ healthy, version }) => healthy && version !== null && isTargetVersion(version, back),
  );
  const worksAs = (await newestInUse(cluster, list, ASK_MS, failed)) ?? (hasOld ? back.to : null);
  return upgradeRules(back.kind).wayToReturn({ from: back.to, to: back.from }, worksAs);
}

/** A member that still runs the old version may have the new one installed, which its next start would bring. */
export async function restorePrograms(upgrade: Upgrade): Promise<void> {
  const { plan, run } = upgrade;
  const { journal, hosts } = run;
  const untouched = plan.members.filter(({ id }) => plan.only?.includes(id) === false);
  for (const member of listUnrestored(plan, journal.events)) {
    journal.add({ event: 'prepare', member: member.id });
    run.progress(`preparing ${member.name}`);
    await hooksOf(upgrade, member).prepare();
    journal.add({ event: 'upgraded', member: member.id, isObserved: true });
  }
  if (hosts === undefined || plan.from === plan.to) return;
  const { checkProgram } = await import('./forecast-program.ts');
  const servers = untouched
    .flatMap(({ id }) => hosts.find(id) ?? [])
    .filter(({ host }) => host.abilities.hasServerProgram);
  const ends = await Promise.all(
    servers.map((each) => resultOrError(checkProgram(each, { from: plan.to, to: plan.to }))),
  );
  const wrong = servers.filter((_, at) => ends[at] instanceof InspectorError).map(({ host }) => host.name);
  const warning = `Install ${plan.to} on ${showList(wrong)} too. The server there runs it, and its next start may not.`;
  if (wrong.length > 0) run.onForecast?.(mergeForecasts([{ warnings: [warning] }]));
}
