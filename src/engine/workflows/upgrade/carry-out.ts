// Carries out an upgrade or a rollback under the lock, and reports how it has ended.
import { InspectorError, OvertakenError, RefusedError, UsageError } from '../../errors.ts';
import { resultOrError, unlessFailed } from '../../live/failures.ts';
import type { MemberList } from '../../live/member-list.ts';
import { CLEAR_FORECAST, type Forecast, mergeForecasts } from '../../model/forecast.ts';
import { asSentence, counted } from '../../model/measure-words.ts';
import { removeLeftKeys, runName } from '../../operations/change/claim.ts';
import { whileLocked } from '../../operations/change/connected-cluster.ts';
import { type Gate, isLockRefusal } from '../../operations/change/gate.ts';
import type { Records } from '../../operations/change/records.ts';
import { type ForecastReport, reportForecast, runChecks } from '../../operations/steps/forecasts.ts';
import { checkJournalPlace, runPlace } from '../../operations/steps/plan-journal.ts';
import { pathExists } from '../../system/permission.ts';
import { REAL_CLOCK } from '../../system/wait.ts';
import { withoutDownMembers, withPresentMembers } from './absent-members.ts';
import { reportAftermath } from './aftermath.ts';
import type { FoundUpgrade, Standing } from './find-upgrade.ts';
import { forecastUpgrade } from './forecast-upgrade.ts';
import { observeMembers } from './observers.ts';
import { listUnrestored } from './roll-back.ts';
import { runUpgrade } from './run-upgrade.ts';
import { isUnfinished, type NewEvent, restartRecord, type UpgradeEvent, UpgradeJournal } from './upgrade-journal.ts';
import type { UpgradePlan } from './upgrade-plan.ts';
import { describeUpgrade, followUpgrade } from './upgrade-record.ts';
import { isOver, type UpgradeReport, upgradeReport } from './upgrade-report.ts';
import type { UpgradeRun } from './upgrade-run.ts';
import { readMembersAtEnd } from './waits.ts';

const SETTLE_MS = 3 * 60_000;
const HOOK_MS = 10 * 60_000;
/** A manual restart includes installing a package, and the operator may be busy. */
const PEOPLE_MS = 4 * 3_600_000;
/** These events change nothing on a host. */
const IDLE_EVENTS: readonly UpgradeEvent['event'][] = ['run', 'done', 'fault'];

/** An upgrade or a rollback as a command has found it, before it is previewed or continued. */
export interface UpgradeRequest extends FoundUpgrade, Standing {
  readonly events: readonly UpgradeEvent[];
  /** See `followUpgrade`. */
  readonly mayBeginAgain: boolean;
  /** Returns the faults that it takes over from the upgrade before it. */
  readonly inherit: (records: Records, own: readonly UpgradeEvent[]) => readonly NewEvent[];
  /** A further reason why the operator has to confirm it. */
  readonly doubt?: string | null;
  /** Is called once the operator has agreed, and nothing is seen to be in the way. */
  readonly begin?: () => Promise<void>;
}

export interface RestartOptions extends Pick<UpgradeRun, 'progress'> {
  readonly extent: Pick<UpgradeRun, 'oneStep' | 'mostMembers' | 'skipsRehearsal'>;
  readonly unsealCommand: string | undefined;
  /** That of the profile, which a run that restarts no service ignores. */
  readonly usualUnsealCommand?: string | undefined;
  readonly restartMs: number | undefined;
  readonly settleMs: number | undefined;
}

export interface PreparedUpgrade extends UpgradeRequest, RestartOptions {
  readonly means: Pick<UpgradeRun, 'hosts' | 'services' | 'refuseStops' | 'restartMs' | 'connection'>;
  /** Where it stands before this run. */
  readonly shown: UpgradeReport;
  /** Why the operator has to confirm it, or null. */
  readonly severe: string | null;
}

/** How a run speaks with the operator. `onBegin` is called under the lock, before the first step. */
export type Dialogue = Required<Pick<UpgradeRun, 'onForecast' | 'askPeople' | 'onDone' | 'passNoReturn'>> & {
  readonly onBegin: () => void;
};

export type UpgradeEnd = { readonly report: UpgradeReport } &
  /** `list` is null if the cluster did not answer at the end. */
  (
    | { readonly kind: 'ended'; readonly list: MemberList | null; readonly isUnobserved: boolean }
    | { readonly kind: 'stopped'; readonly error: InspectorError }
    /** No member has been touched. `hasInstalled` is set if a hook may have installed the version on a host. */
    | { readonly kind: 'refused'; readonly error: InspectorError; readonly hasInstalled: boolean }
  );

