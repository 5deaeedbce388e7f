// The steps and the advice of a run that only servers under an orchestrator have.
import { awaitProbes, describeUnready, findUnseenRunners, hasReadyPod } from '../../../cluster/workload.ts';
import { PartialError } from '../../../errors.ts';
import { PODS_UNREADY } from '../../../model/causes.ts';
import { showList } from '../../../model/measure-words.ts';
import type { MissingPod, RunReport } from '../../../model/run-report.ts';
import type { WorkloadState } from '../../../model/workload.ts';
import { quorumOf } from '../../../model/raft.ts';
import { settleAll } from '../../../system/parallel.ts';
import { REAL_CLOCK } from '../../../system/wait.ts';
import type { Course } from './course.ts';
import type { Steps } from './steps.ts';
import type { Survey } from './survey.ts';

/** Keeps the old members that a rebuild cannot reach from starting on their data. */
export async function fenceMissing(steps: Steps, { missing, workload }: Survey): Promise<void> {
  const { hosts, overrides = [] } = steps.options;
  const names = missing.map(({ host }) => host);
  const attested = workload && overrides.includes('nodes-unreachable') ? findUnseenRunners(workload, names) : [];
  await settleAll(
    hosts.map(async (host) => {
      const { name, orchestrator } = host;
      if (orchestrator === undefined || !names.includes(name)) return;
      await steps.take('fence', host, async () => {
        await steps.publish();
        return orchestrator.fence(attested.some((pod) => pod.name === name));
      });
    }),
  );
}

/** Whether the cluster serves with the votes of pods that cannot be reached. Those must keep their volumes. */
export function servesThroughMissing(
  { health, voters }: Pick<Course, 'health' | 'voters'>,
  { hosts }: Survey,
): boolean {
  return health !== null && Math.max(health.healthyVoters, quorumOf(voters)) > hosts.length;
}

/** The pods that cannot be reached, and the way to go on without their volumes. */
export function listMissingPods({ missing, workload }: Survey, keepsVolumes: boolean): MissingPod[] {
  return (workload?.pods ?? []).flatMap(({ name, node, standing, reason, replaceVolume }) => {
    if (!missing.some(({ host }) => host === name)) return [];
    const commands = keepsVolumes ? [] : replaceVolume.map(({ line }) => line);
    return { pod: name, node, reason: standing === 'ready' ? 'Kubernetes still calls it ready' : reason, commands };
  });
}

/** @param isRebuild Whether the pods hold the data of a cluster that is being replaced. */
export function describeMissingPods(pods: readonly MissingPod[], isRebuild: boolean): string[] {
  if (pods.length === 0) return [];
  const nodes = showList([...new Set(pods.flatMap(({ node }) => node ?? []))]);
  const fenced = `The run gives ${showList(pods.map(({ pod }) => pod))} the stop mark, which keeps a pod from starting on its old data.`;
  // A pod that was deleted by force, or with its Node, may still run on a machine that Kubernetes no longer names.
  const machines = pods.every(({ node }) => node !== null) ? nodes : 'the nodes on which they last ran';
  const cutOff = ` That cannot reach a node that is only cut off, so keep ${machines} switched off until the run has ended.`;
  return [
    ...pods.map(({ pod, reason }) => `${pod} cannot be reached: ${reason}.`),
    ...(isRebuild ? [fenced + cutOff] : []),
  ];
}

/**
 * Waits until the probes of the pods have caught up with a cluster that serves, and returns their state.
 * @param isChanged Without a change, one ready pod is enough.
 * @throws {PartialError} If no pod becomes ready.
 */
export async function awaitReadyPods({ hosts, workload }: Survey, isChanged: boolean) {
  const orchestrator = hosts[0]?.server.host.orchestrator;
  if (orchestrator === undefined || workload === undefined) return undefined;
  const read = (): Promise<WorkloadState> => orchestrator.readWorkload();
  const isEnough = (state: WorkloadState): boolean => !isChanged && hasReadyPod(state);
  const state = await awaitProbes(isChanged ? await read() : workload, read, isEnough, REAL_CLOCK);
  if (hasReadyPod(state)) return state;
  throw new PartialError(
    `the cluster serves, but no pod of ${state.title} is ready, so its Services send no client to it. ${describeUnready(state.pods)}`,
    `${PODS_UNREADY.repair}. Then run the same command again`,
  );
}

/** Adds the pods that stay unready to a report, and brings the commands for the missing ones up to date. */
export function withPodStates(report: RunReport, survey: Survey, workload: WorkloadState | undefined): RunReport {
  if (workload === undefined) return report;
  const unready = workload.pods.filter(
    ({ name, standing }) => standing !== 'ready' && survey.hosts.some((host) => host.name === name),
  );
  const risks =
    unready.length === 0 ? [] : [`Clients are not sent to a pod that is not ready. ${describeUnready(unready)}.`];
  const keepsVolumes = report.missingPods?.every(({ commands }) => commands.length === 0) ?? true;
  const missingPods = report.missingPods && listMissingPods({ ...survey, workload }, keepsVolumes);
  return { ...report, risks: [...report.risks, ...risks], missingPods };
}
