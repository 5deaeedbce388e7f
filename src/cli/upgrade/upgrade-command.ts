// The base of the commands that restart members by a plan: `upgrade run`, and `upgrade abort --roll-back`.
import { createInterface, type Interface } from 'node:readline';
import { EXIT, InspectorError, RefusedError, UsageError } from '../../engine/errors.ts';
import { findTrouble } from '../../engine/live/cluster-checks.ts';
import { unlessFailed } from '../../engine/live/failures.ts';
import type { MemberList } from '../../engine/live/member-list.ts';
import { type Command, command, type ToolCommand } from '../../engine/model/command.ts';
import { finding } from '../../engine/model/finding.ts';
import { CLEAR_FORECAST, type Forecast, mergeForecasts } from '../../engine/model/forecast.ts';
import { offerOverrides } from '../../engine/model/liftable-error.ts';
import { asSentence, counted, showDuration } from '../../engine/model/measure-words.ts';
import { removeLeftKeys, runName } from '../../engine/operations/change/claim.ts';
import { type Gate, isLockRefusal } from '../../engine/operations/change/gate.ts';
import type { Records } from '../../engine/operations/change/records.ts';
import { reportForecast, runChecks } from '../../engine/operations/steps/forecasts.ts';
import { checkJournalPlace, runPlace } from '../../engine/operations/steps/plan-journal.ts';
import { pathExists } from '../../engine/system/permission.ts';
import { REAL_CLOCK } from '../../engine/system/wait.ts';
import { reportAftermath } from '../../engine/workflows/upgrade/aftermath.ts';
import { forecastUpgrade } from '../../engine/workflows/upgrade/forecast-upgrade.ts';
import { observeMembers } from '../../engine/workflows/upgrade/observers.ts';
import { listUnrestored } from '../../engine/workflows/upgrade/roll-back.ts';
import { runUpgrade } from '../../engine/workflows/upgrade/run-upgrade.ts';
import {
  isUnfinished,
  type NewEvent,
  restartRecord,
  type UpgradeEvent,
  UpgradeJournal,
} from '../../engine/workflows/upgrade/upgrade-journal.ts';
import type { UpgradePlan } from '../../engine/workflows/upgrade/upgrade-plan.ts';
import { describeUpgrade, findMissingEvents } from '../../engine/workflows/upgrade/upgrade-record.ts';
import { upgradeReport, type UpgradeReport } from '../../engine/workflows/upgrade/upgrade-report.ts';
import type { UpgradeRun } from '../../engine/workflows/upgrade/upgrade-run.ts';
import { readMembersAtEnd } from '../../engine/workflows/upgrade/waits.ts';
import { findChanges, whileLocked, withChanges } from '../cluster/changes.ts';
import type { OpenedCluster } from '../cluster/live-command.ts';
import { withClusterNamed } from '../cluster/name-cluster.ts';
import type { Values } from '../flags/common.ts';
import type { Answer } from '../frame/base-command.ts';
import { CAN_ASK, ChangeCommand, consentTo, promptFor } from '../frame/change-command.ts';
import { escapeControl } from '../frame/escape.ts';
import { withPartialResult } from '../frame/failure.ts';
import { showOnStderr } from '../frame/output-options.ts';
import { isTerminal, writeError } from '../frame/output.ts';
import { obstacleLines } from '../render/obstacles.ts';
import type { Style } from '../render/style.ts';
import { upgradeReportLines, withPodNames } from '../render/upgrade.ts';
import { isOver, upgradeAnswer } from './answer.ts';
import { type FoundUpgrade, keepPlan } from './find-upgrade.ts';
import type { restartFlags } from './flags.ts';
import { supplySnapshot } from './own-snapshot.ts';

const SETTLE_MS = 3 * 60_000;
const HOOK_MS = 10 * 60_000;
/** A manual restart includes installing a package, and the operator may be busy. */
const PEOPLE_MS = 4 * 3_600_000;
/** These events change nothing on a host. */
const IDLE_EVENTS: readonly UpgradeEvent['event'][] = ['run', 'done', 'fault'];

