import net from 'node:net';
import path from 'node:path';
import { InspectorError, UsageError } from '../../errors.ts';
import { CONTAINER_ABILITIES } from '../abilities.ts';
import { resultOrError, unlessFailed, unlessRejected } from '../../live/failures.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import type { WorkloadState } from '../../model/workload.ts';
import { isBelow } from '../../system/scope.ts';
import { shellScript } from '../../system/shell-script.ts';
import {
  type Container,
  type ContainerFile,
  type Host,
  HostError,
  type HostResult,
  type HostRunOptions,
  MissingProgramError,
  type Orchestrator,
  type Reach,
  type ReachOptions,
  ServerEndedError,
} from '../host.ts';
import type { Service } from '../services/service.ts';
import { tryConnection } from '../try-connection.ts';
import { fencePod, unfencePod } from './fence.ts';
import { lastingMounts, mainDirectory } from './helper-spec.ts';
import { type HelpedServer, Helper, outOfReach } from './helper.ts';
import { formatKubectl } from './kubectl.ts';
import { addressesOf, type ContainerSpec, type Pod } from './objects.ts';
import { OwnContainer } from './own-container.ts';
import { isProjected } from './pod-content.ts';
import { PodNetwork } from './pod-network.ts';
import { PodService } from './pod-service.ts';
import { describeLostNode, isRunning } from './pod-standing.ts';
import type { RelayPlace } from './relay.ts';
import type { PodSession } from './session.ts';
import { isStopped, withoutStopMark } from './stop-mark.ts';
import { readWorkloadState } from './workload-state.ts';

const MAX_FILE_BYTES = 1024 ** 2;

/**
 * One pod of a StatefulSet, whether it exists or not. Scripts run in the container of the server while that runs and has
 * a shell, and otherwise in a helper pod.
 */
export class PodHost implements Host, Container, Orchestrator {
  readonly abilities = CONTAINER_ABILITIES;
  readonly container: Container = this;
  readonly orchestrator: Orchestrator = this;
  readonly target: string;
  /** The container that runs the server. It is the first one until `serveFrom` says otherwise. */
  private containerName: string | null = null;
  private helper: Helper | null = null;
  private own: OwnContainer | null = null;
  /** It mounts no volume. */
  private networkHelper: Helper | null = null;
  private witness: Helper | null = null;
  private preparing: Promise<unknown> | null = null;
  private readonly supplied = new Map<string, ContainerFile>();
  private readonly network: PodNetwork;

  constructor(
    readonly session: PodSession,
    readonly name: string,
  ) {
    this.target = `k8s://${session.namespace}/${name}`;
    this.network = new PodNetwork(session, name, () => this.openNetworkPlace());
    session.hosts.add(this);
  }

  /** The pod as it is, or as the template would make it. Its images are those that the server runs. */
  async look(): Promise<Pod> {
    const workload = await this.session.workload();
    const found = await workload.api.get('pods', this.name);
    if (found === null && !workload.podNames.includes(this.name))
      throw new UsageError(`the StatefulSet ${workload.name} has no pod ${this.name}`, 'Check the name');
    const pod = found ?? (await workload.draftPod(this.name));
    const containers = pod.spec.containers.map((each) => ({ ...each, image: withoutStopMark(each.image) }));
    return { ...pod, spec: { ...pod.spec, containers } };
  }

  /** Chooses the container of the server, and returns its service. */
  async serveFrom(container: string, needsAddress: boolean): Promise<Service> {
    if (this.containerName !== container) this.closeOwn();
    this.containerName = container;
    const forget = (): Promise<void> => this.session.resetForwards(this.name);
    return new PodService(
      this,
      await this.session.workload(),
      container,
      await this.openHelper(),
      forget,
      needsAddress,
    );
  }

  async run(script: string, args: readonly string[] = [], options: HostRunOptions = {}): Promise<HostResult> {
    try {
      return await this.runSomewhere(script, args, options);
    } catch (error) {
      // Whoever reads the output must not wait for ever.
      if (options.output?.writableEnded === false) options.output.destroy();
      throw error;
    }
  }

  forward(address: string): Promise<string> {
    return this.network.forward(address);
  }

  reach(address: string, timeoutMs: number, options: ReachOptions = {}): Promise<Reach> {
    return this.network.reach(address, timeoutMs, options);
  }

