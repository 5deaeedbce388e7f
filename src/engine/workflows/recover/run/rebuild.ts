import crypto from 'node:crypto';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Rebuild } from '../../../cluster/situation/facts.ts';
import { CheckFailedError, DriftError, RefusedError } from '../../../errors.ts';
import { readNextAddresses } from '../../../sites/addresses.ts';
import { installData } from '../../../sites/data.ts';
import { listData } from '../../../sites/data/listing.ts';
import type { PartialCopy } from '../../../sites/data/partial-copy.ts';
import type { MissingCredentials } from '../../../live/client-conventions.ts';
import type { LiveCluster } from '../../../live/cluster.ts';
import { isDenied, isTransient } from '../../../live/failures.ts';
import type { RunningCopy } from '../../../live/servers/rehearsal.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import { keptAlarmFindings } from '../../../model/kept-alarms.ts';
import { counted, showList } from '../../../model/measure-words.ts';
import { termInRuns } from '../../../model/member-report.ts';
import { bumpedRevision, type RecoveryPlan, sealPlan, shortPlanId } from '../../../model/plan.ts';
import { serversOf } from '../../../model/snapshot-file.ts';
import { removeTree } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { settleAll } from '../../../system/parallel.ts';
import { removeAtEnd } from '../../../system/remove-at-end.ts';
import { retry } from '../../../system/wait.ts';
import { startServers } from '../../../operations/restart/start-server.ts';
import { prepareFirstMember } from '../../../operations/rejoin/join.ts';
import { discardProgram, keepProgram, needsKeptProgram } from '../../../operations/rehearse/on-host.ts';
import { rehearseSnapshot } from '../../../operations/rehearse/rehearse-snapshot.ts';
import { verifyInCase } from '../../../operations/rehearse/verify-in-case.ts';
import { alarmsCheck, guarded } from '../../../operations/rehearse/verify.ts';
import { applyOnHost, buildAhead, type BuiltResult } from '../../../operations/install/on-host.ts';
import { writeNewFile } from '../../../operations/install/case/case-directory.ts';
import { newPlanFile } from '../../../operations/install/case/case-files.ts';
import { keepEvidence } from '../../../operations/install/case/keep-evidence.ts';
import { planText } from '../../../operations/install/plan/plan-file.ts';
import { type RestoreReport, restoreSnapshot } from '../../../operations/restore/restore.ts';
import { describeNeeds } from './backup.ts';
import { withBootNote } from './grow.ts';
import { behindBlock, blockOldVoters } from './block-voters.ts';
import type { Course } from './course.ts';
import { dataOf, disksOf, type HostDisk, partialCopyFor } from './disks.ts';
import { gatherRevisions } from './known-revisions.ts';
import { withNextAddress } from './next-address.ts';
import { type HostsPick, lossAfterStop, pickAgain, planRecovery } from './ranking.ts';
import { serversOn } from '../../../cluster/situation/judge.ts';
import { withFirstTime } from './first-loss.ts';
import { checkAgainstCopy, chooseNewLogin, refuseMisfit, withLoginHint } from './logins.ts';
import { checkOthers } from './old-voters.ts';
import { fenceMissing } from './on-orchestrator.ts';
import type { RunOptions } from './options.ts';
import { describeReplaced, recordRebuild } from './record-descent.ts';
import { type Prepared, rehearseRecovery } from './rehearsal.ts';
import { describeRestored, readStored } from './restored-backup.ts';
import { type RunCase, undoRunCommand } from './run-case.ts';
import { makeClusterOfOne } from './sequence.ts';
import type { Steps } from './steps.ts';
import type { Survey, SurveyedHost } from './survey.ts';
import { takeBackStart } from './take-back.ts';

export const NO_PROGRAM_HERE = 'this machine has no server program of that version';
const VERIFY_MS = 60_000;
/** For this long, an answer of the old voters is as good as a new one, which can take as long to get. */
const FRESH_MS = 2000;
/** So many terms of the source's log are recorded, for a comparison with hosts that come back later. */
const KEPT_TERMS = 200;

