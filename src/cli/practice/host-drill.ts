import { randomBytes } from 'node:crypto';
import { EXIT, InspectorError } from '../../engine/errors.ts';
import type { LiveCluster } from '../../engine/live/cluster.ts';
import { resultOrError } from '../../engine/live/failures.ts';
import { formatCommand, type ToolCommand, withFlags } from '../../engine/model/command.ts';
import { finding } from '../../engine/model/finding.ts';
import { showList } from '../../engine/model/measure-words.ts';
import { scenarioNamed } from '../../engine/workflows/drill/scenarios/index.ts';
import type { DrillSource } from '../../engine/workflows/drill/source.ts';
import {
  type DrillHostOptions,
  DrillHosts,
  findAllServers,
  findUnfinishedDrill,
  LeftToRecoveryError,
} from '../../engine/workflows/drill/staging/drill-hosts.ts';
import type { HostDrillPlan } from '../../engine/workflows/drill/staging/drill-plan.ts';
import { DrillJournal } from '../../engine/workflows/drill/staging/drill-journal.ts';
import { surveyHosts } from '../../engine/workflows/drill/staging/survey-hosts.ts';
import { findStoredValues } from '../../engine/workflows/drill/staging/left-cases.ts';
import { type OwnCluster, withOwnCluster } from '../../engine/workflows/drill/staging/own-cluster.ts';
import { refuseScenario } from '../../engine/workflows/drill/staging/plan-drill.ts';
import { newSeed } from '../../engine/workflows/drill/traffic.ts';
import { describeStopped } from '../../engine/operations/restart/stopped-servers.ts';
import { withPartialResult } from '../frame/failure.ts';
import type { Answer } from '../frame/base-command.ts';
import { checkConfirmation, consentTo, executeFlags, PartlyDoneError } from '../frame/change-command.ts';
import { showOnStderr } from '../frame/output-options.ts';
import { hostDrillScreen, storedValueLines } from '../render/drill.ts';
import { head, paragraphs } from '../render/screen.ts';

export interface HostDrillRequest {
  readonly options: DrillHostOptions;
  readonly history: string;
  readonly confirm: string | undefined;
  /** The command as it was given, without `--execute`. */
  readonly command: ToolCommand<'drill run'>;
  /** The preview of `recover run` for the same hosts. */
  readonly recoverCommand: ToolCommand<'recover run'>;
  readonly isQuiet: boolean;
}

/** The answer of a preview while an earlier drill still has to be put right. */
export interface InterruptedDrill {
  readonly state: 'interrupted';
  readonly hosts: readonly string[];
}

type Work<T> = (source: DrillSource, staging: OwnCluster) => Promise<T>;

/** Shows what a drill would do on the hosts, and changes nothing. */
export async function previewHostDrill(
  source: DrillSource,
  { options, history, confirm, command, recoverCommand, isQuiet }: HostDrillRequest,
): Promise<Answer<HostDrillPlan | InterruptedDrill>> {
  const scenario = scenarioNamed(source.file.scenario);
  refuseScenario(scenario, 'hosts');
  const servers = await resultOrError(findAllServers(options.hosts, options.hints));
  const found = await findUnfinishedDrill(history, servers instanceof InspectorError ? [] : servers, options);
  const earlier = found.hosts;
  if (earlier !== null) {
    const message = `an earlier drill on ${showList(earlier)} is still running, or was interrupted`;
    const fix =
      found.obstacle === null
        ? 'With --execute, the cluster is first brought back to full strength'
        : `Only recover run can bring the cluster back from here, because ${found.obstacle}`;
    const stored = findStoredValues(history);
    return {
      data: { state: 'interrupted', hosts: earlier },
      findings: [finding('still-down', 'error', message, { fix }), ...stored],
      findingsDecide: false,
      exits: [EXIT.partial],
      next: [found.obstacle === null ? withFlags(command, { execute: true }) : recoverCommand],
      screen: (style) => [
        ...head(style, 'UNFINISHED', message, ''),
        ...paragraphs(style, [['next', fix]]),
        ...storedValueLines(stored, style),
      ],
    };
  }
  if (servers instanceof InspectorError) throw servers;
  const seed = source.file.seed ?? newSeed();
  const planned = await surveyHosts(servers, scenario, { ...source.file, seed }, '<run>', { ...options, history });
  const { plan, obstacle } = planned;
  if (obstacle !== null) {
    if (!isQuiet) showOnStderr((style) => hostDrillScreen(plan, true, style));
    throw withPartialResult(obstacle, { data: plan, next: obstacle.next });
  }
  if (confirm !== undefined) checkConfirmation(confirm, plan.clusterId);
  return {
    data: plan,
    // The seed makes the drill choose the hosts that were shown.
    next: [withFlags(command, { seed, ...executeFlags(plan.clusterId, true) })],
    screen: (style) => hostDrillScreen(plan, true, style),
  };
}

