// The base of the commands that restart members by a plan: `upgrade run`, and `upgrade abort --roll-back`.
import { createInterface, type Interface } from 'node:readline';
import { EXIT, RefusedError } from '../../engine/errors.ts';
import { type Command, command, type ToolCommand } from '../../engine/model/command.ts';
import { finding } from '../../engine/model/finding.ts';
import { offerOverrides } from '../../engine/model/liftable-error.ts';
import { showDuration } from '../../engine/model/measure-words.ts';
import { reportForecast } from '../../engine/operations/steps/forecasts.ts';
import { listUnrestored } from '../../engine/workflows/upgrade/roll-back.ts';
import type { UpgradePlan } from '../../engine/workflows/upgrade/upgrade-plan.ts';
import { isOver, type UpgradeReport } from '../../engine/workflows/upgrade/upgrade-report.ts';
import { withChanges } from '../cluster/changes.ts';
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
import { upgradeAnswer } from './answer.ts';
import type { restartFlags } from './flags.ts';
import { supplySnapshot } from './own-snapshot.ts';
import { findChanges } from '../../engine/operations/change/connected-cluster.ts';
import {
  beginUpgrade,
  carryOutUpgrade,
  type PreparedUpgrade,
  prepareUpgrade,
  previewUpgrade,
  type RestartOptions,
  type UpgradeEnd,
  type UpgradeRequest,
} from '../../engine/workflows/upgrade/carry-out.ts';
import { isMeant } from '../../engine/workflows/profiles/supply.ts';
import { type LiveFlagValues, profileOf } from '../cluster/live-flags.ts';
import { keepPlan } from './plan-file.ts';

/** What the command line adds to an upgrade or a rollback. */
export interface TypedUpgrade extends Pick<RestartOptions, 'extent'> {
  readonly flags: Values<typeof restartFlags> & {
    readonly execute: boolean;
    readonly confirm: string | undefined;
    readonly yes?: boolean;
  };
  /** The command that repeats this run, and the one that continues after it. */
  readonly describe: (needsConfirmation: boolean) => { readonly again: ToolCommand; readonly onward: Command };
  /** The preview of the rollback, for a run that stops. */
  readonly back?: Command;
}

export abstract class UpgradeCommand extends ChangeCommand<UpgradeReport> {
  protected override readonly stepwiseFlag: string = 'execute';

  /** Previews the run, or carries it out with the operator's consent. */
  protected async carryOut(
    request: UpgradeRequest,
    { flags, extent, describe, back }: TypedUpgrade,
  ): Promise<Answer<UpgradeReport>> {
    // The profile may be that of the plan. One in the environment may describe another cluster than the plan's.
    const named = request.opened.connection as LiveFlagValues;
    const profile = isMeant({ flags: named }) ? await profileOf(named, process.env) : null;
    const prepared = await prepareUpgrade(request, {
      extent,
      unsealCommand: flags['unseal-command'],
      usualUnsealCommand: profile?.['unseal-command'],
      restartMs: flags['restart-timeout'],
      settleMs: this.globals.timeout,
      progress: (text) => this.progress(0, 0, withPodNames(request.plan, text)),
    });
    const { plan, opened, list, shown, severe } = prepared;
    const [{ isLab, connection }, hasHosts] = [opened, opened.hosts !== null];
    const { again, onward } = describe(severe !== null && !isLab);
    const preview = (style: Style) => upgradeReportLines(shown, plan, style, { hasHosts });
    if ((await consentTo({ ...flags, clusterId: plan.clusterId, isLab, severe, preview })) === 'preview') {
      const isOwn = ({ id }: { readonly id: string }): boolean => [plan.planId, plan.rollBack?.planId].includes(id);
      return withChanges(
        await previewAnswer(prepared, again, this.globals.override),
        await findChanges(opened, list, isOwn),
      );
    }
    await beginUpgrade(prepared).catch((error: unknown) => {
      offerOverrides([error], again, this.globals.override);
      throw error;
    });
    await keepPlan(prepared);
    const end = await this.converse(prepared, again, flags.yes === true);
    if (end.kind !== 'ended') {
      offerOverrides([end.error], again, this.globals.override);
      return failureAnswer(prepared, end, again, back);
    }
    const next = isOver(end.report) ? command('member list', [], connection) : onward;
    const answer = upgradeAnswer(end.report, plan, end.list, [next], { hasHosts, connection });
    if (end.report.members.some(({ isLeftOut, isDone }) => isLeftOut && !isDone))
      return { ...answer, exits: [EXIT.partial] };
    return { ...answer, ...(end.isUnobserved && { exits: [EXIT.unverifiable] }) };
  }

