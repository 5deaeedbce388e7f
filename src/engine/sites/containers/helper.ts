// On the operator's machine, the directories of volumes belong to root or lie in a virtual machine. Scripts therefore
// run in a helper container that has the server's volumes at the same paths.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import { type Host, HostError, type HostResult, type HostRunOptions } from '../host.ts';
import { LINE_RUNNER, runScript, type ScriptCall } from '../script.ts';
import { tether } from '../tether.ts';
import { type Engine, reasonOf } from './engine.ts';
import { type Inspected, isLasting, pathOnMachine } from './inspected.ts';

/** Its value is the holder of the lock, or empty. */
export const HELPER_LABEL = 'raft-inspector.holder';
/** The image may have to be pulled. */
const START_MS = 180_000;
const EXEC_MS = 60_000;
const END_MS = 10_000;
/** The helper ends with its input, and so with this process, even if that is killed. */
const LIFE = 'echo ready; while read -r _; do :; done';

/** The words of `run` for a container that can do little, and is removed when it ends. */
function runWords(flags: readonly string[], image: string, script: string): string[] {
  const usual = ['--rm', '--interactive', '--user=0', '--read-only', '--security-opt=label=disable'];
  return ['run', ...usual, '--log-driver=none', ...flags, '--entrypoint=/bin/sh', '--', image, '-c', script];
}

/** With `--volumes-from`, Podman would apply the options U and Z again, which change owners and labels. */
export function volumeFlags(engine: Pick<Engine, 'name'>, { Id, Mounts }: Inspected): string[] {
  if (engine.name === 'docker') return [`--volumes-from=${Id}`];
  return Mounts.filter(isLasting).map((mount) => {
    const { Name, Source, SubPath, Destination } = mount;
    const source = SubPath === '' ? Name || Source : pathOnMachine(mount);
    return `--volume=${source}:${Destination}`;
  });
}

function helperFailure(server: string, stderr: string, hint: string): HostError {
  return new HostError(
    server,
    'refused',
    `the helper container for ${server} cannot be used: ${reasonOf({ stderr })}`,
    hint,
  );
}

const NAME_AN_IMAGE =
  'Name an image that this machine has or can pull with --helper-image. It needs only what BusyBox has';

export class Helper {
  hasEnded = false;
  private readonly ended: Promise<void>;

  private constructor(
    private readonly engine: Engine,
    private readonly server: string,
    readonly name: string,
    private readonly child: ChildProcessWithoutNullStreams,
  ) {
    this.ended = new Promise<void>((resolve) => child.once('close', () => resolve())).then(
      () => void (this.hasEnded = true),
    );
  }

  /**
   * @param lock The name of the helper and its holder, if it is also the lock of the server.
   * @throws {HostError} If it does not start, for example because its name is taken.
   */
  static async start(
    engine: Engine,
    server: Inspected,
    image: string,
    lock?: { readonly name: string; readonly holder: string },
  ): Promise<Helper> {
    const name = lock?.name ?? `raft-inspector-${server.Name}-${randomBytes(3).toString('hex')}`;
    // On the server's network, it could be given the address of a server that is stopped.
    const flags = [`--name=${name}`, `--label=${HELPER_LABEL}=${lock?.holder ?? ''}`, '--network=none'];
    return Helper.launch(engine, server.Name, name, runWords([...flags, ...volumeFlags(engine, server)], image, LIFE));
  }

  /**
   * Starts one that has a network, and no volumes.
   * @param network A value of `--network`.
   * @throws {HostError} If it does not start.
   */
  static startOn(engine: Engine, network: string, image: string): Promise<Helper> {
    const name = `raft-inspector-network-${randomBytes(4).toString('hex')}`;
    const flags = [`--name=${name}`, `--label=${HELPER_LABEL}=`, `--network=${network}`];
    return Helper.launch(engine, `the network ${network}`, name, runWords(flags, image, LIFE));
  }

  private static async launch(engine: Engine, server: string, name: string, words: string[]): Promise<Helper> {
    const child = spawn(engine.program, words, { detached: true });
    const helper = new Helper(engine, server, name, child);
    let stderr = '';
    child.stderr.on('data', (chunk: Buffer) => (stderr = (stderr + chunk.toString()).slice(-4096)));
    for (const emitter of [child, child.stdin]) emitter.on('error', (error: Error) => (stderr ||= error.message));
    const timer = setTimeout(() => {
      stderr = `it did not start within ${START_MS / 1000} s`;
      child.kill('SIGKILL');
    }, START_MS);
    await Promise.race([new Promise((resolve) => child.stdout.once('data', resolve)), helper.ended]);
    clearTimeout(timer);
    if (helper.hasEnded) throw helperFailure(server, stderr, NAME_AN_IMAGE);
    for (const handle of [child, ...(child.stdio as unknown as Socket[])]) handle.unref();
    return helper;
  }

  async run(script: string, args: readonly string[], options: HostRunOptions): Promise<HostResult> {
    const words = ['exec', '--interactive', this.name, '/bin/sh', '-c', `exec ${LINE_RUNNER}`];
    const end = await runThrough(this.engine, words, this.server, { ...options, script, args, startMs: EXEC_MS });
    if ('code' in end) return end;
    const reason = end.reached === 'script' ? 'the connection to it was lost' : end.words;
    throw helperFailure(this.server, reason, 'Run the same command again');
  }

  async spawn(command: readonly string[]): Promise<ChildProcessWithoutNullStreams> {
    return tether(spawn(this.engine.program, ['exec', '--interactive', this.name, ...command], { detached: true }));
  }

  async remove(): Promise<void> {
    const timer = setTimeout(() => this.child.kill('SIGKILL'), END_MS);
    this.child.stdin.end();
    await this.ended;
    clearTimeout(timer);
  }
}

/** Runs each script in a helper of its own, in the network of a running container. */
export function insideNetworkOf(engine: Engine, server: Inspected, image: string): Pick<Host, 'run'> {
  return {
    async run(script, args = [], options = {}) {
      const words = runWords([`--network=container:${server.Id}`], image, `exec ${LINE_RUNNER}`);
      const end = await runThrough(engine, words, server.Name, { ...options, script, args, startMs: START_MS });
      if ('code' in end) return end;
      throw helperFailure(server.Name, end.words, NAME_AN_IMAGE);
    },
  };
}

function runThrough(engine: Engine, words: readonly string[], server: string, call: ScriptCall) {
  const start = () => tether(spawn(engine.program, words, { detached: true }));
  return runScript(server, start, call);
}