  /** A helper pod would prove nothing, because a NetworkPolicy selects pods by their labels. */
  async reachAsServer(address: string, timeoutMs: number): Promise<Reach | null> {
    const own = await this.openOwn();
    return (await own.canRead()) ? tryConnection(own, address, timeoutMs) : null;
  }

  async runProgram(words: readonly string[], timeoutMs: number): Promise<HostResult> {
    return (await this.openOwn()).runProgram(words, timeoutMs);
  }

  async close(): Promise<void> {
    // It may have been used again since it left, and the others must not end the connection before its helper is gone.
    this.session.hosts.add(this);
    await this.preparing;
    this.closeOwn();
    await this.network.close();
    await Promise.all([this.helper, this.networkHelper, this.witness].map(async (helper) => helper?.remove())).finally(
      () => (this.helper = null),
    );
    await this.session.leave(this);
  }

  async check(): Promise<void> {
    await this.look();
  }

  async mayRun(): Promise<boolean> {
    const [{ api }, { container }] = await Promise.all([this.session.workload(), this.lookAtServer()]);
    return !isStopped(await api.get('pods', this.name), container.name) || (await this.helper?.isStandIn()) === true;
  }

  async hostname(): Promise<string> {
    return (await this.look()).spec.hostname ?? this.name;
  }

  /** The names of other pods are not looked up, because they change with the pods. */
  async readNetwork(names: readonly string[]): Promise<{ own: string[]; resolved: Record<string, string[]> }> {
    const workload = await this.session.workload();
    const resolve = async (name: string): Promise<[string, string[]]> => {
      if (net.isIP(name) !== 0) return [name, [name]];
      const pod = await workload.findPodAt(name);
      return [name, pod === null ? [] : addressesOf(await workload.api.get('pods', pod))];
    };
    return { own: addressesOf(await this.look()), resolved: Object.fromEntries(await Promise.all(names.map(resolve))) };
  }

  /** Lets `readFile` return this content for a path that the container does not have. */
  supplyFile(file: string, content: Buffer): void {
    this.supplied.set(file, { kind: 'file', content });
  }

  async readFile(given: string): Promise<ContainerFile> {
    const file = path.posix.resolve('/', given);
    const supplied = this.supplied.get(file);
    if (supplied !== undefined) return supplied;
    const { pod, container } = await this.lookAtServer();
    const found = await (await this.session.content()).readFile(pod, container, file);
    if (found.kind === 'file') return found;
    if (await this.isLasting(file))
      return (await unlessRejected(MissingProgramError, this.readWithScript(this, file))) ?? found;
    if (found.kind !== 'denied' && isProjected(pod, container, file)) return found;
    // Only the server's own container shows the files of its image, and those that another program has written.
    const own = await this.openOwn();
    // A command that runs for months must try again after one call has failed.
    if (found.kind === 'denied' && this.avoidsHelpers)
      return (await unlessRejected(MissingProgramError, this.readWithScript(own, file))) ?? found;
    return ((await own.canRead()) ? await unlessFailed(this.readWithScript(own, file)) : null) ?? found;
  }

  private async readWithScript(place: Pick<Host, 'run'>, file: string): Promise<ContainerFile> {
    const script = shellScript('sites/shell/read-place.sh');
    const { stdout } = await place.run(script, [file, String(MAX_FILE_BYTES + 1)], { maxBytes: 2 * MAX_FILE_BYTES });
    const [kind, rest] = [stdout.slice(0, stdout.indexOf('\n')), stdout.slice(stdout.indexOf('\n') + 1)];
    if (kind === 'file') return { kind, content: Buffer.from(rest, 'base64') };
    return kind === 'directory' ? { kind, names: rest.split('/').slice(0, -1) } : { kind: 'missing' };
  }

  /** Whether a path is on a volume that outlives the pod, and that the helper therefore sees. */
  async isLasting(file: string): Promise<boolean> {
    const { pod, container } = await this.lookAtServer();
    return lastingMounts(pod, container).some(({ mountPath }) => isBelow(file, path.posix.resolve('/', mountPath)));
  }

  formatCommand(words: readonly string[]): string {
    const container = this.containerName === null ? [] : ['-c', this.containerName];
    const rest = ['exec', '-it', this.name, ...container, '--', ...words].map(shellQuote).join(' ');
    return `${formatKubectl(this.session.options, this.session.namespace)} ${rest}`;
  }

  async readWorkload(): Promise<WorkloadState> {
    return readWorkloadState(await this.session.workload());
  }

