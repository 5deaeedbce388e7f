// A restore drill on the operator's spare hosts, pods or containers.
import { CheckFailedError, InspectorError, OvertakenError, RefusedError } from '../../../errors.ts';
import { resultOrError, unlessFailed } from '../../../live/failures.ts';
import { withConnection } from '../../../live/with-connection.ts';
import type { CutRecord } from '../../../model/cut-record.ts';
import type { FollowUp } from '../../../model/drill-record.ts';
import { counted, showList } from '../../../model/measure-words.ts';
import type { RestorePlan } from '../../../model/restore-plan.ts';
import type { RunReport } from '../../../model/run-report.ts';
import { Change } from '../../../operations/change/change.ts';
import { identifyServers } from '../../../operations/observe/probes.ts';
import { withOperatorChecks } from '../../../operations/rehearse/operator-checks.ts';
import { stopTogether } from '../../../operations/restart/stop-together.ts';
import { operatorName } from '../../../operations/steps/operator.ts';
import { setDataAside } from '../../../sites/data.ts';
import { listData } from '../../../sites/data/listing.ts';
import { markCopy } from '../../../sites/data/drill-copy.ts';
import { HostError } from '../../../sites/host.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { settleAll } from '../../../system/parallel.ts';
import { untilAborted } from '../../../system/wait.ts';
import { listRunEvents } from '../../recover/report/statement.ts';
import type { PreparedRun } from '../../recover/run/run.ts';
import { RestoreAttempt, type RestoreResult } from './attempt.ts';
import { refuseBackup } from './backup-fit.ts';
import { type CurrentDrill, findRemains, firstChangeId, removeRemains, stopOwnCopy } from './clean-up.ts';
import { refuseOpenCut, requestCut } from './containment.ts';
import { describeReached, type Download } from './download.ts';
import { explainFailure } from './explain-failure.ts';
import { findTargets, type Located, type Planned, planRestore, prepareRecovery } from './plan.ts';
import { CHECK_MS, type RestoreRequest, type Targets } from './request.ts';
import { describeSpare, recordSpare } from './spares.ts';

const CUT_CHECK = 'the copy is cut off';
const CLEAN_CHECK = 'the copy is deleted';
const ASK_MS = 10_000;

export interface RestoreCalls {
  readonly lastFollowUps: readonly FollowUp[];
  /** Is called before the first change, and throws unless the operator agrees. Returns whether it had to ask. */
  readonly confirm: (plan: RestorePlan) => Promise<boolean>;
  /** Says whether the targets hold something of a drill now. */
  readonly onRemains: (areLeft: boolean) => void;
}

/** @throws {InspectorError} If the drill cannot begin. After that, whatever goes wrong is in the result. */
export async function restoreOnTargets(
  request: RestoreRequest,
  targets: Targets,
  calls: RestoreCalls,
): Promise<RestoreResult> {
  const { onWait: progress, onWarning: warn } = request;
  const { hosts } = targets;
  const change = await Change.begin({ command: 'drill run', kind: 'drill', hosts, lock: 'required', progress, warn });
  try {
    return await new TargetDrill(request, await findTargets(targets), change, calls).run();
  } finally {
    await change.release();
  }
}

class TargetDrill {
  /** Set as soon as the cut may be there. */
  private record: CutRecord | null = null;
  /** The recovery, if it was prepared while the probe waited. */
  private prepared: PreparedRun | null = null;

  constructor(
    private readonly request: RestoreRequest,
    private targets: Located,
    private readonly change: Change,
    private readonly calls: RestoreCalls,
  ) {}

  async run(): Promise<RestoreResult> {
    const { request, calls } = this;
    let planned = await untilAborted(planRestore(request, this.targets), request.signal);
    if (planned.obstacles[0] !== undefined) throw planned.obstacles[0];
    const isAsked = await calls.confirm(planned.plan);
    const { remains } = planned;
    if (remains !== null) {
      request.onPhase('clean up after the unfinished drill');
      await this.removeCopy();
    }
    // Anything may have happened while the operator read the plan.
    if (remains !== null || isAsked) planned = await planRestore(request, this.targets);
    if (planned.obstacles[0] !== undefined) throw planned.obstacles[0];

    const { plan, spares } = planned;
    const attempt = await RestoreAttempt.begin(request, plan.place);
    attempt.product = plan.product;
    attempt.hosts = spares.map((spare) => ({
      host: spare.host.name,
      member: null,
      address: null,
      dataDir: spare.host.dataDir,
      version: spare.release,
      found: describeSpare(spare),
      role: 'target',
    }));
    await attempt.measure(async (backup) => {
      const { recorder } = attempt;
      await recorder.phase('cut off', () => this.cutOff(attempt, planned, backup));
      await recorder.phase('restore', () => this.recover(attempt, backup));
      await recorder.phase('check', () => this.check(attempt));
    });
    await this.dropPrepared();
    if (this.record !== null) await this.cleanUp(attempt, this.record);
    return attempt.end(calls.lastFollowUps);
  }

