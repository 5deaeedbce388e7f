// Rolls back a product that does not start an old version on newer data. Each upgraded member gets the old program and no
// data, and copies that of a leader which has never left the old version.
import { refuseUnsettled } from '../../cluster/may-stop.ts';
import { CheckFailedError, RefusedError } from '../../errors.ts';
import { findTrouble } from '../../live/cluster-checks.ts';
import { isTransient, resultOrError } from '../../live/failures.ts';
import { type LiveMember, type MemberList, memberOf } from '../../live/member-list.ts';
import { mergeForecasts } from '../../model/forecast.ts';
import { Rejoin } from '../../operations/rejoin/rejoin.ts';
import { startingAnew } from '../../sites/services/service.ts';
import { retry } from '../../system/wait.ts';
import { checkProgram } from './forecast-program.ts';
import { hookOf, hooksOf } from './hooks.ts';
import type { Preparation } from './preparation.ts';
import { forecastRollBack } from './roll-back.ts';
import { attemptOf, findFault, listRemaining } from './upgrade-journal.ts';
import { asPlannedMembers } from './upgrade-plan.ts';
import type { Upgrade } from './upgrade-run.ts';
import { isTargetVersion } from './version-rules.ts';
import { listExcused, withoutMembers } from './waits.ts';

const ASK_MS = 5000;

export async function rebuildMembers(upgrade: Upgrade, preparation: Preparation): Promise<void> {
  const { cluster, plan, run } = upgrade;
  const { journal } = run;
  for (;;) {
    const list = await awaitOthers(upgrade);
    const [next] = listRemaining(plan, list, journal.events);
    if (next === undefined) break;
    await preparation.judge(list);
    await preparation.install(next);
    if (await isUntouched(upgrade, next)) {
      journal.add({ event: 'upgraded', member: next.id, isObserved: true });
      continue;
    }
    // The hook has taken time, in which an upgraded member may have become the leader.
    await forecastRollBack(cluster, plan, await awaitOthers(upgrade), journal.events);
    await rebuild(upgrade, next, list);
  }
  if (!journal.events.some(({ event }) => event === 'done')) journal.add({ event: 'done' });
}

/** Whether a member still runs in its process from before the upgrade, and has the old program installed. */
async function isUntouched({ plan, run }: Upgrade, { id, healthy, version }: LiveMember): Promise<boolean> {
  const { process } = findFault(id, run.journal.events) ?? {};
  const server = run.hosts?.find(id);
  if (process === undefined || server == null || !healthy || !isTargetVersion(version ?? plan.from, plan)) return false;
  if ((await run.hosts?.identifyProcess(id)) !== process) return false;
  return !((await resultOrError(checkProgram(server, { from: plan.to, to: plan.to }))) instanceof Error);
}

/** Waits for a leader, and for the members that are not to be rebuilt. @throws {RefusedError} `not-settled`. */
function awaitOthers({ cluster, plan, run }: Upgrade): Promise<MemberList> {
  const read = async (): Promise<MemberList> => {
    const list = asPlannedMembers(plan, await cluster.memberList({ timeoutMs: ASK_MS }));
    const left = listRemaining(plan, list, run.journal.events).map(({ id }) => id);
    const trouble = findTrouble(withoutMembers(list, [...left, ...listExcused(plan, run.journal.events)]));
    if (trouble === null) return list;
    run.progress(trouble);
    throw refuseUnsettled(trouble);
  };
  const retryOn = (error: unknown): boolean =>
    isTransient(error) || (error instanceof RefusedError && error.rule === 'not-settled');
  return retry(read, { timeoutMs: run.settleMs, clock: run, retryOn });
}

async function rebuild(upgrade: Upgrade, member: LiveMember, list: MemberList): Promise<void> {
  const { cluster, plan, run } = upgrade;
  const { journal, hosts, services, gate } = run;
  if (hosts === undefined || services === undefined) throw new Error('a member can be rebuilt only on its host');
  const { id, name } = member;
  const isSetAside = attemptOf(id, journal.events).some(({ event }) => event === 'set-aside');
  const earlier =
    journal.events.filter(({ event, member: own }) => event === 'set-aside' && own === id).length - Number(isSetAside);
  // The member is unfinished from here on, and may be missing from the list.
  if (!isSetAside) journal.add({ event: 'fault', member: id, cause: 'earlier-upgrade' });
  if (!isSetAside && plan.hookRestart !== null) await installByRestart(upgrade, member);
  const found = hosts.serverOf(id);
  const server = { ...found, service: startingAnew(found.service) };
  const members = list.members.flatMap((each) => (each.healthy && each.id !== id ? (hosts.find(each.id) ?? []) : []));
  const changeId = `member-${BigInt(`0x${plan.planId.replaceAll('-', '').slice(0, 12)}`) + BigInt(earlier)}`;
  const joiner = { server, address: member.addresses[0] ?? null };
  const rejoin = new Rejoin(joiner, isSetAside ? 'set-aside' : 'running', {
    ...services.startOptions,
    gate,
    members,
    changeId,
  });
  journal.add({ event: 'restart', member: id });
  await rejoin.setAside();
  if (!isSetAside) journal.add({ event: 'set-aside', member: id });
  const { keptIn } = rejoin.outcome;
  if (keptIn !== null)
    run.onForecast?.(
      mergeForecasts([{ warnings: [`The earlier data of ${name} is kept in ${server.host.name}:${keptIn}.`] }]),
    );
  const newId = await rejoin.join();
  const version = memberOf(await cluster.memberList({ timeoutMs: ASK_MS }), newId)?.version ?? null;
  if (version !== null && !isTargetVersion(version, plan)) {
    // Its new data is that of the wrong version too, so it has to be rebuilt again.
    journal.addFailure({ event: 'fault', member: id, cause: 'earlier-upgrade' });
    throw new CheckFailedError(
      `${name} runs ${version} after it was rebuilt, not ${plan.to}`,
      `Make its service start ${plan.to}, then run the same command again`,
    );
  }
  journal.add({ event: 'upgraded', member: id, isObserved: true });
  run.onDone(name, null, true);
}

/** Only the restart command can install the old version. That version need not start on the data, which is set aside next. */
async function installByRestart(upgrade: Upgrade, member: LiveMember): Promise<void> {
  const { cluster, plan, run } = upgrade;
  const { id, name } = member;
  const service = hooksOf(upgrade, member);
  if (service.stateOf('restart').state === 'ended') service.forget('restart');
  const memberIn = (list: MemberList) => memberOf(asPlannedMembers(plan, list), id);
  const [pass] = await run.gate.admit([{ name, service, permit: { kind: 'spare', cluster, memberIn } }]);
  run.progress(`restarting ${name}`);
  const failure = await resultOrError(pass.restart(hookOf(run, id)));
  if (
    failure instanceof Error &&
    (!(failure instanceof CheckFailedError) || service.stateOf('restart').state === 'running')
  )
    throw failure;
  await run.gate.confirmLock();
  await run.hosts?.refresh(id);
  const server = run.hosts?.serverOf(id);
  if (server === undefined) return;
  await checkProgram(server, { from: plan.to, to: plan.to }).catch((error: unknown) => {
    throw failure ?? error;
  });
}
