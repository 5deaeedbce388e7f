// Stops and starts the server in a pod with the stop mark.
import { PartialError, RefusedError } from '../../errors.ts';
import { printable } from '../../model/control-characters.ts';
import type { Forecast } from '../../model/forecast.ts';
import type { ProcessEnd } from '../../model/process-end.ts';
import { run } from '../../system/process.ts';
import { shellScript } from '../../system/shell-script.ts';
import { waitUntil } from '../../system/wait.ts';
import type { Host } from '../host.ts';
import { SERVICE_LIMITS } from '../services/service-waits.ts';
import type { Service } from '../services/service.ts';
import { EndedAtStartError, explainEnd, throwIfKilled } from '../services/start-failure.ts';
import { forecastPod, mayCreatePod } from './forecast.ts';
import type { Helper } from './helper.ts';
import { type Pod, STATE, statusOf, whyUnschedulable } from './objects.ts';
import { endInPod } from './pod-end.ts';
import { START_FAULTS } from './pod-standing.ts';
import { type ImageChange, imagePatch, isStopped, NUDGED, stopOf, withoutStopMark, withStopMark } from './stop-mark.ts';
import type { Workload } from './workload.ts';
import { readAboveTraces } from '../services/log-tail.ts';

/** The kubelet looks at a failing pod only every ten seconds, unless the pod changes. */
const NUDGE_MS = 400;
/** For this long after a change, the status of a pod may still describe the time before. */
const STALE_MS = 3000;
/** How long the controller gets to make a missing pod. */
const CONTROLLER_MS = 1500;
/** The kubelet waits up to five minutes before it starts a container that keeps failing. */
const START_MS = 360_000;
/** The longest pause between two attempts of the scheduler is ten seconds. */
const SCHEDULER_MS = 12_000;
const CRASH_MS = 30_000;
const POLLING = { intervalMs: 100, maxIntervalMs: 250 } as const;

export class PodService implements Service {
  readonly kind = 'pod';
  readonly killTitle = 'end the server in its pod';
  readonly title: string;
  private nudgedAt = 0;
  private releasedAt = Number.NEGATIVE_INFINITY;

  /** @param onChange Is called when the server's process has ended or begun. */
  constructor(
    private readonly host: Host,
    private readonly workload: Workload,
    private readonly container: string,
    private readonly helper: Helper,
    private readonly onChange: () => Promise<void>,
    /** Whether the server's data records the address of its pod, which a new pod would not have. */
    private readonly needsAddress: boolean,
  ) {
    this.title = `pod ${host.name}`;
  }

  async isRunning(): Promise<boolean> {
    return statusOf(await this.look(), this.container)?.state?.running !== undefined;
  }

  async identify(): Promise<string | null> {
    const { state, containerID = null } = statusOf(await this.look(), this.container) ?? {};
    return state?.running === undefined ? null : containerID;
  }

  async stop(): Promise<void> {
    const step = async (): Promise<boolean> => {
      const pod = await this.look();
      if (isStopped(pod, this.container)) return true;
      // The controller could otherwise make the pod at any time, and so start the server.
      if (pod === null) await this.createPod(withStopMark);
      else if (pod.metadata.deletionTimestamp !== undefined) return false;
      else await this.continueStop(pod);
      // The claim of a pod that waits for a node may have been given up.
      if (pod !== null && whyUnschedulable(pod) !== null) await this.workload.createClaims(this.host.name);
      return false;
    };
    await this.reach('stop', step, 2 * SERVICE_LIMITS.stopMs);
    // The claim has a volume by now.
    if (await this.helper.isStandIn()) await this.helper.remove();
  }

  /** Kubernetes always sends SIGTERM first, on which Consul leaves its cluster. So the server is ended from inside. */
  async kill(): Promise<void | 'shut-down'> {
    const { spec } = (await this.look()) ?? {};
    const isAlone = spec !== undefined && spec.hostPID !== true && spec.shareProcessNamespace !== true;
    const hasCrashed = isAlone && (await this.crash());
    await this.stop();
    return hasCrashed ? undefined : 'shut-down';
  }

