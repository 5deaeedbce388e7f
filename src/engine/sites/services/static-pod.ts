import path from 'node:path';
import { PartialError } from '../../errors.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { shellScript } from '../../system/shell-script.ts';
import { waitUntil } from '../../system/wait.ts';
import type { Host } from '../host.ts';
import { findDataDir, listPods, parkedManifestPath, type PodIdentity, readPodIdentity } from './pod-manifest.ts';
import { killProcesses } from '../processes.ts';
import type { Retirement, Service } from './service.ts';
import { runTask } from '../task.ts';
import { readAboveTraces, tailArguments } from './log-tail.ts';
import { reasonInLog } from './server-log.ts';

const LOG_LINES = 60;

export interface StaticPodOptions {
  /** Where the kubelet keeps the logs of pods. */
  readonly logs?: string;
  /** How long the kubelet may take to notice a change. It reads the directory every 20 s if inotify fails. */
  readonly noticeMs?: number;
  /** How long a server may take to end after SIGTERM. */
  readonly graceMs?: number;
  /**
   * How long a start may take before the kubelet is restarted, and again after that. The kubelet may have to pull an
   * image, and each of its calls to an API server that has lost its etcd holds it up for 34 s.
   */
  readonly startMs?: number;
  /** Whether the server may be ended without waiting for its clients. An API server would keep its watches for 30 s. */
  readonly isStateless?: boolean;
}

const DEFAULTS = { logs: '/var/log/pods', noticeMs: 22_000, graceMs: 30_000, startMs: 60_000, isStateless: false };

/** A kubelet may be part of another program. Where none is seen, the server must stay away for this long. */
const UNKNOWN_SUPERVISOR_MS = 2000;

/**
 * A static pod is stopped by parking its manifest where the kubelet does not look, and started by returning it.
 * @param manifestPath Where the manifest belongs, even if it is parked now.
 */
export function staticPodService(host: Host, manifestPath: string, options: StaticPodOptions = {}): Service {
  return new StaticPod(host, manifestPath, { ...DEFAULTS, ...options });
}

/** Lists the processes of the server in a static pod. */
export function findStaticPodPids(host: Host, manifestPath: string): Promise<number[]> {
  return new StaticPod(host, manifestPath, DEFAULTS).findPids();
}

interface PodState {
  readonly isInPlace: boolean;
  readonly hasKubelet: boolean;
  /** Whether the process exists that holds the pod's namespaces. The kubelet ends it after the pod's containers. */
  readonly hasSandbox: boolean;
  readonly pids: readonly string[];
  /** Changes whenever the server writes to its log. */
  readonly logMark: string | null;
}

class StaticPod implements Service {
  readonly kind = 'static-pod';
  readonly title: string;
  /** A manifest stays parked across reboots. */
  readonly retirement: Retirement = {
    isPossible: async () => true,
    apply: async () => `mv ${shellQuote(parkedManifestPath(this.manifestPath))} ${shellQuote(this.manifestPath)}`,
  };

  constructor(
    private readonly host: Host,
    private readonly manifestPath: string,
    private readonly options: Required<StaticPodOptions>,
  ) {
    this.title = `static pod ${path.posix.basename(manifestPath)}`;
  }

  async isRunning(): Promise<boolean> {
    return (await this.findPids()).length > 0;
  }

  async findPids(): Promise<number[]> {
    return (await this.look(await this.identifyPod())).pids.map(Number);
  }

  async stop(): Promise<void> {
    const { noticeMs, isStateless } = this.options;
    const pod = await this.identifyPod();
    await this.refuseCopies(pod);
    const before = await this.look(pod);
    const isStopping = (await this.move('park', shellScript('sites/shell/pod-park.sh'))) !== '';
    if (!isStopping && !isAlive(before)) return;
    if (isStateless) await this.endProcesses(pod, 0);

    // Without a process, the pod may be waiting for its next restart. Only its end shows that the kubelet has noticed.
    let wasSeen = isThere(before);
    const noticed = await this.watch(pod, noticeMs, (state) => {
      wasSeen ||= isThere(state);
      return !state.hasKubelet || (wasSeen && !isThere(state));
    });
    // A kubelet ends no pod until it has reached an API server once, and none while it waits for one that hangs. It may
    // then start the pod again, and starts no changed one of the same name. A new kubelet knows only the directory.
    if (noticed === null && (await this.look(pod)).hasSandbox) await restartKubelet(this.host);
    await this.endProcesses(pod, before.hasKubelet ? 0 : Math.min(noticeMs, UNKNOWN_SUPERVISOR_MS));
    await this.move('park', shellScript('sites/shell/pod-mark-stopped.sh'));
  }

