import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import { printable } from '../../model/control-characters.ts';
import { shellScript } from '../../system/shell-script.ts';
import { waitUntil } from '../../system/wait.ts';
import { HostError, type HostFault, type HostResult, type HostRunOptions } from '../host.ts';
import { LINE_RUNNER, runScript } from '../script.ts';
import { hasStatus, SEE_ROLE, unless } from './api.ts';
import {
  HELPER_CONTAINER,
  helperPod,
  type HelperRequest,
  lastingMounts,
  SESSION_LABEL,
  SMALL_RESOURCES,
} from './helper-spec.ts';
import { formatKubectl, lastLine, spawnKubectl } from './kubectl.ts';
import { type ContainerSpec, type Pod, statusOf, whyUnschedulable } from './objects.ts';
import type { Workload } from './workload.ts';

/** An image may have to be pulled, and a cloud disk attached. */
const START_MS = 180_000;
/** For this long, a node may take to notice a pod, the scheduler to find a node, or a volume to be attached again. */
const PATIENCE_MS = 30_000;
const EXEC_MS = 60_000;
/** A helper ends within this time, unless its node is off. */
const END_MS = 3000;
const NOBODY = 65_534;
const POLLING = { intervalMs: 100, maxIntervalMs: 500 } as const;
const IMAGE_FAULTS = ['ErrImagePull', 'ImagePullBackOff', 'ErrImageNeverPull', 'InvalidImageName'];
const VOLUME_FAULTS = ['FailedAttachVolume', 'FailedMount'];

interface Started {
  readonly name: string;
  /** Whether an empty directory stands in for a claim. */
  readonly isStandIn: boolean;
}

/** The pod in which scripts run on the volumes of one server, whose own image may have no shell. It is made on first use. */
export class Helper {
  private started: Promise<Started> | null = null;
  private readonly created = new Set<string>();
  private node: string | undefined;
  private watcher: Socket | null = null;

  /** @param look Returns the server's pod and container, from the template if the pod does not exist. */
  constructor(
    private readonly workload: Workload,
    private readonly server: string,
    private readonly image: string,
    private readonly look: () => Promise<{ pod: Pod; container: ContainerSpec }>,
  ) {}

  async run(script: string, args: readonly string[], options: HostRunOptions): Promise<HostResult> {
    const known = (this.started ??= this.start());
    const { name } = await known;
    const end = await this.exec(name, script, args, options);
    if ('code' in end) return end;
    const { api } = this.workload;
    if (!(await api.may('create', 'pods/exec', name)))
      throw this.failure(
        'refused',
        'you may not run commands in it',
        `Ask for the right to create pods/exec; ${SEE_ROLE}`,
      );
    if (this.started === known && statusOf(await api.get('pods', name), HELPER_CONTAINER)?.state?.running === undefined)
      this.started = null;
    const reason = end.reached === 'script' ? 'the connection to it was lost' : lastLine(end.words);
    throw this.failure('dropped', reason, 'Run the same command again');
  }

  /** Whether scripts would see an empty directory in the place of a claim. */
  async isStandIn(): Promise<boolean> {
    return (await this.started?.catch(() => null))?.isStandIn === true;
  }

  /** Deletes the pod, which would hold the volume on its node. A later script gets a new one. */
  async remove(): Promise<void> {
    const { started } = this;
    this.started = null;
    await started?.catch(() => null);
    await this.deleteCreated();
  }

  /** After an eviction, the server's pod may be on another node, and waits there for the volume that the helper holds. */
  async leaveOtherNode(node: string | undefined): Promise<void> {
    if (node !== undefined && this.node !== undefined && node !== this.node) await this.remove();
  }

  private async deleteCreated(): Promise<void> {
    this.node = undefined;
    for (const name of this.created) {
      await deleteHelper(this.workload, name);
      this.created.delete(name);
    }
    this.watcher?.end('done\n');
    this.watcher = null;
  }

  private exec(name: string, script: string, args: readonly string[], options: HostRunOptions) {
    const { context, namespace } = this.workload.api;
    const words = ['exec', '--stdin', `--namespace=${namespace}`, `--container=${HELPER_CONTAINER}`, name];
    const start = () => spawnKubectl(context, [...words, '--', '/bin/sh', '-c', `exec ${LINE_RUNNER}`]);
    return runScript(this.server, start, { ...options, script, args, startMs: EXEC_MS });
  }