  /** Shows the progress of the run, and puts its questions to the operator. */
  private converse(prepared: PreparedUpgrade, again: Command, hasAgreed: boolean): Promise<UpgradeEnd> {
    const { plan } = prepared;
    const answers: { open?: Interface | null } = {};
    const warned = new Set<string>();
    return carryOutUpgrade(prepared, {
      onBegin: () => this.changing(again),
      onForecast: (forecast) => {
        this.clearProgress();
        // The first obstacle ends the run, and is shown as its error.
        const { obstacles, warnings, edits } = reportForecast(forecast);
        const others = { obstacles: obstacles.slice(1), warnings: warnings.filter((text) => !warned.has(text)), edits };
        for (const text of warnings) warned.add(text);
        if (!this.globals.quiet) showOnStderr((style) => obstacleLines(others, style));
      },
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
      passNoReturn: async (name) => hasAgreed || this.passNoReturn(name, plan),
    }).finally(() => answers.open?.close());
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
function failureAnswer(
  { plan, opened }: PreparedUpgrade,
  end: Exclude<UpgradeEnd, { kind: 'ended' }>,
  again: ToolCommand,
  back: Command | undefined,
): Answer<UpgradeReport> {
  const { report, error } = end;
  const ways = [again, ...(back === undefined ? [] : [back])];
  if (end.kind === 'refused') {
    const next = supplySnapshot([error], again, plan.to, opened.connection) ?? [
      ...error.next,
      ...(end.hasInstalled ? ways : []),
    ];
    throw report.forecast === undefined ? error : withPartialResult(error, { data: report, next });
  }
  const severity = error.exitCode === EXIT.declined ? 'warn' : 'error';
  const findings = [finding('upgrade-stopped', severity, error.message, { fix: error.hint })];
  return {
    data: report,
    next: ways,
    findings,
    screen: (style) => upgradeReportLines(report, plan, style, { findings, hasHosts: opened.hosts !== null }),
    findingsDecide: false,
    exits: [EXIT.partial],
  };
}

/** A preview may come before the new version is installed, so an obstacle does not change its exit code. */
async function previewAnswer(
  request: PreparedUpgrade,
  again: ToolCommand,
  overrides: readonly string[],
): Promise<Answer<UpgradeReport>> {
  const { plan, opened, list, shown } = request;
  const hasHosts = opened.hosts !== null;
  const isDue = request.begin !== undefined || listUnrestored(plan, request.events).length > 0;
  // A rollback that restarts no member still has to end the upgrade, and to take back what was installed.
  const state = isDue && shown.state === 'done' ? 'preview' : shown.state;
  if (isOver(shown)) return upgradeAnswer({ ...shown, state }, plan, list, isDue ? [again] : [], { hasHosts });
  const forecast = await previewUpgrade(request);
  for (const obstacle of forecast.obstacles) withClusterNamed(obstacle, opened.connection);
  offerOverrides(forecast.obstacles, again, overrides);
  const next = supplySnapshot(forecast.obstacles, again, plan.to, opened.connection) ?? [again];
  const answer = upgradeAnswer({ ...shown, forecast: reportForecast(forecast) }, plan, list, next, { hasHosts });
  const refusals = forecast.obstacles
    .filter((obstacle) => obstacle instanceof RefusedError)
    .map(({ rule, reason, hint }) => finding(rule, 'warn', reason, { fix: hint }));
  return { ...answer, findings: [...refusals, ...(answer.findings ?? [])] };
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