  private async cutOff(attempt: RestoreAttempt, { spares, plan }: Planned, backup: Download): Promise<void> {
    const { recorder, restore, runId } = attempt;
    const { request } = this;
    const { servers, cut } = this.targets;
    const { gate } = this.change;
    const [[unfit], recorded] = await Promise.all([
      refuseBackup(spares, backup.snapshot),
      settleAll(spares.map(recordSpare)),
    ]);
    if (unfit !== undefined) throw unfit;
    const wanted = requestCut(request, servers);
    const record: CutRecord = {
      format: 1,
      runId,
      operator: operatorName(),
      startedAt: recorder.startedAt.toISOString(),
      spares: recorded,
    };
    request.signal.throwIfAborted();
    await gate.confirmLock();
    this.record = record;
    this.calls.onRemains(true);
    await cut.impose(servers, wanted, JSON.stringify(record));
    const occupied = servers.filter(({ host }) =>
      record.spares.some((each) => each.host === host.name && each.hadFiles),
    );
    let preparing: Promise<PreparedRun | null> | null = null;
    // Preparing only reads, and is repeated if it fails here.
    const onIdle = (): void => {
      if (occupied.length === 0) preparing = this.prepare(attempt, backup, true).catch(() => null);
    };
    const { isProven, detail, exceptions } = await cut.probe(servers, wanted, onIdle).finally(async () => {
      this.prepared = await preparing;
    });
    if (!isProven) await this.dropPrepared();
    restore.cut = { isProven, detail, allowed: isProven ? [...new Set([...plan.cut.allowed, ...exceptions])] : [] };
    recorder.check(CUT_CHECK, isProven || null, detail);
    const refusal = isProven ? null : refuseOpenCut(servers, request, detail);
    if (refusal !== null) throw refusal;

    await stopTogether(occupied, gate, this.targets.access);
    await settleAll(
      occupied.map(({ host, data }) => gate.overwrite(host.name, () => setDataAside(data, firstChangeId(runId)))),
    );
  }

  private prepare({ recorder, runId }: RestoreAttempt, backup: Download, isCutOff: boolean): Promise<PreparedRun> {
    const { request } = this;
    return prepareRecovery(request, this.targets, backup, {
      runId,
      isCutOff,
      within: this.change,
      // An interruption takes effect before the next step, or while a step waits.
      onEvent: (event) => {
        if (event.endedAt === null) request.signal.throwIfAborted();
        else recorder.events.push(...listRunEvents([event]));
        request.onEvent?.(event);
      },
      onWait: (text) => {
        request.signal.throwIfAborted();
        request.onWait?.(text);
      },
    });
  }

  private async dropPrepared(): Promise<void> {
    await this.prepared?.release();
    this.prepared = null;
  }

  private async recover(attempt: RestoreAttempt, backup: Download): Promise<void> {
    const { restore } = attempt;
    const prepared = this.prepared ?? (await this.prepare(attempt, backup, restore.cut?.isProven === true));
    restore.reached = describeReached(backup, prepared.replay);
    const report = await prepared.execute().catch(async (error: unknown) => {
      const isOfServer =
        error instanceof InspectorError && !(error instanceof RefusedError || error instanceof HostError);
      if (!isOfServer || error instanceof OvertakenError || this.request.signal.aborted) throw error;
      throw await explainFailure(error, this.targets.servers, (text) => this.request.onWarning?.(text));
    });
    const { healthy, wanted } = report.voters;
    if (report.state !== 'done')
      throw new CheckFailedError(`the restore ended with ${healthy} of ${wanted} voters`, '');
    noteRecovery(attempt, report, backup);
  }

