import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import { type InspectorError, RefusedError } from '../../errors.ts';
import { resultOrError } from '../../live/failures.ts';
import type { Command } from '../../model/command.ts';
import { printable } from '../../model/control-characters.ts';
import { shellScript } from '../../system/shell-script.ts';
import { waitUntil } from '../../system/wait.ts';
import { HostError, type HostFault, type HostResult, type HostRunOptions } from '../host.ts';
import { IdleShells } from '../idle-shells.ts';
import { LINE_RUNNER, runScript } from '../script.ts';
import { SEE_ROLE, unless } from './api.ts';
import { admitHelper, findQuotaShortage } from './helper-admission.ts';
import {
  expandReferences,
  HELPER_CONTAINER,
  HELPER_LABEL,
  type HelperRequest,
  lastingMounts,
  levelIn,
  resolveMount,
  SESSION_LABEL,
  WITNESS_LABEL,
} from './helper-spec.ts';
import { execInPod, formatKubectl, lastLine } from './kubectl.ts';
import { type ContainerSpec, type Pod, statusOf, type VolumeMount, whyUnschedulable } from './objects.ts';
import type { ContainerVariable } from './pod-content.ts';
import { isNodeLost } from './pod-standing.ts';
import type { Workload } from './workload.ts';

/** An image may have to be pulled, and a cloud disk attached. */
const START_MS = 180_000;
/** For this long, a node may take to notice a pod, the scheduler to find a node, or a volume to be attached again. */
const PATIENCE_MS = 30_000;
const FIRST_LOOK_MS = 5000;
/** Kubernetes itself gives a node up after 50 s. This limit counts only if its verdict cannot be read. */
const SILENT_NODE_MS = 90_000;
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

type Draft = Omit<HelperRequest, 'name' | 'resources'> & { readonly user: { readonly runAsUser: number } };

/** What a helper has to know about its server. */
export interface HelpedServer {
  /** Its pod and container, from the template if the pod does not exist. */
  look(): Promise<{ pod: Pod; container: ContainerSpec }>;
  readVariables(pod: Pod, container: ContainerSpec): Promise<ContainerVariable[]>;
  /** The security label of its running container, or null if that cannot be read. */
  readLabel(): Promise<string | null>;
}

/** The error for a pod that counts as a missing host. */
export function outOfReach(pod: string, reason: string): HostError {
  const hint = 'Its volume may be intact. Bring its node back, or follow the diagnosis of doctor';
  return new HostError(pod, 'unreachable', `${pod} cannot be reached, because ${reason}`, hint);
}

function userOf(pod: Pod, container: ContainerSpec): number | undefined {
  const given = container.securityContext?.runAsUser ?? pod.spec.securityContext?.runAsUser;
  return given ?? statusOf(pod, container.name)?.user?.linux?.uid;
}

/** The pod in which scripts run on the volumes of one server, whose own image may have no shell. It is made on first use. */
export class Helper {
  private started: Promise<Started> | null = null;
  private readonly created = new Set<string>();
  /** By the name of the pod. Scripts share a shell, because each new one costs a kubectl and a call through the node. */
  private readonly shells = new Map<string, IdleShells>();
  private node: string | undefined;
  private watcher: Socket | null = null;

  constructor(
    private readonly workload: Workload,
    private readonly server: string,
    private readonly image: string,
    private readonly subject: HelpedServer,
    /** For `network`, it only stands in the server's network. A `witness` stands outside the cut of a restore drill. */
    private readonly purpose: 'volumes' | 'network' | 'witness' = 'volumes',
  ) {}

  private get mountsVolumes(): boolean {
    return this.purpose === 'volumes';
  }

  open(): Promise<Started> {
    return (this.started ??= this.start());
  }

  async spawn(command: readonly string[]): Promise<ChildProcessWithoutNullStreams> {
    return execInPod(this.workload.api, (await this.open()).name, HELPER_CONTAINER, command);
  }

