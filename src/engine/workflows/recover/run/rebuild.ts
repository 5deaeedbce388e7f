import crypto from 'node:crypto';
import path from 'node:path';
import { CheckFailedError, DriftError, RefusedError } from '../../../errors.ts';
import { readHostAddresses } from '../../../hosts/addresses.ts';
import { installData } from '../../../hosts/data.ts';
import type { LiveCluster } from '../../../live/cluster.ts';
import { mayPass } from '../../../live/failures.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import { keptAlarmFindings } from '../../../model/kept-alarms.ts';
import { counted } from '../../../model/measure-words.ts';
import { type RecoveryPlan, shortPlanId } from '../../../model/plan.ts';
import { loadReaders } from '../../../products/index.ts';
import { removeTree } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { retry } from '../../../system/wait.ts';
import { prepareFirstMember, startServers } from '../../hosts/join.ts';
import { rehearse, type RehearseOptions } from '../../rehearsal/rehearse.ts';
import { rehearseSnapshot } from '../../rehearsal/rehearse-snapshot.ts';
import { alarmsCheck, guarded, verifyRecovery } from '../../rehearsal/verify.ts';
import { applyOnHost, buildAhead, type BuiltResult, resultOf } from '../apply/on-host.ts';
import { writeNewFile } from '../case/case-directory.ts';
import { newPlanFile } from '../case/case-files.ts';
import { keepResult, passedRehearsal, REHEARSAL_FILE, VERIFICATION_FILE } from '../case/case-results.ts';
import { keepEvidence } from '../pick/keep-evidence.ts';
import { planText } from '../plan/plan-file.ts';
import { type RestoreReport, restoreSnapshot } from '../restore/restore.ts';
import type { Course } from './course.ts';
import { type HostDisk, readDisks, settleAll } from './disks.ts';
import { describeLoss, type HostsPick, pickAmong, planRecovery } from './ranking.ts';
import type { Rebuild } from './journal.ts';
import { serversOf, serversOn } from './decide/judge.ts';
import { readRebuildPlan } from './old-members.ts';
import { checkOthers } from './old-voters.ts';
import type { RunOptions } from './options.ts';
import { undoRunCommand } from './run-case.ts';
import type { Steps } from './steps.ts';
import type { SurveyedHost } from './survey.ts';

const VERIFY_MS = 60_000;
/** For this long, an answer of the old voters is as good as a new one, which can take as long to get. */
const FRESH_MS = 2000;

/**
 * Makes a verified cluster of one on the source, from its own data or from a snapshot. It continues an interrupted
 * rebuild. The data of the other hosts is not touched, and their servers are left stopped.
 * @param pick The ranking that the operator confirmed, unless an interrupted rebuild is continued.
 */