  async isOwnName(name: string): Promise<boolean> {
    const workload = await this.session.workload();
    return workload.isOwnService(name) || (await workload.findPodAt(name)) !== null;
  }

  async needsHelper(): Promise<boolean> {
    return !this.avoidsHelpers && !(await (await this.openOwn()).canRead());
  }

  async findHelperObstacle(): Promise<InspectorError | null> {
    return (await this.openHelper()).findObstacle();
  }

  async fence(isOff: boolean): Promise<string> {
    const [workload, { container }] = await Promise.all([this.session.workload(), this.lookAtServer()]);
    return fencePod(workload, this.name, container.name, isOff);
  }

  async unfence(): Promise<void> {
    await unfencePod(await this.session.workload(), this.name);
  }

  /**
   * Opens the way to the pods that may run on lost nodes.
   * @throws {HostError} `unreachable`, if this pod is on such a node itself.
   */
  async checkNodes(): Promise<void> {
    const lost = await (await this.session.workload()).findPodsOnLostNodes();
    const own = lost.find(({ metadata }) => metadata.name === this.name);
    if (own !== undefined) throw outOfReach(this.name, describeLostNode(own));
    if (lost.some(isRunning) && isRunning(await this.look())) await this.network.prepareRelay();
  }

  /** Begins to start the pods that a probe of the cut needs. A failure shows when they are used. */
  prepareProbe(role: 'with-witness' | 'alone'): void {
    const startWitness = async () => role === 'with-witness' && (await this.openWitness()).open();
    this.preparing ??= Promise.allSettled([this.openNetworkPlace(), startWitness()]);
  }

  /** A pod on the same node that does not belong to the servers. It is made on first use, and ends with this host. */
  async openWitness(): Promise<Helper> {
    const [workload, subject] = await Promise.all([this.session.workload(), this.describeServer()]);
    return (this.witness ??= new Helper(workload, this.name, this.session.helperImage, subject, 'witness'));
  }

  /** The server's own container is preferred, because a NetworkPolicy may let only that through. */
  async openNetworkPlace(): Promise<RelayPlace> {
    const own = await this.openOwn();
    if (this.avoidsHelpers || (await own.hasNetcat())) return own;
    const [workload, subject] = await Promise.all([this.session.workload(), this.describeServer()]);
    this.networkHelper ??= new Helper(workload, this.name, this.session.helperImage, subject, 'network');
    await this.networkHelper.open();
    return this.networkHelper;
  }

  private get avoidsHelpers(): boolean {
    return this.session.options.avoidsHelpers === true;
  }

  private async runSomewhere(script: string, args: readonly string[], options: HostRunOptions): Promise<HostResult> {
    if (options.asLoginUser !== true) await (await this.session.workload()).confirmLease();
    if (!(await this.needsHelper())) {
      const result = await resultOrError((await this.openOwn()).run(script, args, options));
      if (!(result instanceof InspectorError)) return result;
      if (!(result instanceof HostError) || this.avoidsHelpers) throw result;
      // The server may just have ended. Only the caller can repeat a stream that was begun.
      if ((options.input ?? options.output) != null)
        throw result.fault === 'dropped' ? new ServerEndedError(result) : result;
    }
    return (await this.openHelper()).run(script, args, options);
  }

  private async openOwn(): Promise<OwnContainer> {
    if (this.own !== null) return this.own;
    const [workload, { pod, container }] = await Promise.all([this.session.workload(), this.lookAtServer()]);
    const directory = this.avoidsHelpers ? null : (mainDirectory(lastingMounts(pod, container)) ?? null);
    return (this.own ??= new OwnContainer(workload, this.name, container.name, directory));
  }

  async lookAtServer(): Promise<{ pod: Pod; container: ContainerSpec }> {
    const pod = await this.look();
    const { containers } = pod.spec;
    const container = containers.find(({ name }) => name === this.containerName) ?? (containers[0] as ContainerSpec);
    return { pod, container };
  }

  private async openHelper(): Promise<Helper> {
    const [workload, subject] = await Promise.all([this.session.workload(), this.describeServer()]);
    return (this.helper ??= new Helper(workload, this.name, this.session.helperImage, subject));
  }

  private async describeServer(): Promise<HelpedServer> {
    const content = await this.session.content();
    return {
      look: () => this.lookAtServer(),
      readVariables: (pod, container) => content.readVariables(pod, container),
      readLabel: async () => (await this.openOwn()).readLabel(),
    };
  }

  private closeOwn(): void {
    this.own?.close();
    this.own = null;
  }
}
