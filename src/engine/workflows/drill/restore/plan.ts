// What a restore drill would do on its targets, and what would keep it from that. Nothing is changed here.
import { hash } from 'node:crypto';
import path from 'node:path';
import { refuseSpares } from '../../../cluster/spares.ts';
import type { InspectorError } from '../../../errors.ts';
import type { DrillRestore } from '../../../model/drill-record.ts';
import { type Forecast, mergeForecasts } from '../../../model/forecast.ts';
import { warnOfIncrements } from '../../../model/increments.ts';
import { showList } from '../../../model/measure-words.ts';
import type { RestorePlan } from '../../../model/restore-plan.ts';
import { checkNewIdentity } from '../../../operations/rejoin/join.ts';
import { checkCommand } from '../../../operations/steps/check-command.ts';
import { loadCut } from '../../../sites/platforms.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { settleAll } from '../../../system/parallel.ts';
import { describeNeeds } from '../../recover/run/backup.ts';
import type { RunOptions } from '../../recover/run/options.ts';
import { type PreparedRun, prepareRun } from '../../recover/run/run.ts';
import { openRepository } from '../../repository/open.ts';
import { findAllServers } from '../staging/drill-hosts.ts';
import { refuseBackup } from './backup-fit.ts';
import { type CutTargets, findRemains, type Remains } from './clean-up.ts';
import { judgeOpenings, refuseOpenCut, refuseWork, requestCut } from './containment.ts';
import { describeReached, type Download, download } from './download.ts';
import { kindOfPoint } from './point.ts';
import { listLimits, nameSource, type RestoreRequest, showAllowed, type Targets } from './request.ts';
import { describeSpare, examineSpares, type Spare } from './spares.ts';

/** The targets with their servers. */
export type Located = Targets & CutTargets;

export interface Planned {
  readonly plan: RestorePlan;
  readonly obstacles: readonly InspectorError[];
  /** Empty while there are remains, because the targets can only be judged without those. */
  readonly spares: readonly Spare[];
  readonly remains: Remains | null;
}

export async function findTargets(targets: Targets): Promise<Located> {
  const servers = await findAllServers(targets.hosts, targets.hints);
  return { ...targets, servers, cut: await loadCut(servers) };
}

/** Examines the targets. It does not open the backup, because that belongs to the time that a drill measures. */
export async function planRestore(request: RestoreRequest, targets: Located): Promise<Planned> {
  const { servers, access, cut } = targets;
  const { checks } = request.source.file;
  const { product } = servers[0] as HostServer;
  const wanted = requestCut(request, servers);
  const [remains, ofCut, work, ...others] = await Promise.all([
    findRemains(targets),
    cut.forecast(servers, wanted),
    settleAll(servers.map(refuseWork)),
    checkNewIdentity(servers[0] as HostServer, request).then((risk) => ({ warnings: risk === null ? [] : [risk] })),
    ...checks.map((command, at) => checkCommand(command, { what: `check ${at + 1}` })),
  ]);
  const { means, gap, open } = ofCut;
  const spares = remains === null ? await examineSpares(servers, access) : [];
  const mayHaveFounded =
    servers.some(({ host }) => host.abilities.startsWhenMade) || isOverridden(request, 'empty-cluster');
  const refusals = [refuseSpares(spares, mayHaveFounded), gap === null ? null : refuseOpenCut(servers, request, gap)];
  // Nothing of this may keep an unfinished drill from being cleaned up. The targets are judged again after that.
  const ofCopy = [
    { obstacles: refusals.filter((refusal) => refusal !== null) },
    ...work,
    judgeOpenings(servers, wanted, ofCut),
  ];
  const { obstacles, warnings } = mergeForecasts([
    ...(remains === null ? ofCopy : ofCopy.map(({ warnings = [] }: Partial<Forecast>) => ({ warnings }))),
    ofCut,
    { warnings: describeUnnamed(remains) },
    ...others,
    { warnings: product.server?.startsSealed === true && request.unsealCommand === undefined ? [HAVE_KEYS] : [] },
  ]);
  const place = describePlace(targets);
  const { record = null } = remains ?? {};
  const plan: RestorePlan = {
    state: 'preview',
    confirm: hash('sha256', JSON.stringify(servers.map(({ host }) => host.target).sort())).slice(0, 8),
    product: product.name,
    source: nameSource(request),
    snapshot: null,
    point: kindOfPoint(request),
    reached: null,
    place,
    hosts: servers.map(({ host, data, service }, at) => ({
      host: host.name,
      dataDir: data.dataDir,
      service: service.title,
      release: spares[at]?.release ?? null,
      found: spares[at] === undefined ? 'an unfinished drill' : describeSpare(spares[at]),
    })),
    cut: { means, gap, allowed: showAllowed({ allowed: open }) },
    checks,
    objectives: listLimits(request),
    unfinished: record && { operator: record.operator, startedAt: record.startedAt },
    risks: warnings,
    obstacles: obstacles.map(({ message, hint }) => ({ message, hint })),
  };
  return { plan, obstacles, spares, remains };
}