  async run(script: string, args: readonly string[] = [], options: HostRunOptions = {}): Promise<HostResult> {
    const known = this.open();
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

  /** Why no helper would be admitted, or null if one would. */
  async findObstacle(): Promise<InspectorError | null> {
    if (this.started !== null) return findQuotaShortage(this.workload);
    const tryAdmission = async () =>
      admitHelper(this.workload, { ...(await this.draft()), name: this.newName() }, true);
    const refusal = await resultOrError(tryAdmission());
    if (!(refusal instanceof HostError)) return refusal ?? findQuotaShortage(this.workload);
    if (refusal.fault !== 'refused') throw refusal;
    return new RefusedError('pod-blocked', refusal.message, refusal.hint, { next: refusal.next });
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
    for (const idle of this.shells.values()) idle.trim(0);
    this.shells.clear();
    if (this.mountsVolumes) this.workload.helped.delete(this.server);
    for (const name of this.created) {
      await deleteHelper(this.workload, name);
      this.created.delete(name);
    }
    this.watcher?.end('done\n');
    this.watcher = null;
  }

  private exec(name: string, script: string, args: readonly string[], options: HostRunOptions) {
    const start = () => execInPod(this.workload.api, name, HELPER_CONTAINER, ['/bin/sh', '-c', `exec ${LINE_RUNNER}`]);
    const idle = this.shells.get(name) ?? new IdleShells();
    this.shells.set(name, idle);
    const open = idle.take(false);
    return runScript(this.server, () => open ?? start(), {
      ...options,
      script,
      args,
      startMs: EXEC_MS,
      isReused: open !== null,
      keep: (child) => idle.keep(child, false),
    });
  }

  private async start(): Promise<Started> {
    try {
      const request = await this.draft();
      const { pod, container, user } = request;
      if (!this.mountsVolumes) return await this.create(request);
      const level = await this.findLevel(request);
      const create = (runAsUser: number) => this.create({ ...request, level, user: { ...user, runAsUser } });
      if (user.runAsUser !== NOBODY || userOf(pod, container) !== undefined) return await create(user.runAsUser);
      // Only the image knows the user, but its files show it too.
      const first = await create(NOBODY);
      const paths = request.volumeMounts.map(({ mountPath }) => mountPath);
      const end = await this.exec(first.name, shellScript('sites/kubernetes/shell/volume-owner.sh'), paths, {});
      const owner = 'code' in end ? Number(end.stdout) : 0;
      return owner > 0 && owner !== NOBODY ? await create(owner) : first;
    } catch (error) {
      await this.deleteCreated().catch(() => undefined);
      throw error;
    }
  }

  private async draft(): Promise<Draft> {
    const { pod, container } = await this.subject.look();
    const given = { ...pod.spec.securityContext, ...container.securityContext };
    const user = {
      runAsUser: userOf(pod, container) ?? (given.runAsNonRoot === true ? NOBODY : 0),
      runAsGroup: given.runAsGroup ?? statusOf(pod, container.name)?.user?.linux?.gid,
    };
    const role = { [this.purpose === 'witness' ? WITNESS_LABEL : HELPER_LABEL]: this.workload.name };
    const plain = { session: this.workload.session, image: this.image, pod, container, user, role };
    if (!this.mountsVolumes) return { ...plain, volumeMounts: [], unbound: [] };
    const [unbound, volumeMounts] = await Promise.all([
      this.findUnbound(pod, container),
      this.resolveMounts(pod, container),
    ]);
    return { ...plain, volumeMounts, unbound };
  }

  private async resolveMounts(pod: Pod, container: ContainerSpec): Promise<VolumeMount[]> {
    const mounts = lastingMounts(pod, container);
    if (mounts.every(({ subPathExpr }) => subPathExpr === undefined)) return mounts;
    const variables = new Map<string, string | null>();
    for (const { name, value, isTemplate } of await this.subject.readVariables(pod, container))
      variables.set(name, isTemplate === true && value !== null ? expandReferences(value, variables) : value);
    return mounts.map((mount) => {
      const resolved = resolveMount(mount, variables);
      if (resolved !== null) return resolved;
      const reason = `it is not known which directory the subPathExpr ${mount.subPathExpr} stands for`;
      throw this.failure('refused', reason, 'Its variables must come from the pod or from a ConfigMap');
    });
  }

  /**
   * With SELinux, the runtime draws a level for a pod that names none, and gives that level to its volumes. A helper
   * with another level would lock a running server out of its own files.
   */
  private async findLevel(request: Draft): Promise<string | undefined> {
    const { pod, container } = request;
    const { seLinuxOptions } = { ...pod.spec.securityContext, ...container.securityContext };
    if (seLinuxOptions?.level !== undefined || statusOf(pod, container.name)?.state?.running === undefined)
      return undefined;
    const own = await this.subject.readLabel();
    if (own !== null) return levelIn(own) ?? undefined;

    // The server has no shell. A helper without its volumes shows whether the node has SELinux.
    const { name } = await this.create({ ...request, volumeMounts: [] });
    const end = await this.exec(name, shellScript('sites/kubernetes/shell/selinux-label.sh'), [], {});
    await deleteHelper(this.workload, name);
    this.created.delete(name);
    if (!('code' in end)) throw this.failure('dropped', lastLine(end.words), 'Run the same command again');
    const drawn = levelIn(end.stdout);
    if (drawn === null) return undefined;
    const { api, name: set } = this.workload;
    const level = { spec: { template: { spec: { securityContext: { seLinuxOptions: { level: drawn } } } } } };
    throw this.failure(
      'refused',
      "its node has SELinux, and the server's level is not known, so a second mount would lock the server out",
      'Give the pods a level, and restart this one unless the cluster needs it for its majority. Then run the same command again',
      [api.patchCommand('statefulset', set, level), api.command('delete', 'pod', this.server)],
    );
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

  private newName(): string {
    return `raft-inspector-${this.server}`.slice(0, 56) + `-${randomBytes(3).toString('hex')}`;
  }

  private async create(request: Draft): Promise<Started> {
    const name = this.newName();
    this.watcher ??= deletePodsIfKilled(this.workload.api, `${SESSION_LABEL}=${this.workload.session}`);
    this.created.add(name);
    await admitHelper(this.workload, { ...request, name }).catch((error: unknown) => {
      if (error instanceof HostError && error.fault !== 'dropped') this.created.delete(name);
      throw error;
    });
    if (this.mountsVolumes) this.workload.helped.add(this.server);
    const startedAt = performance.now();
    const isRunning = () => this.isRunning(name, performance.now() - startedAt);
    if ((await waitUntil(isRunning, { ...POLLING, timeoutMs: START_MS })) === null)
      throw this.failure('timeout', `it did not start within ${START_MS / 1000} s`, this.seeEvents());
    return { name, isStandIn: request.unbound.length > 0 };
  }

  /** @throws {HostError} If the helper is not going to run. */
  private async isRunning(name: string, waitedMs: number): Promise<boolean> {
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
    if (waitedMs > FIRST_LOOK_MS) await this.explainDelay(pod, waitedMs);
    return false;
  }

  /** @param reason Why the node has rejected or evicted it. */
  private ended(reason: string | undefined): HostError {
    if (reason !== undefined) return this.failure('refused', reason, this.seeEvents());
    return this.failure('refused', 'it ended at once', 'Check that the image of --helper-image has /bin/sh');
  }

  private async explainDelay(pod: Pod, waitedMs: number): Promise<void> {
    const { pod: server } = await this.subject.look();
    const unschedulable = whyUnschedulable(pod);
    // If the server's pod waits too, an autoscaler has had its chance already.
    if (unschedulable !== null && (waitedMs > PATIENCE_MS || whyUnschedulable(server) !== null))
      throw outOfReach(this.server, `no node can reach its volume (${printable(unschedulable)})`);
    const { nodeName } = pod.spec;
    if (nodeName !== undefined && pod.status?.containerStatuses === undefined) {
      const isLost = isNodeLost(server, await this.workload.nodeOf(pod));
      if (isLost === true) throw outOfReach(this.server, `Kubernetes has lost contact with its node ${nodeName}`);
      if (isLost === null && waitedMs > SILENT_NODE_MS)
        throw outOfReach(this.server, `its node ${nodeName} does not start a helper pod`);
    }
    if (waitedMs <= PATIENCE_MS) return;
    // The kubelet reports the failure of a volume for only one of the pods that wait for it.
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

  private failure(fault: HostFault, reason: string, hint: string, next: readonly Command[] = []): HostError {
    const message = `the helper pod for the volume of ${this.server} cannot be used: ${printable(reason)}`;
    return new HostError(this.server, fault, message, hint, { next });
  }
}

/** Until the word `done` is written to the result, the pods are deleted when this process ends. */
export function deletePodsIfKilled(api: Workload['api'], selector: string): Socket {
  const words = ['delete', 'pods', `--namespace=${api.namespace}`, `--selector=${selector}`];
  const script = shellScript('sites/kubernetes/shell/remove-helpers.sh');
  const child = spawn('/bin/sh', ['-c', script, 'sh', ...api.context.flags, ...words, '--wait=false'], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  const input = child.stdin as Socket;
  for (const emitter of [child, input]) emitter.on('error', () => undefined).unref();
  return input;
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
