import { createInterface, type Interface } from 'node:readline';
import { Args, Flags } from '@oclif/core';
import type { Answer } from '../../cli/frame/base-command.ts';
import {
  CAN_ASK,
  ChangeCommand,
  changeFlags,
  consentTo,
  executeFlags,
  promptFor,
} from '../../cli/frame/change-command.ts';
import { escapeControl } from '../../cli/frame/escape.ts';
import { hiddenCommand, unsealFlags } from '../../cli/flags/join.ts';
import { countFlag, durationFlag } from '../../cli/flags/common.ts';
import { type ClusterHosts, type OpenedCluster, withCluster, liveFlags } from '../../cli/cluster/live-command.ts';
import { withClusterNamed } from '../../cli/cluster/name-cluster.ts';
import { withPartialResult } from '../../cli/frame/failure.ts';
import { showOnStderr } from '../../cli/frame/output-options.ts';
import { obstacleLines } from '../../cli/render/obstacles.ts';
import { isTerminal, writeError } from '../../cli/frame/output.ts';
import { upgradeReportLines, withPodNames } from '../../cli/render/upgrade.ts';
import {
  fetchUpgradePlan,
  upgradeAnswer,
  planConnection,
  readUpgradePlan,
  refuseOtherCluster,
  typedConnection,
} from '../../cli/cluster/upgrade-file.ts';
import { EXIT, InspectorError, RefusedError, UsageError } from '../../engine/errors.ts';
import type { MemberList } from '../../engine/live/member-list.ts';
import { finding } from '../../engine/model/finding.ts';
import { type ForecastReport, reportForecast, runChecks } from '../../engine/operations/steps/forecasts.ts';
import { checkJournalPlace, runPlace } from '../../engine/operations/steps/plan-journal.ts';
import { reportAftermath } from '../../engine/workflows/upgrade/aftermath.ts';
import { forecastUpgrade } from '../../engine/workflows/upgrade/forecast-upgrade.ts';
import { removeLeftKeys, runName } from '../../engine/operations/change/claim.ts';
import { type Gate, isLockRefusal } from '../../engine/operations/change/gate.ts';
import { describeUpgrade, findMissingEvents } from '../../engine/workflows/upgrade/upgrade-record.ts';
import { findChanges, recordsOf, whileLocked, withChanges } from '../../cli/cluster/changes.ts';
import { runUpgrade } from '../../engine/workflows/upgrade/run-upgrade.ts';
import { readMembersAtStart, readMembersAtEnd } from '../../engine/workflows/upgrade/waits.ts';
import {
  isUnfinished,
  restartRecord,
  type UpgradeEvent,
  UpgradeJournal,
} from '../../engine/workflows/upgrade/upgrade-journal.ts';
import type { UpgradePlan } from '../../engine/workflows/upgrade/upgrade-plan.ts';
import { upgradeReport, type UpgradeReport } from '../../engine/workflows/upgrade/upgrade-report.ts';
import type { ServiceRestarts, UpgradeRun as Run } from '../../engine/workflows/upgrade/upgrade-run.ts';
import { watchPresence } from '../../engine/operations/restart/watch-presence.ts';
import { command, type Command, commandText, withFlags } from '../../engine/model/command.ts';
import { REAL_CLOCK } from '../../engine/system/wait.ts';
import { type Style } from '../../cli/render/style.ts';
import { confirmFollowers } from '../../engine/live/confirm-voters.ts';
import { asSentence, showDuration, counted } from '../../engine/model/measure-words.ts';

const SETTLE_MS = 3 * 60_000;
const HOOK_MS = 10 * 60_000;
/** A manual restart includes installing a package, and the operator may be busy. */
const PEOPLE_MS = 4 * 3_600_000;

/** An upgrade as the command found it, before it is previewed or continued. */
interface Request {
  /** The file of the plan. */
  readonly file: string;
  readonly plan: UpgradePlan;
  readonly opened: OpenedCluster;
  readonly list: MemberList;
  readonly events: readonly UpgradeEvent[];
  readonly shown: UpgradeReport;
  readonly extent: Pick<Run, 'services' | 'refuseStops' | 'oneStep' | 'mostMembers' | 'restartMs' | 'connection'>;
  /** The command that continues after this run, and the one that repeats it. */
  readonly onward: Command;
  readonly again: Command;
}