interface Confirmed {
  readonly survey: Survey;
  readonly course: Course;
  /** The ranking that the operator confirmed, unless an interrupted rebuild is continued. */
  readonly pick: HostsPick | null;
}

/**
 * Makes a verified cluster of one on the source, from its own data or from a snapshot. It continues an interrupted
 * rebuild. The data of the other hosts is not touched, and their servers are left stopped.
 */
export async function rebuildCluster(steps: Steps, { survey, course, pick }: Confirmed, source: SurveyedHost) {
  const { journal } = steps;
  const begun = journal.rebuild?.stage === 'verified' ? null : journal.rebuild;
  const isInstalled = begun?.stage === 'rebuilt';
  await makeClusterOfOne<NewData>({
    isInstalled,
    note: (event) => journal.note({ event }),
    async prepare() {
      // A snapshot that cannot be restored must be noticed while everything still runs.
      const restored =
        begun === null && course.situation === 'restore' ? await buildRestored(steps, course, source, pick) : null;
      const hosts = course.hosts.map(({ host }) => host).filter((host) => host !== source || !isInstalled);
      if (begun === null && restored === null) await keepServerProgram(source, steps.options);
      await fenceMissing(steps, survey);
      await steps.stop(hosts);

      if (restored !== null) journal.note({ event: 'rebuild', rebuild: restored, loss: course.loss });
      const decided: Rebuild | null = begun ?? restored;
      const prepared = decided === null ? await prepareRecovery(steps, course, source, pick) : { rebuild: decided };
      const plan = await steps.runCase.readPlan(prepared.rebuild);
      return { ...prepared, plan, isBegun: begun !== null };
    },
    install: (data) => behindBlock(steps, course, source, () => install(steps, source, data)),
    async start(data) {
      if (isInstalled) await blockOldVoters(steps, course, source);
      // The record is written beside the start, so that it costs the outage no time.
      await settleAll([start(steps, source, data), recordRebuild(data.rebuild, course, steps.options)]);
    },
    verify: (data) => verify(steps, source, data),
  });
}

interface NewData extends Prepared {
  readonly rebuild: Rebuild;
  /** Null if the data is restored from a snapshot. */
  readonly plan: RecoveryPlan | null;
  /** Whether an earlier run has decided on this rebuild. */
  readonly isBegun: boolean;
}

function install(steps: Steps, source: SurveyedHost, { rebuild, plan, ...prepared }: NewData): Promise<void> {
  const { options, runCase } = steps;
  const { changeId, memberId } = rebuild;
  return steps.take(plan === null ? 'restore' : 'apply', source, async () => {
    const { keptIn } = await steps.gate.overwrite(source.name, () =>
      plan === null
        ? installData(dataOf(source, options), changeId, restoredIn(rebuild, runCase))
        : applyRecovery(steps, plan, source, { ...prepared, changeId }),
    );
    await prepareFirstMember(source.server, changeId, { memberId, authorityKey: options.authorityKey });
    return keptIn === null ? `${source.server.data.dataDir} was empty` : `the original files are in ${keptIn}`;
  });
}

async function start(steps: Steps, source: SurveyedHost, { rebuild, plan }: NewData): Promise<void> {
  const { journal, options, runCase } = steps;
  if (plan === null && options.dataOnHosts === true) removeTree(REAL_FILES, restoredIn(rebuild, runCase));
  journal.note({ event: 'starting' });
  try {
    await steps.take('start', source, async () => {
      await startServers([source.server], steps.startOptions);
      return withBootNote('a cluster of one', await steps.enableAtBoot(source));
    });
  } catch (error) {
    throw await takeBackStart(steps, source, { changeId: rebuild.changeId, plan }, error);
  }
  steps.noteServing();
  if (plan !== null && mayKeepProgram(source, options))
    await discardProgram(source.server, await listData(source.server.data));
}