function describeUnnamed(remains: Remains | null): string[] {
  if (remains === null || remains.unnamed.length === 0) return [];
  return [
    `The unfinished drill also ran on ${showList(remains.unnamed)}. Its copy and its cut stay there until a drill names them.`,
  ];
}

const HAVE_KEYS =
  'Without auto-unseal, the servers start sealed. Have the unseal keys ready, or give --unseal-command.';

/** Adds the backup to the plan, and the obstacles that `recover run` finds. */
export async function previewRestore(request: RestoreRequest, named: Targets): Promise<Planned> {
  const targets = await findTargets(named);
  const planned = await planRestore(request, targets);
  if (planned.obstacles.length > 0) return planned;
  const backup = await download(request, request.repo === undefined ? null : await openRepository(request.repo));
  const flaw = backup.flaw === null ? [] : [`The drill is going to fail, because ${backup.flaw}.`];
  const leftOut = warnOfIncrements(backup.snapshot.leftOut, 'The drill does not apply').map(
    ({ message }) => `${message}.`,
  );
  const risks = [...flaw, ...planned.plan.risks, ...leftOut, ...describeNeeds(backup.snapshot)];
  const plan = { ...planned.plan, snapshot: backup.stored, risks };
  if (planned.remains !== null) return { ...planned, plan };
  const unfit = await refuseBackup(planned.spares, backup.snapshot);
  if (unfit.length > 0) return withObstacles({ ...planned, plan }, unfit);
  const own = { runId: 'drill', isCutOff: plan.cut.gap === null, isPreview: true };
  const prepared = await prepareRecovery(request, targets, backup, own);
  await prepared.release();
  const obstacles = prepared.conflict === null ? prepared.obstacles : [prepared.conflict];
  const reached = describeReached(backup, prepared.replay);
  return withObstacles({ ...planned, plan: { ...plan, reached } }, obstacles);
}

function withObstacles(planned: Planned, obstacles: readonly InspectorError[]): Planned {
  const shown = obstacles.map(({ message, hint }) => ({ message, hint }));
  return { ...planned, obstacles, plan: { ...planned.plan, obstacles: shown } };
}

/** The `recover run` that a disaster would call for these targets. */
export function prepareRecovery(
  request: RestoreRequest,
  { hosts, names, hints, access }: Targets,
  backup: Download,
  {
    runId,
    isCutOff,
    ...own
  }: Pick<RunOptions, 'within' | 'isPreview' | 'onEvent' | 'onWait'> & Omit<NonNullable<RunOptions['drill']>, 'backup'>,
): Promise<PreparedRun> {
  return prepareRun({
    ...request,
    ...own,
    hosts,
    names,
    hints,
    access,
    caseDir: path.join(request.scratch, 'case'),
    snapshot: backup.file,
    until: backup.until,
    replace: hosts.map(({ name }) => name),
    targetMembers: hosts.length,
    rehearsal: request.isRehearsed ? request.server : undefined,
    dataOnHosts: true,
    drill: { runId, backup, isCutOff },
  });
}

function isOverridden({ overrides = [] }: RestoreRequest, rule: string): boolean {
  return overrides.includes(rule);
}

function describePlace({ names = {}, servers }: Located): DrillRestore['place'] {
  if (names.statefulset !== undefined) return { kind: 'statefulset', names: [names.statefulset] };
  const kind = servers.map(({ host }) => host.abilities.plural).find((plural) => plural !== 'hosts') ?? 'hosts';
  return { kind, names: servers.map(({ host }) => host.name) };
}
