import fs from 'node:fs';
import type { LiveCluster } from '../../live/cluster.ts';
import { isTransient } from '../../live/failures.ts';
import type { MemberList } from '../../live/member-list.ts';
import { CLEAR_FORECAST, type Forecast } from '../../model/forecast.ts';
import { LiftableError } from '../../model/liftable-error.ts';
import { orElse } from '../../system/or-else.ts';
import { retry } from '../../system/wait.ts';
import { forecastUnsealing, runChecks } from '../../operations/steps/forecasts.ts';
import { forecastHooks } from '../../operations/restart/hook-service.ts';
import { checkLeftClaim, checkLockable, runName } from '../../operations/change/claim.ts';
import { findUnfinishedMember, listFaulty, listRemaining, type UpgradeEvent } from './upgrade-journal.ts';
import { asSentence } from '../../model/measure-words.ts';
import { checkCommand } from '../../operations/steps/check-command.ts';
import { settingsOf } from './conditions.ts';
import { hookCommands } from './hooks.ts';
import { listRefusals, preflight } from './preflight.ts';
import { forecastRollBack } from './roll-back.ts';
import type { UpgradePlan } from './upgrade-plan.ts';
import type { UpgradeRun } from './upgrade-run.ts';
import { findMissingMember, listExcused, withoutMembers } from './waits.ts';

const ASK_MS = 5000;

export interface ForecastRequest extends Pick<
  UpgradeRun,
  'hosts' | 'services' | 'refuseStops' | 'oneStep' | 'mostMembers' | 'connection' | 'nowMs' | 'pause'
> {
  readonly journal: { readonly events: readonly UpgradeEvent[]; readonly place: string };
  /** How long a question to the cluster is repeated while it gets no answer. */
  readonly settleMs: number;
  /** Set by a run that has taken its lock. */
  readonly isLocked?: boolean;
}

/** Finds everything that would stop the rest of an upgrade and can be known now. It only reads. */
export function forecastUpgrade(
  cluster: LiveCluster,
  plan: UpgradePlan,
  list: MemberList,
  request: ForecastRequest,
): Promise<Forecast> {
  const { services, oneStep, mostMembers = Infinity, journal, connection } = request;
  const left = listRemaining(plan, list, journal.events);
  const count = Math.min(oneStep ? 1 : Infinity, mostMembers - (list.members.length - left.length));
  const next = left.slice(0, Math.max(0, count));
  // A hook that prepares a host may repair its settings.
  const tryAhead = async (id: string): Promise<Partial<Forecast>> => {
    const server = plan.hookPrepare === undefined ? request.hosts?.find(id) : null;
    return server == null ? {} : (await import('./forecast-program.ts')).forecastIfInstalled(server, plan);
  };
  const patiently = <T>(ask: () => Promise<T>): Promise<T> =>
    retry(ask, { timeoutMs: request.settleMs, clock: request, retryOn: isTransient });
  const unsealer = services?.unsealer ?? { by: plan.hookRestart === null ? 'hand' : 'hook' };
  const me = { kind: 'upgrade', run: runName(plan.planId, journal.place) } as const;
  // A rollback first ends the upgrade, whose key may still be there.
  const mayBeClaimed = list.leader !== null && plan.rollBack === undefined;
  const needsKey = request.hosts === undefined && request.isLocked !== true && !plan.overrides.includes('no-lock');
  return runChecks([
    async () => request.refuseStops?.(),
    async () => (mayBeClaimed ? patiently(() => checkLeftClaim(cluster, me, connection)) : undefined),
    async () => (needsKey ? checkLockable(cluster) : undefined),
    () => patiently(() => forecastCluster(cluster, plan, list, request)),
    () => forecastHooks(hookCommands(plan)),
    ...(plan.checkCommands ?? []).map((command) => () => checkCommand(command, { what: '--check' })),
    async () => services?.forecast(left, next),
    ...left
      .filter((member) => services === undefined || !next.includes(member))
      .map(
        ({ id }) =>
          () =>
            tryAhead(id),
      ),
    () => forecastUnsealing(cluster, unsealer),
    async () => checkMembers(plan, list, request),
    async () => checkSnapshot(plan, request),
    async () => warnOfUntried(plan, request),
  ]);
}