export default class UpgradeRun extends ChangeCommand<UpgradeReport> {
  static override summary = 'Run a planned upgrade, one member at a time';
  static override description = `Restarts the members in the order that upgrade plan chose. Without --execute, it shows
the progress of the upgrade and every obstacle that it can find. With --execute, the same checks run before the first
member is stopped.

A member is stopped only after all others have been healthy for a few seconds. The next member follows when this one is
running the new version, has caught up, and has received a new write. The leadership moves once, and the old leader is
restarted last.

With hosts and without a restart command in the plan, each member is restarted through its service. Install the new
version on the hosts first. Refusals (exit 4), before any member is stopped: no-host, no-service, wrong-program.
A restart command or --unseal-command that cannot be started is refused as command-unusable.

Otherwise, when the version stays the same, a restart is detected from the member's uptime or from a refused connection.
If neither can be observed from this host, the run continues and ends as UNVERIFIED (exit 11).

--timeout is how long to wait, at each member, for the cluster to become healthy (default 3m). --time-limit limits the
whole command.

After an interruption or an error (exit 8), run the same command again. It finds out from the cluster where to continue
and repeats only a restart that failed. On another machine, name the hosts in place of the plan. With fewer than three voters, every restart is an outage, so you must confirm
with the cluster id.`;
  static override examples = [
    'upgrade-3.5.16.yaml',
    'upgrade-3.5.16.yaml --host etcd-1,etcd-2,etcd-3 --execute',
    'upgrade-3.5.16.yaml --execute --step',
  ];
  static override commonFlags = ['execute', 'step', 'host', 'unseal-command'];
  static override controlsServices = true;
  static override args = {
    plan: Args.string({
      description: 'File that upgrade plan wrote (default: the unfinished upgrade of the named hosts)',
    }),
  };
  static override flags = {
    step: Flags.boolean({ summary: 'Upgrade one member, then stop' }),
    members: countFlag(1, 'Stop when this many members in total are upgraded'),
    'restart-timeout': durationFlag({
      summary: 'How long to wait for a member to come back (default 10m, or 4h if you restart it by hand)',
    }),
    'time-limit': durationFlag({ summary: 'Stop after this long, even in the middle of the upgrade (exit 8)' }),
    ...unsealFlags,
    ...changeFlags,
    ...liveFlags,
  };
  protected override readonly stepwiseFlag = 'execute';

  protected async execute(): Promise<Answer<UpgradeReport>> {
    const { args, flags } = await this.parse(UpgradeRun);
    const file = args.plan ?? (await fetchUpgradePlan(flags));
    const plan = await readUpgradePlan(file);
    return withCluster(await planConnection(plan, flags), async (opened) => {
      const { cluster, isLab, connection, hosts } = opened;
      const own = UpgradeJournal.read(file, plan.planId);
      const events = [...own, ...findMissingEvents(await recordsOf(opened, plan), plan.planId, own)];
      const listed = await readMembersAtStart(cluster, events, REAL_CLOCK);
      // A run confirms them before each restart.
      const list = flags.execute ? listed : await confirmFollowers(cluster, listed);
      refuseOtherCluster(plan, list, cluster);
      const shown = upgradeReport(plan, list, events);
      if (shown.state === 'aborted')
        throw new RefusedError(
          'aborted',
          'this upgrade was aborted',
          `Plan again: ${commandText('upgrade plan', [], { to: plan.to, 'hook-restart': plan.hookRestart, ...connection })}`,
        );
      // Servers of Consul that left, or have just joined, have no vote for a moment: that is waited for.
      const voters = Math.max(...[list.members, plan.members].map(votersIn));
      const severe =
        voters < 3 && !isOver(shown) ? `with ${counted(voters, 'voter')} every restart stops the cluster` : null;
      const onward = command('upgrade run', [file], {
        ...executeFlags(plan.clusterId, severe !== null && !isLab),
        step: flags.step,
        'restart-timeout': flags['restart-timeout'] === undefined ? undefined : `${flags['restart-timeout'] / 1000}s`,
        ...typedConnection(flags),
        'unseal-command': hiddenCommand(flags['unseal-command']),
      });
      const again = withFlags(onward, { members: flags.members });
      const isByHand = plan.hookRestart === null && hosts === null;
      const restartMs = flags['restart-timeout'] ?? (isByHand ? PEOPLE_MS : HOOK_MS);
      const services = await this.openServices(plan, hosts, flags['unseal-command'], restartMs);
      const guard = hosts === null ? null : await import('../../engine/operations/observe/lost-files.ts');
      const extent = {
        services,
        refuseStops: async () => guard?.refuseStops(hosts?.servers ?? []),
        oneStep: flags.step === true,
        mostMembers: flags.members,
        restartMs,
        connection,
      };
      const request = { file, plan, opened, list, events, shown, extent, onward, again };
      const preview = (style: Style) => upgradeReportLines(shown, plan, style, { hasHosts: hosts !== null });
      const consent = await consentTo({ ...flags, clusterId: plan.clusterId, isLab, severe, preview });
      if (consent === 'preview')
        return withChanges(
          await previewUpgrade(request, severe),
          await findChanges(opened, list, ({ id }) => id === plan.planId),
        );
      return this.upgrade(request);
    });
  }