  async kill(): Promise<void> {
    await killProcesses(this.host, (await this.look(await this.identifyPod())).pids);
    await this.stop();
  }

  async start(): Promise<void> {
    const { noticeMs, startMs } = this.options;
    const pod = await this.identifyPod();
    const found = await this.look(pod);
    if (found.isInPlace && isAlive(found)) {
      await this.move('return', shellScript('sites/shell/pod-return.sh'));
      return;
    }
    // The kubelet waits up to five minutes between the restarts of a pod that keeps failing, but not for a new pod.
    // This also finishes an interrupted stop, whose process would otherwise be taken for the new one.
    await this.stop();
    const { logMark, hasKubelet } = await this.look(pod);
    await this.move('return', shellScript('sites/shell/pod-return.sh'));
    if (!hasKubelet) await this.host.run('systemctl start kubelet', [], { timeoutMs: 120_000 });

    const wasTried = (state: PodState): boolean => isAlive(state) || (state.logMark ?? logMark) !== logMark;
    let state = await this.watch(pod, noticeMs, wasTried);
    if (state === null && (await this.watch(pod, noticeMs / 10, (now) => now.hasKubelet)) === null)
      throw new PartialError(
        `${this.host.name}: ${pod.program} cannot start, because the kubelet is not running`,
        'Start the kubelet there, then run the same command again',
      );
    state ??= await this.watch(pod, startMs, wasTried);
    if (state === null) await restartKubelet(this.host);
    state ??= await this.watch(pod, startMs, wasTried);
    if (state !== null && (isAlive(state) || (await this.watch(pod, noticeMs / 4, isAlive)) !== null)) return;

    const reason = state === null ? null : reasonInLog(await this.readLog(LOG_LINES));
    throw new PartialError(
      state === null
        ? `${this.host.name}: the kubelet does not start ${this.manifestPath}`
        : `${this.host.name}: ${pod.program} ended right after its start${reason === null ? '' : `: ${reason}`}`,
      `Read ${state === null ? 'the log of the kubelet' : `its log in ${this.options.logs}`} there, then run the same command again`,
    );
  }

  async readLog(lines: number): Promise<string | null> {
    const place = this.logArguments(await this.identifyPod());
    return readAboveTraces(lines, (depth) => this.readTail([...place, ...tailArguments(lines, depth)]));
  }

  private async readTail(args: readonly string[]): Promise<string | null> {
    const { code, stdout } = await this.host.run(shellScript('sites/shell/pod-log.sh'), args);
    // The container runtime puts the time, the stream and a tag before each line. `P` tags a line that continues.
    return code === 0
      ? stdout.replaceAll(/^\S+ std(?:out|err) (?:P (.*)\n|F ?)/gm, (_all, part?: string) => part ?? '')
      : null;
  }

  private identifyPod(): Promise<PodIdentity> {
    return readPodIdentity(this.host, this.manifestPath);
  }

  /** The kubelet reads every file of the directory, so a backup of the manifest would keep the pod running. */
  private async refuseCopies(pod: PodIdentity): Promise<void> {
    const { dir, base } = path.posix.parse(this.manifestPath);
    for (const [name, other] of await listPods(this.host, dir))
      if (name !== base && other.name === pod.name && other.namespace === pod.namespace)
        throw new PartialError(
          `${this.host.name}: ${dir}/${name} describes the same pod as ${base}, so the kubelet would keep it running`,
          `Move one of the two files out of ${dir}, then run the same command again`,
        );
  }

  private move(verb: string, script: string): Promise<string> {
    const paths = [this.manifestPath, parkedManifestPath(this.manifestPath)];
    return runTask(this.host, `${verb} ${this.manifestPath}`, script, paths);
  }