/** An upgrade or a rollback as the command has found it, before it is previewed or continued. */
export interface UpgradeRequest extends FoundUpgrade {
  readonly opened: OpenedCluster;
  readonly list: MemberList;
  readonly records: Records;
  readonly events: readonly UpgradeEvent[];
  /** See `findMissingEvents`. */
  readonly mayBeginAgain: boolean;
  /** Returns the faults that it takes over from the upgrade before it. */
  readonly inherit: (records: Records, own: readonly UpgradeEvent[]) => readonly NewEvent[];
  readonly flags: Values<typeof restartFlags> & {
    readonly execute: boolean;
    readonly confirm: string | undefined;
    readonly yes?: boolean;
  };
  readonly extent: Pick<UpgradeRun, 'oneStep' | 'mostMembers' | 'skipsRehearsal'>;
  /** A further reason why the operator has to confirm it. */
  readonly doubt?: string | null;
  /** The command that repeats this run, and the one that continues after it. */
  readonly describe: (needsConfirmation: boolean) => { readonly again: ToolCommand; readonly onward: Command };
  /** The preview of the rollback, for a run that stops. */
  readonly back?: Command;
  /** Is called once the operator has agreed, and nothing is seen to be in the way. */
  readonly begin?: () => Promise<void>;
}

type Means = Pick<UpgradeRun, 'hosts' | 'services' | 'refuseStops' | 'restartMs' | 'connection'>;
type Prepared = UpgradeRequest &
  ReturnType<UpgradeRequest['describe']> & { means: Means; shown: UpgradeReport; healthyAtMs: number | undefined };

export abstract class UpgradeCommand extends ChangeCommand<UpgradeReport> {
  protected override readonly stepwiseFlag: string = 'execute';

  /** Previews the run, or carries it out with the operator's consent. */
  protected async carryOut(request: UpgradeRequest): Promise<Answer<UpgradeReport>> {
    const { plan, opened, list, records, flags } = request;
    const { isLab, hosts } = opened;
    const healthyAtMs = findTrouble(list) === null ? REAL_CLOCK.nowMs() : undefined;
    const inherited = request
      .inherit(records, request.events)
      .map((each) => ({ ...each, planId: plan.planId, at: '' }));
    const events = [...request.events, ...inherited];
    const shown = upgradeReport(plan, list, events);
    // Servers of Consul that left, or have just joined, have no vote for a moment: that is waited for.
    const voters = Math.max(...[list.members, plan.members].map(votersIn));
    const outage = voters < 3 ? `with ${counted(voters, 'voter')} every restart stops the cluster` : null;
    const severe = isOver(shown) ? null : (outage ?? request.doubt ?? null);
    const means = await this.openMeans(request);
    const prepared = { ...request, ...request.describe(severe !== null && !isLab), events, means, shown, healthyAtMs };
    const preview = (style: Style) => upgradeReportLines(shown, plan, style, { hasHosts: hosts !== null });
    const consent = await consentTo({ ...flags, clusterId: plan.clusterId, isLab, severe, preview });
    if (consent === 'preview') {
      const isOwn = ({ id }: { readonly id: string }): boolean => [plan.planId, plan.rollBack?.planId].includes(id);
      return withChanges(
        await previewUpgrade(prepared, severe, this.globals.override),
        await findChanges(opened, list, isOwn),
      );
    }
    if (request.begin !== undefined) {
      const [obstacle] = isOver(shown) ? [] : (await forecastOf(prepared)).obstacles;
      offerOverrides([obstacle], prepared.again, this.globals.override);
      if (obstacle !== undefined) throw obstacle;
      await request.begin();
    }
    await keepPlan(request);
    return this.upgrade(prepared);
  }

  private async upgrade(request: Prepared): Promise<Answer<UpgradeReport>> {
    const { file, plan, opened, list, onward, again } = request;
    const { cluster, connection } = opened;
    const journal = UpgradeJournal.open(file, plan.planId);
    const { events } = journal;
    let earlier = events.length;
    const hasChanged = (): boolean => events.slice(earlier).some(({ event }) => !IDLE_EVENTS.includes(event));
    let forecast: Forecast | null = null;
    const found = (): Pick<UpgradeReport, 'forecast'> =>
      forecast === null ? {} : { forecast: reportForecast(forecast) };
    try {
      await this.underLock(request, journal, (gate, share) => {
        earlier = events.length;
        this.changing(again);
        return this.restartMembers(request, { journal, gate, share }, (more) => {
          forecast = mergeForecasts([forecast ?? CLEAR_FORECAST, more]);
        });
      });
    } catch (error) {
      if (!(error instanceof InspectorError)) throw error;
      offerOverrides([error], again, this.globals.override);
      return answerFailure(request, journal, error, { ...found(), changed: hasChanged() });
    }
    const after = await readMembersAtEnd(cluster, REAL_CLOCK);
    const report = { ...upgradeReport(plan, after ?? list, events), changed: hasChanged() };
    const next = isOver(report) ? command('member list', [], connection) : onward;
    const answer = upgradeAnswer(report, plan, after, [next], { hasHosts: opened.hosts !== null, connection });
    const isUnobserved = events.slice(earlier).some(({ isObserved }) => isObserved === false);
    return { ...answer, data: { ...answer.data, ...found() }, ...(isUnobserved && { exits: [EXIT.unverifiable] }) };
  }

