import crypto from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { judgeOutcome } from '../../../cluster/verdicts.ts';
import { DriftError, type InspectorError, PartialError, UsageError } from '../../../errors.ts';
import { checkHost, type Host, type HostError } from '../../../sites/host.ts';
import { type HostLock, lockHosts } from '../../../sites/lock.ts';
import type { SharedRecord } from '../../../sites/transport.ts';
import type { RunReport } from '../../../model/run-report.ts';
import { operatorName } from '../../../operations/steps/operator.ts';
import { openBackup, type RunBackup } from './backup.ts';
import { type Chosen, chooseCourse } from './choose.ts';
import { type Course, hostsWith, names } from './course.ts';
import { readAhead } from './disks.ts';
import {
  describeOldRun,
  dropOutdatedRejoins,
  dropUnappliedRebuilds,
  identifySnapshot,
  refuseOtherSnapshot,
  whyClusterIsAnother,
  whyRebuildIsGone,
} from './earlier-run.ts';
import { withFirstLoss } from './first-loss.ts';
import { growCluster } from './grow.ts';
import { awaitReadyPods, withPodStates } from './on-orchestrator.ts';
import type { RunOptions } from './options.ts';
import { rebuildCluster } from './rebuild.ts';
import { incidentReport, keepReport, previewCourse } from './report.ts';
import { chooseCase, RunCase, undoRunCommand, unusedCase } from './run-case.ts';
import { adoptRecordedRun, openRecord, publisherOf } from './shared-case.ts';
import { Steps } from './steps.ts';
import { onReachable, type Survey, surveyHosts } from './survey.ts';

export type { RunOptions };

/** How long a host may take to say whether its server runs, after a step has failed. */
const OBSERVE_MS = 8000;

export interface PreparedRun {
  readonly preview: RunReport;
  /** With the situation `conflict`, what a person has to decide. */
  readonly conflict: InspectorError | null;
  /** What would make the steps fail. While there is one, `execute` throws it and changes nothing. */
  readonly obstacles: readonly InspectorError[];
  /** Whether `execute` has anything to do or to record. */
  readonly hasWork: boolean;
  /** Whether it goes on with a rebuild that an earlier run has begun in this case, and so gives up nothing new. */
  readonly continuesRebuild: boolean;
  /**
   * Carries out the preview, and releases the locks. The result is `partial` if voters are still missing.
   * @throws {DriftError} `hosts-changed`, if the preview no longer holds.
   */
  execute(): Promise<RunReport>;
  /** The incident as far as it has got, for the answer after a failure. Null if nothing was begun. */
  soFar(): RunReport | null;
  /** Releases the locks of a run that is not executed. */
  release(): Promise<void>;
}

interface Assessment extends Chosen {
  readonly survey: Survey;
  readonly preview: RunReport;
}

/**
 * Surveys the hosts and chooses what to do. Nothing on a host changes until `execute` is called. The data of hosts that
 * do not serve is copied into the case, where it is read and later serves as their backup.
 * @throws {HostError} If a host answers and cannot be used.
 */
export async function prepareRun(options: RunOptions): Promise<PreparedRun> {
  const run = new Run(options);
  try {
    return await run.prepare();
  } catch (error) {
    await run.release();
    throw error;
  }
}

class Run {
  private runCase: RunCase;
  private readonly notices: string[] = [];
  private lock: HostLock | null = null;
  private backup: RunBackup = { snapshot: null };
  private record: SharedRecord | null = null;
  private isBegun = false;
  private serversNow: RunReport['serversNow'];
  private readonly startedAt = new Date().toISOString();

  constructor(private readonly options: RunOptions) {
    this.runCase = new RunCase(options.caseDir ?? chooseCase(options.hosts));
  }

