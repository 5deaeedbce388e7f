import crypto from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { judgeOutcome, type StatedLoss, worstLoss } from '../../../cluster/verdicts.ts';
import { provenCluster } from '../../../cluster/view.ts';
import { DriftError, type InspectorError, PartialError, UsageError } from '../../../errors.ts';
import { checkHost, type Host, type HostError } from '../../../sites/host.ts';
import { placesBeside } from '../../../sites/record-places.ts';
import { Change } from '../../../operations/change/change.ts';
import { NO_RECORDS, readRecords } from '../../../operations/change/records.ts';
import type { RunReport } from '../../../model/run-report.ts';
import { caseDirectories } from '../../../operations/install/case/case-files.ts';
import type { Replay } from '../../../operations/replay/plan.ts';
import { operatorName } from '../../../operations/steps/operator.ts';
import { openBackup } from './backup.ts';
import { describeReturnedVoters } from './block-voters.ts';
import { beginSourceCheck, describeOpenCheck, type RunningCheck } from './check-source.ts';
import { type Chosen, chooseCourse } from './choose.ts';
import { type Course, hostsWith, names } from './course.ts';
import { besideFirstChecks, readAhead } from './disks.ts';
import {
  describeOldRun,
  dropOutdatedRejoins,
  dropUnappliedRebuilds,
  identifySnapshot,
  refuseOtherSnapshot,
  wasFinishedByOthers,
  whyClusterIsAnother,
  whyRebuildIsGone,
} from './earlier-run.ts';
import { withFirstLoss } from './first-loss.ts';
import { listRecordedRevisions } from './known-revisions.ts';
import { findLeftDrill, NO_DRILL } from './left-drill.ts';
import { growCluster } from './grow.ts';
import { refuseOldRun } from './old-case.ts';
import { awaitReadyPods, withPodStates } from './on-orchestrator.ts';
import type { RunBackup, RunOptions } from './options.ts';
import { rebuildCluster } from './rebuild.ts';
import { incidentReport, keepReport, previewCourse, readIncident } from './report.ts';
import { recordInRepository } from './restored-backup.ts';
import { checkRunJournal, chooseCase, RunCase, undoRunCommand, unusedCase } from './run-case.ts';
import { findUnrecordedRebuild, followRecord } from './follow-record.ts';
import { claimCluster, deferConflict, describeOtherChanges, endEarlierClaim } from './other-changes.ts';
import { describeLeftRewind, judgeRepetition, refuseOtherTarget } from './rewind.ts';
import { describeRun } from './shared-case.ts';
import { Steps } from './steps.ts';
import { onReachable, type Survey, type SurveyedHost, surveyHosts } from './survey.ts';
import { isRewind, targetOf } from './target.ts';
import { continuesRestore, describeUnfetched, mayChangeCourse } from './unfetched-backup.ts';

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
  /** The id that the cluster has now. It confirms the run as well as the id from before a rebuild does. */
  readonly presentId: string | null;
  /** The log that a restore applies. */
  readonly replay: Replay | undefined;
  /** Whether it goes on with a rebuild that an earlier run has begun in this case, and so gives up nothing new. */
  readonly continuesRebuild: boolean;
  /**
   * Carries out the preview, and releases the locks. The result is `partial` if voters are still missing.
   * @throws {DriftError} `hosts-changed`, if the preview no longer holds, and the cluster is not healthy.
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
 * Surveys the hosts and chooses what to do. Nothing on a host changes until `execute` is called. Of the hosts that do
 * not serve, the data that is needed is copied into the case.
 * @throws {HostError} If a host answers and cannot be used.
 */
export async function prepareRun(options: RunOptions): Promise<PreparedRun> {
  const replacesAll = options.hosts.every(({ name }) => options.replace?.includes(name));
  if (options.isRepoOptional !== true || replacesAll) return prepareWith(options);
  return prepareWith({ ...options, isRepoUnfetched: true }).catch((error: unknown) => {
    if (!(error instanceof BackupNeeded)) throw error;
    // The disks are read again, because only whole copies can be compared with a backup.
    return prepareWith(options);
  });
}