export async function rebuildCluster(steps: Steps, course: Course, source: SurveyedHost, pick: HostsPick | null) {
  const { journal } = steps;
  const begun = journal.rebuild?.stage === 'verified' ? null : journal.rebuild;
  // A snapshot that cannot be restored must be noticed while everything still runs.
  const restored =
    begun === null && course.situation === 'restore' ? await buildRestored(steps, course, source, pick) : null;
  const isInPlace = begun?.stage === 'rebuilt';
  const hosts = course.hosts.map(({ host }) => host).filter((host) => host !== source || !isInPlace);
  await settleAll(hosts.map((host) => steps.stop(host)));

  let rebuild: Rebuild | null = begun ?? restored;
  if (restored !== null) journal.note({ event: 'rebuild', rebuild: restored, loss: course.loss });
  let built: BuiltResult | undefined;
  if (rebuild === null) ({ rebuild, built } = await prepareRecovery(steps, course, source, pick?.disks ?? []));
  const { from, changeId, memberId } = rebuild;
  const plan = await readRebuildPlan(steps.runCase.directory, rebuild);

  if (!isInPlace) {
    await steps.take(plan === null ? 'restore' : 'apply', source, async () => {
      const caseDir = steps.runCase.directory;
      const { data } = source.server;
      if (begun !== null && plan !== null) await checkOthers(plan, source, steps, 'begun');
      const beforeSwap =
        begun === null && plan !== null && checkMeanwhile(() => checkOthers(plan, source, steps, 'before'));
      const { keptIn } =
        plan === null
          ? await installData(data, changeId, path.join(caseDir, 'restored' in from ? from.restored : ''))
          : await applyOnHost(plan, data, {
              caseDir,
              changeId,
              built,
              progress: steps.options.progress,
              ...(beforeSwap && { beforeSwap }),
            });
      await prepareFirstMember(source.server, changeId, { memberId, authorityKey: steps.options.authorityKey });
      return keptIn === null ? `${data.dataDir} was empty` : `the original files are in ${keptIn}`;
    });
    journal.note({ event: 'rebuilt' });
  }

  journal.note({ event: 'starting' });
  await steps.take('start', source, async () => {
    await startServers([source.server], steps.startOptions);
    return 'a cluster of one';
  });
  steps.noteServing();
  await steps.take('verify', source, async () => {
    const cluster = await steps.options.access.open([source.server]);
    try {
      const checks = await (plan === null
        ? verifyRestore(cluster, 'revision' in from ? from.revision : null)
        : verifyPlan(cluster, plan, source, steps));
      return summariseChecks(checks, source, steps);
    } finally {
      await cluster.close();
    }
  });
  journal.note({ event: 'verified' });
}

/** Backs up the stopped hosts, plans from what they really hold, rehearses, and records the decision. */
async function prepareRecovery(
  steps: Steps,
  course: Course,
  source: SurveyedHost,
  previewed: readonly Pick<HostDisk, 'host'>[],
): Promise<{ rebuild: Rebuild; built: BuiltResult | undefined }> {
  const { runCase, options, journal } = steps;
  const disks: HostDisk[] = [];
  await settleAll(
    previewed.map(({ host }) =>
      steps.take('backup', host, async () => {
        const [disk] = (await readDisks([{ ...host, isRunning: false }], runCase, options)) as [HostDisk];
        disks.push(disk);
        return `copied to ${path.relative('.', disk.place?.directory ?? runCase.directory)}`;
      }),
    ),
  );
  const pick = pickAmong(previewed.flatMap(({ host }) => disks.filter((disk) => disk.host.name === host.name)));
  const stopped = describeLoss(pick);
  // Stopping a server touches its files, so the preview has the earlier time for the same log.
  const loss = stopped.lines[0] === course.loss.lines[0] ? course.loss : stopped;
  const isWorse = loss.verdict !== course.loss.verdict && loss.verdict !== 'none';
  if (pick.outcome.report.source !== source.name || isWorse)
    throw new DriftError(
      'hosts-changed',
      'the stopped servers hold other data than the preview showed',
      'The servers are stopped, and no data was changed. Run the command again to see the new preview',
    );

  let plan!: RecoveryPlan;
  const file = newPlanFile(runCase.directory);
  await steps.take('plan', null, async () => {
    plan = await planRecovery(pick, options);
    await checkOthers(plan, source, steps, 'before');
    return `plan ${shortPlanId(plan)} keeps the log of ${source.name} up to entry ${plan.keepTo}`;
  });
  keepEvidence(
    runCase.directory,
    pick.disks.map(({ evidence }) => evidence),
  );
  const copy = pick.disks.find(({ host }) => host.name === source.name)?.place?.directory;
  let built: BuiltResult | undefined;
  await steps.take('rehearse', null, async () => {
    if (options.rehearsal === undefined) return { skipped: 'it was turned off' };
    try {
      built = await buildAhead(plan, source.server.data, { caseDir: runCase.directory, progress: options.progress });
      return await rehearseOnCopy(plan, { ...options.rehearsal, dataDir: copy, result: built.directory }, steps);
    } catch (error) {
      removeTree(REAL_FILES, resultOf(source.server.data, runCase.directory));
      throw error;
    }
  });
  writeNewFile(file, planText(plan));
  const rebuild = {
    host: source.name,
    changeId: journal.nextChangeId(),
    from: { plan: path.basename(file) },
    memberId: plan.outcome.memberId,
    former: { ids: plan.cluster.members.map(({ id }) => id), lastIndex: plan.keepTo },
    isKubernetes: plan.kubernetes !== undefined,
  };
  journal.note({ event: 'rebuild', rebuild, loss });
  return { rebuild, built };
}

