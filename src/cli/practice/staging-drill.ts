import { randomBytes } from 'node:crypto';
import { UsageError } from '../../engine/errors.ts';
import type { ClusterKind, LiveCluster } from '../../engine/live/cluster.ts';
import type { MemberList } from '../../engine/live/member-list.ts';
import { formatCommand, type ToolCommand } from '../../engine/model/command.ts';
import { offerOverrides } from '../../engine/model/liftable-error.ts';
import { checkLockable } from '../../engine/operations/change/claim.ts';
import { productNamed } from '../../engine/products/index.ts';
import type { Scenario } from '../../engine/workflows/drill/scenario.ts';
import type { DrillSource } from '../../engine/workflows/drill/source.ts';
import { newSeed } from '../../engine/workflows/drill/traffic.ts';
import { scenarioNamed } from '../../engine/workflows/drill/scenarios/index.ts';
import { startEarlier, undoEarlier } from '../../engine/workflows/drill/staging/drill-hooks.ts';
import { DrillJournal } from '../../engine/workflows/drill/staging/drill-journal.ts';
import { type OwnCluster, withOwnCluster } from '../../engine/workflows/drill/staging/own-cluster.ts';
import { estimateSeconds, planDrill, refuseScenario } from '../../engine/workflows/drill/staging/plan-drill.ts';
import type { Hooks } from '../../engine/workflows/drill/staging/run-hooks.ts';
import { forecastCluster } from '../../engine/workflows/drill/staging/forecast-drill.ts';
import { reportForecast, runChecks } from '../../engine/operations/steps/forecasts.ts';
import { forecastHooks } from '../../engine/operations/restart/hook-service.ts';
import { withPartialResult } from '../frame/failure.ts';
import { obstacleLines } from '../render/obstacles.ts';
import { consentTo } from '../frame/change-command.ts';
import { withCluster, type LiveFlagValues, type OpenedCluster } from '../cluster/live-command.ts';
import { showOnStderr } from '../frame/output-options.ts';
import { stagingPlanScreen } from '../render/drill.ts';
import { listAfterElection } from '../../engine/cluster/election.ts';
import { confirmOtherVoters } from '../../engine/live/confirm-voters.ts';
import { underDrillLock } from '../../engine/workflows/drill/staging/hook-lock.ts';

const ASK_MS = 10_000;
const REACH_MS = 2000;

export interface StagingFlags extends LiveFlagValues {
  readonly 'hook-stop': string | undefined;
  readonly 'hook-start': string | undefined;
  readonly confirm: string | undefined;
  readonly history: string;
}

interface StagingRequest {
  readonly flags: StagingFlags;
  /** The command that repeats this run. */
  readonly again: ToolCommand;
  readonly overrides: readonly string[];
  readonly isQuiet: boolean;
  /** Receives the journal before any member is stopped. */
  readonly onJournal: (journal: DrillJournal) => void;
}

/** Runs the drill on the prepared cluster. */
type Work<T> = (source: DrillSource, staging: OwnCluster) => Promise<T>;

/**
 * Shows what a drill will do to a running cluster, asks for the cluster's id, and then calls `work`. If an earlier
 * drill was killed, its changes are undone first.
 * @throws {UsageError} When a hook is missing, or the drill does more than stop and start members.
 */
export async function onStagingCluster<T>(source: DrillSource, work: Work<T>, request: StagingRequest): Promise<T> {
  const hooks = requireHooks(request.flags);
  const scenario = scenarioNamed(source.file.scenario);
  refuseScenario(scenario, 'hooks');
  const journal = new DrillJournal(request.flags.history, 'hooks');
  request.onJournal(journal);
  const tell = (line: string): void => showOnStderr(() => [line]);
  try {
    const earlier = await startEarlier(journal, hooks.start, tell);
    const { 'cluster-kind': kind = earlier?.kind, ...flags } = request.flags;
    return await withCluster({ ...flags, 'cluster-kind': kind }, async (opened) => {
      if (earlier !== null) await undoEarlier(opened.cluster, journal, tell);
      return planAndRun(opened, { source, scenario, hooks, journal, request }, work);
    });
  } finally {
    journal.close();
  }
}

interface Prepared {
  readonly source: DrillSource;
  readonly scenario: Scenario;
  readonly hooks: Hooks;
  readonly journal: DrillJournal;
  readonly request: StagingRequest;
}