function verify(steps: Steps, source: SurveyedHost, { rebuild: { from }, plan }: NewData): Promise<void> {
  return steps.take('verify', source, async () => {
    const { access } = steps.options;
    const cluster = await access.open([source.server]);
    try {
      const asking = { timeoutMs: VERIFY_MS, endpoints: [access.endpoint(source.server)] };
      const checks =
        plan === null
          ? await verifyRestore(cluster, from.revision ?? null)
          : (await verifyInCase(steps.runCase.directory, plan, cluster, asking)).checks;
      if (plan === null) steps.journal.note({ event: 'checked', step: 'verify', checks });
      return summariseChecks(checks, source, steps);
    } catch (error) {
      throw plan === null && isDenied(error) ? withLoginHint(error, source.server) : error;
    } finally {
      await cluster.close();
    }
  });
}

/** A rehearsal on the host needs the program of a container, which can be read only while it runs. */
async function keepServerProgram(source: SurveyedHost, options: RunOptions): Promise<void> {
  if (source.isRunning && mayKeepProgram(source, options))
    await keepProgram(source.server, await listData(source.server.data));
}

function mayKeepProgram({ server }: SurveyedHost, { dataOnHosts, rehearsal }: RunOptions): boolean {
  const isNeeded = dataOnHosts === true && rehearsal !== undefined && needsKeptProgram(server);
  return isNeeded && server.host.abilities.hasServerProgram;
}

/** The directory in the case that holds the data which was restored from a snapshot. */
function restoredIn({ from }: Rebuild, { directory }: RunCase): string {
  if (!('restored' in from) || !/^restored-[\w-]+$/.test(from.restored)) throw new Error('no data was restored');
  return path.join(directory, from.restored);
}

async function applyRecovery(
  steps: Steps,
  plan: RecoveryPlan,
  source: SurveyedHost,
  { isBegun, ...prepared }: Prepared & { readonly changeId: string; readonly isBegun: boolean },
): Promise<{ keptIn: string }> {
  const { runCase, options } = steps;
  if (isBegun) await checkOthers(plan, source, steps, 'begun');
  return applyOnHost(plan, dataOf(source, options), {
    ...prepared,
    caseDir: runCase.directory,
    partial: partialCopyFor(source, runCase, options),
    progress: options.progress,
    ...(!isBegun && { beforeSwap: checkMeanwhile(() => checkOthers(plan, source, steps, 'before')) }),
  });
}

/** From a partial copy, the result is built together with the plan, because either may ask for more of the files. */
async function planAndBuild(
  pick: HostsPick,
  source: SurveyedHost,
  { runCase, options }: Steps,
  knownRevisions: readonly number[],
): Promise<{ plan: RecoveryPlan; built: BuiltResult | undefined }> {
  const { progress } = options;
  const partial = partialCopyFor(source, runCase, options);
  if (partial === null) return { plan: await planRecovery(pick, options, { knownRevisions }), built: undefined };
  return partial.read(async () => {
    const plan = withUnreadNote(await planRecovery(pick, options, { knownRevisions }), partial);
    return {
      plan,
      built: await buildAhead(plan, source.server.data, { caseDir: runCase.directory, progress, partial }),
    };
  }, progress);
}

function withUnreadNote(plan: RecoveryPlan, { unread }: PartialCopy): RecoveryPlan {
  if (unread.length === 0) return plan;
  const { digest: _, ...rest } = plan;
  const partlyRead = unread.map((file) => file.path);
  const note =
    `Only parts of ${showList(partlyRead)} were read. The sha256 of such a file is that of its ` +
    'size, inode and time on the host, so only the run that made this plan can apply it.';
  return sealPlan({ ...rest, partlyRead, notes: [...plan.notes, note] });
}