/**
 * Begins a check at once, so that the wait for silent hosts overlaps with other work. The returned function awaits its
 * result, and repeats it if that is no longer fresh.
 */
export function checkMeanwhile(check: () => Promise<void>, freshMs = FRESH_MS): () => Promise<void> {
  const ended = check().then(() => performance.now());
  ended.catch(() => {});
  return async () => {
    const endedAt = await ended;
    if (performance.now() - endedAt >= freshMs) await check();
  };
}

async function rehearseOnCopy(plan: RecoveryPlan, given: RehearseOptions, { options, runCase }: Steps) {
  const { overrides, progress } = options;
  const report = await rehearse(plan, { ...given, scratch: runCase.directory, overrides, progress });
  keepResult(await loadReaders(), runCase.directory, REHEARSAL_FILE, report);
  if (report.verdict === 'fail')
    throw new CheckFailedError(
      `the rehearsal on this machine failed: ${report.detail}`,
      `The servers are stopped, and no data was changed. The details are in ${path.join(runCase.directory, REHEARSAL_FILE)}. ` +
        'If the cause is on this machine, add --skip-rehearsal',
    );
  return report.verdict === 'pass' ? `${report.server ?? 'a server'} serves on a copy` : { skipped: report.detail };
}

/** Previews the restore of the snapshot for a host, or builds it in `into`. */
export async function restoreFor(
  host: SurveyedHost,
  { replay }: Course,
  options: RunOptions,
  into: string,
  act: boolean,
): Promise<RestoreReport> {
  const { name, id, address } = host.identity;
  const { assignsIds, joinsByItself } = host.server.product.membership;
  const hostAddresses = address === null ? { hostAddresses: await readHostAddresses(host.server.host) } : {};
  return restoreSnapshot({
    server: { host: host.name, settings: host.server.settings, ...hostAddresses },
    file: replay?.base.file ?? options.snapshot ?? '',
    replay,
    into: path.resolve(into),
    name: name ?? undefined,
    // A server that finds its peers by itself also chooses its own id, and reads it from its data.
    id: id ?? (assignsIds && joinsByItself ? crypto.randomUUID() : undefined),
    addresses: address === null ? [] : [address],
    bumpRevision: options.bumpRevision ?? null,
    overrides: options.overrides ?? [],
    now: new Date(),
    act,
    progress: options.progress,
    ...(options.keys && { keys: options.keys }),
  });
}

async function buildRestored(
  steps: Steps,
  course: Course,
  source: SurveyedHost,
  pick: HostsPick | null,
): Promise<Rebuild> {
  const changeId = steps.journal.nextChangeId();
  const restored = `restored-${changeId}`;
  const into = path.join(steps.runCase.directory, restored);
  await steps.take('rehearse', null, () => rehearseRestore(steps, course));
  let report!: RestoreReport;
  await steps.take('plan', null, async () => {
    // A run that was interrupted here has not used what it built.
    removeTree(REAL_FILES, into);
    report = await restoreFor(source, course, steps.options, into, true);
    const log = report.replay?.entries ? ` and the log up to entry ${report.replay.to}` : '';
    return `the snapshot is verified, and the data of ${source.name} is built from it${log}`;
  });
  const { snapshot, replay } = report;
  const revision = report.bumpedRevision ?? (replay?.state ?? snapshot.state)?.revision ?? null;
  // The log may have added members that the snapshot does not know.
  const ids = new Set([...serversOf(snapshot), ...(replay?.entries ? serversOn(pick?.disks ?? []) : [])]);
  return {
    host: source.name,
    changeId,
    from: { restored, revision },
    memberId: report.member.id,
    former: { ids: [...ids], lastIndex: replay?.to ?? snapshot.index ?? 0 },
    isKubernetes: report.kubernetes !== undefined,
    notes: describeRestore(report),
  };
}