/** The checks of the plan are repeated, because it may have been edited, and may be days old. */
async function forecastCluster(
  cluster: LiveCluster,
  plan: UpgradePlan,
  list: MemberList,
  { journal, connection, hosts }: ForecastRequest,
): Promise<Partial<Forecast>> {
  const failed = listFaulty(plan, journal.events);
  if (plan.rollBack !== undefined) return forecastRollBack(cluster, plan, list, journal.events);
  const down = list.members.filter(({ healthy }) => !healthy);
  const unfinished = findUnfinishedMember(plan, journal.events);
  // A run deals with the member whose restart it has begun before it looks at the others.
  const isMidway = unfinished !== undefined && down.length === 1 && down[0]?.id === unfinished.id;
  const { obstacles, unchecked } = await preflight(cluster, list, plan.to, {
    timeoutMs: ASK_MS,
    connection,
    failed,
    settings: hosts && settingsOf(hosts.servers),
    isPrepared: plan.hookPrepare !== undefined,
  });
  const due = obstacles.filter(({ rule }) => !isMidway || (rule !== 'member-down' && rule !== 'no-leader'));
  return {
    obstacles: listRefusals({ obstacles: due }, plan.overrides),
    warnings: [
      ...(isMidway
        ? [`${unfinished.name} is down after its restart. No other member is stopped until it is back.`]
        : []),
      ...unchecked.map(({ name, detail }) => asSentence(`${name}: ${detail}`)),
    ],
  };
}

/** Whether the run takes a snapshot. Until the first member is stopped, each run takes a new one. */
export function needsSnapshot({ from, to, snapshot, rollBack }: UpgradePlan, events: readonly UpgradeEvent[]): boolean {
  const isTooLate = events.some(
    ({ event, cause }) => event === 'restart' || (event === 'snapshot' && cause !== undefined),
  );
  return from !== to && snapshot === null && rollBack === undefined && !isTooLate;
}

function warnOfUntried(plan: UpgradePlan, { hosts, services, journal }: ForecastRequest): Partial<Forecast> {
  const { from, to, rollBack } = plan;
  if (from === to || rollBack !== undefined || journal.events.some(({ event }) => event === 'restart')) return {};
  const warning =
    hosts === undefined
      ? `${to} is not tried before the first stop, because no host is named.`
      : `${to} is not tried on the data before the first stop, nor on the settings of a host on which the restart command installs it.`;
  return { warnings: services === undefined ? [warning] : [] };
}

/** Refuses an upgrade that would begin without its last way back, unless the operator has accepted that. */
export function withoutSnapshot({ from, overrides }: UpgradePlan, problem: string, advice = ''): Partial<Forecast> {
  const message = `${problem}, so there may be no way back to ${from}`;
  if (overrides.includes('no-snapshot')) return { warnings: [asSentence(message)] };
  const hint = [advice, 'Save a snapshot on this machine, and give it as --snapshot'].filter(Boolean).join('. ');
  return { obstacles: [new LiftableError('no-snapshot', message, hint)] };
}

/** @throws {RefusedError} `membership-moved`. */
function checkMembers(
  plan: UpgradePlan,
  list: MemberList,
  { connection, journal }: ForecastRequest,
): Partial<Forecast> {
  // A rebuilt member may get a new id.
  if (plan.rollBack?.rebuilds === true) return {};
  const failed = listExcused(plan, journal.events);
  const others = { ...plan, members: plan.members.filter(({ id }) => !failed.includes(id)) };
  const missing = findMissingMember(withoutMembers(list, failed), others, connection);
  return { warnings: missing === null ? [] : [`${missing}. No member is stopped until it is a voter again.`] };
}

function checkSnapshot(plan: UpgradePlan, { hosts, journal }: ForecastRequest): Partial<Forecast> {
  const { from, to, snapshot, rollBack } = plan;
  if (hosts === undefined && needsSnapshot(plan, journal.events))
    return withoutSnapshot(plan, 'no snapshot is given, and there is no host to keep one on');
  if (snapshot === null || rollBack !== undefined) return CLEAR_FORECAST;
  const bytes = orElse(() => fs.statSync(snapshot.file).size, null);
  if (bytes === snapshot.bytes) return CLEAR_FORECAST;
  const change = bytes === null ? 'is no longer there' : 'has changed its size since the plan was made';
  const problem = `the snapshot ${snapshot.file} ${change}`;
  // Once a member has run the new version, a new snapshot would not lead back.
  const isDue = from !== to && !journal.events.some(({ event }) => event === 'restart');
  return isDue
    ? withoutSnapshot(plan, problem)
    : { warnings: [`${asSentence(problem)} You may need it for a rollback.`] };
}
