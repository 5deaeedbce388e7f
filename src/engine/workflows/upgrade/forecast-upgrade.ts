import fs from 'node:fs';
import { RefusedError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { isTransient } from '../../live/failures.ts';
import type { MemberList } from '../../live/member-list.ts';
import { CLEAR_FORECAST, type Forecast } from '../../model/forecast.ts';
import { orElse } from '../../system/or-else.ts';
import { retry } from '../../system/wait.ts';
import { forecastUnsealing, runChecks } from '../../operations/steps/forecasts.ts';
import { forecastHooks } from '../../operations/restart/hook-service.ts';
import { checkLeftClaim, runName } from '../../operations/change/claim.ts';
import { findUnfinishedMember, isUpgraded, type UpgradeEvent } from './upgrade-journal.ts';
import { preflight, restartOrder, type UpgradePlan } from './upgrade-plan.ts';
import type { UpgradeRun } from './upgrade-run.ts';
import { findMissingMember } from './waits.ts';

const ASK_MS = 5000;

export interface ForecastRequest extends Pick<
  UpgradeRun,
  'services' | 'refuseStops' | 'oneStep' | 'mostMembers' | 'connection' | 'nowMs' | 'pause'
> {
  readonly journal: { readonly events: readonly UpgradeEvent[]; readonly place: string };
  /** How long a question to the cluster is repeated while it gets no answer. */
  readonly settleMs: number;
}

/** Finds everything that would stop the rest of an upgrade and can be known now. It only reads. */
export function forecastUpgrade(
  cluster: LiveCluster,
  plan: UpgradePlan,
  list: MemberList,
  request: ForecastRequest,
): Promise<Forecast> {
  const { services, oneStep, mostMembers = Infinity, journal, connection } = request;
  const left = restartOrder(list).filter((member) => !isUpgraded(plan, member, journal.events));
  const count = Math.min(oneStep ? 1 : Infinity, mostMembers - (list.members.length - left.length));
  const patiently = <T>(ask: () => Promise<T>): Promise<T> =>
    retry(ask, { timeoutMs: request.settleMs, clock: request, retryOn: isTransient });
  const unsealer = services?.unsealer ?? { by: plan.hookRestart === null ? 'hand' : 'hook' };
  const me = { kind: 'upgrade', run: runName(plan.planId, journal.place) } as const;
  const hasLeader = list.leader !== null;
  return runChecks([
    async () => request.refuseStops?.(),
    async () => (hasLeader ? patiently(() => checkLeftClaim(cluster, me, connection)) : undefined),
    () => patiently(() => forecastCluster(cluster, plan, list, request)),
    async () => (plan.hookRestart === null ? undefined : forecastHooks({ restart: plan.hookRestart })),
    async () => services?.forecast(left, left.slice(0, Math.max(0, count))),
    () => forecastUnsealing(cluster, unsealer),
    async () => checkMembers(plan, list, request),
    async () => checkSnapshot(plan),
  ]);
}

/** The checks of the plan are repeated, because it may have been edited, and may be days old. */
async function forecastCluster(
  cluster: LiveCluster,
  plan: UpgradePlan,
  list: MemberList,
  { journal, connection }: ForecastRequest,
): Promise<Partial<Forecast>> {
  const down = list.members.filter(({ healthy }) => !healthy);
  const unfinished = findUnfinishedMember(plan, journal.events);
  // A run deals with the member whose restart it has begun before it looks at the others.
  const isMidway = unfinished !== undefined && down.length === 1 && down[0]?.id === unfinished.id;
  const { obstacles } = await preflight(cluster, list, plan.to, ASK_MS, connection);
  return {
    obstacles: obstacles
      .filter(({ rule, canLift }) => !canLift || !plan.overrides.includes(rule))
      .filter(({ rule }) => !isMidway || (rule !== 'member-down' && rule !== 'no-leader'))
      .map(({ rule, message, hint, canLift }) => {
        const lift = canLift ? `. To do it anyway, plan again with --override ${rule}` : '';
        return new RefusedError(rule, message, `${hint}${lift}`);
      }),
    warnings: isMidway
      ? [`${unfinished.name} is down after its restart. No other member is stopped until it is back.`]
      : [],
  };
}

/** @throws {RefusedError} `membership-moved`. */
function checkMembers(plan: UpgradePlan, list: MemberList, { connection }: ForecastRequest): Partial<Forecast> {
  const missing = findMissingMember(list, plan, connection);
  return { warnings: missing === null ? [] : [`${missing}. No member is stopped until it is a voter again.`] };
}

/** The snapshot may have been moved to a safer place, so its absence is only a warning. */
function checkSnapshot({ snapshot }: UpgradePlan): Partial<Forecast> {
  if (snapshot === null) return CLEAR_FORECAST;
  const bytes = orElse(() => fs.statSync(snapshot.file).size, null);
  if (bytes === snapshot.bytes) return CLEAR_FORECAST;
  const problem = bytes === null ? 'is no longer there' : 'has changed its size since the plan was made';
  return { warnings: [`The snapshot ${snapshot.file} ${problem}. You may need it for a rollback.`] };
}