async function rehearseRestore({ options, runCase }: Steps, { replay }: Course) {
  const { rehearsal, snapshot: file = '', overrides, progress, keys } = options;
  if (rehearsal === undefined) return { skipped: 'it was turned off' };
  const hint = 'No server was stopped, and no data was changed. To restore without a rehearsal, add --skip-rehearsal';
  const request = { ...rehearsal, file, scratch: runCase.directory, overrides, progress, ...(keys && { keys }) };
  const openReplay = replay && (() => Promise.resolve(replay));
  const { verdict, detail } = await rehearseSnapshot({ ...request, openReplay }).catch((error: unknown) => {
    const isFull = error instanceof RefusedError && error.rule === 'no-space';
    throw isFull ? new RefusedError('no-space', error.reason, hint) : error;
  });
  if (verdict === 'fail') throw new CheckFailedError(`the rehearsal on this machine failed: ${detail}`, hint);
  return verdict === 'pass' ? detail : { skipped: detail };
}

export function describeAlarms({ alarms }: RestoreReport): string[] {
  return keptAlarmFindings(alarms).map(({ message, fix }) => `In the restored data, ${message}. ${fix}.`);
}

function describeRestore(report: RestoreReport): string[] {
  const { snapshot, notes } = report;
  const lead = 'The notes of the restore follow. Ignore what they say about starting the server, which the run does';
  return [
    ...describeAlarms(report),
    ...(snapshot.needs ?? []).map(({ detail }) => `The snapshot needs ${detail}.`),
    ...(notes.length === 0 ? [] : [lead, ...notes]).map((note) => `${note}.`),
  ];
}

async function verifyPlan(cluster: LiveCluster, plan: RecoveryPlan, source: SurveyedHost, { options, runCase }: Steps) {
  const {
    stateHash: _hash,
    revision: _revision,
    compactRevision: _compacted,
    ...report
  } = await verifyRecovery(plan, cluster, {
    timeoutMs: VERIFY_MS,
    endpoints: [options.access.endpoint(source.server)],
    rehearsed: passedRehearsal(runCase.directory, plan),
  });
  keepResult(await loadReaders(), runCase.directory, VERIFICATION_FILE, report);
  return report.checks;
}

async function verifyRestore(cluster: LiveCluster, revision: number | null): Promise<CheckLine[]> {
  await retry((timeoutMs) => cluster.probe({ timeoutMs }), { timeoutMs: VERIFY_MS, retryOn: mayPass });
  const checks: CheckLine[] = [{ name: 'leader', ok: true, detail: 'it leads' }];
  if (cluster.alarms !== undefined)
    checks.push(await guarded('alarms', () => alarmsCheck(cluster, null, () => ({ timeoutMs: VERIFY_MS }))));
  if (revision === null) return checks;
  const found = (await cluster.contents?.({ timeoutMs: VERIFY_MS }))?.revision;
  const detail = `the revision is ${found}, and the snapshot was restored at ${revision}`;
  return [...checks, { name: 'revision', ok: found === undefined ? null : found >= revision, detail }];
}

function summariseChecks(checks: readonly CheckLine[], source: SurveyedHost, { runCase }: Steps): string {
  const failed = checks.filter(({ ok }) => ok === false).map(({ detail }) => detail);
  if (failed.length > 0)
    throw new CheckFailedError(
      `the cluster on ${source.name} is not as planned: ${failed.join('; ')}`,
      'The data of the other hosts is untouched. Keep clients away until you know why, or undo the run',
      { next: [undoRunCommand(runCase.directory)] },
    );
  const unchecked = checks.filter(({ ok }) => ok === null).map(({ name }) => name);
  const passed = `${counted(checks.length - unchecked.length, 'check')} passed`;
  return unchecked.length === 0 ? passed : `${passed}; not checked: ${unchecked.join(', ')}`;
}