/** Backs up the stopped hosts, plans from what they really hold, rehearses, and records the decision. */
async function prepareRecovery(
  steps: Steps,
  course: Course,
  source: SurveyedHost,
  previewed: HostsPick | null,
): Promise<Prepared & { rebuild: Rebuild }> {
  const { runCase, options, journal } = steps;
  const hosts = (previewed?.disks ?? []).map(({ host }) => ({ ...host, isRunning: false }));
  const disks: HostDisk[] = [];
  await settleAll(
    hosts.map((host, at) =>
      steps.take('backup', host, async () => {
        const disk = await disksOf(runCase, options).read(host);
        disks[at] = disk;
        const copy = disk.place?.directory ?? runCase.directory;
        return options.dataOnHosts === true
          ? `the data stays on ${host.name}`
          : `copied to ${path.relative('.', copy)}`;
      }),
    ),
  );
  const pick = await pickAgain(previewed, disks);
  const loss = withFirstTime(lossAfterStop(course, previewed, pick), pick, runCase.directory);
  const isWorse = loss.verdict !== course.loss.verdict && loss.verdict !== 'none';
  const isSameSalvage = isDeepStrictEqual(pick.salvaged?.salvage, course.salvage);
  if (pick.outcome.report.source !== source.name || isWorse || !isSameSalvage)
    throw new DriftError(
      'hosts-changed',
      'the stopped servers hold other data than the preview showed',
      'The servers are stopped, and no data was changed. Run the command again to see the new preview',
    );

  let planned!: Awaited<ReturnType<typeof planAndBuild>>;
  const file = newPlanFile(runCase.directory);
  await steps.take('plan', null, async () => {
    const placed = options.selfAddress === undefined ? await withNextAddress(pick, source) : pick;
    planned = await planAndBuild(placed, source, steps, await gatherRevisions(steps, course, pick));
    await checkOthers(planned.plan, source, steps, 'before');
    return `plan ${shortPlanId(planned.plan)} keeps the log of ${source.name} up to entry ${planned.plan.keepTo}`;
  });
  const { plan } = planned;
  keepEvidence(
    runCase.directory,
    pick.disks.map(({ evidence }) => evidence),
  );
  const disk = pick.disks.find(({ host }) => host.name === source.name) as HostDisk;
  const { isRehearsedByStart, ...prepared } = await rehearseRecovery(steps, planned, disk, pick.salvaged !== undefined);
  writeNewFile(file, planText(plan));
  const rebuild = {
    host: source.name,
    changeId: journal.nextChangeId(),
    from: { plan: path.basename(file), revision: bumpedRevision(plan) },
    memberId: plan.outcome.memberId,
    former: {
      ids: plan.cluster.members.map(({ id }) => id),
      lastIndex: plan.keepTo,
      lastTerm: termInRuns(disk.evidence.log.runs, plan.keepTo),
      terms: disk.evidence.log.runs.filter(({ first }) => first <= plan.keepTo).slice(-KEPT_TERMS),
    },
    replaced: describeReplaced(course, pick),
    isKubernetes: plan.kubernetes !== undefined,
  };
  journal.note({ event: 'rebuild', rebuild, loss, isReadWhole: plan.partlyRead === undefined, isRehearsedByStart });
  return { rebuild, ...prepared };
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

/** Previews the restore of the snapshot for a host, or builds it in `into`. */
export async function restoreFor(
  host: SurveyedHost,
  { replay, hosts }: Course,
  options: RunOptions,
  into: string,
  act: boolean,
  known: readonly number[] = [],
): Promise<RestoreReport> {
  const { name, id, address } = host.identity;
  const { assignsIds, joinsByItself } = host.server.product.membership;
  const stopped = hosts.map((each) => each.host.server.host);
  const hostAddresses = address === null ? { hostAddresses: await readNextAddresses(host.server.host, stopped) } : {};
  return restoreSnapshot({
    server: { host: host.name, settings: host.server.settings, ...hostAddresses },
    file: replay?.base.file ?? options.snapshot ?? '',
    replay,
    into: path.resolve(into),
    name: name ?? undefined,
    // A server that finds its peers by itself also chooses its own id, and reads it from its data.
    id: id ?? (assignsIds && joinsByItself ? crypto.randomUUID() : undefined),
    isIdConfigured: id !== null,
    addresses: address === null ? [] : [address],
    bumpRevision: options.bumpRevision ?? null,
    revisions: { replacesCluster: true, known },
    newLogin: await chooseNewLogin(host.server, options),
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
  // A later command finishes a swap that has begun with the files on the host, and otherwise builds the data again.
  if (steps.options.dataOnHosts === true) removeAtEnd(into);
  const reading = readStored(course, steps.options);
  await steps.take('rehearse', null, () => rehearseRestore(steps, course, source));
  let report!: RestoreReport;
  await steps.take('plan', null, async () => {
    // A run that was interrupted here has not used what it built.
    removeTree(REAL_FILES, into);
    report = await restoreFor(source, course, steps.options, into, true, await gatherRevisions(steps, course, pick));
    const log = report.replay?.entries ? ` and the log up to entry ${report.replay.to}` : '';
    return `the snapshot is verified, and the data of ${source.name} is built from it${log}`;
  });
  const { snapshot, replay } = report;
  const stored = await reading;
  const revision = report.bumpedRevision ?? (replay?.state ?? snapshot.state)?.revision ?? null;
  // The log may have added members that the snapshot does not know.
  const ids = new Set([...serversOf(snapshot), ...(replay?.entries ? serversOn(pick?.disks ?? []) : [])]);
  return {
    host: source.name,
    changeId,
    from: { restored, revision },
    memberId: report.member.id,
    former: { ids: [...ids], lastIndex: replay?.to ?? snapshot.index ?? 0 },
    replaced: describeReplaced(course, pick),
    isKubernetes: report.kubernetes !== undefined,
    ...(stored && { backup: describeRestored(stored, report, course.replay) }),
    notes: [...describeAlarms(report), ...describeNeeds(snapshot), ...describeRestoreEffects(source)],
  };
}

async function rehearseRestore({ options, runCase, journal }: Steps, { replay }: Course, { server }: SurveyedHost) {
  const { rehearsal, snapshot: file = '', overrides, progress, keys } = options;
  if (rehearsal === undefined) return { skipped: 'it was turned off' };
  if (replay?.isAppliedOnHost === true) return { skipped: NO_PROGRAM_HERE };
  const hint = 'No server was stopped, and no data was changed. To restore without a rehearsal, add --skip-rehearsal';
  const request = { ...rehearsal, file, scratch: runCase.directory, overrides, progress, ...(keys && { keys }) };
  const openReplay = replay && (() => Promise.resolve(replay));
  const newLogin = await chooseNewLogin(server, options);
  let missing = null as MissingCredentials | null;
  const whileServing = async (copy: RunningCopy) => void (missing = await checkAgainstCopy(server, options, copy));
  const { token = null } = await options.access.connection([server]);
  const own = { openReplay, newLogin, whileServing, token: () => token, storeSettings: server.settings };
  const { verdict, detail, restoreMs, checks } = await rehearseSnapshot({ ...request, ...own }).catch(
    (error: unknown) => {
      const isFull = error instanceof RefusedError && error.rule === 'no-space';
      throw isFull ? new RefusedError('no-space', error.reason, hint) : error;
    },
  );
  if (verdict === 'fail') throw new CheckFailedError(`the rehearsal on this machine failed: ${detail}`, hint);
  refuseMisfit(missing, options);
  journal.note({ event: 'checked', step: 'rehearse', checks });
  const found = missing === null ? detail : `${detail}; ${missing.reason}`;
  // If the server has served, the rehearsal has taken place, and the detail names any check that was left out.
  return restoreMs === null ? { skipped: found } : found;
}

export function describeAlarms({ alarms }: RestoreReport): string[] {
  return keptAlarmFindings(alarms).map(({ message, fix }) => `In the restored data, ${message}. ${fix}.`);
}

/** The notes of the restore itself are left out. They tell the operator of `snapshot restore` how to start the result. */
export function describeRestoreEffects({ server: { product } }: SurveyedHost): string[] {
  return product.recovery.copy.effects.map(
    (effect) => `The restored ${product.title} affects other systems. ${effect}.`,
  );
}

async function verifyRestore(cluster: LiveCluster, revision: number | null): Promise<CheckLine[]> {
  await retry((timeoutMs) => cluster.probe({ timeoutMs }), { timeoutMs: VERIFY_MS, retryOn: isTransient });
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