  private async upgrade(request: Request): Promise<Answer<UpgradeReport>> {
    const { file, plan, opened, list, shown, extent, onward, again } = request;
    const { cluster, connection } = opened;
    const hasHosts = opened.hosts !== null;
    const journal = UpgradeJournal.open(file, plan.planId);
    const { events } = journal;
    let earlier = events.length;
    const hasChanged = (): boolean => events.slice(earlier).some(({ event }) => event !== 'run');
    const found: Pick<UpgradeReport, 'forecast'> = {};
    try {
      await this.underLock(request, journal, (gate) => {
        earlier = events.length;
        this.changing(again);
        return this.restartMembers(request, journal, gate, (forecast) => Object.assign(found, { forecast }));
      });
    } catch (error) {
      if (!(error instanceof InspectorError)) throw error;
      // Nothing was stopped yet: it is a refusal like any other.
      if (!events.some(({ event }) => event === 'restart') || (isLockRefusal(error) && !hasChanged()))
        throw found.forecast === undefined
          ? error
          : withPartialResult(error, { data: { ...shown, ...found }, next: error.next });
      const report = await reportAftermath(cluster, plan, { before: list, journal, services: extent.services });
      const severity = error.exitCode === EXIT.declined ? 'warn' : 'error';
      const findings = [finding('upgrade-stopped', severity, error.message, { fix: error.hint })];
      return {
        data: { ...report, ...found, changed: hasChanged() },
        next: [again],
        findings,
        screen: (style) => upgradeReportLines(report, plan, style, { findings, hasHosts }),
        findingsDecide: false,
        exits: [EXIT.partial],
      };
    }
    const after = await readMembersAtEnd(cluster, REAL_CLOCK);
    const report = { ...upgradeReport(plan, after ?? list, events), changed: hasChanged() };
    const next = isOver(report) ? command('member list', [], connection) : onward;
    const answer = upgradeAnswer(report, plan, after, [next], { hasHosts, connection });
    const isUnobserved = events.slice(earlier).some(({ isObserved }) => isObserved === false);
    return { ...answer, data: { ...answer.data, ...found }, ...(isUnobserved && { exits: [EXIT.unverifiable] }) };
  }

  /** Holds the lock and keeps the record while `work` runs, and then closes the journal. */
  private async underLock(
    { plan, opened, list, shown, extent }: Request,
    journal: UpgradeJournal,
    work: (gate: Gate) => Promise<void>,
  ): Promise<void> {
    const { planId } = plan;
    const request = {
      command: 'upgrade run',
      kind: 'upgrade',
      lock: extent.services === undefined ? 'optional' : 'required',
      run: runName(planId, journal.place),
      progress: (text: string) => this.progress(0, 0, text),
      isOwn: ({ id }: { readonly id: string }) => id === planId,
    } as const;
    const change = (): Promise<void> =>
      whileLocked(opened, list, request, async (locked) => {
        const { events } = journal;
        journal.adopt(findMissingEvents(locked.records, planId, events));
        const record = locked.change.record(locked.records, describeUpgrade(plan, events));
        try {
          await work(locked.change.gate);
        } finally {
          await record.end(hasMembersLeft(plan, shown, events));
          // A restart command that is still running may stop a member at any time.
          if (journal.restartUnderWay(plan.members) === null) await removeLeftKeys(opened.cluster, planId, request.run);
        }
      });
    await change().finally(() => journal.close());
  }