  async prepare(): Promise<PreparedRun> {
    const { isConfirmed = false, isLocked = false } = this.options;
    this.backup = await openBackup(this.options);
    this.record = await openRecord(this.options.hosts);
    const isFinal = isConfirmed || isLocked;
    const first = await this.assess(isFinal ? await this.lockReachable() : []);
    const isIdle = first.course.hosts.every(({ action }) => action === 'keep');
    const hasWork = first.course.conflict === null && (!isIdle || this.runCase.journal.isOpen);
    const isRebuild = first.course.source !== null;
    const begun = this.runCase.journal.rebuild;
    const isHealthy = !hasWork && first.course.situation === 'healthy';
    const pods = isHealthy ? await awaitReadyPods(first.survey, false) : undefined;
    if (isConfirmed && isRebuild && this.runCase.promisesNoLoss) throw hostsChanged(first.course);
    if (!isFinal && hasWork) this.runCase.promisesNoLoss = !isRebuild;
    // The case stays free while the operator reads the preview.
    if (!isFinal) this.runCase.close();
    return {
      preview: withPodStates(first.preview, first.survey, pods),
      conflict: first.course.conflict,
      obstacles: first.forecast.obstacles,
      hasWork,
      continuesRebuild: isRebuild && begun !== null && begun.stage !== 'verified',
      release: () => this.release(),
      soFar: () =>
        this.isBegun ? { ...incidentReport(this.runCase.journal, 'partial', null), serversNow: this.serversNow } : null,
      execute: async () => {
        try {
          if (first.course.conflict !== null) throw first.course.conflict;
          if (!hasWork) return withPodStates(withoutChange(first), first.survey, pods);
          return await this.execute(isFinal ? first : await this.assessAgain(first));
        } finally {
          await this.release();
        }
      },
    };
  }

  async release(): Promise<void> {
    this.runCase.close();
    await this.lock?.release();
    this.lock = null;
  }

  /** Returns the hosts that cannot be reached. */
  private async lockReachable(known: readonly HostError[] = []): Promise<HostError[]> {
    if (this.options.isLocked === true) return [];
    const hosts = this.options.hosts.filter(({ name }) => !known.some(({ host }) => host === name));
    const { found, missing } = await onReachable(hosts, async (host): Promise<Host> => (await checkHost(host), host));
    this.lock = await lockHosts(found, `${operatorName()}, recover run`);
    this.runCase.reload();
    return [...known, ...missing];
  }

  private async assess(missing: readonly HostError[]): Promise<Assessment> {
    await this.followRecord();
    const { options, runCase } = this;
    if (runCase.journal.isUndoing)
      throw new PartialError(
        `the undo of the run in ${runCase.directory} was interrupted`,
        'Finish it first. If the cluster has been repaired in another way since, add --case <new directory> instead',
        {
          next: [undoRunCommand(runCase.directory)],
        },
      );
    const survey = await surveyHosts(options, missing, {
      meanwhile: (host) => readAhead(host, runCase, options),
      isRebuilt: async () => runCase.journal.rebuild !== null,
    });
    const chosen = await this.choose(survey);
    const { journal } = this.runCase;
    const { pick, forecast, course: decided } = withFirstLoss(chosen, this.runCase);
    const notices = [...this.notices, ...describeOldRun(journal, new Date())];
    const course = { ...decided, risks: [...notices, ...decided.risks, ...forecast.warnings] };
    const preview = { ...previewCourse({ course, forecast }, survey, journal, options), startedAt: this.startedAt };
    return { survey, course, pick, forecast, preview };
  }

  /** Another operator may have begun or continued the run. A caller that holds the lock begins one of its own. */
  private async followRecord(): Promise<void> {
    const { hosts, names = {}, caseDir, isLocked } = this.options;
    if (this.record === null || isLocked === true) return;
    this.runCase.close();
    const recorded = await adoptRecordedRun(this.record, { hosts, names }, caseDir, 'open');
    this.runCase = new RunCase(recorded ?? caseDir ?? unusedCase(hosts));
  }

  private async choose(survey: Survey): Promise<Chosen> {
    const { options, backup } = this;
    await dropUnappliedRebuilds(this.runCase, survey);
    await dropOutdatedRejoins(this.runCase, survey);
    this.leaveCase(await whyRebuildIsGone(this.runCase, survey, options));
    refuseOtherSnapshot(this.runCase.journal, backup.snapshot, options.repo);
    const chosen = await chooseCourse({ survey, runCase: this.runCase, options, ...backup });
    return this.leaveCase(whyClusterIsAnother(this.runCase.journal, chosen.course)) ? this.choose(survey) : chosen;
  }