/** Plans the drill on a healthy cluster, asks for confirmation, and runs it. */
async function planAndRun<T>(
  opened: OpenedCluster,
  { source, scenario, hooks, journal, request }: Prepared,
  work: Work<T>,
): Promise<T> {
  const { cluster, endpoints, isLab, through } = opened;
  const listed = await listAfterElection(cluster, { timeoutMs: ASK_MS });
  const list = await confirmOtherVoters(cluster, listed, listed.leader, { timeoutMs: 2 * ASK_MS, mayWrite: true });
  const { clusterId } = list;
  const runId = `drill-${randomBytes(4).toString('hex')}`;
  const seed = source.file.seed ?? newSeed();
  const plan = planDrill(cluster.kind, list, scenario, { load: source.file.load, runId, seed });
  const needs = { runId, writesKeys: plan.prefix !== null, checks: source.file.checks };
  const needsLock = !request.overrides.includes('no-lock');
  const found = await runChecks([
    async () => (needsLock && opened.hosts === null ? checkLockable(cluster) : undefined),
    () => forecastHooks(hooks),
    () => forecastCluster(cluster, { ...needs, unsealer: { by: 'hook' } }),
  ]);
  offerOverrides(found.obstacles, request.again, request.overrides);
  const forecast = reportForecast(found);
  const details = { hooks, endpoints, members: list.members.length, seconds: estimateSeconds(plan, source.file.load) };
  if (!request.isQuiet)
    showOnStderr((style) => [...stagingPlanScreen(plan, details, style), ...obstacleLines(forecast, style)]);
  const [obstacle] = found.obstacles;
  if (obstacle !== undefined) throw withPartialResult(obstacle, { data: { forecast }, next: obstacle.next });
  const severe = 'the drill stops members of this cluster';
  await consentTo({ execute: true, confirm: request.flags.confirm, clusterId, isLab, severe });
  const onStop = (name: string, line: string): void => {
    if (!request.isQuiet) showOnStderr(() => [`${' '.repeat(11)}if ${name} stays down: ${line}`]);
  };
  async function* openRoutes(): AsyncIterable<LiveCluster> {
    for (const route of await findRoutes(endpoints, cluster.kind, { list, through })) yield await through(route);
  }
  const drill = { runId, scenario: scenario.name, needsLock, hooks, onStop, journal };
  return underDrillLock(opened, list, drill, (control) => {
    const rows = control.describeMembers();
    const connect = () => Promise.resolve(opened.reached);
    const commands = { command: formatCommand(request.again), recoverCommand: null };
    const own = { control, plan, runId, list, rows, endpoints, connect, ...commands };
    return withOwnCluster(own, openRoutes, (staging) => work({ ...source, file: { ...source.file, seed } }, staging));
  }).catch((error: unknown) => {
    offerOverrides([error], request.again, request.overrides);
    throw error;
  });
}

function requireHooks({ 'hook-stop': hookStop = '', 'hook-start': hookStart = '' }: StagingFlags): Hooks {
  const missing = [hookStop.trim() === '' ? '--hook-stop' : [], hookStart.trim() === '' ? '--hook-start' : []].flat();
  if (missing.length === 0) return { stop: hookStop, start: hookStart };
  throw new UsageError(
    `a drill on your own cluster stops and starts its members with your commands. Missing: ${missing.join(', ')}`,
    'For example: --hook-stop \'ssh "$RAFT_INSPECTOR_MEMBER" sudo systemctl stop etcd\'. For a drill on a practice cluster ' +
      'leave out --endpoint and the hooks, and name its product with --engine',
  );
}

/**
 * Lists all client addresses several times, each time with another one first. Members may announce addresses that are
 * unreachable from here. These are left out, because waiting for them would look like an outage.
 */
async function findRoutes(
  endpoints: readonly string[],
  kind: ClusterKind,
  { list, through }: { readonly list: MemberList; readonly through: OpenedCluster['through'] },
): Promise<string[][]> {
  const { usesPeerAddress } = productNamed(kind).client;
  const announced = list.members.flatMap(({ addresses, clientUrls = [] }) =>
    usesPeerAddress ? addresses : clientUrls,
  );
  const answers = async (endpoint: string): Promise<string[]> => {
    const cluster = await through([endpoint]);
    return cluster
      .probe({ timeoutMs: REACH_MS })
      .then(
        () => [endpoint],
        () => [],
      )
      .finally(() => cluster.close());
  };
  const others = announced.filter((address) => !endpoints.includes(address));
  const all = [...endpoints, ...(await Promise.all([...new Set(others)].map(answers))).flat()];
  return all.map((_, at) => [...all.slice(at), ...all.slice(0, at)]);
}
