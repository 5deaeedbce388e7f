// Restarts one member: through its service, through the operator's command, or by asking the operator.
import { InspectorError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { findTrouble } from '../../live/cluster-checks.ts';
import { unlessFailed } from '../../live/failures.ts';
import { longestGap, startProbing } from '../../live/leader-gap.ts';
import { type LiveMember, type MemberList, memberOf, nameOf, toleranceOf } from '../../live/member-list.ts';
import type { Pass, Permit } from '../../operations/change/gate.ts';
import { HookCutOffError, HookService } from '../../operations/restart/hook-service.ts';
import type { Presence } from '../../operations/restart/watch-presence.ts';
import type { Service } from '../../sites/services/service.ts';
import { type Clock, waitUntil } from '../../system/wait.ts';
import { hookOf, hooksOf } from './hooks.ts';
import type { Preparation } from './preparation.ts';
import { settingsSoakMs } from './soak.ts';
import { addressesBefore, attemptOf, findUnfinishedMember, listFaulty, type UpgradeEvent } from './upgrade-journal.ts';
import { isAbsent } from './upgrade-plan.ts';
import type { Upgrade, UpgradeRun } from './upgrade-run.ts';
import { findOpenAddresses } from './verify-member.ts';
import { upgradeRules } from './version-rules.ts';
import { type Restarting, waitUntilRestarted } from './wait-for-restart.ts';
import { listExcused, withoutMembers } from './waits.ts';

const PROBE_MS = 1000;
const PROBE_EVERY_MS = 10;
const SUPERVISOR_MS = 15_000;

/** The service that restarts a member, or null if the operator does. A hook may install the new version, so it comes first. */
function serviceOf(upgrade: Upgrade, member: Pick<LiveMember, 'id' | 'name' | 'version'>): Service | null {
  const { plan, run } = upgrade;
  return plan.hookRestart === null ? (run.services?.serviceOf(member.id) ?? null) : hooksOf(upgrade, member);
}

/**
 * An earlier run may have left its member down, because the restart failed or was interrupted. The cluster does not
 * become stable by waiting then. Restarting a member that is down takes nothing from the quorum.
 */
export async function repeatFailedRestart(
  upgrade: Upgrade,
  list: MemberList | null,
  preparation: Preparation,
): Promise<boolean> {
  const { plan, run } = upgrade;
  const { journal } = run;
  const member = findLeftDown(upgrade, list);
  if (member === undefined) return false;
  const { id, name } = member;
  const service = serviceOf(upgrade, { id, name, version: plan.from });
  if (service === null) return false;
  if (service instanceof HookService) {
    const hook = service.stateOf('restart');
    // Without an answer from the cluster, it is not known that this member is the one that is down.
    if (list === null || hook.state === 'running' || wasCutOff(id, journal.events)) return false;
    if (hook.state === 'ended' && hook.code === 0 && isBegun(id, journal.events)) return false;
    // The command stops its member first, and a supervisor may be about to bring that one back.
    if (listFaulty(plan, journal.events).includes(id) && (await regainsLeader(upgrade))) return false;
    service.forget('restart');
  }
  await preparation.install({ id, name, version: plan.from });
  run.progress(`starting ${name} again`);
  journal.add({ event: 'restart', member: id });
  await noteFailure(run, id, async () => {
    if (service instanceof HookService) return run.gate.start(name, service, { hook: hookOf(run, id) });
    if (!(await service.isRunning())) journal.add({ event: 'stopped', member: id });
    return run.services?.start(id, run.gate);
  });
  return true;
}

async function regainsLeader({ cluster, run }: Upgrade): Promise<boolean> {
  const hasLeader = async () => (await unlessFailed(cluster.memberList({ timeoutMs: PROBE_MS })))?.leader != null;
  return (await waitUntil(hasLeader, { timeoutMs: SUPERVISOR_MS, clock: run })) !== null;
}

/** A faulty member gets a whole restart in its turn, unless there is no leader without it. */
function findLeftDown({ plan, run }: Upgrade, list: MemberList | null) {
  const { events } = run.journal;
  const faulty = listFaulty(plan, events);
  const needed = list?.leader == null ? plan.members.filter(({ id }) => faulty.includes(id)) : [];
  const unfinished = findUnfinishedMember(plan, events);
  return [...(unfinished === undefined || faulty.includes(unfinished.id) ? [] : [unfinished]), ...needed].find(
    ({ id }) => !isAbsent(plan, id) && (list === null || memberOf(list, id)?.healthy !== true),
  );
}

function isBegun(id: string, events: readonly UpgradeEvent[]): boolean {
  return attemptOf(id, events).some(({ event }) => event === 'restart');
}

/** Whether the last restart command has lost its connection, and so may have rebooted the host. */
function wasCutOff(id: string, events: readonly UpgradeEvent[]): boolean {
  return attemptOf(id, events).findLast(({ event }) => event !== 'prepare')?.cause === 'cut-off';
}

/** With fewer than three voters, the operator has confirmed that every restart stops the cluster. */
function permitFor({ cluster, plan, run }: Upgrade, { id }: LiveMember, list: MemberList): Permit {
  if (Math.max(toleranceOf(list.members).voters, plan.members.filter(({ role }) => role === 'voter').length) < 3)
    return { kind: 'confirmed-outage' };
  const excused = [id, ...listExcused(plan, run.journal.events)];
  return {
    kind: 'spare',
    cluster,
    memberIn: (now) => memberOf(now, id),
    findTrouble: (now) => findTrouble(withoutMembers(now, excused)),
  };
}

/** Whether a member's restart command is running or has run to its end. */
function hasHookRun(service: Service | null): service is HookService {
  return service instanceof HookService && ['running', 'ended'].includes(service.stateOf('restart').state);
}

async function noteFailure<T>({ journal }: UpgradeRun, id: string, attempt: () => Promise<T>): Promise<T> {
  try {
    return await attempt();
  } catch (error) {
    const cause = error instanceof HookCutOffError && { cause: 'cut-off' as const };
    if (error instanceof InspectorError)
      journal.addFailure({ event: 'failed', member: id, detail: error.message, ...cause });
    throw error;
  }
}

/** Waits for the restart command of a member that already runs the new version, because it may have more to do. */
export async function awaitRestartCommand(upgrade: Upgrade, id: string, name: string): Promise<void> {
  const { plan, run } = upgrade;
  const service = plan.hookRestart === null ? null : hooksOf(upgrade, { id, name, version: plan.from });
  if (!hasHookRun(service)) return;
  run.progress(`waiting for the restart command of ${name}`);
  await service.awaitEnd('restart');
}

/**
 * Reads what earlier runs have done about the restart of a member, and forgets a command that has ended in a fault.
 * `begun` is set if their command, or the operator, may have restarted the member already.
 */
function readAttempt(id: string, service: Service | null, events: readonly UpgradeEvent[]) {
  const attempt = attemptOf(id, events).filter(({ event }) => event !== 'prepare');
  const begun = attempt.findLast(({ event }) => event === 'restart');
  if (begun === undefined && hasHookRun(service) && service.stateOf('restart').state === 'ended')
    service.forget('restart');
  const isCutOff = wasCutOff(id, events);
  const mayBeDone = begun !== undefined && (service?.kind !== 'hooks' || hasHookRun(service) || isCutOff);
  // A run that was killed before it started the command has journaled the restart too.
  const isJournaled = !isCutOff && begun !== undefined && (mayBeDone || begun === attempt.at(-1));
  return { begun: mayBeDone ? begun : undefined, isCutOff, isJournaled };
}

/**
 * Stops a member through the gate, and waits until it is back.
 * @param lastLook Is called just before the stop, and may throw.
 */
export async function restartMember(
  upgrade: Upgrade,
  member: LiveMember,
  list: MemberList,
  lastLook: () => Promise<void>,
): Promise<{ gapMs: number; isObserved: boolean }> {
  const { cluster, run } = upgrade;
  const { journal } = run;
  const { id } = member;
  const name = nameOf(list, id);
  const service = serviceOf(upgrade, { ...member, name });
  const { begun, isCutOff, isJournaled } = readAttempt(id, service, journal.events);
  const [others, presence, addresses, before, edited] = await Promise.all([
    connectThroughOthers(id, list, run),
    watchRestart(upgrade, member, list, begun),
    addressesBefore(id, journal.events) ?? findOpenAddresses(upgrade, member, list),
    // A restart command may fail before it has touched its member, which a rollback has to know.
    service instanceof HookService ? run.hosts?.identifyProcess(id) : null,
    run.hosts?.listEditedFiles(id) ?? null,
  ]);
  const probationMs = settingsSoakMs(upgrade.plan, edited);
  let gap = (): Promise<number> => Promise.resolve(0);
  let isConfirmed = false;
  const restarting = { id, name, service, mark: list.commitIndex, presence, isConfirmed: () => isConfirmed };
  try {
    if (isCutOff && (await presence?.sign()) === 'restarted')
      return { isObserved: await waitUntilRestarted(upgrade, restarting), gapMs: 0 };
    const [pass] = await run.gate.admit([{ name, service, permit: permitFor(upgrade, member, list) }], lastLook);
    const process = presence?.process ?? before;
    const known = { ...(process && { process }), ...(probationMs > 0 && { probationMs }) };
    if (!isJournaled) journal.add({ event: 'restart', member: id, term: list.term, addresses, ...known });
    gap = measureGap(others ?? cluster, run);
    const isObserved = await noteFailure(run, id, async () => {
      if (service !== null) return restartAndWait(upgrade, pass, restarting);
      await pass.stop();
      run.askPeople(member, name, () => (isConfirmed = presence !== null));
      return waitUntilRestarted(upgrade, restarting);
    });
    return { isObserved, gapMs: await gap() };
  } finally {
    presence?.close();
    await gap();
    await others?.close();
  }
}

/** Returns null where the new version or the service proves the restart. */
async function watchRestart(
  { plan, run }: Upgrade,
  member: LiveMember,
  list: MemberList,
  begun: UpgradeEvent | undefined,
): Promise<Presence | null> {
  if (plan.from !== plan.to || run.services !== undefined) return null;
  const { stableMs } = upgradeRules(plan.kind);
  const earlier = begun && { agoMs: Date.now() - Date.parse(begun.at), uptimeMs: stableMs, process: begun.process };
  const presence = await run.watchPresence(member, list, earlier ?? null);
  // A faulty member that was down has a new process once it is healthy.
  return member.healthy ? presence : { ...presence, sign: () => Promise.resolve('restarted') };
}

async function restartAndWait(upgrade: Upgrade, pass: Pass, restarting: Restarting): Promise<boolean> {
  const { run } = upgrade;
  const { id, name, service } = restarting;
  run.progress(`restarting ${name}`);
  if (!(service instanceof HookService)) {
    await pass.stop();
    run.journal.add({ event: 'stopped', member: id });
    await run.services?.start(id, run.gate);
    return waitUntilRestarted(upgrade, restarting);
  }
  try {
    await pass.restart(hookOf(run, id));
  } catch (error) {
    if (!(error instanceof HookCutOffError)) throw error;
    // A reboot cuts the command off, so it counts if the restart is observed.
    const isObserved = await waitUntilRestarted(upgrade, restarting).catch((failure: unknown) => {
      if (failure instanceof InspectorError) return false;
      throw failure;
    });
    if (!isObserved) throw error;
    return true;
  }
  return waitUntilRestarted(upgrade, restarting);
}

/** Connects through the other voters. Returns null if their client addresses are unknown or unreachable. */
async function connectThroughOthers(own: string, list: MemberList, run: UpgradeRun): Promise<LiveCluster | null> {
  const others = await run.through(
    list.members.filter(({ id, role, healthy }) => id !== own && role === 'voter' && healthy),
  );
  const isReached = await others?.probe({ timeoutMs: PROBE_MS }).then(
    () => true,
    () => false,
  );
  if (isReached === true) return others;
  await others?.close();
  return null;
}

/** Probes the cluster until the returned function is called, which returns the longest time without an answer. */
function measureGap(cluster: LiveCluster, { nowMs, pause }: Clock): () => Promise<number> {
  const startedAt = nowMs();
  const { answers, stop } = startProbing(cluster, { timeoutMs: PROBE_MS, nowMs, pause }, PROBE_EVERY_MS);
  const end = async (): Promise<number> => {
    await stop();
    const endedAt = nowMs(); // A gap that lasts until now counts too.
    return Math.round(longestGap([startedAt, ...answers, endedAt], startedAt, endedAt));
  };
  let ended: Promise<number> | undefined;
  return () => (ended ??= end());
}