  /** Begins a new case if there is a reason to. The old one stays as it is, because a disk may only be unmounted. */
  private leaveCase(reason: string | null): boolean {
    if (reason === null) return false;
    const problem = `unfinished run in ${this.runCase.directory} cannot be continued, because ${reason}`;
    if (this.options.caseDir !== undefined)
      throw new UsageError(
        `the ${problem}`,
        'Check that the data disks are mounted. For a new incident, name a new directory with --case',
      );
    this.notices.push(`The ${problem}. This is a new run. If a data disk is only unmounted, mount it first.`);
    this.runCase.close();
    this.runCase = new RunCase(unusedCase(this.options.hosts));
    return true;
  }

  /** Anything may have happened while the operator read the preview, including another operator's run. */
  private async assessAgain(first: Assessment): Promise<Assessment> {
    const now = await this.assess(await this.lockReachable(first.survey.missing));
    const outline = ({ preview, course }: Assessment): string =>
      JSON.stringify([
        preview.situation,
        preview.confirm,
        // The log of a busy leader cannot always be read. A doubt is then stated, and the data is kept either way.
        preview.source === null ? preview.loss.verdict === 'certain' : preview.loss.verdict,
        course.replay?.report.to,
        course.salvage,
        preview.hosts.map(({ action }) => action),
      ]);
    if (outline(now) === outline(first)) return now;
    throw hostsChanged(now.course);
  }

  private async execute({ survey, course, pick, forecast, preview }: Assessment): Promise<RunReport> {
    if (forecast.obstacles[0] !== undefined) throw forecast.obstacles[0];
    const { runCase, options } = this;
    runCase.open();
    const { journal } = runCase;
    const runId = journal.isOpen ? journal.all('confirmed')[0]?.runId : undefined;
    journal.note({
      event: 'confirmed',
      runId: runId ?? newRunId(),
      by: operatorName(),
      preview,
      targets: options.hosts.map(({ target }) => target),
      hints: options.hints,
      names: options.names,
      replace: options.replace ?? [],
      snapshot: this.backup.snapshot && identifySnapshot(this.backup.snapshot),
      repo: options.repo,
      dropped: [...runCase.dropped],
      running: names(survey.hosts.filter(({ isRunning }) => isRunning)),
    });
    this.isBegun = true;
    const publish = publisherOf(this.record, () => journal);
    const steps = new Steps(runCase, options, this.lock, publish);
    try {
      const [source] = hostsWith(course, 'recover', 'restore');
      if (source !== undefined) await rebuildCluster(steps, { survey, course, pick }, source);
      const health = await growCluster(steps, course);
      const pods = await awaitReadyPods(survey, true);
      const state = judgeOutcome(health, preview.voters.wanted);
      if (state === 'done') {
        journal.note({ event: 'done' });
        runCase.promisesNoLoss = false;
      }
      await publish();
      const report = withPodStates(incidentReport(journal, state, health), survey, pods);
      await keepReport(report, options.tool);
      return report;
    } catch (error) {
      this.serversNow = await observeServers(course);
      await publish().catch(() => {});
      // The report must not hide the error, which may be a full disk on this machine.
      if (journal.isOpen) await keepReport(incidentReport(journal, 'partial', null), options.tool).catch(() => {});
      throw error;
    }
  }
}

function hostsChanged({ summary }: Course): DriftError {
  return new DriftError(
    'hosts-changed',
    `the hosts have changed since the preview. ${summary}`,
    'Nothing was changed. Run the command without --execute and --confirm to see the new preview',
  );
}

/** Names what the hosts keep of this incident. The time comes first, so that a listing shows the order. */
function newRunId(): string {
  const time = new Date().toISOString().replaceAll(/[-:]|\..*/g, '');
  return `${time}Z-${crypto.randomBytes(2).toString('hex')}`;
}

function withoutChange({ preview, course }: Assessment): RunReport {
  return {
    ...preview,
    state: course.situation === 'healthy' ? judgeOutcome(course.health, preview.voters.wanted) : 'partial',
  };
}

/** Asks each host, because a step that failed may have stopped or started its server. */
async function observeServers({ hosts }: Course): Promise<NonNullable<RunReport['serversNow']>> {
  return Promise.all(
    hosts.map(async ({ host: { name, server } }) => {
      const isRunning = await Promise.race([
        server.service.isRunning().catch(() => null),
        delay(OBSERVE_MS, null, { ref: false }),
      ]);
      const units = isRunning === false ? await server.service.listStopped?.().catch(() => []) : [];
      return { host: name, isRunning, stoppedUnits: units ?? [] };
    }),
  );
}
