// A copy in a pod of its own, which has the image of a server and none of its volumes, labels or credentials. Where the
// namespace admits it, the pod takes its own network down. Otherwise NetworkPolicies cut it off, if a witness proves that.
import type { ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { UnreachableError } from '../../errors.ts';
import { unlessFailed } from '../../live/failures.ts';
import type { AskedProgram } from '../../live/servers/child-server.ts';
import { printable } from '../../model/control-characters.ts';
import { shellScript } from '../../system/shell-script.ts';
import { sleep, waitUntil } from '../../system/wait.ts';
import type { Host, HostResult, HostRunOptions } from '../host.ts';
import { type Api, hasStatus, SEE_ROLE, unless } from '../kubernetes/api.ts';
import { probePlaces } from '../kubernetes/cut-probe.ts';
import { deletePodsIfKilled } from '../kubernetes/helper.ts';
import { execInPod, lastLine, spawnKubectl } from '../kubernetes/kubectl.ts';
import { type ContainerStatus, type Pod, statusOf, whyUnschedulable } from '../kubernetes/objects.ts';
import { PodHost } from '../kubernetes/pod-host.ts';
import type { Workload } from '../kubernetes/workload.ts';
import { LINE_RUNNER, runScript } from '../script.ts';
import { Keeper } from './keeper.ts';
import {
  type CopyEnd,
  type CopyJob,
  type CopyPlace,
  type FindCopyPlace,
  type NoCopyPlace,
  type PlacedServer,
  programInImage,
} from './place.ts';
import {
  CONTAINERS,
  COPY_LABEL,
  copyPod,
  type CopyPodRequest,
  copyPolicies,
  copyPolicyNames,
  findGap,
  listContainers,
  versionPod,
  whyStuck,
} from './pod-spec.ts';

/** An image may have to be pulled. */
const START_MS = 180_000;
/** For this long, the scheduler may take to find a node. */
const PATIENCE_MS = 20_000;
const EXEC_MS = 60_000;
const END_MS = 20_000;
const POLLING = { intervalMs: 100, maxIntervalMs: 300 } as const;
const OTHER_WAY = 'A namespace that admits the capability NET_ADMIN needs no NetworkPolicy';

class UnschedulableError extends UnreachableError {}

export const findPlaceInPod: FindCopyPlace = async (server, needs) => {
  const { host } = server;
  if (!(host instanceof PodHost)) throw new Error(`${host.target} is not a pod`);
  const [workload, real] = await Promise.all([host.session.workload(), host.lookAtServer()]);
  const name = `raft-inspector-copy-${randomBytes(4).toString('hex')}`;
  const request = {
    ...real,
    name,
    needs,
    helperImage: host.session.helperImage,
    program: programInImage(server, needs),
  };
  const place = new PodPlace(host, workload, request);
  const obstacle = await place.examine().catch((error: unknown): NoCopyPlace => {
    const isFull =
      error instanceof UnschedulableError || (hasStatus(error, 403) && error.said.includes('exceeded quota'));
    if (isFull) return { why: (error as Error).message, lacksRoom: true };
    if (error instanceof UnreachableError) return { why: error.message };
    throw error;
  });
  return obstacle === null ? place : { ...obstacle, holdsForAll: true };
};

class PodPlace implements CopyPlace {
  readonly name: string;
  program: AskedProgram;
  private readonly api: Api;
  private dropsNetwork = false;
  private keeper: Keeper | undefined;
  private logs: ChildProcess | undefined;
  private watcher: Socket | undefined;
  private cleared: Promise<void> | undefined;
  private hasPod = false;

  constructor(
    private readonly host: PodHost,
    private readonly workload: Workload,
    private readonly request: CopyPodRequest,
  ) {
    this.api = workload.api;
    this.name = `in the pod ${request.name}`;
    this.program = { binary: `${request.program} in ${request.container.image}`, printed: '' };
  }

  get cut(): string {
    return this.dropsNetwork
      ? 'which had no network interface that was up, and no volume of production'
      : 'under NetworkPolicies that were proven to stop its connections to another pod, and with no volume of production';
  }

  /** Chooses the cut, and asks the image for its version. */
  async examine(): Promise<NoCopyPlace | null> {
    const { api, request } = this;
    const draft = (dropsNetwork: boolean) =>
      api.create('pods', copyPod(request, { directory: '/copy', args: [] }, dropsNetwork), true);
    const privileged = await draft(true).catch(unless([400, 403, 422], null));
    this.dropsNetwork = privileged !== null && privileged.spec.hostNetwork !== true;
    const gap = this.dropsNetwork ? null : await this.findPolicyGap(await draft(false));
    if (gap !== null) return { why: `no pod can be cut off in ${api.namespace}, because ${gap}. ${OTHER_WAY}` };
    const name = `${request.name}-version`;
    this.watch();
    try {
      await api.create('pods', versionPod(request, name));
      const { state } = await this.awaitContainer(name, CONTAINERS.server, 'terminated');
      const printed = (await api.readLog(name, CONTAINERS.server, 20)) ?? '';
      this.program = { ...this.program, printed };
      if (state?.terminated?.exitCode === 0 && printed !== '') return null;
      return {
        why: `${this.program.binary} does not show its version: ${lastLine(printed || (state?.terminated?.reason ?? ''))}`,
      };
    } finally {
      await api.delete('pods', name);
      this.stopWatching();
    }
  }

  async start(job: CopyJob): Promise<PlacedServer> {
    const { api, request, dropsNetwork } = this;
    this.watch();
    this.hasPod = true;
    const pod = await api.create('pods', copyPod(request, job, dropsNetwork));
    const keep = (container: string): Keeper => {
      const args = [job.directory, dropsNetwork ? 'no-network' : 'policies'];
      const { run } = this.inside(container);
      return (this.keeper = new Keeper(
        (options) => run(shellScript('sites/copy/shell/run-in-pod.sh'), args, options),
        job,
      ));
    };
    if (!dropsNetwork) await this.impose(pod);
    await this.awaitContainer(request.name, CONTAINERS.loader, 'running');
    const loader = keep(CONTAINERS.loader);
    await loader.awaitReady();
    if (!dropsNetwork) await this.prove();
    await loader.load();
    await loader.close();
    await this.awaitContainer(request.name, CONTAINERS.keeper, 'running');
    const keeper = keep(CONTAINERS.keeper);
    await keeper.awaitReady();
    return keeper.beside(this.follow(job));
  }

  clear(): Promise<void> {
    return (this.cleared ??= this.remove());
  }

  /** If a call fails, the watcher tries again once this process has ended. */
  private async remove(): Promise<void> {
    const { api, request } = this;
    this.logs?.kill('SIGKILL');
    await this.keeper?.close();
    const removeAll = async (): Promise<void> => {
      await api.delete('pods', request.name);
      const isGone = async (): Promise<boolean> => (await api.get('pods', request.name)) === null;
      if ((await waitUntil(isGone, { ...POLLING, timeoutMs: END_MS })) === null) return;
      const policies = this.dropsNetwork ? [] : copyPolicyNames(request.name);
      await Promise.all(policies.map((name) => api.delete('networkpolicies', name)));
      this.stopWatching();
    };
    if (this.hasPod) await unlessFailed(removeAll());
  }

  private async findPolicyGap(pod: Pod): Promise<string | null> {
    const { api } = this;
    const rights = await Promise.all(['list', 'create', 'delete'].map((verb) => api.may(verb, 'networkpolicies')));
    if (rights.includes(false)) return `you may not list, create and delete NetworkPolicies there (${SEE_ROLE})`;
    return findGap(pod, await api.list('networkpolicies'));
  }

  private async impose(pod: Pod): Promise<void> {
    const { api, workload } = this;
    const policies = copyPolicies(pod, workload.name, workload.session);
    const witness = await this.host.openWitness();
    // A failure shows in the proof.
    witness.open().catch(() => undefined);
    await Promise.all(policies.map((policy) => api.create('networkpolicies', policy)));
    const gap = findGap(pod, await api.list('networkpolicies'));
    if (gap !== null) throw new UnreachableError(gap, '');
  }

  private async prove(): Promise<void> {
    const place = this.inside(CONTAINERS.loader);
    const doubt = await probePlaces(this.host, [{ name: 'it', openNetworkPlace: () => Promise.resolve(place) }]);
    if (doubt !== null) throw new UnreachableError(`${doubt}. It got no data. ${OTHER_WAY}`, '');
  }

  private inside(container: string): Pick<Host, 'run'> {
    const { name } = this.request;
    const start = () => execInPod(this.api, name, container, ['/bin/sh', '-c', `exec ${LINE_RUNNER}`]);
    const run = async (
      script: string,
      args: readonly string[] = [],
      options: HostRunOptions = {},
    ): Promise<HostResult> => {
      const end = await runScript(name, start, { ...options, script, args, startMs: EXEC_MS });
      if ('code' in end) return end;
      throw new UnreachableError(end.reached === 'script' ? 'the connection to it has ended' : lastLine(end.words), '');
    };
    return { run };
  }

  /** @throws {UnreachableError} If the container is not going to get there. */
  private async awaitContainer(name: string, container: string, wanted: 'running' | 'terminated') {
    const startedAt = performance.now();
    const look = async (): Promise<ContainerStatus | null> => {
      const pod = await this.api.get('pods', name);
      if (pod === null) throw new UnreachableError('the pod of the copy was deleted', '');
      const found = listContainers(pod).find((each) => each.name === container);
      if (found?.state?.[wanted] !== undefined) return found;
      const [unschedulable, stuck] = [whyUnschedulable(pod), whyStuck(pod)];
      if (unschedulable !== null && performance.now() - startedAt > PATIENCE_MS)
        throw new UnschedulableError(`no node can take the pod of the copy (${printable(unschedulable)})`, '');
      if (stuck !== null) throw new UnreachableError(`the pod of the copy does not start: ${printable(stuck)}`, '');
      return null;
    };
    const status = await waitUntil(look, { ...POLLING, timeoutMs: START_MS });
    if (status !== null) return status;
    throw new UnreachableError(`the pod of the copy did not start within ${START_MS / 1000} s`, '');
  }

  /** Passes on the server's log, and resolves when the server has ended. */
  private async follow({ onLog }: CopyJob): Promise<CopyEnd> {
    const { api, request } = this;
    const words = [
      'logs',
      '--follow',
      `--namespace=${api.namespace}`,
      `--container=${CONTAINERS.server}`,
      request.name,
    ];
    const logs = (this.logs = spawnKubectl(api.context, words));
    logs.stdout.on('data', onLog);
    logs.stderr.resume();
    await once(logs, 'close').catch(() => undefined);
    while (this.cleared === undefined) {
      const { terminated } =
        statusOf(await unlessFailed(api.get('pods', request.name)), CONTAINERS.server)?.state ?? {};
      if (terminated !== undefined) return { code: terminated.exitCode ?? 1 };
      await sleep(1000);
    }
    return { loss: 'it was removed' };
  }

  /** Deletes the pods if this process is killed. Kubernetes then deletes their policies. */
  private watch(): void {
    this.watcher = deletePodsIfKilled(this.api, `${COPY_LABEL}=${this.request.name}`);
  }

  private stopWatching(): void {
    this.watcher?.end('done\n');
  }
}