  /** Holds the lock and keeps the record while `work` runs, and then closes the journal. */
  private async underLock(
    { plan, opened, list, shown, means, mayBeginAgain, inherit }: Prepared,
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
      progress: (text: string) => this.progress(0, 0, text),
      isOwn: ({ id }: { readonly id: string }) => id === planId,
    } as const;
    const change = (): Promise<void> =>
      whileLocked(opened, list, request, async ({ change, records }) => {
        journal.adopt(findMissingEvents(records, planId, events, mayBeginAgain));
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

  private async restartMembers(
    { plan, opened, means, extent, flags, healthyAtMs }: Prepared,
    { journal, gate, share }: Required<Pick<UpgradeRun, 'journal' | 'gate' | 'share'>>,
    onForecast: (forecast: Forecast) => void,
  ): Promise<void> {
    const { cluster, endpoints, through } = opened;
    const answers: { open?: Interface | null } = {};
    const warned = new Set<string>();
    try {
      journal.add({ event: 'run' });
      await runUpgrade(cluster, plan, {
        ...REAL_CLOCK,
        ...means,
        ...extent,
        ...observeMembers({ cluster, endpoints, hosts: means.hosts, gate }),
        journal,
        gate,
        share,
        healthyAtMs,
        settleMs: this.globals.timeout ?? SETTLE_MS,
        onForecast: (forecast) => {
          onForecast(forecast);
          this.clearProgress();
          // The first obstacle ends the run, and is shown as its error.
          const { obstacles, warnings, edits } = reportForecast(forecast);
          const others = {
            obstacles: obstacles.slice(1),
            warnings: warnings.filter((text) => !warned.has(text)),
            edits,
          };
          for (const text of warnings) warned.add(text);
          if (!this.globals.quiet) showOnStderr((style) => obstacleLines(others, style));
        },
        progress: (text) => this.progress(0, 0, withPodNames(plan, text)),
        askPeople: (member, name, onDone) => {
          this.clearProgress();
          askPeople(plan, name, member.addresses[0] ?? '');
          answers.open?.close();
          answers.open = plan.from === plan.to ? onEnter(onDone) : null;
        },
        onDone: (name, gapMs, isObserved) => {
          this.clearProgress();
          const gap = gapMs === null ? '' : `, gap ${showDuration(gapMs)}`;
          const outcome = isObserved ? `is back in ${plan.to}` : 'is healthy, but its restart was not observed';
          if (!this.globals.quiet) writeError(`  ${escapeControl(withPodNames(plan, name))} ${outcome}${gap}\n`);
        },
        passNoReturn: async (name) => flags.yes === true || this.passNoReturn(name, plan),
        through: async (members) => {
          const urls = members.flatMap(({ clientUrls }) => clientUrls?.[0] ?? []);
          return urls.length === 0 ? null : through(urls);
        },
      });
    } finally {
      answers.open?.close();
    }
  }

  /** A restart command in the plan may install the new version, so it is preferred to the services. */
  private async openMeans({ plan, opened, flags }: UpgradeRequest): Promise<Means> {
    const { hosts: named, connection } = opened;
    const { 'unseal-command': unsealCommand } = flags;
    const usesServices = named !== null && (plan.hookRestart === null || plan.rollBack?.rebuilds === true);
    if (!usesServices && unsealCommand !== undefined)
      throw new UsageError(
        '--unseal-command is for members that are restarted through their services',
        'Name the hosts with --host, or unseal in the restart command',
      );
    const restartMs = flags['restart-timeout'] ?? (plan.hookRestart === null && named === null ? PEOPLE_MS : HOOK_MS);
    if (named === null) return { restartMs, connection };
    const [{ MemberHosts }, { serviceRestarts }, { refuseStops }] = await Promise.all([
      import('../../engine/workflows/upgrade/member-hosts.ts'),
      import('../../engine/workflows/upgrade/service-restarts.ts'),
      import('../../engine/operations/observe/lost-files.ts'),
    ]);
    const means = { restartMs, connection, refuseStops: () => refuseStops(named.servers) };
    const identifying = MemberHosts.identify(plan, named);
    if (!usesServices) return { ...means, hosts: (await unlessFailed(identifying)) ?? undefined };
    const hosts = await identifying;
    const progress = (text: string): void => this.progress(0, 0, text);
    const options = { access: named.access, unsealCommand, timeoutMs: restartMs, progress };
    return { ...means, hosts, services: serviceRestarts(plan, hosts, options) };
  }

  /** Asked on a terminal only: a script that says --execute has read the plan. */
  private async passNoReturn(name: string, { from }: UpgradePlan): Promise<boolean> {
    if (!CAN_ASK) return true;
    this.clearProgress();

    const message = `Upgrade ${escapeControl(name)}, the last member? After that, you need a snapshot to go back to ${from}`;
    return promptFor<boolean>({ type: 'confirm', message, default: false });
  }
}

/** @throws {InspectorError} The error itself, if no member has been touched. */
async function answerFailure(
  { plan, opened, list, shown, means, again, back }: Prepared,
  journal: UpgradeJournal,
  error: InspectorError,
  found: Pick<UpgradeReport, 'forecast' | 'changed'>,
): Promise<Answer<UpgradeReport>> {
  const has = (kind: UpgradeEvent['event']): boolean => journal.events.some(({ event }) => event === kind);
  const hasFault = journal.events.some(({ event, cause }) => event === 'fault' && cause !== 'earlier-upgrade');
  const isTouched = has('restart') || hasFault || (has('prepare') && !(error instanceof RefusedError));
  const ways = [again, ...(back === undefined ? [] : [back])];
  if (!isTouched || (isLockRefusal(error) && found.changed !== true)) {
    const next =
      supplySnapshot([error], again, plan.to, opened.connection) ??
      (has('prepare') && !isLockRefusal(error) ? [...error.next, ...ways] : error.next);
    throw found.forecast === undefined ? error : withPartialResult(error, { data: { ...shown, ...found }, next });
  }
  const report = await reportAftermath(opened.cluster, plan, { before: list, journal, services: means.services });
  const severity = error.exitCode === EXIT.declined ? 'warn' : 'error';
  const findings = [finding('upgrade-stopped', severity, error.message, { fix: error.hint })];
  return {
    data: { ...report, ...found },
    next: ways,
    findings,
    screen: (style) => upgradeReportLines(report, plan, style, { findings, hasHosts: opened.hosts !== null }),
    findingsDecide: false,
    exits: [EXIT.partial],
  };
}

function forecastOf({ file, isNamed, plan, opened, list, events, means, extent }: Prepared): Promise<Forecast> {
  const journal = { events, place: isNamed || pathExists(file) ? runPlace(file) : file };
  return forecastUpgrade(opened.cluster, plan, list, { ...REAL_CLOCK, ...means, ...extent, journal, settleMs: 0 });
}

/** A preview may come before the new version is installed, so an obstacle does not change its exit code. */
async function previewUpgrade(
  request: Prepared,
  severe: string | null,
  overrides: readonly string[],
): Promise<Answer<UpgradeReport>> {
  const { file, isNamed, plan, opened, list, shown, again } = request;
  const hasHosts = opened.hosts !== null;
  const isDue = request.begin !== undefined || listUnrestored(plan, request.events).length > 0;
  if (isOver(shown)) return upgradeAnswer(shown, plan, list, isDue ? [again] : [], { hasHosts });
  const forecast = await runChecks([
    async () => (isNamed ? checkJournalPlace(file) : undefined),
    async () => ({ warnings: severe === null ? [] : [asSentence(severe)] }),
    () => forecastOf(request),
  ]);
  for (const obstacle of forecast.obstacles) withClusterNamed(obstacle, opened.connection);
  offerOverrides(forecast.obstacles, again, overrides);
  const next = supplySnapshot(forecast.obstacles, again, plan.to, opened.connection) ?? [again];
  const answer = upgradeAnswer({ ...shown, forecast: reportForecast(forecast) }, plan, list, next, { hasHosts });
  const refusals = forecast.obstacles
    .filter((obstacle) => obstacle instanceof RefusedError)
    .map(({ rule, reason, hint }) => finding(rule, 'warn', reason, { fix: hint }));
  return { ...answer, findings: [...refusals, ...(answer.findings ?? [])] };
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

function askPeople({ kind, from, to }: UpgradePlan, name: string, address: string): void {
  const what = from === to ? 'restart it' : `install ${kind} ${to} and restart it`;
  writeError(`YOUR TURN  ${escapeControl(`${name}, at ${address}: ${what}`)}\n`);
  writeError('           This command waits for the member and then continues.\n');
}

/** Lets the operator confirm a restart that was too quick to be observed. */
function onEnter(onDone: () => void): Interface | null {
  if (!isTerminal(0)) return null;
  writeError('           If it does not notice the restart, press Enter when the member is back.\n');
  return createInterface({ input: process.stdin }).once('line', onDone);
}