/**
 * Locks the hosts, puts right what an earlier drill has left, asks for the cluster's id, and then calls `work`.
 * @param onOpen Receives the hosts before any of them is changed.
 */
export async function onHosts<T>(
  source: DrillSource,
  work: Work<T>,
  request: HostDrillRequest,
  onOpen: (hosts: DrillHosts) => void,
): Promise<T> {
  refuseScenario(scenarioNamed(source.file.scenario), 'hosts');
  const journal = new DrillJournal(request.history, 'hosts');
  try {
    const hosts = await DrillHosts.open(request.options, journal);
    onOpen(hosts);
    try {
      await hosts
        .finishEarlier((line) => showOnStderr(() => [line]))
        .catch(async (error: unknown) => {
          if (error instanceof LeftToRecoveryError)
            throw withPartialResult(error, { data: null, next: [request.recoverCommand] });
          throw journal.changes() === null ? error : await notPutRight(error, hosts, request);
        });
      return await planAndRun(source, hosts, work, request);
    } finally {
      await hosts.release();
    }
  } finally {
    journal.close();
  }
}

async function notPutRight(
  error: unknown,
  hosts: DrillHosts,
  { command, recoverCommand }: HostDrillRequest,
): Promise<unknown> {
  if (!(error instanceof InspectorError) || error.exitCode === EXIT.usage) return error;
  return new PartlyDoneError(
    `an earlier drill could not be put right: ${error.message}`,
    `${describeStopped(await hosts.observeStopped())}\nFix that and run the same command again, or let recover run show what the hosts hold`,
    { cause: error, next: [withFlags(command, { execute: true }), recoverCommand] },
  );
}

async function planAndRun<T>(
  source: DrillSource,
  hosts: DrillHosts,
  work: Work<T>,
  request: HostDrillRequest,
): Promise<T> {
  const { options, history, confirm, isQuiet } = request;
  const { journal } = hosts;
  const runId = `drill-${new Date().toISOString().slice(0, 10)}-${randomBytes(3).toString('hex')}`;
  const file = { ...source.file, seed: source.file.seed ?? newSeed() };
  const scenario = scenarioNamed(file.scenario);
  const { plan, list, obstacle } = await surveyHosts(hosts.servers, scenario, file, runId, {
    ...options,
    history,
    mayWrite: true,
  });
  const { clusterId } = plan;
  if (!isQuiet) showOnStderr((style) => hostDrillScreen(plan, false, style));
  if (obstacle !== null) throw withPartialResult(obstacle, { data: plan, next: obstacle.next });
  const severe = `the drill ${plan.isRecovery ? 'takes this cluster down and rebuilds it' : 'stops members of this cluster'}`;
  await consentTo({ execute: true, confirm, clusterId, isLab: false, severe });
  await hosts.claim(runId, scenario.name, list);
  journal.add({ event: 'begin', runId, hosts: plan.hosts.map(({ host }) => host) });
  const own = {
    control: hosts,
    plan,
    runId,
    list,
    rows: plan.hosts.map(({ service: _service, ...row }) => row),
    endpoints: plan.hosts.flatMap(({ address }) => address ?? []),
    connect: () => options.access.connection(hosts.servers),
    command: formatCommand(withFlags(request.command, { execute: true })),
    recoverCommand: formatCommand(withFlags(request.recoverCommand, executeFlags(clusterId, true))),
  };
  async function* openRoutes(): AsyncIterable<LiveCluster> {
    for (const server of hosts.servers) yield await options.access.open([server]);
  }
  return withOwnCluster(own, openRoutes, (staging) => work({ ...source, file }, staging));
}