/** Ends a preparation that was begun without the backup. */
class BackupNeeded extends Error {}

async function prepareWith(options: RunOptions): Promise<PreparedRun> {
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
  private readonly notices = new Set<string>();
  private change: Change | null = null;
  private backup: RunBackup = { snapshot: null };
  private records = NO_RECORDS;
  private earlierLoss: StatedLoss | null = null;
  private leftDrill = NO_DRILL;
  /** The notice of a rewind that this run does not carry out. Its last screen repeats it. */
  private leftRewind: string[] = [];
  private isPrepared = false;
  private isBegun = false;
  private serversNow: RunReport['serversNow'];
  private readonly startedAt = new Date().toISOString();

  constructor(private readonly options: RunOptions) {
    this.runCase = new RunCase(options.caseDir ?? chooseCase(options.hosts));
    const damaged = options.caseDir === undefined ? caseDirectories().flatMap(checkRunJournal) : [];
    for (const { message } of damaged) options.onWarning?.(message);
  }

  async prepare(): Promise<PreparedRun> {
    const { isConfirmed = false, within } = this.options;
    this.backup = await openBackup(this.options);
    const isFinal = isConfirmed || within !== undefined;
    const first = await this.assess(isFinal ? await this.lockReachable() : []);
    this.isPrepared = true;
    const hasWork = this.hasWork(first.course);
    const isRebuild = first.course.source !== null;
    const begun = this.runCase.journal.rebuild;
    const isHealthy = !hasWork && first.course.situation === 'healthy';
    const pods = isHealthy ? await awaitReadyPods(first.survey, false) : undefined;
    if (isConfirmed && isRebuild && this.runCase.promisesNoLoss && !isRewind(this.options))
      throw hostsChanged(first.course);
    if (!isFinal && hasWork) this.runCase.promisesNoLoss = !isRebuild;
    // The case stays free while the operator reads the preview.
    if (!isFinal) this.runCase.close();
    return {
      preview: withPodStates(first.preview, first.survey, pods),
      conflict: first.course.conflict,
      obstacles: first.forecast.obstacles,
      hasWork,
      presentId: first.preview.rewind === undefined || begun !== null ? first.course.clusterId : null,
      replay: first.course.replay,
      continuesRebuild: isRebuild && begun !== null && begun.stage !== 'verified',
      release: () => this.release(),
      soFar: () =>
        this.isBegun ? { ...incidentReport(this.runCase.journal, 'partial', null), serversNow: this.serversNow } : null,
      execute: async () => {
        try {
          if (first.course.conflict !== null) throw first.course.conflict;
          if (!hasWork) return withPodStates(withoutChange(first), first.survey, pods);
          const final = isFinal ? first : await this.assessAgain(first, await this.lockReachable(first.survey.missing));
          if (!this.hasWork(final.course))
            return withPodStates(withoutChange(final), final.survey, await awaitReadyPods(final.survey, false));
          return await (this.leftDrill.clear === null ? this.execute(final) : this.executeAfterDrill(final));
        } finally {
          await this.release();
        }
      },
    };
  }

  async release(): Promise<void> {
    this.runCase.close();
    const { change } = this;
    this.change = null;
    await change?.release();
  }

  private hasWork(course: Course): boolean {
    const isIdle = !changesHosts(course) && this.leftDrill.clear === null;
    return course.conflict === null && (!isIdle || this.runCase.journal.isOpen);
  }

  /** Returns the hosts that cannot be reached. */
  private async lockReachable(known: readonly HostError[] = []): Promise<HostError[]> {
    const { within, onWait: progress, onWarning: warn } = this.options;
    if (within !== undefined) return [];
    const hosts = this.options.hosts.filter(({ name }) => !known.some(({ host }) => host === name));
    const { found, missing } = await onReachable(hosts, async (host): Promise<Host> => (await checkHost(host), host));
    const request = { command: 'recover run', kind: 'recovery', lock: 'strict' } as const;
    this.change = await Change.begin({ ...request, hosts: found, progress, warn });
    this.runCase.reload();
    return [...known, ...missing];
  }

  private async assess(missing: readonly HostError[]): Promise<Assessment> {
    const { options } = this;
    const seen = await surveyHosts(options, missing, {
      meanwhile: (host) => readAhead(host, this.runCase, options),
      isRebuilt: async (hosts) => {
        [this.leftDrill] = await Promise.all([findLeftDrill(hosts, options), this.followRecord(hosts)]);
        return this.runCase.journal.rebuild !== null;
      },
    });
    const survey = { ...seen, hosts: seen.hosts.map(this.leftDrill.afterwards) };
    const isLocked = this.change !== null;
    const [chosen, others] = await Promise.all([
      this.choose(survey),
      describeOtherChanges(this.records, survey, options, isLocked),
    ]);
    const { journal } = this.runCase;
    const { forecast, course: decided } = withFirstLoss(chosen, this.runCase);
    this.earlierLoss ??= await findUnrecordedRebuild(decided, journal, this.records);
    const notices = [
      ...this.leftDrill.notices,
      ...others.notices,
      ...this.notices,
      ...describeOldRun(journal, new Date()),
    ];
    const recordedRevisions = listRecordedRevisions(survey.hosts, journal, this.records);
    const risks = [
      ...notices,
      ...(journal.rebuild === null ? describeUnfetched(this.backup, decided) : []),
      ...decided.risks,
      ...forecast.warnings,
    ];
    const course = {
      ...decided,
      recordedRevisions,
      risks,
      ...(others.isRunning && { conflict: deferConflict(decided) }),
    };
    const drafted = {
      ...previewCourse({ course, forecast }, survey, journal, options),
      ...describeOpenCheck(journal, survey),
      ...(this.leftDrill.clear !== null && { clearsDrill: true as const }),
      startedAt: this.startedAt,
    };
    const { confirm, discarded } = judgeRepetition(drafted, journal, this.records);
    const extend = <T extends StatedLoss>(loss: T): T => ({ ...loss, lines: [...loss.lines, ...discarded] });
    const preview = withEarlierLoss({ ...drafted, confirm, loss: extend(drafted.loss) }, this.earlierLoss);
    return { ...chosen, survey, course: { ...course, loss: extend(course.loss) }, preview };
  }

  /** Another operator may have begun, continued or finished the run. */
  private async followRecord(hosts: readonly SurveyedHost[]): Promise<void> {
    const { options } = this;
    if (options.drill !== undefined) return;
    this.records = await readRecords(await placesBeside(hosts.map(({ server }) => server)));
    if (options.within === undefined) {
      this.runCase.close();
      const followed = followRecord(this.records, this.runCase.journal, options);
      if (followed.directory !== undefined) this.useCase(followed.directory);
      if (followed.isOvertaken) this.runCase.abandon();
      for (const notice of followed.notices) this.notices.add(notice);
      this.earlierLoss = followed.earlierLoss;
    }
    const { journal, directory } = this.runCase;
    if (journal.isUndoing && journal.all('undoing').at(-1)?.isDataBack === true) {
      // The old data may be the reason why a server does not start, so its start cannot be demanded first.
      this.runCase.abandon();
      this.notices.add(
        `The undo in ${directory} has put all data back, and has not started every server. This is a new run.`,
      );
    } else if (journal.isUndoing)
      throw new PartialError(
        `the undo of the run in ${directory} was interrupted`,
        'Finish it first. If the cluster has been repaired in another way since, add --case <new directory> instead',
        { next: [undoRunCommand(directory)] },
      );
  }

  private async choose(survey: Survey): Promise<Chosen> {
    const { options, backup } = this;
    refuseOldRun(this.runCase.journal);
    await dropUnappliedRebuilds(this.runCase, survey);
    await dropOutdatedRejoins(this.runCase, survey);
    this.leaveCase(await whyRebuildIsGone(this.runCase, survey, options));
    const leftRewind = describeLeftRewind(this.runCase.journal, options);
    if (leftRewind !== null) {
      this.leftRewind = [leftRewind];
      this.notices.add(leftRewind);
      this.runCase.abandon();
    }
    refuseOtherTarget(this.runCase.journal, options);
    refuseOtherSnapshot(this.runCase.journal, backup.snapshot, options.repo);
    const { journal } = this.runCase;
    const mayFetch = options.isRepoUnfetched === true && !this.isPrepared;
    if (mayFetch && continuesRestore(journal, options.repo)) throw new BackupNeeded();
    const chosen = await besideFirstChecks(this.runCase, () =>
      chooseCourse({ survey, runCase: this.runCase, options, ...backup }),
    );
    const isLeft = wasFinishedByOthers(journal, chosen.course)
      ? this.closeCase()
      : this.leaveCase(whyClusterIsAnother(journal, chosen.course));
    if (isLeft) return this.choose(survey);
    if (mayFetch && journal.rebuild === null && mayChangeCourse(backup, chosen.course, chosen.pick))
      throw new BackupNeeded();
    return chosen;
  }

  private closeCase(): true {
    const { runCase, options } = this;
    this.notices.add(
      `The unfinished run in ${runCase.directory} is closed, because its cluster has got all its members since. This is a new run.`,
    );
    if (options.caseDir === undefined) this.useCase(unusedCase(options.hosts));
    else runCase.abandon();
    return true;
  }

  private useCase(directory: string): void {
    this.runCase.close();
    this.runCase = new RunCase(directory);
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
    this.notices.add(`The ${problem}. This is a new run. If a data disk is only unmounted, mount it first.`);
    this.useCase(unusedCase(this.options.hosts));
    return true;
  }

  /**
   * Anything may have happened while the operator read the preview, including another operator's run. A cluster that
   * has become healthy has reached the goal, and a server that has come back by itself only saves a step.
   */
  private async assessAgain(first: Assessment, missing: readonly HostError[]): Promise<Assessment> {
    const now = await this.assess(missing);
    if (now.course.situation === 'healthy' && now.course.hosts.every(({ action }) => action === 'keep')) return now;
    const outline = ({ preview, course }: Assessment): string =>
      JSON.stringify([
        preview.situation,
        preview.confirm,
        // The log of a busy leader cannot always be read. A doubt is then stated, and the data is kept either way.
        preview.source === null ? preview.loss.verdict === 'certain' : preview.loss.verdict,
        course.replay?.report.to,
        course.salvage,
        preview.hosts.length,
      ]);
    const isAgreed = now.preview.hosts.every(({ action }, at) => {
      const agreed = first.preview.hosts[at]?.action;
      return (
        action === agreed || (['keep', 'start', 'wait'].includes(action) && (agreed === 'start' || agreed === 'wait'))
      );
    });
    if (isAgreed && outline(now) === outline(first)) return now;
    throw hostsChanged(now.course);
  }

  /** Behind the cut of a drill, no host could see whether its join settings lead to another cluster. */
  private async executeAfterDrill(first: Assessment): Promise<RunReport> {
    if (first.forecast.obstacles[0] !== undefined) throw first.forecast.obstacles[0];
    for (const notice of this.leftDrill.notices) this.notices.add(notice);
    await this.leftDrill.clear?.((this.change as Change).gate);
    return { ...(await this.execute(await this.assessAgain(first, first.survey.missing))), changed: true };
  }

  private async execute({ survey, course, pick, forecast, preview, checkJoins }: Assessment): Promise<RunReport> {
    if (forecast.obstacles[0] !== undefined) throw forecast.obstacles[0];
    const { runCase, options } = this;
    const change = (options.within ?? this.change) as Change;
    change.heed(this.records);
    if (options.within === undefined) await claimCluster(change, survey, course, options.access);
    runCase.open();
    const { journal } = runCase;
    const runId = journal.isOpen ? journal.all('confirmed')[0]?.runId : undefined;
    journal.note({
      event: 'confirmed',
      runId: runId ?? options.drill?.runId ?? newRunId(),
      by: operatorName(),
      generation: change.generationAfter(this.records),
      preview,
      targets: options.hosts.map(({ target }) => target),
      hints: options.hints,
      names: options.names,
      keep: options.keep,
      replace: options.replace ?? [],
      snapshot: this.backup.snapshot && identifySnapshot(this.backup.snapshot),
      repo: options.repo,
      hasIdentity: options.identity !== undefined,
      target: targetOf(options),
      dropped: [...runCase.dropped],
      earlierLoss: this.earlierLoss ?? undefined,
      running: names(survey.hosts.filter(({ isRunning }) => isRunning)),
    });
    this.isBegun = true;
    const members = survey.hosts.flatMap((host) => provenCluster(host)?.list.members.map(({ id }) => id) ?? []);
    const record = change.record(this.records, describeRun(journal, [...new Set(members)]));
    const steps = new Steps(runCase, options, change.gate, checkJoins, () => record.write());
    let checking: RunningCheck | undefined;
    try {
      const [source] = hostsWith(course, 'recover', 'restore');
      if (source !== undefined) await rebuildCluster(steps, { survey, course, pick }, source);
      checking = beginSourceCheck(steps, survey);
      const health = await growCluster(steps, course);
      const [pods, returned] = await Promise.all([
        awaitReadyPods(survey, true),
        describeReturnedVoters(course),
        endEarlierClaim(course, journal, options),
      ]);
      const strength = judgeOutcome(health, preview.voters.wanted);
      const { notes, sourceCheck, hasRepaired } = await checking.finish(strength === 'done');
      const state = sourceCheck === undefined ? strength : 'partial';
      const incident = withPodStates(incidentReport(journal, state, health), survey, pods);
      const risks = [...new Set([...this.leftRewind, ...returned, ...incident.risks, ...notes])];
      journal.note({ event: 'ended', healthy: incident.voters.healthy, risks, missingPods: incident.missingPods });
      if (state === 'done') {
        journal.note({ event: 'done' });
        runCase.promisesNoLoss = false;
      }
      await record.end(state !== 'done', true);
      const report = { ...(readIncident(journal) as RunReport), ...(sourceCheck && { sourceCheck }) };
      await keepReport(report, options.tool);
      await recordInRepository(this.backup, report, options);
      return { ...report, changed: hasRepaired === true || changesHosts(course) };
    } catch (error) {
      await checking?.cancel();
      this.serversNow = await observeServers(course);
      await record.end(true).catch(() => {});
      // The report must not hide the error, which may be a full disk on this machine.
      if (journal.isOpen) await keepReport(incidentReport(journal, 'partial', null), options.tool).catch(() => {});
      throw error;
    }
  }
}

function changesHosts({ hosts, blocks }: Course): boolean {
  return hosts.some(({ action }) => action !== 'keep') || (blocks?.uneven.length ?? 0) > 0;
}

/** A cluster that needs nothing loses nothing, so the doubt is then only a note. */
function withEarlierLoss(preview: RunReport, earlier: StatedLoss | null): RunReport {
  if (earlier === null) return preview;
  if (preview.situation === 'healthy') return { ...preview, risks: [...earlier.lines, ...preview.risks] };
  return { ...preview, loss: worstLoss([earlier, preview.loss]) };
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
    changed: false,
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