  private async restartMembers(
    { plan, opened, extent }: Request,
    journal: UpgradeJournal,
    gate: Gate,
    onForecast: (forecast: ForecastReport) => void,
  ): Promise<void> {
    const { cluster, endpoints, through } = opened;
    const answers: { open?: Interface | null } = {};
    try {
      journal.add({ event: 'run' });
      await runUpgrade(cluster, plan, {
        ...REAL_CLOCK,
        ...extent,
        journal,
        gate,
        settleMs: this.globals.timeout ?? SETTLE_MS,
        onForecast: (forecast) => {
          const report = reportForecast(forecast);
          onForecast(report);
          this.clearProgress();
          // The first obstacle ends the run, and is shown as its error.
          const others = { ...report, obstacles: report.obstacles.slice(1) };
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
        passNoReturn: (name) => this.passNoReturn(name, plan),
        watchPresence: (member, now, earlier) => watchPresence({ cluster, list: now, endpoints }, member, earlier),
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
  private async openServices(
    plan: UpgradePlan,
    hosts: ClusterHosts | null,
    unsealCommand: string | undefined,
    timeoutMs: number,
  ): Promise<ServiceRestarts | undefined> {
    if (hosts === null || plan.hookRestart !== null) {
      if (unsealCommand === undefined) return undefined;
      throw new UsageError(
        '--unseal-command is for members that are restarted through their services',
        'Name the hosts with --host, or unseal in the restart command',
      );
    }
    const { serviceRestarts } = await import('../../engine/workflows/upgrade/service-restarts.ts');
    const progress = (text: string): void => this.progress(0, 0, text);
    return serviceRestarts(plan, hosts, { access: hosts.access, unsealCommand, timeoutMs, progress });
  }

  /** Asked on a terminal only: a script that says --execute has read the plan. */
  private async passNoReturn(name: string, { from }: UpgradePlan): Promise<boolean> {
    if (this.globals.yes || !CAN_ASK) return true;
    this.clearProgress();

    const message = `Upgrade ${escapeControl(name)}, the last member? After that, you need a snapshot to go back to ${from}`;
    return promptFor<boolean>({ type: 'confirm', message, default: false });
  }
}

/** A preview may come before the new version is installed, so an obstacle does not change its exit code. */
async function previewUpgrade(request: Request, severe: string | null): Promise<Answer<UpgradeReport>> {
  const { file, plan, opened, list, events, shown, extent, again } = request;
  const hasHosts = opened.hosts !== null;
  if (isOver(shown)) return upgradeAnswer(shown, plan, list, [], { hasHosts });
  const journal = { events, place: runPlace(file) };
  const forecast = await runChecks([
    async () => checkJournalPlace(file),
    async () => ({ warnings: severe === null ? [] : [asSentence(severe)] }),
    () => forecastUpgrade(opened.cluster, plan, list, { ...REAL_CLOCK, ...extent, journal, settleMs: 0 }),
  ]);
  for (const obstacle of forecast.obstacles) withClusterNamed(obstacle, opened.connection);
  const answer = upgradeAnswer({ ...shown, forecast: reportForecast(forecast) }, plan, list, [again], { hasHosts });
  const refusals = forecast.obstacles
    .filter((obstacle) => obstacle instanceof RefusedError)
    .map(({ rule, reason, hint }) => finding(rule, 'warn', reason, { fix: hint }));
  return { ...answer, findings: [...refusals, ...(answer.findings ?? [])] };
}

function hasMembersLeft(plan: UpgradePlan, before: UpgradeReport, events: readonly UpgradeEvent[]): boolean {
  return plan.members.some(
    (member, at) =>
      isUnfinished(member, events) ||
      (before.members[at]?.isDone !== true && restartRecord(plan, member.id, events) === undefined),
  );
}

function isOver({ state }: UpgradeReport): boolean {
  return state === 'done' || state === 'unverified';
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