  private async start(): Promise<Started> {
    try {
      const { pod, container } = await this.look();
      const request = { session: this.workload.session, image: this.image, pod, container };
      const unbound = await this.findUnbound(pod, container);
      const given = { ...pod.spec.securityContext, ...container.securityContext };
      const actual = statusOf(pod, container.name)?.user?.linux;
      const [uid, runAsGroup] = [given.runAsUser ?? actual?.uid, given.runAsGroup ?? actual?.gid];
      const create = (runAsUser: number) => this.create({ ...request, unbound, user: { runAsUser, runAsGroup } });
      if (uid !== undefined || given.runAsNonRoot !== true) return await create(uid ?? 0);
      // Only the image knows the user, but its files show it too.
      const first = await create(NOBODY);
      const paths = lastingMounts(pod, container).map(({ mountPath }) => mountPath);
      const end = await this.exec(first.name, shellScript('hosts/kubernetes/shell/volume-owner.sh'), paths, {});
      const owner = 'code' in end ? Number(end.stdout) : 0;
      return owner > 0 && owner !== NOBODY ? await create(owner) : first;
    } catch (error) {
      await this.deleteCreated().catch(() => undefined);
      throw error;
    }
  }

  private async findUnbound(pod: Pod, container: ContainerSpec): Promise<string[]> {
    const mounted = lastingMounts(pod, container).map(({ name }) => name);
    const names = (pod.spec.volumes ?? []).flatMap(({ name, persistentVolumeClaim }) =>
      mounted.includes(name) ? (persistentVolumeClaim?.claimName ?? []) : [],
    );
    const claims = await Promise.all(names.map((name) => this.workload.api.get('persistentvolumeclaims', name)));
    for (const claim of claims) {
      const name = claim?.metadata.name;
      if (claim?.spec.accessModes?.includes('ReadWriteOncePod') === true)
        throw this.failure('refused', `only one pod may use the claim ${name}`, 'ReadWriteOncePod is not supported');
      if (claim?.metadata.deletionTimestamp !== undefined)
        throw this.failure(
          'refused',
          `the claim ${name} is being deleted, and exists only as long as its pod`,
          `If its data is needed, copy it out now. Otherwise delete the pod ${this.server}, and run the command again`,
        );
    }
    return names.filter((_, at) => claims[at]?.spec.volumeName === undefined);
  }

  private async create(request: Omit<HelperRequest, 'name' | 'resources'>): Promise<Started> {
    const name = `raft-inspector-${this.server}`.slice(0, 56) + `-${randomBytes(3).toString('hex')}`;
    this.watcher ??= this.startWatcher();
    this.created.add(name);
    const tryWith = (resources: object | undefined) =>
      this.workload.api.create('pods', helperPod({ ...request, name, resources }));
    // A LimitRange may demand more. The resources of the server have passed it.
    await tryWith(SMALL_RESOURCES)
      .catch((error: unknown) =>
        hasStatus(error, 403) ? tryWith(request.container.resources) : Promise.reject(error as Error),
      )
      .catch((error: unknown) => {
        if (error instanceof HostError && error.fault !== 'dropped') this.created.delete(name);
        throw error;
      });
    const startedAt = performance.now();
    const isRunning = () => this.isRunning(name, performance.now() - startedAt > PATIENCE_MS);
    if ((await waitUntil(isRunning, { ...POLLING, timeoutMs: START_MS })) === null)
      throw this.failure('timeout', `it did not start within ${START_MS / 1000} s`, this.seeEvents());
    return { name, isStandIn: request.unbound.length > 0 };
  }

  /** @throws {HostError} If the helper is not going to run. */
  private async isRunning(name: string, isLate: boolean): Promise<boolean> {
    const pod = await this.workload.api.get('pods', name);
    const state = statusOf(pod, HELPER_CONTAINER)?.state;
    this.node = pod?.spec.nodeName;
    if (state?.running !== undefined) return true;
    const { reason = '', message = reason } = state?.waiting ?? {};
    if (IMAGE_FAULTS.includes(reason))
      throw this.failure(
        'refused',
        `the image ${this.image} cannot be pulled (${message})`,
        'Name an image that your cluster can pull with --helper-image. It needs only what BusyBox has',
      );
    if (pod === null || ['Failed', 'Succeeded'].includes(pod.status?.phase ?? ''))
      throw this.ended(pod?.status?.message);
    if (isLate) await this.explainDelay(pod);
    return false;
  }