  /**
   * Signals the processes that the kubelet has not ended. Containers outlive a kubelet that is down.
   * @param quietMs How long there must be none.
   */
  private async endProcesses(pod: PodIdentity, quietMs: number): Promise<void> {
    const { isStateless, graceMs } = this.options;
    for (const signal of ['TERM', 'KILL', 'KILL', null]) {
      const { pids = [] } = (await this.watch(pod, quietMs, isAlive)) ?? {};
      if (pids.length === 0) return;
      if (signal === null)
        throw new PartialError(
          `${this.host.name}: ${pod.program} still runs, although ${this.manifestPath} is parked`,
          `Find out what starts process ${pids.join(', ')}, then run the same command again`,
        );
      await this.host.run('signal=$1; shift; kill -s "$signal" "$@"', [signal, ...pids]);
      const patienceMs = isStateless && signal === 'TERM' ? graceMs / 10 : graceMs;
      await this.watch(pod, patienceMs, (state) => !state.pids.some((pid) => pids.includes(pid)));
    }
  }

  private watch(pod: PodIdentity, timeoutMs: number, holds: (state: PodState) => boolean): Promise<PodState | null> {
    const check = async (): Promise<PodState | null> => {
      const state = await this.look(pod);
      return holds(state) ? state : null;
    };
    return waitUntil(check, { timeoutMs, intervalMs: 100, maxIntervalMs: 500 });
  }

  private logArguments(pod: PodIdentity): string[] {
    return [this.options.logs, `${pod.namespace}_${pod.name}`, pod.container];
  }

  private async look(pod: PodIdentity): Promise<PodState> {
    const args = [...this.logArguments(pod), pod.program.slice(0, 15), this.manifestPath];
    const lines = (
      await runTask(this.host, `look for ${pod.program}`, shellScript('sites/shell/pod-look.sh'), args)
    ).split('\n');
    const facts = (kind: string): string[] =>
      lines.filter((line) => line.startsWith(`${kind} `)).map((line) => line.slice(kind.length + 1));
    const uids = facts('uid');
    return {
      isInPlace: lines.includes('in-place'),
      hasKubelet: facts('kubelet').length > 0,
      hasSandbox: facts('pause').some((line) => uids.includes(parseProcess(line).podUid ?? '')),
      pids: facts('server')
        .map(parseProcess)
        .filter((process) => belongsTo(pod, process))
        .map(({ pid }) => pid),
      logMark: facts('log')[0] ?? null,
    };
  }
}

const kubeletRestarts = new WeakMap<Host, Promise<unknown>>();

/** Containers keep running meanwhile. Pods that need it at the same time share one restart. A failure is ignored. */
async function restartKubelet(host: Host): Promise<void> {
  const restart =
    kubeletRestarts.get(host) ??
    host.run('systemctl try-restart kubelet', [], { timeoutMs: 120_000 }).finally(() => kubeletRestarts.delete(host));
  kubeletRestarts.set(host, restart);
  await restart;
}

function isThere(state: PodState): boolean {
  return isAlive(state) || state.hasSandbox;
}

function isAlive(state: PodState): boolean {
  return state.pids.length > 0;
}

interface PodProcess {
  readonly pid: string;
  readonly podUid: string | null;
  readonly words: readonly string[];
}

function parseProcess(line: string): PodProcess {
  const [head = '', ...words] = line.split('\t');
  // The systemd cgroup driver writes the dashes of a uid as underscores.
  const podUid = [...head.matchAll(/pod([0-9a-f][0-9a-f_-]{31,35})/g)].at(-1)?.[1]?.replaceAll('_', '-') ?? null;
  return { pid: head.slice(0, head.indexOf(' ')), podUid, words };
}

/** The same program may run in other pods of a host. Those of an API server have a UUID, and static pods a hash. */
function belongsTo(pod: PodIdentity, { podUid, words }: PodProcess): boolean {
  if (podUid !== null && podUid.includes('-') && podUid !== pod.uid) return false;
  return pod.dataDir === null || findDataDir(words) === pod.dataDir;
}
