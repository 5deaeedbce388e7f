import net from 'node:net';
import path from 'node:path';
import { UsageError } from '../../errors.ts';
import { isLoopback } from '../../live/client-listener.ts';
import { unlessRejected } from '../../live/failures.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { splitAddress } from '../../system/route.ts';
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
  type Reach,
  type ReachOptions,
} from '../host.ts';
import { ServerShell } from '../server-shell.ts';
import type { Service } from '../service.ts';
import { tryConnection } from '../try-connection.ts';
import { lastingMounts } from './helper-spec.ts';
import { Helper } from './helper.ts';
import { formatKubectl, spawnKubectl } from './kubectl.ts';
import { addressesOf, type ContainerSpec, type Pod } from './objects.ts';
import { isStopped, PodService, withoutStopMark } from './pod-service.ts';
import type { PodSession } from './session.ts';

const MAX_FILE_BYTES = 1024 ** 2;

/** One pod of a StatefulSet, whether it exists or not. Scripts run in a helper pod, and connections use port-forwards. */
export class PodHost implements Host, Container {
  readonly container: Container = this;
  readonly target: string;
  /** The container that runs the server. It is the first one until `serveFrom` says otherwise. */
  private containerName: string | null = null;
  private helper: Helper | null = null;
  /** Set if scripts run in the server's own container. */
  private readonly shell: ServerShell | null;

  constructor(
    readonly session: PodSession,
    readonly name: string,
  ) {
    this.target = `k8s://${session.namespace}/${name}`;
    this.shell = session.options.avoidsHelpers === true ? new ServerShell(name) : null;
    session.hosts.add(this);
  }

  /** The pod as it is, or as the template would make it. Its images are those that the server runs. */
  async look(): Promise<Pod> {
    const workload = await this.session.workload();
    const found = await workload.api.get('pods', this.name);
    if (found === null && !workload.podNames.includes(this.name))
      throw new UsageError(`the StatefulSet ${workload.name} has no pod ${this.name}`, 'Check the name');
    const pod = found ?? workload.podFromTemplate(this.name);
    const containers = pod.spec.containers.map((each) => ({ ...each, image: withoutStopMark(each.image) }));
    return { ...pod, spec: { ...pod.spec, containers } };
  }

  /** Chooses the container of the server, and returns its service. */
  async serveFrom(container: string, needsAddress: boolean): Promise<Service> {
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
      if (this.shell !== null) return await this.runInServer(this.shell, script, args, options);
      if (options.asLoginUser !== true) await (await this.session.workload()).confirmLease();
      return await (await this.openHelper()).run(script, args, options);
    } catch (error) {
      // Whoever reads the output must not wait for ever.
      if (options.output?.writableEnded === false) options.output.destroy();
      throw error;
    }
  }

  async forward(address: string): Promise<string> {
    const pod = await this.findPodAt(address);
    if (pod !== null) return (await this.session.forwardTo(pod, splitAddress(address).port)).address();
    throw new HostError(this.name, 'forwarding', `${address} is not a pod of the same StatefulSet`, '');
  }

  async reach(address: string, timeoutMs: number, options: ReachOptions = {}): Promise<Reach> {
    const pod = await this.findPodAt(address);
    if (pod !== null) return (await this.session.forwardTo(pod, splitAddress(address).port)).reach(timeoutMs);
    if (options.toForward === true) return 'silent';
    const answer = await tryConnection(this, address, timeoutMs);
    if (answer !== null) return answer;
    const hint = 'Name an image that has nc with --helper-image';
    throw new HostError(this.name, 'forwarding', `the helper pod of ${this.name} cannot try a connection`, hint);
  }

  async close(): Promise<void> {
    this.shell?.close();
    await this.helper?.remove().finally(() => (this.helper = null));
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

  async readFile(given: string): Promise<ContainerFile> {
    const file = path.posix.resolve('/', given);
    const { pod, container } = await this.lookAtServer();
    const found = await (await this.session.content()).readFile(pod, container, file);
    if (found.kind === 'file') return found;
    // The server's own container has its Secrets mounted.
    const isInReach = (found.kind === 'denied' && this.shell !== null) || (await this.isLasting(file));
    if (!isInReach) return found;
    return (await unlessRejected(MissingProgramError, this.readWithScript(file))) ?? found;
  }

  private async readWithScript(file: string): Promise<ContainerFile> {
    const script = shellScript('hosts/shell/read-place.sh');
    const { stdout } = await this.run(script, [file, String(MAX_FILE_BYTES + 1)], { maxBytes: 2 * MAX_FILE_BYTES });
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

  private async runInServer(shell: ServerShell, script: string, args: readonly string[], options: HostRunOptions) {
    const { api } = await this.session.workload();
    const container = this.containerName === null ? [] : [`--container=${this.containerName}`];
    const words = ['exec', '--stdin', `--namespace=${api.namespace}`, ...container, this.name, '--'];
    try {
      return await shell.run((command) => spawnKubectl(api.context, [...words, ...command]), script, args, options);
    } catch (error) {
      if (!(error instanceof HostError) || (await api.may('create', 'pods/exec', this.name))) throw error;
      const hint = `Ask for the right to create pods/exec in the namespace ${api.namespace}`;
      throw new HostError(this.name, 'refused', `you may not run commands in the pod ${this.name}`, hint);
    }
  }

  private async lookAtServer(): Promise<{ pod: Pod; container: ContainerSpec }> {
    const pod = await this.look();
    const { containers } = pod.spec;
    const container = containers.find(({ name }) => name === this.containerName) ?? (containers[0] as ContainerSpec);
    return { pod, container };
  }

  private async openHelper(): Promise<Helper> {
    const workload = await this.session.workload();
    return (this.helper ??= new Helper(workload, this.name, this.session.helperImage, () => this.lookAtServer()));
  }

  private async findPodAt(address: string): Promise<string | null> {
    const { host } = splitAddress(address);
    return isLoopback(host) ? this.name : (await this.session.workload()).findPodAt(host);
  }
}
