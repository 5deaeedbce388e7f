// Everything between the first look at a stable cluster and the stop of a member.
import fs from 'node:fs';
import { InspectorError } from '../../errors.ts';
import { resultOrError } from '../../live/failures.ts';
import type { LiveMember, MemberList } from '../../live/member-list.ts';
import { type Forecast, mergeForecasts } from '../../model/forecast.ts';
import type { DownloadedSnapshot } from '../../operations/snapshot/save.ts';
import { runChecks } from '../../operations/steps/forecasts.ts';
import { checkSettings, settingsOf } from './conditions.ts';
import { forecastUpgrade, needsSnapshot, withoutSnapshot } from './forecast-upgrade.ts';
import { hooksOf } from './hooks.ts';
import { listRefusals } from './preflight.ts';
import { snapshotOf } from './upgrade-journal.ts';
import type { Upgrade } from './upgrade-run.ts';
import { upgradeRules } from './version-rules.ts';

type Named = Pick<LiveMember, 'id' | 'name' | 'version'>;

/** The code for hosts is loaded only by the runs that have some. */
const loadPrograms = () => import('./forecast-program.ts');
const loadSnapshots = () => import('./keep-snapshot.ts');

export class Preparation {
  private isJudged = false;
  private isRehearsed = false;
  private readonly installed = new Set<string>();
  private download: Promise<DownloadedSnapshot> | null = null;

  constructor(private readonly upgrade: Upgrade) {}

  /** Finds the obstacles, and takes the snapshot. Later calls only repeat what has to hold before each stop. */
  async judge(list: MemberList): Promise<void> {
    const { cluster, plan, run } = this.upgrade;
    // A restart command may have rebooted its host, which ends the lock there.
    await run.gate.confirmLock();
    if (this.isJudged) return run.refuseStops?.();
    this.report(await forecastUpgrade(cluster, plan, list, { ...run, isLocked: true }));
    this.isJudged = true;
    if (needsSnapshot(plan, run.journal.events)) await this.saveSnapshot();
  }

  /** Runs the hook that installs the planned version, once for each member, and checks what it has left. */
  async install(member: Named): Promise<void> {
    const { plan, run } = this.upgrade;
    if (plan.hookPrepare === undefined || this.installed.has(member.id)) return;
    run.journal.add({ event: 'prepare', member: member.id });
    await run.share?.();
    run.progress(`preparing ${member.name}`);
    await hooksOf(this.upgrade, member).prepare();
    this.installed.add(member.id);
    await run.gate.confirmLock();
    await run.hosts?.refresh(member.id);
    const server = run.hosts?.find(member.id);
    // The restart command of a rollback may put the old settings back.
    if (server == null || (plan.hookRestart !== null && plan.rollBack !== undefined)) return;
    const { forecastProgram, forecastIfInstalled } = await loadPrograms();
    const flags = server.launch?.flags.map(({ name }) => name) ?? [];
    const obstacles = [
      ...checkSettings(plan, settingsOf([server])).obstacles,
      ...(upgradeRules(plan.kind).checkFlags?.(plan, server.host.name, flags) ?? []),
    ];
    // A restart command may still change the program.
    const forecast = plan.hookRestart === null ? forecastProgram : forecastIfInstalled;
    const tried = await runChecks([() => forecast(server, plan)]);
    this.report(mergeForecasts([{ obstacles: listRefusals({ obstacles }, plan.overrides) }, tried]));
  }

  /** Before the first stop, starts the new program on a copy of the data, on the host of the first member. */
  async rehearse({ id }: Named): Promise<void> {
    const { plan, run } = this.upgrade;
    const isDue = plan.from !== plan.to && plan.rollBack === undefined && run.skipsRehearsal !== true;
    const isFirst = !this.isRehearsed && !run.journal.events.some(({ event }) => event === 'restart');
    const server = run.services === undefined ? null : run.hosts?.find(id);
    this.isRehearsed = true;
    if (!isDue || !isFirst || server == null || plan.overrides.includes('trial-failed')) return;
    const { rehearseProgram } = await loadPrograms();
    const given = plan.snapshot?.file;
    run.progress(`trying ${plan.to} on a copy of the data on ${server.host.name}`);
    const fetch = async () => (given !== undefined && fs.existsSync(given) ? given : (await this.fetch()).path);
    this.report(mergeForecasts([await rehearseProgram(server, plan, fetch)]));
  }

  private async saveSnapshot(): Promise<void> {
    const { plan, run } = this.upgrade;
    const { hosts, journal } = run;
    if (hosts === undefined) return;
    const { keepSnapshot } = await loadSnapshots();
    // The member that is restarted last is the one that a bad release reaches last.
    const servers = plan.members.toReversed().flatMap(({ id }) => hosts.find(id) ?? []);
    const snapshot = await resultOrError(this.fetch().then((taken) => keepSnapshot(taken, servers, plan)));
    if (snapshot instanceof InspectorError) {
      const problem = `no snapshot was kept (${snapshot.message})`;
      const earlier = snapshotOf(plan, journal.events);
      const fallback = {
        warnings: [`No new snapshot was kept (${snapshot.message}), so ${earlier?.file} is the newest.`],
      };
      return this.report(mergeForecasts([earlier === null ? withoutSnapshot(plan, problem, snapshot.hint) : fallback]));
    }
    journal.add({ event: 'snapshot', snapshot });
    await run.share?.();
  }

  private fetch(): Promise<DownloadedSnapshot> {
    const { cluster, run } = this.upgrade;
    return (this.download ??= loadSnapshots().then(({ fetchSnapshot }) => fetchSnapshot(cluster, run.progress)));
  }

  /** @throws {InspectorError} The first obstacle. */
  private report(forecast: Forecast): void {
    this.upgrade.run.onForecast?.(forecast);
    if (forecast.obstacles[0] !== undefined) throw forecast.obstacles[0];
  }
}