  /** Returns false if the image has no shell. */
  private async crash(): Promise<boolean> {
    await this.workload.confirmLease();
    const { context, namespace } = this.workload.api;
    const words = [
      'exec',
      `--namespace=${namespace}`,
      `--container=${this.container}`,
      this.host.name,
      '--',
      '/bin/sh',
    ];
    const script = shellScript('sites/kubernetes/shell/crash.sh');
    const { stdout } = await run('kubectl', [...context.flags, ...words, '-c', script], { timeoutMs: CRASH_MS });
    return stdout.startsWith('crashing');
  }

  async start(): Promise<void> {
    const before = await this.look();
    const earlier = statusOf(before, this.container)?.containerID;
    let missingSince: number | null = null;
    const step = async (): Promise<boolean> => {
      const pod = await this.look();
      if (pod === null) {
        if (performance.now() - (missingSince ??= performance.now()) > CONTROLLER_MS) await this.createPod();
        return false;
      }
      if (pod.metadata.deletionTimestamp !== undefined) return false;
      if (stopOf(pod, this.container) === undefined) return this.hasStarted(pod, earlier);
      await this.setImage(pod, withoutStopMark, null);
      this.releasedAt = performance.now();
      return false;
    };
    await this.reach('start', step, START_MS);
  }

  async startAnew(): Promise<void> {
    const pod = await this.look();
    await this.workload.refresh();
    if (pod !== null && this.workload.isOutdated(pod)) await this.deletePod(pod);
    await this.start();
  }

  async release(): Promise<void> {
    const pod = await this.look();
    if (pod !== null && stopOf(pod, this.container) !== undefined) await this.setImage(pod, withoutStopMark, null);
  }

  async forecast(purpose?: 'upgrade'): Promise<Forecast> {
    // The scheduler may not have seen a new claim or node yet.
    const hasNode = async (): Promise<boolean> => {
      const pod = await this.look();
      return pod === null || whyUnschedulable(pod) === null || this.workload.lacksClaim(this.host.name);
    };
    await waitUntil(hasNode, { ...POLLING, timeoutMs: SCHEDULER_MS });
    const subject = { name: this.host.name, container: this.container, pod: await this.look() };
    return forecastPod(this.workload, subject, purpose);
  }

  async forecastUpgrade(isNewVersion: boolean): Promise<void> {
    const [pod, { spec }] = await Promise.all([this.look(), this.workload.refresh()]);
    if (pod === null) return;
    const { name } = this.workload;
    const isOutdated = this.workload.isOutdated(pod);
    if (isOutdated && spec.updateStrategy?.type !== 'OnDelete')
      throw new RefusedError(
        'wrong-program',
        this.workload.isHeldByPartition(this.host.name)
          ? `the partition of the rolling update of ${name} keeps the ${this.title} on its old template`
          : `Kubernetes is rolling out a change of ${name} by itself, in its own order`,
        `Set the updateStrategy of ${name} to OnDelete, then run the same command again`,
        { next: [this.workload.onDeleteCommand()] },
      );
    if (isNewVersion && !isOutdated && stopOf(pod, this.container) === undefined)
      throw new RefusedError(
        'wrong-program',
        `${this.title} already has the template of ${name}, so a restart would not change its version`,
        `With the updateStrategy OnDelete, give ${name} the new image, for example with helm upgrade. Then run the same command again`,
      );
  }

  async readEnd(): Promise<ProcessEnd | null> {
    return endInPod(await this.workload.api.get('pods', this.host.name), this.container);
  }

  readLog(lines: number): Promise<string | null> {
    const read = (count: number) => this.workload.api.readLog(this.host.name, this.container, count);
    // The API server cannot leave out the stacks. It sends the first MiB of the lines, which has about this many.
    return readAboveTraces(lines, (depth) => read(depth === null ? lines : Math.min(depth, 12_000)));
  }

  private async look(): Promise<Pod | null> {
    const pod = await this.workload.api.get('pods', this.host.name);
    await this.helper.leaveOtherNode(pod?.spec.nodeName);
    return pod;
  }

  private failure(verb: 'start' | 'stop', reason: string): PartialError {
    return new PartialError(
      `the server in the ${this.title} did not ${verb}: ${printable(reason)}`,
      'Remove the cause, which the events of that pod may name. Then run the same command again',
    );
  }