  private async check(attempt: RestoreAttempt): Promise<void> {
    const { source, signal } = this.request;
    const { servers, access, cut } = await this.findServers();
    const counting = withConnection(access.open(servers), async (cluster) => cluster.contents?.({ timeoutMs: ASK_MS }));
    // The volume of a running container may be open for reading only.
    const marking = servers.map(({ data }) =>
      unlessFailed(listData(data).then((listing) => markCopy(listing, attempt.runId))),
    );
    const [seen, contents, escape = null] = await Promise.all([
      identifyServers(servers, access),
      unlessFailed(counting),
      attempt.restore.cut?.isProven === true ? cut.findEscape?.(servers) : null,
      ...marking,
    ]);
    if (escape !== null) {
      attempt.restore.cut = { isProven: false, detail: escape, allowed: [] };
      attempt.recorder.check('the cut applies to the running servers', null, escape);
      const refusal = refuseOpenCut(servers, this.request, escape);
      if (refusal !== null) throw refusal;
    }
    attempt.restore.keys = contents?.keys ?? null;
    attempt.hosts = attempt.hosts.map((row) => {
      const { state, identity } = seen.find(({ name }) => name === row.host) ?? {};
      return {
        ...row,
        member: state?.name ?? null,
        address: identity?.address ?? null,
        version: state?.version ?? null,
      };
    });
    let havePassed = true;
    const target = { product: (servers[0] as HostServer).product, connection: await access.connection(servers) };
    if (source.file.checks.length > 0)
      await withOperatorChecks(target, async (runCheck) => {
        for (const command of source.file.checks) {
          // A check may write, and must not reach a cluster that has taken the place of the copy.
          await this.change.gate.confirmLock();
          const result = await runCheck(command, { timeoutMs: CHECK_MS, signal });
          signal.throwIfAborted();
          attempt.addOwnCheck(command, result);
          havePassed &&= result.ok === true;
        }
      });
    if (havePassed) attempt.passedAtMs = attempt.recorder.nowMs();
  }

  private async cleanUp({ recorder, restore }: RestoreAttempt, record: CutRecord): Promise<void> {
    const hasCut = restore.cut?.isProven === true;
    const failure = await resultOrError(recorder.phase('clean up', () => this.removeCopy({ record, hasCut })));
    if (failure instanceof OvertakenError) {
      // Its checks may have run against the other command's cluster, so the drill has no verdict.
      this.calls.onRemains(false);
      throw failure;
    }
    const names = showList(restore.place.names);
    const detail =
      failure instanceof InspectorError
        ? `the copy may still be on ${names}: ${failure.message}`
        : `the copy was deleted from ${names}, and the cut was lifted`;
    restore.cleanUp = { isDone: !(failure instanceof InspectorError), detail };
    recorder.check(CLEAN_CHECK, restore.cleanUp.isDone, detail);
  }

  /** @param own Set if this command has made the copy, and has held the lock since. */
  private async removeCopy(own?: CurrentDrill): Promise<void> {
    const { gate } = this.change;
    this.calls.onRemains(true);
    await gate.confirmLock();
    const targets = await this.findServers();
    const remains = await findRemains(targets, own).catch(async (error: unknown) => {
      // A copy that has lost its cut must not go on running.
      if (own !== undefined && error instanceof RefusedError) await stopOwnCopy(targets, own.record, gate);
      throw error;
    });
    const findServers = async () => (await this.findServers()).servers;
    if (remains !== null)
      await removeRemains(remains, targets, gate, findServers, (text) => this.request.onWarning?.(text));
    this.calls.onRemains(false);
  }

  /** A recovery and its undo change the settings. */
  private async findServers(): Promise<Located> {
    return (this.targets = await findTargets(this.targets));
  }
}

function noteRecovery({ recorder, notTested }: RestoreAttempt, { voters, events }: RunReport, { snapshot }: Download) {
  const verified = events.findLast(({ step }) => step === 'verify');
  recorder.check('the restored server serves the backup', true, verified?.detail ?? '');
  recorder.check('the cluster is at full strength', true, `${voters.healthy} of ${voters.wanted} voters are healthy`);
  const original = snapshot.confState?.voters.length ?? 0;
  if (original > voters.wanted)
    notTested.push(`The copy had ${counted(voters.wanted, 'voter')}, and the cluster of the backup had ${original}.`);
}