/** Finds the means of a run. It only reads. */
export async function prepareUpgrade(request: UpgradeRequest, options: RestartOptions): Promise<PreparedUpgrade> {
  const { plan: found, list, records } = request;
  const inherited = request.inherit(records, request.events).map((each) => ({ ...each, planId: found.planId, at: '' }));
  const events = [...request.events, ...inherited];
  const present = withPresentMembers(found, list, events, records);
  const means = await openMeans({ ...request, plan: present }, options);
  const plan = withoutDownMembers(present, list, events, (id) => means.hosts?.isOutOfReach(id) === true);
  const shown = upgradeReport(plan, list, events);
  // Servers of Consul that left, or have just joined, have no vote for a moment: that is waited for.
  const voters = Math.max(...[list.members, plan.members].map(votersIn));
  const outage = voters < 3 ? `with ${counted(voters, 'voter')} every restart stops the cluster` : null;
  const severe = isOver(shown) ? null : (outage ?? request.doubt ?? null);
  return { ...request, ...options, plan, events, means, shown, severe };
}

/** A restart command in the plan may install the new version, so it is preferred to the services. */
async function openMeans({ plan, opened }: UpgradeRequest, options: RestartOptions): Promise<PreparedUpgrade['means']> {
  const [{ hosts: named, connection }, { unsealCommand, progress }] = [opened, options];
  const usesServices = named !== null && (plan.hookRestart === null || plan.rollBack?.rebuilds === true);
  if (!usesServices && unsealCommand !== undefined)
    throw new UsageError(
      '--unseal-command is for members that are restarted through their services',
      'Name the hosts with --host, or unseal in the restart command',
    );
  const restartMs = options.restartMs ?? (plan.hookRestart === null && named === null ? PEOPLE_MS : HOOK_MS);
  if (named === null) return { restartMs, connection };
  const [{ MemberHosts }, { serviceRestarts }, { refuseStops }] = await Promise.all([
    import('./member-hosts.ts'),
    import('./service-restarts.ts'),
    import('../../operations/observe/lost-files.ts'),
  ]);
  const means = { restartMs, connection, refuseStops: () => refuseStops(named.servers) };
  const identifying = MemberHosts.identify(plan, named);
  if (!usesServices) return { ...means, hosts: (await unlessFailed(identifying)) ?? undefined };
  const hosts = await identifying;
  const starting = {
    access: named.access,
    unsealCommand: unsealCommand ?? options.usualUnsealCommand,
    timeoutMs: restartMs,
    progress,
  };
  return { ...means, hosts, services: serviceRestarts(plan, hosts, starting) };
}

/** Everything that a preview can find in the way of the run. */
export function previewUpgrade(prepared: PreparedUpgrade): Promise<Forecast> {
  const { file, isNamed, severe } = prepared;
  return runChecks([
    async () => (isNamed ? checkJournalPlace(file) : undefined),
    async () => ({ warnings: severe === null ? [] : [asSentence(severe)] }),
    () => forecastOf(prepared),
  ]);
}

function forecastOf({ file, isNamed, plan, opened, list, events, means, extent }: PreparedUpgrade): Promise<Forecast> {
  const journal = { events, place: isNamed || pathExists(file) ? runPlace(file) : file };
  return forecastUpgrade(opened.cluster, plan, list, { ...REAL_CLOCK, ...means, ...extent, journal, settleMs: 0 });
}

/** Ends the upgrade that a rollback takes back. @throws {InspectorError} The first obstacle of that rollback. */
export async function beginUpgrade(prepared: PreparedUpgrade): Promise<void> {
  if (prepared.begin === undefined) return;
  const [obstacle] = isOver(prepared.shown) ? [] : (await forecastOf(prepared)).obstacles;
  if (obstacle !== undefined) throw obstacle;
  await prepared.begin();
}