  /** @param reason Why the node has rejected or evicted it. */
  private ended(reason: string | undefined): HostError {
    if (reason !== undefined) return this.failure('refused', reason, this.seeEvents());
    return this.failure('refused', 'it ended at once', 'Check that the image of --helper-image has /bin/sh');
  }

  private async explainDelay(pod: Pod): Promise<void> {
    const unschedulable = whyUnschedulable(pod);
    if (unschedulable !== null) throw this.failure('refused', `no node takes it (${unschedulable})`, this.seeEvents());
    if (pod.spec.nodeName !== undefined && pod.status?.containerStatuses === undefined)
      throw this.failure(
        'unreachable',
        `the node ${pod.spec.nodeName} does not start it`,
        'Its volume may be intact. Bring the node back, or delete it so that the pod and its volume can move to another',
      );
    // The kubelet reports the failure of a volume for only one of the pods that wait for it.
    const { pod: server } = await this.look();
    const waiting = server.status?.phase === 'Pending' ? [pod, server] : [pod];
    const list = ({ metadata }: Pod) =>
      this.workload.api
        .list('events', { fieldSelector: `involvedObject.uid=${metadata.uid}` })
        .catch(unless([403], []));
    const events = (await Promise.all(waiting.map(list))).flat();
    const event = events.findLast(({ reason = '' }) => VOLUME_FAULTS.includes(reason));
    if (event !== undefined)
      throw this.failure('refused', `the claim cannot be attached (${event.message})`, this.seeEvents());
  }

  private seeEvents(): string {
    const { context, namespace } = this.workload.api;
    const kubectl = formatKubectl({ context: context.name ?? undefined }, namespace);
    return `Remove the cause, and run the same command again. "${kubectl} get events" may say more`;
  }

  private failure(fault: HostFault, reason: string, hint: string): HostError {
    const message = `the helper pod for the volume of ${this.server} cannot be used: ${printable(reason)}`;
    return new HostError(this.server, fault, message, hint);
  }

  private startWatcher(): Socket {
    const { api, session } = this.workload;
    const words = ['delete', 'pods', `--namespace=${api.namespace}`, `--selector=${SESSION_LABEL}=${session}`];
    const script = shellScript('hosts/kubernetes/shell/remove-helpers.sh');
    const child = spawn('/bin/sh', ['-c', script, 'sh', ...api.context.flags, ...words, '--wait=false'], {
      detached: true,
      stdio: ['pipe', 'ignore', 'ignore'],
    });
    const input = child.stdin as Socket;
    for (const emitter of [child, input]) emitter.on('error', () => undefined).unref();
    return input;
  }
}

/**
 * Force frees the quota at once, and works on a node that is off. It comes last, because a kubelet 1.34 without
 * `cgroupsPerQOS` can crash if a pod that is still running disappears.
 */
async function deleteHelper({ api }: Workload, name: string): Promise<void> {
  await api.delete('pods', name);
  const hasEnded = async () => statusOf(await api.get('pods', name), HELPER_CONTAINER)?.state?.running === undefined;
  await waitUntil(hasEnded, { ...POLLING, timeoutMs: END_MS });
  await api.delete('pods', name, { gracePeriodSeconds: 0 });
}

/** Ends the helpers of another command, and waits until none of their scripts can run any more. */
export async function removeHelpersOf({ api }: Workload, session: string): Promise<boolean> {
  const areGone = async (): Promise<boolean> => {
    const pods = await api.list('pods', { labelSelector: `${SESSION_LABEL}=${session}` });
    for (const { metadata } of pods)
      if (metadata.deletionTimestamp === undefined) await api.delete('pods', metadata.name);
    return pods.every((pod) => statusOf(pod, HELPER_CONTAINER)?.state?.running === undefined);
  };
  return (await waitUntil(areGone, { ...POLLING, timeoutMs: PATIENCE_MS })) !== null;
}
