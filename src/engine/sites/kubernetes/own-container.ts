import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { unlessFailed } from '../../live/failures.ts';
import { shellScript } from '../../system/shell-script.ts';
import { HostError, type HostResult, type HostRunOptions } from '../host.ts';
import { ServerShell } from '../server-shell.ts';
import { execInPod } from './kubectl.ts';
import { type ContainerStatus, type Pod, statusOf } from './objects.ts';
import { stopOf } from './stop-mark.ts';
import type { Workload } from './workload.ts';

const CRASH_LOOP_SECONDS = 2;
const KEPT_CHARS = 4096;

/** Runs scripts in the container of a server. That needs no second pod, and so leaves its volumes as they are. */
export class OwnContainer {
  private readonly shell: ServerShell;
  private netcat: Promise<boolean> | null = null;
  /** What is known about the container that ran last. */
  private known: { readonly id: string | undefined; canRead: Promise<boolean> } | null = null;

  /** @param directory The directory in which scripts begin, or null for that of the server. */
  constructor(
    private readonly workload: Workload,
    private readonly pod: string,
    private readonly container: string,
    private readonly directory: string | null,
  ) {
    this.shell = new ServerShell(pod);
  }

  /** Whether the server runs, is not about to end, and has the programs that read its data. */
  async canRead(): Promise<boolean> {
    const pod = await this.workload.api.get('pods', this.pod);
    const status = pod === null || isEnding(pod, this.container) ? undefined : statusOf(pod, this.container);
    if (status?.state?.running === undefined) return false;
    if (this.known?.id !== status.containerID || this.known === null) {
      this.shell.close();
      this.known = { id: status.containerID, canRead: this.hasTools(status) };
    }
    return this.known.canRead;
  }

  /** @throws {MissingProgramError} If the image has no shell. @throws {HostError} */
  async run(script: string, args: readonly string[] = [], options: HostRunOptions = {}): Promise<HostResult> {
    const { api } = this.workload;
    const enter = this.directory === null ? [] : ['/bin/sh', '-c', 'cd "$0" && exec "$@"', this.directory];
    const exec = (command: readonly string[]) => this.exec([...enter, ...command]);
    try {
      return await this.shell.run(exec, script, args, options);
    } catch (error) {
      if (!(error instanceof HostError)) throw error;
      if (this.known !== null) this.known.canRead = Promise.resolve(false);
      if (await api.may('create', 'pods/exec', this.pod)) throw error;
      const hint = `Ask for the right to create pods/exec in the namespace ${api.namespace}`;
      throw new HostError(this.pod, 'refused', `you may not run commands in the pod ${this.pod}`, hint);
    }
  }

  /** Keeps the end of each output, where a program says why it has failed. */
  async runProgram(words: readonly string[], timeoutMs: number): Promise<HostResult> {
    const child = this.exec(words);
    const output = { stdout: '', stderr: '' };
    for (const name of ['stdout', 'stderr'] as const)
      child[name].on('data', (chunk: Buffer) => (output[name] = (output[name] + chunk.toString()).slice(-KEPT_CHARS)));
    child.stdin.on('error', () => undefined).end();
    const timer = setTimeout(() => child.kill('SIGKILL'), timeoutMs);
    const code = await new Promise<number | null>((resolve) =>
      child.once('close', resolve).once('error', () => resolve(null)),
    );
    clearTimeout(timer);
    return { code: code ?? 1, ...output };
  }

  async hasNetcat(): Promise<boolean> {
    if (!(await this.canRead())) return false;
    return (this.netcat ??= unlessFailed(this.run('command -v nc')).then((result) => result?.code === 0));
  }

  async spawn(command: readonly string[]): Promise<ChildProcessWithoutNullStreams> {
    return this.exec(command);
  }

  /** The security label of the server's processes, or null if that cannot be read. */
  async readLabel(): Promise<string | null> {
    const result = await unlessFailed(this.run(shellScript('sites/kubernetes/shell/selinux-label.sh')));
    return result?.code === 0 ? result.stdout : null;
  }

  close(): void {
    this.shell.close();
  }

  private exec(command: readonly string[]): ChildProcessWithoutNullStreams {
    return execInPod(this.workload.api, this.pod, this.container, command);
  }

  private async hasTools({ ready, lastState }: ContainerStatus): Promise<boolean> {
    const seconds = ready !== true && lastState?.terminated !== undefined ? CRASH_LOOP_SECONDS : 0;
    const script = shellScript('sites/kubernetes/shell/reading-tools.sh');
    return (await unlessFailed(this.run(script, [String(seconds)])))?.stdout.trim() === 'ready';
  }
}

function isEnding(pod: Pod, container: string): boolean {
  return pod.metadata.deletionTimestamp !== undefined || stopOf(pod, container) !== undefined;
}