export async function carryOutUpgrade(
  prepared: PreparedUpgrade,
  { onBegin, ...dialogue }: Dialogue,
): Promise<UpgradeEnd> {
  const { file, plan, opened, list, shown, means, extent, progress, settleMs = SETTLE_MS } = prepared;
  const { cluster, endpoints, through } = opened;
  const journal = UpgradeJournal.open(file, plan.planId);
  const { events } = journal;
  let earlier = events.length;
  const found: { forecast?: ForecastReport } = {};
  let forecast = CLEAR_FORECAST;
  const work = (gate: Gate, share: () => Promise<void>): Promise<void> => {
    earlier = events.length;
    onBegin();
    journal.add({ event: 'run' });
    return runUpgrade(cluster, plan, {
      ...REAL_CLOCK,
      ...means,
      ...extent,
      ...dialogue,
      ...observeMembers({ cluster, endpoints, hosts: means.hosts, gate }),
      journal,
      gate,
      share,
      settleMs,
      progress,
      onForecast: (more) => {
        forecast = mergeForecasts([forecast, more]);
        found.forecast = reportForecast(forecast);
        dialogue.onForecast(more);
      },
      through: async (members) => {
        const urls = members.flatMap(({ clientUrls }) => clientUrls?.[0] ?? []);
        return urls.length === 0 ? null : through(urls);
      },
    });
  };
  const error = await resultOrError(underLock(prepared, journal, work));
  // What is left to do is up to the command that has taken over, and this journal knows nothing of it.
  if (error instanceof OvertakenError) throw error;
  const changed = events.slice(earlier).some(({ event }) => !IDLE_EVENTS.includes(event));
  if (!(error instanceof InspectorError)) {
    const after = await readMembersAtEnd(cluster, plan, REAL_CLOCK);
    const isShort = plan.absent?.some(({ reason }) => reason === 'due') === true;
    const report = {
      ...upgradeReport(plan, after ?? list, events, isShort ? 'partial' : undefined),
      changed,
      ...found,
    };
    return {
      kind: 'ended',
      report,
      list: after,
      isUnobserved: events.slice(earlier).some(({ isObserved }) => isObserved === false),
    };
  }
  const has = (kind: UpgradeEvent['event']): boolean => events.some(({ event }) => event === kind);
  const hasFault = events.some(({ event, cause }) => event === 'fault' && cause !== 'earlier-upgrade');
  const isTouched = has('restart') || hasFault || (has('prepare') && !(error instanceof RefusedError));
  if (!isTouched || (isLockRefusal(error) && !changed))
    return {
      kind: 'refused',
      report: { ...shown, ...found, changed },
      error,
      hasInstalled: has('prepare') && !isLockRefusal(error),
    };
  const report = await reportAftermath(cluster, plan, { before: list, journal, services: means.services });
  return { kind: 'stopped', report: { ...report, ...found, changed }, error };
}

/** Holds the lock and keeps the record while `work` runs, and then closes the journal. */
async function underLock(
  { plan, opened, list, shown, means, mayBeginAgain, inherit, progress }: PreparedUpgrade,
  journal: UpgradeJournal,
  work: (gate: Gate, share: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const { planId } = plan;
  const { events } = journal;
  const intent = describeUpgrade(plan, events);
  const request = {
    command: intent.command ?? 'upgrade run',
    kind: 'upgrade',
    lock: means.services === undefined ? 'optional' : 'required',
    needsLock: !isOver(shown) && !plan.overrides.includes('no-lock'),
    run: runName(planId, journal.place),
    progress,
    isOwn: ({ id }: { readonly id: string }) => id === planId,
  } as const;
  const change = (): Promise<void> =>
    whileLocked(opened, list, request, async ({ change, records }) => {
      journal.replace(followUpgrade(records, planId, events, mayBeginAgain));
      for (const fault of inherit(records, events)) journal.add(fault);
      const record = change.record(records, intent);
      try {
        await work(change.gate, () => record.write());
      } finally {
        await record.end(hasMembersLeft(plan, shown, events) || listUnrestored(plan, events).length > 0);
        // A restart command that is still running may stop a member at any time.
        if (journal.hookUnderWay(plan.members)?.verb !== 'restart')
          await removeLeftKeys(opened.cluster, planId, request.run);
      }
    });
  await change().finally(() => journal.close());
}

function hasMembersLeft(plan: UpgradePlan, before: UpgradeReport, events: readonly UpgradeEvent[]): boolean {
  return plan.members.some(
    (member, at) =>
      isUnfinished(member, events) ||
      (before.members[at]?.isDone !== true && restartRecord(member.id, events) === undefined),
  );
}

function votersIn(members: readonly { readonly role: string }[]): number {
  return members.filter(({ role }) => role === 'voter').length;
}