  private async reach(verb: 'start' | 'stop', step: () => Promise<boolean>, timeoutMs: number): Promise<void> {
    const isDone = await waitUntil(step, { ...POLLING, timeoutMs });
    await this.onChange();
    if (isDone !== null) return;
    const pod = await this.look();
    const waiting = statusOf(pod, this.container)?.state?.waiting;
    const seen = (pod && whyUnschedulable(pod)) ?? waiting?.message ?? waiting?.reason ?? 'its node does not report';
    throw this.failure(verb, seen);
  }

  /**
   * The kubelet tries the new image only after the old container has ended, so its complaint confirms the stop. It does
   * not get that far while an init container runs, but since Kubernetes 1.34 it says which spec its report is about.
   */
  private async continueStop(pod: Pod): Promise<void> {
    const stop = stopOf(pod, this.container);
    const { reason, message = '' } = statusOf(pod, this.container)?.state?.waiting ?? {};
    const isCurrent = (pod.status?.observedGeneration ?? -1) >= (pod.metadata.generation ?? 0);
    const isConfirmed =
      reason === 'PodInitializing' ? isCurrent : reason === 'InvalidImageName' && message.includes(stop ?? '');
    if (stop !== undefined && isConfirmed) await this.annotate(pod, stop);
    // Each new name is a new spec, so the report of a slow kubelet would never be about the current one.
    else if (stop === undefined || (this.mayNudge && reason !== 'PodInitializing'))
      await this.setImage(pod, withStopMark, 'stopping');
  }

  private get mayNudge(): boolean {
    return performance.now() - this.nudgedAt > NUDGE_MS;
  }

  /** @param earlier The id of the container that ran last before this start. */
  private async hasStarted(pod: Pod, earlier: string | undefined): Promise<boolean> {
    const { state, containerID } = statusOf(pod, this.container) ?? {};
    if (state?.running !== undefined) return true;
    const { reason = '', message = reason } = state?.waiting ?? {};
    if (START_FAULTS.includes(reason)) throw this.failure('start', message);
    if (containerID !== undefined && containerID !== earlier) {
      const end = endInPod(pod, this.container);
      throwIfKilled(`the server in the ${this.title} did not start`, end);
      const log = await this.readLog(60);
      throw new EndedAtStartError((isKnownEnd) =>
        this.failure('start', explainEnd(end, log, isKnownEnd) ?? 'it ended at once'),
      );
    }
    // A new pod need not wait for the kubelet's next attempt. It must not bring another version, though.
    const isHeldBack =
      !this.needsAddress && reason === 'CrashLoopBackOff' && performance.now() - this.releasedAt > STALE_MS;
    if (isHeldBack) await this.workload.refresh();
    const mayRenew =
      isHeldBack && !this.workload.isOutdated(pod) && (await mayCreatePod(this.workload, this.host.name));
    if (mayRenew) await this.deletePod(pod);
    else if (this.mayNudge) for (const value of [NUDGED, null]) await this.annotate(pod, value);
    return false;
  }

  private setImage(pod: Pod, change: ImageChange, state: string | null): Promise<void> {
    return this.annotate(pod, state, imagePatch(pod, this.container, change));
  }

  /** The uid keeps the change from reaching a pod that has taken the place of this one. */
  private async annotate({ metadata: { name, uid } }: Pod, state: string | null, changes: object = {}): Promise<void> {
    await this.workload.confirmLease();
    this.nudgedAt = performance.now();
    const metadata = { uid, annotations: { [STATE]: state } };
    await this.workload.api.patch('pods', name, { metadata, ...changes }).catch(async (error: unknown) => {
      if ((await this.look())?.metadata.uid === uid) throw error;
    });
  }

  private async deletePod({ metadata: { name, uid } }: Pod): Promise<void> {
    await this.workload.confirmLease();
    await this.helper.remove();
    await this.workload.api.delete('pods', name, { preconditions: { uid } });
  }

  private async createPod(change = withoutStopMark): Promise<void> {
    await this.helper.remove();
    await this.workload.createPod(this.host.name, this.container, change);
  }
}
